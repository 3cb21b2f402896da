package main

import (
	"context"
	"fmt"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/client/topiccheck"
	"github.com/flink-go/flink-go/internal/control/contract"
)

// checkTopics prints what the next version of a job lacks of its topics or takes from their subscribers. breaks says
// that it needs consent, and refusal is set if that is not given.
func (a *app) checkTopics(ctx context.Context, next *graph.JobGraph, consent bool) (breaks bool, refusal error) {
	if len(next.Topics) == 0 {
		return false, nil
	}
	c, err := a.config()
	if err != nil {
		return false, err
	}
	found, err := withClient(a, func(client *rest.Client) (contract.Findings, error) {
		return topiccheck.Ask(ctx, client, c, next, true)
	})
	warnings, refusal := found.Outcome(consent)
	if err != nil {
		warnings = append(warnings, "the fields of topics can only be checked when the job starts: "+err.Error())
	}
	for _, w := range warnings {
		_, _ = fmt.Fprintln(a.err, "warning:", printable(w))
	}
	return len(found.Breaks) > 0, refusal
}
