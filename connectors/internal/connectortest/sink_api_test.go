package connectortest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
)

// lostWriter loses every transaction.
type lostWriter struct{ checkpoint, commits atomic.Int64 }

func (*lostWriter) Write(*int) error                    { return nil }
func (*lostWriter) Flush() error                        { return nil }
func (*lostWriter) Close() error                        { return nil }
func (*lostWriter) Prepare() ([]stream.Prepared, error) { return nil, errors.ErrUnsupported }

func (w *lostWriter) PrepareCheckpoint(id int64) ([]stream.Prepared, error) {
	w.checkpoint.Store(id)
	return []stream.Prepared{{}}, nil
}

func (w *lostWriter) Commit(context.Context, stream.Transaction) error {
	w.commits.Add(1)
	return stream.Permanent(errors.New("transaction expired"))
}

func TestPermanentErrorIsNeitherRetriedNorRestarted(t *testing.T) {
	w := new(lostWriter)
	_, err := job.Execute(t.Context(), "test", func(env *stream.Env) {
		env.Parallelism(1).RestartStrategy(stream.FixedDelay(3, 0))
		env.Checkpointing(stream.Every(10 * time.Millisecond))
		open := func(*stream.RuntimeContext) (stream.Writer[int], error) { return w, nil }
		stream.To(stream.From(env, collection.Of(1)), open)
	})
	if err == nil || !strings.Contains(err.Error(), "transaction expired") || w.commits.Load() != 1 || w.checkpoint.Load() == 0 {
		t.Errorf("%d commits, checkpoint %d, error %v", w.commits.Load(), w.checkpoint.Load(), err)
	}
}

func TestSinkOptionsAreValidatedWithTheGraph(t *testing.T) {
	env := stream.NewEnv("test", nil)
	info := stream.SinkInfo{Name: "Ledger", Faults: []string{"no table"}}
	stream.To(stream.From(env, collection.Of(1)), stream.DescribeSink[int](info, nil))
	_, err := env.StreamGraph()
	if err == nil || !strings.Contains(err.Error(), `sink "Ledger": no table`) || !strings.Contains(err.Error(), "sink_api_test.go:") {
		t.Errorf("got %v", err)
	}
}
