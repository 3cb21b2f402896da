//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/rpc/wire"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/test/chaos/ledger"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// running is a job on a cluster whose JobManagers are lost. It has input for a quarter of an hour, more than any test takes time for: finish stops it
// with a savepoint and reads the rest at once, so that no test depends on how fast the machine is.
type running struct {
	t   *testing.T
	m   *machine.Machine
	a   machine.Audit
	job string

	began time.Time // before the job was submitted
}

// remainder is the job that continues this one from a savepoint or checkpoint, at full speed. Its input ends a little
// after the furthest record that the rate can have allowed so far.
func (r *running) remainder() machine.Audit {
	const more = 3000
	a := r.a
	if !prereq.Long() {
		a.Records = min(a.Records, uint64(time.Since(r.began).Seconds()*float64(a.Rate))+more)
	}
	a.Rate = 0
	return a
}

// start starts a cluster and a job with a checkpoint every 500 ms, and returns when the first one is complete.
func start(t *testing.T, jobManagers int, settings ...string) *running {
	t.Helper()
	return startOn(t, machine.Options{JobManagers: jobManagers, Settings: settings})
}

func startOn(t *testing.T, o machine.Options) *running {
	t.Helper()
	o.TaskManagers = 3
	// The next leader restarts tasks that busy TaskManagers do not report by then. Tests in which tasks are lost, too, want to wait for less.
	o.Settings = append([]string{"high-availability.takeover-timeout=1 min"}, o.Settings...)
	m := cluster(t, o)
	r := &running{t: t, m: m, began: time.Now(), a: machine.Audit{Plan: ledger.Plan{Seed: 7, Partitions: 4, Records: uint64(prereq.Size(150_000, 500_000)), Keys: 500}, Parallelism: 3, Rate: 150,
		Settings: []string{"execution.checkpointing.interval=500 ms", "execution.checkpointing.externalized-checkpoint-retention=RETAIN_ON_CANCELLATION"}}}
	var err error
	if r.job, err = m.Run(t.Context(), r.a, "", "out"); err != nil {
		t.Fatal(err)
	}
	r.progress()
	return r
}

// cluster starts one that ends with the test, which shows its logs if it fails.
func cluster(t *testing.T, o machine.Options) *machine.Machine {
	t.Helper()
	o.Dir, o.Bin = t.TempDir(), binDir
	o.Settings = append([]string{"heartbeat.timeout=30 s"}, o.Settings...) // tasks that are to run on do so on a machine that is busy, too
	m, err := machine.Start(o)
	if m != nil {
		t.Cleanup(func() {
			m.Close()
			if t.Failed() {
				t.Log(logs(m))
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// leadership matches the log lines that tell when a JobManager began and ceased to lead.
var leadership = regexp.MustCompile(`this JobManager is the leader|leadership|stands for election|cannot act as leader`)

// logs returns the last lines of each process. It also shows earlier lines about leadership, because a partition soon
// fills a log with failed calls.
func logs(m *machine.Machine) string {
	var b strings.Builder
	for _, p := range slices.Concat(m.JobManagers, m.TaskManagers) {
		out, err := os.ReadFile(m.Path("log", p.Name+".out"))
		lines := strings.Split(string(out), "\n")
		tail := max(0, len(lines)-40)
		unrelated := func(line string) bool { return !leadership.MatchString(line) }
		changes := slices.DeleteFunc(slices.Clone(lines[:tail]), unrelated)
		shown := slices.Concat(changes[max(0, len(changes)-40):], []string{"..."}, lines[tail:])
		fmt.Fprintf(&b, "== %s %v\n%s\n", p.Name, err, strings.Join(shown, "\n"))
	}
	return b.String()
}

// await polls with a limit that a slow machine keeps, too.
func (r *running) await(what string, ok func(ctx context.Context) (bool, error)) {
	r.t.Helper()
	d := patience
	if late.Load() {
		d = time.Minute
	}
	if err := r.m.Await(d, what, ok); err != nil {
		late.Store(true)
		r.t.Fatal(err)
	}
}

// leader is the JobManager that leads.
func (r *running) leader() *machine.Process {
	r.t.Helper()
	p, err := r.m.AwaitLeader()
	if err != nil {
		r.t.Fatal(err)
	}
	return p
}

// client asks one JobManager.
func (r *running) client(at *machine.Process) *rest.Client {
	r.t.Helper()
	c, err := rest.New(at.REST, rest.Options{RetryFor: patience})
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

// next waits until another JobManager than this one says that it leads.
func (r *running) next(than *machine.Process) *machine.Process {
	r.t.Helper()
	var next *machine.Process
	r.await("another JobManager that leads", func(ctx context.Context) (bool, error) {
		for _, p := range r.m.JobManagers {
			if p != than && p.Leads(ctx) {
				next = p
				return true, nil
			}
		}
		return false, nil
	})
	return next
}

// agree waits until all JobManagers, which must run, say the same of who leads. On a busy machine that may be another one at any time.
func (r *running) agree() {
	r.t.Helper()
	r.await("one leader for all", func(ctx context.Context) (bool, error) {
		l, err := r.m.Leader(ctx)
		for _, p := range r.m.JobManagers {
			if err != nil || !p.Follows(ctx, l) {
				return false, nil //nolint:nilerr // not yet
			}
		}
		return true, nil
	})
}

// sessions adds the leader sessions that JobManagers know now.
func (r *running) sessions(known map[int64]bool) {
	for _, p := range r.m.JobManagers {
		if epoch := p.Epoch(r.t.Context()); epoch != 0 {
			known[epoch] = true
		}
	}
}

// attempts are those of all subtasks, once all of them run.
func (r *running) attempts() (attempts map[string]int) {
	r.t.Helper()
	r.await("job all of whose tasks run", func(ctx context.Context) (bool, error) {
		var err error
		attempts, err = r.m.Attempts(ctx, r.job)
		return err == nil, machine.Passing(err)
	})
	return attempts
}

// completed is the id of the last complete checkpoint.
func (r *running) completed() (last int64) {
	r.t.Helper()
	r.await("answer about checkpoints", func(ctx context.Context) (bool, error) {
		var err error
		_, last, err = r.m.Completed(ctx, r.job)
		return err == nil, machine.Passing(err)
	})
	return last
}

// progress waits until one more checkpoint is complete than now.
func (r *running) progress() (last int64) {
	r.t.Helper()
	before := r.completed()
	r.await(fmt.Sprintf("checkpoint after %d", before), func(ctx context.Context) (bool, error) {
		var err error
		if _, last, err = r.m.Completed(ctx, r.job); err == nil && last <= before {
			return false, r.m.CheckpointIfIdle(ctx, r.job)
		}
		return err == nil, machine.Passing(err)
	})
	return last
}

// same fails if any task was restarted since.
func (r *running) same(before map[string]int, what string) {
	r.t.Helper()
	if after := r.attempts(); !maps.Equal(before, after) {
		r.t.Errorf("%s: attempts were %v and are %v", what, before, after)
	}
	if n := r.m.Restarts(r.t.Context(), r.job); n > 0 {
		r.t.Errorf("%s: the job was restarted %d times", what, n)
	}
}

var savepointPath = regexp.MustCompile(`Savepoint completed\. Path: (\S+)`)

// finish stops the job, reads the rest from its savepoint, and audits what was committed: nothing lost, nothing twice.
func (r *running) finish() {
	r.t.Helper()
	r.rest(r.savepoint())
}

// savepoint stops the job with one.
func (r *running) savepoint() (path string) {
	r.t.Helper()
	r.attempts()
	r.progress() // a job that restarts refuses a savepoint
	out, err := r.m.FlinkGo(r.t.Context(), "stop", r.job)
	if err != nil {
		r.t.Fatal(err)
	}
	found := savepointPath.FindStringSubmatch(out)
	if found == nil {
		r.t.Fatalf("stop printed no path: %s", out)
	}
	return found[1]
}

// rest reads the rest from a savepoint or checkpoint, and audits all of the output.
func (r *running) rest(from string) {
	r.t.Helper()
	a := r.remainder()
	job, err := r.m.Run(r.t.Context(), a, from, "out")
	if err != nil {
		r.t.Fatal(err)
	}
	if err := r.m.AwaitEnd(job); err != nil {
		r.t.Fatal(err)
	}
	found, err := ledger.Check(a.Plan, r.m.Path("out"), true)
	if err != nil {
		r.t.Fatal(err)
	}
	if err := found.Err(); err != nil {
		r.t.Error(err)
	}
}

// stop ends the cluster; nothing is left but what JobManagers keep.
func (r *running) stop() {
	r.t.Helper()
	if err := r.m.Stop(); err != nil {
		r.t.Fatal(err)
	}
	if left := r.m.Left(); len(left) > 0 {
		r.t.Errorf("left: %v", left)
	}
}

// The leader is killed again and again under load: no task is restarted, ids of checkpoints rise, the result is exact. Then one ends by SIGTERM: it
// hands over; and so does a TaskManager, whose tasks move. The deadlines are asserted in simulated time, by
// TestLeaderChangeDeadlines in runtime/registry/node and TestTaskManagersDrainInTime in internal/testkit/sim.
func TestHATasksSurviveLeaderExit(t *testing.T) {
	t.Parallel()
	r := start(t, 3)
	before, last := r.attempts(), r.completed()
	for range prereq.Size(2, 20) {
		p := r.leader()
		p.Kill()
		r.next(p)
		r.same(before, "kill of the leader")
		id := r.progress()
		if id <= last {
			t.Errorf("checkpoint %d after %d", id, last)
		}
		last = id
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		r.agree()
	}
	p := r.leader()
	if err := p.End(); err != nil {
		t.Errorf("SIGTERM to the leader: %v", err)
	}
	r.next(p)
	r.same(before, "end of the leader")
	if id := r.progress(); id <= last {
		t.Errorf("checkpoint %d after %d", id, last)
	}
	tm := r.m.TaskManagers[0]
	if err := tm.End(); err != nil {
		t.Errorf("SIGTERM to a TaskManager: %v", err)
	}
	r.attempts() // on the other ones
	r.progress()
	r.finish()
	r.stop()
}

// A leader sleeps while checkpoints, their removal and a savepoint are under way, and wakes up when another one leads: nothing that it still does is
// seen, and no file that the other one refers to is gone.
func TestHAPausedLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	r := start(t, 3)
	before := r.attempts()
	p := r.leader()
	id, err := core.ParseJobID(r.job)
	if err != nil {
		t.Fatal(err)
	}
	trigger, err := r.client(p).TriggerSavepoint(t.Context(), id, rest.SavepointRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	next := r.next(p)
	pause(t, time.Duration(prereq.Size(0, 12))*time.Second)
	r.same(before, "a leader that sleeps")
	r.progress()
	if err := p.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	r.agree()
	c := r.client(next)
	switch savepoint, err := c.Await(t.Context(), "savepoint", trigger, func(ctx context.Context) (rest.Operation, error) { return c.Savepoint(ctx, id, trigger) }); {
	case err == nil:
		if _, err := os.Stat(filepath.Join(strings.TrimPrefix(savepoint.Location, "file:"), "_metadata")); err != nil {
			t.Errorf("the savepoint that was under way is not there: %v", err)
		}
	case !strings.Contains(err.Error(), "was lost"):
		t.Errorf("the savepoint that was under way: %v", err)
	}
	r.same(before, "a leader that wakes up")
	for range 3 {
		r.progress()
	}
	if _, err := r.m.FlinkGo(t.Context(), "cancel", r.job); err != nil {
		t.Fatal(err)
	}
	r.state("CANCELED")
	from := r.retained()
	if err := r.m.Stray("checkpoints/" + r.job); err != nil {
		t.Error(err)
	}
	r.rest(from)
	r.stop()
}

// retained is the last checkpoint that the job has left, which was canceled.
func (r *running) retained() string {
	r.t.Helper()
	all, err := r.m.AwaitRetained(r.job)
	if err != nil {
		r.t.Fatal(err)
	}
	if len(all) == 0 {
		r.t.Fatal("no checkpoint is retained")
	}
	return all[len(all)-1]
}

// state waits for a state of the job.
func (r *running) state(want string) {
	r.t.Helper()
	r.stateOf(r.job, want)
}

func (r *running) stateOf(job, want string) {
	r.t.Helper()
	r.await("job that is "+want, func(ctx context.Context) (bool, error) {
		state, err := r.m.State(ctx, job)
		return state == want, machine.Passing(err)
	})
}

func pause(t *testing.T, d time.Duration) {
	select {
	case <-t.Context().Done():
	case <-time.After(d):
	}
}

// The leader is lost while a job waits for its restart: it goes on from its checkpoint. The leader is lost while a job is canceled: it stays canceled.
func TestHAJobTransitionsSurviveFailover(t *testing.T) {
	t.Parallel()
	// Long enough to be seen: the wait for the restart, and that for tasks which cannot end.
	r := start(t, 3, "restart-strategy.fixed-delay.delay=20 s", "heartbeat.timeout=1 min", "high-availability.takeover-timeout=10 s")
	last := r.completed()
	for _, pid := range r.m.Workers() {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	r.state("RESTARTING")
	p := r.leader()
	p.Kill()
	next := r.next(p)
	r.attempts()
	if id := r.progress(); id <= last {
		t.Errorf("checkpoint %d after %d", id, last)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	r.agree()

	for _, tm := range r.m.TaskManagers { // so that the tasks cannot end
		if err := tm.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
	}
	id, err := core.ParseJobID(r.job)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.client(next).Cancel(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	r.state("CANCELLING")
	next = r.leader()
	next.Kill()
	for _, tm := range r.m.TaskManagers {
		if err := tm.Signal(syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
	}
	r.next(next)
	r.state("CANCELED")
	from := r.retained()
	if err := r.m.AwaitTaskManagers(3); err != nil {
		t.Fatal(err)
	}
	r.rest(from)
	r.stop()
}

// Two of three JobManagers are down for a while: tasks go on, nothing is confirmed, and checkpoints go on without a restart when they are back.
func TestHATasksRunWithoutQuorum(t *testing.T) {
	t.Parallel()
	r := start(t, 3, "rest.await-leader-timeout=100 ms")
	before := r.attempts()
	p := r.leader()
	var down []*machine.Process
	for _, other := range r.m.JobManagers {
		if other != p && len(down) < 1 {
			down = append(down, other)
		}
	}
	down = append(down, p) // the leader last: what is left was a follower
	for _, other := range down {
		other.Kill()
	}
	r.await("answer that nobody leads", func(ctx context.Context) (bool, error) {
		_, err := r.m.State(ctx, r.job)
		return err != nil && strings.Contains(err.Error(), "2 of 3"), nil
	})
	written := max(r.written(), r.written()) // one listing can miss a file that is being renamed
	r.await("output of tasks that run on", func(context.Context) (bool, error) { return r.written() > written, nil })
	pause(t, time.Duration(prereq.Size(3, 60))*time.Second)
	// A task may still commit what an earlier checkpoint covers, but nothing that it wrote since.
	if committed := r.size(r.committed()); committed > written {
		t.Errorf("%d bytes are committed, but only %d were written when the majority was lost", committed, written)
	}
	for _, other := range down {
		if err := other.Start(); err != nil {
			t.Fatal(err)
		}
	}
	r.leader()
	r.same(before, "a majority that was down")
	r.progress()
	r.finish()
	r.stop()
}

// written is how much output there is, committed or not.
func (r *running) written() int64 { return r.size(r.m.Files("out/records")) }

func (r *running) size(files []string) (bytes int64) {
	for _, name := range files {
		if i, err := os.Stat(r.m.Path("out/records", name)); err == nil {
			bytes += i.Size()
		}
	}
	return bytes
}

// committed are the names of the files with committed records.
func (r *running) committed() (names []string) {
	for _, name := range r.m.Files("out/records") {
		if !strings.Contains(name, "/.") {
			names = append(names, name)
		}
	}
	return names
}

// Everything is killed at once and started in any order: all is back and exact. With three JobManagers, and with one that has only its disk.
func TestHAJobsSurviveFullRestart(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			t.Parallel()
			r := start(t, n, "high-availability.takeover-timeout=10 s")
			over := map[string]string{} // jobs that had ended, and how
			for state, rate := range map[string]int{"FINISHED": 0, "CANCELED": 1} {
				a := machine.Audit{Seed: 1, Partitions: 1, Records: 100, Keys: 10, Parallelism: 1, Rate: rate}
				job, err := r.m.Run(t.Context(), a, "", "ended/"+state)
				if err != nil {
					t.Fatal(err)
				}
				if state == "CANCELED" {
					if _, err := r.m.FlinkGo(t.Context(), "cancel", job); err != nil {
						t.Fatal(err)
					}
				}
				r.stateOf(job, state)
				over[job] = state
			}
			last := r.progress()
			all := slices.Concat(r.m.JobManagers, r.m.TaskManagers)
			for _, p := range all {
				_ = p.Signal(syscall.SIGKILL)
			}
			for _, p := range all {
				p.Kill()
			}
			slices.Reverse(all) // TaskManagers first
			for _, p := range all {
				if err := p.Start(); err != nil {
					t.Fatal(err)
				}
			}
			r.attempts()
			if id := r.progress(); id <= last {
				t.Errorf("checkpoint %d after %d", id, last)
			}
			for job, state := range over {
				r.stateOf(job, state)
			}
			r.finish()
			r.stop()
		})
	}
}

// The leader is killed while jobs are submitted, start, run and end: a submission that was confirmed is there, whoever leads, and each job runs to its
// end once. The client repeats a request whose answer was lost.
func TestHAJobsStartAndEndOnceAcrossFailovers(t *testing.T) {
	t.Parallel()
	m := cluster(t, machine.Options{JobManagers: 3, TaskManagers: 3})
	r := &running{t: t, m: m}
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	type submission struct {
		job string
		err error
	}
	for n := range prereq.Size(3, 60) {
		a := machine.Audit{Seed: uint64(n), Partitions: 2, Records: uint64(50 + random.IntN(300)), Keys: 10,
			Parallelism: 2, Rate: 300 * random.IntN(2),
			Settings: []string{"execution.checkpointing.interval=100 ms"}}
		out := fmt.Sprintf("out/%d", n)
		p := r.leader()
		done := make(chan submission, 1)
		go func() {
			job, err := m.Run(t.Context(), a, "", out)
			done <- submission{job, err}
		}()
		wait := time.Duration(random.IntN(2000)) * time.Millisecond
		pause(t, wait)
		p.Kill()
		r.next(p)
		got := <-done
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		r.agree()
		if got.err != nil {
			t.Errorf("submission %d, leader killed after %s: %v", n, wait, got.err)
			continue
		}
		if err := m.AwaitEnd(got.job); err != nil {
			t.Errorf("job %d, leader killed after %s: %v", n, wait, err)
			continue
		}
		found, err := ledger.Check(a.Plan, m.Path(out), true)
		if err != nil {
			t.Fatal(err)
		}
		if err := found.Err(); err != nil {
			t.Errorf("job %d, leader killed after %s: %v", n, wait, err)
		}
	}
	// Another leader has neither forgotten a result nor a job to run again.
	p := r.leader()
	p.Kill()
	r.next(p)
	r.await("jobs that have all finished", func(ctx context.Context) (bool, error) {
		var o struct {
			Jobs []struct {
				State string `json:"state"`
			} `json:"jobs"`
		}
		if err := m.Get(ctx, "/jobs/overview", &o); err != nil {
			return false, machine.Passing(err)
		}
		for _, j := range o.Jobs {
			if j.State != "FINISHED" {
				return false, fmt.Errorf("a job that has finished is %s under another leader", j.State)
			}
		}
		return len(o.Jobs) == prereq.Size(3, 60), nil
	})
	r.stop()
}

// What one JobManager was given or asked for is there when it is gone: a program that was uploaded runs, and the trigger id of a savepoint has its outcome.
func TestClientsGoOnUnderTheNextLeader(t *testing.T) {
	t.Parallel()
	r := start(t, 3)
	p := r.leader()
	others := slices.DeleteFunc(slices.Clone(r.m.JobManagers), func(x *machine.Process) bool { return x == p })
	program, err := r.client(others[0]).UploadJar(t.Context(), filepath.Join(binDir, "audit"))
	if err != nil {
		t.Fatal(err)
	}
	id, err := core.ParseJobID(r.job)
	if err != nil {
		t.Fatal(err)
	}
	trigger, err := r.client(p).TriggerSavepoint(t.Context(), id, rest.SavepointRequest{})
	if err != nil {
		t.Fatal(err)
	}
	location := func(at *machine.Process) string {
		t.Helper()
		c := r.client(at)
		o, err := c.Await(t.Context(), "savepoint", trigger, func(ctx context.Context) (rest.Operation, error) { return c.Savepoint(ctx, id, trigger) })
		if err != nil {
			t.Fatal(err)
		}
		return o.Location
	}
	before := location(p)
	p.Kill()
	r.next(p)
	if after := location(others[1]); after != before {
		t.Errorf("the savepoint was %q, and is %q under the next leader", before, after)
	}

	c := r.client(others[1])
	if jars, err := c.Jars(t.Context()); err != nil || len(jars) != 1 || jars[0].ID != program {
		t.Fatalf("uploaded programs: %+v, %v, want %s", jars, err, program)
	}
	plan := ledger.Plan{Seed: 3, Partitions: 2, Records: 1000, Keys: 10}
	job, err := c.RunJar(t.Context(), program, rest.JarRun{Parallelism: 2, Args: []string{"-out", r.m.Path("uploaded"), "-seed", "3", "-partitions", "2", "-records", "1000", "-keys", "10", "-rate", "0"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.m.AwaitEnd(job.String()); err != nil {
		t.Fatal(err)
	}
	found, err := ledger.Check(plan, r.m.Path("uploaded"), true)
	if err != nil {
		t.Fatal(err)
	}
	if err := found.Err(); err != nil {
		t.Errorf("output of the uploaded program: %v", err)
	}
	if err := c.DeleteJar(t.Context(), program); err != nil {
		t.Error(err)
	}
	if _, err := r.m.FlinkGo(t.Context(), "cancel", r.job); err != nil {
		t.Fatal(err)
	}
	r.state("CANCELED")
	r.stop()
}

// Leadership is taken away while a JobManager is still taking the job over, again and again: no task is restarted, none is started twice.
func TestHALeadershipLossDuringRecovery(t *testing.T) {
	t.Parallel()
	r := start(t, 3)
	before, last := r.attempts(), r.completed()
	rounds, sessions := prereq.Size(6, 60), map[int64]bool{}
	r.sessions(sessions)
	for n := 0; n < rounds || len(sessions) < 2 && n < 20*rounds; n++ {
		if _, err := r.m.FlinkGo(t.Context(), "registry", "lead", r.m.JobManagers[n%3].Name); err != nil {
			t.Logf("change %d: %v", n+1, err) // one that has just begun may not be able to give it away
		}
		r.sessions(sessions)
	}
	t.Logf("%s leads", r.leader().Name)
	r.sessions(sessions)
	if len(sessions) < 2 { // more than once, mostly, but it may be between two leaders whenever it is looked at
		t.Error("leadership has not moved")
	}
	r.same(before, "changes of leadership")
	if id := r.progress(); id <= last {
		t.Errorf("checkpoint %d after %d", id, last)
	}
	if _, err := r.m.FlinkGo(t.Context(), "stop", r.job); err != nil {
		t.Fatal(err)
	}
	found, err := ledger.Check(r.a.Plan, r.m.Path("out"), false)
	if err != nil {
		t.Fatal(err)
	}
	if err := found.Err(); err != nil {
		t.Error(err)
	}
	r.stop()
}

// What was confirmed is on the disk: where that takes some time for each synchronous write, no answer comes sooner.
func TestAnswersWaitForTheDisk(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("strace"); err != nil {
		prereq.Missing(t, "slowing a disk down needs strace")
	}
	const commits, each = 10, 50 * time.Millisecond
	m := cluster(t, machine.Options{JobManagers: 1})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	service := wire.NewService(listener, wire.Options{})
	defer func() { _ = service.Close() }()
	r := registry.NewClient(service, m.JobManagers[0].RPC)
	pid := strconv.Itoa(m.JobManagers[0].Pid())
	slow := exec.Command("strace", "-f", "-qq", "-o", "/dev/null", "-p", pid, "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%d", each.Microseconds()))
	if err := slow.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = slow.Process.Signal(os.Interrupt) // it lets go of the process
		_ = slow.Wait()
	}()
	if err := m.Await(patience, "strace at all threads", func(context.Context) (bool, error) {
		threads, err := filepath.Glob("/proc/" + pid + "/task/*/status")
		for _, name := range threads {
			if status, err := os.ReadFile(name); err == nil && strings.Contains(string(status), "TracerPid:\t0\n") {
				return false, nil
			}
		}
		return len(threads) > 0, err
	}); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for n := range commits {
		cmd := registry.NewCommand(0)
		cmd.Operations = append(cmd.Operations, registry.PutBytes(registry.TopicKey("a"), []byte{byte(n)}))
		if _, err := r.Commit(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	if took := time.Since(began); took < commits*each {
		t.Errorf("%d entries were confirmed in %s, by a disk that takes %s for each", commits, took, each)
	}
}

// What people do with the registry: they see who leads and how far it is, give leadership to another JobManager, and let one in again that has lost its
// disk, which counts for nothing until then. The job notices none of it.
func TestRegistryIsLookedAfter(t *testing.T) {
	t.Parallel()
	r := start(t, 3)
	before := r.attempts()
	p := r.leader()
	var other, third *machine.Process
	for _, x := range r.m.JobManagers {
		switch {
		case x == p:
		case other == nil:
			other = x
		default:
			third = x
		}
	}
	says := func(want string, args ...string) { // LEADER is who leads by then, and all may be reached only soon
		t.Helper()
		r.await("flink-go registry "+strings.Join(args, " ")+" that says "+want, func(ctx context.Context) (bool, error) {
			leader, err := r.m.Leader(ctx)
			if err != nil {
				return false, nil //nolint:nilerr // not yet
			}
			out, err := r.m.FlinkGo(ctx, append([]string{"registry"}, args...)...)
			return err == nil && regexp.MustCompile(strings.ReplaceAll(want, "LEADER", leader.Name)).MatchString(out), nil
		})
	}
	says(`JobManager LEADER is the leader[\s\S]*3 of 3 JobManagers are reachable; the quorum is 2\.\nTerm \d+, committed up to \d+`, "status")
	says(`(?m)^LEADER +leader +yes[\s\S]*`, "members")
	says(r.job, "ls")
	for _, name := range []string{"isLeader", "term", "commitIndex", "lag", "followerLag"} {
		r.await("metric registry."+name, func(ctx context.Context) (bool, error) {
			var got []struct{ ID, Value string }
			err := r.m.Get(ctx, "/jobmanager/metrics?get=registry."+name, &got)
			return len(got) == 1 && got[0].Value != "", machine.Passing(err)
		})
	}
	r.await(other.Name+" that leads", func(ctx context.Context) (bool, error) {
		says("asked to lead", "lead", other.Name)
		pause(t, 100*time.Millisecond)
		return other.Leads(ctx), nil
	})

	third.Kill()
	lost, err := filepath.Glob(r.m.Path("work", "jm_*"+third.Name+"*"))
	if err != nil || len(lost) != 1 {
		t.Fatal(lost, err)
	}
	if err := os.RemoveAll(lost[0]); err != nil {
		t.Fatal(err)
	}
	if err := third.Start(); err != nil {
		t.Fatal(err)
	}
	r.await("reason why "+third.Name+" is no member", func(ctx context.Context) (bool, error) {
		_, body, err := get(ctx, "GET", "http://"+third.REST+"/registry")
		return err == nil && strings.Contains(body, "registry replace"), nil
	})
	says("2 of 3 JobManagers are reachable", "status")
	says("replaced", "replace", third.Name)
	r.agree()
	other.Kill() // now it counts
	r.next(other)
	r.same(before, "changes of the registry")
	r.progress()
	r.finish()
	r.stop()
}
