package netty

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// This file has a sink's side of the topic's contract.

// contractStore is a RegisterServerHandler that keeps contracts, as those of HandlerOf do.
type contractStore interface{ Store() operator.Registry }

// Store implements contractStore.
func (h handler) Store() operator.Registry { return h.registry }

// Store implements contractStore.
func (h clusterHandler) Store() operator.Registry {
	return h.RegisterServerHandler.(contractStore).Store()
}

func describeSubscribers(subscribers []*subscriber) (all []contract.Subscriber) {
	for _, x := range subscribers {
		if !x.over() && !x.Leaving {
			all = append(all, contract.Subscriber{
				Name: x.Name, Job: x.Job, JobName: x.JobName, Reading: x.Reading, Remote: x.Remote,
				Away: len(x.connected) == 0,
			})
		}
	}
	slices.SortFunc(all, func(a, b contract.Subscriber) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// checkContract refuses a type that takes a field away from a subscriber, unless the user has consented. The
// subscribers are those in the registry, or else those of the restored state.
func (o *options) checkContract(
	ctx *stream.RuntimeContext, h RegisterServerHandler, topic string, schema []byte, before *restored,
) error {
	c := contract.Contract{Type: before.schema, Subscribers: describeSubscribers(before.subscribers)}
	store, stores := h.(contractStore)
	if stores {
		defer warnIfSlow(ctx.Log(), h, topic).Stop()
		entry, err := store.Store().Read(ctx.Context(), contract.EntryOf(topic))
		if err == nil && entry.Revision != 0 {
			c = contract.Contract{}
			err = json.Unmarshal(entry.Value, &c)
		}
		if err != nil {
			return fmt.Errorf("read the contract of topic %q: %w", topic, classify(err))
		}
	}
	_, ownCluster := h.(clusterHandler)
	inGraph := o.handler == nil && slices.Contains(ctx.SinkClaims(), o.claimPrefix()+topic)
	switch {
	case c.Type == nil || bytes.Equal(c.Type, schema):
		return nil
	case ownCluster && inGraph && c.Publisher != core.JobID{}: // The Dispatcher, which knows more, has judged it.
		return nil
	case c.Publisher == ctx.JobID() && bytes.Equal(before.schema, schema): // The job returns from a failed upgrade.
		return nil
	}
	next, err := contract.ParseType(schema)
	if err != nil {
		return stream.Permanent(err)
	}
	var found contract.Findings
	_, restores := ctx.RestoredCheckpoint()
	found.Publish(topic, &c, next, restores)
	warnings, refusal := found.Outcome(ctx.Pipelines().MayRemoveFields)
	if refusal != nil {
		return stream.Permanent(refusal)
	}
	for _, text := range warnings {
		notice(ctx.Log(), text)
	}
	return nil
}

// keepContract keeps the topic's contract in the registry up to date with the server's subscribers, until stop is
// called. The first subtask does so for all, since each subscriber connects to it.
func (s *NettyServer) keepContract(task context.Context, h RegisterServerHandler) (stop func()) {
	store, stores := h.(contractStore)
	if !stores || s.cfg.subtask != 0 {
		return func() {}
	}
	registry := handler{store.Store()}
	ctx, cancel := context.WithCancel(task)
	var writer sync.WaitGroup
	writer.Go(func() {
		backoff := retry.NewBackoff(heartbeatInterval, time.Minute)
		for ctx.Err() == nil {
			err := registry.putContract(ctx, s.cfg.topic, s.contract())
			var again <-chan time.Time
			if err == nil {
				backoff.Reset()
			} else if ctx.Err() == nil {
				s.cfg.log.Info("the registry does not know yet which fields the subscribers read", "topic", s.cfg.topic,
					"cause", err)
				again = time.After(backoff.Next())
			}
			select {
			case <-s.contractChanged:
			case <-again:
			case <-ctx.Done():
			}
		}
	})
	return func() {
		cancel()
		writer.Wait()
		last, cancel := context.WithTimeout(task, heartbeatInterval)
		defer cancel()
		if task.Err() == nil { // An outage of the registry does not fail a job that ends.
			_ = registry.putContract(last, s.cfg.topic, s.contract())
		}
	}
}

func (s *NettyServer) contract() contract.Contract {
	s.mu.Lock()
	defer s.mu.Unlock()
	subscribers := describeSubscribers(slices.Collect(maps.Values(s.subscribers)))
	return contract.Contract{Publisher: s.cfg.job, Type: s.cfg.schema, Subscribers: subscribers}
}

// reviewContract has the contract written again if it differs from that in the registry.
func (s *NettyServer) reviewContract() {
	select {
	case s.contractChanged <- struct{}{}:
	default:
	}
}

// putContract stores the contract of a topic that its publisher owns, or deletes it if it has no subscribers.
func (h handler) putContract(ctx context.Context, topic string, c contract.Contract) (err error) {
	change := operator.RegistryChange{Name: contract.EntryOf(topic), Action: operator.RegistryDelete}
	if len(c.Subscribers) > 0 {
		change.Action = operator.RegistryPut
		if change.Value, err = c.Encode(); err != nil {
			return err
		}
	}
	for {
		stored, err := h.registry.Read(ctx, change.Name)
		if err != nil || bytes.Equal(stored.Value, change.Value) {
			return err
		}
		t, node, err := h.topic(ctx, topic)
		if err != nil {
			return err
		}
		if t == nil || t.Job != c.Publisher {
			return fmt.Errorf("topic %q is not registered for this job", topic)
		}
		change.Revision = stored.Revision
		_, err = h.registry.Commit(ctx, operator.RegistryChange{Name: topic, Revision: node.Revision}, change)
		if core.KindOf(err) != core.Conflict {
			return err
		}
	}
}
