package slots

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// Rule is how a Manager picks one of several free slots that serve a requirement.
type Rule uint8

// The rules.
const (
	Spread Rule = iota // on the TaskManager whose share of free slots is largest
	Pack               // on the TaskManager whose share of free slots is smallest
	Tasks              // on the TaskManager that runs the fewest subtasks per slot
)

// ManagerConfig configures a Manager. The comments give the defaults for zero fields.
type ManagerConfig struct {
	Rule Rule
	// WorkerSlots and WorkerProfile describe a worker, a TaskManager that the driver starts. 0 slots disables that.
	WorkerSlots   int
	WorkerProfile core.ResourceProfile
	WorkerPrefix  string // prefix of the workers' resource IDs; unique to this Manager
	// Adopts, if set, reports whether a TaskManager that registers unexpectedly is a worker that the driver can stop.
	Adopts func(core.ResourceID) bool
	// Avoids reports, when a TaskManager registers, whether its slots should be used last. May be nil.
	Avoids func(core.ResourceID) bool

	MinSlots  int // slotmanager.number-of-slots.min: kept even if no job needs them
	MaxSlots  int // slotmanager.number-of-slots.max: no worker is started beyond it; 0 is unlimited
	Redundant int // slotmanager.redundant-taskmanager-num: number of workers' worth of slots to keep free

	TaskManagerTimeout  time.Duration // resourcemanager.taskmanager-timeout, 30 s: until an idle worker is released
	RegistrationTimeout time.Duration // resourcemanager.taskmanager-registration.timeout, 5 min: for started workers
	RetryInterval       time.Duration // 1 s: before a failed slot request or a failed start is repeated
	StartUp             time.Duration // resourcemanager.standalone.start-up-time: NotEnough is suppressed this long
	Start               time.Time     // when the Manager was created

	NewAllocation func() core.AllocationID // defaults to core.NewAllocationID
}

// maxSlotRequests limits the attempts of one slot request. After that, the slot's state counts as unknown.
const maxSlotRequests = 3

// The backoff after a failed worker start doubles up to maxBackoffFactor times RetryInterval. After maxFailedStarts
// failures in a row, pending workers no longer suppress NotEnough.
const (
	maxBackoffFactor = 64
	maxFailedStarts  = 3
)

// SlotReport is a TaskManager's report of one slot. A zero Alloc means that the slot is free.
type SlotReport struct {
	Number  int
	Profile core.ResourceProfile
	Job     core.JobID
	Alloc   core.AllocationID
}

// Manager is the SlotManager of a ResourceManager. It tracks the slots of all TaskManagers and the requirements of
// jobs, and sends the slot requests that match them.
//
// The TaskManagers are the source of truth. The Manager's view of a slot is the last report plus its own later changes.
// Any message may be late, duplicated or lost, so a slot request is retried with the same AllocationID, and a slot is
// never allocated twice.
//
// A Manager has no clock or lock. One goroutine calls it, passes the current time, and must execute the returned
// effects in order.
type Manager struct {
	cfg     ManagerConfig
	tms     map[core.ResourceID]*managerTM
	jobs    map[core.JobID]*managerJob
	pending map[core.ResourceID]*managerTM // workers that were started and have not registered
	// last sequence number of a TaskManager or job; makes decisions deterministic
	seq     int
	workers int       // number of workers ever started; used for their IDs
	holdOff time.Time // end of the backoff after a failed worker start
	failed  int       // consecutive workers that failed to register

	backlog backlog
	weights map[core.JobID]float64 // see Weigh

	outdated map[core.ResourceID]*managerTM
	draining map[core.ResourceID]*managerTM
	wished   int // see Wish
	version  int // see Version

	blocked  []*managerTM // see Block
	suspects map[core.JobID][]core.ResourceID
	least    map[core.JobID]int // see SetLeast

	// reindex and remove maintain these sums and indexes, so that no event has to scan all TaskManagers.
	slots, free int
	leaving     int // the slots of draining TaskManagers
	unreported  int
	owned       map[core.JobID]map[core.ResourceProfile]int // number of requested or allocated slots
	hosts       map[core.JobID]map[*managerSlot]*managerTM  // the same slots
	usable      *queue[*managerTM]                          // TaskManagers with free slots, ordered by the rule
	retrying    *queue[*managerTM]                          // TaskManagers with slots to retry, ordered by due
	starting    *queue[*managerTM]                          // pending workers, ordered by due
	idle        *queue[*managerTM]                          // idle workers, by idleSince
	expired     *queue[*managerTM]                          // workers past the idle timeout that are not released yet
}

// ManagerEffect is an action for the Manager's owner: RequestSlot, StartWorkers, ReleaseWorker or NotEnough.
type ManagerEffect interface{ managerEffect() }

// RequestSlot asks a TaskManager to allocate a slot to a job. The owner passes the result to Requested.
type RequestSlot struct {
	Slot    core.SlotID
	Job     core.JobID
	Alloc   core.AllocationID
	Profile core.ResourceProfile
}

// StartWorkers asks the driver for TaskManagers, which will register under these ids.
type StartWorkers struct{ IDs []core.ResourceID }

// ReleaseWorker tells the driver to end a TaskManager.
type ReleaseWorker struct {
	ID    core.ResourceID
	Cause string
}

// NotEnough reports that a job needs more slots than the cluster has or is about to get.
type NotEnough struct {
	Job          core.JobID
	Needed, Have int
}

func (RequestSlot) managerEffect()   {}
func (StartWorkers) managerEffect()  {}
func (ReleaseWorker) managerEffect() {}
func (NotEnough) managerEffect()     {}

type managerTM struct {
	id        core.ResourceID
	instance  core.InstanceID
	seq       int
	managed   bool // the driver started it, so the driver can end it
	avoided   bool
	reported  bool
	blocked   bool
	slots     []*managerSlot // by number
	free      int            // number of free slots
	offered   int            // number of slots included in Manager.free
	total     int            // number of slots included in Manager.slots
	leaving   int            // number of slots included in Manager.leaving
	load      float64        // subtasks; see Weigh
	idleSince time.Time      // since when all slots are free; zero if some are in use
	due       time.Time      // time of the next retry or, for a pending worker, its registration deadline
	inherited bool           // a pending worker that an earlier leader started

	hurry time.Time // see Hurry
}

func (tm *managerTM) arrival() int { return tm.seq }

type slotState uint8

const (
	slotFree      slotState = iota
	slotRequested           // requested, but not yet acknowledged by the TaskManager
	slotAllocated
	slotUnknown // the request failed, so the slot is not used until the next report or retryAt
)

func (s slotState) String() string {
	return [...]string{"free", "requested", "allocated", "unclear"}[s]
}

type managerSlot struct {
	number   int
	profile  core.ResourceProfile
	state    slotState
	job      core.JobID
	alloc    core.AllocationID
	changed  time.Time // time of the last change by anything but a report; older reports do not include it
	attempts int       // how often the current request was sent
	inFlight bool      // a request was sent and Requested has not been called for it
	retryAt  time.Time // when to retry a failed request, or to treat an unknown slot as free
	counted  holding   // how the slot is currently counted in Manager.owned
}

// holding records which job holds a slot. The zero value means that no job does.
type holding struct {
	held    bool
	job     core.JobID
	profile core.ResourceProfile
}

// NewManager creates a Manager without slots.
func NewManager(cfg ManagerConfig) *Manager {
	cfg.TaskManagerTimeout = cmp.Or(cfg.TaskManagerTimeout, 30*time.Second)
	cfg.RegistrationTimeout = cmp.Or(cfg.RegistrationTimeout, 5*time.Minute)
	cfg.RetryInterval = cmp.Or(cfg.RetryInterval, time.Second)
	if cfg.NewAllocation == nil {
		cfg.NewAllocation = core.NewAllocationID
	}
	byDue := func(a, b *managerTM) int { return a.due.Compare(b.due) }
	return &Manager{
		cfg:      cfg,
		tms:      make(map[core.ResourceID]*managerTM),
		jobs:     make(map[core.JobID]*managerJob),
		pending:  make(map[core.ResourceID]*managerTM),
		outdated: make(map[core.ResourceID]*managerTM),
		draining: make(map[core.ResourceID]*managerTM),
		owned:    make(map[core.JobID]map[core.ResourceProfile]int),
		hosts:    make(map[core.JobID]map[*managerSlot]*managerTM),
		weights:  make(map[core.JobID]float64),
		least:    make(map[core.JobID]int),
		backlog:  newBacklog(),
		usable:   newQueue(cfg.Rule.compare),
		retrying: newQueue(byDue),
		starting: newQueue(byDue),
		idle:     newQueue(func(a, b *managerTM) int { return a.idleSince.Compare(b.idleSince) }),
		expired:  newQueue(func(*managerTM, *managerTM) int { return 0 }),
	}
}

// Inherit announces workers that an earlier leader started. They count as pending until deadline; those that have not
// registered by then are released.
func (m *Manager) Inherit(ids []core.ResourceID, deadline time.Time) {
	for _, id := range ids {
		if m.tms[id] == nil && m.pending[id] == nil {
			m.await(id, deadline).inherited = true
		}
	}
}

func (m *Manager) await(id core.ResourceID, deadline time.Time) *managerTM {
	m.seq++
	w := &managerTM{id: id, seq: m.seq, due: deadline}
	m.pending[id] = w
	m.starting.set(w, true)
	return w
}

// Register adds a TaskManager, or replaces its earlier registration. Its slots are used after its first report.
func (m *Manager) Register(now time.Time, id core.ResourceID, instance core.InstanceID) []ManagerEffect {
	managed := m.cfg.Adopts != nil && m.cfg.Adopts(id)
	if w := m.pending[id]; w != nil {
		managed = true
		delete(m.pending, id)
		m.starting.set(w, false)
		m.failed = 0
	}
	if old := m.tms[id]; old != nil {
		managed = managed || old.managed
		m.remove(old)
	}
	m.seq++
	avoided := m.cfg.Avoids != nil && m.cfg.Avoids(id)
	m.tms[id] = &managerTM{id: id, instance: instance, seq: m.seq, managed: managed, avoided: avoided}
	m.unreported++
	if avoided {
		m.outdated[id] = m.tms[id]
	}
	return nil
}

// Deregister removes a TaskManager that is lost or has ended, or a worker that ended before it registered.
func (m *Manager) Deregister(now time.Time, id core.ResourceID) []ManagerEffect {
	switch {
	case m.pending[id] != nil:
		m.startFailed(now, m.pending[id])
	case m.tms[id] != nil:
		m.remove(m.tms[id])
	default:
		return nil
	}
	return m.match(now)
}

// Awaits reports whether a worker was started or inherited and has not registered yet.
func (m *Manager) Awaits(id core.ResourceID) bool { return m.pending[id] != nil }

// startFailed records that a worker will not register, and backs off so that a crashing worker causes no start loop.
func (m *Manager) startFailed(now time.Time, w *managerTM) {
	delete(m.pending, w.id)
	m.starting.set(w, false)
	if w.inherited {
		return
	}
	m.holdOff = now.Add(retry.Delay(m.cfg.RetryInterval, maxBackoffFactor*m.cfg.RetryInterval, m.failed))
	m.failed++
}

// remove forgets a registered TaskManager.
func (m *Manager) remove(tm *managerTM) {
	delete(m.tms, tm.id)
	delete(m.outdated, tm.id)
	delete(m.draining, tm.id)
	m.blocked = slices.DeleteFunc(m.blocked, func(other *managerTM) bool { return other == tm })
	m.version++
	if !tm.reported {
		m.unreported--
	}
	for _, s := range tm.slots {
		m.hold(tm, s, holding{})
	}
	m.slots, m.free, m.leaving = m.slots-tm.total, m.free-tm.offered, m.leaving-tm.leaving
	for _, q := range [...]*queue[*managerTM]{m.usable, m.retrying, m.idle, m.expired} {
		q.set(tm, false)
	}
}

// Report applies a TaskManager's slot report. asOf must not be later than the time when the report was created. Changes
// that the Manager made after asOf are kept.
func (m *Manager) Report(now time.Time, id core.ResourceID, instance core.InstanceID, asOf time.Time, report []SlotReport) []ManagerEffect {
	tm := m.tms[id]
	if tm == nil || tm.instance != instance {
		return nil // the report belongs to an earlier registration
	}
	if !tm.reported {
		tm.reported = true
		m.unreported--
	}
	known := make(map[int]*managerSlot, len(tm.slots))
	for _, s := range tm.slots {
		known[s.number] = s
	}
	tm.slots = tm.slots[:0]
	for _, r := range report {
		s := known[r.Number]
		if s == nil {
			s = &managerSlot{number: r.Number}
		}
		delete(known, r.Number)
		s.profile = r.Profile
		s.reconcile(r, asOf)
		tm.slots = append(tm.slots, s)
	}
	for _, gone := range known {
		m.hold(tm, gone, holding{})
	}
	slices.SortFunc(tm.slots, func(a, b *managerSlot) int { return cmp.Compare(a.number, b.number) })
	m.reindex(now, tm)
	return m.match(now)
}

// reconcile updates a slot from a report.
func (s *managerSlot) reconcile(r SlotReport, asOf time.Time) {
	free := r.Alloc == (core.AllocationID{})
	switch {
	case !free && s.alloc == r.Alloc:
		s.set(slotAllocated, r.Job, r.Alloc)
	case s.changed.After(asOf) || free && s.inFlight:
		// The report is older than the last change, or was created before the request arrived.
	case !free:
		s.set(slotAllocated, r.Job, r.Alloc)
	case s.state == slotRequested:
		// The request did not reach the TaskManager, and will be retried.
	default:
		s.set(slotFree, core.JobID{}, core.AllocationID{})
	}
}

func (s *managerSlot) set(state slotState, job core.JobID, alloc core.AllocationID) {
	s.state, s.job, s.alloc, s.attempts, s.retryAt, s.inFlight = state, job, alloc, 0, time.Time{}, false
}

// reindex updates the sums and indexes after slots of tm have changed.
func (m *Manager) reindex(now time.Time, tm *managerTM) {
	total, offered := tm.total, tm.offered
	tm.total, tm.free, tm.load, tm.due = len(tm.slots), 0, 0, time.Time{}
	for _, s := range tm.slots {
		var h holding
		switch s.state {
		case slotFree:
			tm.free++
		case slotRequested, slotAllocated:
			h = holding{true, s.job, s.profile}
			tm.load += cmp.Or(m.weights[s.job], 1)
		case slotUnknown:
		}
		m.hold(tm, s, h)
		if !s.retryAt.IsZero() && (tm.due.IsZero() || s.retryAt.Before(tm.due)) {
			tm.due = s.retryAt
		}
	}
	m.leaving -= tm.leaving
	tm.offered, tm.leaving = tm.free, 0
	if m.Drains(tm.id) {
		tm.offered, tm.leaving = 0, tm.total
	}
	if tm.blocked {
		tm.offered = 0
	}
	m.leaving += tm.leaving
	if tm.total != total || tm.offered != offered {
		m.slots, m.free = m.slots+tm.total-total, m.free+tm.offered-offered
		m.version++
	}
	switch {
	case !tm.reported || tm.free < tm.total:
		tm.idleSince = time.Time{}
		m.expired.set(tm, false)
	case tm.idleSince.IsZero():
		tm.idleSince = now
	}
	m.usable.set(tm, tm.offered > 0)
	m.retrying.set(tm, !tm.due.IsZero())
	m.idle.set(tm, tm.managed && !tm.idleSince.IsZero() && !m.expired.has(tm))
}

// hold updates m.owned so that the slot is counted as h.
func (m *Manager) hold(tm *managerTM, s *managerSlot, h holding) {
	old := s.counted
	if old == h {
		return
	}
	s.counted = h
	m.version++
	if old.held {
		of := m.owned[old.job]
		if of[old.profile]--; of[old.profile] == 0 {
			delete(of, old.profile)
		}
		delete(m.hosts[old.job], s)
		if len(of) == 0 {
			delete(m.owned, old.job)
			delete(m.hosts, old.job)
		}
		m.backlog.outdate(m.jobs[old.job])
	}
	if h.held {
		if m.owned[h.job] == nil {
			m.owned[h.job] = make(map[core.ResourceProfile]int)
			m.hosts[h.job] = make(map[*managerSlot]*managerTM)
		}
		m.owned[h.job][h.profile]++
		m.hosts[h.job][s] = tm
		m.backlog.outdate(m.jobs[h.job])
	}
}

// SlotAvailable records that an allocation has ended and its slot is free again.
func (m *Manager) SlotAvailable(now time.Time, slot core.SlotID, instance core.InstanceID, alloc core.AllocationID) []ManagerEffect {
	tm, s := m.find(slot)
	if s == nil || tm.instance != instance || s.alloc != alloc {
		return nil // a late message: the slot has been reassigned since
	}
	if j := m.jobs[s.job]; j != nil && now.Sub(s.changed) < m.cfg.RetryInterval {
		// The job may still count a slot of a lost TaskManager. Pause until it declares its requirements again.
		m.backlog.pause(j, now.Add(m.cfg.RetryInterval))
	}
	s.set(slotFree, core.JobID{}, core.AllocationID{})
	s.changed = now
	m.reindex(now, tm)
	return m.match(now)
}

func (m *Manager) find(slot core.SlotID) (*managerTM, *managerSlot) {
	tm := m.tms[slot.Resource]
	if tm == nil {
		return nil, nil
	}
	i, ok := slices.BinarySearchFunc(tm.slots, slot.Number, func(s *managerSlot, n int) int { return cmp.Compare(s.number, n) })
	if !ok {
		return tm, nil
	}
	return tm, tm.slots[i]
}

// Requested records the outcome of a RequestSlot. After an Unavailable error, the TaskManager may or may not have
// received the request, so it is retried with the same allocation. Any other error is a rejection.
func (m *Manager) Requested(now time.Time, slot core.SlotID, alloc core.AllocationID, err error) []ManagerEffect {
	tm, s := m.find(slot)
	if s == nil || s.alloc != alloc || s.state != slotRequested {
		return nil // a late response: a report came first, or the TaskManager has registered again
	}
	s.inFlight = false
	s.changed = now
	switch {
	case err == nil:
		s.set(slotAllocated, s.job, s.alloc)
		return nil
	case core.KindOf(err) == core.Unavailable && s.attempts < maxSlotRequests:
		s.retryAt = now.Add(m.cfg.RetryInterval)
		m.reindex(now, tm)
		return nil
	}
	// The slot is taken, or its TaskManager does not respond. The job gets another slot, and this one is not used until
	// its next report or retryAt.
	s.set(slotUnknown, core.JobID{}, core.AllocationID{})
	s.retryAt = now.Add(10 * m.cfg.RetryInterval)
	m.reindex(now, tm)
	return m.match(now)
}

// Tick handles timeouts: it retries slot requests, and releases workers that did not register or have been idle.
func (m *Manager) Tick(now time.Time) []ManagerEffect {
	var out []ManagerEffect
	due := func(tm *managerTM) bool { return !now.Before(tm.due) }
	for _, tm := range m.retrying.takeWhile(due) {
		for _, s := range tm.slots {
			if s.retryAt.IsZero() || now.Before(s.retryAt) {
				continue
			}
			if s.state == slotRequested && m.wanted(s) {
				out = append(out, m.request(now, tm, s))
				continue
			}
			s.set(slotFree, core.JobID{}, core.AllocationID{})
			m.hold(tm, s, holding{})
		}
		m.reindex(now, tm)
	}
	for _, w := range m.starting.takeWhile(due) {
		m.startFailed(now, w)
		cause := fmt.Sprintf("it did not register within %v", m.cfg.RegistrationTimeout)
		if w.inherited {
			cause = "it did not register with the new leader"
		}
		out = append(out, ReleaseWorker{w.id, cause})
	}
	out = append(out, m.match(now)...)
	return append(out, m.releaseIdle(now)...)
}

// wanted reports whether the job of a requested slot still requires all the slots that it holds.
func (m *Manager) wanted(s *managerSlot) bool {
	j := m.jobs[s.job]
	return j != nil && len(m.hosts[s.job]) <= j.needed
}

func (m *Manager) request(now time.Time, tm *managerTM, s *managerSlot) RequestSlot {
	s.state, s.changed, s.inFlight, s.retryAt = slotRequested, now, true, time.Time{}
	s.attempts++
	return RequestSlot{core.SlotID{Resource: tm.id, Number: s.number}, s.job, s.alloc, s.profile}
}

// pick returns the free slot that the rule prefers, or nil if none matches want. It skips some TaskManagers.
func (m *Manager) pick(want core.ResourceProfile, skip []core.ResourceID) (*managerTM, *managerSlot) {
	var best *managerTM
	var slot *managerSlot
	for _, tm := range m.usable.items {
		if best != nil && !m.usable.before(tm, best) || slices.Contains(skip, tm.id) {
			continue
		}
		free := tm.freeSlot(want)
		if free != nil {
			best, slot = tm, free
		}
		if best == m.usable.first() {
			break // the first TaskManager always fits, unless slots differ in size
		}
	}
	return best, slot
}

func (tm *managerTM) freeSlot(want core.ResourceProfile) *managerSlot {
	for _, s := range tm.slots {
		if s.state == slotFree && s.profile.Matches(want) {
			return s
		}
	}
	return nil
}

// compare orders TaskManagers by their shares of free slots or their load, the preferred one first, without dividing.
func (r Rule) compare(a, b *managerTM) int {
	switch {
	case a.avoided && !b.avoided:
		return 1
	case b.avoided && !a.avoided:
		return -1
	}
	shareA, shareB := a.free*b.total, b.free*a.total
	switch r {
	case Pack:
		return cmp.Compare(shareA, shareB)
	case Tasks:
		return cmp.Or(cmp.Compare(a.load*float64(b.total), b.load*float64(a.total)), cmp.Compare(shareB, shareA))
	default:
		return cmp.Compare(shareB, shareA)
	}
}

// IsAtLimit reports whether all slots are taken, and only MaxSlots keeps another worker from being started.
func (m *Manager) IsAtLimit() bool {
	size := m.cfg.WorkerSlots
	return size > 0 && m.cfg.MaxSlots > 0 && m.slots+size > m.cfg.MaxSlots && m.free+len(m.pending)+m.unreported == 0
}

// startWorkers requests enough workers to cover the missing slots, MinSlots and Redundant.
func (m *Manager) startWorkers(now time.Time, unmet int) []ManagerEffect {
	size := m.cfg.WorkerSlots
	if size == 0 || now.Before(m.holdOff) {
		return nil
	}
	coming := (len(m.pending) + m.unreported) * size // A worker's slots are known only from its first report.
	total, free := m.slots+coming, m.free+coming
	workers := func(slots int) int { return max(0, (slots+size-1)/size) }
	n := max(workers(unmet+m.reserve()-free), workers(m.cfg.MinSlots-total))
	if m.cfg.MaxSlots > 0 {
		n = min(n, max(0, m.cfg.MaxSlots-total)/size)
	}
	if n == 0 {
		return nil
	}
	ids := make([]core.ResourceID, n)
	for i := range ids {
		m.workers++
		ids[i] = core.ResourceID(fmt.Sprintf("%s%d", m.cfg.WorkerPrefix, m.workers))
		m.await(ids[i], now.Add(m.cfg.RegistrationTimeout))
	}
	return []ManagerEffect{StartWorkers{ids}}
}

// releaseIdle releases workers that have been idle for TaskManagerTimeout, as far as MinSlots and Redundant allow.
func (m *Manager) releaseIdle(now time.Time) []ManagerEffect {
	for _, tm := range m.idle.takeWhile(func(tm *managerTM) bool { return !now.Before(m.expiry(tm)) }) {
		m.expired.set(tm, true)
	}
	var out []ManagerEffect
	for tm := m.expired.first(); m.spare(tm); tm = m.expired.first() {
		m.remove(tm)
		out = append(out, ReleaseWorker{tm.id, fmt.Sprintf("it was idle for %v", m.cfg.TaskManagerTimeout)})
	}
	return out
}

// spare reports whether MinSlots and Redundant are still met without the idle worker tm, which may be nil.
func (m *Manager) spare(tm *managerTM) bool {
	return tm != nil && (m.Drains(tm.id) || m.slots-tm.total >= m.cfg.MinSlots && m.free-tm.total >= m.reserve())
}

func (m *Manager) expiry(tm *managerTM) time.Time { return tm.idleSince.Add(m.cfg.TaskManagerTimeout) }

// NextTick returns when Tick must be called next. ok is false if no timeout is pending.
func (m *Manager) NextTick(now time.Time) (at time.Time, ok bool) {
	due := func(t time.Time) {
		if !t.IsZero() && (!ok || t.Before(at)) {
			at, ok = t, true
		}
	}
	for _, q := range [...]*queue[*managerTM]{m.retrying, m.starting} {
		if tm := q.first(); tm != nil {
			due(tm.due)
		}
	}
	if tm := m.idle.first(); tm != nil {
		due(m.expiry(tm))
	}
	if tm := m.expired.first(); m.spare(tm) {
		due(m.expiry(tm))
	}
	if j := m.backlog.paused.first(); j != nil {
		due(j.holdOff)
	}
	if now.Before(m.holdOff) {
		due(m.holdOff)
	}
	if begin := m.cfg.Start.Add(m.cfg.StartUp); now.Before(begin) {
		due(begin)
	}
	return at, ok
}

// ManagerCounts holds a Manager's totals.
type ManagerCounts struct{ TaskManagers, Slots, Free, PendingWorkers int }

// Counts returns the numbers of TaskManagers, slots and pending workers.
func (m *Manager) Counts() ManagerCounts {
	return ManagerCounts{
		TaskManagers: len(m.tms), Slots: m.slots, Free: m.free + m.lastResort(), PendingWorkers: len(m.pending),
	}
}

// Staying returns the numbers of TaskManagers that are not being drained, and of their slots.
func (m *Manager) Staying() (taskManagers, slots int) {
	return len(m.tms) - len(m.draining), m.slots - m.leaving
}

// Missing returns how many slots a job requires, and how many of those are neither allocated nor requested.
func (m *Manager) Missing(job core.JobID) (needed, missing int) {
	if j := m.jobs[job]; j != nil {
		return j.needed, j.missing
	}
	return 0, 0
}

// SlotsOf returns the Manager's view of a TaskManager's slots, ordered by number.
func (m *Manager) SlotsOf(id core.ResourceID) []SlotReport {
	tm := m.tms[id]
	if tm == nil {
		return nil
	}
	out := make([]SlotReport, len(tm.slots))
	for i, s := range tm.slots {
		out[i] = SlotReport{s.number, s.profile, s.job, s.alloc}
	}
	return out
}

// Instance returns the ID of a TaskManager's current registration.
func (m *Manager) Instance(id core.ResourceID) (core.InstanceID, error) {
	if tm := m.tms[id]; tm != nil {
		return tm.instance, nil
	}
	return core.InstanceID{}, core.E("find TaskManager", core.NotFound, string(id), errors.New("it is not registered"))
}
