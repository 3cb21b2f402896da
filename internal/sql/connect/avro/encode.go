package avro

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/flink-go/flink-go/internal/format/avrowire"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// writer appends a value of a SQL type as one of an Avro type.
type writer func(dst []byte, x vector.Value) ([]byte, error)

var errRequired = errors.New("it is NULL, which the Avro schema does not allow")

func newWriter(n *node, t *types.Type) (writer, error) {
	create, forNull := valueWriter, n.Branch("null")
	if n.Kind == "union" {
		create = unionWriter
	}
	write, err := create(n, t)
	return func(dst []byte, x vector.Value) ([]byte, error) {
		switch {
		case !x.Null:
			return write(dst, x)
		case forNull < 0:
			return dst, errRequired
		}
		return binary.AppendVarint(dst, int64(forNull)), nil
	}, err
}

// unionWriter gives each value to the first branch that can hold it, such as a string if an enum lacks the symbol.
func unionWriter(n *node, t *types.Type) (writer, error) {
	var branches []int64
	var writers []writer
	unfit := mismatch(n, t)
	for i, part := range n.Parts {
		write, err := valueWriter(part, t)
		if err == nil {
			branches, writers = append(branches, int64(i)), append(writers, write)
		} else if part.Kind != "null" {
			unfit = err
		}
	}
	if writers == nil {
		return nil, unfit
	}
	return func(dst []byte, x vector.Value) ([]byte, error) {
		var first error
		for i, write := range writers {
			written, err := write(binary.AppendVarint(dst, branches[i]), x)
			if err == nil {
				return written, nil
			}
			first = cmp.Or(first, err)
		}
		return dst, first
	}, nil
}

func valueWriter(n *node, t *types.Type) (writer, error) {
	switch {
	case n.Kind == "boolean" && t.Kind == types.Boolean:
		return func(dst []byte, x vector.Value) ([]byte, error) { return append(dst, byte(x.Int)), nil }, nil
	case n.Kind == "int" || n.Kind == "long":
		return integerWriter(n, t)
	case n.Kind == "float" && t.Kind == types.Float:
		return func(dst []byte, x vector.Value) ([]byte, error) {
			return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(x.Float))), nil
		}, nil
	case n.Kind == "double" && t.IsFloat():
		return func(dst []byte, x vector.Value) ([]byte, error) {
			return binary.LittleEndian.AppendUint64(dst, math.Float64bits(x.Float)), nil
		}, nil
	case n.Kind == "enum" && t.IsText():
		return func(dst []byte, x vector.Value) ([]byte, error) {
			if i := n.Index(x.Str); i >= 0 {
				return binary.AppendVarint(dst, int64(i)), nil
			}
			return dst, fmt.Errorf("the Avro enum has no symbol %.80q", x.Str)
		}, nil
	case n.Kind == "string" && t.IsText(), n.Kind == "bytes" || n.Kind == "fixed":
		return stringWriter(n, t)
	case n.Kind == "record" && t.Kind == types.Row:
		return nestedRowWriter(n, t)
	case n.Kind == "array" && t.Kind == types.Array, n.Kind == "map" && t.Key != nil && t.Key.IsText():
		return collectionWriter(n, t)
	}
	return nil, mismatch(n, t)
}

func integerWriter(n *node, t *types.Type) (writer, error) {
	unit, ok := int64(1), t.IsInteger() || t.Kind == types.Date && cmp.Or(n.Logical, "date") == "date"
	if t.Kind == types.Time || t.IsTimestamp() {
		unit, ok = microsPer(n, t)
	}
	if !ok || unit == 0 {
		return nil, mismatch(n, t)
	}
	return func(dst []byte, x vector.Value) ([]byte, error) {
		v := calendar.FloorDiv(x.Int, unit)
		if n.Kind == "int" && v != int64(int32(v)) {
			return dst, errRange
		}
		return binary.AppendVarint(dst, v), nil
	}, nil
}

func stringWriter(n *node, t *types.Type) (writer, error) {
	isDecimal := t.Kind == types.Decimal && n.Logical == "decimal" && n.Scale >= t.Scale
	if !isDecimal && (vector.ClassOf(*t) != vector.Strings || n.Logical == "decimal") {
		return nil, mismatch(n, t)
	}
	return func(dst []byte, x vector.Value) ([]byte, error) {
		if isDecimal {
			scaled, ok := decimal.Shift(decimal.Of(vector.ClassOf(*t), x), n.Scale-t.Scale, decimal.HalfUp)
			if !ok {
				return dst, errRange
			}
			x.Str = twosComplement(scaled, n.Size)
		}
		switch {
		case n.Kind != "fixed":
			return avrowire.AppendString(dst, x.Str), nil
		case len(x.Str) != n.Size:
			return dst, fmt.Errorf("the value has %d bytes, and the Avro type %d", len(x.Str), n.Size)
		}
		return append(dst, x.Str...), nil
	}, nil
}

// twosComplement returns the shortest big-endian form that has at least so many bytes.
func twosComplement(x decimal.Int128, least int) string {
	b := slices.Repeat([]byte{byte(x.Hi >> 63)}, max(least-16, 0))
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(x.Hi)), uint64(x.Lo))
	for len(b) > max(least, 1) && b[0] == byte(int8(b[1])>>7) {
		b = b[1:]
	}
	return string(b)
}

func collectionWriter(n *node, t *types.Type) (writer, error) {
	element, err := newWriter(n.Parts[0], t.Elem)
	return func(dst []byte, x vector.Value) (_ []byte, err error) {
		var count int64
		for rest := x.Str; rest != ""; count++ {
			_, rest = vector.Unpack(rest)
		}
		if n.Kind == "map" {
			count /= 2
		}
		if count > 0 {
			dst = binary.AppendVarint(dst, count)
		}
		for rest := x.Str; rest != "" && err == nil; {
			x, rest = vector.Unpack(rest)
			if n.Kind == "map" {
				if x.Null {
					return dst, errors.New("a map has a NULL key, which Avro cannot hold")
				}
				dst = avrowire.AppendString(dst, x.Str)
				x, rest = vector.Unpack(rest)
			}
			dst, err = element(dst, x)
		}
		return append(dst, 0), err
	}, err
}

// rowWriter appends a record whose fields have the given values.
type rowWriter func(dst []byte, values []vector.Value) ([]byte, error)

func newRowWriter(n *node, fields []types.Field) (rowWriter, error) {
	var branch []byte
	if i := n.Branch("record"); i >= 0 {
		branch, n = binary.AppendVarint(nil, int64(i)), n.Parts[i]
	}
	if n.Kind != "record" {
		return nil, fmt.Errorf("the Avro schema is a %s, not a record", describe(n))
	}
	for _, f := range fields {
		if !slices.Contains(n.Names, f.Name) {
			return nil, fmt.Errorf("the Avro schema has no field for column `%s`", f.Name)
		}
	}
	writers, places := make([]writer, len(n.Parts)), make([]int, len(n.Parts))
	absent := make([][]byte, len(n.Parts))
	for i, name := range n.Names {
		var err error
		if places[i] = slices.IndexFunc(fields, func(f types.Field) bool { return f.Name == name }); places[i] >= 0 {
			writers[i], err = newWriter(n.Parts[i], &fields[places[i]].Type)
		} else {
			absent[i], err = absentField(n, i)
		}
		if err != nil {
			return nil, fmt.Errorf("column `%s`: %w", name, err)
		}
	}
	return func(dst []byte, values []vector.Value) (_ []byte, err error) {
		dst = append(dst, branch...)
		for i, place := range places {
			if place < 0 {
				dst = append(dst, absent[i]...)
			} else if dst, err = writers[i](dst, values[place]); err != nil {
				return dst, fmt.Errorf("column `%s`: %w", n.Names[i], err)
			}
		}
		return dst, nil
	}, nil
}

// absentField returns the bytes of a field that has no column: null if it may be, or else its default.
func absentField(record *node, field int) ([]byte, error) {
	if branch := record.Parts[field].Branch("null"); branch >= 0 {
		return binary.AppendVarint(nil, int64(branch)), nil
	}
	if encoded, ok, err := record.Default(field); ok {
		return encoded, err
	}
	return nil, errors.New("the Avro schema requires it")
}

func nestedRowWriter(n *node, t *types.Type) (writer, error) {
	row, err := newRowWriter(n, t.Fields)
	values := make([]vector.Value, len(t.Fields))
	return func(dst []byte, x vector.Value) ([]byte, error) {
		for i, rest := 0, x.Str; rest != ""; i++ {
			values[i], rest = vector.Unpack(rest)
		}
		return row(dst, values)
	}, err
}
