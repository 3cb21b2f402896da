// Command audit is the program whose output ledger.Check can judge: partitions that can be read again, a count per key,
// sums in event-time windows, and files that hold what was committed. It can be two jobs of a pipeline: one publishes the counted
// records, the other reads them and does the rest.
package main

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/test/chaos/ledger"
)

// options are the flags beside the plan.
type options struct {
	out     string
	rate    float64
	commit  time.Duration
	publish string // topics
	read    string
	deliver string
	as      string // name of the subscriber
	slow    string // what it can do with when it is
	readers int    // for which the publisher waits
}

func main() {
	var p ledger.Plan
	var o options
	flag.Uint64Var(&p.Seed, "seed", 1, "what the records are made from")
	flag.IntVar(&p.Partitions, "partitions", 4, "partitions")
	flag.Uint64Var(&p.Records, "records", 10_000, "records of each partition")
	flag.Uint64Var(&p.Keys, "keys", 500, "keys")
	flag.StringVar(&o.out, "out", "", "folder of the output")
	flag.Float64Var(&o.rate, "rate", 0, "records a second of each partition; 0: as fast as they are taken")
	flag.DurationVar(&o.commit, "commit", 0, "how long a commit takes; every other one also fails at first, with or without effect")
	flag.StringVar(&o.publish, "publish", "", "topic to publish the counted records under, instead of any output")
	flag.StringVar(&o.read, "read", "", "topic to read them from, instead of partitions")
	flag.StringVar(&o.deliver, "deliver", string(netty.ExactlyOnce), "how they are delivered")
	flag.StringVar(&o.as, "as", "audit", "name under which they are read")
	flag.StringVar(&o.slow, "slow", "", "what may happen if that is done slowly: block, spill or drop")
	flag.IntVar(&o.readers, "readers", 1, "names that the publisher waits for")
	flag.Parse()
	if o.out == "" && o.publish == "" || p.Partitions < 1 || p.Keys < 1 {
		fmt.Fprintln(os.Stderr, "usage: audit -out FOLDER [-seed N] [-partitions N] [-records N] [-keys N] [-rate N] [-commit TIME] [-publish TOPIC [-readers N] | -read TOPIC [-as NAME] [-deliver HOW] [-slow HOW]]")
		os.Exit(2)
	}
	job.Main("audit", func(env *stream.Env) { build(env, p, &o) })
}

func build(env *stream.Env, p ledger.Plan, o *options) {
	records, counted := input(env, p, o)
	if o.publish != "" {
		key := func(c ledger.Counted) uint64 { return c.Key }
		stream.To(counted, netty.KeyedSink(o.publish, key, netty.WaitFor(o.readers))).UID("publish")
		return
	}
	stream.To(counted, slowly(o.commit, file.WriteFunc(filepath.Join(o.out, "records"), func(dst []byte, c *ledger.Counted) []byte {
		return fmt.Appendf(dst, "%d %d %d %d %d\n", c.Partition, c.Seq, c.Key, c.Payload, c.Count)
	}))).UID("records")
	sums := window.AggregateRef(records, window.Tumbling(ledger.Window), sum()).UID("windows")
	stream.To(sums, slowly(o.commit, file.WriteFunc(filepath.Join(o.out, "windows"), func(dst []byte, r *window.Result[uint64, ledger.Sum]) []byte {
		return fmt.Appendf(dst, "%d %d %d %d\n", r.Key, r.Window.End, r.Value.Count, r.Value.Payload)
	}))).UID("sums")
}

// input returns the records by key, and with their counts.
func input(env *stream.Env, p ledger.Plan, o *options) (*stream.Keyed[uint64, ledger.Record], *stream.Stream[ledger.Counted]) {
	keyOf := func(r *ledger.Record) uint64 { return r.Key }
	if o.read != "" {
		options := []netty.Option{netty.As(o.as), netty.Deliver(netty.Delivery(o.deliver))}
		if o.slow != "" {
			options = append(options, netty.OnSlow(netty.Slow(o.slow)))
		}
		counted := stream.From(env, netty.Source[ledger.Counted](o.read, options...)).UID("read")
		return stream.KeyByRef(stream.Map(counted, func(c ledger.Counted) ledger.Record { return c.Record }), keyOf), counted
	}
	records := stream.EventTime(stream.From(env, partitions(p, o.rate)),
		stream.TimestampsMillis(func(r *ledger.Record) int64 { return int64(r.Seq) })).UID("partitions")
	byKey := stream.KeyByRef(records, keyOf)
	return byKey, stream.Process(byKey, &counter{count: state.NewValue[uint64]("count")}).UID("counter")
}

// counter counts the records of each key.
type counter struct{ count *state.Value[uint64] }

// State declares what is kept.
func (c *counter) State() []state.Descriptor { return []state.Descriptor{c.count} }

// Process counts.
func (c *counter) Process(ctx *stream.Context[uint64, ledger.Counted], r ledger.Record) error {
	n, _ := c.count.Get(ctx)
	n++
	c.count.Set(ctx, n)
	ctx.Emit(ledger.Counted{Record: r, Count: n})
	return nil
}

// sum adds up a window.
func sum() stream.AggregatorRef[ledger.Record, ledger.Sum, ledger.Sum] {
	return stream.AggregatorRef[ledger.Record, ledger.Sum, ledger.Sum]{
		Add: func(s *ledger.Sum, r *ledger.Record) {
			s.Count++
			s.Payload += r.Payload
		},
		Merge: func(into, from *ledger.Sum) {
			into.Count += from.Count
			into.Payload += from.Payload
		},
		Result: func(s *ledger.Sum) ledger.Sum { return *s },
	}
}

// partitions is the source: a split per partition, all read side by side, until their ends.
func partitions(p ledger.Plan, rate float64) stream.Source[ledger.Record] {
	return stream.Source[ledger.Record]{
		Name: "partitions",
		Enumerate: func(_ *stream.RuntimeContext, found func(...stream.Split)) error {
			for i := range p.Partitions {
				found(stream.Split{ID: strconv.Itoa(i), Data: binary.AppendUvarint(nil, uint64(i))})
			}
			return nil
		},
		OpenSplit: func(ctx *stream.RuntimeContext, s stream.Split) (stream.Reader[ledger.Record], error) {
			i, _ := binary.Uvarint(s.Data)
			r := &reader{ctx: ctx, plan: p, partition: int(i), start: ctx.Now()}
			if rate > 0 {
				r.period = time.Duration(float64(time.Second) / rate)
			}
			if s.Position != nil {
				r.next, _ = binary.Uvarint(s.Position)
			}
			r.first = r.next
			return r, nil
		},
	}
}

// reader reads one partition.
type reader struct {
	ctx       *stream.RuntimeContext
	plan      ledger.Plan
	partition int
	next      uint64
	first     uint64 // next at the start
	start     time.Time
	period    time.Duration // 0: as fast as they are taken
}

// Next implements stream.Reader.
func (r *reader) Next(v *ledger.Record) (int64, stream.Status, error) {
	if r.next >= r.plan.Records {
		return 0, stream.End, nil
	}
	if r.period > 0 {
		if due := r.start.Add(time.Duration(r.next-r.first) * r.period); due.After(r.ctx.Now()) {
			return 0, stream.IdleUntil(due), nil
		}
	}
	*v = r.plan.Make(r.partition, r.next)
	r.next++
	return stream.NoTimestamp, stream.Record, nil
}

// Position is the number of the next record.
func (r *reader) Position() ([]byte, error) { return binary.AppendUvarint(nil, r.next), nil }

// Close implements stream.Reader.
func (r *reader) Close() error { return nil }

// slowly makes commits of a sink slow and unreliable; d 0 leaves it as it is.
func slowly[T any](d time.Duration, sink stream.Sink[T]) stream.Sink[T] {
	if d == 0 {
		return sink
	}
	return func(ctx *stream.RuntimeContext) (stream.Writer[T], error) {
		w, err := sink(ctx)
		if err != nil {
			return nil, err
		}
		return &slow[T]{transactional: w.(transactional[T]), d: d}, nil
	}
}

type transactional[T any] interface {
	stream.Writer[T]
	stream.Transactional
	stream.CheckpointedFunction
}

type slow[T any] struct {
	transactional[T]
	d     time.Duration
	calls int // of Commit, which is called by one goroutine
}

var errNoAnswer = errors.New("no answer")

// Commit takes its time. Of four calls one fails without effect and one fails after it had its effect.
func (s *slow[T]) Commit(ctx context.Context, t stream.Transaction) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(s.d):
	}
	s.calls++
	if s.calls%4 == 1 {
		return errNoAnswer
	}
	if err := s.transactional.Commit(ctx, t); err != nil {
		return err
	}
	if s.calls%4 == 3 {
		return errNoAnswer
	}
	return nil
}
