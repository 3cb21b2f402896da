package job_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
)

// stderrOf runs an embedded job with the default settings and returns what it printed on standard error.
func stderrOf(t *testing.T, build func(numbers *stream.Stream[uint64])) string {
	t.Helper()
	return stderrWhile(t, func() error {
		_, err := job.Execute(t.Context(), "warnings", func(env *stream.Env) {
			build(stream.From(env.Parallelism(2), datagen.Generate(func(n uint64) uint64 { return n }, datagen.Count(20))))
		})
		return err
	})
}

func stderrWhile(t *testing.T, run func() error) string {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	defer func(was *os.File) { os.Stderr = was }(os.Stderr)
	os.Stderr = f
	if err := run(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEmbeddedJobsShowTheWarningsOfOperators(t *testing.T) {
	got := stderrOf(t, func(numbers *stream.Stream[uint64]) {
		stream.Discard(stream.ProcessFunc(numbers, func(ctx *stream.Context[stream.NoKey, uint64], n uint64) error {
			if n == 0 {
				ctx.Log().Info("chatter")
				ctx.Log().Warn("offsets are not committed")
				ctx.Log().Error("the cache is gone")
			}
			return nil
		}))
	})
	if strings.Count(got, "\n") != 2 || !strings.Contains(got, "not committed") || !strings.Contains(got, "is gone") {
		t.Errorf("want the warning and the error alone, got:\n%s", got)
	}
}

func TestEmbeddedJobsCountRepeatedWarnings(t *testing.T) {
	got := stderrOf(t, func(numbers *stream.Stream[uint64]) {
		stream.Discard(stream.ProcessFunc(numbers, func(ctx *stream.Context[stream.NoKey, uint64], _ uint64) error {
			ctx.Log().Warn("no price")
			return nil
		}))
	})
	if !strings.HasSuffix(got, `warning: operator "Process" warned 20 times: no price`+"\n") {
		t.Errorf("standard error:\n%s", got)
	}
}

func TestEmbeddedJobsWithoutTroubleAreSilent(t *testing.T) {
	got := stderrOf(t, func(numbers *stream.Stream[uint64]) {
		reject := func(*uint64, func(uint64)) error { return errors.New("rejected") }
		passed := stream.FlatMapRef(stream.Rebalance(numbers), reject).OnError(stream.Skip)
		stream.Discard(passed)
		stream.Discard(stream.DeadLetters[uint64](passed))
	})
	if got != "" {
		t.Errorf("standard error:\n%s", got)
	}
}

func TestAZeroEventTimeIsWarnedOf(t *testing.T) {
	for at, warns := range map[time.Time]bool{{}: true, time.UnixMilli(0): false} {
		got := stderrOf(t, func(numbers *stream.Stream[uint64]) {
			stream.Discard(stream.EventTime(numbers, stream.Timestamps(func(uint64) time.Time { return at })))
		})
		if strings.Contains(got, "the zero time.Time as its event time") != warns {
			t.Errorf("at %v:\n%s", at, got)
		}
	}
}
