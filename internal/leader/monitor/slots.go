package monitor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// listedSubtasks is how many subtasks of a slot are listed, so that the answer stays small for large graphs.
const listedSubtasks = 6

// Slot is a task slot with what runs in it.
type Slot struct {
	Job      *core.JobID   `json:"job"` // nil: it is free
	JobName  string        `json:"job-name"`
	Running  int           `json:"running"`  // subtasks
	Subtasks []SlotSubtask `json:"subtasks"` // the busiest of them, in the order of the graph
}

// SlotSubtask is a running subtask in a slot.
type SlotSubtask struct {
	Load

	Vertex core.VertexID `json:"vertex"`
	Name   string        `json:"vertex-name"`
	Label  string        `json:"vertex-label,omitempty"` // that of its first operator
	order  int
}

// placement says what a job runs in each of its slots.
type placement struct {
	name  string
	slots map[core.AllocationID]Slot
}

func placementOf(j *scheduler.ArchivedJob, vertices []Vertex) placement {
	p := placement{name: j.Name, slots: map[core.AllocationID]Slot{}}
	g := cmp.Or(j.Graph, &graph.JobGraph{})
	labels, heads := labelsOf(g), map[core.VertexID]string{}
	for _, v := range g.Vertices {
		if len(v.Operators) > 0 {
			heads[v.ID] = labels[v.Operators[0].ID]
		}
	}
	for i, v := range vertices {
		for _, load := range v.Subtasks {
			s := p.slots[load.allocation]
			s.Subtasks = append(s.Subtasks,
				SlotSubtask{Load: load, Vertex: v.ID, Name: v.name, Label: heads[v.ID], order: i})
			p.slots[load.allocation] = s
		}
	}
	for id, s := range p.slots {
		all := s.Subtasks
		slices.SortStableFunc(all, func(a, b SlotSubtask) int { return cmp.Compare(b.Busy, a.Busy) })
		s.Running, s.Subtasks = len(all), slices.Clone(all[:min(len(all), listedSubtasks)])
		slices.SortStableFunc(s.Subtasks, func(a, b SlotSubtask) int { return a.order - b.order })
		p.slots[id] = s
	}
	return p
}

// Slots returns the slots of each TaskManager. Their subtasks are those of the latest samples, so the cost does not
// grow with the jobs. Only a few jobs that have got a slot since are sampled now, so that a move shows at once.
// If there are more, they take turns.
func (m *Monitor) Slots(ctx context.Context, all []*pb.TaskManagerInfo) [][]Slot {
	_, moved := m.slots(all)
	var sampling sync.WaitGroup
	for _, id := range moved[:min(len(moved), jobsAtOnce)] {
		sampling.Go(func() { m.Observe(ctx, id) })
	}
	sampling.Wait()
	slots, _ := m.slots(all)
	return slots
}

// slots also returns the jobs that have a slot in which their sample, unless that is new, knows no subtask.
// Those with the oldest samples come first.
func (m *Monitor) slots(all []*pb.TaskManagerInfo) (slots [][]Slot, moved []core.JobID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	slots = make([][]Slot, len(all))
	for i, tm := range all {
		slots[i] = make([]Slot, len(tm.GetSlots()))
		for k, status := range tm.GetSlots() {
			var s Slot
			if job, err := core.JobIDFromBytes(status.GetJobId()); err == nil {
				o := cmp.Or(m.jobs[job], &observed{})
				allocation, _ := core.AllocationIDFromBytes(status.GetAllocationId()) // Each slot of a job has one.
				s = o.placement.slots[allocation]
				s.Job, s.JobName = &job, o.placement.name
				if s.Running == 0 && m.cfg.Now().Sub(o.at) >= time.Second && !slices.Contains(moved, job) {
					moved = append(moved, job)
				}
			}
			s.Subtasks = append([]SlotSubtask{}, s.Subtasks...)
			slots[i][k] = s
		}
	}
	sampled := func(id core.JobID) time.Time { return cmp.Or(m.jobs[id], &observed{}).at }
	slices.SortStableFunc(moved, func(a, b core.JobID) int { return sampled(a).Compare(sampled(b)) })
	return slots, moved
}
