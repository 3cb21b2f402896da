// Command held is a job that something holds back, by choice: each cause is what goes wrong in real programs, made small. The
// vertex that is to blame has the name "culprit".
package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
)

var causes = map[string]func(env *stream.Env){
	"slow-function":        slowFunction,
	"hot-key":              hotKey,
	"slow-sink":            slowSink,
	"slow-lookup":          slowLookup,
	"lock-contention":      lockContention,
	"garbage-collection":   garbage,
	"small-buffers":        smallBuffers,
	"checkpoint-io":        checkpoints,
	"idle-source":          idleSource,
	"late-records":         lateRecords,
	"no-input":             func(env *stream.Env) { sink(stream.From(env, silentFrom(0)).Name("culprit")) },
	"no-output":            noOutput,
	"watermark-stalled":    emptyAssigner,
	"growing-lag":          growingLag,
	"checkpoint-failure":   failingCheckpoints,
	"dead-letters":         deadLetters,
	"checkpoints-off":      uncommitted,
	"missing-publisher":    func(env *stream.Env) { sink(stream.From(env, netty.Source[uint64]("held")).Name("culprit")) },
	"pipeline-buffer-full": publisher,
	"missing-slots":        func(env *stream.Env) { env.Parallelism(500); sink(numbers(env, 10)) },
	"none":                 func(env *stream.Env) { sink(numbers(env, 100)) },
}

func main() {
	cause := flag.String("by", "", "what holds the job back")
	flag.Parse()
	build := causes[*cause]
	if build == nil {
		fmt.Fprintf(os.Stderr, "usage: held -by CAUSE, one of %s\n", strings.Join(slices.Sorted(keys), ", "))
		os.Exit(2)
	}
	job.Main("held back by "+*cause, func(env *stream.Env) {
		env.Parallelism(2)
		build(env)
	})
}

func keys(yield func(string) bool) {
	for k := range causes {
		if !yield(k) {
			return
		}
	}
}

func numbers(env *stream.Env, rate float64) *stream.Stream[uint64] {
	return stream.Rebalance(stream.From(env, datagen.Generate(func(n uint64) uint64 { return n }, datagen.Rate(rate))))
}

// sink ends a job with a vertex that has little to do.
func sink[T any](s *stream.Stream[T]) {
	stream.ForEach(stream.Rebalance(s), func(T) error { return nil }).Name("quick sink")
}

func deadLetters(env *stream.Env) {
	parse := func(*uint64, func(uint64)) error { return errors.New("unknown field") }
	parsed := stream.FlatMapRef(numbers(env, 100), parse).Name("culprit")
	sink(stream.DeadLetters[uint64](parsed))
	sink(parsed)
}

// ledger is a sink that shows nothing before it commits.
type ledger struct{}

func (*ledger) Open(*stream.RuntimeContext) error                { return nil }
func (*ledger) Invoke(uint64) error                              { return nil }
func (*ledger) Prepare() ([]stream.Prepared, error)              { return nil, nil }
func (*ledger) Commit(context.Context, stream.Transaction) error { return nil }
func (*ledger) Close() error                                     { return nil }

func uncommitted(env *stream.Env) {
	env.Checkpointing(stream.Every(0))
	stream.To(numbers(env, 100), stream.RichSink(&ledger{})).Name("culprit")
}

// compute keeps a processor busy.
func compute(d time.Duration) (sum uint64) {
	for begin := time.Now(); time.Since(begin) < d; sum++ {
	}
	return sum
}

func slowFunction(env *stream.Env) {
	sink(stream.Map(numbers(env, 20_000), score).Name("culprit"))
}

func score(n uint64) uint64 { return n + compute(time.Millisecond) }

func hotKey(env *stream.Env) {
	byKey := stream.KeyBy(numbers(env, 20_000), func(n uint64) uint64 { return max(n%100, 90) })
	sink(stream.Process(byKey, &scorer{}).Name("culprit"))
}

type scorer struct{}

// Process takes as long for each key.
func (*scorer) Process(ctx *stream.Context[uint64, uint64], n uint64) error {
	ctx.Emit(n + compute(200*time.Microsecond))
	return nil
}

func slowSink(env *stream.Env) {
	quick := stream.Map(numbers(env, 20_000), func(n uint64) uint64 { return n + 1 }).Name("quick")
	stream.ForEach(stream.Rebalance(quick), write).Name("culprit")
}

// write stands for a database that confirms each row.
func write(uint64) error {
	<-time.After(2 * time.Millisecond)
	return nil
}

func slowLookup(env *stream.Env) {
	sink(stream.Process(numbers(env, 20_000), &lookup{}).Name("culprit"))
}

// lookup asks a server for each record, and waits for the answer.
type lookup struct {
	server net.Listener
	conn   net.Conn
	lines  *bufio.Reader
}

// Open starts the server, which takes its time.
func (l *lookup) Open(*stream.RuntimeContext) (err error) {
	if l.server, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return err
	}
	go func() { // ends with the connection
		c, err := l.server.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		for lines := bufio.NewScanner(c); lines.Scan(); {
			<-time.After(2 * time.Millisecond)
			if _, err := fmt.Fprintln(c, lines.Text()); err != nil {
				return
			}
		}
	}()
	l.conn, err = net.Dial("tcp", l.server.Addr().String())
	l.lines = bufio.NewReader(l.conn)
	return err
}

// Process asks.
func (l *lookup) Process(ctx *stream.Context[stream.NoKey, string], n uint64) error {
	if _, err := fmt.Fprintln(l.conn, n); err != nil {
		return err
	}
	answer, err := l.lines.ReadString('\n')
	ctx.Emit(answer)
	return err
}

// Close ends both ends.
func (l *lookup) Close() error {
	if l.conn != nil {
		_ = l.conn.Close()
	}
	return l.server.Close()
}

func lockContention(env *stream.Env) {
	sink(stream.Map(numbers(env, 20_000), shared.count).Name("culprit").Parallelism(4))
}

// shared is what the subtasks of a process have in common, and should not.
var shared counter

type counter struct {
	mu sync.Mutex
	n  uint64
}

func (c *counter) count(n uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n += n + compute(500*time.Microsecond)
	return c.n
}

func garbage(env *stream.Env) {
	sink(stream.Process(numbers(env, 50_000), &hoarder{}).Name("culprit"))
}

// hoarder makes garbage that is cheap to allocate, beside a heap that is slow to mark, so that the collector takes
// more time than its own code.
type hoarder struct {
	kept    *node
	garbage []byte
}

type node struct {
	next *node
	_    [48]byte
}

// Open fills the heap with one list in random order, which the collector can follow only one cache miss at a time.
func (h *hoarder) Open(*stream.RuntimeContext) error {
	nodes := make([]*node, 300_000)
	for i := range nodes {
		nodes[i] = &node{}
	}
	for _, i := range rand.Perm(len(nodes)) {
		nodes[i].next, h.kept = h.kept, nodes[i]
	}
	return nil
}

// Process replaces its buffer.
func (h *hoarder) Process(ctx *stream.Context[stream.NoKey, int], _ uint64) error {
	h.garbage = make([]byte, 128<<10)
	ctx.Emit(len(h.garbage))
	return nil
}

func smallBuffers(env *stream.Env) {
	type block [1 << 9]uint64 // one fills a buffer of the least size
	blocks := stream.From(env, datagen.GenerateRef(func(n uint64, b *block) { b[0] = n })).Name("culprit")
	sink(blocks)
}

func checkpoints(env *stream.Env) {
	env.Checkpointing(stream.Every(100 * time.Millisecond))
	byKey := stream.KeyBy(numbers(env, 2000), func(n uint64) uint64 { return n % 4000 })
	sink(stream.Process(byKey, &keeper{state.NewValue[page]("page")}).Name("culprit"))
}

// page is state that takes its time to be written.
type page struct{ n uint64 }

// MarshalBinary is called for each checkpoint.
func (p *page) MarshalBinary() ([]byte, error) {
	<-time.After(time.Millisecond)
	return binary.BigEndian.AppendUint64(nil, p.n), nil
}

// UnmarshalBinary is called when the job is restored.
func (p *page) UnmarshalBinary(b []byte) error {
	p.n = binary.BigEndian.Uint64(b)
	return nil
}

// keeper has many states, all of which are written again and again.
type keeper struct{ page *state.Value[page] }

// State lists it.
func (k *keeper) State() []state.Descriptor { return []state.Descriptor{k.page} }

// Process gives each key its state, and has little to do then.
func (k *keeper) Process(ctx *stream.Context[uint64, uint64], n uint64) error {
	if _, ok := k.page.Get(ctx); !ok {
		k.page.Set(ctx, page{n})
	}
	ctx.Emit(n)
	return nil
}

func idleSource(env *stream.Env) {
	events := stream.From(env, silentFrom(1)).Name("culprit")
	timed := stream.EventTime(events, stream.TimestampsMillis(millis).Idle(0))
	counts := window.Counts(stream.KeyBy(timed, func(n int64) int64 { return n % 10 }), window.Tumbling(time.Second)).Name("windows")
	sink(counts)
}

func countPerWindow(times *stream.Stream[int64], size time.Duration) {
	sink(window.Counts(stream.KeyBy(times, func(n int64) int64 { return n % 10 }), window.Tumbling(size)).Name("culprit"))
}

func millis(n *int64) int64 { return *n }

// lateRecords has one timestamp from next year.
func lateRecords(env *stream.Env) {
	times := stream.From(env, datagen.Generate(func(n uint64) int64 {
		if n < 10 {
			return time.Now().AddDate(1, 0, 0).UnixMilli()
		}
		return time.Now().UnixMilli()
	}, datagen.Rate(200)))
	countPerWindow(stream.EventTime(times, stream.TimestampsMillis(millis)), time.Second)
}

func noOutput(env *stream.Env) {
	countPerWindow(stream.EventTime(stream.From(env, silentFrom(2)), stream.TimestampsMillis(millis)), 1000*24*time.Hour)
}

// emptyAssigner has a subtask that reads records, but filters them all out before timestamps are assigned.
func emptyAssigner(env *stream.Env) {
	all := stream.From(env, silentFrom(2))
	sided := stream.Process(stream.Rebalance(all), &firstSubtask{}).Name("culprit")
	timed := stream.EventTime(sided, stream.TimestampsMillis(millis).Idle(0))
	sink(window.Counts(stream.KeyBy(timed, func(n int64) int64 { return n % 10 }), window.Tumbling(time.Second)))
}

type firstSubtask struct{ index int }

// Open notes the subtask.
func (f *firstSubtask) Open(ctx *stream.RuntimeContext) error {
	f.index = ctx.SubtaskIndex()
	return nil
}

// Process passes records in subtask 0 only.
func (f *firstSubtask) Process(ctx *stream.Context[stream.NoKey, int64], n int64) error {
	if f.index == 0 {
		ctx.Emit(n)
	}
	return nil
}

// growingLag reports a backlog as the Kafka source does.
func growingLag(env *stream.Env) {
	src := silentFrom(2)
	open := src.Open
	src.Open = func(ctx *stream.RuntimeContext) (stream.Reader[int64], error) {
		begin := time.Now()
		ctx.Gauge("pendingRecords", func() float64 { return 10_000 * time.Since(begin).Seconds() })
		return open(ctx)
	}
	sink(stream.From(env, src).Name("culprit"))
}

// failingCheckpoints has checkpoints that expire before the state is written.
func failingCheckpoints(env *stream.Env) {
	checkpoints(env)
	env.Checkpointing(stream.Every(100*time.Millisecond), stream.CheckpointTimeout(200*time.Millisecond))
}

// publisher fills its buffer once a subscriber has come and gone.
func publisher(env *stream.Env) {
	env.Checkpointing(stream.Every(200 * time.Millisecond))
	stream.To(numbers(env, 50_000), netty.Sink[uint64]("held")).Name("culprit")
}

// silentFrom is a source whose subtasks from this index on have no records.
func silentFrom(subtask int) stream.Source[int64] {
	return stream.Source[int64]{Name: "clock", Open: func(ctx *stream.RuntimeContext) (stream.Reader[int64], error) {
		return &clock{ctx: ctx, silent: ctx.SubtaskIndex() >= subtask}, nil
	}}
}

type clock struct {
	ctx    *stream.RuntimeContext
	silent bool
	next   time.Time
}

// Next tells the time every millisecond.
func (c *clock) Next(v *int64) (int64, stream.Status, error) {
	if c.silent {
		return 0, stream.Idle, nil
	}
	now := c.ctx.Now()
	if now.Before(c.next) {
		return 0, stream.IdleUntil(c.next), nil
	}
	c.next = now.Add(time.Millisecond)
	*v = now.UnixMilli()
	return *v, stream.Record, nil
}

// Close has nothing to do.
func (c *clock) Close() error { return nil }
