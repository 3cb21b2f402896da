package dispatcher

import (
	"testing"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/scheduler"
	"github.com/flink-go/flink-go/slots"
)

func TestARequestedGraphIsFittedToTheSlots(t *testing.T) {
	withParallelism := func(p int) *graph.JobGraph {
		return &graph.JobGraph{
			Vertices: []graph.JobVertex{{Parallelism: p, MaxParallelism: 128}}, Scaling: make([]graph.VertexScaling, 1),
		}
	}
	for name, c := range map[string]struct {
		cluster  slots.Inventory
		decision scheduler.Decision
		refills  bool
		want     int
	}{
		"free slots":                      {slots.Inventory{Free: 2}, scheduler.Decision{Room: 6}, false, 6},
		"a new leader that knows none":    {slots.Inventory{}, scheduler.Decision{}, false, 4},
		"TaskManagers up to a limit":      {slots.Inventory{Startable: 2}, scheduler.Decision{Room: 4}, false, 6},
		"TaskManagers without a limit":    {slots.Inventory{Startable: 1 << 30}, scheduler.Decision{Room: 4}, false, 10},
		"a refill beside the running job": {slots.Inventory{Free: 2}, scheduler.Decision{Room: 6, Spare: 1}, true, 3},
		"a refill that grows":             {slots.Inventory{Free: 8}, scheduler.Decision{Room: 12}, true, 6},
	} {
		d := &Dispatcher{adaptation: adaptation{cluster: c.cluster}}
		d.cfg.Adaptivity = func(*graph.JobGraph) scheduler.Adaptivity { return scheduler.Adaptivity{Enabled: true} }
		r := &jobManagerRunner{job: withParallelism(4), adaptation: jobAdaptation{decision: c.decision}}
		got, err := d.fitted(r, withParallelism(10), c.refills)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if n := scheduler.SlotsOf(got); n != c.want {
			t.Errorf("%s: %d slots, want %d", name, n, c.want)
		}
	}
}
