package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/slots"
)

// slotsOn returns a slot on each of the TaskManagers, with distinct allocations.
func slotsOn(tms []string) (held []slots.PoolSlot) {
	for i, tm := range tms {
		held = append(held, slots.PoolSlot{
			Alloc: core.AllocationID{byte(i + 1)}, Slot: core.SlotID{Resource: core.ResourceID(tm), Number: i},
		})
	}
	return held
}

// place reads on=(a,a,b), the TaskManagers of the usable slots, and lines: NAME PARALLELISM [BYTES BY SUBTASK].
func (s *script) place(t *testing.T, d *datadriven.TestData) string {
	next, sizes := *s.job, &core.CheckpointStats{Vertices: make([]core.CheckpointVertex, len(s.job.Vertices))}
	next.Vertices = slices.Clone(next.Vertices)
	for line := range strings.Lines(d.Input) {
		f := strings.Fields(line)
		i := s.x.byVertex[core.HashVertexID(f[0])]
		next.Vertices[i].Parallelism, _ = strconv.Atoi(f[1])
		v := &sizes.Vertices[i]
		for _, size := range f[2:] {
			n, _ := strconv.ParseInt(size, 10, 64)
			v.ID, v.Tasks = next.Vertices[i].ID, append(v.Tasks, core.CheckpointSubtask{StateBytes: n})
		}
	}
	var tms []string
	d.ScanArgs(t, "on", &tms)
	p := s.x.Place(&next, slotsOn(tms), sizes)
	var b strings.Builder
	for i, slot := range p.Slots {
		fmt.Fprintf(&b, "slot on %q:", slot.Slot.Resource)
		for v, of := range p.SlotOf {
			if subtask := slices.Index(of, i); subtask >= 0 {
				fmt.Fprintf(&b, " %s/%d", next.Vertices[v].Name, subtask)
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}

// drawShape draws a job whose vertices differ in parallelism. A plain one has one group and no pointwise edges.
func drawShape(t *rapid.T, plain bool) *graph.JobGraph {
	job := &graph.JobGraph{Version: graph.FormatVersion, Name: "test", Hash: "hash"}
	job.ID[len(job.ID)-1] = rapid.Byte().Draw(t, "id")
	for i := range rapid.IntRange(1, 7).Draw(t, "vertices") {
		name := fmt.Sprint("v", i)
		v := graph.JobVertex{
			ID: core.HashVertexID(name), Name: name, MaxParallelism: 128,
			Parallelism: rapid.IntRange(1, 6).Draw(t, "p"),
		}
		strategies := []graph.ShipStrategy{"", graph.Hash}
		if !plain {
			strategies = append(strategies, graph.Forward, graph.Rescale)
			v.SlotSharingGroup = rapid.SampledFrom([]string{"", "", "other"}).Draw(t, "group")
		}
		if strategy := rapid.SampledFrom(strategies).Draw(t, "edge"); i > 0 && strategy != "" {
			up := job.Vertices[rapid.IntRange(0, i-1).Draw(t, "input")]
			v.Inputs = []graph.JobEdge{{Source: up.ID, Strategy: strategy}}
			if strategy == graph.Forward {
				v.Parallelism = up.Parallelism
			}
		}
		v.Source = v.Inputs == nil
		job.Vertices = append(job.Vertices, v)
	}
	return job
}

func drawSlots(t *rapid.T, n int) []slots.PoolSlot {
	return slotsOn(rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c"}), n, n).Draw(t, "TaskManagers"))
}

// launch starts a job, gives it these slots at once, and returns the slot of each subtask.
func launch(t *rapid.T, cfg Config, held []slots.PoolSlot) (*ExecutionGraph, map[Subtask]slots.PoolSlot) {
	x, err := New(cfg, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	x.Start(time.Time{})
	var assigned []Assigned
	for i, s := range held {
		assigned = append(assigned, Assigned{ID: i, Slot: s})
	}
	at := map[Subtask]slots.PoolSlot{}
	for _, e := range x.SlotsAssigned(time.Time{}, assigned) {
		d, _ := e.(Deploy)
		for _, tm := range d.TaskManagers {
			for _, td := range tm.Tasks {
				i := slices.IndexFunc(held, func(s slots.PoolSlot) bool { return s.Alloc == td.Allocation })
				at[Subtask{td.Vertex, td.Subtask}] = held[i]
			}
		}
	}
	checkSharing(t, cfg.Job, at)
	return x, at
}

// checkSharing fails unless all subtasks have slots that they may share, with FORWARD edges inside them.
func checkSharing(t *rapid.T, job *graph.JobGraph, at map[Subtask]slots.PoolSlot) {
	groups, index := map[slots.PoolSlot]string{}, vertexIndex(job)
	for i, v := range job.Vertices {
		taken := map[slots.PoolSlot]bool{}
		for k := range v.Parallelism {
			s, placed := at[Subtask{i, k}]
			if g, used := groups[s]; !placed || taken[s] || used && g != v.SlotSharingGroup {
				t.Fatalf("%s/%d is in slot %v of %v", v.Name, k, s.Slot, at)
			}
			taken[s], groups[s] = true, v.SlotSharingGroup
			for _, e := range v.Inputs {
				up := index[e.Source]
				shares := job.Vertices[up].SlotSharingGroup == v.SlotSharingGroup
				if e.Strategy == graph.Forward && shares && at[Subtask{up, k}] != s {
					t.Fatalf("the FORWARD edge to %s/%d leaves its slot", v.Name, k)
				}
			}
		}
	}
}

func TestSubtasksAreBalanced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job := drawShape(t, true)
		held := drawSlots(t, SlotsOf(job))
		_, at := launch(t, Config{Job: job, Balance: slots.Tasks}, held)
		bySlot, byTM, size := map[slots.PoolSlot]int{}, map[core.ResourceID]int{}, map[core.ResourceID]int{}
		for _, s := range at {
			bySlot[s]++
			byTM[s.Slot.Resource]++
		}
		if loads := slices.Collect(maps.Values(bySlot)); slices.Max(loads)-slices.Min(loads) > 1 {
			t.Fatalf("the slots have %v subtasks", loads)
		}
		for _, s := range held {
			size[s.Slot.Resource]++
		}
		for a := range size {
			for b := range size {
				if size[a] == size[b] && byTM[a] > byTM[b]+1 {
					t.Fatalf("TaskManagers with %v slots have %v subtasks", size, byTM)
				}
			}
		}
	})
}

func TestEdgesBetweenSingleSubtasksStayInASlotByDefault(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job := drawShape(t, true)
		_, at := launch(t, Config{Job: job}, drawSlots(t, SlotsOf(job)))
		for v, down := range job.Vertices {
			for _, e := range down.Inputs {
				up := vertexIndex(job)[e.Source]
				if max(down.Parallelism, job.Vertices[up].Parallelism) == 1 && at[Subtask{v, 0}] != at[Subtask{up, 0}] {
					t.Fatalf("vertices %d and %d are in %v and %v", up, v, at[Subtask{up, 0}], at[Subtask{v, 0}])
				}
			}
		}
	})
}

// The successor runs exactly as planned, whatever changes.
func TestSuccessorFollowsThePlacement(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job, next := drawShape(t, false), drawShape(t, false)
		rule := rapid.SampledFrom([]slots.Rule{slots.Spread, slots.Pack, slots.Tasks}).Draw(t, "rule")
		x, _ := launch(t, Config{Job: job, Balance: rule}, drawSlots(t, SlotsOf(job)))
		held := drawSlots(t, SlotsOf(next)+rapid.IntRange(0, 4).Draw(t, "surplus"))
		p := x.Place(next, held, nil)
		amended, surplus := p.Amend(held)
		if !slices.Equal(amended.Slots, p.Slots) || len(surplus) != len(held)-SlotsOf(next) {
			t.Fatalf("%v became %v, with a surplus of %v", p.Slots, amended.Slots, surplus)
		}
		_, at := launch(t, Config{Job: next, Placement: p, Balance: rule}, p.Slots)
		for tm, subtasks := range p.Subtasks() {
			for _, s := range subtasks {
				if at[s].Slot.Resource != tm {
					t.Fatalf("%v runs in %v, not on %s", s, at[s].Slot, tm)
				}
			}
		}
	})
}

func TestShrinkOnDemandEmptiesTaskManagers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job, next, size := drawShape(t, false), drawShape(t, false), rapid.IntRange(1, 4).Draw(t, "slots of each")
		var tms []string
		for i := range (SlotsOf(job) + SlotsOf(next) + size) / size * size {
			tms = append(tms, fmt.Sprint("tm", i/size))
		}
		held := rapid.Permutation(slotsOn(tms)).Draw(t, "order")
		x, _ := launch(t, Config{Job: job, OnDemand: true}, held[:SlotsOf(job)])
		p := x.Place(next, held, nil)
		if len(p.Subtasks()) != (SlotsOf(next)+size-1)/size {
			t.Fatalf("it keeps %v", p.Slots)
		}
	})
}

func TestUnchangedGraphStaysWhereItIs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job := drawShape(t, true)
		held := drawSlots(t, SlotsOf(job))
		x, at := launch(t, Config{Job: job}, held)
		p := x.Place(job, rapid.Permutation(held).Draw(t, "order"), nil)
		for tm, subtasks := range p.Subtasks() {
			for _, s := range subtasks {
				if at[s].Slot.Resource != tm {
					t.Fatalf("%v moves from %v to %s", s, at[s].Slot, tm)
				}
			}
		}
	})
}

// A new leader keeps all tasks, also those of release 0.5.0, which puts subtask i into slot i of its group.
func TestTakeOverOfAnyPlacement(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job := drawShape(t, false)
		held := drawSlots(t, SlotsOf(job))
		_, at := launch(t, Config{Job: job}, rapid.Permutation(held).Draw(t, "order"))
		if rapid.Bool().Draw(t, "0.5.0") {
			for s := range at {
				at[s] = held[s.Subtask]
				if job.Vertices[s.Vertex].SlotSharingGroup != "" {
					at[s] = held[len(held)-1-s.Subtask]
				}
			}
		}
		x, err := New(Config{Job: job, Graph: core.GraphID{2}}, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		x.TakeOver(time.Time{}, Known{})
		reports := map[core.ResourceID][]ReportedAttempt{}
		for _, tm := range []core.ResourceID{"a", "b", "c"} {
			for s, slot := range at {
				if slot.Slot.Resource == tm {
					id := core.ExecutionAttemptID{
						Graph: core.GraphID{1}, Vertex: job.Vertices[s.Vertex].ID, Subtask: s.Subtask,
					}
					running := TaskUpdate{Attempt: id, State: core.ExecutionRunning}
					reports[tm] = append(reports[tm], ReportedAttempt{TaskUpdate: running, Slot: slot})
				}
			}
			x.Reported(tm, reports[tm])
			x.AllReported()
		}
		for _, e := range x.TakeOverEnds(time.Time{}) {
			switch e.(type) {
			case AdoptSlots, StatusChanged:
			default:
				t.Fatalf("the takeover leads to %#v", e)
			}
		}
		for s, slot := range at {
			task := x.vertices[s.Vertex].tasks[s.Subtask]
			if task.slot.PoolSlot != slot || task.current.state != core.ExecutionRunning {
				t.Fatalf("%v is %v in %v, want it in %v", s, task.current.state, task.slot.Slot, slot.Slot)
			}
		}
	})
}
