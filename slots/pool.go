package slots

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/plural"
)

// Pool is the SlotPool of one JobMaster. It holds the slots that TaskManagers have given to the job, and the
// scheduler's pending requests. Requests are declared as requirements. TaskManagers then offer slots, and each offer
// completes a pending request or is rejected. A returned slot is kept for a while, so that a restarted task gets its
// previous slot, and so its previous TaskManager, without a new allocation.
//
// A Pool has no clock or lock. One goroutine calls it, passes the current time and executes the returned effects.
type Pool struct {
	enough   int  // see SetEnough; 0: the job needs all that it requests
	adaptive bool // see SetAdaptive

	requestTimeout time.Duration
	idleTimeout    time.Duration

	requests map[int]*poolRequest // pending and assigned
	slots    map[core.AllocationID]*poolSlot
	byTM     map[core.ResourceID]map[core.AllocationID]*poolSlot
	idle     []idleSlot // free slots, longest idle first; entries of reused slots are dropped lazily

	waiting map[core.ResourceID]*poolQueue // pending requests by the TaskManager they prefer
	pending []*poolRequest                 // all pending requests, oldest first; completed ones are dropped lazily
	nFree   int
	nWait   int

	required map[core.ResourceProfile]int // number of pending and assigned requests
	declared []Requirement                // the last declared requirements
	cluster  PoolCluster
	retained map[core.ResourceID]bool // see Retain

	// released remembers up to releasedMemory allocations that the pool has given up. A late offer of one is rejected,
	// and a TaskManager that still reports one is told again to free it.
	released     map[core.AllocationID]struct{}
	releasedRing []core.AllocationID
	releasedNext int
}

// releasedMemory bounds how many released allocations a Pool remembers.
const releasedMemory = 4096

// PoolSlot is a slot that a TaskManager offers to a job.
type PoolSlot struct {
	Alloc       core.AllocationID
	Slot        core.SlotID
	Profile     core.ResourceProfile
	DataAddress string // where the worker that serves it accepts data connections
}

// PoolRequest asks for one slot. The caller chooses ID, and may reuse it once the request was returned, lost or failed.
type PoolRequest struct {
	ID      int
	Profile core.ResourceProfile
	// Prefer and PreferOn name the slot and the TaskManager that served this request before. They may be zero.
	Prefer   core.AllocationID
	PreferOn core.ResourceID
}

// Requirement is a number of slots of one profile.
type Requirement struct {
	Profile core.ResourceProfile
	Count   int
}

// PoolCluster is the JobMaster's latest information about the cluster's slots. It is used only in messages to users.
type PoolCluster struct {
	Reached      bool // there is a connection to the ResourceManager
	Known        bool // the ResourceManager has reported the counts below
	TaskManagers int
	Total, Free  int
	Refusal      string // which TaskManager cannot start a slot and why, or AtLimit; "" if neither
}

// PoolEffect is an action that the Pool's owner must execute, in order: PoolDeclare, PoolAssigned, PoolFailed, PoolLost
// or PoolRelease.
type PoolEffect interface{ poolEffect() }

// PoolDeclare declares the job's current requirements. It replaces every earlier declaration.
type PoolDeclare struct{ Required []Requirement }

// PoolAssigned completes a request. It is repeated for the same request if the TaskManager offers the slot again with
// another data address.
type PoolAssigned struct {
	Request int
	Slot    PoolSlot
}

// PoolFailed ends requests that waited longer than slot.request.timeout. Err has kind NoResource.
type PoolFailed struct {
	Requests []int
	Err      error
}

// PoolLost reports that the slot of an assigned request is gone, which ends the request.
type PoolLost struct {
	Request int
	Slot    PoolSlot
	Cause   error
}

// PoolRelease gives a slot back: the TaskManager must free it.
type PoolRelease struct {
	Slot  PoolSlot
	Cause string
}

func (PoolDeclare) poolEffect()  {}
func (PoolAssigned) poolEffect() {}
func (PoolFailed) poolEffect()   {}
func (PoolLost) poolEffect()     {}
func (PoolRelease) poolEffect()  {}

type poolRequest struct {
	PoolRequest
	deadline time.Time // while pending
	slot     *poolSlot // nil: pending
	ended    bool      // ended requests, like completed ones, are dropped from the queues lazily
}

func (r *poolRequest) waits() bool { return r.slot == nil && !r.ended }

type poolSlot struct {
	PoolSlot
	request   *poolRequest // nil: free
	idleSince time.Time    // when free
	gone      bool         // not in the pool any more
	missed    int          // consecutive reports that did not list the slot
}

func (s *poolSlot) free() bool { return s.request == nil && !s.gone }

// idleSlot is an entry in the list of free slots. since is when the slot became free.
type idleSlot struct {
	*poolSlot
	since time.Time
}

// stillIdle reports whether the slot has stayed free since this entry was added.
func (s idleSlot) stillIdle() bool { return s.free() && s.idleSince.Equal(s.since) }

// poolQueue is a queue of requests. Completed requests are dropped when they reach its head.
type poolQueue struct{ requests []*poolRequest }

// take removes and returns the oldest waiting request that a slot of this profile can serve, nil if there is none.
func (q *poolQueue) take(profile core.ResourceProfile) *poolRequest {
	for len(q.requests) > 0 && !q.requests[0].waits() {
		q.requests = q.requests[1:]
	}
	for i, r := range q.requests {
		if r.waits() && profile.Matches(r.Profile) {
			if i == 0 {
				q.requests = q.requests[1:]
			} else {
				q.requests = slices.Delete(q.requests, i, i+1)
			}
			return r
		}
	}
	return nil
}

// NewPool creates an empty pool. A request fails after waiting for requestTimeout, and a slot is released after being
// free for idleTimeout.
func NewPool(requestTimeout, idleTimeout time.Duration) *Pool {
	return &Pool{
		requestTimeout: requestTimeout,
		idleTimeout:    idleTimeout,
		requests:       map[int]*poolRequest{},
		slots:          map[core.AllocationID]*poolSlot{},
		byTM:           map[core.ResourceID]map[core.AllocationID]*poolSlot{},
		waiting:        map[core.ResourceID]*poolQueue{},
		required:       map[core.ResourceProfile]int{},
		released:       map[core.AllocationID]struct{}{},
	}
}

// Request asks for slots. Free slots complete requests at once: first each request's former slot, then a slot on its
// former TaskManager, then any. The others wait for offers, in their order. A request whose ID is in use is ignored.
func (p *Pool) Request(now time.Time, requests []PoolRequest) []PoolEffect {
	var out []PoolEffect
	open := make([]*poolRequest, 0, len(requests))
	for _, q := range requests {
		if p.requests[q.ID] != nil {
			continue
		}
		r := &poolRequest{PoolRequest: q, deadline: now.Add(p.requestTimeout)}
		p.requests[q.ID] = r
		p.required[q.Profile]++
		open = append(open, r)
	}
	fits := []func(r *poolRequest) *poolSlot{
		func(r *poolRequest) *poolSlot {
			if s := p.slots[r.Prefer]; s != nil && s.free() && s.Profile.Matches(r.Profile) {
				return s
			}
			return nil
		},
		func(r *poolRequest) *poolSlot { return p.freeSlot(r.Profile, r.PreferOn) },
		func(r *poolRequest) *poolSlot { return p.freeSlot(r.Profile, "") },
	}
	for step, find := range fits {
		if p.nFree == 0 {
			break
		}
		rest := open[:0]
		for _, r := range open {
			var s *poolSlot
			if step != 1 || r.PreferOn != "" {
				s = find(r)
			}
			if s == nil {
				rest = append(rest, r)
				continue
			}
			out = append(out, p.assign(r, s))
		}
		open = rest
	}
	for _, r := range open {
		p.enqueue(r)
	}
	return p.declare(out)
}

func (p *Pool) enqueue(r *poolRequest) {
	p.nWait++
	p.pending = append(p.pending, r)
	q := p.waiting[r.PreferOn]
	if q == nil {
		q = &poolQueue{}
		p.waiting[r.PreferOn] = q
	}
	q.requests = append(q.requests, r)
}

// freeSlot returns the longest idle free slot that fits, on one TaskManager or, for "", on any; nil if there is none.
func (p *Pool) freeSlot(want core.ResourceProfile, on core.ResourceID) *poolSlot {
	if p.nFree == 0 {
		return nil
	}
	p.trim()
	for _, s := range p.idle {
		if s.stillIdle() && (on == "" || s.Slot.Resource == on) && s.Profile.Matches(want) {
			return s.poolSlot
		}
	}
	return nil
}

// assign completes a request with a free slot.
func (p *Pool) assign(r *poolRequest, s *poolSlot) PoolEffect {
	if !s.free() || !r.waits() {
		panic("slots: a slot or a request would be used twice")
	}
	r.slot, s.request = s, r
	p.nFree--
	return PoolAssigned{r.ID, s.PoolSlot}
}

// setFree gives a slot to the next pending request, or else adds it to the idle list.
func (p *Pool) setFree(now time.Time, s *poolSlot, out []PoolEffect) []PoolEffect {
	s.request, s.idleSince = nil, now
	p.nFree++
	if r := p.nextFor(s); r != nil {
		p.nWait--
		return append(out, p.assign(r, s))
	}
	p.idle = append(p.idle, idleSlot{s, now})
	return out
}

// nextFor picks the best pending request for a slot: one that prefers this TaskManager, else one without a preference,
// else the oldest.
func (p *Pool) nextFor(s *poolSlot) *poolRequest {
	if p.nWait == 0 {
		return nil
	}
	for _, on := range []core.ResourceID{s.Slot.Resource, ""} {
		if q := p.waiting[on]; q != nil {
			if r := q.take(s.Profile); r != nil {
				return r
			}
			if len(q.requests) == 0 {
				delete(p.waiting, on)
			}
		}
	}
	p.trim()
	for _, r := range p.pending {
		if r.waits() && s.Profile.Matches(r.Profile) {
			return r
		}
	}
	return nil
}

// Return ends requests: the pending ones are withdrawn, the slots of the others become free and are kept for
// slot.idle.timeout. Unknown IDs are ignored.
func (p *Pool) Return(now time.Time, ids []int) []PoolEffect {
	var out []PoolEffect
	var freed []*poolSlot
	for _, id := range ids {
		r := p.requests[id]
		if r == nil {
			continue
		}
		if s := p.end(r); s != nil {
			freed = append(freed, s)
		}
	}
	for _, s := range freed { // only now, so that no slot goes to a request that this call also ends
		out = p.setFree(now, s, out)
	}
	return p.declare(out)
}

// end forgets a request and returns the slot that it had.
func (p *Pool) end(r *poolRequest) *poolSlot {
	if r.slot == nil {
		p.nWait--
	}
	r.ended = true
	delete(p.requests, r.ID)
	if p.required[r.Profile]--; p.required[r.Profile] == 0 {
		delete(p.required, r.Profile)
	}
	return r.slot
}

// Offer accepts the slots that complete pending requests and rejects the others. A slot that the pool already has is
// accepted again, so that an offer can be repeated after a lost response. A released slot is rejected.
func (p *Pool) Offer(now time.Time, from core.ResourceID, offers []PoolSlot) (accepted []core.AllocationID, out []PoolEffect) {
	for _, offer := range offers {
		if offer.Slot.Resource != from {
			continue
		}
		if s := p.slots[offer.Alloc]; s != nil {
			if s.Slot != offer.Slot {
				continue // an allocation cannot move to another slot
			}
			accepted = append(accepted, offer.Alloc)
			s.missed = 0
			if s.DataAddress != offer.DataAddress {
				s.DataAddress = offer.DataAddress
				if s.request != nil {
					out = append(out, PoolAssigned{s.request.ID, s.PoolSlot})
				}
			}
			continue
		}
		if _, gone := p.released[offer.Alloc]; gone {
			continue
		}
		s := &poolSlot{PoolSlot: offer}
		r := p.nextFor(s)
		if r == nil {
			continue
		}
		p.enter(s)
		p.nFree++
		p.nWait--
		out = append(out, p.assign(r, s))
		accepted = append(accepted, offer.Alloc)
	}
	return accepted, p.declare(out)
}

func (p *Pool) enter(s *poolSlot) {
	from := s.Slot.Resource
	p.slots[s.Alloc] = s
	if p.byTM[from] == nil {
		p.byTM[from] = map[core.AllocationID]*poolSlot{}
	}
	p.byTM[from][s.Alloc] = s
}

// Adopt adds slots that the job held before this pool was created. A slot in serves is assigned to a new request with
// that ID. The others are free, and are kept for slot.idle.timeout.
func (p *Pool) Adopt(now time.Time, adopted []PoolSlot, serves map[core.AllocationID]int) []PoolEffect {
	var out []PoolEffect
	var free []*poolSlot
	for _, a := range adopted {
		if _, gone := p.released[a.Alloc]; gone || p.slots[a.Alloc] != nil {
			continue
		}
		s := &poolSlot{PoolSlot: a}
		p.enter(s)
		id, used := serves[a.Alloc]
		if !used || p.requests[id] != nil {
			free = append(free, s)
			continue
		}
		r := &poolRequest{ID: id, Prefer: a.Alloc, PreferOn: a.Slot.Resource, slot: s}
		p.requests[id], s.request = r, r
		p.required[r.Profile]++
	}
	for _, s := range free {
		out = p.setFree(now, s, out)
	}
	return p.declare(out)
}

// Has reports whether the pool has this slot of a TaskManager.
func (p *Pool) Has(from core.ResourceID, alloc core.AllocationID) bool {
	_, has := p.byTM[from][alloc]
	return has
}

// FailSlot removes a lost slot. If the slot served a request, the effects include PoolLost.
func (p *Pool) FailSlot(from core.ResourceID, alloc core.AllocationID, cause error) []PoolEffect {
	s := p.slots[alloc]
	if s == nil || s.Slot.Resource != from {
		return nil
	}
	return p.declare(p.lose(nil, s, cause))
}

// DropTaskManager removes all slots of a lost TaskManager.
func (p *Pool) DropTaskManager(from core.ResourceID, cause error) []PoolEffect {
	var out []PoolEffect
	for _, s := range p.slotsOf(from) {
		out = p.lose(out, s, cause)
	}
	return p.declare(out)
}

// slotsOf lists the slots of a TaskManager in order of their numbers.
func (p *Pool) slotsOf(from core.ResourceID) []*poolSlot {
	return slices.SortedFunc(maps.Values(p.byTM[from]), func(a, b *poolSlot) int {
		return cmp.Compare(a.Slot.Number, b.Slot.Number)
	})
}

func (p *Pool) lose(out []PoolEffect, s *poolSlot, cause error) []PoolEffect {
	r := s.request
	p.remove(s)
	if r == nil {
		return out
	}
	p.end(r)
	return append(out, PoolLost{r.ID, s.PoolSlot, cause})
}

// remove permanently removes a slot from the pool.
func (p *Pool) remove(s *poolSlot) {
	if s.request == nil {
		p.nFree--
	}
	s.gone = true
	delete(p.slots, s.Alloc)
	delete(p.byTM[s.Slot.Resource], s.Alloc)
	if len(p.byTM[s.Slot.Resource]) == 0 {
		delete(p.byTM, s.Slot.Resource)
	}
	p.remember(s.Alloc)
}

func (p *Pool) remember(alloc core.AllocationID) {
	if len(p.releasedRing) < releasedMemory {
		p.releasedRing = append(p.releasedRing, alloc)
	} else {
		delete(p.released, p.releasedRing[p.releasedNext])
		p.releasedRing[p.releasedNext] = alloc
		p.releasedNext = (p.releasedNext + 1) % releasedMemory
	}
	p.released[alloc] = struct{}{}
}

// reportMisses is how many consecutive reports must omit a slot before it counts as lost. A single report may have been
// created before the slot was offered.
const reportMisses = 2

// Report reconciles the pool with the allocations that a TaskManager holds for the job. A slot that is missing from the
// reports is lost. A slot that the pool has released is released again, because the first message may have been lost.
// Unknown allocations are ignored, since they are about to be offered.
func (p *Pool) Report(from core.ResourceID, held []core.AllocationID) []PoolEffect {
	var out []PoolEffect
	seen := make(map[core.AllocationID]bool, len(held))
	for _, alloc := range held {
		seen[alloc] = true
		if _, gone := p.released[alloc]; gone {
			out = append(out, PoolRelease{PoolSlot{Alloc: alloc, Slot: core.SlotID{Resource: from}}, "the slot was released before"})
		}
	}
	for _, s := range p.slotsOf(from) {
		if seen[s.Alloc] {
			s.missed = 0
			continue
		}
		if s.missed++; s.missed >= reportMisses {
			out = p.lose(out, s, core.E("use slot", core.Unavailable, s.Slot.String(),
				errors.New("the TaskManager does not hold it any more")))
		}
	}
	return p.declare(out)
}

// Retain sets the TaskManagers whose last slot is not released when idle, because the job's worker there holds result
// partitions. It replaces the previous set.
func (p *Pool) Retain(taskManagers map[core.ResourceID]bool) { p.retained = taskManagers }

// Tick fails the requests that waited too long and releases the slots that were free too long.
func (p *Pool) Tick(now time.Time) []PoolEffect {
	var out []PoolEffect
	p.trim()
	if len(p.pending) > 0 && !p.pending[0].deadline.After(now) {
		err := p.noResource() // before the requests end, so that the message counts them
		var failed []int
		for _, r := range p.pending {
			if r.deadline.After(now) {
				break
			}
			if r.waits() {
				p.end(r)
				failed = append(failed, r.ID)
			}
		}
		p.trim()
		out = append(out, PoolFailed{failed, err})
	}
	for len(p.idle) > 0 && !p.idle[0].since.Add(p.idleTimeout).After(now) {
		s := p.idle[0].poolSlot
		if on := s.Slot.Resource; p.retained[on] && len(p.byTM[on]) == 1 {
			s.idleSince = now
			p.idle = append(p.idle[1:], idleSlot{s, now})
		} else {
			p.remove(s)
			out = append(out, PoolRelease{s.PoolSlot, fmt.Sprintf("the slot was idle for %v", p.idleTimeout)})
		}
		p.trim()
	}
	return p.declare(out)
}

// GiveUp fails all pending requests, because their slots will never arrive.
func (p *Pool) GiveUp(cause error) []PoolEffect {
	var failed []int
	for _, r := range p.pending {
		if r.waits() {
			p.end(r)
			failed = append(failed, r.ID)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	p.trim()
	return p.declare([]PoolEffect{PoolFailed{failed, core.E("allocate slots", core.NoResource, "", cause)}})
}

// trim drops completed requests and used slots from the heads of their queues.
func (p *Pool) trim() {
	if p.nWait == 0 {
		p.pending = nil
		clear(p.waiting)
	}
	for len(p.pending) > 0 && !p.pending[0].waits() {
		p.pending = p.pending[1:]
	}
	for len(p.idle) > 0 && !p.idle[0].stillIdle() {
		p.idle = p.idle[1:]
	}
}

// NextTick returns when Tick must be called next. ok is false if no timeout is pending.
func (p *Pool) NextTick() (at time.Time, ok bool) {
	p.trim()
	if len(p.pending) > 0 {
		at, ok = p.pending[0].deadline, true
	}
	if len(p.idle) > 0 {
		if t := p.idle[0].since.Add(p.idleTimeout); !ok || t.Before(at) {
			at, ok = t, true
		}
	}
	return at, ok
}

// ReleaseAll ends all requests and gives every slot back: the job has ended.
func (p *Pool) ReleaseAll(cause string) []PoolEffect {
	var out []PoolEffect
	for _, r := range p.requests {
		if r.slot == nil {
			p.end(r)
		}
	}
	for _, tm := range slices.Sorted(maps.Keys(p.byTM)) {
		for _, s := range p.slotsOf(tm) {
			if s.request != nil {
				p.end(s.request)
			}
			p.remove(s)
			out = append(out, PoolRelease{s.PoolSlot, cause})
		}
	}
	p.pending, p.idle = nil, nil
	return p.declare(out)
}

// declare appends a PoolDeclare if the requirements have changed.
func (p *Pool) declare(out []PoolEffect) []PoolEffect {
	required := p.Required()
	if slices.Equal(required, p.declared) {
		return out
	}
	p.declared = required
	return append(out, PoolDeclare{required})
}

// Required returns the job's current requirements, counting both pending and assigned requests.
func (p *Pool) Required() []Requirement {
	required := make([]Requirement, 0, len(p.required))
	for profile, n := range p.required {
		required = append(required, Requirement{profile, n})
	}
	slices.SortFunc(required, func(a, b Requirement) int {
		return cmp.Or(cmp.Compare(a.Profile.CPUMilli, b.Profile.CPUMilli), cmp.Compare(a.Profile.MemoryBytes, b.Profile.MemoryBytes))
	})
	return required
}

// PoolCounts holds a Pool's totals.
type PoolCounts struct{ Needed, Pending, Free, Slots int }

// Counts returns the numbers of all requests, pending requests, free slots and all slots.
func (p *Pool) Counts() PoolCounts {
	return PoolCounts{Needed: len(p.requests), Pending: p.nWait, Free: p.nFree, Slots: len(p.slots)}
}

// Slots returns all slots, ordered by TaskManager and number.
func (p *Pool) Slots() (all []PoolSlot) {
	for _, tm := range slices.Sorted(maps.Keys(p.byTM)) {
		for _, s := range p.slotsOf(tm) {
			all = append(all, s.PoolSlot)
		}
	}
	return all
}

// Vacate releases the free slots of a TaskManager, so that no request gets them.
func (p *Pool) Vacate(tm core.ResourceID, cause string) (out []PoolEffect) {
	for _, s := range p.slotsOf(tm) {
		if s.free() {
			p.remove(s)
			out = append(out, PoolRelease{s.PoolSlot, cause})
		}
	}
	return out
}

// SlotsOn returns how many slots the pool has on a TaskManager.
func (p *Pool) SlotsOn(tm core.ResourceID) int { return len(p.byTM[tm]) }

// AtLimit is the PoolCluster.Refusal of a cluster that may not grow. Unlike the others, it is no failure.
const AtLimit = "all are taken, and it may not grow: end other jobs, or raise slotmanager.number-of-slots.max"

// SetCluster sets the cluster information that Waiting and NoResource errors show.
func (p *Pool) SetCluster(c PoolCluster) { p.cluster = c }

// SetEnough records that the job can run on n slots, however many it requests. It affects only messages.
func (p *Pool) SetEnough(n int) { p.enough = n }

// SetAdaptive records whether the job lowers its parallelism by itself. It affects only messages.
func (p *Pool) SetAdaptive(is bool) { p.adaptive = is }

// Waiting describes the slots that the job waits for, or returns "" if no request is pending.
func (p *Pool) Waiting() string {
	if p.nWait == 0 {
		return ""
	}
	n := p.Counts()
	if p.enough > 0 && p.enough < n.Needed {
		return fmt.Sprintf("slots: needs %d and can use %d, has %d%s", p.enough, n.Needed, n.Needed-n.Pending, p.cluster)
	}
	return fmt.Sprintf("slots: needs %d, has %d%s", n.Needed, n.Needed-n.Pending, p.cluster)
}

// String returns the description of the cluster that Waiting appends to its message.
func (c PoolCluster) String() string {
	machines := plural.Of(c.TaskManagers, "TaskManager")
	switch {
	case c.Known && c.Refusal != "":
		return fmt.Sprintf(", the cluster has %d on %s, but %s", c.Total, machines, c.Refusal)
	case c.Known:
		return fmt.Sprintf(", the cluster has %d (%d free) on %s", c.Total, c.Free, machines)
	case c.Reached:
		return ""
	default:
		return ", the ResourceManager is not reached"
	}
}

func (p *Pool) noResource() error {
	remedy := "start more TaskManagers, raise taskmanager.numberOfTaskSlots or lower the parallelism"
	switch {
	case p.adaptive:
		remedy = "start more TaskManagers: an adaptive job needs the slots of its lower bound, and waits for " +
			"them until jobmanager.adaptive-scheduler.submission.resource-wait-timeout, if that is set"
	case p.enough == 1:
		remedy = "start a TaskManager, or free a slot of another job"
	}
	return core.E("allocate slots", core.NoResource, "",
		fmt.Errorf("not there within %v (slot.request.timeout): %s; %s", p.requestTimeout, p.Waiting(), remedy))
}
