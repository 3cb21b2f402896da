package netty

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// This file has a sink's side of the topic's contract.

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
	defer warnIfSlow(ctx.Log(), h, topic).Stop()
	if stored, entry, err := readContract(ctx.Context(), h, topic); err != nil {
		return classify(err)
	} else if entry.Revision != 0 {
		c = stored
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

// keepContract keeps the topic's contract in the registry up to date with the server's subscribers. The first subtask
// does so for all, since each subscriber connects to it. end makes the last change, unless the task is canceled.
func (s *NettyServer) keepContract(task context.Context, h RegisterServerHandler) (end func()) {
	ctx, cancel := context.WithCancel(task)
	var writer sync.WaitGroup
	if s.cfg.subtask == 0 {
		writer.Go(func() { s.writeContract(ctx, h) })
	}
	return func() {
		cancel()
		writer.Wait()
		stops := s.stops()
		if task.Err() != nil || s.cfg.subtask != 0 && stops == nil {
			return
		}
		last, cancel := context.WithTimeout(task, warnAfter)
		defer cancel()
		err := changeContract(last, h, s.cfg.topic, s.cfg.job, func(c *contract.Contract) {
			if s.cfg.subtask == 0 || c.Subscribers == nil {
				s.describeIn(c)
			}
			c.Stops = append(c.Stops, stops...)
		})
		if err != nil { // An outage of the registry does not fail a job that ends.
			s.cfg.log.Info("the topic's contract lacks its last change", "topic", s.cfg.topic, "cause", err)
		}
	}
}

func (s *NettyServer) writeContract(ctx context.Context, h RegisterServerHandler) {
	backoff := retry.NewBackoff(heartbeatInterval, time.Minute)
	for written := false; ctx.Err() == nil; {
		err := changeContract(ctx, h, s.cfg.topic, s.cfg.job, func(c *contract.Contract) {
			s.describeIn(c)
			if !written {
				c.Stops = nil // They are those of an earlier run.
			}
		})
		var again <-chan time.Time
		if err == nil {
			written = true
			backoff.Reset()
		} else if ctx.Err() == nil {
			s.cfg.log.Info("the topic's contract is not up to date yet", "topic", s.cfg.topic, "cause", err)
			again = time.After(backoff.Next())
		}
		select {
		case <-s.contractChanged:
		case <-again:
		case <-ctx.Done():
		}
	}
}

func (s *NettyServer) describeIn(c *contract.Contract) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.Publisher, c.Type = s.cfg.job, s.cfg.schema
	c.Subscribers = describeSubscribers(slices.Collect(maps.Values(s.subscribers)))
}

// stopGenerations is how many generations a topicwire.Stop has at most. It keeps the registry entry small.
const stopGenerations = 8

// stops returns the final lines of the streams, if a subscriber needs them to commit.
func (s *NettyServer) stops() (all []topicwire.Stop) {
	s.mu.Lock()
	defer s.mu.Unlock()
	needsThem := func(x *subscriber) bool { return x.Delivery == ExactlyOnce && !x.over() && !x.Leaving }
	if !slices.ContainsFunc(slices.Collect(maps.Values(s.subscribers)), needsThem) {
		return nil
	}
	for _, j := range s.journals {
		latest := j.generations[max(len(j.generations)-stopGenerations, 0):]
		all = append(all, topicwire.Stop{ID: j.id, Generations: slices.Clone(latest), Final: j.final})
	}
	return all
}

// reviewContract has the contract written again if it differs from that in the registry.
func (s *NettyServer) reviewContract() {
	select {
	case s.contractChanged <- struct{}{}:
	default:
	}
}
