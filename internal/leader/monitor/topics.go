package monitor

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
	"github.com/flink-go/flink-go/runtime/registry"
)

// Published returns the registered topic of a name, if there is one, or all for "".
func (m *Monitor) Published(ctx context.Context, name string) ([]rest.Topic, error) {
	return m.PublishedIf(ctx, func(other string) bool { return other == name || name == "" })
}

// PublishedIf returns the registered topics whose names are wanted. Their fields are named as connectors/netty writes
// them. An entry that cannot be decoded is left out.
func (m *Monitor) PublishedIf(ctx context.Context, wanted func(name string) bool) ([]rest.Topic, error) {
	if m.cfg.Registry == nil {
		return nil, core.E("read topics", core.NotFound, "", errors.New("this JobManager has no registry"))
	}
	namespace := registry.TopicKey(conf.NettyConnectorTopicStorage.Get(m.cfg.Conf)).GetName() + "/"
	entries, _, err := m.cfg.Registry.Read(ctx,
		&pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_TOPIC, Below: namespace, Stale: true})
	if err != nil {
		return nil, err
	}
	topics := []rest.Topic{}
	at := map[string]int{}
	for _, e := range entries { // a topic is before its subtasks
		name, subtask, isSubtask := strings.Cut(strings.TrimPrefix(e.GetKey().GetName(), namespace), "/")
		i, known := at[name]
		_, isContract := contract.TopicOf(name)
		switch {
		case isContract, servicewire.IsEntry(name):
		case !isSubtask && wanted(name):
			t := rest.Topic{Reads: []string{}}
			if json.Unmarshal(e.GetValue(), &t) == nil {
				t.Name, at[name] = name, len(topics)
				topics = append(topics, t)
			}
		case known && !strings.Contains(subtask, "/"):
			r := struct {
				rest.TopicSubtask
				End json.RawMessage `json:"end"` // a mark of one that has ended
			}{Generation: e.GetRevision()}
			if json.Unmarshal(e.GetValue(), &r) == nil && r.End == nil {
				r.Attempt &= 0xffff // the registry has core.ExecutionAttemptID.Order
				topics[i].Registered++
				topics[i].Subtasks = append(topics[i].Subtasks, r.TopicSubtask)
			}
		}
	}
	for _, t := range topics {
		slices.SortFunc(t.Subtasks, func(a, b rest.TopicSubtask) int { return a.Subtask - b.Subtask })
	}
	return topics, nil
}

// Contracts returns those of the topics whose names begin with a prefix. One that cannot be decoded is left out.
func (m *Monitor) Contracts(ctx context.Context, prefix string) (map[string]contract.Contract, error) {
	below := registry.TopicKey(conf.NettyConnectorTopicStorage.Get(m.cfg.Conf), contract.EntryOf("")).GetName()
	entries, _, err := m.cfg.Registry.Read(ctx,
		&pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_TOPIC, Below: below + prefix, Stale: true})
	all := map[string]contract.Contract{}
	for _, e := range entries {
		var c contract.Contract
		if json.Unmarshal(e.GetValue(), &c) == nil {
			all[strings.TrimPrefix(e.GetKey().GetName(), below)] = c
		}
	}
	return all, err
}

// What the sink of a topic tells is in topicScope, what it tells of a subscriber in subscriberScope, by these variables (connectors/netty).
const (
	topicScope        = metrics.ScopeOperator + ".pipeline.topic"
	subscriberScope   = topicScope + ".subscriber.of_job"
	varTopic          = "topic"
	varSubscriber     = "subscriber"
	varSubscribingJob = "of_job"
)

// AddTo adds to a topic what all subtasks of its publisher together tell; names are those of jobs.
func (m *Metrics) AddTo(t *rest.Topic, names map[core.JobID]string) {
	publisher, first := t.Job.String(), true
	for key, task := range m.tasks {
		if key.job != publisher {
			continue
		}
		for _, g := range task.groups {
			if metrics.VarOf(g, varTopic) != t.Name {
				continue
			}
			value := func(name string) int64 {
				v, _ := valueOf(g, name)
				return int64(v)
			}
			switch g.GetScope() {
			case topicScope:
				epoch, final := value("epoch"), value("finalEpoch")
				if !first {
					epoch, final = min(epoch, t.Epoch), min(final, t.FinalEpoch)
				}
				t.Epoch, t.FinalEpoch, first = epoch, final, false
				t.Dropped = max(t.Dropped, value("droppedSubscribers")) // each subtask counts them all
			case subscriberScope:
				job, err := core.ParseJobID(metrics.VarOf(g, varSubscribingJob))
				if err != nil {
					continue
				}
				one := rest.Subscriber{Name: metrics.VarOf(g, varSubscriber), Job: job, JobName: names[job], Connected: int(value("connectedSubtasks")),
					Lag: value("lag"), Unacknowledged: value("unacknowledged"), Credit: value("credit"), Epoch: value("epoch")}
				i := slices.IndexFunc(t.Subscribers, func(x rest.Subscriber) bool { return x.Name == one.Name && x.Job == job })
				if i < 0 {
					t.Subscribers = append(t.Subscribers, one)
					continue
				}
				x := &t.Subscribers[i]
				x.Connected, x.Credit, x.Epoch = min(x.Connected, one.Connected), min(x.Credit, one.Credit), min(x.Epoch, one.Epoch)
				x.Lag, x.Unacknowledged = x.Lag+one.Lag, x.Unacknowledged+one.Unacknowledged
			}
		}
	}
}
