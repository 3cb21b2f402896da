package monitor

import (
	"testing"

	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
	"github.com/flink-go/flink-go/scheduler"
)

func TestEachWayOfSkippingCountsAgainstHealth(t *testing.T) {
	v := &graph.JobVertex{Operators: []graph.Operator{{Name: "Source"}}}
	for _, name := range []string{"numRecordsSkipped", "skippedRecords", "numNullRecordsDropped"} {
		op := new(Monitor).operatorFacts(t.Context(), new(scheduler.ArchivedJob), v, nil, metricGroups{{
			Scope:     metrics.ScopeOperator,
			Variables: []*pb.MetricVariable{{Name: metrics.VarOperator, Value: v.Operators[0].ID.String()}},
			Metrics:   []*pb.Metric{metrics.Gauge(name, 7), metrics.Gauge(name+"PerSecond", 2)},
		}})[0]
		if op.Skipped != 7 || op.SkippedRate != 2 {
			t.Errorf("%s: got %v, and %v per second", name, op.Skipped, op.SkippedRate)
		}
	}
}
