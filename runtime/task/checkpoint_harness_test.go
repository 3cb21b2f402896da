package task_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/task"
)

// memoryStorage is the checkpoint storage of a test.
type memoryStorage struct {
	mu        sync.Mutex
	snapshots map[int64]map[core.VertexID]map[int]*snapshot.Memory
	hold      chan struct{} // if set, Finish blocks until it is closed
	forget    bool          // discard all snapshots
	full      atomic.Bool   // makes Room return false
	files     memoryFiles
}

func newMemoryStorage() *memoryStorage {
	return &memoryStorage{snapshots: map[int64]map[core.VertexID]map[int]*snapshot.Memory{}}
}

func (v *memoryStorage) add(id int64, vertex core.VertexID, m *snapshot.Memory) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.forget {
		return
	}
	if v.snapshots[id] == nil {
		v.snapshots[id] = map[core.VertexID]map[int]*snapshot.Memory{}
	}
	if v.snapshots[id][vertex] == nil {
		v.snapshots[id][vertex] = map[int]*snapshot.Memory{}
	}
	v.snapshots[id][vertex][m.Subtask] = m
}

// of returns the snapshots of all subtasks of a vertex in a checkpoint, in subtask order.
func (v *memoryStorage) of(id int64, vertex core.VertexID) []*snapshot.Memory {
	v.mu.Lock()
	defer v.mu.Unlock()
	var all []*snapshot.Memory
	for s := range len(v.snapshots[id][vertex]) {
		all = append(all, v.snapshots[id][vertex][s])
	}
	return all
}

// memorySnapshot is a task.Snapshot that writes to a memoryStorage.
type memorySnapshot struct {
	snapshot.Memory
	storage *memoryStorage
	ctx     context.Context
	finish  func(*memorySnapshot) error
	wg      sync.WaitGroup
}

func (m *memorySnapshot) Room() bool  { return !m.storage.full.Load() }
func (m *memorySnapshot) Abort(error) {}
func (m *memorySnapshot) Wait()       { m.wg.Wait() }

func (m *memorySnapshot) Finish(done func(*pb.TaskSnapshot, error)) {
	m.wg.Go(func() {
		err := m.Memory.Finish(m.ctx)
		if err == nil {
			err = m.finish(m)
		}
		if err != nil {
			done(nil, err)
			return
		}
		done(&pb.TaskSnapshot{Subtask: int32(m.Subtask)}, nil)
	})
}

// checkpointing returns a subtask's checkpoint configuration, backed by the plan's memoryStorage.
func (p *plan) checkpointing(v *graph.JobVertex, subtask int) task.Checkpointing {
	if p.storage == nil {
		return task.Checkpointing{}
	}
	c := task.Checkpointing{Periodic: true, AtLeastOnce: p.atLeastOnce}
	c.Begin = func(ctx context.Context, b *operator.Barrier) (task.Snapshot, keyed.Files, error) {
		m := &memorySnapshot{storage: p.storage, ctx: ctx, finish: func(m *memorySnapshot) error {
			if p.storage.hold != nil {
				select {
				case <-p.storage.hold:
				case <-ctx.Done():
					return context.Cause(ctx)
				}
			}
			p.storage.add(b.ID, v.ID, &m.Memory)
			return nil
		}}
		m.Subtask, m.Groups = subtask, core.KeyGroupsOf(subtask, v.MaxParallelism, v.Parallelism)
		return m, &p.storage.files, nil
	}
	if from := p.from; from > 0 {
		c.Restore = func(context.Context) (*task.Restored, error) {
			r := &task.Restored{Checkpoint: from, Files: &p.storage.files, Reuse: true, Operators: map[core.OperatorID]*snapshot.Restored{}}
			for _, op := range v.Operators {
				vertex := v.ID
				if was, ok := p.was[op.ID]; ok {
					vertex = was
				}
				if parts := p.storage.of(from, vertex); len(parts) > 0 {
					have := snapshot.Restore(from, op.ID, parts)
					have.AllowNonRestored = p.allowNonRestored
					r.Operators[op.ID] = have
				}
			}
			return r, nil
		}
	}
	return c
}

// coordinator stands in for the JobMaster: it triggers checkpoints, collects acknowledgements and announces the
// outcome.
type coordinator struct {
	t  testing.TB
	p  *plan
	r  *run
	mu sync.Mutex
	id int64
	// got holds the tasks' reports, by checkpoint and attempt.
	got     map[int64]map[core.ExecutionAttemptID]task.CheckpointReport
	waits   map[core.ExecutionAttemptID]bool
	before  map[core.ExecutionAttemptID]bool // tasks that had ended when the latest checkpoint was triggered
	changed chan struct{}                    // capacity 1
}

// deployWithCheckpoints deploys the plan with a coordinator that receives the checkpoint reports.
func (p *plan) deployWithCheckpoints(c *cluster, at place) (*run, *coordinator) {
	co := &coordinator{t: p.t, p: p, id: max(p.from, p.lastID), changed: make(chan struct{}, 1),
		got: map[int64]map[core.ExecutionAttemptID]task.CheckpointReport{}, waits: map[core.ExecutionAttemptID]bool{}}
	p.reports = co.report
	co.r = p.deploy(c, at)
	return co.r, co
}

func (co *coordinator) report(a core.ExecutionAttemptID, r task.CheckpointReport) {
	co.mu.Lock()
	if r.Waits {
		co.waits[a] = true
	} else {
		if co.got[r.Checkpoint] == nil {
			co.got[r.Checkpoint] = map[core.ExecutionAttemptID]task.CheckpointReport{}
		}
		co.got[r.Checkpoint][a] = r
	}
	co.mu.Unlock()
	select {
	case co.changed <- struct{}{}:
	default:
	}
}

func (co *coordinator) trigger(kind operator.BarrierKind) *operator.Barrier {
	co.mu.Lock()
	co.id++
	co.p.lastID = co.id
	b := &operator.Barrier{ID: co.id, At: time.Now().UnixMilli(), Kind: kind}
	if co.p.barrier != nil {
		co.p.barrier(b)
	}
	co.mu.Unlock()
	co.before = co.ended()
	runs := map[core.VertexID]bool{}
	for _, tk := range co.r.tasks {
		runs[tk.Attempt().Vertex] = runs[tk.Attempt().Vertex] || !co.before[tk.Attempt()]
	}
	for _, tk := range co.r.tasks {
		v := co.p.job.Vertex(tk.Attempt().Vertex)
		if !slices.ContainsFunc(v.Inputs, func(in graph.JobEdge) bool { return runs[in.Source] }) {
			tk.TriggerCheckpoint(b)
		}
	}
	return b
}

func (co *coordinator) ended() map[core.ExecutionAttemptID]bool {
	ended := map[core.ExecutionAttemptID]bool{}
	for _, tk := range co.r.tasks {
		select {
		case <-tk.Done():
			ended[tk.Attempt()] = true
		default:
		}
	}
	return ended
}

// await waits until every running task has reported on b, and returns whether all acknowledged it.
func (co *coordinator) await(b *operator.Barrier, limit time.Duration) bool {
	co.t.Helper()
	deadline := time.After(limit)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		if ok, all := co.outcome(b); all {
			return ok
		}
		select {
		case <-co.changed:
		case <-tick.C: // a task may have ended
		case <-deadline:
			co.mu.Lock()
			defer co.mu.Unlock()
			co.r.states.mu.Lock()
			defer co.r.states.mu.Unlock()
			co.t.Fatalf("checkpoint %d has %d reports after %s: %v %v",
				b.ID, len(co.got[b.ID]), limit, co.r.states.last, co.r.states.causes)
		}
	}
}

// outcome returns whether b has succeeded so far, and whether it is decided. Like checkpoint.Coordinator, it fails a
// checkpoint if a task finishes without acknowledging it.
func (co *coordinator) outcome(b *operator.Barrier) (ok, all bool) {
	ended := co.ended()
	co.mu.Lock()
	defer co.mu.Unlock()
	ok, all = true, true
	for _, tk := range co.r.tasks {
		r, have := co.got[b.ID][tk.Attempt()]
		switch {
		case have && r.Declined != nil:
			return false, true
		case have && !r.Snapshot.GetFinished():
		case !have && ended[tk.Attempt()] && !co.before[tk.Attempt()]:
			return false, true
		case have || ended[tk.Attempt()]: // The task finished before this checkpoint, or was restored as finished.
			v := co.p.job.Vertex(tk.Attempt().Vertex)
			m := &snapshot.Memory{Subtask: tk.Attempt().Subtask, Finished: true,
				Groups: core.KeyGroupsOf(tk.Attempt().Subtask, v.MaxParallelism, v.Parallelism)}
			co.p.storage.add(b.ID, v.ID, m)
		default:
			all = false
		}
	}
	return ok, all
}

// end notifies all tasks that a checkpoint was completed or aborted.
func (co *coordinator) end(b *operator.Barrier, complete bool) {
	for _, tk := range co.r.tasks {
		if complete {
			tk.CheckpointCompleted(b.ID, b.Kind.Stops())
		} else {
			tk.CheckpointAborted(b.ID, fmt.Errorf("the test says so"))
		}
	}
}

// checkpoint runs a checkpoint from trigger to notification, and reports whether it completed.
func (co *coordinator) checkpoint(kind operator.BarrierKind, limit time.Duration) (*operator.Barrier, bool) {
	co.t.Helper()
	b := co.trigger(kind)
	ok := co.await(b, limit)
	co.end(b, ok)
	return b, ok
}

// numbers is a source of the numbers below n that checkpoints its position. It pauses while pace returns false.
type numbers struct {
	ctx  *operator.Context
	out  operator.Node[item]
	n    int
	i    int
	slot item
	pace func(i int) bool
}

func numbersNode(t testing.TB, n int, pace func(i int) bool) *graph.StreamNode {
	return &graph.StreamNode{
		Kind: graph.Source, Name: "numbers", Outputs: []operator.Type{typeOf[item](t)},
		New: func(ctx *operator.Context, outs []any) (operator.Instance, error) {
			s := &numbers{ctx: ctx, out: outs[0].(operator.Node[item]), n: n, pace: pace}
			return operator.Instance{Source: s, Lifecycle: s}, nil
		},
	}
}

func (s *numbers) Open() error {
	return s.ctx.Restored.Find(snapshot.Raw, "position", func(p *snapshot.Part, section int) error {
		if p.Subtask != s.ctx.Subtask {
			return nil
		}
		return p.Read(section, core.KeyGroupRange{}, func(_ int, payload []byte) error {
			s.i = int(binary.LittleEndian.Uint64(payload))
			return nil
		})
	})
}

func (s *numbers) Close() error { return nil }

func (s *numbers) Snapshot(w snapshot.Writer, _ *operator.Barrier) error {
	section := w.Section(snapshot.Section{Operator: s.ctx.Operator, Kind: snapshot.Raw, Name: "position"})
	w.Block(section, 0, binary.LittleEndian.AppendUint64(nil, uint64(s.i)))
	return nil
}

func (s *numbers) Poll(limit int) operator.Next {
	for k := range limit {
		if s.i == s.n {
			return operator.Next{Records: k, State: operator.NextEnd}
		}
		if s.pace != nil && !s.pace(s.i) {
			return operator.Next{Records: k, State: operator.NextAt, At: s.ctx.Task.Now().Add(200 * time.Microsecond)}
		}
		s.slot = item{From: s.ctx.Subtask, Seq: s.i}
		s.i++
		s.out.Record(&s.slot, int64(s.slot.Seq))
	}
	return operator.Next{Records: limit, State: operator.NextNow}
}

func (s *numbers) HandleEvent([]byte) error { return nil }

// tally counts records by key in keyed state, and stores the counts in total at the end of input.
type tally struct {
	ctx   *operator.Context
	store keyed.Store[uint64, int64]
	hash  func(*uint64) uint64
	total *totals
}

// totals keeps only the latest final counts of each subtask, since a killed attempt may also have reached its end.
type totals struct {
	mu        sync.Mutex
	bySubtask map[int]map[uint64]int64
}

func newTotals() *totals { return &totals{bySubtask: map[int]map[uint64]int64{}} }

// counts returns the count of each key, summed over all subtasks.
func (s *totals) counts() map[uint64]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	sum := map[uint64]int64{}
	for _, counts := range s.bySubtask {
		for k, n := range counts {
			sum[k] += n
		}
	}
	return sum
}

const tallyKeys = 1000

func tallyKey(v *item) uint64 { return uint64(v.Seq % tallyKeys) }

// byTally partitions as KeyBy does.
func byTally(parallelism, maxParallelism int) func(*item) int {
	hash := tallyHash()
	return func(v *item) int {
		k := tallyKey(v)
		return core.SubtaskOfKeyGroup(core.KeyGroup(hash(&k), maxParallelism), maxParallelism, parallelism)
	}
}

func tallyHash() func(*uint64) uint64 {
	hash, err := codec.HashFor[uint64]()
	if err != nil {
		panic(err)
	}
	return hash
}

func tallyNode(total *totals) *graph.StreamNode {
	return &graph.StreamNode{
		Kind: graph.Sink, Name: "tally", Stateful: true,
		New: func(ctx *operator.Context, _ []any) (operator.Instance, error) {
			s := &tally{ctx: ctx, total: total, hash: tallyHash()}
			return operator.Instance{Inputs: []any{s}, Lifecycle: s}, nil
		},
	}
}

func (s *tally) Open() (err error) {
	s.store, err = keyed.NewStore[uint64, int64](s.ctx.KeyedState(), "counts")
	return err
}

func (s *tally) Close() error { return nil }

func (s *tally) Record(v *item, _ int64) {
	k := tallyKey(v)
	n, _ := s.store.Ref(&k, s.hash(&k))
	*n++
}

func (s *tally) Watermark(ts int64) {}
func (s *tally) Idle()              {}

func (s *tally) End() {
	s.total.mu.Lock()
	defer s.total.mu.Unlock()
	counts := map[uint64]int64{}
	for k, n := range s.store.All() {
		counts[*k] = *n
	}
	s.total.bySubtask[s.ctx.Subtask] = counts
}

// check verifies that every number of every source was counted once.
func (s *totals) check(t testing.TB, sources, n int) {
	t.Helper()
	got, want := s.counts(), map[uint64]int64{}
	for i := range n {
		want[uint64(i%tallyKeys)] += int64(sources)
	}
	for k, w := range want {
		if got[k] != w {
			t.Fatalf("key %d was counted %d times, want %d", k, got[k], w)
		}
	}
}

// ledger holds the records that the committers of a test have committed.
type ledger struct {
	mu        sync.Mutex
	committed map[item]int
	opened    int
}

func newLedger() *ledger { return &ledger{committed: map[item]int{}} }

// check verifies that every number of every source was committed once.
func (l *ledger) check(t testing.TB, sources, n int) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.committed) != sources*n {
		t.Errorf("%d different records were committed, want %d", len(l.committed), sources*n)
	}
	for v, times := range l.committed {
		if times != 1 {
			t.Fatalf("%+v was committed %d times", v, times)
		}
	}
}

// committer is a two-phase commit sink. It commits each transaction at most once, even across attempts.
type committer struct {
	ctx     *operator.Context
	ledger  *ledger
	buffer  []item
	pending map[int64][]item // by checkpoint
}

// transaction identifies a commit across attempts.
type transaction struct {
	subtask    int
	checkpoint int64
}

func committerNode(l *ledger, done *sync.Map) *graph.StreamNode {
	return &graph.StreamNode{
		Kind: graph.Sink, Name: "committer",
		New: func(ctx *operator.Context, _ []any) (operator.Instance, error) {
			s := &committer{ctx: ctx, ledger: l, pending: map[int64][]item{}}
			in := committerInput{s, done}
			return operator.Instance{Inputs: []any{in}, Lifecycle: in}, nil
		},
	}
}

type committerInput struct {
	*committer
	done *sync.Map
}

func (s committerInput) Open() error {
	s.ledger.mu.Lock()
	s.ledger.opened++
	s.ledger.mu.Unlock()
	return s.ctx.Restored.Find(snapshot.Raw, "pending", func(p *snapshot.Part, section int) error {
		if p.Subtask != s.ctx.Subtask {
			return nil
		}
		return p.Read(section, core.KeyGroupRange{}, func(id int, payload []byte) error {
			s.commit(int64(id), decodeItems(payload))
			return nil
		})
	})
}

func (s committerInput) Close() error            { return nil }
func (s committerInput) Record(v *item, _ int64) { s.buffer = append(s.buffer, *v) }
func (s committerInput) Watermark(int64)         {}
func (s committerInput) Idle()                   {}
func (s committerInput) End()                    {}

func (s committerInput) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	if len(s.buffer) > 0 {
		s.pending[b.ID] = s.buffer
		s.buffer = nil
	}
	section := w.Section(snapshot.Section{Operator: s.ctx.Operator, Kind: snapshot.Raw, Name: "pending"})
	for id, items := range s.pending {
		w.Block(section, int(id), encodeItems(items))
	}
	return nil
}

func (s committerInput) CheckpointCompleted(id int64) error {
	for have, items := range s.pending {
		if have <= id {
			s.commit(have, items)
			delete(s.pending, have)
		}
	}
	return nil
}

func (s committerInput) Uncommitted() bool { return len(s.buffer) > 0 || len(s.pending) > 0 }

func (s committerInput) commit(id int64, items []item) {
	if _, again := s.done.LoadOrStore(transaction{s.ctx.Subtask, id}, true); again {
		return
	}
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	for _, v := range items {
		s.ledger.committed[v]++
	}
}

func encodeItems(items []item) (b []byte) {
	for _, v := range items {
		b = binary.LittleEndian.AppendUint64(b, uint64(v.From))
		b = binary.LittleEndian.AppendUint64(b, uint64(v.Seq))
	}
	return b
}

func decodeItems(b []byte) (items []item) {
	for ; len(b) > 0; b = b[16:] {
		items = append(items, item{From: int(binary.LittleEndian.Uint64(b)), Seq: int(binary.LittleEndian.Uint64(b[8:]))})
	}
	return items
}

// memoryFiles implements keyed.Files in memory, for the checkpoints of state stores on disk.
type memoryFiles struct {
	mu      sync.Mutex
	content map[string][]byte
	put     int
}

func (f *memoryFiles) Put(_ context.Context, content io.Reader) (keyed.File, error) {
	b, err := io.ReadAll(content)
	if err != nil {
		return keyed.File{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.content == nil {
		f.content = map[string][]byte{}
	}
	f.put++
	name := fmt.Sprint("file ", f.put)
	f.content[name] = b
	return keyed.File{Path: name, Length: int64(len(b)), CRC32C: crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))}, nil
}

func (f *memoryFiles) Open(_ context.Context, path string) (io.ReadCloser, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b, ok := f.content[path]
	if !ok {
		return nil, fmt.Errorf("there is no %s", path)
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

func (f *memoryFiles) Delete(_ context.Context, path string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.content, path)
	return nil
}
