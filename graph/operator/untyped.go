package operator

import (
	"reflect"

	"github.com/flink-go/flink-go/internal/engine/records"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// TypeFor is TypeOf for a record type that is known only at run time. Jobs do not need it: it serves the plan layer.
func TypeFor(record reflect.Type) (Type, error) {
	layout := rawmem.LayoutOf(record)
	return newRecordType(recordType{
		record:   records.TypeFor(record),
		newBatch: func(h *batchPool) batch { return &untypedBatch{pool: h, layout: &layout} },
		newWriter: func(w *writer, c *WriterConfig) any {
			n := &untypedWriter{Wrapper: records.Wrap(w), w: w}
			if c.Select == SelectPartition {
				if n.choose = untypedSelector(c.Partition, c.Targets, c.MaxParallelism); n.choose == nil {
					return nil
				}
			}
			return n
		},
		selector: untypedSelector,
	})
}

func untypedSelector(partition any, parallelism, maxParallelism int) func(any) int {
	if p, ok := partition.(records.Partition); ok {
		return p(parallelism, maxParallelism)
	}
	return nil
}

// untypedBatch stores its records in raw memory. The embedded Records slice only counts them.
type untypedBatch struct {
	Batch[struct{}]
	layout   *rawmem.Layout
	first    rawmem.Pointer
	capacity int
}

func (b *untypedBatch) record(i int) any { return b.layout.Box(b.layout.Index(b.first, i)) }

// add appends a shallow copy of a record and returns it.
func (b *untypedBatch) add(v any, ts int64) any {
	last := len(b.Records)
	if last == b.capacity {
		b.capacity = max(2*last, 4)
		b.first = b.layout.Grow(b.first, last, b.capacity)
	}
	b.layout.Copy(b.layout.Index(b.first, last), b.layout.Unbox(v))
	b.Records = append(b.Records, struct{}{})
	if ts != NoTimestamp || len(b.Times) > 0 {
		for len(b.Times) < last {
			b.Times = append(b.Times, NoTimestamp)
		}
		b.Times = append(b.Times, ts)
	}
	return b.record(last)
}

func (b *untypedBatch) deliver(node records.Receiver, from, to int, interrupt *Interrupt) int {
	for i := from; i < to; i++ {
		ts := NoTimestamp
		if i < len(b.Times) {
			ts = b.Times[i]
		}
		node.Record(b.record(i), ts)
		if interrupt.IsSet() {
			return i + 1
		}
	}
	return to
}

func (b *untypedBatch) release() {
	if b.load.pins {
		b.layout.Clear(b.first, len(b.Records))
	}
	b.Records, b.Times, b.Marks = b.Records[:0], b.Times[:0], b.Marks[:0]
	b.pool.put(b)
}

// untypedWriter is the equivalent of typedWriter for types from TypeFor.
type untypedWriter struct {
	records.Wrapper
	w      *writer
	choose func(any) int // nil unless the selection is SelectPartition
}

// Record implements records.Receiver.
func (n *untypedWriter) Record(v any, ts int64) {
	w := n.w
	var i, end int
	if n.choose != nil {
		i = n.choose(v)
		end = i + 1
	} else {
		i, end = w.pick()
	}
	for ; i != end; i++ {
		if uint(i) >= uint(len(w.chans)) {
			w.grow(i)
		}
		c := w.begin(i)
		if c.batch == nil {
			w.encode(i, c, v, ts)
			continue
		}
		b := c.batch.(*untypedBatch)
		added := b.add(v, ts)
		w.copier.Unshare(added)
		if w.sizer != nil {
			c.referenced += w.sizer.Of(added)
		}
		if len(b.Records) >= w.limit || c.referenced >= w.unit {
			w.sendFull(i, c)
		}
	}
}
