package codec

import (
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// JSON is Flink's format json: a record is an object, or an array of objects.
type JSON struct {
	FailOnMissingField bool
	Strict             bool // an unknown member is an error, and so are a fraction in an integer and an altered number
	NullIfBad          bool // a value of the wrong type is NULL

	ISO8601        bool // timestamps are written with a T; both forms are read
	OmitNulls      bool
	NullKeys       NullKeys
	NullKeyLiteral string
	ShortDecimals  bool // see appendShortDecimal
	PadFractions   bool // see appendPadded
	EscapePairs    bool // a character above U+FFFF is written as the escapes of its surrogate pair
}

// NullKeys says how the NULL key of a map is written.
type NullKeys uint8

// The values of the option map-null-key.mode.
const (
	FailOnNullKey NullKeys = iota
	DropNullKey
	LiteralNullKey
)

// Check implements Format.
func (f JSON) Check(fields []Field) error {
	for _, field := range fields {
		t := field.Type
		parts := FieldsOf(t)
		if t.Elem != nil {
			parts = append(parts, Field{Name: field.Name, Type: *t.Elem})
		}
		if t.Key != nil && !t.Key.IsText() {
			return fmt.Errorf("`%s` is a %s, but in JSON the keys must be strings", field.Name, t)
		}
		if err := f.Check(parts); err != nil {
			return err
		}
	}
	return nil
}

// node is the place of a value in the schema, with the memory to decode it.
type node struct {
	typ     types.Type
	class   vector.Class
	integer bool
	elem    *node
	object  *object // of a ROW
	inPlace bool    // the ROW is not packed: its values stay in object
	packed  []byte
	minute  lastMinute
	second  lastSecond

	entries []vector.Value // of a MAP: keys and values
	keys    map[string]int // index in entries
}

func newNode(t types.Type) *node {
	n := &node{typ: t, class: vector.ClassOf(t), integer: t.IsInteger()}
	if t.Elem != nil {
		n.elem = newNode(*t.Elem)
	}
	if t.Key != nil {
		n.keys = map[string]int{}
	}
	if t.Kind == types.Row {
		n.object = newObject(FieldsOf(t))
	}
	return n
}

// object is the schema of a JSON object, and the values of the last one.
type object struct {
	*jsonscan.Object
	fields  []Field
	members []member
	values  []vector.Value
	count   uint64 // of objects
}

type member struct {
	*node           // nil if the field is unused
	prefix string   // the quoted name and a colon
	short  [16]byte // the start of prefix
	seen   uint64   // the count of the last object that had it
	column int
}

func newObject(fields []Field) *object {
	o, byName := &object{fields: fields, values: make([]vector.Value, len(fields))}, map[string]int{}
	for i, f := range fields {
		m := member{prefix: string(AppendJSONString(nil, f.Name)) + ":", column: f.Column}
		copy(m.short[:], m.prefix)
		if f.Column != Unused {
			m.node = newNode(f.Type)
		}
		o.members, byName[f.Name] = append(o.members, m), i+1
	}
	o.Object = jsonscan.NewObject(func(name string) int { return byName[name] - 1 })
	return o
}

const failed = jsonscan.Failed

var flinkScanner = jsonscan.Scanner{RawControls: true}

type jsonDecoder struct {
	JSON
	singleLine
	jsonscan.Scanner
	Arena
	row     *object
	value   vector.Value
	scratch []byte
	layout  lineLayout

	fromDebezium bool // a number may be an object with its scale
}

// NewDecoder implements Format.
func (f JSON) NewDecoder(fields []Field) Decoder {
	return jsonLines{&jsonDecoder{JSON: f, Scanner: flinkScanner, row: newObject(fields)}}
}

// jsonLines decodes records that are rows.
type jsonLines struct{ *jsonDecoder }

func (d jsonLines) Decode(record string, b *vector.Batch) error {
	if d.addUsualRow(record, b) {
		return nil
	}
	d.Text, d.Err = record, nil
	i, before := d.Space(0), b.Len
	switch {
	case i == len(record):
	case record[i] == '[':
		var more bool
		for i, more = d.Enter(i, ']'); more; i, more = d.Step(i, ']') {
			i = d.addRow(i, b)
		}
	default:
		i = d.addRow(i, b)
	}
	d.finish(i)
	if d.Err != nil {
		truncate(b, d.row.fields, before)
		if start := strings.TrimSpace(record); start == "[" || start == "{" {
			return fmt.Errorf("%w; for an indented file, set 'json.multiline' = 'true'", d.Err)
		}
	}
	return d.Err
}

// addUsualRow appends the values of a record straight to their columns. It adds nothing and returns false unless the
// record is one valid object without duplicate keys.
func (d *jsonDecoder) addUsualRow(text string, b *vector.Batch) bool {
	if text == "" || text[0] != '{' {
		return false
	}
	o, i, found := d.row, 0, 0
	d.Text = text
	o.count++
	for key := o.Start(); ; {
		if next := key.Next; next.IsAt(text, i) {
			key, i = next, i+len(next.Lead)
		} else if key, i = o.Find(&d.Scanner, key, i); key == nil {
			break
		}
		if key.Field < 0 && d.Strict {
			i = failed
			break
		} else if key.Field < 0 {
			i = d.Skip(i, 0)
			continue
		}
		m := &o.members[key.Field]
		if m.seen == o.count {
			i = failed
			break
		}
		m.seen = o.count
		found++
		if m.node == nil {
			i = d.Skip(i, 0)
			continue
		}
		v := &b.Columns[m.column]
		if m.integer {
			if n, end := d.Natural(i); end > i && fits(m.typ.Kind, n) {
				v.AppendInt(n)
				i = end
				continue
			}
		} else if d.At(i) == '"' && m.typ.Kind == types.Varchar {
			if end := jsonscan.PlainEnd(text, i+1); d.At(end) == '"' {
				v.AppendString(text[i+1 : end])
				i = end + 1
				continue
			}
		} else if d.At(i) == '"' && m.typ.Kind == types.Timestamp {
			if micros, end := m.minute.timestamp(text, i+1, m.typ.Precision); d.At(end) == '"' && end > i+1 {
				v.AppendInt(micros)
				i = end + 1
				continue
			}
		}
		i = d.addValue(text, i, m.node, m.column, b)
	}
	if d.Space(i) != len(text) || found < len(o.members) && !d.addMissing(b) {
		truncate(b, o.fields, b.Len)
		return false
	}
	b.EndRow(vector.Insert)
	return true
}

// addMissing appends NULL for the members that the last row lacks, and reports whether that is allowed.
func (d *jsonDecoder) addMissing(b *vector.Batch) bool {
	for k := range d.row.members {
		switch m := &d.row.members[k]; {
		case m.seen == d.row.count:
		case d.FailOnMissingField || m.node != nil && m.typ.NotNull:
			return false
		case m.node != nil:
			b.Columns[m.column].Append(null)
		}
	}
	return true
}

// finish checks that the record ends at i.
func (d *jsonDecoder) finish(i int) {
	if i = d.Space(i); i < len(d.Text) {
		d.Want(i, "the end of the record")
	}
}

func (d *jsonDecoder) addRow(i int, b *vector.Batch) int {
	if i = d.members(i, d.row); i == failed {
		return failed
	}
	if err := checkNotNull(d.row.fields, d.row.values); err != nil {
		return d.Fail(err)
	}
	appendRow(b, vector.Insert, d.row.fields, d.row.values)
	return i
}

// members decodes an object into o.values.
func (d *jsonDecoder) members(i int, o *object) int {
	o.count++
	found := 0
	for key := o.Start(); ; {
		if next := key.Next; next.IsAt(d.Text, i) {
			key, i = next, i+len(next.Lead)
		} else if key, i = o.Find(&d.Scanner, key, i); key == nil {
			break
		}
		k := key.Field
		if k < 0 && d.Strict {
			return d.Fail(fmt.Errorf("the member at %s is no column", quote(strings.Trim(key.Lead, "{,: \t\r\n"))))
		}
		if k >= 0 && o.members[k].seen != o.count {
			o.members[k].seen = o.count
			found++
		}
		if k < 0 || o.members[k].node == nil {
			i = d.Skip(i, 0)
		} else if i = d.decode(i, o.members[k].node, &o.values[k]); i == failed {
			return d.Fail(fmt.Errorf("field `%s`: %w", o.fields[k].Name, d.Err))
		}
	}
	if found < len(o.members) && i != failed {
		return d.fillMissing(i, o)
	}
	return i
}

func (d *jsonDecoder) fillMissing(i int, o *object) int {
	for k := range o.members {
		if o.members[k].seen == o.count {
			continue
		}
		if d.FailOnMissingField {
			return d.Fail(fmt.Errorf("field `%s` is missing", o.fields[k].Name))
		}
		o.values[k] = null
	}
	return i
}

// decode decodes a value.
func (d *jsonDecoder) decode(i int, n *node, x *vector.Value) int {
	i = d.Space(i)
	switch kind, c := n.typ.Kind, d.At(i); {
	case kind == types.Variant && c != 'n':
		return d.variant(i, x)
	case c == '"':
		text, end, rewritten := d.String(i)
		if rewritten && n.class == vector.Strings {
			text = d.Keep(rawmem.Bytes(text))
		}
		if end == failed || kind == types.Varchar {
			x.Null, x.Str = false, text
			return end
		}
		if d.Strict && Alters(&n.typ, text) {
			return d.converted(end, x, mismatch(&n.typ, text))
		}
		return d.converted(end, x, ParseScalar(&n.typ, text, x))
	case c == '[' && kind == types.Array:
		return d.array(i, n, x)
	case c == '{' && kind == types.Row:
		return d.nestedRow(i, n, x)
	case c == '{' && n.keys != nil:
		return d.entries(i, n, x)
	case n.integer:
		if v, end := d.Natural(i); end > i && fits(kind, v) {
			x.Null, x.Int = false, v
			return end
		}
	case kind == types.Double:
		if f, end := d.Float(i); end > i && (!d.Strict || !Alters(&n.typ, d.Text[i:end])) {
			x.Null, x.Float = false, f
			return end
		}
	}
	end := d.Skip(i, 0)
	if end == failed {
		return failed
	}
	return d.converted(end, x, d.unquoted(d.Text[i:end], &n.typ, x))
}

// converted applies the policy to the error of a conversion.
func (d *jsonDecoder) converted(end int, x *vector.Value, err error) int {
	switch {
	case err == nil:
	case d.NullIfBad:
		*x = null
	default:
		return d.Fail(err)
	}
	return end
}

// unquoted converts a well-formed value that is no string.
func (d *jsonDecoder) unquoted(text string, t *types.Type, x *vector.Value) error {
	switch c := text[0]; {
	case c == 'n':
		*x = null
		return nil
	case t.IsText() && (c == '{' || c == '['):
		text = d.compact(text)
	case c == '{' && d.fromDebezium && t.IsNumeric():
		if spelled, err := spellVariableDecimal(nil, text); err == nil {
			text = string(spelled)
		}
	case vector.ClassOf(*t) == vector.Strings && !t.IsText():
		return mismatch(t, text)
	case d.Strict && t.Kind == types.Decimal && t.Scale == 0 && strings.ContainsAny(text, ".eE"),
		d.Strict && Alters(t, text):
		return mismatch(t, text)
	case t.IsInteger() && strings.ContainsAny(text, ".eE") && !d.Strict:
		return truncateNumber(text, t, x)
	}
	return ParseScalar(t, text, x)
}

// truncateNumber drops the fraction of a number, as Flink does.
func truncateNumber(text string, t *types.Type, x *vector.Value) error {
	if !strings.ContainsAny(text, "eE") {
		whole, _, _ := strings.Cut(text, ".")
		if ParseScalar(t, whole, x) == nil {
			return nil
		}
	} else if f, ok := parseFloat(text, types.Double); ok && math.Abs(f) < 1<<63 && fits(t.Kind, int64(f)) {
		*x = vector.Value{Int: int64(f)}
		return nil
	}
	return mismatch(t, text)
}

// variant decodes any value. Of equal keys the last counts, as in a map.
func (d *jsonDecoder) variant(i int, x *vector.Value) int {
	end := d.Skip(i, 0)
	if end == failed {
		return failed
	}
	if !utf8.ValidString(d.Text[i:end]) {
		return d.Fail(errNotUTF8)
	}
	var err error
	d.scratch, err = display.AppendVariant(d.scratch[:0], d.Text[i:end], true)
	*x = vector.Value{Str: d.Keep(d.scratch)}
	return d.converted(end, x, err)
}

func (d *jsonDecoder) array(i int, n *node, x *vector.Value) int {
	n.packed = n.packed[:0]
	i, more := d.Enter(i, ']')
	for ; more; i, more = d.Step(i, ']') {
		i = d.decode(i, n.elem, x)
		n.packed = vector.Pack(n.packed, n.elem.class, *x)
	}
	*x = vector.Value{Str: d.Keep(n.packed)}
	return i
}

func (d *jsonDecoder) nestedRow(i int, n *node, x *vector.Value) int {
	i, *x = d.members(i, n.object), vector.Value{}
	if n.inPlace {
		return i
	}
	n.packed = n.packed[:0]
	for k, value := range n.object.values {
		n.packed = vector.Pack(n.packed, n.object.members[k].class, value)
	}
	x.Str = d.Keep(n.packed)
	return i
}

// entries decodes a map. Of equal keys the last counts.
func (d *jsonDecoder) entries(i int, n *node, x *vector.Value) int {
	clear(n.keys)
	n.entries = n.entries[:0]
	i, more := d.Enter(i, '}')
	for ; more; i, more = d.Step(i, '}') {
		key, value, rewritten := d.Name(i)
		if rewritten {
			key = d.Keep(rawmem.Bytes(key))
		}
		k, ok := n.keys[key]
		if !ok {
			k = len(n.entries)
			n.keys[key], n.entries = k, append(n.entries, vector.Value{Str: key}, null)
		}
		i = d.decode(value, n.elem, &n.entries[k+1])
	}
	n.packed = n.packed[:0]
	for k := 0; k < len(n.entries); k += 2 {
		n.packed = vector.Pack(vector.Pack(n.packed, vector.Strings, n.entries[k]), n.elem.class, n.entries[k+1])
	}
	*x = vector.Value{Str: d.Keep(n.packed)}
	return i
}

// compact returns a well-formed value without its white space.
func (d *jsonDecoder) compact(value string) string {
	d.scratch = d.scratch[:0]
	for i, quoted := 0, false; i < len(value); i++ {
		switch c := value[i]; {
		case c == '\\':
			i++
			d.scratch = append(d.scratch, c, value[i])
		case quoted && c < ' ':
			d.scratch = appendControl(d.scratch, c)
		case quoted || !jsonscan.IsSpace(c):
			d.scratch, quoted = append(d.scratch, c), quoted != (c == '"')
		}
	}
	return d.Keep(d.scratch)
}
