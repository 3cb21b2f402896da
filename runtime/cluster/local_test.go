package cluster

import (
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
)

// fixedPortOptions returns localOptions with fixed ports, which the OS will not reassign while the JobManager is down.
func fixedPortOptions(t *testing.T) LocalOptions {
	t.Helper()
	o := localOptions(t, t.TempDir())
	ports, err := freePorts(2, 0)
	if err != nil {
		t.Fatal(err)
	}
	o.Defines = append(o.Defines, define(conf.RestBindPort.Key, strconv.Itoa(ports[0])), define(conf.JobManagerRPCPort.Key, strconv.Itoa(ports[1])))
	return o
}

// After a restart fails halfway, the running processes can be found, completed by the next start, and stopped.
func TestPartlyFailedRestartCanBeCompleted(t *testing.T) {
	o := fixedPortOptions(t)
	o.TaskManagers = 1
	l, err := StartLocal(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	for _, pid := range append(l.Alive(), l.JobManagers[0].PID) {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	if err := endAll(append(slices.Clone(l.TaskManagers), l.JobManagers[0].member)); err != nil {
		t.Fatal(err)
	}
	bad := o
	bad.Defines = append(slices.Clone(o.Defines), "taskmanager.bind-host=0.0.0.0") // rejected without authentication
	if _, err := StartLocal(t.Context(), bad); err == nil {
		t.Error("a TaskManager that is misconfigured starts")
	}
	if found, err := FindLocal(o.Conf); err != nil || found.JobManagersRun() != 1 || found.Running() != 0 {
		t.Errorf("after a start that failed: %+v, %v", found, err)
	}
	again, err := StartLocal(t.Context(), o)
	if err != nil || again.Running() != 1 {
		t.Errorf("%+v, %v", again, err)
	}
	if _, err := StopLocal(o.Conf); err != nil {
		t.Error(err)
	}
	if again != nil && again.JobManagersRun()+again.Running() != 0 {
		t.Error("processes are left")
	}
}

func TestRestartReplacesOnlyTheLostTaskManagers(t *testing.T) {
	o := fixedPortOptions(t)
	o.TaskManagers, o.Slots = 2, 2
	l, err := StartLocal(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	lost := []member{l.JobManagers[0].member, l.TaskManagers[0]}
	for _, m := range lost {
		if err := syscall.Kill(m.PID, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	if err := endAll(lost); err != nil {
		t.Fatal(err)
	}
	again, err := StartLocal(t.Context(), o)
	if err != nil || again.Slots != 4 || again.Running() != 2 || again.TaskManagers[1] != l.TaskManagers[1] {
		t.Errorf("%+v, %v", again, err)
	}
	if _, err := StopLocal(o.Conf); err != nil {
		t.Error(err)
	}
}

// JobManagers that are restarted without the cluster's state file, as after a failed start or a reboot, get their old
// addresses back. Forget discards those addresses.
func TestRestartedJobManagersKeepTheirAddresses(t *testing.T) {
	for _, more := range [][]string{nil, {"high-availability.raft.dir=" + t.TempDir()}} {
		o := LocalOptions{Conf: load(t, append(more, "process.working-dir="+t.TempDir())...), JobManagers: 3}
		plan, err := (&Local{}).planJobManagers(o)
		if err != nil {
			t.Fatal(err)
		}
		again, err := (&Local{}).planJobManagers(o)
		if err != nil {
			t.Fatal(err)
		}
		for i := range plan {
			if !slices.Equal(plan[i].Defines, again[i].Defines) {
				t.Errorf("%v became %v", plan[i].Defines, again[i].Defines)
			}
		}
		o.JobManagers = 5
		if _, err := (&Local{}).planJobManagers(o); core.KindOf(err) != core.Conflict || !strings.Contains(err.Error(), "3 JobManagers") {
			t.Errorf("as many others: %v", err)
		}
		if err := (&Local{JobManagers: plan}).Forget(); err != nil {
			t.Error(err)
		}
		if _, err := (&Local{}).planJobManagers(o); err != nil {
			t.Errorf("after the end of the cluster: %v", err)
		}
	}
}

func freePorts(n, first int) ([]int, error) {
	var held heldPorts
	defer held.release()
	return held.take(n, first, "port")
}

// All three settings name one port, so the JobManagers must also keep out of each other's way.
func TestLocalJobManagersUseTheConfiguredPorts(t *testing.T) {
	free, err := freePorts(1, 0)
	if err != nil {
		t.Fatal(err)
	}
	first := free[0]
	var settings []string
	for _, key := range []string{conf.RestPort.Key, conf.RaftPort.Key, conf.JobManagerRPCPort.Key} {
		settings = append(settings, key+"="+strconv.Itoa(first))
	}
	peers, err := newPeers(load(t, settings...), make([]LocalJobManager, 3))
	if err != nil {
		t.Fatal(err)
	}
	used := map[int]bool{}
	for _, peer := range peers {
		if min(peer.REST, peer.Raft) < first || max(peer.REST, peer.Raft) > first+portRange {
			t.Errorf("%+v is not at or shortly after port %d", peer, first)
		}
		used[peer.REST], used[peer.Raft], used[peer.RPC] = true, true, true
	}
	if len(used) != 9 {
		t.Errorf("a port is used twice: %+v", peers)
	}
}

// The chosen ports are outside the ephemeral range, so they are still free when a crashed JobManager restarts.
func TestFreePortsAvoidEphemeralRange(t *testing.T) {
	ports, err := freePorts(9, 0)
	if err != nil || len(ports) != 9 {
		t.Fatal(ports, err)
	}
	if most := slices.Max(ports); most >= 32_768 { // start of the ephemeral range on Linux; other systems start higher
		t.Errorf("port %d", most)
	}
	if most, sinks := anyFirst+anyRange+portRange, conf.NettyConnectorPortRange.Default[0].From; most >= sinks {
		t.Errorf("ports up to %d, those of sinks begin at %d", most, sinks)
	}
}
