package task_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/runtime/task"
)

// overtakes makes a checkpoint's barrier unaligned from the start.
func overtakes(b *operator.Barrier) { b.Unaligned = b.Kind == operator.Checkpoint }

// pause waits a moment, as a function that calls another service does.
func pause(d time.Duration) {
	tm := time.NewTimer(d)
	defer tm.Stop()
	<-tm.C
}

const parcelKeys = 8 // keys per source

func parcelKey(v *item) uint64 { return uint64(v.From*parcelKeys + v.Seq%parcelKeys) }

func byParcel(parallelism, maxParallelism int) func(*item) int {
	hash := tallyHash()
	return func(v *item) int {
		k := parcelKey(v)
		return core.SubtaskOfKeyGroup(core.KeyGroup(hash(&k), maxParallelism), maxParallelism, parallelism)
	}
}

// parcel returns a function that gives a record a text of up to 16 segments, derived from its sequence number.
func parcel(segment int) func(v *item) item {
	return func(v *item) item {
		size := 0
		switch v.Seq % 50 {
		case 7:
			size = 16 * segment
		case 23:
			size = 2 * segment
		default:
			size = v.Seq % 60
		}
		return item{From: v.From, Seq: v.Seq, Text: strings.Repeat(string(rune('a'+v.Seq%26)), size)}
	}
}

// tracker is a sink that verifies that the records of each key arrive in order, intact and exactly once.
type tracker struct {
	ctx   *operator.Context
	store keyed.Store[uint64, int64]
	hash  func(*uint64) uint64
	want  func(*item) item
	slow  func()
	total *totals
}

func trackerNode(segment int, slow func(), total *totals) *graph.StreamNode {
	return &graph.StreamNode{
		Kind: graph.Sink, Name: "tracker", Stateful: true,
		New: func(ctx *operator.Context, _ []any) (operator.Instance, error) {
			s := &tracker{ctx: ctx, total: total, slow: slow, hash: tallyHash(), want: parcel(segment)}
			return operator.Instance{Inputs: []any{s}, Lifecycle: s}, nil
		},
	}
}

func (s *tracker) Open() (err error) {
	s.store, err = keyed.NewStore[uint64, int64](s.ctx.KeyedState(), "next")
	return err
}

func (s *tracker) Close() error { return nil }

func (s *tracker) Record(v *item, ts int64) {
	if s.slow != nil {
		s.slow()
	}
	k := parcelKey(v)
	n, _ := s.store.Ref(&k, s.hash(&k))
	if next := int(*n)*parcelKeys + v.Seq%parcelKeys; v.Seq != next {
		s.ctx.Task.Fail(fmt.Errorf("got number %d of source %d where %d was due", v.Seq, v.From, next))
	}
	if ts != int64(v.Seq) || s.want(v) != *v {
		s.ctx.Task.Fail(fmt.Errorf("number %d of source %d at %d is damaged: %.80q", v.Seq, v.From, ts, v.Text))
	}
	*n++
}

func (s *tracker) Watermark(int64) {}
func (s *tracker) Idle()           {}

func (s *tracker) End() {
	counts := map[uint64]int64{}
	for k, n := range s.store.All() {
		counts[*k] = *n
	}
	s.total.mu.Lock()
	defer s.total.mu.Unlock()
	s.total.bySubtask[s.ctx.Subtask] = counts
}

// checkParcels verifies that all n records of each source arrived.
func (s *totals) checkParcels(t testing.TB, sources, n int) {
	t.Helper()
	counts := s.counts()
	for k := range uint64(sources * parcelKeys) {
		want := int64((n - int(k%parcelKeys) + parcelKeys - 1) / parcelKeys)
		if counts[k] != want {
			t.Errorf("key %d has %d parcels, want %d", k, counts[k], want)
		}
	}
}

// portion returns a pace function that lets each attempt emit only its share of n records. Only the last attempt
// reaches the end of input.
func (p *plan) portion(attempts, n int) func(int) bool {
	return func(i int) bool { return p.attempt == attempts || i < n*(p.attempt+1)/(attempts+1) }
}

// stress kills a job after every few unaligned checkpoints, and restores it with another parallelism.
func (p *plan) stress(workers, attempts int, rescale func()) {
	p.t.Helper()
	persisted := int64(0) // in-flight bytes over all checkpoints
	for ; ; p.attempt++ {
		c := newCluster(p.t, p.job.ID, workers)
		p.graph = core.NewGraphID()
		r, co := p.deployWithCheckpoints(c, nil)
		last := p.attempt == attempts
		for n := rand.IntN(6); !r.ended() && (last || n >= 0); n-- {
			if b, ok := co.checkpoint(operator.Checkpoint, testTimeout); ok {
				p.from = b.ID
			}
		}
		if last {
			r.finish()
			if persisted == 0 {
				p.t.Error("nothing was in flight in any checkpoint")
			}
			return
		}
		if b := co.trigger(operator.Checkpoint); rand.IntN(2) == 0 && co.await(b, testTimeout) {
			p.from = b.ID
		}
		r.failed()
		co.mu.Lock()
		for _, reports := range co.got {
			for _, got := range reports {
				persisted += got.Metrics.GetPersistedBytes()
			}
		}
		co.mu.Unlock()
		for _, tk := range r.tasks {
			tk.Cancel(nil)
		}
		r.wait()
		c.close()
		rescale()
	}
}

func (r *run) failed() {
	r.t.Helper()
	r.states.mu.Lock()
	defer r.states.mu.Unlock()
	for a, c := range r.states.causes {
		if c != nil {
			r.t.Fatalf("%s: %v", a, c)
		}
	}
}

// No in-flight record is lost, repeated or reordered when tasks are killed and restored with any parallelism.
func TestInFlightRecordsSurviveRescaling(t *testing.T) {
	seen := map[int]bool{}
	for _, workers := range []int{0, 0, 2, 2} {
		barrier, kind := overtakes, "at once"
		if seen[workers] {
			// Some of the channels are blocked when the others are overtaken.
			barrier, kind = func(b *operator.Barrier) { b.AlignedTimeout = 1 + time.Duration(rand.IntN(int(3*time.Millisecond))) }, "after a while"
		}
		seen[workers] = true
		t.Run(fmt.Sprintf("%d workers, %s", workers, kind), func(t *testing.T) {
			const n, sources, segment, attempts = 6000, 3, 1 << 10, 8
			p, total := newPlan(t), newTotals()
			p.storage, p.segment, p.barrier = newMemoryStorage(), segment, barrier
			slow := func() {
				if rand.IntN(300) == 0 {
					pause(time.Millisecond)
				}
			}
			p.vertex("numbers", sources, numbersNode(t, n, p.portion(attempts, n)), mapNode(t, "fill", parcel(segment)))
			p.vertex("tracker", 2, trackerNode(segment, slow, total))
			p.edge("numbers", "tracker", graph.Hash, operator.Partition[item](byParcel), 0)
			p.stress(workers, attempts, func() { p.job.Vertices[1].Parallelism = 1 + rand.IntN(4) })
			total.checkParcels(t, sources, n)
		})
	}
}

// In-flight records are restored even if their producers had already finished.
func TestInFlightRecordsOfFinishedProducersSurvive(t *testing.T) {
	for _, workers := range []int{0, 2} {
		t.Run(fmt.Sprintf("%d workers", workers), func(t *testing.T) {
			const n, sources = 20_000, 3
			p, total := tallying(t, sources, 2, n, func(int) bool {
				if rand.IntN(20_000) == 0 {
					pause(time.Millisecond)
				}
				return true
			})
			p.segment, p.barrier = 1<<10, overtakes
			p.killSometimes(workers, 10)
			total.check(t, sources, n)
		})
	}
}

// Counts stay exact when in-flight records of unkeyed edges are redistributed while every downstream vertex is
// rescaled.
func TestInFlightRecordsAreRedistributed(t *testing.T) {
	for _, s := range []graph.ShipStrategy{graph.Rebalance, graph.Shuffle, graph.Rescale, graph.Global, graph.Forward} {
		t.Run(string(s), func(t *testing.T) {
			const n, sources, segment, attempts = 20_000, 2, 1 << 10, 6
			p, total := newPlan(t), newTotals()
			p.storage, p.segment, p.barrier = newMemoryStorage(), segment, overtakes
			p.vertex("numbers", sources, numbersNode(t, n, p.portion(attempts, n)))
			p.vertex("pass", 2, mapNode(t, "pass", func(v *item) item { return *v }))
			p.vertex("slow", 2, mapNode(t, "slow", func(v *item) item {
				if rand.IntN(300) == 0 {
					pause(time.Millisecond)
				}
				return *v
			}))
			p.vertex("tally", 2, tallyNode(total))
			p.edge("numbers", "pass", graph.Rebalance, nil, 0)
			p.edge("pass", "slow", s, nil, 0)
			p.edge("slow", "tally", graph.Hash, operator.Partition[item](byTally), 0)
			p.stress(0, attempts, func() {
				for i := 1; i < 4; i++ {
					p.job.Vertices[i].Parallelism = 1 + rand.IntN(4)
				}
				if s == graph.Forward {
					p.job.Vertices[2].Parallelism = p.job.Vertices[1].Parallelism
				}
			})
			total.check(t, sources, n)
		})
	}
}

// With a slow sink, an aligned checkpoint stalls. A checkpoint with an alignment timeout completes soon after the
// timeout, although the whole job is backpressured. Cancellation is still prompt.
func TestAlignmentTimeoutOvertakesASlowSink(t *testing.T) {
	for _, workers := range []int{0, 2} {
		t.Run(fmt.Sprintf("%d workers", workers), func(t *testing.T) {
			p := newPlan(t)
			p.storage = newMemoryStorage()
			timeout := 50 * time.Millisecond
			p.barrier = func(b *operator.Barrier) {
				b.AlignedTimeout = timeout
				b.At += int64(workers) * time.Hour.Milliseconds() // Simulate a JobMaster whose clock is ahead.
			}
			var once sync.Once
			slow := make(chan struct{})
			p.vertex("numbers", 2, numbersNode(t, 1<<30, nil))
			p.vertex("pass", 2, mapNode(t, "pass", func(v *item) item { return *v }))
			p.vertex("sink", 2, sinkNode(func(ctx *operator.Context, _ *item, _ int64) {
				once.Do(func() { close(slow) })
				tm := time.NewTimer(20 * time.Millisecond)
				defer tm.Stop()
				select {
				case <-tm.C:
				case <-ctx.Task.Context().Done():
				}
			}, nil))
			p.edge("numbers", "pass", graph.Rebalance, nil, 0)
			p.edge("pass", "sink", graph.Rebalance, nil, 0)
			r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, workers), nil)
			<-slow
			eventually(t, func() bool { // Wait until the output buffers are at least half full.
				return !slices.ContainsFunc(r.tasks[:4], func(tk *task.Task) bool {
					used, _ := valueOf(tk.Report(), "Shuffle.Netty.Output.Buffers.outPoolUsage")
					return used < 0.5
				})
			})
			for range 3 {
				begin := time.Now()
				b, ok := co.checkpoint(operator.Checkpoint, testTimeout)
				took := time.Since(begin)
				// A barrier's timestamp is truncated to milliseconds.
				if !ok || took < timeout-time.Millisecond || took > atOnce {
					t.Fatalf("checkpoint %d: complete %v after %s: %+v", b.ID, ok, took, co.got[b.ID])
				}
				t.Logf("checkpoint %d took %s", b.ID, took)
				persisted := int64(0)
				for _, got := range co.got[b.ID] {
					persisted += got.Metrics.GetPersistedBytes()
				}
				if persisted == 0 {
					t.Error("nothing was in flight")
				}
				timeout = 0
				p.barrier = overtakes
			}
			p.barrier = nil
			b := co.trigger(operator.Checkpoint)
			pause(500 * time.Millisecond)
			if _, all := co.outcome(b); all {
				t.Error("an aligned checkpoint did not wait")
			}
			begin := time.Now()
			for _, tk := range r.tasks {
				tk.Cancel(nil)
			}
			r.wait()
			t.Logf("canceled in %s", time.Since(begin))
		})
	}
}

// side is one input of a two-input tally.
type side struct {
	*tally
	other *side
	over  bool
}

func (s *side) End() {
	s.over = true
	if s.other.over {
		s.tally.End()
	}
}

func joinNode(total *totals) *graph.StreamNode {
	return &graph.StreamNode{
		Kind: graph.Sink, Name: "join", Stateful: true,
		New: func(ctx *operator.Context, _ []any) (operator.Instance, error) {
			s := &tally{ctx: ctx, total: total, hash: tallyHash()}
			a, b := &side{tally: s}, &side{tally: s}
			a.other, b.other = b, a
			return operator.Instance{Inputs: []any{a, b}, Lifecycle: s}, nil
		},
	}
}

// Tasks never deadlock, even with the smallest batches, paths of different length to one task, overlapping checkpoints
// of all kinds, and cancellation at any moment.
func TestNoDeadlockWithOverlappingCheckpoints(t *testing.T) {
	prereq.LargeForRace(t)
	pass := func(v *item) item { return *v }
	byTally := operator.Partition[item](byTally)
	shapes := map[string]struct {
		times int // how often each number reaches the sink
		build func(p *plan, n int, total *totals)
	}{
		"shuffle": {1, func(p *plan, n int, total *totals) {
			p.vertex("numbers", 12, numbersNode(t, n, nil))
			p.vertex("pass", 12, mapNode(t, "pass", pass))
			p.vertex("tally", 12, tallyNode(total))
			p.edge("numbers", "pass", graph.Rebalance, nil, 0)
			p.edge("pass", "tally", graph.Hash, byTally, 0)
		}},
		"diamond": {2, func(p *plan, n int, total *totals) {
			p.vertex("numbers", 2, numbersNode(t, n, nil))
			p.vertex("left", 3, mapNode(t, "left", pass))
			p.vertex("right", 2, mapNode(t, "right", pass))
			p.vertex("join", 2, joinNode(total))
			p.edge("numbers", "left", graph.Rebalance, nil, 0)
			p.edge("numbers", "right", graph.Forward, nil, 0)
			p.edge("left", "join", graph.Hash, byTally, 0)
			p.edge("right", "join", graph.Hash, byTally, 1)
		}},
		"long and short way": {2, func(p *plan, n int, total *totals) {
			p.vertex("numbers", 2, numbersNode(t, n, nil))
			p.vertex("one", 2, mapNode(t, "one", pass))
			p.vertex("two", 2, mapNode(t, "two", pass))
			p.vertex("join", 2, joinNode(total))
			p.edge("numbers", "one", graph.Rebalance, nil, 0)
			p.edge("one", "two", graph.Rebalance, nil, 0)
			p.edge("two", "join", graph.Hash, byTally, 0)
			p.edge("numbers", "join", graph.Hash, byTally, 1)
		}},
		// One input record produces more output than the overdraft allows.
		"burst": {40, func(p *plan, n int, total *totals) {
			p.vertex("numbers", 2, numbersNode(t, n/20, nil))
			p.vertex("burst", 2, burstNode(t, 40))
			p.vertex("tally", 2, tallyNode(total))
			p.edge("numbers", "burst", graph.Rebalance, nil, 0)
			p.edge("burst", "tally", graph.Hash, byTally, 0)
		}},
		"self-join": {2, func(p *plan, n int, total *totals) {
			p.vertex("numbers", 2, numbersNode(t, n, nil))
			p.vertex("join", 3, joinNode(total))
			p.edge("numbers", "join", graph.Hash, byTally, 0)
			p.edge("numbers", "join", graph.Hash, byTally, 1)
		}},
	}
	barriers := map[string]func(*operator.Barrier){
		"aligned":   nil,
		"unaligned": overtakes,
		"mixed": func(b *operator.Barrier) {
			switch b.ID % 3 {
			case 0:
				b.Unaligned = true
			case 1:
				b.AlignedTimeout = time.Duration(rand.IntN(int(2 * time.Millisecond)))
			}
		},
	}
	for name, shape := range shapes {
		for kind, barrier := range barriers {
			for _, workers := range []int{0, 2} {
				t.Run(fmt.Sprintf("%s, %s, %d workers", name, kind, workers), func(t *testing.T) {
					p, total := newPlan(t), newTotals()
					p.storage, p.segment, p.barrier = newMemoryStorage(), 1, barrier
					n := prereq.Size(500, 2000)
					shape.build(p, n, total)
					// First cancel a few runs at random moments.
					for range 3 {
						c := newCluster(t, p.job.ID, workers)
						p.graph = core.NewGraphID()
						r, co := p.deployWithCheckpoints(c, nil)
						for range rand.IntN(3) {
							co.trigger(operator.Checkpoint) // The checkpoints overlap.
						}
						pause(time.Duration(rand.IntN(int(5 * time.Millisecond))))
						for _, tk := range r.tasks {
							tk.Cancel(nil)
						}
						r.wait()
						r.failed()
						c.close()
					}
					p.graph = core.NewGraphID()
					r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, workers), nil)
					for !r.ended() {
						b, ok := co.checkpoint(operator.Checkpoint, testTimeout)
						// A checkpoint may fail if a task finished during it.
						if !ok && barrier == nil && len(co.ended()) == len(co.before) {
							t.Fatalf("checkpoint %d failed: %+v", b.ID, co.got[b.ID])
						}
					}
					r.finish()
					if name == "burst" {
						total.check(t, shape.times*len(r.sources()), n/20)
						return
					}
					total.check(t, shape.times*len(r.sources()), n)
				})
			}
		}
	}
}

type burst struct {
	discards
	n   int
	out operator.Node[item]
}

func burstNode(t testing.TB, n int) *graph.StreamNode {
	return &graph.StreamNode{
		Name: "burst", Outputs: []operator.Type{typeOf[item](t)},
		New: func(_ *operator.Context, outs []any) (operator.Instance, error) {
			return operator.Instance{Inputs: []any{&burst{n: n, out: outs[0].(operator.Node[item])}}}, nil
		},
	}
}

func (b *burst) Record(v *item, ts int64) {
	for range b.n {
		b.out.Record(v, ts)
	}
}

func (b *burst) End() { b.out.End() }

// sources are the tasks without inputs.
func (r *run) sources() (sources []core.ExecutionAttemptID) {
	for _, tk := range r.tasks {
		if tk.Attempt().Vertex == core.HashVertexID("numbers") {
			sources = append(sources, tk.Attempt())
		}
	}
	return sources
}

// Barriers do not overtake broadcast records, so all subtasks have seen the same ones after rescaling. The other input
// may be backpressured.
func TestBroadcastsAreNotOvertaken(t *testing.T) {
	const n, attempts = 10_000, 6
	p, total := newPlan(t), newTotals()
	p.storage, p.segment, p.barrier = newMemoryStorage(), 1<<10, overtakes
	p.vertex("rules", 1, numbersNode(t, n, p.portion(attempts, n)))
	p.vertex("numbers", 2, numbersNode(t, n, p.portion(attempts, n)))
	p.vertex("apply", 2, rulesNode(total))
	p.edge("numbers", "apply", graph.Rebalance, nil, 0)
	p.edge("rules", "apply", graph.Broadcast, nil, 1)
	p.stress(0, attempts, func() { p.job.Vertices[2].Parallelism = 1 + rand.IntN(4) })
	for subtask, counts := range total.bySubtask {
		if counts[0] != n {
			t.Errorf("subtask %d has seen %d rules, want %d", subtask, counts[0], n)
		}
	}
	sum := int64(0)
	for _, counts := range total.bySubtask {
		sum += counts[1]
	}
	if sum != 2*n {
		t.Errorf("%d numbers were counted, want %d", sum, 2*n)
	}
}

// rules counts the records on its first input, and verifies the order of the broadcast records on its second.
type rules struct {
	discards
	ctx     *operator.Context
	next    int64
	numbers int64
	ends    int
	total   *totals
}

type discards struct{}

func (discards) Watermark(int64) {}
func (discards) Idle()           {}

type ruleInput struct{ *rules }

func rulesNode(total *totals) *graph.StreamNode {
	return &graph.StreamNode{
		Kind: graph.Sink, Name: "apply",
		New: func(ctx *operator.Context, _ []any) (operator.Instance, error) {
			s := &rules{ctx: ctx, total: total}
			return operator.Instance{Inputs: []any{s, ruleInput{s}}, Lifecycle: s}, nil
		},
	}
}

func (s *rules) Record(*item, int64) {
	s.numbers++
	if s.numbers%50 == 0 {
		pause(time.Millisecond)
	}
}

func (s ruleInput) Record(v *item, _ int64) {
	if int64(v.Seq) != s.next {
		s.ctx.Task.Fail(fmt.Errorf("got rule %d where %d was due", v.Seq, s.next))
	}
	s.next++
}

func (s *rules) End() {
	if s.ends++; s.ends < 2 {
		return
	}
	s.total.mu.Lock()
	defer s.total.mu.Unlock()
	s.total.bySubtask[s.ctx.Subtask] = map[uint64]int64{0: s.next, 1: s.numbers}
}

func (s *rules) Close() error { return nil }

func (s *rules) Snapshot(w snapshot.Writer, _ *operator.Barrier) error {
	same := w.Section(snapshot.Section{Operator: s.ctx.Operator, Kind: snapshot.Same, Name: "rules"})
	w.Block(same, 0, binary.LittleEndian.AppendUint64(nil, uint64(s.next)))
	split := w.Section(snapshot.Section{Operator: s.ctx.Operator, Kind: snapshot.Split, Name: "numbers"})
	w.Block(split, 0, binary.LittleEndian.AppendUint64(nil, uint64(s.numbers)))
	return nil
}

func (s *rules) Open() error {
	first := true
	err := s.ctx.Restored.Find(snapshot.Same, "rules", func(p *snapshot.Part, section int) error {
		return p.Read(section, core.KeyGroupRange{}, func(_ int, b []byte) error {
			next := int64(binary.LittleEndian.Uint64(b))
			if !first && next != s.next {
				return fmt.Errorf("one subtask had seen %d rules, another %d", s.next, next)
			}
			s.next, first = next, false
			return nil
		})
	})
	if err != nil {
		return err
	}
	return s.ctx.Restored.Find(snapshot.Split, "numbers", func(p *snapshot.Part, section int) error {
		return p.Read(section, core.KeyGroupRange{}, func(_ int, b []byte) error {
			if p.Subtask%s.ctx.Parallelism == s.ctx.Subtask {
				s.numbers += int64(binary.LittleEndian.Uint64(b))
			}
			return nil
		})
	})
}

// An unaligned barrier overtakes the input of an operator that calls a slow service for each record. It waits for one
// call, not for the whole batch.
func TestBarrierBetweenTwoYields(t *testing.T) {
	p := newPlan(t)
	p.storage, p.barrier = newMemoryStorage(), overtakes
	calls := make(chan struct{}, 1)
	p.vertex("numbers", 1, source(t, 1<<30, func(_, i int, v *small) int64 { v.Key = uint64(i); return int64(i) }))
	p.vertex("caller", 1, callerNode(t, func(small) {
		pause(20 * time.Millisecond)
		select {
		case calls <- struct{}{}:
		default:
		}
	}), sinkNode(func(*operator.Context, *small, int64) {}, nil))
	p.edge("numbers", "caller", graph.Rebalance, nil, 0)
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	for range 3 {
		<-calls
	}
	begin := time.Now()
	if b, ok := co.checkpoint(operator.Checkpoint, testTimeout); !ok || time.Since(begin) > atOnce {
		t.Errorf("complete %v after %s: %+v", ok, time.Since(begin), co.got[b.ID])
	}
	for _, tk := range r.tasks {
		tk.Cancel(nil)
	}
	r.wait()
}

// After rescaling, an operator may be chained to its upstream operator. It still receives its in-flight records first.
func TestRecordsInFlightWithinAChain(t *testing.T) {
	const n = 3000
	vault, total, attempt := newMemoryStorage(), newTotals(), 0
	sent, begun := make(chan struct{}), make(chan struct{})
	paused := sync.OnceFunc(func() { close(sent) })
	build := func(chained bool) *plan {
		p := newPlan(t)
		p.storage, p.segment, p.barrier, p.attempt = vault, 1<<10, overtakes, attempt
		numbers := numbersNode(t, n, func(i int) bool {
			if chained || i < n/10 {
				return true
			}
			paused()
			return false
		})
		pass := mapNode(t, "pass", func(v *item) item {
			if !chained {
				<-begun // Keep the records in flight until the checkpoint starts.
			}
			return *v
		})
		if chained {
			p.vertex("numbers", 1, numbers, pass)
			p.job.Vertices[0].Operators[1].ID = core.HashOperatorID("pass", "pass")
			p.was = map[core.OperatorID]core.VertexID{core.HashOperatorID("pass", "pass"): core.HashVertexID("pass")}
			p.vertex("tally", 1, tallyNode(total))
			p.edge("numbers", "tally", graph.Hash, operator.Partition[item](byTally), 0)
			return p
		}
		p.vertex("numbers", 1, numbers)
		p.vertex("pass", 2, pass)
		p.vertex("tally", 1, tallyNode(total))
		p.edge("numbers", "pass", graph.Rebalance, nil, 0)
		p.edge("pass", "tally", graph.Hash, operator.Partition[item](byTally), 0)
		return p
	}
	p := build(false)
	r, co := p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	<-sent
	b := co.trigger(operator.Checkpoint)
	eventually(t, func() bool { // the source has sent its barriers
		co.mu.Lock()
		defer co.mu.Unlock()
		return len(co.got[b.ID]) > 0
	})
	close(begun)
	if !co.await(b, testTimeout) {
		t.Fatalf("%+v", co.got[b.ID])
	}
	persisted := int64(0)
	for _, got := range co.got[b.ID] {
		persisted += got.Metrics.GetPersistedBytes()
	}
	if persisted == 0 {
		t.Error("nothing was in flight")
	}
	for _, tk := range r.tasks {
		tk.Cancel(nil)
	}
	r.wait()
	attempt++
	p = build(true)
	p.from = b.ID
	r, _ = p.deployWithCheckpoints(newCluster(t, p.job.ID, 0), nil)
	defer func() {
		for _, tk := range r.tasks {
			tk.Cancel(nil)
		}
	}()
	for !r.ended() {
		r.failed()
		pause(time.Millisecond)
	}
	r.finish()
	total.check(t, 1, n)
}
