//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/rpc/wire"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/runtime/registry/registrytest"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// apart are options of a cluster whose processes can be cut off from each other.
func apart(t *testing.T) machine.Options {
	t.Helper()
	if err := machine.NoNetworks(); err != nil {
		prereq.Missing(t, err.Error())
	}
	return machine.Options{JobManagers: 3, Networks: true, Settings: []string{"rest.await-leader-timeout=100 ms"}}
}

// cut lets nothing that from sends reach to, or all of it again.
func (r *running) cut(lost bool, from []*machine.Process, to ...*machine.Process) {
	r.t.Helper()
	for _, p := range from {
		do := r.m.Mend
		if lost {
			do = r.m.Cut
		}
		if err := do(p, to...); err != nil {
			r.t.Fatal(err)
		}
	}
}

// checkEachAnswers checks that one configuration for all machines, as docs/high-availability.md has it, is enough: each
// JobManager answers for the one that leads, and tells what tasks on other machines measure.
func (r *running) checkEachAnswers() {
	id, err := core.ParseJobID(r.job)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, p := range r.m.JobManagers {
		client := r.client(p)
		defer client.Close()
		r.await("metrics of tasks through "+p.Name, func(ctx context.Context) (bool, error) {
			job, err := client.Job(ctx, id)
			if err != nil || len(job.Vertices) == 0 {
				return false, nil //nolint:nilerr // not yet
			}
			found, err := client.SubtaskMetrics(ctx, id, job.Vertices[0].ID, "numRecordsOut")
			return err == nil && len(found) > 0, nil
		})
	}
}

// The leader is cut off from the other JobManagers, and not from TaskManagers and clients: it confirms nothing more and steps down, tasks follow the next
// one and run on.
func TestHAIsolatedLeaderStepsDown(t *testing.T) {
	t.Parallel()
	r := startOn(t, apart(t))
	r.checkEachAnswers()
	before := r.attempts()
	old := r.leader()
	r.cut(true, []*machine.Process{old}, r.m.JobManagers...)
	r.cut(true, r.m.JobManagers, old)
	began := time.Now()
	r.await(old.Name+" that says it does not lead any more", func(ctx context.Context) (bool, error) {
		code, body, err := get(ctx, "GET", "http://"+old.REST+"/registry")
		return err == nil && code == 200 && !strings.Contains(body, `"leader":{"member":"`+old.Name+`"`), nil
	})
	t.Logf("%s stepped down after %s", old.Name, time.Since(began).Round(time.Millisecond))
	code, body, err := get(t.Context(), "PATCH", "http://"+old.REST+"/jobs/"+r.job+"?mode=cancel")
	if err != nil || code < 500 {
		t.Errorf("a cancel at the one that is cut off: %d %s %v", code, body, err)
	}
	next := r.next(old)
	t.Logf("%s leads after %s", next.Name, time.Since(began).Round(time.Millisecond))
	r.same(before, "a leader that is cut off")
	r.progress()
	r.cut(false, []*machine.Process{old}, r.m.JobManagers...)
	r.cut(false, r.m.JobManagers, old)
	r.agree()
	r.same(before, "a leader that is back")
	r.progress()
	r.finish()
	r.stop()
}

// The leader receives what the other JobManagers send, and what it sends is lost; then the inverse. There are two changes of leader at most, and
// checkpoints go on.
func TestHAToleratesOneWayLoss(t *testing.T) {
	// With one JobManager cut off, any stall of the other two for half a second ends the leader's lease. The release
	// size counts the changes for minutes, so it must not share the machine with the tests that compile programs.
	if !prereq.Long() {
		t.Parallel()
	}
	r := startOn(t, apart(t))
	before := r.attempts()
	for _, way := range []string{"sends", "receives"} {
		if changes := r.loseOneWay(way); changes > 2 {
			t.Errorf("nothing that the leader %s arrives: %d changes of leader, want 1 or 2", way, changes)
		}
		r.same(before, "loss one way")
	}
	r.progress()
	r.finish()
	r.stop()
}

// The leader keeps its majority through one JobManager, but no TaskManager reaches it. Checkpoints resume while the
// partition lasts. The deadline is asserted in simulated time, in runtime/registry/node.
func TestLeaderIsCutOffFromTaskManagers(t *testing.T) {
	t.Parallel()
	r := startOn(t, apart(t))
	old := r.leader()
	peer := r.m.JobManagers[(slices.Index(r.m.JobManagers, old)+1)%3]
	others := append([]*machine.Process{peer}, r.m.TaskManagers...)
	partition := func(lost bool) {
		r.cut(lost, []*machine.Process{old}, others...)
		r.cut(lost, others, old)
	}
	partition(true)
	began := time.Now()
	t.Logf("%s leads after %s", r.next(old).Name, time.Since(began).Round(time.Millisecond))
	r.progress()
	partition(false)
	r.agree()
	r.finish()
	r.stop()
}

// loseOneWay loses what the leader sends to the other JobManagers, or receives from them, for a while, and returns how often the leader has changed until
// all agree again: at least once.
func (r *running) loseOneWay(way string) (changes int) {
	r.t.Helper()
	r.agree()
	old := r.leader()
	lose := func(lost bool) {
		if way == "sends" {
			r.cut(lost, []*machine.Process{old}, r.m.JobManagers...)
		} else {
			r.cut(lost, r.m.JobManagers, old)
		}
	}
	sessions := map[int64]bool{}
	r.sessions(sessions)
	lose(true)
	for until := time.Now().Add(time.Duration(prereq.Size(5, 300)) * time.Second); time.Now().Before(until); pause(r.t, 100*time.Millisecond) {
		r.sessions(sessions)
	}
	r.await("change of leader", func(context.Context) (bool, error) {
		r.sessions(sessions)
		return len(sessions) > 1, nil
	})
	r.progress()
	lose(false)
	r.agree()
	r.sessions(sessions)
	return len(sessions) - 1
}

// TaskManagers do not reach each other, and all heartbeats arrive: the tasks fail within the heartbeat timeout.
func TestHATaskManagerPartitionFailsTasks(t *testing.T) {
	t.Parallel()
	prereq.From(t, prereq.Release, "CI has the partitions of JobManagers, which need no such timeout")
	r := startOn(t, apart(t))
	r.cut(true, r.m.TaskManagers, r.m.TaskManagers...)
	began := time.Now()
	r.await("restart of the job", func(ctx context.Context) (bool, error) { return r.m.Restarts(ctx, r.job) > 0, nil })
	t.Logf("restarted after %s", time.Since(began).Round(time.Second))
	r.cut(false, r.m.TaskManagers, r.m.TaskManagers...)
	r.attempts()
	r.progress()
	r.finish()
	r.stop()
}

// Clients write and read the registry through all JobManagers while these are killed (one, or all at once), put to sleep and cut off, both ways or one way. Whatever they were
// answered, there is one order that explains it, and who watches misses nothing. SEED and SECONDS repeat and prolong it.
func TestHARegistryIsLinearizable(t *testing.T) {
	t.Parallel()
	o := apart(t)
	seed := uint64(time.Now().UnixNano())
	if n, err := strconv.ParseUint(os.Getenv("SEED"), 10, 64); err == nil {
		seed = n
	}
	length := time.Duration(prereq.Size(8, 300)) * time.Second
	if n, err := strconv.Atoi(os.Getenv("SECONDS")); err == nil {
		length = time.Duration(n) * time.Second
	}
	t.Logf("SEED=%d", seed)
	r := startOn(t, o)
	before := r.attempts()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	service := wire.NewService(listener, wire.Options{})
	defer func() { _ = service.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	h := registrytest.NewHistory()
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for i, p := range r.m.JobManagers {
		clients.Go(func() { h.Run(ctx, seed, 2*i, registry.NewClient(service, p.RPC)) })
		clients.Go(func() {
			h.Run(ctx, seed, 2*i+1, registry.NewClient(service, p.RPC, r.m.JobManagers[0].RPC, r.m.JobManagers[2].RPC))
		})
		clients.Go(func() {
			t.Logf("the watch through %s has seen %d registers", p.Name, h.Watch(ctx, t, registry.NewClient(service, p.RPC)))
		})
	}
	random := rand.New(rand.NewPCG(seed, 0))
	faults := map[string]int{}
	for h.Age() < length || !h.Enough() && h.Age() < length+2*patience { // a busy machine gets more time
		p := r.m.JobManagers[random.IntN(3)]
		if l, err := r.m.Leader(ctx); err == nil && random.IntN(2) == 0 {
			p = l
		}
		lasts := time.Duration(100+random.IntN(3000)) * time.Millisecond
		what := []string{"kill", "sleep", "cut", "sends nothing", "receives nothing", "kill all"}[random.IntN(6)]
		faults[what]++
		switch what {
		case "kill":
			p.Kill()
			pause(t, lasts)
			err = p.Start()
		case "kill all":
			for _, p := range r.m.JobManagers {
				p.Kill()
			}
			pause(t, lasts)
			for _, p := range r.m.JobManagers {
				err = errors.Join(err, p.Start())
			}
		case "sleep":
			_ = p.Signal(syscall.SIGSTOP)
			pause(t, lasts)
			err = p.Signal(syscall.SIGCONT)
		default:
			for _, lost := range []bool{true, false} {
				if what != "receives nothing" {
					r.cut(lost, []*machine.Process{p}, r.m.JobManagers...)
				}
				if what != "sends nothing" {
					r.cut(lost, r.m.JobManagers, p)
				}
				if lost {
					pause(t, lasts)
				}
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		pause(t, time.Duration(random.IntN(2000))*time.Millisecond)
	}
	r.leader()
	pause(t, time.Second)
	cancel()
	clients.Wait()
	for i, p := range r.m.JobManagers {
		r.await("answer of "+p.Name, func(ctx context.Context) (bool, error) {
			return h.ReadAll(ctx, 100+i, registry.NewClient(service, p.RPC)) == nil, nil
		})
	}
	t.Log("faults: ", fmt.Sprint(faults))
	h.Check(t)
	r.same(before, "faults of JobManagers")
	r.progress()
	r.finish()
	r.stop()
}
