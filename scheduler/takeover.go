package scheduler

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/slots"
)

// Generation identifies an attempt of a subtask by its run and its number. The subtasks of a region share one.
type Generation struct {
	Graph   core.GraphID
	Attempt int
}

// Compare orders the generations of one subtask, older ones first. It requires IDs from core.NewGraphIDOf.
func (g Generation) Compare(other Generation) int {
	return cmp.Or(bytes.Compare(g.Graph[:], other.Graph[:]), cmp.Compare(g.Attempt, other.Attempt))
}

// Known is the stored information about a job that ran before. A takeover combines it with the TaskManagers' reports.
type Known struct {
	Submitted time.Time // zero: now
	// Attempts lists, by subtask, the attempts that took part in the latest completed checkpoint. Older attempts are
	// not taken over, because their successors' output is committed. Nothing is known about a vertex that is absent.
	Attempts map[core.VertexID][]Generation
	// Run is the run that completed that checkpoint, or zero if unknown. From earlier runs only the listed Attempts
	// continue: any other attempt restored an older checkpoint, even if its number is higher.
	Run core.GraphID
	// Restarts is the restart count and Exceptions the latest failures. Failing is set if the job was FAILING.
	Restarts   int
	Exceptions []ExceptionEntry // newest first
	Failing    *FailureInfo
	// Finished lists the subtasks that had finished before that checkpoint, which need not be reported. It is ignored
	// for a vertex whose parallelism differs from that in Attempts, as after a rescale.
	Finished map[core.VertexID][]int
	// Commits is the last StoreCommit of a staged job, or nil if there was none.
	Commits Commits
}

// ReportedAttempt is a running or ended attempt on a TaskManager. Slot is zero if its slot is being released.
type ReportedAttempt struct {
	TaskUpdate
	Slot slots.PoolSlot
	Host string
	// DataAddress is that of the job's worker on its TaskManager, "" if there is none.
	DataAddress string
}

// TakeOver replaces Start for a job that ran before and whose subtasks may still be running. The caller then passes the
// TaskManagers' attempts to Reported, and finally calls TakeOverEnds.
func (x *ExecutionGraph) TakeOver(now time.Time, known Known) []Effect {
	x.begin(now)
	if _, ok := x.state.(created); !ok {
		return x.end()
	}
	if !known.Submitted.IsZero() {
		x.stamps[core.JobInitializing] = known.Submitted.UnixMilli()
	}
	x.restarts, x.history.entries = known.Restarts, known.Exceptions
	x.history.truncated = known.Restarts > len(known.Exceptions) // only the latest exceptions are stored
	x.enter(takingOver{x, &takeOver{
		known: known, finishedEarlier: make([]bool, len(x.tasks)), reports: map[core.ResourceID][]ReportedAttempt{}, chosen: make([]*candidate, len(x.tasks)),
		newest: map[*region]Generation{},
	}}, nil)
	s := x.state.(takingOver)
	for v, subtasks := range known.Finished {
		for _, n := range subtasks {
			if i, ok := x.index(v, n); ok && len(known.Attempts[v]) == len(x.tasks[i].vertex.tasks) {
				s.finishedEarlier[i] = true
			}
		}
	}
	return x.end()
}

// TakingOver reports whether the job is between TakeOver and TakeOverEnds.
func (x *ExecutionGraph) TakingOver() bool {
	_, ok := x.state.(takingOver)
	return ok
}

// Reported records all attempts of a TaskManager during a takeover, and replaces its earlier report. A nil slice means
// that the TaskManager is gone.
func (x *ExecutionGraph) Reported(from core.ResourceID, attempts []ReportedAttempt) {
	if s, ok := x.state.(takingOver); ok {
		if attempts == nil {
			delete(s.reports, from)
		} else {
			s.reports[from] = attempts
		}
	}
}

// AllReported reports whether every subtask is accounted for, so that the takeover need not wait any longer.
func (x *ExecutionGraph) AllReported() bool {
	s, ok := x.state.(takingOver)
	if !ok {
		return false
	}
	n := 0
	for _, attempts := range s.reports {
		n += len(attempts)
	}
	for _, over := range s.finishedEarlier {
		if over {
			n++
		}
	}
	if n < len(x.tasks) {
		return false
	}
	s.choose()
	for i := range x.tasks {
		if s.chosen[i] == nil && !s.finished(&x.tasks[i]) {
			return false
		}
	}
	return true
}

// TakeOverEnds completes the takeover. A region continues if all its subtasks are running or finished in the same
// generation. Any other region restarts as after the loss of a TaskManager. If nothing was reported, the whole job
// starts from its latest checkpoint.
func (x *ExecutionGraph) TakeOverEnds(now time.Time) []Effect {
	x.begin(now)
	if s, ok := x.state.(takingOver); ok {
		s.end()
	}
	return x.end()
}

// Has reports whether an attempt is the current one of its subtask, even if it has ended.
func (x *ExecutionGraph) Has(id core.ExecutionAttemptID) bool { return x.attempt(id) != nil }

// Knows reports whether an attempt belongs to this run or to a run whose attempts were taken over. It returns false for
// an attempt that has the current attempt's number but comes from another run.
func (x *ExecutionGraph) Knows(id core.ExecutionAttemptID) bool {
	i, ok := x.index(id.Vertex, id.Subtask)
	if !ok || id.Graph != x.id && !x.runs[id.Graph] {
		return false
	}
	e := &x.tasks[i].current
	return e.attempt != id.Attempt || e.graph == id.Graph
}

// AttemptOf is the id of an attempt of this run, or of one that it took over.
func (x *ExecutionGraph) AttemptOf(vertex, subtask, attempt int) core.ExecutionAttemptID {
	id := core.ExecutionAttemptID{Graph: x.id, Vertex: x.vertices[vertex].ID, Subtask: subtask, Attempt: attempt}
	if t := x.current(vertex, subtask, attempt); t != nil {
		id.Graph = t.current.graph
	}
	return id
}

// Generations returns the current attempt of each subtask, by vertex; see Known.
func (x *ExecutionGraph) Generations() map[core.VertexID][]Generation {
	out := make(map[core.VertexID][]Generation, len(x.vertices))
	for i := range x.vertices {
		v := &x.vertices[i]
		of := make([]Generation, len(v.tasks))
		for s := range v.tasks {
			of[s] = v.tasks[s].current.generation()
		}
		out[v.ID] = of
	}
	return out
}

func (e *execution) generation() Generation { return Generation{e.graph, e.attempt} }

// index returns the position of a subtask in x.tasks.
func (x *ExecutionGraph) index(v core.VertexID, subtask int) (int, bool) {
	i, ok := x.byVertex[v]
	if !ok || subtask < 0 || subtask >= len(x.vertices[i].tasks) {
		return 0, false
	}
	return x.vertices[i].first + subtask, true
}

// number returns the position of t in ExecutionGraph.tasks.
func (t *task) number() int { return t.vertex.first + t.subtask }

// takeOver holds the information that is collected during a takeover.
type takeOver struct {
	known           Known
	finishedEarlier []bool // by task: finished before the latest checkpoint
	reports         map[core.ResourceID][]ReportedAttempt
	late            []lateStates
	canceled        bool // Cancel was called during the takeover

	chosen []*candidate // by task: the attempt that choose selected, or nil
	newest map[*region]Generation
	strays []stray // running attempts that must be canceled
}

// candidate is a reported attempt.
type candidate struct {
	*ReportedAttempt
	from core.ResourceID
}

type stray struct {
	on core.ResourceID
	id core.ExecutionAttemptID
}

// lateStates are task updates that arrived during the takeover. They are applied when it ends.
type lateStates struct {
	from    core.ResourceID
	updates []TaskUpdate
}

func (c *candidate) generation() Generation { return Generation{c.Attempt.Graph, c.Attempt.Attempt} }

// live reports whether the attempt has not ended yet.
func (c *candidate) live() bool { return !c.State.Terminal() }

// holds reports whether the attempt is live and occupies a slot. c may be nil.
func (c *candidate) holds() bool {
	return c != nil && c.live() && c.Slot.Alloc != (core.AllocationID{})
}

// takingOver is the RECONCILING state, in which the job waits for TaskManagers to report their attempts.
type takingOver struct {
	x *ExecutionGraph
	*takeOver
}

func (takingOver) status() core.JobStatus { return core.JobReconciling }
func (takingOver) schedules() bool        { return false }
func (takingOver) start()                 {}
func (s takingOver) cancel()              { s.canceled = true }
func (takingOver) failed([]failed)        {} // failures stay queued until the takeover ends
func (takingOver) proceed()               {}

func (s takingOver) queueUpdates(from core.ResourceID, updates []TaskUpdate) {
	s.late = append(s.late, lateStates{from, updates})
}

// choose selects the attempt that each subtask continues with. In each region it takes the newest reported generation
// that is not outdated.
func (s takingOver) choose() {
	x := s.x
	clear(s.chosen)
	s.strays = nil
	all := make([][]candidate, len(x.tasks))
	clear(s.newest)
	for _, from := range slices.Sorted(maps.Keys(s.reports)) {
		for n := range s.reports[from] {
			c := candidate{&s.reports[from][n], from}
			i, ok := x.index(c.Attempt.Vertex, c.Attempt.Subtask)
			if !ok || s.outdated(c) {
				s.stray(c)
				continue
			}
			all[i] = append(all[i], c)
			r := x.tasks[i].region
			if g, some := s.newest[r]; !some || g.Compare(c.generation()) < 0 {
				s.newest[r] = c.generation()
			}
		}
	}
	for i := range all {
		for n := range all[i] {
			c := all[i][n]
			if s.chosen[i] != nil || c.generation() != s.newest[x.tasks[i].region] {
				s.stray(c)
				continue
			}
			s.chosen[i] = &c
		}
	}
	if x.stages == nil {
		s.reshare()
	}
	serves := map[core.AllocationID]*sharedSlot{}
	for i := range x.slots {
		s.resolveSlot(&x.slots[i], serves)
	}
}

// outdated reports whether an attempt is superseded by the latest checkpoint. That can also hold for an attempt that is
// newer than the checkpoint's participants: one JobMaster lost contact with them and deployed replacements, and a later
// JobMaster, unaware of that, completed the checkpoint with the originals.
func (s takingOver) outdated(c candidate) bool {
	of, g := s.known.Attempts[c.Attempt.Vertex], c.generation()
	if c.Attempt.Subtask >= len(of) || g == of[c.Attempt.Subtask] {
		return false
	}
	return g.Compare(of[c.Attempt.Subtask]) < 0 || bytes.Compare(g.Graph[:], s.known.Run[:]) < 0
}

// finished reports whether an unreported task counts as finished because of the latest checkpoint. It does not if its
// region has restarted since: the new attempt may not have sent its end of input downstream yet.
func (s takingOver) finished(t *task) bool {
	g, some := s.newest[t.region]
	of := s.known.Attempts[t.vertex.ID]
	return s.finishedEarlier[t.number()] && (!some || t.subtask < len(of) && of[t.subtask] == g)
}

func (s takingOver) stray(c candidate) {
	if c.live() {
		s.strays = append(s.strays, stray{c.from, c.Attempt})
	}
}

// resolveSlot keeps only those chosen attempts of a shared slot that run in the same physical slot as the newest one.
// It also ensures that no two shared slots claim the same physical slot.
func (s takingOver) resolveSlot(shared *sharedSlot, serves map[core.AllocationID]*sharedSlot) {
	best := s.newestIn(shared)
	if best == nil {
		return
	}
	alloc := best.Slot.Alloc
	s.discard(shared, func(c *candidate) bool { return c.Slot.Alloc != alloc })
	other := serves[alloc]
	if other == nil {
		serves[alloc] = shared
		return
	}
	// The slot was reassigned while its previous attempts were still being canceled.
	loser := shared
	if theirs := s.newestIn(other); theirs.State == core.ExecutionCanceling && best.State != core.ExecutionCanceling {
		serves[alloc], loser = shared, other
	}
	s.discard(loser, func(*candidate) bool { return true })
}

// newestIn returns the newest chosen attempt that runs in a shared slot, or nil if there is none.
func (s takingOver) newestIn(shared *sharedSlot) (best *candidate) {
	for _, t := range shared.tasks {
		if c := s.chosen[t.number()]; c.holds() && (best == nil || best.generation().Compare(c.generation()) < 0) {
			best = c
		}
	}
	return best
}

// discard turns the matching chosen attempts of a shared slot into strays, which will be canceled.
func (s takingOver) discard(shared *sharedSlot, which func(*candidate) bool) {
	for _, t := range shared.tasks {
		if c := s.chosen[t.number()]; c.holds() && which(c) {
			s.stray(*c)
			s.chosen[t.number()] = nil
		}
	}
}

// waiting describes what the takeover is still waiting for.
func (s takingOver) waiting() string {
	s.choose()
	missing := 0
	for i := range s.x.tasks {
		if s.chosen[i] == nil && !s.finished(&s.x.tasks[i]) {
			missing++
		}
	}
	if missing == 0 {
		return "its latest checkpoint, to resume from"
	}
	return fmt.Sprintf("the TaskManagers of %d of %d subtasks, to take them over", missing, len(s.x.tasks))
}

// end makes the chosen attempts the current ones.
func (s takingOver) end() {
	x := s.x
	s.choose()
	x.enter(running{x}, nil)
	for _, t := range s.strays {
		x.cancelOn(t.on, t.id)
	}
	switch reported := slices.ContainsFunc(s.chosen, func(c *candidate) bool { return c != nil }); {
	case x.stages != nil:
		s.keepFinished()
	case !reported && !s.canceled && s.known.Failing == nil && len(x.failures) == 0:
		s.startAll()
		return
	default:
		x.arranged = true
		for i := range x.regions {
			s.install(&x.regions[i])
		}
		s.adoptSlots()
	}
	switch {
	case s.canceled && x.Committing() && s.known.Failing == nil:
		x.cancelOrCommit()
	case s.canceled:
		x.failures = nil
		x.toCancelling()
	case s.known.Failing != nil:
		x.failures = nil
		x.toFailing([]failed{{info: *s.known.Failing}})
	}
	for _, l := range s.late {
		for i := range l.updates {
			x.update(l.from, &l.updates[i])
		}
	}
}

// startAll schedules all regions when no attempt was reported. If the job has a checkpoint, this counts as a restart
// and appears in the exception history.
func (s takingOver) startAll() {
	x := s.x
	if len(s.known.Attempts) > 0 {
		entry := x.entry(nil, FailureOf(core.E("take over job", core.Lost, "", errNoTasksReported), x.now))
		x.restarts++
		x.history.add(entry)
		x.out = append(x.out, FailureRecorded{entry, len(x.tasks), x.now})
	}
	regions := make([]*region, len(x.regions))
	for i := range x.regions {
		regions[i] = &x.regions[i]
		attempt := 0 // shared by the whole region, even if its vertices were rescaled
		for _, t := range x.regions[i].tasks {
			if of := s.known.Attempts[t.vertex.ID]; t.subtask < len(of) {
				attempt = max(attempt, of[t.subtask].Attempt+1)
			}
		}
		for _, t := range x.regions[i].tasks {
			t.current.attempt = attempt
		}
	}
	x.schedule(regions)
}

var (
	errNoTasksReported = errors.New("no TaskManager reported its tasks to the JobMaster that took it over; all start from the latest checkpoint")
	errNotReported     = errors.New("its TaskManager did not report to the JobMaster that took the job over")
	errWasEnding       = errors.New("the JobMaster before was ending it, to restart it")
)

// install makes the chosen attempts of a region current. A missing or canceling attempt counts as lost.
func (s takingOver) install(r *region) {
	x := s.x
	r.phase, r.ran = regionDeployed, true
	var of Generation
	for _, t := range r.tasks {
		if c := s.chosen[t.number()]; c != nil {
			of = c.generation()
		} else if g := s.known.Attempts[t.vertex.ID]; t.subtask < len(g) && of.Compare(g[t.subtask]) < 0 {
			of = g[t.subtask]
		}
	}
	for _, t := range r.tasks {
		c, e := s.chosen[t.number()], &t.current
		e.graph, e.attempt = of.Graph, of.Attempt
		switch {
		case c == nil && s.finished(t), c != nil && c.State == core.ExecutionFinished:
			if c != nil {
				s.describe(e, c)
			}
			e.enter(core.ExecutionFinished, x.now)
			x.finished++
			t.slot.needed--
		case c != nil && c.live() && c.State >= core.ExecutionDeploying:
			s.describe(e, c)
			e.arrived = true
			e.enter(c.State, x.now)
			r.live++
			x.live++
			if c.State == core.ExecutionDeploying || c.State == core.ExecutionInitializing {
				r.starting++
				x.starting++
			}
			if c.State == core.ExecutionCanceling {
				s.lost(t, errWasEnding)
			}
		default:
			s.lost(t, errNotReported)
			e.enter(core.ExecutionFailed, x.now)
		}
	}
}

func (s takingOver) describe(e *execution, c *candidate) {
	s.x.runs[e.graph] = true
	e.resource, e.host, e.alloc = c.from, c.Host, c.Slot.Alloc
	e.accumulators = c.Accumulators
	if c.HasIO {
		e.io = c.IO
	}
}

// lost records a failure for a task that cannot be taken over.
func (s takingOver) lost(t *task, why error) {
	cause := FailureOf(core.E("take over task", core.Lost, t.name(), why), s.x.now)
	t.current.failure = &cause
	s.x.loss = true
	s.x.failures = append(s.x.failures, failed{task: t, info: cause})
}

// adoptSlots assigns to each shared slot the physical slot in which its chosen attempts run.
func (s takingOver) adoptSlots() {
	x := s.x
	var adopted []Assigned
	for i := range x.slots {
		shared := &x.slots[i]
		for _, t := range shared.tasks {
			c := s.chosen[t.number()]
			if shared.held || !c.holds() || !t.current.deployed() {
				continue
			}
			shared.PoolSlot, shared.host, shared.held = c.Slot, c.Host, true
			if x.onTM[c.from] == nil {
				x.onTM[c.from] = map[int]*sharedSlot{}
			}
			x.onTM[c.from][shared.id] = shared
			for _, r := range shared.regions {
				r.missing--
			}
			adopted = append(adopted, Assigned{shared.id, c.Slot, c.Host})
		}
	}
	if len(adopted) > 0 {
		x.out = append(x.out, AdoptSlots{adopted})
	}
}
