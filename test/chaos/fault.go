package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/test/chaos/machine"
)

// fault is one kind of mischief. do returns what it did, "" if there was nothing to do it to; it may take some time, and
// leaves the cluster so that it can recover.
type fault struct {
	name string
	do   func(ctx context.Context, m *machine.Machine, r *rand.Rand) string
}

func faults() []fault {
	return []fault{
		{"kill-worker", killWorker}, {"kill-taskmanager", killTaskManager}, {"stop-worker", stopWorker},
		{"stop-taskmanager", stopTaskManager}, {"full-disk", fullDisk}, {"failing-fsync", failingFsync},
		{"kill-leader", killLeader}, {"stop-leader", stopLeader}, {"end-leader", endLeader}, {"kill-jobmanager", killJobManager},
		{"kill-jobmanagers", killJobManagers}, {"kill-all", killAll}, {"cut-jobmanager", cutJobManager}, {"cut-taskmanager", cutTaskManager},
	}
}

func killWorker(_ context.Context, m *machine.Machine, r *rand.Rand) string {
	pid, ok := anyWorker(m, r)
	if !ok || syscall.Kill(pid, syscall.SIGKILL) != nil {
		return ""
	}
	return fmt.Sprintf("kill -9 worker %d", pid)
}

func killTaskManager(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	return killed(ctx, m.TaskManagers[r.IntN(len(m.TaskManagers))], time.Duration(r.IntN(2000))*time.Millisecond)
}

// killed kills a process and starts it again; "" is found by the round, which then does not end.
func killed(ctx context.Context, p *machine.Process, wait time.Duration) string {
	p.Kill()
	pause(ctx, wait)
	if err := p.Start(); err != nil {
		return ""
	}
	return fmt.Sprintf("kill -9 %s, a new one after %s", p.Name, wait)
}

// killLeader kills the JobManager that leads.
func killLeader(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	wait := time.Duration(r.IntN(5000)) * time.Millisecond
	p, err := m.Leader(ctx)
	if err != nil {
		return ""
	}
	return "leader: " + killed(ctx, p, wait)
}

// stopLeader lets the JobManager that leads sleep while another one takes over, or for less.
func stopLeader(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	d := time.Duration(100+r.IntN(8000)) * time.Millisecond
	p, err := m.Leader(ctx)
	if err != nil || !suspend(ctx, p.Pid(), d) {
		return ""
	}
	return fmt.Sprintf("SIGSTOP leader %s for %s", p.Name, d)
}

// endLeader ends the JobManager that leads as people do.
func endLeader(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	wait := time.Duration(r.IntN(3000)) * time.Millisecond
	p, err := m.Leader(ctx)
	if err != nil || p.End() != nil {
		return ""
	}
	pause(ctx, wait)
	if err := p.Start(); err != nil {
		return ""
	}
	return fmt.Sprintf("SIGTERM to leader %s, a new one after %s", p.Name, wait)
}

// killJobManager kills any.
func killJobManager(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	return killed(ctx, m.JobManagers[r.IntN(len(m.JobManagers))], time.Duration(r.IntN(3000))*time.Millisecond)
}

// killJobManagers kills all of them at once, and starts them in any order.
func killJobManagers(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	return killedAll(ctx, m.JobManagers, r)
}

// killAll kills everything at once: JobManagers, TaskManagers, and with these the workers.
func killAll(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	return killedAll(ctx, slices.Concat(m.JobManagers, m.TaskManagers), r)
}

// cutJobManager cuts a JobManager, mostly the one that leads, off from the other ones, or from the TaskManagers, too.
func cutJobManager(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	p := m.JobManagers[r.IntN(len(m.JobManagers))]
	if l, err := m.Leader(ctx); err == nil && r.IntN(3) > 0 {
		p = l
	}
	from := m.JobManagers
	if r.IntN(2) == 0 {
		from = slices.Concat(m.JobManagers, m.TaskManagers)
	}
	return cut(ctx, m, p, from, r)
}

// cutTaskManager cuts a TaskManager off from all others: its tasks run on and do not know that they are replaced.
func cutTaskManager(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	return cut(ctx, m, m.TaskManagers[r.IntN(len(m.TaskManagers))], slices.Concat(m.JobManagers, m.TaskManagers), r)
}

// cut loses what a process sends to others, what these send to it, or both.
func cut(ctx context.Context, m *machine.Machine, p *machine.Process, others []*machine.Process, r *rand.Rand) string {
	way, lasts := r.IntN(4), time.Duration(100+r.IntN(9000))*time.Millisecond
	wait := lasts
	for _, change := range []func(*machine.Process, ...*machine.Process) error{m.Cut, m.Mend} {
		if way != 0 && change(p, others...) != nil {
			return ""
		}
		for _, other := range others {
			if way != 1 && change(other, p) != nil {
				return ""
			}
		}
		pause(ctx, wait)
		wait = 0
	}
	ways := []string{"receives nothing from", "sends nothing to", "is cut off from", "is cut off from"}
	return fmt.Sprintf("%s %s %d processes for %s", p.Name, ways[way], len(others)-1, lasts)
}

func killedAll(ctx context.Context, all []*machine.Process, r *rand.Rand) string {
	for _, p := range all {
		_ = p.Signal(syscall.SIGKILL) // none may have time to see that another one is gone
	}
	var names []string
	for _, i := range r.Perm(len(all)) {
		all[i].Kill()
		pause(ctx, time.Duration(r.IntN(500))*time.Millisecond)
		if err := all[i].Start(); err != nil {
			return ""
		}
		names = append(names, all[i].Name)
	}
	return fmt.Sprintf("kill -9 all of %s, started again in this order", strings.Join(names, ", "))
}

// anyWorker picks a worker.
func anyWorker(m *machine.Machine, r *rand.Rand) (pid int, ok bool) {
	all := m.Workers()
	if len(all) == 0 {
		return 0, false
	}
	return all[r.IntN(len(all))], true
}

func stopWorker(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	pid, ok := anyWorker(m, r)
	d := time.Duration(100+r.IntN(6000)) * time.Millisecond
	if !ok || !suspend(ctx, pid, d) {
		return ""
	}
	return fmt.Sprintf("SIGSTOP worker %d for %s", pid, d)
}

func stopTaskManager(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	p := m.TaskManagers[r.IntN(len(m.TaskManagers))]
	d := time.Duration(100+r.IntN(6000)) * time.Millisecond
	if p.Pid() == 0 || !suspend(ctx, p.Pid(), d) {
		return ""
	}
	return fmt.Sprintf("SIGSTOP %s for %s", p.Name, d)
}

// suspend stops a process for a while.
func suspend(ctx context.Context, pid int, d time.Duration) bool {
	if syscall.Kill(pid, syscall.SIGSTOP) != nil {
		return false
	}
	pause(ctx, d)
	_ = syscall.Kill(pid, syscall.SIGCONT) // it may have been killed meanwhile
	return true
}

// fullDisk fills the file system of the checkpoints, if it is one of its own: see ownFileSystem.
func fullDisk(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	name := m.Path("checkpoints", "ballast")
	if !mounted(m.Path("checkpoints")) {
		return ""
	}
	f, err := os.Create(name)
	if err != nil {
		return ""
	}
	chunk := make([]byte, 1<<20)
	for {
		if _, err := f.Write(chunk); err != nil {
			break
		}
	}
	_ = f.Close() // it is full
	d := time.Duration(500+r.IntN(3000)) * time.Millisecond
	pause(ctx, d)
	_ = os.Remove(name)
	return fmt.Sprintf("full disk for %s", d)
}

// failingFsync lets fsync fail in a worker, by strace.
func failingFsync(ctx context.Context, m *machine.Machine, r *rand.Rand) string {
	pid, ok := anyWorker(m, r)
	if _, err := exec.LookPath("strace"); err != nil || !ok {
		return ""
	}
	d := time.Duration(500+r.IntN(2000)) * time.Millisecond
	during, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	cmd := exec.CommandContext(during, "strace", "-f", "-qq", "-o", "/dev/null", "-p", strconv.Itoa(pid), "-e", "trace=fsync,fdatasync",
		"-e", "inject=fsync,fdatasync:error=EIO")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it lets go of the process
	cmd.WaitDelay = 5 * time.Second
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && during.Err() == nil && !errors.As(err, &exit) {
		return ""
	}
	return fmt.Sprintf("fsync fails in worker %d for %s", pid, d)
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

const diskSize = 96 << 20

func mounted(dir string) bool {
	var own, above syscall.Statfs_t
	return syscall.Statfs(dir, &own) == nil && syscall.Statfs(dir+"/..", &above) == nil && own.Fsid != above.Fsid
}
