package monitor

import (
	"testing"

	"github.com/flink-go/flink-go/runtime/explain"
)

func TestOnlyALastingLossCutsAJobOff(t *testing.T) {
	const lost = "is cut off from the publisher of topic orders"
	var in Input
	for _, sample := range []struct {
		at, measured int64
		connected    bool
		want         Input
	}{
		{1000, 0, true, Input{}},
		{2000, 2000, false, Input{Lost: lost, Since: 2000}},
		{7000, 7000, true, Input{Known: true}},
		{12000, 12000, false, Input{Lost: lost, Since: 12000}},
		{22000, 22000, false, Input{Known: true, Lost: lost, Since: 12000}},
		{27000, 27000, true, Input{Known: true}},
	} {
		source := explain.Operator{Subscription: &explain.Subscription{Topic: "orders", Connected: sample.connected}}
		in = in.after(&explain.Facts{Now: sample.at, Vertices: []explain.Vertex{
			{Subtasks: []explain.Subtask{{Measured: sample.measured}}, Operators: []explain.Operator{source}},
		}})
		if in != sample.want {
			t.Errorf("at %d: got %+v, want %+v", sample.at, in, sample.want)
		}
	}
}

func TestWhatKeepsResultsFromFollowingTheInput(t *testing.T) {
	const now = 100_000
	reads := []explain.Vertex{{Subtasks: []explain.Subtask{{Measured: now, InputAt: now}}}}
	for name, c := range map[string]struct {
		facts explain.Facts
		lost  bool
	}{
		"one aborted checkpoint":   {explain.Facts{FailedInARow: 1}, false},
		"checkpoints fail":         {explain.Facts{FailedInARow: 2}, true},
		"the storage is away":      {explain.Facts{Outages: []explain.Outage{{}}}, true},
		"a worker is frozen":       {explain.Facts{Silences: []explain.Silence{{}}}, true},
		"only metrics are missing": {explain.Facts{Silences: []explain.Silence{{Since: now - 9000}}}, false},
		"no record since it fails": {explain.Facts{FailedAt: now - 20_000, FailedBefore: 1}, true},
		"it has long been idle":    {explain.Facts{FailedAt: now - 70_000, FailedBefore: 1}, false},
		"it reads again":           {explain.Facts{FailedAt: now - 20_000, FailedBefore: 1, Vertices: reads}, false},
	} {
		c.facts.Now = now
		got := Input{}.after(&c.facts)
		if (got.Lost != "") != c.lost {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
