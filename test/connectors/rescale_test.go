package connectors

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/kafka"
	"github.com/flink-go/flink-go/connectors/postgres"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/json"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// slowly holds some records up, so that others wait in checkpoints. No result depends on how long.
func slowly(n uint64) uint64 {
	if n%5 == 0 {
		<-time.After(time.Millisecond)
	}
	return n
}

func call() stream.AsyncCall[uint64, uint64] {
	return stream.Call(func(_ context.Context, n uint64) (uint64, error) {
		<-time.After(time.Duration(n*n%7) * time.Millisecond)
		return n, nil
	}).Capacity(24)
}

func pass(ctx *stream.Context[uint64, uint64], n uint64) error {
	ctx.Emit(slowly(n))
	return nil
}

// delay holds the latest records of a subtask back in operator state.
type delay[K comparable] struct{ held *state.OperatorList[uint64] }

func delayed[K comparable](in stream.Input[K, uint64]) numbers {
	return stream.Process(in, delay[K]{state.NewOperatorList[uint64]("held")})
}

func (d delay[K]) State() []state.Descriptor { return []state.Descriptor{d.held} }

func (d delay[K]) Process(ctx *stream.Context[K, uint64], n uint64) error {
	d.held.Add(ctx, n)
	return d.release(ctx, 7)
}

func (d delay[K]) Finish(ctx *stream.Context[K, uint64]) error { return d.release(ctx, 0) }

func (d delay[K]) release(ctx *stream.Context[K, uint64], keep int) error {
	held := slices.Collect(d.held.All(ctx))
	for ; len(held) > keep; held = held[1:] {
		ctx.Emit(held[0])
	}
	d.held.Set(ctx, held)
	return nil
}

// orderly are steps that keep each key in order. The first two also partition a stream.
var orderly = []func(numbers) numbers{
	func(s numbers) numbers { return stream.Async(stream.KeyBy(s, key).Stream(), call()) },
	func(s numbers) numbers { return stream.ProcessFunc(stream.KeyBy(s, key), pass) },
	func(s numbers) numbers { return stream.Async(s, call()) },
	func(s numbers) numbers { return stream.Map(s, slowly).StartNewChain() },
	func(s numbers) numbers { return stream.Async(stream.ReinterpretAsKeyed(s, key).Stream(), call()) },
	func(s numbers) numbers {
		return stream.ProcessFunc(stream.ReinterpretAsKeyed(s, key), pass).StartNewChain()
	},
	func(s numbers) numbers { return delayed(stream.KeyBy(s, key)) },
	func(s numbers) numbers { return delayed(stream.KeyBy(s, key).Stream()) },
}

// counter is a reader of the numbers below a limit, after which it has a status.
type counter struct {
	next, limit uint64
	then        stream.Status
}

func (c *counter) Next(v *uint64) (int64, stream.Status, error) {
	if c.next == c.limit {
		return 0, c.then, nil
	}
	*v = c.next
	c.next++
	return stream.NoTimestamp, stream.Record, nil
}

func (c *counter) Position() ([]byte, error) { return strconv.AppendUint(nil, c.next, 10), nil }
func (*counter) Close() error                { return nil }

func counting(limit uint64, then stream.Status) stream.Source[uint64] {
	open := func(ctx *stream.RuntimeContext) (stream.Reader[uint64], error) {
		next, _ := strconv.ParseUint(string(ctx.RestoredPosition()), 10, 64) // It is 0 without a position.
		return &counter{next, limit, then}, nil
	}
	return stream.Source[uint64]{Parallelism: 1, Open: open}
}

// auditor is a sink that demands the records of each key one after the other. A run may begin by repeating some.
type auditor struct {
	sync.Mutex
	next        [16]uint64      // by key, counting its records
	begun       map[uint64]bool // the keys that this run has seen
	interrupts  bool            // this run fails at the first completed checkpoint after a record
	checkpoint  int64           // the latest that has completed
	job, faults string
}

var errInterrupted = errors.New("the run is interrupted")

func (a *auditor) Write(n *uint64) error {
	a.Lock()
	defer a.Unlock()
	k, number := key(*n), *n/16
	if number > a.next[k] || a.begun[k] && number < a.next[k] {
		a.faults += fmt.Sprintf(" %d instead of %d;", *n, 16*a.next[k]+k)
	}
	a.next[k], a.begun[k] = number+1, true
	return nil
}

func (a *auditor) NotifyCheckpointComplete(checkpoint int64) error {
	a.Lock()
	defer a.Unlock()
	a.checkpoint = max(a.checkpoint, checkpoint)
	if a.interrupts && len(a.begun) > 0 {
		return errInterrupted
	}
	return nil
}

func (*auditor) Flush() error { return nil }
func (*auditor) Close() error { return nil }

func (a *auditor) open(ctx *stream.RuntimeContext) (stream.Writer[uint64], error) {
	a.Lock()
	defer a.Unlock()
	a.job = ctx.JobID().String()
	return a, nil
}

// Generated jobs are restored again and again from a periodic checkpoint, each time with a new parallelism.
func TestRescalesKeepEachKeyInOrder(t *testing.T) {
	const runs, perRun = 4, 16 * 10
	for seed := range uint64(16) {
		if !prereq.Long() && (seed < 2 || seed > 9) { // The rest has each step, and both kinds of checkpoint.
			continue
		}
		random := rand.New(rand.NewPCG(seed, 1))
		steps := []int{random.IntN(2), int(seed) % len(orderly), random.IntN(len(orderly))}
		unaligned := seed < 9
		t.Run(fmt.Sprint(steps, unaligned), func(t *testing.T) {
			dir, parallelism := t.TempDir(), 2
			var audit auditor
			for run := range uint64(runs) {
				audit.begun, audit.checkpoint, audit.interrupts = map[uint64]bool{}, 0, run < runs-1
				parallelism = 1 + (parallelism+random.IntN(3))%4
				_, err := job.Execute(t.Context(), "order", func(env *stream.Env) {
					env.Parallelism(parallelism).RestartStrategy(stream.NoRestart()).Checkpointing(
						stream.Every(10*time.Millisecond), stream.CheckpointDir(dir), stream.KeepCheckpoints(1000),
						stream.RetainCheckpoints(stream.RetainAlways))
					if unaligned {
						env.Checkpointing(stream.Unaligned(0))
					}
					then := stream.End
					if audit.interrupts {
						then = stream.Idle
					}
					s := stream.From(env, counting((run+1)*perRun, then)).UID("in")
					for i, step := range steps {
						s = orderly[step](s).UID(fmt.Sprint(i))
					}
					stream.To(s, stream.KeyedSink(audit.open, key)).UID("out")
				})
				interrupted := err != nil && strings.Contains(err.Error(), errInterrupted.Error())
				if err != nil && !interrupted || audit.faults != "" {
					t.Fatalf("run %d with parallelism %d: %v;%.200s", run, parallelism, err, audit.faults)
				}
				latest := fmt.Sprint(dir, "/", audit.job, "/chk-", audit.checkpoint)
				t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_PATH", latest)
			}
			for k, got := range audit.next {
				if got != runs*perRun/16 {
					t.Errorf("key %d has %d records", k, got)
				}
			}
		})
	}
}

func TestOvertakingIsWarnedOf(t *testing.T) {
	type total = stream.Pair[uint64, uint64]
	byOther := func(s numbers) numbers { return stream.Map(stream.KeyBy(s, same).Stream(), same) }
	for name, c := range map[string]struct {
		before func(numbers) numbers
		warns  bool
	}{
		"the same key":         {orderly[0], false},
		"another key":          {byOther, true},
		"another key upstream": {func(s numbers) numbers { return orderly[1](byOther(s)) }, true},
		"in one subtask":       {func(s numbers) numbers { return byOther(s).Parallelism(1) }, false},
		"unordered":            {func(s numbers) numbers { return stream.Async(s, call().Unordered()) }, true},
		"a buffer with a key":  {func(s numbers) numbers { return delayed(stream.KeyBy(s, key)) }, false},
		"a buffer without":     {func(s numbers) numbers { return delayed(orderly[1](s)) }, true},
		"before an aggregate": {func(s numbers) numbers {
			return stream.Map(stream.Sum(stream.KeyBy(byOther(s), key), same), func(p total) uint64 { return p.Key })
		}, false},
		"another key type": {func(s numbers) numbers {
			texts := stream.Map(s, func(n uint64) string { return fmt.Sprint(n) })
			return stream.Map(stream.KeyBy(texts, strings.ToLower).Stream(), func(string) uint64 { return 0 })
		}, true},
	} {
		got := edges(t, func(env *stream.Env) {
			stream.To(c.before(stream.From(env, datagen.Generate(same)).Parallelism(1)), new(recorder).sink())
		})
		if strings.Contains(got, "warning") != c.warns {
			t.Errorf("%s: %s", name, got)
		}
	}
}

type order struct {
	ID, Customer string
	Shop         int64
}

func keyedBefore[T any, K comparable](key func(order) K, convert func(order) T, sink stream.Sink[T]) func(*stream.Env) {
	return func(env *stream.Env) {
		in := stream.From(env, datagen.Generate(func(uint64) order { return order{} })).Parallelism(1)
		stream.To(stream.Map(stream.KeyBy(in, key).Stream(), convert), sink)
	}
}

func TestKeysOfSinksAreCompared(t *testing.T) {
	type message = kafka.Message[int64, string]
	id, customer := func(o order) string { return o.ID }, func(o order) string { return o.Customer }
	shop := func(o order) int64 { return o.Shop }
	unchanged, toMessage := func(o order) order { return o }, func(o order) message { return message{Key: o.Shop} }
	byID := stream.KeyedSink(postgres.Append[order]("host=127.0.0.1", "t"), func(v order) string { return v.ID })
	table := postgres.Upsert[order]("host=127.0.0.1", "t", postgres.Key("id", "shop"))
	topic := kafka.WriteMessages(kafka.SinkConfig{Cluster: kafka.Cluster{Brokers: []string{"127.0.0.1:1"}}, Topic: "t"},
		json.Format[int64](), formats.Text())
	for name, c := range map[string]struct {
		build func(*stream.Env)
		warns bool
	}{
		"an equal literal":      {keyedBefore(id, unchanged, byID), false},
		"another literal":       {keyedBefore(customer, unchanged, byID), true},
		"one of the columns":    {keyedBefore(id, unchanged, table), false},
		"another column":        {keyedBefore(customer, unchanged, table), true},
		"the key of a message":  {keyedBefore(shop, toMessage, topic), false},
		"a key of another type": {keyedBefore(customer, toMessage, topic), true},
	} {
		got := edges(t, c.build)
		if strings.Contains(got, "warning") != c.warns {
			t.Errorf("%s: %s", name, got)
		}
	}
}
