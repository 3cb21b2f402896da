package statefile_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed/keyedtest"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/statefile"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// heapTask is the only subtask of a chain of operators with heap state.
type heapTask struct {
	testing.TB
	registry       *storage.Registry
	dir            string
	shared         store
	groups, inline int
	failing        atomic.Value // the storage.Op that fails
	operators      []*heapOperator
	heaps          []statefile.Heap
	chain          statefile.Chain
	id             int64
}

var errStorage = errors.New("the storage is down")

func newHeapTask(t testing.TB, dir string, groups, operators int) *heapTask {
	h := &heapTask{TB: t, dir: dir, groups: groups}
	fault := func(_ context.Context, op storage.Op, _ string, data []byte) ([]byte, error) {
		if h.failing.Load() == op {
			return nil, errStorage
		}
		return data, nil
	}
	h.registry = storage.NewRegistry(map[string]storage.Scheme{"mem": storage.Faulty(&storage.Memory{}, fault)})
	h.shared.Folder = must(h.registry.Open(t.Context(), dir+"/shared"))
	for i := range operators {
		o := newHeapOperator(core.KeyGroupRange{To: groups}, groups, nil, nil)
		h.operators = append(h.operators, o)
		h.heaps = append(h.heaps, statefile.Heap{Operator: core.OperatorID{byte(i + 1)}, Backend: o.Backend})
	}
	return h
}

// taken is a checkpoint of a heapTask.
type taken struct {
	operator.Barrier
	*pb.TaskSnapshot
	writer   *statefile.Writer
	refs     *storage.References
	captures []*state.Capture
	want     []content
}

func (h *heapTask) begin(b operator.Barrier) *taken {
	h.id++
	b.ID = h.id
	c := &taken{Barrier: b, refs: must(h.registry.NewReferences(h.Context(), fmt.Sprint(h.dir, "/chk-", b.ID)))}
	c.writer = statefile.NewWriter(h.Context(), statefile.Options{
		Folder: c.refs.Folder(), Shared: h.shared.Folder, Groups: core.KeyGroupRange{To: h.groups}, Inline: h.inline,
	})
	if c.captures = h.chain.Snapshot(c.writer, &b, h.heaps); c.captures == nil {
		for _, heap := range h.heaps {
			c.captures = append(c.captures, must(heap.Backend.Snapshot(heap.Operator, c.writer, false)))
		}
	}
	for _, o := range h.operators {
		c.want = append(c.want, maps.Clone(o.want))
	}
	return c
}

func (c *taken) finish() (err error) {
	for _, capture := range c.captures {
		for !capture.Advance(1) {
		}
	}
	c.TaskSnapshot, err = finish(c.writer)
	return err
}

var periodic = operator.Barrier{Kind: operator.Checkpoint}

// complete takes a checkpoint without faults.
func (h *heapTask) complete(b operator.Barrier) *taken {
	h.Helper()
	c := h.begin(b)
	if err := c.finish(); err != nil {
		h.Fatal(err)
	}
	h.chain.Completed(c.ID)
	return c
}

func (h *heapTask) source(c *taken) *statefile.Source {
	v := &pb.VertexSnapshot{Parallelism: 1, MaxParallelism: int32(h.groups)}
	v.Subtasks = []*pb.TaskSnapshot{c.TaskSnapshot}
	for _, heap := range h.heaps {
		v.Operators = append(v.Operators, &pb.OperatorRef{Id: heap.Operator.Bytes()})
	}
	return statefile.NewSource(&pb.CheckpointMetadata{Checkpoint: c.ID, Vertices: []*pb.VertexSnapshot{v}}, c.refs)
}

// check restores a checkpoint. A third subtask has its state on disk.
func (h *heapTask) check(source *statefile.Source, parallelism int, want ...content) {
	h.Helper()
	if err := source.Verify(h.Context()); err != nil {
		h.Fatal(err)
	}
	for i, heap := range h.heaps {
		got := content{}
		for subtask := range parallelism {
			var disk state.KeyValue
			if subtask == 2 {
				disk = new(keyedtest.Memory)
			}
			from := source.Restored(h.Context(), heap.Operator, false)
			o := newHeapOperator(core.KeyGroupsOf(subtask, h.groups, parallelism), h.groups, disk, from)
			if err := o.Load(); err != nil {
				h.Fatal(err)
			}
			o.drain(h, got)
		}
		for at, values := range got {
			if !slices.Equal(values, want[i][at]) {
				h.Fatalf("checkpoint %d: %+v is %v, want %v", source.Metadata().GetCheckpoint(), at, values, want[i][at])
			}
		}
		if len(got) != len(want[i]) {
			h.Fatalf("checkpoint %d has %d values, want %d", source.Metadata().GetCheckpoint(), len(got), len(want[i]))
		}
	}
}

// master deletes shared files as early as a JobMaster may.
type master struct {
	*heapTask
	pending []*taken
	newest  map[string]int64 // by file: the last checkpoint that has referred to it
}

func (m *master) acknowledge(c *taken) {
	m.pending = append(m.pending, c)
	for _, f := range c.GetShared() {
		if f.GetPath() != "" {
			m.newest[path.Base(f.GetPath())] = c.ID
		}
	}
}

func (m *master) delete(name string) {
	delete(m.newest, name)
	if err := m.shared.Delete(m.Context(), name); err != nil {
		m.Fatal(err)
	}
}

func (m *master) abort(c *taken) {
	for _, f := range c.GetShared() {
		if statefile.IsLayerOf(f, c.ID) {
			m.delete(path.Base(f.GetPath()))
		}
	}
}

func (m *master) subsume(by *taken) {
	for name, id := range m.newest {
		if id < by.ID && by.Kind != operator.Savepoint {
			m.delete(name)
		}
	}
	if there := m.shared.names(m); len(there) != len(m.newest) {
		m.Fatalf("the shared files are %v, and the JobMaster knows of %v", there, m.newest)
	}
}

// Every checkpoint that completes has the state at its barrier, whatever has happened to the others.
func TestIncrementalCheckpointsMatchAModel(t *testing.T) {
	deepest := 0
	for seed := range uint64(prereq.Size(3, 300)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			deepest = max(deepest, playChain(t, rand.New(rand.NewPCG(seed, 1))))
		})
	}
	if deepest < 4 {
		t.Errorf("no checkpoint had more than %d layers", deepest)
	}
}

func playChain(t *testing.T, r *rand.Rand) (deepest int) {
	h := newHeapTask(t, "mem://x/job", []int{3, 8, 32}[r.IntN(3)], 2)
	h.inline = []int{-1, -1, 1000, 0}[r.IntN(4)]
	m, keys := &master{heapTask: h, newest: map[string]int64{}}, 100+r.Int64N(1000)
	change := func(n int) {
		for range n {
			h.operators[r.IntN(2)].change(r, r.Int64N(keys))
		}
		if n > 0 && r.IntN(3) == 0 {
			h.operators[r.IntN(2)].changeMany(r)
		}
	}
	change(12 * int(keys))
	var late int64
	for range 60 {
		keys += r.Int64N(5)
		change(r.IntN(1 << r.IntN(9)))
		b := periodic
		if i := r.IntN(50); i < 3 {
			b = []operator.Barrier{
				{Kind: operator.Savepoint, Full: true}, {Kind: operator.Stop}, {Kind: b.Kind, Full: true},
			}[i]
		}
		c := h.begin(b)
		h.chain.Completed(late)
		for range r.IntN(3) {
			change(r.IntN(20))
			c.captures[r.IntN(2)].AdvanceRows(r.IntN(30))
		}
		if h.survives(r, c) {
			m.acknowledge(c)
		}
		if b != periodic && len(c.GetShared()) > 0 {
			t.Fatalf("%+v shares files", b)
		}
		for len(m.pending) > 0 && r.IntN(10) > 0 { // otherwise the next one is concurrent
			c, m.pending = m.pending[0], m.pending[1:]
			switch r.IntN(15) {
			case 0: // another task declines
				m.abort(c)
				continue
			case 1: // the notification is lost
			case 2:
				late = c.ID
			default:
				h.chain.Completed(c.ID)
			}
			m.subsume(c)
			h.check(h.source(c), []int{1, 1, 1, 2, 2, 3}[r.IntN(6)], c.want...)
			deepest = max(deepest, len(c.GetShared()))
		}
	}
	return deepest
}

// survives finishes a checkpoint, or lets it fail in the task.
func (h *heapTask) survives(r *rand.Rand, c *taken) bool {
	fate := r.IntN(25)
	switch fate {
	case 0:
		for _, capture := range c.captures {
			capture.Cancel()
		}
		c.writer.Abort(nil)
		c.writer.Wait()
		return false
	case 1, 2:
		h.failing.Store([]storage.Op{storage.OpCommit, storage.OpList}[fate-1])
		defer h.failing.Store(storage.Op(""))
	}
	err := c.finish()
	if err != nil && !errors.Is(err, errStorage) {
		h.Fatal(err)
	}
	if fate == 3 {
		c.writer.Discard()
		return false
	}
	return err == nil
}

// filledTask returns a task with a completed checkpoint of 10,000 keys.
func filledTask(t *testing.T) (*heapTask, *heapOperator) {
	h := newHeapTask(t, "mem://x/job", 8, 1)
	for k := range int64(10_000) {
		h.operators[0].put(k, k)
	}
	h.complete(periodic)
	return h, h.operators[0]
}

func TestIdleStateIsNotWrittenAgain(t *testing.T) {
	h, o := filledTask(t)
	o.slice.ReadsChangeNothing()
	for k := range int64(300) {
		o.rows.SetKey(&k, hashOf(&k))
		o.slice.Set(&[]int64{k})
		o.want.set(cell{sliceState, k}, k)
	}
	h.complete(periodic)
	h.complete(periodic)
	h.complete(operator.Barrier{Kind: operator.Savepoint, Full: true})
	h.failing.Store(storage.OpCreate)
	o.drain(t, content{})
	o.value.Sweep(20_000, func(any) bool { return false })
	c := h.complete(periodic)
	if c.GetNewBytes() > 200 || c.GetStateBytes() < 30_000 {
		t.Errorf("wrote %d of %d bytes", c.GetNewBytes(), c.GetStateBytes())
	}
	h.check(h.source(c), 1, c.want...)
}

func TestLostLayerIsWrittenAgain(t *testing.T) {
	h, _ := filledTask(t)
	name := h.shared.names(t)[0]
	if err := h.shared.Delete(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	if err := h.begin(periodic).finish(); core.KindOf(err) != core.Conflict || !strings.Contains(err.Error(), name) {
		t.Fatalf("got %v, want a conflict about %s", err, name)
	}
	c := h.complete(periodic)
	h.check(h.source(c), 1, c.want...)
}

func TestDamagedLayerIsNamed(t *testing.T) {
	h, o := filledTask(t)
	c, name := h.complete(periodic), h.shared.names(t)[0]
	in := storage.Sequential(must(h.shared.Open(t.Context(), name)))
	data := must(io.ReadAll(in))
	data[len(data)/2] ^= 1
	err := errors.Join(in.Close(), h.shared.Delete(t.Context(), name), h.shared.Put(t.Context(), name, data))
	if err != nil {
		t.Fatal(err)
	}
	from := h.source(c).Restored(t.Context(), h.heaps[0].Operator, false)
	restored := newHeapOperator(o.KeyGroups(), h.groups, nil, from)
	for _, err := range []error{h.source(c).Verify(t.Context()), restored.Load()} {
		if core.KindOf(err) != core.Invalid || !strings.Contains(err.Error(), name) {
			t.Errorf("got %v, want damage in %s", err, name)
		}
	}
}

func TestMetadataWithoutAllLayersIsRefused(t *testing.T) {
	h, o := filledTask(t)
	o.put(1, 2)
	c := h.complete(periodic)
	for _, n := range []int{1, 0} {
		c.Shared = c.GetShared()[:n]
		from := h.source(c).Restored(t.Context(), h.heaps[0].Operator, true)
		if err := newHeapOperator(o.KeyGroups(), h.groups, nil, from).Load(); core.KindOf(err) != core.Invalid {
			t.Errorf("%d layers: got %v", n, err)
		}
	}
}

// The fixture has a base and a layer in files, and one inline. It holds the result of these changes.
func TestVersion3StillOpens(t *testing.T) {
	h, r := newHeapTask(t, must(os.Getwd())+"/testdata/v3", 3, 1), rand.New(rand.NewPCG(3, 3))
	for range 954 {
		h.operators[0].change(r, r.Int64N(200))
	}
	meta, err := checkpoint.Read(t.Context(), h.registry, h.dir+"/chk-4")
	if err != nil {
		t.Fatal(err)
	}
	h.check(meta.Source(), 2, h.operators[0].want)
}
