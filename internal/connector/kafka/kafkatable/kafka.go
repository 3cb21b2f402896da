// Package kafkatable has the SQL connectors kafka and upsert-kafka. Each reader and writer belongs to one task.
package kafkatable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/connector/kafka"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

const upsertName = "upsert-kafka"

func init() {
	connect.Register("kafka", newTopic, func(map[string]string) connect.Traits {
		return connect.Traits{
			IgnoresZone: true, ExactKeys: true, EndsEarly: true,
			ForUpdates: "use upsert-kafka with a PRIMARY KEY, " + connect.WriteChangelog,
		}
	})
	connect.Register(upsertName, newTopic, func(map[string]string) connect.Traits {
		return connect.Traits{IgnoresZone: true, ExactKeys: true}
	})
}

// topic is a table of the connector kafka or upsert-kafka.
type topic struct {
	*connect.Table
	upsert     bool
	key, value connect.Format // key has no Format if there are no keyColumns
	keyColumns []int          // of the table
	keyNames   []string       // in the key
	onlyInKey  []string       // names of columns
	spelling   string         // of written keys; "" if the checkpoint decides
	read       kafka.SourceConfig
	write      kafka.SinkConfig
}

func newTopic(table *connect.Table, all *option.Reader) connect.Connector {
	upsert := strings.EqualFold(table.Options["connector"], upsertName)
	t := &topic{Table: table, upsert: upsert}
	o := all.Use(map[bool]*option.Set{false: kafkaOptions, true: upsertKafkaOptions}[upsert], "")
	valueKey, key := "value.format", t.PrimaryKey
	if !upsert {
		if !o.IsSet(valueKey) {
			valueKey = "format"
		}
		key = option.SplitList(o.Text("key.fields"), ";")
	}
	t.value = connect.ReadFormat(all, valueKey)
	if o.IsSet("key.format") || len(key) > 0 {
		t.key = connect.ReadFormat(all, "key.format")
	}
	switch {
	case upsert && len(key) == 0:
		all.Failf("connector", "upsert-kafka needs a PRIMARY KEY, which is the key of the records")
	case t.key.Format != nil && len(key) == 0:
		o.Failf("key.format", "option 'key.format' needs 'key.fields'")
	case t.key.Changes != connect.InsertOnly:
		o.Invalid("key.format", "a format that is no changelog")
	case upsert && t.value.Changes != connect.InsertOnly:
		o.Invalid(valueKey, "a format that is no changelog")
	case !upsert && t.value.Changes == connect.InsertOnly && len(t.PrimaryKey) > 0:
		all.Failf("connector", "the connector kafka with the format %s cannot keep a PRIMARY KEY: use upsert-kafka "+
			"if it is the key of the records, or else leave it out and deduplicate with ROW_NUMBER", t.value.Name)
	case t.key.Header || t.value.Header:
		all.Failf("", "the option csv.ignore-first-line is for files")
	}
	t.keyNames, t.onlyInKey = kafkaFields(table, o, key)
	for _, name := range key {
		t.keyColumns = append(t.keyColumns, t.ColumnIndex(name))
	}
	cluster := kafkaCluster(o)
	t.read, t.write = kafkaSource(o, cluster, upsert), kafkaSink(o, cluster, upsert)
	if upsert {
		t.read.Role = kafka.Upserts
	}
	t.spelling = o.Choice("key.spelling")
	return t
}

func (*topic) Resources() connect.Resources { return connect.Resources{} }

func (t *topic) changes() connect.Changes {
	if t.upsert {
		return connect.Upsert
	}
	return t.value.Changes
}

// keyFields returns the fields of the key, for batches with these columns.
func (t *topic) keyFields(columns []int) (fields []codec.Field) {
	for i, c := range t.keyColumns {
		fields = append(fields,
			codec.Field{Name: t.keyNames[i], Type: t.Columns[c].Type, Column: slices.Index(columns, c)})
	}
	return fields
}

func (t *topic) checkKey() error {
	if t.keyColumns == nil {
		return nil
	}
	return t.key.Check(t.keyFields(nil))
}

var (
	headersMetadata = connect.MetadataType{Name: "MAP<STRING, BYTES>", Accepts: func(t types.Type) bool {
		return t.Kind == types.Map && t.Key.IsText() && vector.ClassOf(*t.Elem) == vector.Strings
	}}
	intMetadata = connect.MetadataType{Name: "INT",
		Accepts: func(t types.Type) bool { return t.Kind == types.Int || t.Kind == types.BigInt }}

	writableKafkaMetadata = map[string]connect.MetadataType{
		"timestamp": connect.TimeMetadata, "headers": headersMetadata, "topic": connect.TextMetadata,
	}
	readableKafkaMetadata = map[string]connect.MetadataType{
		"timestamp": connect.TimeMetadata, "headers": headersMetadata, "topic": connect.TextMetadata,
		"partition": intMetadata, "offset": connect.BigintMetadata, "timestamp-type": connect.TextMetadata,
		"leader-epoch": intMetadata,
	}
)

func (t *topic) Source(columns []int) (*connect.Source, error) {
	fields := t.Fields(columns, t.onlyInKey)
	if err := errors.Join(t.checkKey(), t.value.Check(fields), t.CheckMetadata(t.readableMetadata())); err != nil {
		return nil, err
	}
	if mode := cmp.Or(t.Options["scan.startup.mode"], "group-offsets"); !t.upsert && t.read.Group == "" &&
		strings.EqualFold(mode, "group-offsets") {
		return nil, option.Errorf("", "set 'properties.group.id', or a 'scan.startup.mode' such as 'earliest-offset'")
	}
	newDecoder := func() kafka.BatchDecoder[vector.Batch] { return t.newDecoder(columns) }
	return &connect.Source{Changes: t.changes(), Source: kafka.ReadBatches(t.read, kafka.BatchFormat[vector.Batch]{
		MaxRows: t.BatchRows, NewDecoder: newDecoder, SkipBad: t.value.SkipBad,
	})}, nil
}

func (t *topic) newDecoder(columns []int) *messageDecoder {
	fields, keys := t.Fields(columns, t.onlyInKey), t.keyFields(t.keyColumns)
	if t.upsert { // rows without their key would replace each other
		for i := range fields {
			fields[i].Type.NotNull = fields[i].Type.NotNull || slices.Contains(t.PrimaryKey, fields[i].Name)
		}
		for i := range keys {
			keys[i].Type.NotNull = true
		}
	}
	d := &messageDecoder{table: t, columns: columns, batch: t.NewBatch(columns)}
	d.value = codec.NewMessageDecoder(t.value.Format, fields)
	d.envelope, d.nullIsRow = t.newEnvelope(columns), t.value.Name == "raw" && !fields[0].Type.NotNull
	if d.envelope == nil {
		d.lines = codec.NewMessageLines(t.value.Format, fields)
	}
	for i, c := range columns {
		if !slices.ContainsFunc(fields, func(f codec.Field) bool { return f.Column == i }) {
			d.outside = append(d.outside, i)
		}
		d.inKey = append(d.inKey, slices.Index(t.keyColumns, c))
		d.needsKey = d.needsKey || slices.Contains(t.onlyInKey, t.Columns[c].Name)
	}
	if t.keyColumns != nil {
		d.key, d.keyRow = codec.NewMessageDecoder(t.key.Format, keys), t.NewBatch(t.keyColumns)
	}
	return d
}

type messageDecoder struct {
	table         *topic
	columns       []int
	inKey         []int // for each column its index in keyRow, or -1
	needsKey      bool  // also beside a value
	nullIsRow     bool  // a tombstone is a row whose value is NULL, unless the table has upserts
	outside       []int // the columns that are not in the value
	key, value    codec.Decoder
	lines         *codec.MessageLines // nil if values cannot be decoded in bulk
	envelope      *envelope           // nil if no column comes from it
	attributes    *kafka.RecordAttributes
	batch, keyRow *vector.Batch
	arena         codec.Arena
	packed        []byte
}

func (d *messageDecoder) Add(m *kafka.RawMessage) (int, error) {
	b, upsert := d.batch, d.table.upsert
	if m.Tombstone && !upsert && !d.nullIsRow {
		return b.Len, nil
	}
	if d.needsKey || m.Tombstone && upsert {
		if err := d.decodeKey(m); err != nil {
			return b.Len, fmt.Errorf("key: %w", err)
		}
	}
	if d.envelope != nil {
		if err := d.envelope.decode(rawmem.String(m.Value)); err != nil {
			return b.Len, err
		}
	}
	if m.Tombstone && upsert {
		b.EndRow(vector.Delete)
	} else if m.Tombstone {
		b.EndRow(vector.Insert)
	} else if err := d.value.Decode(rawmem.String(m.Value), b); err != nil {
		return b.Len, err
	}
	for i := range b.Columns {
		if column := &b.Columns[i]; column.Len() < b.Len {
			for x := d.outsideValue(i, m); column.Len() < b.Len; {
				column.Append(x)
			}
		}
	}
	return b.Len, nil
}

// Stage implements kafka.BulkDecoder.
func (d *messageDecoder) Stage(m *kafka.RawMessage) bool {
	if d.lines == nil || d.needsKey && d.decodeKey(m) != nil || !d.lines.Add(rawmem.String(m.Value)) {
		return false
	}
	for _, i := range d.outside {
		d.batch.Columns[i].Append(d.outsideValue(i, m))
	}
	return true
}

// AddStaged implements kafka.BulkDecoder.
func (d *messageDecoder) AddStaged() int {
	n := d.lines.Decode(d.batch)
	for _, i := range d.outside {
		if column := &d.batch.Columns[i]; column.Len() > d.batch.Len {
			*column = column.Slice(0, d.batch.Len)
		}
	}
	return n
}

func (d *messageDecoder) decodeKey(m *kafka.RawMessage) error {
	t := d.table
	required := t.upsert || slices.ContainsFunc(t.keyColumns, func(c int) bool { return t.Columns[c].Type.NotNull })
	d.keyRow.Reset()
	if !m.NoKey {
		// As in Flink, a key that its format ignores is a missing one.
		err := d.key.Decode(rawmem.String(m.Key), d.keyRow)
		if err != nil && (required || !t.key.SkipBad || errors.Is(err, formats.ErrUnavailable)) {
			return err
		}
	}
	if m.NoKey && required {
		return errors.New("it is null, but its columns are a PRIMARY KEY or NOT NULL")
	}
	if d.keyRow.Len > 1 || d.keyRow.Len == 0 && required {
		return fmt.Errorf("the record has %d keys, want 1", d.keyRow.Len)
	}
	return nil
}

// outsideValue returns column i of a row whose message has it in the key, as metadata or not at all.
func (d *messageDecoder) outsideValue(i int, m *kafka.RawMessage) vector.Value {
	switch c := &d.table.Columns[d.columns[i]]; {
	case d.inKey[i] >= 0 && d.keyRow.Len > 0:
		return d.keyRow.Columns[d.inKey[i]].Get(0)
	case strings.HasPrefix(c.Metadata, "value."):
		return d.envelope.value(c)
	case c.Metadata == "topic":
		return vector.Value{Str: m.Topic}
	case c.Metadata == "partition":
		return vector.Value{Int: int64(m.Partition)}
	case c.Metadata == "offset":
		return vector.Value{Int: m.Offset}
	case c.Metadata == "timestamp" && !m.Time.IsZero():
		return d.table.Timestamp(&c.Type, m.Time)
	case c.Metadata == "timestamp-type":
		return vector.Value{Str: d.attributes.TimestampType}
	case c.Metadata == "leader-epoch" && (d.attributes.LeaderEpoch >= 0 || c.Type.NotNull):
		return vector.Value{Int: int64(d.attributes.LeaderEpoch)}
	case c.Metadata == "headers":
		d.packed = d.packed[:0]
		for k, h := range m.Headers {
			if !slices.ContainsFunc(m.Headers[k+1:], func(later kafka.Header) bool { return later.Key == h.Key }) {
				d.packed = vector.Pack(d.packed, vector.Strings, vector.Value{Str: h.Key})
				d.packed = vector.Pack(d.packed, vector.Strings,
					vector.Value{Null: h.Value == nil, Str: rawmem.String(h.Value)})
			}
		}
		return vector.Value{Str: d.arena.Keep(d.packed)}
	default:
		return vector.Value{Null: true}
	}
}

func (d *messageDecoder) Rows(v *vector.Batch, from, to int) { v.Slice(d.batch, from, to) }

func (d *messageDecoder) UseContext(ctx context.Context) { useContext(ctx, d.key, d.value) }

func (d *messageDecoder) UseAttributes(a *kafka.RecordAttributes) { d.attributes = a }

func (e *messageEncoder) UseTask(task *stream.RuntimeContext) {
	e.task = task
	useContext(task.Context(), e.value)
}

// useContext passes the subtask's context to the codecs that make requests.
func useContext(ctx context.Context, codecs ...any) {
	for _, c := range codecs {
		if user, ok := c.(interface{ UseContext(context.Context) }); ok {
			user.UseContext(ctx)
		}
	}
}

func (d *messageDecoder) Reset() {
	for i := range d.batch.Columns {
		clear(d.batch.Columns[i].Strs) // each would keep the fetch alive that it is a part of
	}
	d.batch.Reset()
}

func (t *topic) Sink(bool) (*connect.Sink, error) {
	return t.sink(func(e *messageEncoder) kafka.BatchEncoder[vector.Batch] { return e })
}

func (t *topic) sink(wrap func(*messageEncoder) kafka.BatchEncoder[vector.Batch]) (*connect.Sink, error) {
	fields := t.Fields(t.AllColumns(), t.onlyInKey)
	for _, c := range t.Columns {
		if _, writable := writableKafkaMetadata[c.Metadata]; !writable &&
			t.readableMetadata()[c.Metadata].Accepts != nil {
			return nil,
				fmt.Errorf("column `%s`: the metadata '%s' cannot be written: declare it VIRTUAL", c.Name, c.Metadata)
		}
	}
	if err := errors.Join(t.checkKey(), t.value.CheckWriting(fields),
		t.CheckMetadata(writableKafkaMetadata)); err != nil {
		return nil, err
	}
	mayWrite, err := t.writableTopics()
	if err != nil {
		return nil, err
	}
	var metadata []int
	for i, c := range t.Columns {
		if c.Metadata != "" {
			metadata = append(metadata, i)
		}
	}
	newEncoder := func() kafka.BatchEncoder[vector.Batch] {
		e := &messageEncoder{table: t, value: t.value.NewEncoder(fields), mayWrite: mayWrite, rawKey: -1, rawValue: -1}
		e.metadata = metadata
		if t.key.Name == "raw" {
			e.rawKey = t.keyColumns[0]
		}
		if t.value.Name == "raw" {
			e.rawValue = fields[0].Column
		}
		return wrap(e)
	}
	return &connect.Sink{
		Changes: t.changes(), Open: kafka.WriteBatches(t.write, newEncoder), MessageKey: t.keyColumns,
		Warnings: slices.Concat(t.key.WritingWarnings(t.keyFields(nil)), t.value.WritingWarnings(fields),
			t.orderWarnings()),
	}, nil
}

// orderWarnings reports a changelog whose changes of one primary key can go to several partitions.
func (t *topic) orderWarnings() []string {
	outsideKey := func(column int) bool { return !slices.Contains(t.PrimaryKey, t.Columns[column].Name) }
	if len(t.PrimaryKey) == 0 || strings.EqualFold(t.Options["sink.partitioner"], "fixed") ||
		t.keyColumns != nil && !slices.ContainsFunc(t.keyColumns, outsideKey) {
		return nil
	}
	return []string{"if the topic has several partitions, its readers get the changes of a primary key out of order: " +
		"set 'key.fields' to the columns of that key, and a 'key.format'"}
}

// writableTopics returns the test for the topics that rows may name, or nil if the table has a single one.
func (t *topic) writableTopics() (func(name string) bool, error) {
	switch {
	case len(t.read.Topics) == 1:
		t.write.Topic = t.read.Topics[0]
		return nil, nil
	case !slices.ContainsFunc(t.Columns, func(c connect.Column) bool { return c.Metadata == "topic" }):
		return nil, option.Errorf("topic",
			"a table that is written needs a single 'topic', or the metadata column 'topic'")
	case t.read.Pattern == "":
		return func(name string) bool { return slices.Contains(t.read.Topics, name) }, nil
	}
	pattern, err := regexp.Compile("^(?:" + t.read.Pattern + ")$")
	if err != nil {
		return nil, option.Errorf("topic-pattern", "option 'topic-pattern': %v", err)
	}
	return pattern.MatchString, nil
}

type messageEncoder struct {
	table            *topic
	task             *stream.RuntimeContext
	mayWrite         func(topic string) bool
	spelling         string // of the keys; "" until the first row or checkpoint
	key, value       codec.Encoder
	rawKey, rawValue int   // the column in the format raw, whose NULL is Kafka's null; or -1
	metadata         []int // columns
	message          kafka.RawMessage
}

func (*messageEncoder) Len(b *vector.Batch) int { return b.Len }

func (e *messageEncoder) Message(b *vector.Batch, row int) (_ *kafka.RawMessage, err error) {
	if e.spelling == "" {
		e.chooseSpelling()
	}
	m := &e.message
	m.NoKey = e.key == nil || e.rawKey >= 0 && b.Columns[e.rawKey].IsNull(row)
	m.Tombstone = e.table.upsert && b.Op(row).Retracts() || e.rawValue >= 0 && b.Columns[e.rawValue].IsNull(row)
	if !m.NoKey {
		m.Key, err = e.key.Append(m.Key[:0], b, row)
	}
	if !m.Tombstone && err == nil {
		m.Value, err = e.value.Append(m.Value[:0], b, row)
	}
	m.Time, m.Headers, m.Topic = time.Time{}, m.Headers[:0], ""
	for _, i := range e.metadata {
		if !b.Columns[i].IsNull(row) {
			e.addMetadata(&e.table.Columns[i], b.Columns[i].Get(row))
		}
	}
	if e.mayWrite != nil && !e.mayWrite(m.Topic) {
		return nil, fmt.Errorf("a row has the topic %.250q, which the table's 'topic' or 'topic-pattern' lacks", m.Topic)
	}
	return m, err
}

func (e *messageEncoder) addMetadata(c *connect.Column, x vector.Value) {
	m := &e.message
	if c.Metadata == "topic" {
		m.Topic = x.Str
		return
	}
	if c.Metadata == "timestamp" {
		if c.Type.Kind == types.Timestamp {
			x.Int = calendar.Instant(x.Int, e.table.Zone)
		}
		m.Time = time.UnixMicro(x.Int)
		return
	}
	for rest := x.Str; rest != ""; {
		var key, value vector.Value
		key, rest = vector.Unpack(rest)
		value, rest = vector.Unpack(rest)
		h := kafka.Header{Key: key.Str}
		if !value.Null {
			h.Value = []byte(value.Str)
		}
		m.Headers = append(m.Headers, h)
	}
}
