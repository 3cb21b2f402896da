package monitor

import (
	"testing"

	"github.com/flink-go/flink-go/runtime/explain"
)

func TestOnlyALastingLossCutsAJobOff(t *testing.T) {
	const lost = "the publisher of topic orders"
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
