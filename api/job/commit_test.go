package job_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
)

var errEnoughCommits = errors.New("enough commits")

// lockingWriter is a database in which each row waits for a lock of the transaction that was prepared before it.
type lockingWriter struct {
	ctx      context.Context
	released chan struct{} // gets a value for each commit
	each     int           // transactions in a checkpoint
	prepared int
	waited   int
}

func (w *lockingWriter) Write(*uint64) error {
	for ; w.waited < w.prepared; w.waited++ {
		select {
		case <-w.released:
		case <-w.ctx.Done():
			return w.ctx.Err()
		}
	}
	return nil
}

func (w *lockingWriter) Prepare() ([]stream.Prepared, error) {
	if w.waited >= 5*w.each {
		return nil, errEnoughCommits
	}
	w.prepared += w.each
	return slices.Repeat([]stream.Prepared{{Data: []byte("rows")}}, w.each), nil
}

func (w *lockingWriter) Commit(ctx context.Context, _ stream.Transaction) error {
	select {
	case w.released <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *lockingWriter) Flush() error { return nil }
func (w *lockingWriter) Close() error { return nil }

func TestASinkCommitsWhileItsWriterWaitsForThatCommit(t *testing.T) {
	for _, c := range []struct {
		parallelism, transactions int
		skips                     bool
	}{{1, 1, false}, {1, 1, true}, {3, 1, false}, {1, 1500, false}} { // A task lets only 1,000 commits be pending.
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := job.Execute(ctx, "locks", func(env *stream.Env) {
			env.Parallelism(c.parallelism).RestartStrategy(stream.NoRestart())
			env.Checkpointing(stream.Every(10 * time.Millisecond))
			numbers := stream.From(env, datagen.Generate(func(n uint64) uint64 { return n }))
			sink := stream.To(numbers, func(rt *stream.RuntimeContext) (stream.Writer[uint64], error) {
				return &lockingWriter{ctx: rt.Context(), released: make(chan struct{}, 1<<20), each: c.transactions}, nil
			})
			if c.skips {
				sink.OnError(stream.Skip)
			}
		})
		cancel()
		if err == nil || !strings.Contains(err.Error(), errEnoughCommits.Error()) {
			t.Errorf("with %+v, the job has ended with %v, want %v", c, err, errEnoughCommits)
		}
	}
}
