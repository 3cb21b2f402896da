package netty_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
)

// services are an embedded publisher and an exactly-once subscriber that resume from their checkpoint directories.
type services struct {
	t           *testing.T
	dir         string
	register    netty.Option
	parallelism int // the subscriber's parallelism
	out         world
	crashed     atomic.Bool

	subscriberCheckpoints []stream.CheckpointOption
}

// How often the publisher takes checkpoints.
var (
	checkpointsOften = []stream.CheckpointOption{stream.Every(20 * time.Millisecond)}
	checkpointsOnce  = []stream.CheckpointOption{stream.Every(300 * time.Millisecond), stream.MinPause(time.Hour)}
	checkpointsNever = []stream.CheckpointOption{stream.Every(time.Hour)}
)

func (s *services) unlessCrashed(n uint64) uint64 {
	if s.crashed.Load() {
		panic("it breaks here")
	}
	return n
}

// run runs both jobs until the subscriber ends, and returns its error. Once due reports true, they are stopped or crash.
func (s *services) run(records uint64, checkpoints []stream.CheckpointOption, due func() bool, crash bool) error {
	s.crashed.Store(false)
	var running sync.WaitGroup
	defer running.Wait()
	publishing, stopPublisher := context.WithCancel(s.t.Context())
	defer stopPublisher()
	subscribing, stopSubscriber := context.WithCancel(s.t.Context())
	defer stopSubscriber()
	running.Go(func() {
		// the test checks only the subscriber's output
		_, _ = job.Execute(publishing, "publisher", func(env *stream.Env) {
			env.Parallelism(1).Checkpointing(append(checkpoints, stream.CheckpointDir(s.dir+"/publisher"))...)
			numbers := stream.From(env, datagen.Generate(number, datagen.Count(records), datagen.Rate(2000))).UID("in")
			sink := netty.Sink[uint64]("numbers", s.register, netty.WaitFor(1))
			stream.To(stream.Map(numbers, s.unlessCrashed), sink).UID("publish")
		})
		if crash {
			s.crashed.Store(true)
		}
	})
	var read atomic.Int64
	_, err := job.Execute(subscribing, "subscriber", func(env *stream.Env) {
		own := append(slices.Clone(s.subscriberCheckpoints), stream.CheckpointDir(s.dir+"/subscriber"))
		env.Parallelism(s.parallelism).Checkpointing(own...)
		source := netty.Source[uint64]("numbers", s.register, netty.As("subscriber"), netty.Deliver(netty.ExactlyOnce))
		checked := stream.Map(stream.From(env, source).UID("in"), func(n uint64) uint64 {
			if read.Add(1)%20 == 0 && due != nil && due() {
				s.crashed.Store(crash)
				if !crash {
					stopSubscriber()
				}
			}
			return s.unlessCrashed(n)
		})
		stream.To(checked, s.out.sink()).UID("out")
	})
	if crash {
		running.Wait() // a stop would take a savepoint
	}
	return err
}

func (s *services) checkpoints() []string {
	found, _ := filepath.Glob(filepath.Join(s.dir, "subscriber", "*", "chk-*", "_metadata"))
	return found
}

// crashAhead lets both jobs fail when the subscriber has checkpoints that no checkpoint of the publisher covers.
func (s *services) crashAhead(checkpoints []stream.CheckpointOption, committed int) {
	s.t.Helper()
	var known []string
	ahead := 0
	var mu sync.Mutex
	err := s.run(1<<30, checkpoints, func() bool {
		mu.Lock()
		defer mu.Unlock()
		// Only new checkpoints count. The first commit deletes several old ones.
		now, isNew := s.checkpoints(), func(c string) bool { return !slices.Contains(known, c) }
		if s.out.size() >= committed && slices.ContainsFunc(now, isNew) {
			known, ahead = now, ahead+1
		}
		return ahead > 4
	}, true)
	if err == nil || !strings.Contains(err.Error(), "it breaks here") {
		s.t.Fatalf("the subscriber ended with %v", err)
	}
}

func (s *services) finish() {
	s.t.Helper()
	records := uint64(s.out.size() + 1500)
	if err := s.run(records, checkpointsOften, nil, false); err != nil {
		s.t.Fatal(err)
	}
	s.out.want(s.t, "subscriber", records)
}

func TestSubscriberResumesFromAnEarlierCheckpoint(t *testing.T) {
	for name, test := range map[string]func(t *testing.T, s *services){
		"nothing was final": func(_ *testing.T, s *services) {
			s.crashAhead(checkpointsNever, 0)
			s.crashAhead(checkpointsNever, 0)
			s.finish()
		},
		"a checkpoint was final": func(_ *testing.T, s *services) {
			s.crashAhead(checkpointsOnce, 1)
			s.parallelism = 2
			s.crashAhead(checkpointsNever, 0)
			s.finish()
		},
		"a savepoint was final": func(t *testing.T, s *services) {
			if err := s.run(1<<30, checkpointsOften, func() bool { return s.out.size() > 0 }, false); !errors.Is(err, job.ErrStopped) {
				t.Fatal(err)
			}
			s.crashAhead(checkpointsNever, 0)
			s.finish()
		},
		"the publisher has lost its state, and no checkpoint follows the first commit": func(t *testing.T, s *services) {
			s.subscriberCheckpoints = []stream.CheckpointOption{stream.Every(time.Second), stream.MinPause(time.Second)}
			err := s.run(1<<30, checkpointsOften, func() bool { return s.out.size() > 0 }, true)
			if err == nil || !strings.Contains(err.Error(), "it breaks here") {
				t.Fatalf("the subscriber ended with %v", err)
			}
			if err := os.RemoveAll(s.dir + "/publisher"); err != nil {
				t.Fatal(err)
			}
			committed := s.out.size()
			err = s.run(1<<30, checkpointsOften, func() bool { return s.out.size() > committed }, false)
			if err == nil || !strings.Contains(err.Error(), "without its state") || s.out.size() != committed {
				t.Errorf("%d records have become %d, and the subscriber ended with %v", committed, s.out.size(), err)
			}
		},
		"the publisher has lost its state": func(t *testing.T, s *services) {
			s.crashAhead(checkpointsOnce, 1)
			if err := os.RemoveAll(s.dir + "/publisher"); err != nil {
				t.Fatal(err)
			}
			committed, kept := s.out.size(), len(s.checkpoints())
			err := s.run(1<<30, checkpointsOften, nil, false)
			if err == nil || !strings.Contains(err.Error(), "restarted") {
				t.Errorf("the subscriber ended with %v", err)
			}
			if s.out.size() != committed || len(s.checkpoints()) < kept {
				t.Errorf("%d records and %d checkpoints have become %d and %d", committed, kept, s.out.size(), len(s.checkpoints()))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_RESUME", "true")
			register := netty.Register(netty.MemoryRegisterServerHandler())
			test(t, &services{
				t: t, dir: t.TempDir(), register: register, parallelism: 1, subscriberCheckpoints: checkpointsOften,
			})
		})
	}
}
