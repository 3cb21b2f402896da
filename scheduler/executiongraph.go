package scheduler

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/slots"
)

// ExecutionGraph is one run of a job: its vertices, their subtasks with their current attempts, their shared slots and
// the job's status. It makes the scheduling decisions but performs no I/O. Each event method takes the current time and
// returns the effects to carry out, in order.
//
// It is not safe for concurrent use. An event costs at most O(vertices x parallelism), regardless of the edges.
type ExecutionGraph struct {
	job      *graph.JobGraph
	id       core.GraphID
	strategy graph.RestartStrategy
	restart  restarter
	failFast bool                  // Config.FailOnUserError
	full     bool                  // failover restarts all regions
	runs     map[core.GraphID]bool // earlier runs whose attempts were taken over

	checkpointed bool // the job has a completed or restored checkpoint

	state    jobState
	stamps   map[core.JobStatus]int64
	vertices []vertex
	tasks    []task // the subtasks of all vertices, in vertex order
	byVertex map[core.VertexID]int
	slots    []sharedSlot
	onTM     map[core.ResourceID]map[int]*sharedSlot // held slots
	balance  slots.Rule
	onDemand bool
	arranged bool // it is final which tasks share a slot
	regions  []region
	stages   *stages // nil unless the job runs in stages
	abort    abortion

	live         int // attempts that are deployed and have not ended
	finished     int // subtasks whose current attempt is FINISHED
	restoreLimit int // see Config.RestoreAtOnce
	starting     int // deployed subtasks that are still restoring their state
	restores     bool
	stopping     int // regions in regionStopping
	restarts     int
	failure      *FailureInfo
	history      history

	// These fields collect the results of the current event; see begin and end.
	now                time.Time
	out                []Effect
	failures           []failed
	loss               bool // slots or workers were lost, which explains all failures of this event
	concurrentRecorded bool // recordConcurrent has already run in this event
	ready              []*region
	wanted             []*sharedSlot
	unneeded           []int
	cancels            map[core.ResourceID][]core.ExecutionAttemptID
}

// failed is a failure in the current event. task is nil for a global failure.
type failed struct {
	task       *task
	info       FailureInfo
	blameless  bool // the job is not at fault, so the restart strategy is not consulted
	rpcFailure bool // the failure is specific to one TaskManager, such as a failed RPC
}

// Config configures an ExecutionGraph. Job must not be modified afterwards.
type Config struct {
	Job   *graph.JobGraph
	Graph core.GraphID
	// Restart and Failover are the cluster's defaults for a job that sets none. Their zero values mean
	// exponential-delay and "region".
	Restart  graph.RestartStrategy
	Failover string
	// FailOnUserError makes errors in user code or data fail the job; the restart strategy handles all other failures.
	FailOnUserError bool
	History         int // failures to keep, at least 1
	// RestoreAtOnce limits how many subtasks restore state concurrently, so that a large failover does not overload the
	// checkpoint storage. Further regions wait, and a region above the limit is restored alone. 0 means no limit.
	// Restores says that the first attempts also restore state.
	RestoreAtOnce int
	Restores      bool
	Ran           bool           // the job ran before, so a slot request that times out is retried
	Jitter        func() float64 // a number in [0, 1); nil: random
	// Inherits says that the job had an earlier ExecutionGraph, whose attempts may have left transactions.
	Inherits bool
	// Placement is what the earlier ExecutionGraph has decided for this one; see Place.
	Placement Placement
	Balance   slots.Rule // taskmanager.load-balance.mode
	OnDemand  bool       // idle TaskManagers are released, so a job that shrinks keeps as few as it can
	// Transactions names those in a TaskResult of a vertex, for the user of a job that could not end them.
	Transactions func(v *graph.JobVertex, prepared []byte) []string
}

// New makes the ExecutionGraph of a job, in state CREATED. It returns an error of kind Invalid or TooLarge for a job
// that can never run; see Check.
func New(cfg Config, now time.Time) (*ExecutionGraph, error) {
	job := cfg.Job
	if err := Check(job); err != nil {
		return nil, err
	}
	strategy := job.Config.Restart
	if job.RefillOf != (core.JobID{}) { // it has no checkpoint to resume from, and its failure ends the refill
		strategy = graph.RestartStrategy{Type: "none"}
	}
	if strategy.Type == "" {
		strategy = cfg.Restart
	}
	jitter := cfg.Jitter
	if jitter == nil {
		jitter = rand.Float64
	}
	restart, err := newRestarter(strategy, jitter)
	if err != nil {
		return nil, core.E("check job graph", core.Invalid, job.ID.String(), err)
	}
	failover := cmp.Or(job.Config.Failover, cfg.Failover, "region")
	if failover != "region" && failover != "full" {
		return nil, core.E("check job graph", core.Invalid, job.ID.String(),
			fmt.Errorf("unknown failover strategy %q, want region or full", clip.Name(failover)))
	}
	x := &ExecutionGraph{
		job:          job,
		id:           cfg.Graph,
		strategy:     strategy,
		restart:      restart,
		balance:      cfg.Balance,
		onDemand:     cfg.OnDemand,
		failFast:     cfg.FailOnUserError,
		full:         failover == "full",
		runs:         map[core.GraphID]bool{},
		stamps:       map[core.JobStatus]int64{core.JobInitializing: now.UnixMilli(), core.JobCreated: now.UnixMilli()},
		byVertex:     vertexIndex(job),
		onTM:         map[core.ResourceID]map[int]*sharedSlot{},
		history:      history{limit: max(cfg.History, 1)},
		restoreLimit: cfg.RestoreAtOnce,
		restores:     cfg.Restores,
		abort:        abortion{names: cfg.Transactions},
		cancels:      map[core.ResourceID][]core.ExecutionAttemptID{},
	}
	x.state = created{x}
	x.build(now, cfg.Ran, cfg.Placement)
	for i := range x.vertices {
		x.vertices[i].wrote = cfg.Inherits
	}
	if job.Config.Staged() {
		x.buildStages()
	}
	return x, nil
}

// Continues carries over the start time, the restart count, the attempts and the exception history from an earlier
// ExecutionGraph of the same job. Call it before Start.
func (x *ExecutionGraph) Continues(past *ArchivedJob) {
	x.stamps[core.JobInitializing] = past.Start
	x.restarts = past.Restarts
	x.inheritAttempts(past)
	x.history.truncated = past.Truncated
	x.history.entries = nil
	for _, e := range past.Exceptions {
		e.Concurrent = slices.Clone(e.Concurrent)
		x.history.entries = append(x.history.entries, e)
	}
	if len(x.history.entries) > x.history.limit {
		x.history.entries, x.history.truncated = x.history.entries[:x.history.limit], true
	}
}

// SlotsOf is how many slots a job needs: in each slot sharing group as many as its widest vertex has subtasks.
// A staged job can use as many, and needs only those of its widest region.
func SlotsOf(job *graph.JobGraph) int {
	groups := map[string]int{}
	for _, v := range job.Vertices {
		groups[v.SlotSharingGroup] = max(groups[v.SlotSharingGroup], v.Parallelism)
	}
	n := 0
	for _, p := range groups {
		n += p
	}
	return max(n, 1)
}

func (x *ExecutionGraph) build(now time.Time, ran bool, p Placement) {
	first := make([]int, len(x.job.Vertices))
	total := 0
	for i := range x.job.Vertices {
		first[i] = total
		total += x.job.Vertices[i].Parallelism
	}
	regionOf, n := regionsOf(x.job, first, total)
	switch {
	case x.job.Config.Staged():
		p, x.arranged = stagedSlots(x.job, first, regionOf), true
	case p.SlotOf != nil:
		x.arranged = true
	default:
		p.Slots = make([]slots.PoolSlot, SlotsOf(x.job))
		p.SlotOf = newSharing(x.job, x.balance).furnish(x.job.ID, p.Slots).fill(0)
		x.arranged = total == len(p.Slots)*len(x.job.Vertices) // All slots are alike.
	}
	x.slots = make([]sharedSlot, len(p.Slots))
	for i, s := range p.Slots {
		x.slots[i] = sharedSlot{id: i, PoolSlot: s}
	}
	x.regions = make([]region, n)
	for i := range x.regions {
		x.regions[i].id, x.regions[i].ran = i, ran
	}
	x.tasks = make([]task, total)
	x.vertices = make([]vertex, len(x.job.Vertices))
	for i := range x.job.Vertices {
		v := &x.vertices[i]
		v.index, v.first, v.JobVertex = i, first[i], &x.job.Vertices[i]
		v.tasks = x.tasks[first[i] : first[i]+v.Parallelism]
		for s := range v.tasks {
			t := &v.tasks[s]
			t.vertex, t.subtask = v, s
			t.region = &x.regions[regionOf[first[i]+s]]
			t.region.tasks = append(t.region.tasks, t)
			t.current.graph = x.id
			t.current.enter(core.ExecutionCreated, now)
		}
	}
	x.share(p.SlotOf)
}

// Graph returns the ID of this run, which is part of the ID of every attempt that it deploys. Attempts that were taken
// over keep the ID of the run that deployed them.
func (x *ExecutionGraph) Graph() core.GraphID { return x.id }

// Restarts is how often subtasks of the job were started again after a failure.
func (x *ExecutionGraph) Restarts() int { return x.restarts }

// Idle reports whether no task is deployed.
func (x *ExecutionGraph) Idle() bool { return x.live == 0 }

// Status is the state of the job.
func (x *ExecutionGraph) Status() core.JobStatus { return x.state.status() }

// begin starts an event. The matching call of end turns the changes that the event collected into effects.
func (x *ExecutionGraph) begin(now time.Time) {
	if now.After(x.now) {
		x.now = now // time in a job never runs backwards
	}
}

func (x *ExecutionGraph) end() []Effect {
	x.failLostProducers()
	if len(x.failures) > 0 && !x.TakingOver() {
		failures := x.failures
		x.failures = nil
		x.state.failed(failures)
	} else if x.loss {
		x.skipDelay()
	}
	x.loss, x.concurrentRecorded = false, false
	x.state.proceed()
	x.limitCommit()
	x.advance()
	if !x.state.schedules() {
		x.ready, x.wanted = nil, nil
	}
	x.flushCancels()
	x.flushReturns()
	x.request()
	if x.arrange() {
		x.deploy(x.admit())
	}
	out := x.out
	x.out = nil
	return out
}
