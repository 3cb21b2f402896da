package slots

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// Block replaces the TaskManagers that jobs avoid. A blocked one counts as draining, except that it serves a job that
// could not run otherwise, and that a worker is released as soon as it is idle. A job uses its suspects after the
// other TaskManagers, but before blocked ones.
func (m *Manager) Block(
	now time.Time, blocked []core.ResourceID, suspects map[core.JobID][]core.ResourceID,
) []ManagerEffect {
	before := m.blocked
	m.blocked, m.suspects = nil, suspects
	for _, id := range blocked {
		if m.tms[id] != nil {
			m.blocked = append(m.blocked, m.tms[id])
		}
	}
	for _, tm := range slices.Concat(before, m.blocked) {
		tm.blocked = slices.Contains(m.blocked, tm)
		m.version++
		m.reindex(now, tm)
	}
	return m.match(now)
}

// SetLeast says that a job can run on so many slots, however many it requires. It holds until the job requires nothing.
// 0 means that it needs all.
func (m *Manager) SetLeast(job core.JobID, slots int) { m.least[job] = slots }

func (m *Manager) leastOf(job core.JobID) int {
	needed, _ := m.Missing(job)
	return min(cmp.Or(m.least[job], needed), needed)
}

// Shortfall returns how many slots a job would lack without a TaskManager and those that it avoids. It is negative if
// there are slots to spare.
func (m *Manager) Shortfall(job core.JobID, without core.ResourceID) int {
	lacking := m.leastOf(job)
	for _, tm := range m.hosts[job] {
		if !tm.blocked && tm.id != without {
			lacking--
		}
	}
	for _, tm := range m.usable.items {
		if tm.id != without && (!slices.Contains(m.suspects[job], tm.id) || m.isBlocked(without)) {
			lacking -= tm.offered
		}
	}
	return lacking
}

func (m *Manager) isBlocked(id core.ResourceID) bool { return m.tms[id] != nil && m.tms[id].blocked }

// Leavable returns the TaskManagers whose slots a job should give up after a failure on one of them, because it would
// get better ones.
func (m *Manager) Leavable(job core.JobID, failedOn core.ResourceID) (all []core.ResourceID) {
	avoided := map[core.ResourceID]*managerTM{}
	for _, tm := range m.hosts[job] {
		if tm.blocked || tm.id == failedOn && slices.Contains(m.suspects[job], tm.id) {
			avoided[tm.id] = tm
		}
	}
	for _, id := range slices.Sorted(maps.Keys(avoided)) {
		if m.Shortfall(job, id) <= 0 || avoided[id].blocked && m.canReplace(avoided[id], job) {
			all = append(all, id)
		}
	}
	return all
}

// canReplace reports whether the driver can give a job another worker in place of a blocked TaskManager. At the limit
// of slots, that takes the release of this one, which the slots of other jobs prevent.
func (m *Manager) canReplace(tm *managerTM, job core.JobID) bool {
	ofOtherJob := func(s *managerSlot) bool { return s.counted.held && s.job != job }
	size := m.cfg.WorkerSlots
	return size > 0 && m.failed == 0 &&
		(m.capacity()-m.slots >= size || tm.managed && !slices.ContainsFunc(tm.slots, ofOtherJob))
}

// pickFor returns the free slot that a job should get, or nil if there is none.
func (m *Manager) pickFor(job core.JobID, want core.ResourceProfile) (*managerTM, *managerSlot) {
	tm, s := m.pick(want, m.suspects[job])
	if s == nil && m.suspects[job] != nil {
		tm, s = m.pick(want, nil)
	}
	if s != nil || len(m.hosts[job]) >= m.leastOf(job) {
		return tm, s
	}
	for _, tm := range m.blocked {
		s := tm.freeSlot(want)
		if s != nil && !m.Drains(tm.id) && !m.canReplace(tm, job) {
			return tm, s
		}
	}
	return nil, nil
}

// lastResort counts the free slots of blocked TaskManagers.
func (m *Manager) lastResort() (free int) {
	for _, tm := range m.blocked {
		if !m.Drains(tm.id) {
			free += tm.free
		}
	}
	return free
}

// releaseBlocked releases the blocked workers that are idle, unless new ones fail to start.
func (m *Manager) releaseBlocked() (out []ManagerEffect) {
	for _, tm := range slices.Clone(m.blocked) {
		if tm.managed && !tm.idleSince.IsZero() && m.failed == 0 {
			m.remove(tm)
			out = append(out, ReleaseWorker{tm.id, "it is blocked"})
		}
	}
	return out
}
