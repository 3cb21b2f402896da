package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/slots"
)

func TestRollout(t *testing.T) {
	type job struct {
		mode              string
		has, onOld, onNew int
	}
	for name, c := range map[string]struct {
		waits    bool // the drain has not begun
		newSlots int  // beside 4 outdated ones
		jobs     []job
		want     []int // the slots that each moves to
	}{
		"one job after the other":         {false, 4, []job{{"fixed", 2, 2, 0}, {"fixed", 2, 2, 0}}, []int{2, 0}},
		"the first job that fits":         {false, 2, []job{{"fixed", 3, 3, 0}, {"fixed", 1, 1, 0}}, []int{0, 1}},
		"a staged job":                    {false, 2, []job{{"staged", 2, 2, 0}}, []int{2}},
		"a job that has just moved":       {false, 4, []job{{"fixed", 2, 2, 2}}, []int{0}},
		"no growth before the drain":      {true, 4, []job{{"reactive", 4, 4, 0}}, []int{0}},
		"no growth after it":              {true, 4, []job{{"reactive", 4, 0, 4}}, []int{0}},
		"growth into further slots":       {true, 6, []job{{"reactive", 4, 0, 4}}, []int{6}},
		"no shrink while slots are due":   {false, 2, []job{{"reactive", 4, 4, 0}}, []int{0}},
		"a job that has grown onto both":  {false, 4, []job{{"reactive", 8, 4, 4}}, []int{4}},
		"a reactive job leaves some room": {false, 4, []job{{"reactive", 2, 0, 2}, {"fixed", 2, 2, 0}}, []int{0, 2}},
	} {
		cluster := slots.Inventory{
			Slots: 4 + c.newSlots, Free: 4 + c.newSlots, Jobs: map[core.JobID]slots.Holding{},
			Outdated: slots.Outdated{Slots: 4, Free: 4, Held: map[core.JobID]int{}},
		}
		var model adaptiveCluster
		var claims []Claim
		for i, j := range c.jobs {
			model.submit("", j.mode, 1, j.has)
			claim, streams := model.jobs[i].Claim, j.mode != "staged"
			claim.Condition = Condition{Live: true, Steady: streams, Ran: true}
			claim.RollsOut, claim.Movable, claim.Enabled = !c.waits, streams, claim.Reactive
			cluster.Jobs[claim.Job] = slots.Holding{Needed: j.has, Held: j.onOld + j.onNew}
			cluster.Outdated.Held[claim.Job] = j.onOld
			cluster.Outdated.Free -= j.onOld
			cluster.Free -= j.onOld + j.onNew
			claims = append(claims, claim)
		}
		var got []int
		for _, d := range new(Adapter).Decide(time.Unix(1, 0), cluster, claims).Jobs {
			got = append(got, d.Slots)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the jobs move to %v slots, want %v", name, got, c.want)
		}
	}
}
