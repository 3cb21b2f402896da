package statefile_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed/keyedtest"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/statefile"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/state/pebble"
)

const movingGroups = 12

var movingID = core.OperatorID{1}

// moving is an operator whose subtasks are replaced by others that have preloaded its checkpoints.
type moving struct {
	*testing.T
	r        *rand.Rand
	registry *storage.Registry
	disk     *pebble.Disk // nil: the state is on the heap
	files    keyedtest.Files
	subtasks []*movingSubtask
	id, keys int64
	latest   *statefile.Source
	want     content // of latest
	spared   *int    // counts the restores that have read no keyed state
}

type movingSubtask struct {
	*heapOperator
	owned core.KeyGroupRange
	chain statefile.Chain
	store *pebble.Store

	heap *state.HeapPreload
	disk *state.DiskPreload
}

func (m *moving) check(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *moving) newSubtasks(parallelism int) (all []*movingSubtask) {
	for i := range parallelism {
		s := &movingSubtask{owned: core.KeyGroupsOf(i, movingGroups, parallelism)}
		if m.disk != nil {
			s.store = must(m.disk.Store("subtask"))
			m.Cleanup(func() { m.check(s.store.Close()) })
		}
		all = append(all, s)
	}
	return all
}

func groupOf(k int64) int { return core.KeyGroup(hashOf(&k), movingGroups) }

func (m *moving) change(n int) {
	for range n {
		k := m.r.Int64N(m.keys)
		m.subtasks[core.SubtaskOfKeyGroup(groupOf(k), movingGroups, len(m.subtasks))].change(m.r, k)
	}
	for _, s := range m.subtasks {
		if n > 0 && m.r.IntN(2) == 0 {
			s.changeMany(m.r)
		}
		s.rows.NoKey()
	}
}

// checkpoint takes one that completes. A task may miss that news.
func (m *moving) checkpoint(b operator.Barrier) {
	m.id++
	b.ID, m.want = m.id, content{}
	refs := must(m.registry.NewReferences(m.Context(), fmt.Sprint("mem://x/job/chk-", b.ID)))
	v := &pb.VertexSnapshot{Parallelism: int32(len(m.subtasks)), MaxParallelism: movingGroups}
	v.Operators = []*pb.OperatorRef{{Id: movingID.Bytes()}}
	for i, s := range m.subtasks {
		c := &taken{writer: statefile.NewWriter(m.Context(), statefile.Options{
			Folder: refs.Folder(), Shared: must(m.registry.Open(m.Context(), "mem://x/job/shared")), Subtask: i,
			Groups: s.owned, Inline: 300,
		})}
		if s.store != nil {
			if b.Preloading && (b.Kind.Stops() || m.id%5 == 0) { // A halt may fail, and the task go on.
				state.WriteBack(s.Backend)
			}
			state.WriteThrough(s.Backend, b.Preloading)
			s.store.Followed(b.Preloading)
			must(s.store.Begin(m.Context(), b.ID, b.Full, &m.files))
		} else {
			c.captures = s.chain.Snapshot(c.writer, &b, []statefile.Heap{{Operator: movingID, Backend: s.Backend}})
		}
		if c.captures == nil {
			c.captures = append(c.captures, must(s.Snapshot(movingID, c.writer, false)))
		}
		m.check(c.finish())
		v.Subtasks = append(v.Subtasks, c.TaskSnapshot)
		maps.Copy(m.want, s.want)
		if s.store != nil {
			s.store.Completed(b.ID)
		} else if m.r.IntN(8) > 0 {
			s.chain.Completed(b.ID)
		}
	}
	m.latest = statefile.NewSource(&pb.CheckpointMetadata{Checkpoint: b.ID, Vertices: []*pb.VertexSnapshot{v}}, refs)
}

func (m *moving) preload(s *movingSubtask, last bool) {
	from := m.latest.Restored(m.Context(), movingID, false)
	if s.store == nil {
		if s.heap == nil {
			declared := newHeapOperator(s.owned, movingGroups, nil, nil)
			must(state.NewStore(declared.Backend, "*", int64Type, int64Type))
			s.heap = state.NewHeapPreload(declared.Backend)
		}
		m.check(s.heap.Advance(from, m.latest.Layers(m.Context(), movingID)))
		return
	}
	if s.disk == nil {
		s.disk = state.NewDiskPreload(s.store, s.owned)
	}
	err := s.disk.Advance(m.Context(), &m.files, map[core.OperatorID]*snapshot.Restored{movingID: from}, last)
	if errors.Is(err, state.ErrDiverged) {
		m.check(errors.Join(s.disk.Close(), s.store.Close()))
		s.store, s.disk = must(m.disk.Store("again")), nil
		m.preload(s, last)
		return
	}
	m.check(err)
}

// start restores the latest checkpoint, if there is one.
func (m *moving) start(all []*movingSubtask) {
	m.subtasks = all
	for _, s := range all {
		var disk state.KeyValue
		var from *snapshot.Restored
		var preloaded state.Preloaded
		files, read := state.Files(&m.files), false
		switch {
		case s.heap != nil:
			m.preload(s, true)
			preloaded = s.heap.Result()
		case s.disk != nil:
			m.preload(s, true)
			m.check(s.disk.Close())
			preloaded, files = s.disk.Result(movingID), nil // nothing is left to fetch
		}
		if s.store != nil {
			disk = s.store
			s.store.Restore(m.Context(), files, true)
		}
		if m.latest != nil {
			from = m.latest.Restored(m.Context(), movingID, false)
			for i, p := range from.Parts {
				from.Parts[i].Read = func(section int, groups core.KeyGroupRange, each func(int, []byte) error) error {
					return p.Read(section, groups, func(group int, payload []byte) error {
						read = read || p.Sections[section].Kind == snapshot.Keyed
						return each(group, payload)
					})
				}
			}
		}
		b := state.NewBackend(s.owned, movingGroups, disk, []byte{1})
		state.UsePreloaded(b, preloaded)
		s.heapOperator = openOperator(b, from)
		m.check(s.Load())
		if s.store != nil {
			m.check(s.store.Loaded())
		}
		if (s.heap != nil || s.disk != nil) && !read {
			*m.spared++
		}
		for at, values := range m.want {
			if g := groupOf(at.key); g >= s.owned.From && g < s.owned.To {
				s.want[at] = values
			}
		}
	}
}

// compare uses the subtasks up.
func (m *moving) compare(what string) {
	for _, s := range m.subtasks {
		counts := make([]int, 1+mostStores)
		for at, values := range s.want {
			if at.state == timerState {
				counts[0] += len(values)
			} else if at.state >= firstStore {
				counts[1+at.state-firstStore]++
			}
		}
		if got := []int{s.timers.Len(), s.stores[0].Len(), s.stores[1].Len(), s.stores[2].Len()}; !slices.Equal(got, counts) {
			m.Fatalf("%s: the numbers of timers and entries are %v, want %v", what, got, counts)
		}
		got := content{}
		s.drain(m, got)
		for at, values := range s.want {
			if !slices.Equal(got[at], values) {
				m.Fatalf("%s: %+v is %v, want %v", what, at, got[at], values)
			}
		}
		if len(got) != len(s.want) {
			m.Fatalf("%s: %d values, want %d", what, len(got), len(s.want))
		}
	}
}

func (m *moving) move() {
	next := m.newSubtasks([]int{len(m.subtasks), 1, 2, 3}[m.r.IntN(4)])
	for round := range 2 + m.r.IntN(4) {
		m.change(m.r.IntN(1 << (3 + m.r.IntN(9))))
		m.checkpoint(operator.Barrier{Preloading: m.r.IntN(4) > 0, Full: m.r.IntN(20) == 0})
		for _, s := range next {
			if round == 0 || m.r.IntN(3) > 0 {
				m.preload(s, false)
			}
		}
		if m.r.IntN(12) == 0 { // a failover
			m.start(m.newSubtasks(len(m.subtasks)))
		}
	}
	if m.r.IntN(4) > 0 { // else the tasks are canceled, as with unaligned checkpoints
		m.change(m.r.IntN(200))
		m.checkpoint(operator.Barrier{Kind: operator.Stop, Preloading: true})
	}
	m.start(next)
}

// A task restores exactly the last checkpoint, whichever earlier ones were preloaded for it.
func TestPreloadedStateMatchesAModel(t *testing.T) {
	for name, seeds := range map[string]int{"heap": prereq.Size(8, 300), "disk": prereq.Size(5, 40)} {
		spared := 0
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				m := &moving{T: t, r: rand.New(rand.NewPCG(seed, 2)), spared: &spared}
				m.registry = storage.NewRegistry(map[string]storage.Scheme{"mem": &storage.Memory{}})
				if name == "disk" {
					m.disk = must(pebble.Open(pebble.Config{Dir: t.TempDir(), Subtasks: 64}))
					t.Cleanup(func() { m.check(m.disk.Close()) })
				}
				m.keys = 200 + m.r.Int64N(1500)
				m.start(m.newSubtasks(1 + m.r.IntN(3)))
				m.change(4 * int(m.keys))
				m.checkpoint(periodic)
				for range 1 + m.r.IntN(2) {
					m.move()
				}
				m.compare("with preloading")
				m.start(m.newSubtasks(len(m.subtasks)))
				m.compare("without")
			})
		}
		if spared < seeds {
			t.Errorf("%s: only %d tasks in %d runs had all their state preloaded", name, spared, seeds)
		}
	}
}

// While other workers hold the base, the checkpoints keep it, and the halting one has only the last changes.
func TestHaltingCheckpointAddsToPreloadedLayers(t *testing.T) {
	h := newHeapTask(t, "mem://x/job", 8, 1)
	putAll := func(keys, v int64) {
		for k := range keys {
			h.operators[0].put(k, v)
		}
	}
	putAll(5000, 1)
	base := h.complete(periodic)
	putAll(5000, 2)
	h.complete(operator.Barrier{Preloading: true})
	putAll(10, 3)
	c := h.complete(operator.Barrier{Kind: operator.Stop, Preloading: true})
	if len(c.GetShared()) != 3 || c.GetShared()[0].GetPath() != base.GetShared()[0].GetPath() || c.GetNewBytes() > 1000 {
		t.Errorf("it has %d new bytes, and the layers %v", c.GetNewBytes(), c.GetShared())
	}
	h.check(h.source(c), 2, c.want...)
}

// Preloading converts values to the types of the next program. Tables of another form than the task's are not used.
func TestPreloadingMigratesState(t *testing.T) {
	type before struct{ A int64 }
	type after struct{ B, A int64 }
	open := func(
		value reflect.Type, from *snapshot.Restored, p state.Preloaded,
	) (*state.Backend, *state.Rows, *state.Value) {
		b := state.NewBackend(core.KeyGroupRange{To: 8}, 8, nil, nil)
		state.UsePreloaded(b, p)
		b.Restore(from)
		rows := must(state.NewRows(b, int64Type))
		return b, rows, must(state.NewValue(&rows.Scope, "v", value))
	}
	for _, declared := range []reflect.Type{reflect.TypeFor[after](), reflect.TypeFor[before]()} {
		h := newHeapTask(t, "mem://x/job", 8, 0)
		b, rows, v := open(reflect.TypeFor[before](), nil, state.Preloaded{})
		h.heaps = []statefile.Heap{{Operator: movingID, Backend: b}}
		shadow, _, _ := open(declared, nil, state.Preloaded{})
		heap := state.NewHeapPreload(shadow)
		var from *snapshot.Restored
		for round, keys := range []int64{3000, 100} {
			for k := range keys {
				rows.SetKey(&k, hashOf(&k))
				v.Set(&before{k + int64(round)})
			}
			source := h.source(h.complete(periodic))
			from = source.Restored(t.Context(), movingID, false)
			if err := heap.Advance(from, source.Layers(t.Context(), movingID)); err != nil {
				t.Fatal(err)
			}
		}
		b, rows, v = open(reflect.TypeFor[after](), from, heap.Result())
		if err := b.Load(); err != nil {
			t.Fatal(err)
		}
		for k := range int64(3000) {
			want := after{A: k}
			if k < 100 {
				want.A++
			}
			rows.SetKey(&k, hashOf(&k))
			if got, _ := v.Get().(*after); got == nil || *got != want {
				t.Fatalf("declared as %v: key %d has %v, want %v", declared, k, got, want)
			}
		}
	}
}
