package netty_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/connectors/netty/registertest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/testkit/leaktest"
)

// TestMain checks that finished and canceled sinks and sources leak no goroutines.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // The parallel tests mostly wait.
	goleak.VerifyTestMain(leaktest.Patient(m))
}

func started(t *testing.T, h netty.RegisterServerHandler) netty.RegisterServerHandler {
	t.Helper()
	if err := h.Start(t.Context(), netty.Configuration{}); err != nil {
		t.Fatal(err)
	}
	return h
}

func TestMemoryRegisterServerHandler(t *testing.T) {
	memory := netty.MemoryRegisterServerHandler()
	registertest.Run(t, func(t *testing.T, _ core.JobID) netty.RegisterServerHandler { return started(t, memory(nil)) })
}

// recordingHandler records the calls of one sink subtask. At parallelism 1 it also simulates an earlier attempt that
// ends and deletes the topic just before the first Register.
type recordingHandler struct {
	netty.RegisterServerHandler
	calls []string
}

func (n *recordingHandler) Start(ctx context.Context, c netty.Configuration) error {
	n.calls = append(n.calls, "start")
	return n.RegisterServerHandler.Start(ctx, c)
}

func (n *recordingHandler) Register(ctx context.Context, topic string, r netty.RegisterRecord) (int64, error) {
	call := fmt.Sprintf("register %d of %d", r.Subtask, r.Parallelism)
	if !slices.Contains(n.calls, call) {
		n.calls = append(n.calls, call)
		if r.Parallelism == 1 {
			earlier := r
			earlier.Attempt--
			_, err := n.RegisterServerHandler.Register(ctx, topic, earlier)
			if err := errors.Join(err, n.RegisterServerHandler.Unregister(ctx, topic, earlier), n.RegisterServerHandler.DeleteTopicNode(ctx, topic, r.Job)); err != nil {
				return 0, err
			}
		}
	}
	return n.RegisterServerHandler.Register(ctx, topic, r)
}

func (n *recordingHandler) Unregister(ctx context.Context, topic string, r netty.RegisterRecord) error {
	n.calls = append(n.calls, "unregister")
	return n.RegisterServerHandler.Unregister(ctx, topic, r)
}

func (n *recordingHandler) DeleteTopicNode(ctx context.Context, topic string, job core.JobID) error {
	n.calls = append(n.calls, "delete topic")
	return n.RegisterServerHandler.DeleteTopicNode(ctx, topic, job)
}

func (n *recordingHandler) Shutdown() error {
	n.calls = append(n.calls, "shutdown")
	return n.RegisterServerHandler.Shutdown()
}

// Each sink subtask registers its index and parallelism. At the end it unregisters, deletes the topic and disconnects.
// A subtask that is refused disconnects too.
func TestSinkLeavesTheRegistry(t *testing.T) {
	memory := netty.MemoryRegisterServerHandler()
	publish := func(parallelism int, opts ...netty.Option) (calls [][]string, err error) {
		all := make([]recordingHandler, parallelism)
		register := netty.Register(func(ctx *stream.RuntimeContext) netty.RegisterServerHandler {
			h := &all[ctx.SubtaskIndex()]
			h.RegisterServerHandler = memory(ctx)
			return h
		})
		_, err = job.Execute(t.Context(), t.Name(), func(env *stream.Env) {
			env.Parallelism(parallelism).RestartStrategy(stream.NoRestart())
			stream.To(stream.From(env, datagen.Generate(number, datagen.Count(3))), netty.Sink[uint64]("numbers", append(opts, register)...))
		})
		for i := range all {
			calls = append(calls, all[i].calls)
		}
		return calls, err
	}
	for parallelism := range 3 {
		calls, err := publish(parallelism + 1)
		for i, got := range calls {
			if want := []string{"start", fmt.Sprintf("register %d of %d", i, parallelism+1), "unregister", "delete topic", "shutdown"}; err != nil || !slices.Equal(got, want) {
				t.Errorf("subtask %d of a sink that has ended called %q (%v), want %q", i, got, err, want)
			}
		}
	}
	if _, err := publish(1, netty.Keep(1<<40, 0)); err == nil || !strings.Contains(err.Error(), "nettyconnector.buffer.disk") {
		t.Errorf("a sink that is to keep more than there is room for ended with %v", err)
	}
	if err := memory(nil).CreateTopicNode(t.Context(), netty.Topic{Name: "numbers", Job: core.NewJobID(), JobName: "first", Parallelism: 1}); err != nil {
		t.Fatal(err)
	}
	calls, err := publish(1)
	if want := []string{"start", "shutdown"}; err == nil || !strings.Contains(err.Error(), `published by job "first"`) || !slices.Equal(calls[0], want) {
		t.Errorf("a second publisher called %q (%v), want %q", calls, err, want)
	}
}
