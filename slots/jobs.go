package slots

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// managerJob is a job that requires slots.
type managerJob struct {
	id       core.JobID
	seq      int
	required []Requirement // largest first
	needed   int           // total number of required slots
	holdOff  time.Time     // the job gets no slot until then, because it has just returned a new one

	outdated bool // the rest must be counted again
	missing  int  // required slots that are neither allocated nor requested; 0 during holdOff
	unmet    int  // those of them that a new worker could provide
}

func (j *managerJob) arrival() int { return j.seq }

// backlog indexes the jobs that lack slots, so that an event visits only those that it affects.
type backlog struct {
	outdated       []*managerJob
	missing, unmet int // sums over all jobs

	paused    *queue[*managerJob] // by holdOff
	waiting   *queue[*managerJob] // by arrival
	oversized *queue[*managerJob] // taken from waiting, because they need more than the cluster can have
	smallest  *queue[*managerJob] // the same jobs, by needed

	unwarned *queue[*managerJob] // the latest arrival first
	warned   map[*managerJob]bool
	excused  int // the missing slots of the warned jobs
}

func newBacklog() backlog {
	equal := func(*managerJob, *managerJob) int { return 0 }
	return backlog{
		paused:    newQueue(func(a, b *managerJob) int { return a.holdOff.Compare(b.holdOff) }),
		waiting:   newQueue(equal),
		oversized: newQueue(equal),
		smallest:  newQueue(func(a, b *managerJob) int { return a.needed - b.needed }),
		unwarned:  newQueue(func(a, b *managerJob) int { return b.seq - a.seq }),
		warned:    map[*managerJob]bool{},
	}
}

// outdate makes the next match count the missing slots of a job again. j may be nil.
func (b *backlog) outdate(j *managerJob) {
	if j != nil && !j.outdated {
		j.outdated, b.outdated = true, append(b.outdated, j)
	}
}

// pause keeps slots from a job until a time, or ends that if the time is zero.
func (b *backlog) pause(j *managerJob, until time.Time) {
	j.holdOff = until
	b.paused.set(j, !until.IsZero())
	b.outdate(j)
}

func (b *backlog) setOversized(j *managerJob, oversized bool) {
	b.waiting.set(j, !oversized && j.missing > 0)
	b.oversized.set(j, oversized)
	b.smallest.set(j, oversized)
}

func (b *backlog) setWarned(j *managerJob, warned bool) {
	if b.warned[j] {
		b.excused -= j.missing
		delete(b.warned, j)
	}
	if warned {
		b.excused += j.missing
		b.warned[j] = true
	}
	b.unwarned.set(j, !warned && j.missing > 0)
}

// Require replaces a job's requirements. A job that requires nothing is removed, but its slots stay allocated until
// their TaskManagers report them as free.
func (m *Manager) Require(now time.Time, job core.JobID, required []Requirement) []ManagerEffect {
	m.version++
	j, b := m.jobs[job], &m.backlog
	if j == nil {
		m.seq++
		j = &managerJob{id: job, seq: m.seq}
		m.jobs[job] = j
	}
	needed := 0
	for _, r := range required {
		needed += r.Count
	}
	b.setOversized(j, false)
	b.setWarned(j, b.warned[j] && needed >= j.needed)
	j.needed, j.required = needed, slices.Clone(required)
	slices.SortStableFunc(j.required, func(a, b Requirement) int { return bySize(b.Profile, a.Profile) })
	b.pause(j, time.Time{})
	if needed == 0 {
		delete(m.jobs, job)
		delete(m.least, job)
		m.Weigh(now, job, 0)
	}
	return m.match(now)
}

// Weigh sets how many subtasks a job runs in a slot on average, for the rule Tasks. It holds until the job requires
// nothing. 0 means unknown, and counts as 1.
func (m *Manager) Weigh(now time.Time, job core.JobID, subtasks float64) {
	if m.cfg.Rule != Tasks || m.weights[job] == subtasks {
		return
	}
	if delete(m.weights, job); subtasks > 0 {
		m.weights[job] = subtasks
	}
	done := map[*managerTM]bool{}
	for _, tm := range m.hosts[job] {
		if !done[tm] {
			done[tm] = true
			m.reindex(now, tm)
		}
	}
}

// recount brings the backlog up to date.
func (m *Manager) recount(now time.Time) {
	b := &m.backlog
	for _, j := range b.paused.takeWhile(func(j *managerJob) bool { return !now.Before(j.holdOff) }) {
		b.pause(j, time.Time{})
	}
	for _, j := range b.outdated {
		missing, unmet, warned := 0, 0, b.warned[j]
		if j.holdOff.IsZero() {
			for _, r := range unserved(j.required, m.owned[j.id]) {
				missing += r.Count
				if m.cfg.WorkerSlots > 0 && m.cfg.WorkerProfile.Matches(r.Profile) {
					unmet += r.Count
				}
			}
		}
		b.setWarned(j, false)
		b.missing, b.unmet = b.missing+missing-j.missing, b.unmet+unmet-j.unmet
		j.outdated, j.missing, j.unmet = false, missing, unmet
		b.setWarned(j, warned && missing > 0)
		b.setOversized(j, missing > 0 && b.oversized.has(j))
	}
	b.outdated = nil
}

// capacity is the number of slots that the cluster has or can get.
func (m *Manager) capacity() int {
	if m.cfg.WorkerSlots == 0 {
		return m.slots
	}
	return max(m.slots, cmp.Or(m.cfg.MaxSlots, math.MaxInt))
}

// match assigns free slots to jobs, and starts workers if there are not enough. The oldest job comes first, but one
// that can never have all its slots comes after the others.
func (m *Manager) match(now time.Time) (out []ManagerEffect) {
	out = m.releaseBlocked()
	b, capacity := &m.backlog, m.capacity()
	m.recount(now)
	var visited []*managerJob // more than one stays unserved only if slots differ in size, or are blocked
	for m.free+m.lastResort() > 0 {
		for j := b.smallest.first(); j != nil && j.needed <= capacity; j = b.smallest.first() {
			b.setOversized(j, false)
		}
		for j := b.waiting.first(); j != nil && j.needed > capacity; j = b.waiting.first() {
			b.setOversized(j, true)
		}
		j := cmp.Or(b.waiting.first(), b.oversized.first())
		if j == nil {
			break
		}
		b.setOversized(j, false)
		b.waiting.set(j, false)
		visited, out = append(visited, j), m.serve(now, j, out)
	}
	for _, j := range visited {
		b.outdate(j)
	}
	m.recount(now)
	out = append(out, m.startWorkers(now, b.unmet)...)
	return append(out, m.warn(now)...)
}

// serve requests free slots for a job.
func (m *Manager) serve(now time.Time, j *managerJob, out []ManagerEffect) []ManagerEffect {
	for _, r := range unserved(j.required, m.owned[j.id]) {
		for range r.Count {
			tm, s := m.pickFor(j.id, r.Profile)
			if s == nil {
				break
			}
			s.set(slotRequested, j.id, m.cfg.NewAllocation())
			out = append(out, m.request(now, tm, s))
			m.reindex(now, tm)
		}
	}
	return out
}

// warn tells as many of the latest jobs that there are not enough slots as the coming ones cannot serve.
func (m *Manager) warn(now time.Time) (out []ManagerEffect) {
	b, coming := &m.backlog, len(m.pending)*m.cfg.WorkerSlots
	switch {
	case m.failed >= maxFailedStarts:
		coming = 0
	case b.unmet > 0 && now.Before(m.holdOff):
		coming = b.unmet // more workers will be started after the backoff
	}
	short := b.missing - coming - m.unreported // a TaskManager that has not reported yet has at least one slot
	if short <= 0 && len(b.warned) > 0 {
		for j := range b.warned {
			b.setWarned(j, false)
		}
	}
	for b.excused < short && !now.Before(m.cfg.Start.Add(m.cfg.StartUp)) {
		j := b.unwarned.first()
		b.setWarned(j, true)
		out = append(out, NotEnough{j.id, j.needed, j.needed - j.missing})
	}
	slices.Reverse(out)
	return out
}

func bySize(a, b core.ResourceProfile) int {
	return cmp.Or(cmp.Compare(a.MemoryBytes, b.MemoryBytes), cmp.Compare(a.CPUMilli, b.CPUMilli))
}

// unserved returns the requirements that remain when each owned slot serves the largest requirement that it can.
func unserved(required []Requirement, owned map[core.ResourceProfile]int) []Requirement {
	left := slices.Clone(required)
	for _, p := range slices.SortedFunc(maps.Keys(owned), bySize) {
		n := owned[p]
		for i := range left {
			if p.Matches(left[i].Profile) {
				served := min(n, left[i].Count)
				left[i].Count -= served
				n -= served
			}
		}
	}
	return left
}
