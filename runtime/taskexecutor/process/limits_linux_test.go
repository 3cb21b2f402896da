package process

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick, deadline := time.NewTicker(5*time.Millisecond), time.After(5*time.Minute)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

func TestMemoryLimitFollowsTheSlots(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector needs more memory")
	}
	const perSlot = 64 << 20
	for _, name := range []string{"cgroup", "watchdog"} {
		t.Run(name, func(t *testing.T) {
			f, r := newFixture(t, func(c *Config) { c.MemoryPerSlot = perSlot }), newRecorder()
			if name == "watchdog" {
				f.cgroups = nil
			} else if f.cgroups == nil {
				prereq.Missing(t, noCgroups)
			}
			c := f.start(t, r, "hold", strconv.Itoa(2*perSlot)).(*child)
			limit := func() int64 {
				if _, err := c.Report(t.Context()); err != nil {
					t.Fatal(err)
				}
				c.mu.Lock()
				defer c.mu.Unlock()
				c.enforce()
				return c.limit
			}
			if got := limit(); got != perSlot {
				t.Errorf("limit of one slot: %d", got)
			}
			c.Resize(4)
			c.Deploy(&pb.SubmitTasksRequest{})
			select {
			case <-r.states:
			case cause := <-r.exited:
				t.Fatalf("a worker with four slots could not use the memory of two: %v", cause)
			}
			c.Resize(1)
			if got := limit(); got != 4*perSlot {
				t.Errorf("the limit fell to %d while the memory is in use", got)
			}
			c.Resize(3)
			if got := limit(); got != 3*perSlot {
				t.Errorf("limit of three slots: %d", got)
			}
			c.Stop(false)
			if cause := r.wait(t); cause != nil {
				t.Error(cause)
			}
		})
	}
}

// RLIMIT_DATA alone would let this worker pass.
func TestWorkerAboveItsLimitIsKilledWithoutCgroup(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector needs more memory")
	}
	f, r := newFixture(t, func(c *Config) { c.MemoryPerSlot = 64 << 20 }), newRecorder()
	f.cgroups = nil
	f.start(t, r, "hold", strconv.Itoa(80<<20)).Deploy(&pb.SubmitTasksRequest{})
	if cause := r.wait(t); !strings.Contains(cause.GetMessage(), "out of memory: it was killed at its limit of 64 MiB") {
		t.Errorf("cause %v", cause)
	}
}

func TestKillAtTheLimitNamesTheAnnouncedHolder(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector needs more memory")
	}
	const holder = `operator "Sum" holds much`
	f, r := newFixture(t, func(c *Config) { c.MemoryPerSlot = 64 << 20 }), newRecorder()
	w := f.start(t, r, "announce", strconv.Itoa(80<<20), holder)
	w.Deploy(&pb.SubmitTasksRequest{})
	select {
	case <-r.states:
	case cause := <-r.exited:
		t.Fatal(cause)
	}
	w.Deploy(&pb.SubmitTasksRequest{})
	cause := r.wait(t).GetMessage()
	if !strings.Contains(cause, "out of memory: "+holder) || !strings.Contains(cause, "at its limit of 64 MiB") {
		t.Errorf("cause %v", cause)
	}
}

func TestProcessorsFollowTheTaskManagersQuota(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	c := &child{l: &Launcher{cfg: Config{SlotsTotal: 4}}}
	for quota, want := range map[int]string{1: "1 1", 2: "2 2", 16: "4 16"} {
		runtime.GOMAXPROCS(quota)
		if got := fmt.Sprint(c.processors(1), c.processors(4)); got != want {
			t.Errorf("%d CPUs: one and four slots get %s, want %s", quota, got, want)
		}
	}
}

func TestDaemonsEndWithTheirWorkerWithoutCgroup(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.AdoptOrphans = true })
	f.cgroups = nil
	var pids [2]int
	var stops [2]func()
	for i := range pids {
		r := newRecorder()
		w := f.start(t, r, "daemon")
		w.Deploy(&pb.SubmitTasksRequest{})
		pids[i], _ = strconv.Atoi(string(receive(t, r.events)))
		stops[i] = func() { w.Stop(false); r.wait(t) }
	}
	exists := func(pid int) bool { return unix.Kill(pid, 0) == nil } // also as a zombie
	for i, pid := range pids {
		if !exists(pid) {
			t.Fatalf("daemon %d ended before its worker", i)
		}
		stops[i]()
		eventually(t, "the daemon is reaped", func() bool { return !exists(pid) })
	}
}

func TestDelegationOfCgroupV2(t *testing.T) {
	self := strconv.Itoa(os.Getpid())
	for procs, want := range map[string]string{self + "\n": "+memory", "1\n" + self + "\n": ""} {
		p := cgroups{dir: t.TempDir(), v2: true, log: slog.New(slog.DiscardHandler)}
		for name, content := range map[string]string{
			"cgroup.controllers": "cpu memory\n", "cgroup.subtree_control": "", "cgroup.procs": procs,
		} {
			if err := os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		err := p.delegate()
		control, _ := os.ReadFile(filepath.Join(p.dir, "cgroup.subtree_control"))
		moved, _ := os.ReadFile(filepath.Join(p.dir, groupPrefix+self+"-taskmanager", "cgroup.procs"))
		if alone := want != ""; string(control) != want || (err == nil) != alone || (string(moved) == self) != alone {
			t.Errorf("with processes %q: %v, control %q, moved %q", procs, err, control, moved)
		}
	}
}

func TestWarmHeapLeavesRoomForTheRunningWorker(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ resident, limit, want int64 }{
		{100, 2048, 100},
		{400, 1024, 128},
		{600, 1024, 0},
		{8000, 64000, 1024},
		{100, 0, 0}, // an unknown limit
	} {
		if got := warmHeapFor(c.resident*mib, c.limit*mib); got != c.want*mib {
			t.Errorf("%d of %d MiB in use: %d MiB, want %d", c.resident, c.limit, got/mib, c.want)
		}
	}
}
