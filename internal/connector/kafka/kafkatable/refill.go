package kafkatable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/kafka"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func (t *topic) Place() connect.Place {
	name := strings.Join(slices.Sorted(slices.Values(t.read.Topics)), ";") + t.read.Pattern
	return connect.Place{Name: "Kafka topic " + name, Address: t.Options["properties.bootstrap.servers"], Brokers: true}
}

func (t *topic) History() (connect.History, error) {
	missing := func(ctx context.Context, progress func() (connect.Progress, error)) (string, error) {
		state, err := progress()
		if err != nil {
			return "", err
		}
		return t.read.MissingHistory(ctx, state.Positions)
	}
	return connect.History{
		What: "the records that Kafka has retained", Missing: missing, Exact: true, LatestOnly: t.upsert,
	}, nil
}

func (t *topic) Target() connect.Target {
	return connect.Target{HasRows: t.read.HasRecords, Present: t.present}
}

func (t *topic) present(sink string) (stream.Source[vector.Batch], error) {
	if len(t.read.Topics) != 1 {
		return stream.Source[vector.Batch]{}, errors.New("it writes to several topics")
	}
	config := kafka.SourceConfig{Cluster: t.read.Cluster, Topics: t.read.Topics, Stop: kafka.Latest()}
	config.Role = kafka.Target
	return kafka.ReadBatches(config, kafka.BatchFormat[vector.Batch]{
		MaxRows:    t.BatchRows,
		NewDecoder: func() kafka.BatchDecoder[vector.Batch] { return t.newPresentMessages(sink) },
	}), nil
}

func (t *topic) newPresentMessages(sink string) *presentMessages {
	return &presentMessages{
		messageDecoder: t.newDecoder(t.AllColumns()), sink: sink,
		encoder: t.value.NewEncoder(t.Fields(t.AllColumns(), t.onlyInKey)),
	}
}

// presentMessages decodes the records of a Kafka topic that a refill compares.
type presentMessages struct {
	*messageDecoder
	sink    string
	encoder codec.Encoder
	written []byte
	keys    *ownKeys // only before the switch, where a failure leaves the old version running
}

var _ kafka.TargetChecker = (*presentMessages)(nil)

func (d *presentMessages) UseContext(ctx context.Context) { useContext(ctx, d.key, d.value, d.encoder) }

func (d *presentMessages) CheckTarget(ctx context.Context, f *refill.Filling) {
	d.keys = d.table.newOwnKeys(ctx, f, d.sink)
}

// Stage refuses all messages, because only Add compares and checks them.
func (*presentMessages) Stage(*kafka.RawMessage) bool { return false }

func (d *presentMessages) Add(m *kafka.RawMessage) (int, error) {
	rows, err := d.compare(m)
	if err == nil && d.keys != nil {
		err = d.keys.check(m, d.batch) // the row stays in the batch, but the job ends
	}
	return rows, err
}

// compare marks a row whose value the sink would write with other bytes, or that does not fit the table any more.
func (d *presentMessages) compare(m *kafka.RawMessage) (int, error) {
	b, before := d.batch, d.batch.Len
	rows, err := d.messageDecoder.Add(m)
	switch {
	case m.Tombstone:
		return rows, err
	case err != nil || rows == before:
		key := *m
		key.Tombstone, key.Value = true, nil
		if rows, err = d.messageDecoder.Add(&key); err != nil {
			return rows, err
		}
	default:
		if d.written, err = d.encoder.Append(d.written[:0], b, rows-1); err == nil && bytes.Equal(d.written, m.Value) {
			return rows, nil
		}
	}
	for len(b.Ops) < rows {
		b.Ops = append(b.Ops, vector.Insert)
	}
	b.Ops[rows-1] = connect.Differs
	return rows, nil
}

// ownKeys finds the records of a topic that the sink could neither replace nor delete.
type ownKeys struct {
	prepare     func() error // sets the next two, at the first record
	encoder     codec.Encoder
	partitionOf func(key []byte) int32
	written     []byte
}

func (t *topic) newOwnKeys(ctx context.Context, f *refill.Filling, sink string) *ownKeys {
	k := new(ownKeys)
	k.prepare = func() error {
		spelling, err := t.spellingAfter(ctx, f, sink)
		if err != nil {
			return fmt.Errorf("read how the job spells its keys: %w", err)
		}
		k.encoder = t.newKeyEncoder(spelling)
		useContext(ctx, k.encoder)
		k.partitionOf, err = t.read.KeyPartitioner(ctx)
		return err
	}
	return k
}

// check compares a message with the last row of b, which was decoded from it.
func (k *ownKeys) check(m *kafka.RawMessage, b *vector.Batch) (err error) {
	const remedy = ", so a refill could neither replace nor delete the record: write to a new topic"
	if m.NoKey {
		return errors.New("it has no key" + remedy)
	}
	if k.partitionOf == nil {
		if err := k.prepare(); err != nil {
			return err
		}
	}
	if k.written, err = k.encoder.Append(k.written[:0], b, b.Len-1); err != nil {
		return err
	}
	if !bytes.Equal(k.written, m.Key) {
		return fmt.Errorf("the sink writes its key %.100q as %.100q"+remedy, m.Key, k.written)
	}
	if own := k.partitionOf(m.Key); own != m.Partition {
		return fmt.Errorf("the sink writes its key %.100q to partition %d"+remedy, m.Key, own)
	}
	return nil
}
