package monitor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/sys/plural"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/explain"
	"github.com/flink-go/flink-go/runtime/metrics"
	"github.com/flink-go/flink-go/scheduler"
)

// valueOf returns a metric of a group.
func valueOf(g *pb.MetricGroup, name string) (value float64, ok bool) {
	for _, m := range g.GetMetrics() {
		if m.GetName() == name {
			return m.GetValue(), true
		}
	}
	return 0, false
}

// metricGroups are the groups of several subtasks.
type metricGroups []*pb.MetricGroup

// where selects the groups of a scope in which a variable has a value.
func (all metricGroups) where(scope, variable, value string) metricGroups {
	return slices.DeleteFunc(slices.Clone(all), func(g *pb.MetricGroup) bool {
		return g.GetScope() != scope || metrics.VarOf(g, variable) != value
	})
}

func (all metricGroups) sum(name string) (sum float64) {
	for _, g := range all {
		v, _ := valueOf(g, name)
		sum += v
	}
	return sum
}

func (all metricGroups) has(name string) bool {
	return slices.ContainsFunc(all, func(g *pb.MetricGroup) bool {
		_, ok := valueOf(g, name)
		return ok
	})
}

// skipCounters count the records that an error policy, the format of a source, and a NOT NULL column of a sink drop.
var skipCounters = []string{"numRecordsSkipped", "skippedRecords", "numNullRecordsDropped"}

// operatorFacts sums up the operators of a vertex from the metrics of its running subtasks.
func (m *Monitor) operatorFacts(
	ctx context.Context, j *scheduler.ArchivedJob, v *graph.JobVertex, labels map[core.OperatorID]string,
	groups metricGroups,
) []explain.Operator {
	_, dropped := drops.Split(j.Accumulators)
	slices.SortFunc(dropped, func(a, b drops.Drop) int { return cmp.Compare(b.Count, a.Count) })
	all := make([]explain.Operator, len(v.Operators))
	for i, g := range v.Operators {
		own := groups.where(metrics.ScopeOperator, metrics.VarOperator, g.ID.String())
		op := explain.Operator{
			Name: title(labels[g.ID], g.Name), In: own.sum("numRecordsIn"),
			InRate: own.sum("numRecordsInPerSecond"), OutRate: own.sum("numRecordsOutPerSecond"),
			Late: own.sum("numLateRecordsDropped"), LateRate: own.sum("numLateRecordsDroppedPerSecond"),
			Pending: own.sum("pendingRecords"), PendingGrowth: own.sum("pendingRecordsGrowthPerSecond"),
			Splits: int(own.sum("numOpenSplits")), BehindTransactions: int(own.sum("numSplitsBehindTransactions")),
			Unreachable: int(own.sum("numUnreachableSplits")), FailingListings: int(own.sum("numFailingListings")),
			DeadLetters: own.sum("numDeadLetters"), DeadLetterRate: own.sum("numDeadLettersPerSecond"),
			NeedsCheckpoints:  len(own) > 0 && int(own.sum("needsCheckpoints")) == len(own),
			FailingModelCalls: int(own.sum("numFailingModelCalls")),
			MakesWatermarks:   own.has("numActiveSplits"),
			UsesEventTime:     own.has("usesEventTime") && j.Graph.Config.RuntimeMode != "BATCH",
		}
		for _, name := range skipCounters {
			op.Skipped += own.sum(name)
			op.SkippedRate += own.sum(name + "PerSecond")
		}
		for _, subtask := range own {
			silence, _ := valueOf(subtask, "modelSilenceTime")
			op.ModelSilence = max(op.ModelSilence, int64(silence))
		}
		if own.has("numTableRows") {
			op.TableRows = new(own.sum("numTableRows"))
		}
		if k := slices.IndexFunc(dropped, func(d drops.Drop) bool { return d.Operator == g.Name && d.UID == g.UID }); k >= 0 {
			op.DropCause = dropped[k].Reason.Cause()
		}
		switch topic := groups.where(topicScope, metrics.VarOperator, g.ID.String()); {
		case topic.has("receivedNotRead"):
			op.Subscription = m.subscriptionFacts(ctx, topic)
		case topic.has("subscribers"):
			op.Publication = publicationFacts(topic, groups.where(subscriberScope, metrics.VarOperator, g.ID.String()))
		}
		all[i] = op
	}
	return all
}

// holderFacts sums up what the operators of a vertex keep in memory.
func holderFacts(v *graph.JobVertex, labels map[core.OperatorID]string, groups metricGroups) (all []explain.Holder) {
	const varHolder = "holder"
	for _, op := range v.Operators {
		first := len(all)
		for _, g := range groups.where(metrics.ScopeOperator+"."+varHolder, metrics.VarOperator, op.ID.String()) {
			what := metrics.VarOf(g, varHolder)
			i := slices.IndexFunc(all[first:], func(h explain.Holder) bool { return h.What == what })
			if i < 0 {
				i, all = len(all)-first, append(all, explain.Holder{Operator: title(labels[op.ID], op.Name), What: what})
			}
			bytes, _ := valueOf(g, "memoryBytes")
			all[first+i].Bytes += bytes
		}
	}
	return all
}

// subscriptionFacts reads the gauges of a pipeline's source, and the registry if it has lost its publisher.
func (m *Monitor) subscriptionFacts(ctx context.Context, topic metricGroups) *explain.Subscription {
	lost := topic.sum("waitingForTopic")+topic.sum("disconnectedPublishers") > 0
	if !topic.has("waitingForTopic") { // a job binary of an older release
		lost = topic.sum("connections") == 0
	}
	sub := &explain.Subscription{Topic: metrics.VarOf(topic[0], varTopic), Connected: !lost}
	if !lost {
		return sub
	}
	registered, _ := m.Published(ctx, sub.Topic) // without a registry the publisher is not named
	if i := slices.IndexFunc(registered, func(t rest.Topic) bool { return t.Name == sub.Topic }); i >= 0 {
		sub.Publisher = registered[i].JobName
		if j, err := ReadJob(ctx, m.cfg.Dispatcher, registered[i].Job); err == nil && j.Status != core.JobRunning {
			sub.PublisherState = j.Status.String()
		}
	}
	return sub
}

// publicationFacts reads the gauges of a pipeline's sink.
func publicationFacts(topic, subscribers metricGroups) *explain.Publication {
	p := &explain.Publication{
		Topic: metrics.VarOf(topic[0], varTopic), Full: topic.sum("bufferFull") > 0,
		Bytes: topic.sum("bufferedMemoryBytes") + topic.sum("bufferedDiskBytes"),
	}
	for _, g := range topic { // each subtask waits for the same subscribers
		awaited, _ := valueOf(g, "awaitedSubscribers")
		p.Awaited = max(p.Awaited, int(awaited))
	}
	most := 0.0
	for _, g := range subscribers {
		name := metrics.VarOf(g, varSubscriber)
		own := subscribers.where(subscriberScope, varSubscriber, name)
		if n := own.sum("unacknowledged"); n > most {
			most, p.Subscriber = n, fmt.Sprintf("%s (%s)", name, plural.Of(int(n), "record"))
			p.Connected = own.sum("connectedSubtasks") > 0
		}
	}
	return p
}
