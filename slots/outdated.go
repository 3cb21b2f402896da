package slots

import (
	"slices"

	"github.com/flink-go/flink-go/core"
)

// Outdated is the part of an Inventory that is on the TaskManagers of ManagerConfig.Avoids, which a rollout drains.
// Unlike those in Inventory.Draining, they still give out slots as a last resort, and so are also in the other counts.
// It is empty while no other TaskManager has slots.
type Outdated struct {
	TaskManagers []core.ResourceID
	Slots, Free  int
	Held         map[core.JobID]int
}

// countOutdated completes an Inventory that has all else.
func (m *Manager) countOutdated(in *Inventory) Outdated {
	o := Outdated{Held: map[core.JobID]int{}}
	for id, tm := range m.outdated {
		if slices.Contains(in.Draining, id) {
			continue
		}
		o.TaskManagers, o.Slots, o.Free = append(o.TaskManagers, id), o.Slots+tm.total, o.Free+tm.offered
		for _, s := range tm.slots {
			if s.counted.held {
				o.Held[s.job]++
			}
		}
	}
	if o.Slots == 0 || o.Slots == in.Slots {
		return Outdated{}
	}
	slices.Sort(o.TaskManagers)
	return o
}

// Leavable returns the TaskManagers that a job leaves in a move that needs so many slots: the draining and the outdated
// ones if it fits on the rest, or else only the draining ones. It is nil if the job can leave none of its own.
func (in *Inventory) Leavable(job core.JobID, needs int) []core.ResourceID {
	h, outdated := in.Jobs[job], in.Outdated.Held[job]
	room := h.Held + in.Free
	switch {
	case outdated > 0 && room-outdated-in.Outdated.Free >= needs:
		return slices.Concat(in.Draining, in.Outdated.TaskManagers)
	case h.Leaving > 0 && room >= needs:
		return in.Draining
	}
	return nil
}
