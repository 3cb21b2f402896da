package main

import (
	"context"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
)

// errandJob returns the job of a sqljob.Errand.
func errandJob(spec sqljob.Spec) *session.Job {
	e := spec.Errand
	return shortJob(e.Name, sqljob.ErrandAccumulator, func(ctx context.Context) (any, error) {
		if e.Describe != nil {
			return session.DescribeTable(ctx, e.Describe)
		}
		if e.Visits != nil {
			return session.Visit(ctx, e.Visits...)
		}
		j, err := session.JobAt(spec.Script, spec.Settings, spec.Index)
		if err != nil {
			return nil, err
		}
		return "", j.Release(ctx, e.Release)
	})
}

// shortJob returns a job that adds the result of some work to an accumulator.
func shortJob(name, accumulator string, work func(context.Context) (any, error)) *session.Job {
	open := func(task *stream.RuntimeContext) (stream.Reader[string], error) {
		result, err := work(task.Context())
		if err != nil {
			return nil, err
		}
		return noRows{}, task.List(accumulator).Add(result)
	}
	return &session.Job{Name: name, Build: func(env *stream.Env) {
		env.RestartStrategy(stream.NoRestart())
		stream.Discard(stream.From(env, stream.Source[string]{Name: "Errand", Bounded: true, Parallelism: 1, Open: open}))
	}}
}
