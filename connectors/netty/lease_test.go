package netty_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/connectors/netty/registertest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
)

func TestLeases(t *testing.T) {
	memory := netty.MemoryRegisterServerHandler()
	registertest.RunLeases(t, func(t *testing.T, _ core.JobID) netty.RegisterServerHandler { return started(t, memory(nil)) })
}

// unreliable wraps a simulation's registry, and blocks calls during an outage.
type unreliable struct {
	operator.Registry
	w *simWorld
}

// outage makes the registry unreachable for a time.
func (w *simWorld) outage(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.say("the registry is unreachable for %v", d)
	if d > time.Until(w.reachable) { // A short outage does not end a longer one, for which calls still wait.
		w.reachable = time.Now().Add(d)
	}
}

func (u unreliable) await(ctx context.Context) error {
	u.w.mu.Lock()
	wait := time.Until(u.w.reachable)
	u.w.mu.Unlock()
	if wait <= 0 {
		return nil
	}
	select {
	case <-time.After(wait):
		return nil
	case <-ctx.Done():
		return core.E("ask registry", core.Unavailable, "", context.Cause(ctx))
	}
}

func (u unreliable) Commit(ctx context.Context, changes ...operator.RegistryChange) (int64, error) {
	if err := u.await(ctx); err != nil {
		return 0, err
	}
	return u.Registry.Commit(ctx, changes...)
}

func (u unreliable) Read(ctx context.Context, name string) (operator.RegistryEntry, error) {
	if err := u.await(ctx); err != nil {
		return operator.RegistryEntry{}, err
	}
	return u.Registry.Read(ctx, name)
}

func (u unreliable) Watch(ctx context.Context, name string, changed func([]operator.RegistryEntry) error) error {
	return u.Registry.Watch(ctx, name, func(entries []operator.RegistryEntry) error {
		if err := u.await(ctx); err != nil {
			return err
		}
		return changed(entries)
	})
}

func TestSimulatedPipeline_OutlivesItsRegistry(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		time.Sleep(300 * time.Millisecond)
		w.outage(time.Hour)
		w.cut()
		w.end()
	})
}

func TestSimulatedPipeline_PublisherRegistersAgainAfterItsLeaseExpired(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		time.Sleep(300 * time.Millisecond)
		w.jobs[0].pause(10 * time.Second)
		forgetTopic(t, w.topics(), "topic-0")
		w.jobs[1].crash(errCrash) // forces the subscriber to look the publisher up again
		w.end()
		if w.jobs[0].attempt != 1 {
			t.Errorf("the publisher needed %d attempts", w.jobs[0].attempt)
		}
	})
}

func TestPublisherThatLostItsTopicIsFenced(t *testing.T) {
	t.Setenv("FLINKGO_NETTYCONNECTOR_REGISTERSERVER_LEASE", "1 s")
	registry := operator.NewMemoryRegistry()
	takeOver := sync.OnceFunc(func() {
		for err := error(core.E("", core.Conflict, "", nil)); core.KindOf(err) == core.Conflict; {
			entry, _ := registry.Read(t.Context(), "numbers")
			_, err = registry.Commit(t.Context(), operator.RegistryChange{Name: "numbers", Revision: entry.Revision,
				Action: operator.RegistryPut, Value: []byte(`{"job":"` + core.NewJobID().String() + `","job-name":"successor"}`)})
		}
	})
	_, err := job.Execute(t.Context(), "publisher", func(env *stream.Env) {
		env.Parallelism(1).RestartStrategy(stream.NoRestart())
		numbers := datagen.Generate(func(n uint64) uint64 { takeOver(); return n }, datagen.Rate(100))
		stream.To(stream.From(env, numbers), netty.Sink[uint64]("numbers", netty.Register(handlerOver(registry))))
	})
	if err == nil || !strings.Contains(err.Error(), `lease of the topic was lost: topic "numbers" is published by job "successor"`) {
		t.Errorf("it ended with %v", err)
	}
}

// A job that is refused one of its topics never holds another, and a job that gets them all leaves none behind.
func TestJobClaimsAllOfItsTopicsOrNone(t *testing.T) {
	registry := operator.NewMemoryRegistry()
	register := netty.Register(handlerOver(registry))
	publish := func() error {
		_, err := job.Execute(t.Context(), "publisher", func(env *stream.Env) {
			env.Parallelism(2).RestartStrategy(stream.NoRestart())
			for _, topic := range []string{"a", "b", "c"} {
				stream.To(stream.From(env, datagen.Generate(number, datagen.Count(3))), netty.Sink[uint64](topic, register))
			}
		})
		return err
	}
	h := netty.HandlerOf(registry)
	if err := h.CreateTopicNode(t.Context(), netty.Topic{Name: "b", Job: core.NewJobID(), JobName: "first", Parallelism: 1}); err != nil {
		t.Fatal(err)
	}
	if err := publish(); err == nil || !strings.Contains(err.Error(), `topic "b" is published by job "first"`) {
		t.Errorf("it ended with %v", err)
	}
	if revision, _ := registry.Commit(t.Context()); revision != 2 {
		t.Errorf("the refused job has written to the registry %d times", revision-2)
	}
	forgetTopic(t, registry, "b")
	if err := publish(); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"a", "b", "c"} {
		if there, err := h.IsExist(t.Context(), topic); there || err != nil {
			t.Errorf("topic %s is there: %t, %v", topic, there, err)
		}
	}
}

// lockedBuffer is a thread-safe log buffer, needed because timer goroutines may log at any time.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func TestSimulatedPipeline_WaitingIsLogged(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		var log lockedBuffer
		w := newSimWorld(t, 1)
		w.log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		w.outage(5 * time.Second)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		w.end()
		for _, want := range []string{"waiting for a publisher of the topic", "waiting for the registry"} {
			if strings.Count(log.String(), want) != 1 {
				t.Errorf("want %q once in:\n%s", want, &log)
			}
		}
	})
}

// A subscriber must not mistake an expired lease for the publisher's end, or the publisher would wait for its goodbye.
func TestSimulatedPipeline_GoodbyeReachesAPublisherWhoseLeaseExpired(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.start([][]int{{}, {0}}, netty.AtLeastOnce)
		time.Sleep(1100 * time.Millisecond) // the input ends before the next renewal
		forgetTopic(t, w.topics(), "topic-0")
		w.end()
	})
}

// Near the end of input, the lease expires and the subscriber briefly loses its connection to the publisher.
func TestSimulatedPipeline_GoodbyeOutlastsAnExpiredLease(t *testing.T) {
	for name, disturb := range map[string]func(w *simWorld){
		"connections are cut":     (*simWorld).cut,
		"the publisher restarts":  func(w *simWorld) { w.jobs[0].crash(errCrash) },
		"the subscriber restarts": func(w *simWorld) { w.jobs[1].crash(errCrash) },
	} {
		for at := 1000 * time.Millisecond; at < 1600*time.Millisecond; at += 40 * time.Millisecond {
			t.Run(fmt.Sprint(name, " at ", at), func(t *testing.T) {
				simtest.Run(t, 1, func(t *testing.T) {
					w := newSimWorld(t, uint64(at.Milliseconds()))
					w.start([][]int{{}, {0}}, netty.AtLeastOnce)
					time.Sleep(at)
					forgetTopic(t, w.topics(), "topic-0")
					w.outage(time.Second)
					disturb(w)
					w.end()
				})
			})
		}
	}
}
