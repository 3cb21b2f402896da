package slots

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// Inventory says who has the slots of a cluster. The slots of draining TaskManagers count only as Holding.Leaving.
// Blocked TaskManagers count as draining.
type Inventory struct {
	Slots, Free int
	OnDemand    bool // the cluster starts TaskManagers when it needs them
	Startable   int  // the slots that it may still add in that way
	LastResort  int  // the free slots of blocked TaskManagers
	Draining    []core.ResourceID
	Outdated    Outdated
	Jobs        map[core.JobID]Holding
}

// Holding counts the slots of a job.
type Holding struct {
	Needed  int // what it has declared
	Held    int
	Leaving int
	Blocked int       // those of Leaving whose TaskManagers are only blocked
	Hurry   time.Time // the earliest of its draining TaskManagers; see Manager.Hurry
}

// Inventory returns a copy of the Manager's view.
func (m *Manager) Inventory() Inventory {
	in := Inventory{
		Slots: m.slots, Free: m.free, OnDemand: m.cfg.WorkerSlots > 0, Jobs: make(map[core.JobID]Holding, len(m.jobs)),
	}
	if size := m.cfg.WorkerSlots; size > 0 {
		in.Startable = min(m.capacity()-m.slots, math.MaxInt32) / size * size
	}
	for id, j := range m.jobs {
		in.Jobs[id] = Holding{Needed: j.needed}
	}
	for id, owned := range m.owned {
		h := in.Jobs[id]
		for _, n := range owned {
			h.Held += n
		}
		in.Jobs[id] = h
	}
	in.LastResort = m.lastResort()
	leaving := maps.Clone(m.draining)
	for _, tm := range m.blocked {
		leaving[tm.id] = tm
	}
	for id, tm := range leaving {
		in.Draining, in.Slots = append(in.Draining, id), in.Slots-tm.total
		for _, s := range tm.slots {
			if s.counted.held {
				h := in.Jobs[s.job]
				h.Held, h.Leaving = h.Held-1, h.Leaving+1
				if !m.Drains(id) {
					h.Blocked++
				}
				if h.Hurry.IsZero() || !tm.hurry.IsZero() && tm.hurry.Before(h.Hurry) {
					h.Hurry = tm.hurry
				}
				in.Jobs[s.job] = h
			}
		}
	}
	slices.Sort(in.Draining)
	in.Outdated = m.countOutdated(&in)
	return in
}

// Version changes whenever the Inventory does.
func (m *Manager) Version() int { return m.version }

// Drain stops giving out the slots of a TaskManager, or begins again. Its jobs keep those that they have.
func (m *Manager) Drain(now time.Time, id core.ResourceID, drains bool) []ManagerEffect {
	tm := m.tms[id]
	if tm == nil || m.Drains(id) == drains {
		return nil
	}
	delete(m.draining, id)
	if drains {
		m.draining[id] = tm
	}
	m.version++
	m.reindex(now, tm)
	return m.match(now)
}

// Hurry notes when the moves off a TaskManager must stop its tasks, because it shuts down.
func (m *Manager) Hurry(id core.ResourceID, at time.Time) {
	if tm := m.tms[id]; tm != nil {
		tm.hurry = at
		m.version++
	}
}

// Drains reports whether a TaskManager is being drained.
func (m *Manager) Drains(id core.ResourceID) bool { return m.draining[id] != nil }

// HasRoom reports whether some TaskManager is not being drained, or can be started.
func (m *Manager) HasRoom() bool { return len(m.tms) > len(m.draining) || m.cfg.WorkerSlots > 0 }

// Wish sets how many free slots running jobs could grow or move into. Workers are started and kept for them.
func (m *Manager) Wish(now time.Time, slots int) []ManagerEffect {
	m.wished = slots
	return m.match(now)
}

// reserve is the number of slots that are to be free.
func (m *Manager) reserve() int { return m.cfg.Redundant*m.cfg.WorkerSlots + m.wished }
