package slots

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
)

func TestAJobLeavesOutdatedTaskManagersIfItFitsOnTheRest(t *testing.T) {
	m := NewManager(ManagerConfig{Avoids: func(id core.ResourceID) bool { return strings.HasPrefix(string(id), "old") }})
	job, now := core.JobID{1}, time.Unix(1, 0)
	add := func(id core.ResourceID, first SlotReport) {
		m.Register(now, id, core.InstanceID{})
		m.Report(now, id, core.InstanceID{}, now, []SlotReport{first, {Number: 1}})
	}
	check := func(needs, outdated int, want string) {
		t.Helper()
		in := m.Inventory()
		got := fmt.Sprint(in.Leavable(job, needs))
		if got != want || in.Outdated.Slots != outdated {
			t.Errorf("it leaves %s of %+v, want %s and %d outdated slots", got, in, want, outdated)
		}
	}
	add("old1", SlotReport{Job: job, Alloc: core.NewAllocationID()})
	add("old2", SlotReport{Job: job, Alloc: core.NewAllocationID()})
	check(2, 0, "[]")
	add("new", SlotReport{})
	check(2, 4, "[old1 old2]")
	check(3, 4, "[]")
	m.Drain(now, "old2", true)
	check(2, 2, "[old2 old1]")
	check(4, 2, "[old2]")
	check(5, 2, "[]")
	m.Deregister(now, "old1")
	check(2, 0, "[old2]")
}
