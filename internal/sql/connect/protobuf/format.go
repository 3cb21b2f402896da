// Package protobuf has the formats protobuf and protobuf-confluent. It compiles schemas, binds their messages to
// columns by name, and converts between the wire format and columns without making objects.
//
// A Format is a value that tasks share. A decoder or encoder belongs to one goroutine.
package protobuf

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/connector/shared/protoheader"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/connect/confluent"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Format is Flink's format protobuf, or with a Registry protobuf-confluent.
type Format connect.ProtobufOptions

func init() {
	connect.NewProtobuf = func(o connect.ProtobufOptions) (_ connect.Protobuf, err error) {
		if o.Schema != "" {
			_, _, err = Format(o).own()
		}
		return Format(o), err
	}
	connect.ReadProtobufFile = ReadFile
}

// own returns the message of Schema.
func (f Format) own() (*schema, protoreflect.MessageDescriptor, error) {
	s, err := load(f.Schema)
	if err != nil {
		return nil, nil, fmt.Errorf("option '%sschema': %w", f.Prefix, err)
	}
	md, err := s.find(f.Message, f.Prefix)
	return s, md, err
}

// forWriting returns the message of Schema, or else one that is derived from the fields.
func (f Format) forWriting(fields []codec.Field) (_ *schema, _ protoreflect.MessageDescriptor, err error) {
	if f.Schema == "" {
		if f.Message = f.Message[strings.LastIndexAny(f.Message, ".$")+1:]; f.Message == "" {
			f.Message = "Record"
		}
		if f.Schema, err = derive(f.Message, fields); err != nil {
			return nil, nil, err
		}
	}
	return f.own()
}

// current returns the message of the schema that the registry has for the table.
//
//nolint:contextcheck // Compiling a schema waits for nothing.
func (f Format) current(ctx context.Context) (confluent.Stored, *schema, protoreflect.MessageDescriptor, error) {
	stored, err := f.Registry.Current(ctx, sr.TypeProtobuf)
	if err != nil {
		return stored, nil, nil, err
	}
	s, err := parse(stored.Schema.Schema, stored.Referenced)
	if err != nil {
		return stored, nil, nil, fmt.Errorf("schema %d: %w", stored.ID, err)
	}
	if f.Message == "" && f.Schema != "" {
		_, own, _ := f.own() // It has passed when the options were read.
		f.Message = string(own.Name())
	}
	md, err := s.find(f.Message, f.Prefix)
	return stored, s, md, err
}

// Describe returns the columns that the schema has.
//
//nolint:contextcheck // Compiling a schema waits for nothing.
func (f Format) Describe(ctx context.Context) (_ []types.Field, err error) {
	var md protoreflect.MessageDescriptor
	if f.Schema != "" {
		_, md, err = f.own()
	} else {
		_, _, md, err = f.current(ctx)
	}
	if err != nil {
		return nil, err
	}
	var y typer
	if columns := y.fields(md); columns != nil || y.err != nil {
		return columns, y.err
	}
	return nil, fmt.Errorf("the message %s has no fields", md.FullName())
}

// Check implements codec.Format. It also checks the fields that are not used, as Flink does.
func (f Format) Check(fields []codec.Field) error {
	if f.Schema == "" {
		return nil
	}
	fields = slices.Clone(fields)
	for i := range fields {
		fields[i].Column = i
	}
	_, err := f.reader(fields, nil)
	return err
}

// CheckWriting returns an error if the schema cannot hold the fields.
func (f Format) CheckWriting(fields []codec.Field) error { return f.newEncoder(fields).err }

// reader decodes the messages of one type, or has the reason why it cannot.
type reader struct {
	*row
	binder *binder
	err    error
}

// reader returns the one for Schema. writer may be nil.
func (f Format) reader(fields []codec.Field, writer *schema) (r reader, _ error) {
	s, md, err := f.own()
	if err == nil {
		r.binder = &binder{Format: f, schema: s, writer: writer}
		r.row, err = r.binder.bind(md, fields, 0)
	}
	return r, err
}

type decoder struct {
	confluent.Session
	format  Format
	fields  []codec.Field
	arena   codec.Arena
	reader  reader
	header  string // that reader is for
	readers map[string]reader
}

// NewDecoder implements codec.Format.
func (f Format) NewDecoder(fields []codec.Field) codec.Decoder {
	d := &decoder{Session: f.Registry.NewSession(), format: f, fields: fields, readers: map[string]reader{}}
	if f.Registry == nil {
		r, err := f.reader(fields, nil)
		d.reader, d.reader.err = r, err
	}
	return d
}

// End implements codec.Decoder. Protobuf is not read from lines.
func (*decoder) End(string, byte) int { return -1 }

func (d *decoder) Decode(message string, b *vector.Batch) error {
	if d.Registry != nil && (d.header == "" || !strings.HasPrefix(message, d.header)) {
		if err := d.chooseReader(message); err != nil {
			return err
		}
	}
	if d.reader.err != nil {
		return d.reader.err
	}
	d.reader.binder.size = 0
	err := d.reader.decode(message[len(d.header):], b, &d.arena)
	if err != nil && d.Registry == nil && strings.HasPrefix(message, "\x00") {
		return fmt.Errorf("%w: if it has the header of a schema registry, use the format protobuf-confluent", err)
	}
	return err
}

func (d *decoder) chooseReader(message string) error {
	const mostReaders = 1000 // Damaged headers must not fill the memory.
	id, indexes, body, err := protoheader.Split(rawmem.Bytes(message))
	if err != nil {
		return err
	}
	header := strings.Clone(message[:len(message)-len(body)])
	r, known := d.readers[header]
	if !known {
		stored, err := d.Fetch(id, sr.TypeProtobuf)
		if stored.Schema.Schema == "" || errors.Is(err, formats.ErrUnavailable) { // The next try may succeed.
			return err
		}
		if err == nil {
			r, err = d.newReader(stored, indexes)
		}
		if err != nil {
			r.err = fmt.Errorf("writer schema %d: %w", id, err)
		}
		if len(d.readers) == mostReaders {
			clear(d.readers)
		}
		d.readers[header] = r
	}
	d.header, d.reader = header, r
	return nil
}

func (d *decoder) newReader(stored confluent.Stored, indexes []int) (r reader, _ error) {
	s, err := parse(stored.Schema.Schema, stored.Referenced)
	if err != nil {
		return r, schemaref.Unavailable(err)
	}
	f, found := d.format, protoheader.OutlineOf(stored.Schema.Schema).At(indexes)
	if found == nil {
		return r, fmt.Errorf("it has no message at the indexes %v", indexes)
	}
	md, err := s.find(string(found.Name), f.Prefix)
	if err != nil {
		return r, err
	}
	if f.Schema != "" {
		if _, own, _ := f.own(); own.FullName() != found.Name && !found.IsMoved(own) {
			return r, fmt.Errorf("%w: %s, not %s", formats.ErrOtherType, found.Name, own.FullName())
		}
		return f.reader(d.fields, s)
	}
	simple := f.Message[strings.LastIndexAny(f.Message, ".$")+1:]
	if f.Message != "" && simple != string(md.Name()) {
		return r, fmt.Errorf("%w: %s, not %s", formats.ErrOtherType, found.Name, f.Message)
	}
	r.binder = &binder{Format: f, schema: s, lenient: true}
	if r.row, err = r.binder.bind(md, d.fields, 0); err == nil && len(d.fields) > 0 && !slices.ContainsFunc(d.fields,
		func(c codec.Field) bool { return md.Fields().ByName(protoreflect.Name(c.Name)) != nil }) {
		err = fmt.Errorf("its message %s has none of the table's columns", md.FullName())
	}
	return r, err
}

type encoder struct {
	confluent.Session
	format Format
	fields []codec.Field
	row    *row
	header []byte // nil until the schema is registered
	err    error
}

// NewEncoder implements codec.Format.
func (f Format) NewEncoder(fields []codec.Field) codec.Encoder { return f.newEncoder(fields) }

func (f Format) newEncoder(fields []codec.Field) *encoder {
	e := &encoder{Session: f.Registry.NewSession(), format: f, fields: fields}
	if f.Registry == nil || !f.Registry.Selects() {
		e.err = e.use(f.forWriting(fields))
	}
	return e
}

func (e *encoder) use(s *schema, md protoreflect.MessageDescriptor, err error) error {
	if err == nil {
		e.row, err = (&binder{Format: e.format, schema: s, writing: true}).bind(md, e.fields, 0)
	}
	return err
}

// register makes the encoder write with the schema that the registry has or takes for the table.
func (e *encoder) register() error {
	if e.Selects() {
		stored, s, md, err := e.format.current(e.Context)
		if err = e.use(s, md, err); err == nil {
			e.header, err = protoheader.Header(stored.ID, stored.Schema, md.FullName())
		}
		return err
	}
	s, md, err := e.format.forWriting(e.fields)
	client, unavailable := e.Client()
	if err = errors.Join(err, unavailable); err == nil {
		e.header, err = protoheader.Register(e.Context, client, e.Config.Normalize, e.Target, md, s.text)
	}
	return e.Reworded(err)
}

func (e *encoder) Append(dst []byte, b *vector.Batch, row int) ([]byte, error) {
	if e.err == nil && e.Registry != nil && e.header == nil {
		e.err = e.register()
	}
	if e.err != nil {
		return dst, e.err
	}
	for _, f := range e.row.fields {
		f.value = b.Columns[f.column].Get(row)
	}
	if dst == nil { // A message of zeros has no bytes, but is not Kafka's null.
		dst = []byte{}
	}
	start := len(dst)
	dst, err := e.row.encode(append(dst, e.header...))
	if err == nil && len(dst)-start > maxBytes {
		err = errTooLarge
	}
	return dst, err
}
