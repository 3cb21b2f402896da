package avro

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/avrowire"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

var (
	errNull  = errors.New("it is NOT NULL, but has no value")
	errRange = errors.New("the value is out of the type's range")
	null     = vector.Value{Null: true}
)

type cursor struct{ avrowire.Cursor }

// fail is Fail for a reader, which has to return a value.
func (c *cursor) fail(err error) vector.Value {
	c.Fail(err)
	return null
}

// reader reads a value of a writer's type as one of a SQL type.
type reader func(c *cursor) vector.Value

func failing(err error) reader { return func(c *cursor) vector.Value { return c.fail(err) } }

func newReader(n *node, t *types.Type) (reader, error) {
	switch n.Kind {
	case "null":
		if t.NotNull {
			return failing(errNull), nil
		}
		return func(*cursor) vector.Value { return null }, nil
	case "union":
		return unionReader(n, t)
	case "default":
		return defaultReader(n, t)
	case "record", "array", "map":
		if t.Kind == types.Decimal && isVariableDecimal(n) {
			return variableDecimalReader(t), nil
		}
		return nestedReader(n, t)
	case "int", "long":
		return integerReader(n, t)
	case "bytes", "fixed", "string", "enum":
		return stringReader(n, t)
	}
	switch {
	case n.Kind == "boolean" && t.Kind == types.Boolean:
		return func(c *cursor) vector.Value { return vector.Value{Int: int64(min(c.Take(1)[0], 1))} }, nil
	case n.Kind == "float" && t.IsFloat():
		return func(c *cursor) vector.Value {
			return vector.Value{Float: float64(math.Float32frombits(binary.LittleEndian.Uint32(rawmem.Bytes(c.Take(4)))))}
		}, nil
	case n.Kind == "double" && t.Kind == types.Double:
		return func(c *cursor) vector.Value {
			return vector.Value{Float: math.Float64frombits(binary.LittleEndian.Uint64(rawmem.Bytes(c.Take(8))))}
		}, nil
	}
	return nil, mismatch(n, t)
}

// unionReader fails only the values of branches that do not fit, unless none does.
func unionReader(n *node, t *types.Type) (reader, error) {
	branches := make([]reader, len(n.Parts))
	var unfit error
	fits := false
	for i, part := range n.Parts {
		var err error
		if branches[i], err = newReader(part, t); err != nil {
			branches[i], unfit = failing(err), err
		}
		fits = fits || err == nil && part.Kind != "null"
	}
	if !fits && unfit != nil {
		return nil, unfit
	}
	return func(c *cursor) vector.Value {
		if i, ok := c.Index(len(branches)); ok {
			return branches[i](c)
		}
		return null
	}, nil
}

func integerReader(n *node, t *types.Type) (reader, error) {
	switch {
	case t.IsInteger() || t.Kind == types.Date && n.Kind == "int" && cmp.Or(n.Logical, "date") == "date":
		unused := 0
		if t.IsInteger() {
			unused = 64 - 8<<(t.Kind-types.TinyInt)
		}
		return func(c *cursor) vector.Value {
			v := c.Long()
			if v<<unused>>unused != v {
				return c.fail(errRange)
			}
			return vector.Value{Int: v}
		}, nil
	case t.Kind == types.Double:
		return func(c *cursor) vector.Value { return vector.Value{Float: float64(c.Long())} }, nil
	case t.Kind == types.Float:
		return func(c *cursor) vector.Value { return vector.Value{Float: float64(float32(c.Long()))} }, nil
	case t.Kind == types.Decimal:
		return func(c *cursor) vector.Value { return c.decimal(decimal.FromInt(c.Long()), 0, t) }, nil
	}
	unit, ok := microsPer(n, t)
	if !ok || t.Kind != types.Time && !t.IsTimestamp() {
		return nil, mismatch(n, t)
	}
	return func(c *cursor) vector.Value {
		v := c.Long()
		micros := v * unit
		if unit == 0 {
			micros = calendar.FloorDiv(v, 1000)
		} else if micros/unit != v {
			return c.fail(errRange)
		}
		if t.Kind == types.Time && (micros < 0 || micros >= calendar.Day) {
			return c.fail(errRange)
		}
		return vector.Value{Int: calendar.Truncate(micros, t.Precision)}
	}, nil
}

func (c *cursor) decimal(x decimal.Int128, scale int, t *types.Type) vector.Value {
	x, ok := decimal.Shift(x, t.Scale-scale, decimal.HalfUp)
	if !ok || !x.Fits(t.Precision) {
		return c.fail(errRange)
	}
	return x.Value(vector.ClassOf(*t))
}

// isVariableDecimal recognizes the record in which Debezium has a number without a fixed scale.
func isVariableDecimal(n *node) bool {
	return n.Name == "VariableScaleDecimal" && slices.Equal(n.Names, []string{"scale", "value"}) &&
		n.Parts[0].Kind == "int" && n.Parts[1].Kind == "bytes"
}

func variableDecimalReader(t *types.Type) reader {
	return func(c *cursor) vector.Value {
		scale := c.Long()
		x, ok := fromTwosComplement(c.Take(c.Long()))
		if !ok || scale != int64(int16(scale)) {
			return c.fail(errRange)
		}
		return c.decimal(x, int(scale), t)
	}
}

func stringReader(n *node, t *types.Type) (reader, error) {
	text := func(c *cursor) string { return c.Bytes(n) }
	if n.Kind == "enum" {
		text = func(c *cursor) string {
			if i, ok := c.Index(len(n.Names)); ok {
				return n.Names[i]
			}
			return ""
		}
	}
	switch {
	case n.Logical == "decimal" && t.Kind == types.Decimal && n.Scale <= 2*types.MaxDecimal:
		return func(c *cursor) vector.Value {
			x, ok := fromTwosComplement(text(c))
			if !ok {
				return c.fail(errRange)
			}
			return c.decimal(x, n.Scale, t)
		}, nil
	case t.Kind == types.Binary || t.Kind == types.Varbinary:
		return func(c *cursor) vector.Value { return vector.Value{Str: text(c)} }, nil
	case n.Logical == "decimal" || t.IsNested() || n.Kind != "string" && !t.IsText():
		return nil, mismatch(n, t)
	}
	return func(c *cursor) (x vector.Value) { // Debezium has strings for some times and decimals
		s := text(c)
		if !utf8.ValidString(s) {
			return c.fail(errors.New("the text is not UTF-8"))
		}
		if err := codec.ParseScalar(t, s, &x); err != nil {
			return c.fail(err)
		}
		return x
	}, nil
}

func fromTwosComplement(s string) (decimal.Int128, bool) {
	if len(s) > 8 {
		b := new(big.Int).SetBytes([]byte(s))
		if s[0] >= 0x80 {
			b.Sub(b, new(big.Int).Lsh(big.NewInt(1), uint(8*len(s))))
		}
		return decimal.FromBig(b)
	}
	var v int64
	for i := range len(s) {
		v = v<<8 | int64(s[i])
		if i == 0 {
			v = int64(int8(s[0]))
		}
	}
	return decimal.FromInt(v), true
}

func nestedReader(n *node, t *types.Type) (reader, error) {
	var packed []byte
	if n.Kind == "record" && t.Kind == types.Row {
		row, err := newRowReader(n, codec.FieldsOf(*t))
		return func(c *cursor) vector.Value {
			packed = packed[:0]
			for i, x := range row.read(c) {
				packed = vector.Pack(packed, vector.ClassOf(t.Fields[i].Type), x)
			}
			return vector.Value{Str: string(packed)}
		}, err
	}
	var key reader
	switch {
	case n.Kind == "array" && t.Kind == types.Array:
	case n.Kind == "map" && t.Key != nil && t.Key.IsText():
		key, _ = stringReader(&node{Kind: "string"}, t.Key)
	default:
		return nil, mismatch(n, t)
	}
	element, err := newReader(n.Parts[0], t.Elem)
	class := vector.ClassOf(*t.Elem)
	return func(c *cursor) vector.Value {
		packed = packed[:0]
		c.Each(func() {
			if key != nil {
				packed = vector.Pack(packed, vector.Strings, key(c))
			}
			packed = vector.Pack(packed, class, element(c))
		})
		return vector.Value{Str: string(packed)}
	}, err
}

// rowReader reads the fields of a record by name. One that the writer lacks is NULL.
type rowReader struct {
	record  *node
	fields  []codec.Field
	readers []reader // for the writer's fields; nil: it is skipped
	places  []int    // the same, in values
	values  []vector.Value
}

func newRowReader(n *node, fields []codec.Field) (_ *rowReader, err error) {
	if n.Kind != "record" && len(fields) == 1 { // such as a key that is a string
		n = &node{Kind: "record", Names: []string{fields[0].Name}, Parts: []*node{n}}
	}
	if n.Kind != "record" {
		return nil, fmt.Errorf("the Avro schema is a %s, not a record", describe(n))
	}
	if err := codec.CheckCase(fields, n.Names); err != nil {
		return nil, err
	}
	r := &rowReader{
		record: n, fields: fields, readers: make([]reader, len(n.Parts)), places: make([]int, len(n.Parts)),
		values: slices.Repeat([]vector.Value{null}, len(fields)),
	}
	for place := range fields {
		f := &fields[place]
		switch i := n.Index(f.Name); {
		case f.Column == codec.Unused:
		case i >= 0:
			r.places[i] = place
			r.readers[i], err = newReader(n.Parts[i], &f.Type)
		case f.Type.NotNull:
			err = errors.New("it is NOT NULL, but the Avro schema has no such field")
		}
		if err != nil {
			return nil, fmt.Errorf("column `%s`: %w", f.Name, err)
		}
	}
	return r, nil
}

// read returns the values of the fields, which are valid until the next call.
func (r *rowReader) read(c *cursor) []vector.Value {
	for i, read := range r.readers {
		if c.Err != nil {
			break
		}
		if read == nil {
			c.Skip(r.record.Parts[i], 0)
		} else if r.values[r.places[i]] = read(c); c.Err != nil {
			c.Err = fmt.Errorf("column `%s`: %w", r.record.Names[i], c.Err)
		}
	}
	return r.values
}

// appendTo adds the row that was read last.
func (r *rowReader) appendTo(b *vector.Batch, op vector.Op) {
	for i, x := range r.values {
		if column := r.fields[i].Column; column != codec.Unused {
			b.Columns[column].Append(x)
		}
	}
	b.EndRow(op)
}

// optionalRow is a record that may be in a union with null.
type optionalRow struct {
	*rowReader
	outer  *node
	exists bool
}

func newOptionalRow(n *node, fields []codec.Field) (r *optionalRow, err error) {
	r = &optionalRow{outer: n}
	r.rowReader, err = newRowReader(recordOf(n), fields)
	return r, err
}

func (r *optionalRow) read(c *cursor) {
	if r.exists = c.enter(r.outer); r.exists {
		r.rowReader.read(c)
	}
}

// recordOf returns the first record of a union, or else n.
func recordOf(n *node) *node {
	if i := n.Branch("record"); i >= 0 {
		return n.Parts[i]
	}
	return n
}

// enter reads what precedes recordOf(n), and reports whether that follows.
func (c *cursor) enter(n *node) bool {
	want := n.Branch("record")
	if want < 0 {
		return true
	}
	i, ok := c.Index(len(n.Parts))
	if ok && i != want && n.Parts[i].Kind != "null" {
		c.fail(errors.New("the value is another branch of the union than its first record"))
	}
	return ok && i == want
}
