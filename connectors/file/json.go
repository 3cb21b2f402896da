package file

import (
	stdjson "encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/json"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/format/jsonfields"
	"github.com/flink-go/flink-go/internal/format/jsonmethods"
	"github.com/flink-go/flink-go/internal/format/timetext"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// JSON reads JSON lines: one value per line, decoded as by formats/json. Empty lines are left out. A file that holds
// an array of records, or indented records, is recognized and read by one subtask. Times may have the forms that
// TimeLayout describes. A field without a key takes the value of a directory name=value in the file's path. Paths are
// as for Lines.
func JSON[T any](path string, opts ...Option) stream.Source[T] {
	c := newConfig(path, opts)
	return sourceOf[T](c, "JSON", func(parts *partReader) splitReader {
		format := &jsonFormat{ctx: parts.ctx, record: reflect.TypeFor[T](), times: &c.csv.Time}
		format.decoder.Strict = c.strictJSON
		return &textReader{partReader: parts, format: format}
	})
}

// StrictJSON makes null or a missing key a bad record, as json.StrictFormat does. A key whose value the file's path
// gives is not missing.
func StrictJSON() Option { return func(c *config) { c.strictJSON = true } }

type jsonFormat struct {
	*text
	ctx       *stream.RuntimeContext
	record    reflect.Type
	decoder   json.Decoder
	times     *timetext.Parser
	values    *valueScanner // nil: one record per line
	partition []partitionField

	// A struct that fits nothing in the file decodes without an error.
	fits  bool // a record of this part has set a field
	zeros int  // records before that

	begun bool // this part has had a record
	unset []unsetField
}

func (f *jsonFormat) begin(t *text, at position) error {
	f.text, f.values, f.zeros, f.begun, f.unset = t, nil, 0, false, nil
	f.partition = partitionFields(f.record, "json", t.Path)
	f.decoder.Supplied = namesOf(f.partition)
	f.fits = dereference(f.record).Kind() != reflect.Struct
	layout := layoutOf(rawmem.String(t.head), t.lineEnd, f.record)
	if layout == oneValuePerLine {
		if err := t.scanPart(at.Offset); err != nil {
			return err
		}
		t.scan.ReuseBuffer() // decoding copies the line
		return nil
	}
	t.whole = true
	if t.From > 0 {
		return errOtherPart
	}
	if at.Offset <= 0 && strings.HasPrefix(rawmem.String(t.head), bom) {
		at.Offset = int64(len(bom))
	}
	err := t.scanFrom(max(at.Offset, 0))
	f.values = &valueScanner{text: t, flatten: layout == arraysOfRecords, inArray: at.InArray}
	return err
}

func (f *jsonFormat) describe(p *position) { p.InArray = f.values != nil && f.values.inArray }

func (f *jsonFormat) next(v any) error {
	value, offset, err := f.nextValue()
	if err != nil {
		if !f.fits && f.zeros > 0 && errors.Is(err, io.EOF) {
			drops.Notice(f.ctx.Log(), "no record of a file sets any field; check the json tags",
				"path", shown(f.Path), "type", f.record.String())
		} else if errors.Is(err, io.EOF) {
			f.warnOfUnsetFields()
		}
		return err
	}
	if !utf8.ValidString(value) {
		return &recordError{offset, value, errNotUTF8}
	}
	if err = f.decoder.Decode(rawmem.Bytes(value), v); err != nil {
		err = f.decodeWithTimes(value, v, err)
	}
	if err == nil && !f.fits {
		err = f.checkFit(value, v)
	}
	for i := 0; i < len(f.partition) && err == nil; i++ {
		if p := &f.partition[i]; p.of(v).IsValid() && p.of(v).IsZero() && !hasKey(value, p.name) {
			err = p.fill(v, f.times)
		}
	}
	if err != nil {
		return &recordError{offset, value, fmt.Errorf("line %q: %w", clip.Text(value, 60), err)}
	}
	if !f.begun || len(f.unset) > 0 {
		f.noteFields(value, v)
	}
	return nil
}

// hasKey tells whether a JSON object has a key that encoding/json matches with name.
func hasKey(object, name string) bool {
	if !strings.Contains(strings.ToLower(object), strings.ToLower(name)) && !strings.Contains(object, `\`) {
		return false
	}
	var members map[string]stdjson.RawMessage
	_ = stdjson.Unmarshal(rawmem.Bytes(object), &members) // no object, no members
	for key := range members {
		if strings.EqualFold(key, name) {
			return true
		}
	}
	return false
}

func (f *jsonFormat) nextValue() (value string, offset int64, err error) {
	if f.values != nil {
		return f.values.next()
	}
	for {
		value, err = f.scan.Next()
		if f.scan.Offset() == 0 {
			value = strings.TrimPrefix(value, bom)
		}
		if err != nil || strings.TrimSpace(value) != "" {
			return value, f.scan.Offset(), err
		}
	}
}

func dereference(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func setsNoField(v reflect.Value) bool {
	for v.Kind() == reflect.Pointer && !v.IsNil() {
		v = v.Elem()
	}
	return v.IsZero()
}

// checkFit refuses an object that is no record but wraps an array of them.
func (f *jsonFormat) checkFit(value string, v any) error {
	if f.fits = !setsNoField(reflect.ValueOf(v)); f.fits {
		return nil
	}
	var members map[string]stdjson.RawMessage
	_ = stdjson.Unmarshal(rawmem.Bytes(value), &members) // no object, no members
	for _, name := range slices.Sorted(maps.Keys(members)) {
		records := reflect.New(reflect.SliceOf(f.record))
		_ = stdjson.Unmarshal(members[name], records.Interface()) // what fits is decoded
		if records.Elem().Len() > 0 && !setsNoField(records.Elem().Index(0)) {
			return fmt.Errorf("the records are in the field %q: read a struct with that field and use FlatMap", name)
		}
	}
	f.zeros++
	return nil
}

// decodeWithTimes decodes a value again if it was refused for a time that is not in the form of RFC 3339.
func (f *jsonFormat) decodeWithTimes(value string, v any, refusal error) error {
	if _, ok := errors.AsType[*time.ParseError](refusal); !ok {
		return refusal
	}
	standard, err := f.standardizeTimes(stdjson.RawMessage(value), f.record)
	if err != nil {
		return err
	}
	return f.decoder.Decode(standard, v)
}

// standardizeTimes rewrites the strings that are decoded into a time.Time. What does not fit t stays as it is, for the
// decoder to refuse.
func (f *jsonFormat) standardizeTimes(value stdjson.RawMessage, t reflect.Type) (_ stdjson.RawMessage, err error) {
	var (
		text     *string
		elements []stdjson.RawMessage
		members  map[string]stdjson.RawMessage
	)
	is := func(shape any) bool { return stdjson.Unmarshal(value, shape) == nil }
	switch t = dereference(t); {
	case t == reflect.TypeFor[time.Time]() && is(&text) && text != nil:
		parsed, err := f.times.Parse(*text)
		if err != nil {
			return nil, fmt.Errorf("time %q: %w", clip.Text(*text, 60), err)
		}
		return parsed.MarshalJSON()
	case jsonmethods.Unmarshals(t):
	case (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && is(&elements):
		for i := range elements {
			if elements[i], err = f.standardizeTimes(elements[i], t.Elem()); err != nil {
				return nil, err
			}
		}
		return stdjson.Marshal(elements)
	case (t.Kind() == reflect.Struct || t.Kind() == reflect.Map) && is(&members):
		for name, member := range members {
			if of := memberType(t, name); of != nil {
				if members[name], err = f.standardizeTimes(member, of); err != nil {
					return nil, err
				}
			}
		}
		return stdjson.Marshal(members)
	}
	return value, nil
}

// memberType returns the type into which a struct or map decodes a member, nil if it has none.
func memberType(t reflect.Type, name string) reflect.Type {
	if t.Kind() == reflect.Map {
		return t.Elem()
	}
	s := jsonfields.Of(t)
	i := s.Find(name)
	if i < 0 {
		return s.Rest
	}
	return s.Fields[i].Type
}
