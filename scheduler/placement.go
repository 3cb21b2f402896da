package scheduler

import (
	"cmp"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/slots"
)

// Placement says where the subtasks of a graph run. The zero value leaves that to the graph's ExecutionGraph.
type Placement struct {
	Slots  []slots.PoolSlot // by shared slot; zero if the job has none for it yet
	SlotOf [][]int          // the shared slot of each subtask, by vertex
}

// Subtask names a subtask by the index of its vertex in the JobGraph.
type Subtask struct{ Vertex, Subtask int }

// Subtasks returns the subtasks of each TaskManager, in order. It leaves out those that have no slot yet.
func (p *Placement) Subtasks() map[core.ResourceID][]Subtask {
	on := map[core.ResourceID][]Subtask{}
	for v, of := range p.SlotOf {
		for i, slot := range of {
			if tm := p.Slots[slot].Slot.Resource; tm != "" {
				on[tm] = append(on[tm], Subtask{v, i})
			}
		}
	}
	return on
}

// Fits reports whether the placement was made for a graph of this shape.
func (p *Placement) Fits(job *graph.JobGraph) bool {
	alike := func(of []int, v graph.JobVertex) bool { return len(of) == v.Parallelism }
	return len(p.Slots) == SlotsOf(job) && slices.EqualFunc(p.SlotOf, job.Vertices, alike)
}

// Amend returns the placement for the slots that the job holds by now, and those of them that it does not need. Slots
// that were missing or have been lost are replaced, and all others stay as they are.
func (p *Placement) Amend(held []slots.PoolSlot) (amended Placement, surplus []slots.PoolSlot) {
	if p.SlotOf == nil {
		return amended, nil
	}
	amended = Placement{make([]slots.PoolSlot, len(p.Slots)), p.SlotOf}
	planned := make(map[core.AllocationID]int, len(p.Slots))
	for i, s := range p.Slots {
		planned[s.Alloc] = i
	}
	for _, s := range held {
		if i, ok := planned[s.Alloc]; ok {
			amended.Slots[i] = s
		} else {
			surplus = append(surplus, s)
		}
	}
	for i, s := range amended.Slots {
		if s == (slots.PoolSlot{}) && len(surplus) > 0 {
			amended.Slots[i], surplus = surplus[0], surplus[1:]
		}
	}
	return amended, surplus
}

// Place decides where the subtasks of the job's next graph run, given the slots that it may use. Each goes where most
// of its state is, unless that overloads the TaskManager. sizes is the latest checkpoint, and may be nil. A staged job
// has no placement.
func (x *ExecutionGraph) Place(next *graph.JobGraph, held []slots.PoolSlot, sizes *core.CheckpointStats) Placement {
	if next.Config.Staged() {
		return Placement{}
	}
	s := newSharing(next, x.balance)
	x.locateState(s, next, sizes)
	p := Placement{Slots: make([]slots.PoolSlot, SlotsOf(next))}
	if len(held) > len(p.Slots) {
		rule := x.balance
		if x.onDemand {
			rule = slots.Pack
		}
		held = s.furnish(next.ID, held).keep(held, len(p.Slots), rule)
	}
	copy(p.Slots, held)
	balanced, limit := newSharing(next, x.balance).furnish(next.ID, p.Slots), 0.0
	balanced.fill(0)
	for _, h := range balanced.hosts {
		limit = max(limit, float64(h.load)/float64(len(h.seats)))
	}
	p.SlotOf = s.furnish(next.ID, p.Slots).fill(limit)
	return p
}

// statefulWeight stands for the size of a subtask's state until a checkpoint has told it. A subtask without state
// weighs 1, so that it too stays where it is unless there is a reason to move.
const statefulWeight = 1 << 10

// locateState tells the bundles of the next graph where their key groups are now.
func (x *ExecutionGraph) locateState(s *sharing, next *graph.JobGraph, sizes *core.CheckpointStats) {
	heirs := map[core.OperatorID]int{}
	for i := range next.Vertices {
		for _, op := range next.Vertices[i].Operators {
			heirs[op.ID] = i
		}
	}
	index := vertexIndex(next)
	for i := range x.vertices {
		v, weight := &x.vertices[i], 1.0
		heir, ok := index[v.ID]
		for _, op := range v.Operators { // An upgrade may chain them differently.
			if h, kept := heirs[op.ID]; kept && op.Stateful {
				heir, ok, weight = h, true, statefulWeight
				break
			}
		}
		if !ok {
			continue
		}
		var bytes []core.CheckpointSubtask
		if sizes != nil && i < len(sizes.Vertices) && sizes.Vertices[i].ID == v.ID {
			bytes = sizes.Vertices[i].Tasks
		}
		for k := range v.tasks {
			size := weight
			if len(bytes) == len(v.tasks) {
				size += float64(bytes[k].StateBytes)
			}
			s.bundleOf[heir].inherit(&v.tasks[k], size)
		}
	}
	s.order()
}

// inherit divides the state of a task among the subtasks that get its key groups.
func (b *bundle) inherit(t *task, size float64) {
	groups := max(t.vertex.MaxParallelism, b.width)
	had := core.KeyGroupsOf(t.subtask, groups, t.vertex.Parallelism)
	if b.state == nil {
		b.state = map[spot]float64{}
	}
	for from := had.From; from < had.To; {
		i := core.SubtaskOfKeyGroup(from, groups, b.width)
		to := min(had.To, core.KeyGroupsOf(i, groups, b.width).To)
		b.state[spot{i, t.slot.Slot.Resource}] += size * float64(to-from) / float64(had.To-had.From)
		from = to
	}
	b.weight += size
}

// keep chooses n of the furnished slots: equally many on each TaskManager or, with slots.Pack, on as few as possible.
// Where that leaves a choice, the subtasks with most state make it.
func (s *sharing) keep(held []slots.PoolSlot, n int, rule slots.Rule) (kept []slots.PoolSlot) {
	// A slot's rank is the round in which it is kept. The last round has more slots than are needed.
	rank := func(h *host, nth int) int {
		if rule == slots.Pack {
			return -len(h.seats)
		}
		return nth
	}
	var ranks []int
	for _, h := range s.hosts {
		for nth := range h.seats {
			ranks = append(ranks, rank(h, nth))
		}
	}
	slices.Sort(ranks)
	last, quota := ranks[n-1], map[*host]int{}
	grow := func(h *host, upTo int) (grown bool) {
		for n > 0 && quota[h] < len(h.seats) && rank(h, quota[h]) <= upTo {
			kept, grown = append(kept, held[h.seats[quota[h]].id]), true
			quota[h], n = quota[h]+1, n-1
		}
		return grown
	}
	for i := range s.seats {
		grow(s.seats[i].host, last-1)
	}
	s.rehearse(func(_ *bundle, h *host, has int) bool { return has < quota[h] || grow(h, last) })
	for i := range s.seats {
		grow(s.seats[i].host, last)
	}
	slices.SortStableFunc(kept, func(a, b slots.PoolSlot) int {
		return cmp.Compare(a.Slot.Resource, b.Slot.Resource)
	})
	return kept
}

// SubtasksPerSlot returns the average number of subtasks in a slot, or 0 once a staged job only commits.
func (x *ExecutionGraph) SubtasksPerSlot() float64 {
	if x.Committing() || len(x.slots) == 0 {
		return 0
	}
	return float64(len(x.tasks)) / float64(len(x.slots))
}

// share puts the tasks into shared slots. No task may have been deployed.
func (x *ExecutionGraph) share(slotOf [][]int) {
	for i := range x.slots {
		x.slots[i].tasks, x.slots[i].regions = nil, nil
	}
	for i := range x.regions {
		x.regions[i].slots, x.regions[i].missing = nil, 0
	}
	for i := range x.tasks {
		t := &x.tasks[i]
		t.slot = &x.slots[slotOf[t.vertex.index][t.subtask]]
		t.slot.tasks = append(t.slot.tasks, t)
	}
	for i := range x.slots {
		s := &x.slots[i]
		s.needed = len(s.tasks)
		for _, t := range s.tasks {
			// The search is cheap: a slot has at most one task per vertex of its slot sharing group.
			if r := t.region; !slices.Contains(s.regions, r) {
				s.regions, r.slots = append(s.regions, r), append(r.slots, s)
				if !s.held {
					r.missing++
				}
			}
		}
	}
}

// arrange shares the slots again before the first deployment, when their TaskManagers are known. It returns false if
// the deployment must wait for more slots. Only slots.Tasks holds up a region that has its own.
func (x *ExecutionGraph) arrange() bool {
	if x.arranged || len(x.ready) == 0 {
		return true
	}
	if slices.ContainsFunc(x.slots, func(s sharedSlot) bool { return !s.held }) {
		x.arranged = x.balance != slots.Tasks
		return x.arranged
	}
	on := make([]slots.PoolSlot, len(x.slots))
	for i := range on {
		on[i] = x.slots[i].PoolSlot
	}
	x.arranged = true
	x.share(newSharing(x.job, x.balance).furnish(x.job.ID, on).fill(0))
	return true
}

// reshare makes the shared slots those in which the chosen attempts run, however the last leader had placed them. If
// they do not all fit, the newest attempts and the fullest slots decide, and resolveSlot discards the others.
func (s takingOver) reshare() {
	x := s.x
	var running []*task
	count := map[core.AllocationID]int{}
	for i, c := range s.chosen {
		if c.holds() {
			running = append(running, &x.tasks[i])
			count[c.Slot.Alloc]++
		}
	}
	ending := func(c *candidate) int {
		if c.State == core.ExecutionCanceling {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(running, func(t, u *task) int {
		a, b := s.chosen[t.number()], s.chosen[u.number()]
		return cmp.Or(ending(a)-ending(b), b.generation().Compare(a.generation()),
			count[b.Slot.Alloc]-count[a.Slot.Alloc])
	})
	// The smallest bundles allow whatever an earlier leader has chosen.
	sharing := newSharing(x.job, slots.Tasks).furnish(x.job.ID, make([]slots.PoolSlot, len(x.slots)))
	seats, vacant := map[core.AllocationID]*seat{}, 0
	for _, t := range running {
		alloc := s.chosen[t.number()].Slot.Alloc
		seat := seats[alloc]
		if seat == nil {
			for vacant < len(x.slots)-1 && sharing.seats[vacant].group != nil {
				vacant++
			}
			if seat = &sharing.seats[t.slot.id]; seat.group != nil {
				seat = &sharing.seats[vacant]
			}
			if seat.group != nil {
				continue
			}
		}
		if sharing.pin(t.vertex.index, t.subtask, seat) {
			seats[alloc] = seat
		}
	}
	x.share(sharing.fill(0))
}
