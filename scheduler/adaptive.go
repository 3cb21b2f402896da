package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/slots"
)

// Adaptivity holds the settings of the adaptive scheduler for one job. The zero value keeps the job's parallelism.
type Adaptivity struct {
	Enabled, Reactive bool
	// A job that cannot run waits so long for more slots than its lower bound.
	AtStart, AfterLoss time.Duration
	Stabilization      time.Duration // a running job waits so long for the rest of its upper bound
	Cooldown           time.Duration // and it runs so long before it grows
}

// Condition is what a JobMaster tells about its job. The zero value means that the job must be left alone, because it
// has not begun or is ending.
type Condition struct {
	Live   bool
	Steady bool // all tasks run
	Idle   bool // none is deployed
	Ran    bool // they have done so before
	Enough int  // the slots with which it could run; 0 if it waits for none

	Crashes  int       // the failures of this graph that no loss or fault of a machine or connection explains
	LastTry  bool      // the next failure would end the job
	Stranded time.Time // when it last failed on a blocked TaskManager, and the others had no room for it
	Declines bool      // a task has failed to take a checkpoint, and none has completed since
}

// Claim is a job as the Adapter sees it.
type Claim struct {
	Job core.JobID
	Adaptivity
	Condition
	Bounds  Bounds // of the graph that it moves to, if it does
	Has     int    // the slots of its graph
	Movable bool   // it can resume elsewhere from a checkpoint
	Move    *Moving
	// RollsOut says that a rollout waits for the job to leave the outdated TaskManagers.
	RollsOut bool
	// AwaitsRefill says that a refill is about to begin, which needs the free slots.
	AwaitsRefill bool

	tooFew int // it has just failed with so many slots
}

// Moving describes a move that is under way.
type Moving struct {
	Slots   int  // of the next graph
	Leaves  bool // it does without the slots of draining or outdated TaskManagers
	Own     bool // the Adapter has asked for it
	Planned bool // it needs a checkpoint of the running tasks
	Certain bool // it cannot be given up
}

// Action is what the owner of an Adapter must do with a job.
type Action uint8

// The actions.
const (
	Stay      Action = iota
	Move             // switch to Decision.Slots at a new checkpoint
	Recover          // switch to Decision.Slots as a failover would, from the latest checkpoint
	Supersede        // give up the move that is under way
)

// Decision is the decision about one job.
type Decision struct {
	Action Action
	Slots  int
	Reason string // for the action, or for a wait; "" if the job is where it should be
	// StandsBack says that the job must neither hold nor request slots, because it cannot get enough of them.
	StandsBack bool
	RollsOut   bool // the action is that for Claim.RollsOut
	// Room is how many slots the job could have at once, and Spare how many more other jobs would give up for it.
	Room, Spare int
}

// Decisions are the decisions about all jobs.
type Decisions struct {
	Jobs []Decision // in the order of the claims
	Wish int        // see slots.Manager.Wish
	Next time.Time  // when to decide again although nothing has changed; zero: never
}

const (
	// yieldPatience is how long a new job that could start waits for slots that other jobs are giving up for it.
	yieldPatience = 3 * time.Second
	// unsteadyPatience is how long a job that must give up slots may be unable to take a checkpoint for that.
	unsteadyPatience = 5 * time.Second
	// declinedMoves is how often a drain may fail while checkpoints do, before the job leaves without one.
	declinedMoves = 3
	// restorePatience is how long the tasks of a job that could grow may take to run.
	restorePatience = 30 * time.Second
	// flapMemory is how long a job must keep its slots until earlier losses no longer delay its growth. It also limits
	// that delay, and the pause after failed moves.
	flapMemory = 10 * time.Minute

	clockTime = "15:04:05 MST"
)

// Adapter decides when jobs shrink, grow and leave draining TaskManagers. It is pure: the slots of the cluster, the
// jobs and the time go in, and decisions come out. A decision takes time linear in the size of the jobs.
type Adapter struct{ jobs map[core.JobID]*adaptation }

// adaptation is what the Adapter remembers of a job. A zero time means that the condition does not hold.
type adaptation struct {
	sizing

	steady, unsteady time.Time
	sufficient       time.Time // it cannot run, but its lower bound is met
	offered          time.Time // it could grow
	drained          time.Time // it has slots on a draining TaskManager
	grown, lost      time.Time // the last time
	standsBack       bool
	left             bool // it has moved, and only waits for its old workers to free the draining slots
	flaps            int  // losses that followed a growth

	action   Action // the latest, other than Stay and Supersede
	failures int    // of that action, in a row
	failure  error
	retryAt  time.Time
}

// round is the state of one call of Decide.
type round struct {
	Decisions
	now     time.Time
	cluster slots.Inventory
	free    int  // slots that no move counts on
	urgent  bool // a job cannot run or leave until others give up slots

	relocating bool // see relocates
}

// Decide returns what to do now. The claims are in the order of submission.
func (a *Adapter) Decide(now time.Time, cluster slots.Inventory, claims []Claim) Decisions {
	d := round{now: now, cluster: cluster, free: cluster.Free, relocating: slices.ContainsFunc(claims, relocates)}
	demands, surplus := make([]slots.Demand, len(claims)), 0
	// Without adaptive jobs, the ResourceManager's order of arrival decides alone, and waiting jobs collect slots.
	shared := len(claims) > 1 && !cluster.OnDemand &&
		slices.ContainsFunc(claims, func(c Claim) bool { return c.Enabled })
	waits := make([]bool, len(claims))
	known := make(map[core.JobID]*adaptation, len(claims))
	for i := range claims {
		c, h := &claims[i], cluster.Jobs[claims[i].Job]
		j := a.jobs[c.Job]
		if j == nil {
			j = new(adaptation)
		}
		known[c.Job], c.tooFew = j, d.review(c, j)
		if j.standsBack {
			h.Needed = c.Enough
		}
		demands[i] = c.demand(h)
		waits[i] = shared && c.Movable && c.Move == nil && c.Idle && c.Enough > 0 &&
			h.Held+h.Leaving < demands[i].Least && !c.fitsLastResort(cluster, demands[i])
		if waits[i] {
			demands[i].Held = 0
		}
		surplus += c.surplus(demands[i])
		if c.Move != nil {
			d.free = max(0, d.free-max(0, c.Move.Slots-h.Held))
		}
		if c.Live || c.Move != nil {
			d.Wish += max(0, demands[i].Most-max(h.Held, h.Needed-h.Leaving))
		}
	}
	shares := slots.Shares(cluster.Slots, demands)
	for i, demand := range demands {
		d.urgent = d.urgent || demand.Held < demand.Least && demand.Least <= shares[i]
	}
	for i := range claims {
		c, j := &claims[i], known[claims[i].Job]
		v := d.decide(c, j, shares[i])
		j.standsBack = waits[i] && shares[i] < demands[i].Least
		if j.standsBack {
			v = Decision{StandsBack: true, Reason: fmt.Sprintf("the cluster cannot give it the %s that it needs, so "+
				"it leaves the free ones to other jobs", countSlots(demands[i].Least))}
		}
		v.Room, v.Spare = cluster.Jobs[c.Job].Held+cluster.Free, surplus-c.surplus(demands[i])
		d.Jobs = append(d.Jobs, v)
	}
	a.jobs = known
	return d.Decisions
}

// Moved takes the outcome of a Move or Recover that was not superseded.
func (a *Adapter) Moved(now time.Time, job core.JobID, failure error) {
	j := a.jobs[job]
	switch {
	case j == nil:
	case failure == nil:
		j.failures, j.failure, j.left = 0, nil, true
		j.steady = time.Time{} // The cooldown begins again, even if no decision fell into the move.
	default:
		j.failure, j.retryAt = failure, now.Add(retry.Delay(time.Second, flapMemory, j.failures))
		j.failures++
		if j.shrinkTo > 0 && j.crashes > 0 {
			j.reject(now, j.shrinkTo)
		}
		j.crashes = 0 // They say nothing about the graph to which the job returns.
	}
}

func (c *Claim) demand(h slots.Holding) slots.Demand {
	d := slots.Demand{Held: h.Held, Most: max(h.Held, h.Needed-h.Leaving)}
	switch {
	case c.Enabled && (c.Live || c.Move != nil):
		d.Least, d.Most = c.Bounds.Slots()
		d.Least = max(d.Least, c.tooFew+1)
	case !c.Movable && c.Enough > 0: // a batch job runs its stages with fewer slots than it can use
		d.Least = min(d.Most, max(h.Held, c.Enough))
	case c.Movable && h.Leaving > 0:
		d.Most = max(d.Most, c.Has)
		d.Least = d.Most
	default:
		d.Least = d.Most
	}
	return d
}

// fitsLastResort reports whether the free slots of blocked TaskManagers would let the job run.
func (c *Claim) fitsLastResort(cluster slots.Inventory, d slots.Demand) bool {
	h := cluster.Jobs[c.Job]
	return cluster.LastResort > 0 && h.Held+h.Leaving+cluster.Free+cluster.LastResort >= d.Least
}

// surplus is the number of slots that the job would give up for one that cannot run.
func (c *Claim) surplus(d slots.Demand) int {
	if !c.Enabled {
		return 0
	}
	return max(0, d.Held-d.Least)
}

// fit returns how many of n slots the job would use, or 0 if they are too few.
func (c *Claim) fit(n int) int {
	least, _ := c.Bounds.Slots()
	switch {
	case c.Enabled && n >= least && c.Bounds.Usable(n) > c.tooFew:
		return c.Bounds.Usable(n)
	case !c.Enabled && n >= c.Has:
		return c.Has
	}
	return 0
}

func (d *round) decide(c *Claim, j *adaptation, share int) Decision {
	h := d.cluster.Jobs[c.Job]
	// Only together do the JobMaster and the ResourceManager know that slots are gone. The first lacks them in each
	// hand-over, and the second until the TaskManagers have registered with a new leader.
	complete := h.Needed <= h.Held+h.Leaving
	short := c.Enough > 0 && !complete
	idle := c.Move == nil && c.Live
	slotsNow := 0
	if idle && c.Movable {
		slotsNow = c.fit(min(share, h.Held+d.free))
	}
	if c.Steady {
		slotsNow = min(slotsNow, d.growthLimit(c, h))
	}
	since(&j.steady, d.now, idle && c.Steady)
	since(&j.unsteady, d.now, idle && !c.Steady)
	since(&j.drained, d.now, h.Leaving > 0)
	j.left = j.left && h.Leaving > 0 && h.Held >= c.Has
	since(&j.offered, d.now, slotsNow > c.Has)
	if !short {
		j.sufficient = time.Time{}
	}
	switch {
	case c.Move != nil:
		return d.follow(c, h, short)
	case d.leavesOutdated(c, h) > 0:
		return d.rollOut(c, j, d.leavesOutdated(c, h))
	case !c.Live || !c.Movable:
		return Decision{}
	case c.Has <= c.tooFew && c.Has < j.earlier:
		return d.enlarge(c, j, slotsNow)
	case short && c.Enabled:
		return d.recover(c, j, share, slotsNow)
	case !complete || h.Needed == 0 || j.left:
		return Decision{}
	case h.Leaving > 0 && h.Leaving == h.Blocked:
		return d.leaveBlocked(c, j, slotsNow)
	case h.Leaving > 0:
		return d.leave(c, j, slotsNow)
	case slotsNow > c.Has && c.AwaitsRefill:
		return Decision{Reason: "it leaves the free slots to its refill"}
	case slotsNow > c.Has:
		return d.grow(c, j, slotsNow)
	case c.fit(share) > 0 && c.fit(share) < c.Has:
		return d.yield(c, j, c.fit(share))
	}
	if _, most := c.Bounds.Slots(); c.Enabled && !c.Reactive && c.Has < most {
		return Decision{Reason: fmt.Sprintf("it runs with %d of the %d slots that it can use", c.Has, most)}
	}
	return Decision{}
}

// since keeps the time from which a condition has held.
func since(t *time.Time, now time.Time, holds bool) {
	switch {
	case !holds:
		*t = time.Time{}
	case t.IsZero():
		*t = now
	}
}

// follow gives up a move that would wait for slots or a checkpoint in vain.
func (d *round) follow(c *Claim, h slots.Holding, short bool) Decision {
	m, there := c.Move, h.Held+d.cluster.Free
	if !m.Leaves {
		there += h.Leaving
	}
	switch {
	case m.Certain || !m.Own && !c.Enabled:
	case short && (m.Planned || m.Slots > there):
		return Decision{Action: Supersede, Reason: "the job lost slots meanwhile"}
	case m.Own && m.Slots > there:
		return Decision{Action: Supersede, Reason: "the slots for it are no longer free"}
	}
	return Decision{}
}

// recover decides for a job that lacks slots for its graph.
func (d *round) recover(c *Claim, j *adaptation, share, n int) Decision {
	h := d.cluster.Jobs[c.Job]
	v := Decision{Action: Recover, Slots: n}
	if n == 0 { // draining TaskManagers are better than none
		v.Slots = c.fit(min(share, h.Held+d.free) + h.Leaving)
	}
	since(&j.sufficient, d.now, v.Slots > 0)
	if v.Slots == 0 && c.tooFew > 0 {
		return Decision{Reason: j.sizePause()}
	}
	if v.Slots == 0 {
		least, _ := c.Bounds.Slots()
		return Decision{Reason: fmt.Sprintf("its lower bound needs %s, and there are %d for it",
			countSlots(least), h.Held+h.Leaving+d.free)}
	}
	if v.Slots >= c.Has { // the ResourceManager is about to hand them out
		return Decision{}
	}
	wait := c.AtStart
	v.Reason = fmt.Sprintf("it starts with %d of the %d slots that it can use", v.Slots, c.Has)
	if c.Ran {
		wait, v.Reason = c.AfterLoss, fmt.Sprintf("it lost slots, and goes on with %d of %d", v.Slots, c.Has)
	}
	if !c.Ran && c.fit(share) > v.Slots {
		wait = max(wait, yieldPatience)
	}
	v = d.act(c, j, v, j.sufficient.Add(wait))
	if v.Action != Stay && c.Ran {
		j.countLoss(d.now)
	}
	return v
}

func (j *adaptation) countLoss(now time.Time) {
	switch {
	case now.Sub(j.grown) > flapMemory:
		j.flaps = 0
	case j.grown.After(j.lost):
		j.flaps++
	}
	j.lost = now
}

// leave decides for a job with slots on a draining TaskManager.
func (d *round) leave(c *Claim, j *adaptation, n int) Decision {
	v := Decision{Action: Move, Slots: n, Reason: "a TaskManager is being drained"}
	at := d.now
	switch {
	case n == 0 && c.tooFew > 0:
		return Decision{Reason: j.sizePause()}
	case n == 0:
		needs := c.Has
		if c.Enabled {
			needs, _ = c.Bounds.Slots()
		}
		return Decision{Reason: fmt.Sprintf("it needs %s to leave the draining TaskManagers, but can get %d on "+
			"the other TaskManagers: start one more", countSlots(needs), d.cluster.Jobs[c.Job].Held+d.free)}
	case n < c.Has:
		v.Reason += fmt.Sprintf(", and the other TaskManagers have room for %d of the job's %d slots", n, c.Has)
		if d.cluster.OnDemand { // a replacement is being started
			at = j.drained.Add(c.Stabilization)
		}
	}
	if c.Declines && j.action == Move && j.failures >= declinedMoves { // The TaskManager that is drained may be why.
		v.Action = Recover
	}
	v, at = j.forced(v, at)
	return d.act(c, j, v, at)
}

// leaveBlocked decides for a job with slots on a blocked TaskManager. It shrinks only if it cannot run there.
func (d *round) leaveBlocked(c *Claim, j *adaptation, n int) Decision {
	v := Decision{Action: Move, Slots: n, Reason: "a TaskManager is blocked"}
	switch {
	case n > 0 && c.isStranded(d.now):
		v.Action = Recover
	case n < c.Has:
		return Decision{Reason: "it uses a blocked TaskManager, because the others have too few slots for it"}
	case !c.Steady: // Its JobMaster leaves with the restart.
		return Decision{}
	}
	return d.act(c, j, v, d.now)
}

// yield decides for a job that holds more than its share.
func (d *round) yield(c *Claim, j *adaptation, n int) Decision {
	v := Decision{Action: Move, Slots: n}
	if _, most := c.Bounds.Slots(); c.Has > most {
		v.Reason = fmt.Sprintf("its upper bound needs only %d of its %d slots", n, c.Has)
	} else {
		v.Reason = fmt.Sprintf("it gives %d of its %d slots to other jobs", c.Has-n, c.Has)
	}
	at := d.now
	switch {
	case d.urgent:
		v, at = j.forced(v, at)
	case !c.Steady:
		return Decision{}
	default:
		at = j.steady.Add(c.Cooldown)
	}
	return d.act(c, j, v, at)
}

// forced turns a move that others wait for into a recovery if the job's tasks do not run.
func (j *adaptation) forced(v Decision, at time.Time) (Decision, time.Time) {
	if !j.unsteady.IsZero() {
		v.Action, at = Recover, j.unsteady.Add(unsteadyPatience)
	}
	return v, at
}

func (d *round) grow(c *Claim, j *adaptation, n int) Decision {
	if j.isFailing(d.now, c) {
		return d.enlarge(c, j, n)
	}
	if !c.Steady && j.failure != nil { // It returns from a growth that has failed.
		return Decision{}
	}
	if !c.Steady { // Its restore may never end with so few slots.
		reason := fmt.Sprintf("its tasks do not run, and it can have %d slots in place of %d", n, c.Has)
		return d.actIfStuck(c, j, Decision{Action: Recover, Slots: n, Reason: reason})
	}
	v := Decision{Action: Move, Slots: n, Reason: fmt.Sprintf("it can have %d slots in place of %d", n, c.Has)}
	var wait time.Duration
	if _, most := c.Bounds.Slots(); n < most && !c.Reactive {
		wait = c.Stabilization
	}
	if j.flaps > 0 && d.now.Sub(j.lost) < 2*flapMemory {
		wait = max(wait, retry.Delay(max(c.Cooldown, time.Second), flapMemory, j.flaps-1))
	}
	at := j.offered.Add(wait)
	// A reactive job is submitted with any parallelism, and takes the size of the cluster at once.
	first := c.Reactive && j.grown.IsZero() && j.action == Stay
	if cooled := j.steady.Add(c.Cooldown); cooled.After(at) && !first {
		at = cooled
	}
	v = d.act(c, j, v, at)
	if v.Action != Stay {
		j.grown = d.now
	}
	return v
}

// actIfStuck returns a decision once the job's tasks have not run for long.
func (d *round) actIfStuck(c *Claim, j *adaptation, v Decision) Decision {
	at := j.unsteady.Add(max(c.Cooldown, restorePatience))
	if at.After(d.now) {
		d.wakeAt(at)
		return Decision{}
	}
	return d.act(c, j, v, at)
}

func (d *round) wakeAt(at time.Time) {
	if d.Next.IsZero() || at.Before(d.Next) {
		d.Next = at
	}
}

// act returns a decision if its time has come, and otherwise the reason for the wait.
func (d *round) act(c *Claim, j *adaptation, v Decision, at time.Time) Decision {
	if j.action != v.Action {
		j.action, j.failures, j.failure = v.Action, 0, nil
	}
	if j.failure != nil && j.retryAt.After(at) {
		at = j.retryAt
	}
	if !at.After(d.now) {
		d.free -= min(d.free, max(0, v.Slots-d.cluster.Jobs[c.Job].Held))
		j.resize(c, v.Slots)
		return v
	}
	d.wakeAt(at)
	reason := fmt.Sprintf("a change is due at %s: %s", at.UTC().Format(clockTime), v.Reason)
	if j.failure != nil {
		reason = fmt.Sprintf("%s; the last try failed: %v", reason, j.failure)
	}
	return Decision{Reason: reason}
}

func countSlots(n int) string {
	if n == 1 {
		return "1 slot"
	}
	return fmt.Sprint(n, " slots")
}
