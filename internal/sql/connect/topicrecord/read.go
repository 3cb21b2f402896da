package topicrecord

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/flink-go/flink-go/formats/changelog"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	columns "github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

var (
	errShort = errors.New("the record is truncated")
	null     = vector.Value{Null: true}
)

// cursor reads values. After its first error it is at the end.
type cursor struct {
	in  []byte
	err error
}

func (c *cursor) fail(err error) vector.Value {
	c.err, c.in = cmp.Or(c.err, err), nil
	return null
}

func (c *cursor) take(n uint64) (b []byte) {
	if n > uint64(len(c.in)) {
		c.fail(errShort)
		return nil
	}
	b, c.in = c.in[:n], c.in[n:]
	return b
}

func (c *cursor) word(size int) uint64 {
	var word [8]byte
	copy(word[:], c.take(uint64(size)))
	return binary.LittleEndian.Uint64(word[:])
}

func (c *cursor) length() uint64 {
	n, width := binary.Uvarint(c.in)
	if width <= 0 {
		c.fail(errShort)
		return 0
	}
	c.in = c.in[width:]
	return n
}

// count reads the length of a slice or map, in which nil is empty.
func (c *cursor) count() uint64 { return max(c.length(), 1) - 1 }

// reader reads a value of a publisher's type as one of a SQL type.
type reader func(c *cursor) vector.Value

func mismatch(s *codec.Schema, t *types.Type) error {
	return fmt.Errorf("the publisher's %s does not fit %s", s, t.WithNotNull(false))
}

func newReader(s *codec.Schema, t *types.Type) (reader, error) {
	switch s.Kind {
	case "pointer":
		read, err := newReader(s.Elem, t)
		return func(c *cursor) vector.Value {
			if c.word(1) != 0 {
				return read(c)
			} else if t.NotNull {
				return c.fail(errNull)
			}
			return null
		}, err
	case "struct", "slice", "map":
		return nestedReader(s, t)
	case "string", "bytes":
		return stringReader(s, t)
	case "time":
		return timeReader(s, t)
	}
	switch {
	case strings.HasPrefix(s.Kind, "int") && s.Kind != "interface" || strings.HasPrefix(s.Kind, "uint"):
		return integerReader(s, t)
	case s.Kind == "bool" && t.Kind == types.Boolean:
		return func(c *cursor) vector.Value { return vector.Value{Int: int64(min(c.word(1), 1))} }, nil
	case s.Kind == "float32" && t.IsFloat():
		return func(c *cursor) vector.Value {
			return vector.Value{Float: float64(math.Float32frombits(uint32(c.word(4))))}
		}, nil
	case s.Kind == "float64" && t.Kind == types.Double:
		return func(c *cursor) vector.Value { return vector.Value{Float: math.Float64frombits(c.word(8))} }, nil
	}
	return nil, mismatch(s, t)
}

func integerReader(s *codec.Schema, t *types.Type) (reader, error) {
	signed, absent := s.Kind[0] == 'i', 64-8*s.Size
	number := func(c *cursor) decimal.Int128 {
		word := int64(c.word(s.Size))
		if !signed {
			return decimal.Int128{Lo: word}
		}
		return decimal.FromInt(word << absent >> absent)
	}
	unused := 32
	switch {
	case t.Kind == types.Decimal:
		return func(c *cursor) vector.Value {
			x, ok := decimal.Shift(number(c), t.Scale, decimal.HalfUp)
			if !ok || !x.Fits(t.Precision) {
				return c.fail(errRange)
			}
			return x.Value(vector.ClassOf(*t))
		}, nil
	case s.Kind == "int64" && (t.Kind == types.Time || t.Kind == types.IntervalDayTime):
		return func(c *cursor) vector.Value {
			micros := number(c).Lo / 1000
			if t.Kind != types.Time {
				return vector.Value{Int: micros}
			} else if micros < 0 || micros >= calendar.Day {
				return c.fail(errRange)
			}
			return vector.Value{Int: calendar.Truncate(micros, t.Precision)}
		}, nil
	case t.IsInteger() || t.Kind == types.IntervalMonths:
		if t.IsInteger() {
			unused = 64 - 8<<(t.Kind-types.TinyInt)
		}
		return func(c *cursor) vector.Value {
			x := number(c)
			if !x.IsInt64() || x.Lo<<unused>>unused != x.Lo {
				return c.fail(errRange)
			}
			return vector.Value{Int: x.Lo}
		}, nil
	}
	return nil, mismatch(s, t)
}

func stringReader(s *codec.Schema, t *types.Type) (reader, error) {
	text := func(c *cursor) string { return rawmem.String(c.take(c.length())) }
	if s.Kind == "bytes" {
		text = func(c *cursor) string { return rawmem.String(c.take(c.count())) }
	}
	switch {
	case t.Kind == types.Binary || t.Kind == types.Varbinary:
		return func(c *cursor) vector.Value { return vector.Value{Str: text(c)} }, nil
	case !t.IsText() && t.Kind != types.Decimal:
		return nil, mismatch(s, t)
	}
	return func(c *cursor) (x vector.Value) {
		if s := text(c); !utf8.ValidString(s) {
			return c.fail(errors.New("the text is not UTF-8: read it as BYTES"))
		} else if err := columns.ParseScalar(t, s, &x); err != nil {
			return c.fail(err)
		}
		return x
	}, nil
}

func timeReader(s *codec.Schema, t *types.Type) (reader, error) {
	if t.Kind != types.Date && !t.IsTimestamp() {
		return nil, mismatch(s, t)
	}
	const zoneShift = 30 // the bits above say whether the name of a zone follows
	return func(c *cursor) vector.Value {
		seconds, nanos, offset := int64(c.word(8)), int64(c.word(4)), int64(int32(c.word(4)))
		if nanos>>zoneShift != 0 {
			c.take(c.length())
		}
		if t.Kind != types.TimestampLTZ { // what the clock shows in the time's own zone
			seconds += offset
		}
		if limit := math.MaxInt64/calendar.Second - 1; seconds > limit || seconds < -limit {
			return c.fail(errRange)
		}
		if t.Kind == types.Date {
			return vector.Value{Int: calendar.FloorDiv(seconds, secondsPerDay)}
		}
		return vector.Value{Int: calendar.Truncate(seconds*calendar.Second+nanos&(1<<zoneShift-1)/1000, t.Precision)}
	}, nil
}

func nestedReader(s *codec.Schema, t *types.Type) (reader, error) {
	var packed []byte
	if s.Kind == "struct" && t.Kind == types.Row {
		row, err := newRowReader(s, columns.FieldsOf(*t), false)
		return func(c *cursor) vector.Value {
			packed = packed[:0]
			for i, x := range row.read(c) {
				packed = vector.Pack(packed, vector.ClassOf(t.Fields[i].Type), x)
			}
			return vector.Value{Str: string(packed)}
		}, err
	}
	if (s.Kind != "slice" || t.Kind != types.Array) && (s.Kind != "map" || t.Key == nil) {
		return nil, mismatch(s, t)
	}
	var key reader
	element, err := newReader(s.Elem, t.Elem)
	if s.Kind == "map" && err == nil {
		key, err = newReader(s.Key, t.Key)
	}
	return func(c *cursor) vector.Value {
		count := c.count()
		if count > uint64(len(c.in)) {
			return c.fail(errShort)
		}
		entries := make([]string, count)
		for i := range entries {
			packed = packed[:0]
			if key != nil {
				packed = vector.Pack(packed, vector.ClassOf(*t.Key), key(c))
			}
			packed = vector.Pack(packed, vector.ClassOf(*t.Elem), element(c))
			entries[i] = string(packed)
		}
		if key != nil && c.err == nil { // Go maps have no order, but equal values must have equal bytes
			slices.SortFunc(entries, func(a, b string) int {
				a, _ = vector.Cut(a)
				b, _ = vector.Cut(b)
				return vector.ComparePacked(a, b)
			})
		}
		return vector.Value{Str: strings.Join(entries, "")}
	}, err
}

// rowReader reads the fields of a struct by name, if need be ignoring case and underscores.
type rowReader struct {
	names   []string
	readers []reader // for the publisher's fields
	places  []int    // the same, in values; -1: it is skipped
	values  []vector.Value
}

func skipper(s *codec.Schema) (reader, error) {
	skip, err := codec.Skipper(s)
	return func(c *cursor) vector.Value {
		n, err := skip(c.in)
		if err != nil {
			return c.fail(err)
		}
		c.in = c.in[n:]
		return null
	}, err
}

// newRowReader makes a field that the struct lacks NULL if it is tolerant.
func newRowReader(s *codec.Schema, fields []columns.Field, tolerant bool) (_ *rowReader, err error) {
	r := &rowReader{
		readers: make([]reader, len(s.Fields)), places: slices.Repeat([]int{-1}, len(s.Fields)),
		values: slices.Repeat([]vector.Value{null}, len(fields)),
	}
	for _, f := range s.Fields {
		r.names = append(r.names, f.Name)
	}
	for place := range fields {
		f := &fields[place]
		i := slices.Index(r.names, f.Name)
		if i < 0 {
			i = slices.IndexFunc(r.names, func(name string) bool { return contract.Alike(name, f.Name) })
		}
		switch {
		case f.Column == columns.Unused:
		case i >= 0 && r.places[i] < 0:
			r.places[i] = place
			r.readers[i], err = newReader(s.Fields[i].Type, &f.Type)
		case !tolerant || f.Type.NotNull:
			err = fmt.Errorf("the publisher has only %s", strings.Join(r.names, ", "))
			nearest := clip.Nearest(f.Name, r.names)
			if nearest != "" {
				err = fmt.Errorf("%w (nearest: %s)", err, nearest)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("column `%s`: %w", f.Name, err)
		}
	}
	for i, f := range s.Fields {
		if r.places[i] < 0 {
			if r.readers[i], err = skipper(f.Type); err != nil {
				return nil, fmt.Errorf("field %s: %w", f.Name, err)
			}
		}
	}
	return r, nil
}

// readFlag takes a field for the flag that makes the value at a place NULL, unless that is skipped.
func (r *rowReader) readFlag(field, place int) {
	if read := r.readers[field]; place >= 0 {
		r.readers[field] = func(c *cursor) vector.Value {
			if len(c.in) > 0 && c.in[0] != 0 {
				r.values[place] = null
			}
			return read(c)
		}
	}
}

// read returns the values of the fields, which are valid until the next call.
func (r *rowReader) read(c *cursor) []vector.Value {
	for i := 0; i < len(r.readers) && c.err == nil; i++ {
		if x := r.readers[i](c); c.err != nil {
			c.err = fmt.Errorf("column `%s`: %w", r.names[i], c.err)
		} else if r.places[i] >= 0 {
			r.values[r.places[i]] = x
		}
	}
	return r.values
}

// Reader adds the records of one schema to a batch.
type Reader struct {
	batch     *vector.Batch
	fields    []columns.Field
	row       *rowReader
	changelog bool
	before    *rowReader // of a Go changelog
	key       []int      // in fields
	rest      []reader   // the further fields of a change
	cursor    cursor
}

// NewReader returns a Reader for a table with this key. A column that the schema lacks is an error, unless the schema
// is an earlier one of the publisher.
func (s *Schema) NewReader(fields []columns.Field, key []string, earlier bool, b *vector.Batch) (_ *Reader, err error) {
	r := &Reader{batch: b, fields: fields, changelog: s.IsChangelog()}
	if r.row, err = newRowReader(s.Row(), fields, earlier); err != nil || !r.changelog {
		return r, err
	}
	for i, column := range s.NullKeys() {
		r.row.readFlag(s.Width()+i, r.row.places[column])
	}
	rest := s.Fields[2:]
	if s.Table == nil {
		r.before, _ = newRowReader(s.Row(), fields, earlier)
		rest = rest[1:]
	}
	for _, name := range key {
		r.key = append(r.key, slices.IndexFunc(fields, func(f columns.Field) bool { return f.Name == name }))
	}
	for _, f := range rest {
		skip, err := skipper(f.Type)
		if err != nil {
			return nil, err
		}
		r.rest = append(r.rest, skip)
	}
	return r, s.CheckKey(key)
}

// Decode implements codec.Reader. Strings share the memory of src.
func (r *Reader) Decode(src []byte, _ *vector.Batch) (int, error) {
	c, op := &r.cursor, changelog.Insert
	*c = (cursor{in: src})
	if r.changelog {
		op = changelog.Op(c.word(1))
	}
	row := r.row.read(c)
	var before []vector.Value
	if r.before != nil && c.word(1) != 0 {
		before = r.before.read(c)
	}
	for _, skip := range r.rest {
		skip(c)
	}
	switch {
	case c.err != nil:
	case op == changelog.Insert:
		r.add(vector.Insert, row)
	case op == changelog.Delete:
		r.add(vector.Delete, row)
	case op == changelog.Update:
		if before != nil && slices.ContainsFunc(r.key, func(k int) bool { return before[k] != row[k] }) {
			r.add(vector.Delete, before)
		}
		r.add(vector.UpdateAfter, row)
	case op != changelog.Evict:
		c.fail(fmt.Errorf("a table cannot apply the change %s", op))
	}
	return len(src) - len(c.in), c.err
}

func (r *Reader) add(op vector.Op, values []vector.Value) {
	for i, x := range values {
		if column := r.fields[i].Column; column != columns.Unused {
			r.batch.Columns[column].Append(x)
		}
	}
	r.batch.EndRow(op)
}
