package netty_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
)

// onLine passes each line of a log to a function.
type onLine func(string)

func (f onLine) Write(line []byte) (int, error) {
	f(string(line))
	return len(line), nil
}

// explain and the dashboard show the warnings of an operator, but not the rest of its log.
func TestSecondSubscriberOfANameWarns(t *testing.T) {
	register := netty.Register(netty.MemoryRegisterServerHandler())
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	warnings := make(chan string, 1)
	log := slog.New(slog.NewTextHandler(onLine(func(line string) {
		if strings.Contains(line, "level=WARN") && strings.Contains(line, "subscriber name is in use") {
			select {
			case warnings <- line:
			default:
			}
		}
	}), nil))
	start := func(name string, build func(*stream.Env)) {
		running.Go(func() {
			_, _ = job.Execute(ctx, name, func(env *stream.Env) { // The end of the test cancels it.
				env.Parallelism(1).Checkpointing(stream.Every(50*time.Millisecond), stream.CheckpointDir(t.TempDir()))
				build(env)
			}, job.Logger(log))
		})
	}
	start("publisher", func(env *stream.Env) {
		numbers := datagen.Generate(func(n uint64) uint64 { return n }, datagen.Rate(100))
		stream.To(stream.From(env, numbers), netty.Sink[uint64]("numbers", register))
	})
	for _, name := range []string{"one", "other"} {
		start(name, func(env *stream.Env) {
			numbers := netty.Source[uint64]("numbers", netty.As("billing"), register)
			stream.ForEach(stream.From(env, numbers), func(uint64) error { return nil })
		})
	}
	select {
	case line := <-warnings:
		if !strings.Contains(line, "a name is used by one job at a time") {
			t.Errorf("the warning lacks the cause: %s", line)
		}
	case <-ctx.Done():
		t.Error("neither subscriber has warned")
	}
}
