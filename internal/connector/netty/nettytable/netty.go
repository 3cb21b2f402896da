// Package nettytable has the SQL connector netty, for the topics of Job Pipeline. Each reader and writer belongs to
// one task.
package nettytable

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/formats/changelog"
	records "github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/connect/topicrecord"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Name is the value of the option 'connector' for the tables that the engine declares for topics.
const Name = "netty"

func init() {
	connect.Register(Name, newPipeline, func(options map[string]string) connect.Traits {
		return connect.Traits{
			IgnoresZone: true, ExactKeys: true, IsTopic: true, ForUpdates: connect.DeclareKey,
			UsesBounds: strings.EqualFold(options["scan.mode"], "snapshot"), // It looks up a key, if the bounds give one.
		}
	})
}

// pipeline is a table of the connector netty: a topic of Job Pipeline.
type pipeline struct {
	*connect.Table
	topic       string
	snapshot    bool // it is read once, as of a checkpoint
	read, write []netty.Option
}

var nettyOptions = option.Declare("netty", "A topic of [Job Pipeline](pipelines.md). Flink has no such connector.",
	option.Text("topic", "", "The name of the topic").Required().OnEdit(option.IsPlace),
	option.Text("subscriber", "", "The name under which the publisher knows this subscriber").OnEdit(option.IsFree),
	option.Choice("scan.mode", "changes", "Whether a table with a key is subscribed to, or read once as of a checkpoint",
		"changes", "snapshot").OnEdit(option.IsPosition),
	option.Choice("scan.delivery-guarantee", "exactly-once", "How rows reach this subscriber",
		"exactly-once", "exactly-once-committed", "at-least-once", "at-most-once").OnEdit(option.IsFree),
	option.Choice("scan.startup.mode", "latest-offset", "Whether a new subscriber also gets the rows that were kept",
		"latest-offset", "earliest-offset").OnEdit(option.IsStart),
	option.Integer("sink.wait-for-subscribers", "0", 0, math.MaxInt32,
		"The number of subscribers for which the sink waits before the first row").OnEdit(option.IsFree),
	option.Choice("sink.on-slow", "block", "What the sink does if a subscriber falls behind", "block", "spill",
		"drop").OnEdit(option.IsFree),
	option.Size("sink.keep.size", "", "How much the sink keeps for later subscribers").OnEdit(option.IsFree),
	option.Duration("sink.keep.time", "", "How long the sink keeps rows for later subscribers").OnEdit(option.IsFree),
)

func newPipeline(t *connect.Table, all *option.Reader) connect.Connector {
	o := all.Use(nettyOptions, "")
	p := &pipeline{Table: t, topic: o.Text("topic"), snapshot: o.Choice("scan.mode") == "snapshot"}
	if p.snapshot && len(t.PrimaryKey) == 0 {
		o.Invalid("scan.mode", "changes: only a table with a primary key has a snapshot")
	}
	if err := netty.CheckTopicName(p.topic); err != nil && p.topic != "" {
		o.Failf("topic", "%w", err)
	}
	delivery := netty.Delivery(o.Choice("scan.delivery-guarantee"))
	if delivery == netty.AtLeastOnce && len(t.PrimaryKey) > 0 {
		o.Invalid("scan.delivery-guarantee", "exactly-once: a table with a key would keep rows that were rolled back")
	}
	p.read = []netty.Option{netty.Deliver(delivery), netty.As(o.Text("subscriber"))}
	if t.AdHoc { // the publisher must neither wait for it nor keep anything
		p.read = []netty.Option{netty.Deliver(netty.AtMostOnce), netty.OnSlow(netty.Drop)}
	}
	if o.Choice("scan.startup.mode") == "earliest-offset" {
		p.read = append(p.read, netty.Earliest())
	}
	if len(t.PrimaryKey) > 0 {
		p.read = append(p.read, netty.OnMissing(netty.FailOnMissing))
	}
	p.write = []netty.Option{
		netty.WaitFor(int(o.Integer("sink.wait-for-subscribers"))),
		netty.OnSlow(netty.Slow(o.Choice("sink.on-slow"))),
		netty.Keep(o.Size("sink.keep.size"), o.Duration("sink.keep.time")),
	}
	return p
}

func (p *pipeline) Place() connect.Place       { return connect.Place{Name: "topic " + p.topic} }
func (*pipeline) Resources() connect.Resources { return connect.Resources{} }

// Target has no rows, because a topic without a key keeps no history.
func (*pipeline) Target() connect.Target {
	return connect.Target{HasRows: func(context.Context) (bool, error) { return false, nil }}
}

func (p *pipeline) History() (connect.History, error) {
	h := connect.History{
		What: "a snapshot of the topic", Missing: connect.NothingMissing, Subscribed: true, LatestOnly: true,
	}
	if p.snapshot {
		return h, fmt.Errorf("topic %s is read once, which a refill cannot repeat", p.topic)
	}
	if p.changes() != connect.Upsert {
		return h, fmt.Errorf("topic %s has no primary key, so its publisher keeps no history", p.topic)
	}
	return h, nil
}

func (p *pipeline) changes() connect.Changes {
	if len(p.PrimaryKey) > 0 {
		return connect.Upsert
	}
	return connect.InsertOnly
}

func (p *pipeline) Source(columns []int) (*connect.Source, error) {
	if p.snapshot {
		return p.scan(columns), p.CheckMetadata(nil)
	}
	newDecoder := func() netty.BatchDecoder[vector.Batch] {
		d := &recordDecoder{p, p.Fields(columns, nil), p.NewBatch(columns)}
		if p.InEpochs && p.changes() == connect.Upsert {
			return epochDecoder{d}
		}
		return d
	}
	return &connect.Source{
		Source: netty.BatchSource(p.topic, p.BatchRows, newDecoder, p.read...), Changes: p.changes(),
		HasWatermarks: true,
	}, p.CheckMetadata(nil)
}

type recordDecoder struct {
	table  *pipeline
	fields []codec.Field
	batch  *vector.Batch
}

func (d *recordDecoder) ReaderFor(schema []byte, earlier bool) (records.Reader[vector.Batch], error) {
	s, err := topicrecord.Parse(schema)
	if err != nil {
		return nil, err
	}
	return s.NewReader(d.fields, d.table.PrimaryKey, earlier, d.batch)
}

// Reading tells the publisher which columns the query uses.
func (d *recordDecoder) Reading() *contract.Reading {
	r := topicrecord.ReadingOf(d.fields, d.table.PrimaryKey)
	r.Temporary, r.Materialized = d.table.AdHoc, d.table.Owner != "" || d.table.InEpochs
	return r
}

func (d *recordDecoder) Rows(v *vector.Batch) bool {
	v.Slice(d.batch, 0, d.batch.Len)
	return v.Len > 0
}

func (d *recordDecoder) Reset() { d.batch.Reset() }

func (p *pipeline) Sink(bool) (*connect.Sink, error) {
	s := &connect.Sink{Changes: p.changes(), HasWatermarks: true}
	if s.Changes == connect.Upsert {
		s.Snapshots = connect.NewSnapshots()
		s.Snapshots.InEpochs = p.Materialized
	}
	s.Open = netty.BatchSink(p.topic, p.format(s), p.write...)
	return s, p.CheckMetadata(nil)
}

func (p *pipeline) format(s *connect.Sink) netty.BatchFormat[vector.Batch] {
	var columns []types.Field
	var key []int
	for i, c := range p.Columns {
		columns = append(columns, types.Field{Name: c.Name, Type: c.Type})
		if slices.Contains(p.PrimaryKey, c.Name) {
			key = append(key, i)
		}
	}
	var f netty.BatchFormat[vector.Batch]
	schema := topicrecord.Describe(columns, p.PrimaryKey, p.EventTime)
	schema.Table.Materialized = p.Materialized
	f.Schema, _ = json.Marshal(schema) // strings and numbers
	f.NewEncoder = func() netty.BatchEncoder[vector.Batch] {
		e := &recordEncoder{
			columns: columns, keys: key, nullKeys: schema.Table.NullKeys, time: p.ColumnIndex(p.EventTime),
		}
		if s.Snapshots != nil && s.Snapshots.InEpochs {
			return epochEncoder{e, s.Snapshots}
		}
		return e
	}
	if s.Snapshots != nil {
		f.RequestSnapshot, f.ServeReads = s.Snapshots.Request, p.serveReads(s.Snapshots)
	}
	return f
}

type recordEncoder struct {
	columns     []types.Field
	keys        []int
	nullKeys    []int
	time        int // the column of the event time, or -1
	record, key []byte
}

func (*recordEncoder) Len(b *vector.Batch) int { return b.Len }

func (e *recordEncoder) Timed() bool { return e.time >= 0 }

func (e *recordEncoder) Encode(b *vector.Batch, row int) (_ netty.RowKind, _, _ []byte, ts int64, err error) {
	op, snapshot := changelog.Update, byte(0)
	switch kind := b.Op(row); {
	case kind == connect.SnapshotBegin:
		return netty.SnapshotBegin, nil, nil, 0, nil
	case kind == connect.SnapshotEnd:
		return netty.SnapshotEnd, nil, nil, 0, nil
	case kind == connect.SnapshotRow:
		op, snapshot = changelog.Insert, 1
	case kind.Retracts():
		op = changelog.Delete
	}
	e.record, e.key, ts = e.record[:0], e.key[:0], stream.NoTimestamp
	if e.keys != nil {
		e.record = append(e.record, byte(op))
	}
	if e.record, err = topicrecord.AppendRow(e.record, e.columns, e.nullKeys, b, row); err != nil {
		return 0, nil, nil, 0, err
	}
	if e.keys != nil {
		e.record = append(e.record, snapshot)
	}
	for _, c := range e.keys {
		e.key = b.Columns[c].PackKey(e.key, row)
	}
	if e.time >= 0 && !b.Columns[e.time].IsNull(row) {
		ts = calendar.FloorDiv(b.Columns[e.time].Ints[row], 1000)
	}
	return netty.Row, e.record, e.key, ts, nil
}
