package avro

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/connector/shared/schemaref"
	"github.com/flink-go/flink-go/internal/format/avrowire"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/connect/confluent"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Format is Flink's format avro, or with a Registry avro-confluent or debezium-avro-confluent.
type Format struct {
	// Schema is the JSON of the schema that rows are written with. If it is empty, it is derived from the fields.
	// Otherwise its aliases and defaults also apply to the messages that were written with another one.
	Schema          string
	LocalTimestamps bool // a TIMESTAMP is a local-timestamp, which is not Flink's default
	// FlinkText spells a derived schema exactly as Flink does. Some registries give each spelling its own ID.
	FlinkText bool
	// If Registry is nil, messages have no header and are read by the same schema.
	Registry *confluent.Registry
	Debezium bool
}

func (f Format) schemaText(fields []codec.Field) (string, error) {
	if f.Schema != "" {
		return f.Schema, nil
	}
	d, schema := f.derive(fields)
	if f.FlinkText {
		return string(appendAsFlink(nil, schema, true)), d.err
	}
	return d.text(schema)
}

func (f Format) derive(fields []codec.Field) (d *deriver, schema any) {
	d = &deriver{localTimestamps: f.LocalTimestamps, records: map[string]bool{}}
	return d, d.schema(f.messageType(fields), flinkRecord)
}

// Warnings returns what other programs may refuse in the schema that rows are written with.
func (f Format) Warnings(fields []codec.Field) []string {
	if d, _ := f.derive(fields); d.invalid != "" && f.Schema == "" {
		return []string{d.invalid + " is no valid name in Avro, so registries and other readers may refuse the schema: " +
			"use only letters, digits and underscores, and no digit first"}
	}
	return nil
}

// messageType returns the ROW that a message holds.
func (f Format) messageType(fields []codec.Field) types.Type {
	if !f.Debezium {
		return rowType(fields)
	}
	row := rowType(fields).WithNotNull(false)
	return rowType([]codec.Field{
		{Name: "before", Type: row}, {Name: "after", Type: row}, {Name: "op", Type: types.String()},
	})
}

func (f Format) schema(fields []codec.Field) (*node, error) {
	text, err := f.schemaText(fields)
	if err != nil {
		return nil, err
	}
	return avrowire.Names{}.Parse(text)
}

// Check implements codec.Format.
func (f Format) Check(fields []codec.Field) error {
	n, err := f.schema(fields)
	if err == nil {
		_, err = f.newMessageReader(n, fields)
	}
	return err
}

// CheckWriting returns an error if the schema cannot hold the fields.
func (f Format) CheckWriting(fields []codec.Field) error { return f.newEncoder(fields).err }

// messageReader adds the rows of a message to a batch, or none if it fails.
type messageReader func(c *cursor, b *vector.Batch) error

func (c *cursor) end() error {
	if c.Err == nil && c.In != "" {
		return fmt.Errorf("%d bytes follow the Avro value: it was written with another schema", len(c.In))
	}
	return c.Err
}

func (f Format) newMessageReader(n *node, fields []codec.Field) (messageReader, error) {
	if f.Debezium {
		return newChangeReader(n, fields)
	}
	row, err := newOptionalRow(n, fields)
	return func(c *cursor, b *vector.Batch) error {
		row.read(c)
		if c.end() == nil && row.exists {
			row.appendTo(b, vector.Insert)
		}
		return c.end()
	}, err
}

func newChangeReader(outer *node, fields []codec.Field) (messageReader, error) {
	n := recordOf(outer)
	beforeAt, afterAt, opAt := n.Index("before"), n.Index("after"), n.Index("op")
	if n.Kind != "record" || min(beforeAt, afterAt, opAt) < 0 {
		return nil, errors.New("the Avro schema is no change event of Debezium, with the fields before, after and op")
	}
	text := types.String()
	before, beforeErr := newOptionalRow(n.Parts[beforeAt], fields)
	after, afterErr := newOptionalRow(n.Parts[afterAt], fields)
	readOp, err := newReader(n.Parts[opAt], &text)
	return func(c *cursor, b *vector.Batch) error {
		if !c.enter(outer) {
			return c.end()
		}
		var op string
		for i, part := range n.Parts {
			switch i {
			case beforeAt:
				before.read(c)
			case afterAt:
				after.read(c)
			case opAt:
				op = readOp(c).Str
			default:
				c.Skip(part, 0)
			}
		}
		switch {
		case c.end() != nil:
			return c.end()
		case (op == "u" || op == "d") && !before.exists:
			return errors.New(`an update or delete has no "before": in PostgreSQL, set the table's REPLICA IDENTITY to FULL`)
		case op == "d":
			before.appendTo(b, vector.Delete)
		case op != "c" && op != "r" && op != "u":
			return fmt.Errorf(`"op" is %.20q, want c, r, u or d`, op)
		case !after.exists:
			return errors.New(`an insert or update has no "after"`)
		case op == "u":
			before.appendTo(b, vector.UpdateBefore)
			after.appendTo(b, vector.UpdateAfter)
		default:
			after.appendTo(b, vector.Insert)
		}
		return nil
	}, cmp.Or(beforeErr, afterErr, err)
}

// parse parses a schema of the registry after those that it refers to.
func parseStored(ctx context.Context, client *schemaregistry.Client, stored sr.Schema) (parsed *node, err error) {
	named := avrowire.Names{}
	err = avrowire.EachSchema(ctx, client.Referenced, stored, func(text string) (err error) {
		parsed, err = named.Parse(text)
		return schemaref.Unavailable(err)
	})
	return parsed, err
}

type decoder struct {
	Format
	confluent.Session
	fields  []codec.Field
	readers map[int]messageReader // by the ID of the writer's schema
	cursor  cursor
}

// NewDecoder implements codec.Format.
func (f Format) NewDecoder(fields []codec.Field) codec.Decoder {
	return &decoder{f, f.Registry.NewSession(), fields, map[int]messageReader{}, cursor{}}
}

// End implements codec.Decoder. Avro is not read from lines.
func (*decoder) End(string, byte) int { return -1 }

func (d *decoder) Decode(record string, b *vector.Batch) error {
	id := 0
	if d.Format.Registry != nil {
		if record == "" && d.Debezium { // a tombstone
			return nil
		}
		var value []byte
		var err error
		if id, value, err = schemaregistry.SplitHeader(rawmem.Bytes(record)); err != nil {
			return err
		}
		record = record[len(record)-len(value):]
	}
	if d.readers[id] == nil {
		n, err := d.writerSchema(id)
		var read messageReader
		if err == nil {
			read, err = d.newMessageReader(n, d.fields)
		}
		if err != nil {
			return fmt.Errorf("writer schema %d: %w", id, err)
		}
		d.readers[id] = read
	}
	d.cursor.Reset(record)
	return d.readers[id](&d.cursor, b)
}

func (d *decoder) writerSchema(id int) (*node, error) {
	if d.Format.Registry == nil {
		return d.schema(d.fields)
	}
	client, err := d.Client()
	if err != nil {
		return nil, err
	}
	stored, err := client.SchemaFor(d.Context, d.Target, id)
	if err != nil {
		return nil, err
	}
	written, err := parseStored(d.Context, client, stored)
	if err != nil || d.Schema == "" {
		return written, err
	}
	wanted, err := d.schema(d.fields)
	if err != nil {
		return nil, err
	}
	return resolver{}.resolve(written, wanted)
}

type encoder struct {
	Format
	confluent.Session
	fields []codec.Field
	row    rowWriter
	err    error
	header []byte // nil until the schema is registered
	values []vector.Value
	packed []byte
}

// NewEncoder implements codec.Format. Debezium's updates are written as a delete and an insert, as Flink does.
func (f Format) NewEncoder(fields []codec.Field) codec.Encoder { return f.newEncoder(fields) }

func (f Format) newEncoder(fields []codec.Field) *encoder {
	e := &encoder{Format: f, Session: f.Registry.NewSession(), fields: fields}
	e.err = e.useSchema(f.schema(fields))
	return e
}

func (e *encoder) useSchema(n *node, err error) error {
	if err == nil {
		e.row, err = newRowWriter(n, e.messageType(e.fields).Fields)
	}
	return err
}

// register makes the encoder write with the schema that the registry has or takes for the target.
func (e *encoder) register() error {
	text, err := e.schemaText(e.fields)
	client, unavailable := e.Client()
	if err = cmp.Or(err, unavailable); err != nil {
		return err
	}
	own := func() (sr.Schema, error) { return sr.Schema{Schema: text}, nil }
	id, stored, err := client.WriterSchema(e.Context, e.Target, "", own)
	if err != nil && !errors.Is(err, formats.ErrUnavailable) && e.Debezium && e.Schema == "" {
		// Flink registers its envelope in a union with null, and a subject that has that refuses the bare record.
		text = `["null",` + text + "]"
		if nullableID, nullable, refusal := client.WriterSchema(e.Context, e.Target, "", own); refusal == nil {
			id, stored, err = nullableID, nullable, nil
		}
	}
	if err != nil {
		return e.Reworded(err)
	}
	e.header = binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
	return e.useSchema(parseStored(e.Context, client, stored))
}

func (e *encoder) Append(dst []byte, b *vector.Batch, row int) ([]byte, error) {
	if e.err == nil && e.Format.Registry != nil && e.header == nil {
		e.err = e.register()
	}
	if e.err != nil {
		return dst, e.err
	}
	e.values, e.packed = e.values[:0], e.packed[:0]
	for i := range e.fields {
		column := &b.Columns[e.fields[i].Column]
		if e.Debezium {
			e.packed = column.Pack(e.packed, row)
		} else {
			e.values = append(e.values, column.Get(row))
		}
	}
	changed := vector.Value{Str: rawmem.String(e.packed)}
	if e.Debezium && b.Op(row).Retracts() {
		e.values = append(e.values, changed, null, vector.Value{Str: "d"})
	} else if e.Debezium {
		e.values = append(e.values, null, changed, vector.Value{Str: "c"})
	}
	return e.row(append(dst, e.header...), e.values)
}
