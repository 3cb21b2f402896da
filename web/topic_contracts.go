package web

import (
	"context"
	"slices"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/control/contract/contractcheck"
)

func (s *Server) contracts() contractcheck.Registry {
	return contractcheck.Registry{Registry: s.cfg.Registry, Namespace: conf.NettyConnectorTopicStorage.Get(s.cfg.Conf)}
}

// checkTopics is POST /registry/topics/check.
func (s *Server) checkTopics(ctx context.Context, q *query) (any, error) {
	if s.cfg.Registry == nil {
		return nil, noRegistry()
	}
	var in rest.TopicQuestion
	if err := q.body(&in); err != nil {
		return nil, err
	}
	for _, use := range in.Topics {
		if _, err := s.topicKey(use.Topic); err != nil {
			return nil, err
		}
	}
	found, err := s.contracts().Check(ctx, in.Topics, in.Restores)
	out := rest.TopicFindings{Warnings: found.Warnings}
	for _, b := range found.Breaks {
		out.Breaks = append(out.Breaks, rest.TopicBreak(b))
	}
	return out, err
}

// reportTopics adds to the report on a switch what it takes away from subscribers.
func (s *Server) reportTopics(ctx context.Context, next *graph.JobGraph, out *rest.StateReport) error {
	if s.cfg.Registry == nil {
		return nil
	}
	found, err := s.contracts().Job(ctx, next, true)
	for _, b := range found.Breaks {
		out.States = append(out.States,
			compat.State{Operator: "Topics", Outcome: compat.Dropped, Details: []string{b.Text}})
		out.NeedsConsent = true
	}
	return err
}

// showContract gives a topic its type, and its subscribers the fields that they read.
func showContract(t *rest.Topic, c contract.Contract) {
	if t.Schema != nil {
		c.Type = t.Schema
	}
	published, err := contract.ParseType(c.Type)
	if err != nil {
		return // No job has published it, so both stay unknown.
	}
	t.Type = published.Name()
	for _, f := range published.AllFields() {
		t.Fields = append(t.Fields, rest.TopicField(f))
	}
	for i := range t.Subscribers {
		x := &t.Subscribers[i]
		known := slices.IndexFunc(c.Subscribers, func(s contract.Subscriber) bool {
			return s.Job == x.Job && (s.Name == x.Name || x.Name == "") && s.Reading != nil
		})
		if known < 0 {
			continue
		}
		read, mismatches := contract.Compare(published, c.Subscribers[known].Reading)
		x.Reading = &rest.SubscriberReading{Fields: append([]string{}, read...)}
		for _, m := range mismatches {
			x.Reading.Problems = append(x.Reading.Problems, m.String())
		}
	}
}
