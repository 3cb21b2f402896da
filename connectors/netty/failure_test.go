package netty_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
)

// world is an external system for a transactional sink. It shows committed records and ignores repeated commits.
type world struct {
	mu        sync.Mutex
	committed map[string]bool
	records   []uint64
}

func (w *world) sink() stream.Sink[uint64] { return stream.RichSink(&worldSink{world: w}) }

type worldSink struct {
	world *world
	open  []uint64
}

func (s *worldSink) Open(*stream.RuntimeContext) error { s.open = nil; return nil }
func (s *worldSink) Invoke(v uint64) error             { s.open = append(s.open, v); return nil }
func (s *worldSink) Close() error                      { return nil }

func (s *worldSink) Prepare() ([]stream.Prepared, error) {
	if len(s.open) == 0 {
		return nil, nil
	}
	b, err := json.Marshal(s.open)
	s.open = nil
	return []stream.Prepared{{Data: b}}, err
}

func (s *worldSink) Commit(_ context.Context, t stream.Transaction) error {
	s.world.mu.Lock()
	defer s.world.mu.Unlock()
	if s.world.committed[t.ID] {
		return nil
	}
	if s.world.committed == nil {
		s.world.committed = map[string]bool{}
	}
	s.world.committed[t.ID] = true
	var all []uint64
	if err := json.Unmarshal(t.Data, &all); err != nil {
		return err
	}
	s.world.records = append(s.world.records, all...)
	return nil
}

// want checks that records 0 to n-1, identified by their lower 32 bits, were each committed exactly once.
func (w *world) want(t *testing.T, name string, n uint64) {
	t.Helper()
	var s seen
	for _, r := range w.records {
		_ = s.add(r & 0xffffffff)
	}
	s.want(t, name, n)
}

// size returns the number of committed records.
func (w *world) size() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.records)
}

// same checks that w has exactly the records of other, so no rolled-back record was committed.
func (w *world) same(t *testing.T, other *world) {
	t.Helper()
	a, b := slices.Sorted(slices.Values(w.records)), slices.Sorted(slices.Values(other.records))
	if slices.Equal(a, b) {
		return
	}
	count := map[uint64]int{}
	for _, v := range b {
		count[v]++
	}
	var twice, rolledBack []uint64
	for _, v := range a {
		if n, ok := count[v]; !ok {
			rolledBack = append(rolledBack, v)
		} else if n == 0 {
			twice = append(twice, v)
		} else {
			count[v]--
		}
	}
	t.Errorf("committed %d records, the publisher %d: %d twice, %x ...; %d that were taken back, %x ...", len(a), len(b),
		len(twice), twice[:min(len(twice), 3)], len(rolledBack), rolledBack[:min(len(rolledBack), 3)])
}

// breaker returns an identity function that panics at random intervals, at most the given number of times.
func breaker(times int32, every time.Duration) func(uint64) uint64 {
	var left atomic.Int32
	left.Store(times)
	var next atomic.Int64
	next.Store(time.Now().Add(every).UnixNano())
	return func(v uint64) uint64 {
		at := next.Load()
		if now := time.Now().UnixNano(); now > at && next.CompareAndSwap(at, now+int64(every/2)+rand.Int64N(int64(every))) && left.Add(-1) >= 0 {
			panic("it breaks here")
		}
		return v
	}
}

// Publisher and subscriber fail repeatedly. The subscriber must still commit the publisher's committed records.
func TestFailuresOfBothSides(t *testing.T) {
	t.Parallel()
	const records, rate = 30_000, 10_000
	for _, delivery := range []netty.Delivery{netty.AtLeastOnce, netty.ExactlyOnceCommitted, netty.ExactlyOnce} {
		for _, p := range [][2]int{{1, 1}, {2, 3}} {
			t.Run(fmt.Sprint(delivery, p), func(t *testing.T) {
				t.Parallel()
				register := netty.Register(netty.MemoryRegisterServerHandler())
				var w, published world
				var attempt atomic.Uint64
				fails := func(env *stream.Env, parallelism int) {
					env.Parallelism(parallelism).Checkpointing(stream.Every(50 * time.Millisecond)).RestartStrategy(stream.FixedDelay(1000, time.Millisecond))
				}
				publisherBreaks, subscriberBreaks := breaker(5, 300*time.Millisecond), breaker(5, 400*time.Millisecond)
				jobs(t, func(env *stream.Env) {
					fails(env, p[0])
					numbers := stream.From(env, datagen.Generate(number, datagen.Count(records), datagen.Rate(rate)))
					// The upper bits make a replayed record differ from its first version.
					marked := stream.Map(stream.Map(numbers, publisherBreaks), func(n uint64) uint64 { return n | attempt.Add(1)<<32 })
					stream.To(marked, netty.Sink[uint64]("numbers", register, netty.WaitFor(1)))
					stream.To(marked, published.sink())
				}, func(env *stream.Env) {
					fails(env, p[1])
					read := stream.From(env, netty.Source[uint64]("numbers", netty.Deliver(delivery), register))
					stream.To(stream.Map(read, subscriberBreaks), w.sink())
				})
				published.want(t, "publisher", records)
				if delivery != netty.AtLeastOnce {
					w.want(t, string(delivery), records)
					w.same(t, &published)
					return
				}
				s := seen{count: map[uint64]int{}}
				for _, r := range w.records {
					s.count[r&0xffffffff] = 1
				}
				s.want(t, string(delivery), records)
			})
		}
	}
}

// A failure of the first job in a chain rolls back the second, and through it the third, which reads both.
func TestFailuresInAChain(t *testing.T) {
	t.Parallel()
	const records, rate = 20_000, 5_000
	register := netty.Register(netty.MemoryRegisterServerHandler())
	var first, second, third world
	var attempt atomic.Uint64
	configure := func(env *stream.Env, parallelism int) func(uint64) uint64 {
		env.Parallelism(parallelism).Checkpointing(stream.Every(50 * time.Millisecond)).RestartStrategy(stream.FixedDelay(1000, time.Millisecond))
		return breaker(4, 500*time.Millisecond)
	}
	read := func(env *stream.Env, topic, as string) *stream.Stream[uint64] {
		return stream.From(env, netty.Source[uint64](topic, netty.As(as), netty.Deliver(netty.ExactlyOnce), register)).UID(topic)
	}
	jobs(t, func(env *stream.Env) {
		breaks := configure(env, 1)
		numbers := stream.From(env, datagen.Generate(number, datagen.Count(records), datagen.Rate(rate)))
		marked := stream.Map(stream.Map(numbers, breaks), func(n uint64) uint64 { return n | attempt.Add(1)<<20 })
		stream.To(marked, netty.Sink[uint64]("first", register, netty.WaitFor(2)))
		stream.To(marked, first.sink())
	}, func(env *stream.Env) {
		breaks := configure(env, 2)
		marked := stream.Map(stream.Map(read(env, "first", "second"), breaks), func(n uint64) uint64 { return n | attempt.Add(1)<<42 })
		stream.To(marked, netty.Sink[uint64]("second", register, netty.WaitFor(1)))
		stream.To(marked, second.sink())
	}, func(env *stream.Env) {
		breaks := configure(env, 1)
		stream.To(stream.Map(stream.Union(read(env, "first", "third"), read(env, "second", "third")), breaks), third.sink())
	})
	both := world{records: append(slices.Clone(first.records), second.records...)}
	third.same(t, &both)
	if len(first.records) != records || len(second.records) != records {
		t.Errorf("the first job committed %d records, the second %d, want %d", len(first.records), len(second.records), records)
	}
}
