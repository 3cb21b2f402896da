package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/scheduler"
)

// upgrades is a run of one job whose program is replaced again and again.
type upgrades struct {
	*exact
	steps  []upgradeStep
	counts *upgradeCounts

	history []byte                     // the programs that were installed, in order
	slots   map[core.AllocationID]bool // that its tasks were seen in

	mu      sync.Mutex
	writers map[int]map[int]byte // by key and count: the program whose row was committed
}

// upgradeStep is one upgrade. A program is named by a letter.
type upgradeStep struct {
	after       time.Duration
	program     byte // 0: a rollback
	parallelism int
}

// broken is the program that emits records and fails at its first checkpoint.
const broken = 'x'

type upgradeCounts struct{ upgraded, fellBack, interrupted int }

func newUpgrades(x *exact, counts *upgradeCounts, steps ...upgradeStep) *upgrades {
	u := &upgrades{exact: x, steps: steps, counts: counts, history: []byte{'a'}, writers: map[int]map[int]byte{}}
	u.slots = map[core.AllocationID]bool{}
	x.plan.Program.Script = u.script
	return u
}

func (u *upgrades) compileProgram(program byte, parallelism int) (*graph.Compiled, error) {
	c, err := u.compileWith(0, parallelism, "", func(*stream.RuntimeContext) (stream.Writer[exactRecord], error) {
		return &signingWriter{exactWriter{l: u.ledger}, u, program}, nil
	})
	if err == nil {
		c.Job.Program.Name = string(program)
	}
	return c, err
}

func (u *upgrades) script(ctx context.Context, c *Client) error {
	u.ledger.began()
	first, err := u.compileProgram('a', u.jobs[0].parallelism)
	if err != nil {
		return err
	}
	id := first.Job.ID
	if err := c.Submit(ctx, first); err != nil {
		return err
	}
	for n, step := range u.steps {
		if err := awaitTasks(ctx, c, id); err != nil {
			return err
		}
		time.Sleep(step.after)
		if err := u.step(ctx, c, id, n, step); err != nil {
			return fmt.Errorf("upgrade %d: %w", n+1, err)
		}
	}
	r, err := c.Result(ctx, id)
	if err == nil && r.GetStatus() != core.JobFinished.String() {
		err = fmt.Errorf("the job ended %s: %s", r.GetStatus(), r.GetFailure().GetMessage())
	}
	return errors.Join(err, u.checkWriters())
}

// awaitTasks returns when all tasks of a job run or have finished.
func awaitTasks(ctx context.Context, c *Client, id core.JobID) error {
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		job, err := c.Job(ctx, id)
		if err != nil || job.Status.Terminal() {
			return err
		}
		tasks := job.Summary().Tasks
		delete(tasks, core.ExecutionFinished)
		if len(tasks) == 1 && tasks[core.ExecutionRunning] > 0 {
			return nil
		}
		time.Sleep(pause + 1)
	}
}

// step upgrades once, and checks that the job runs the program that the outcome names.
func (u *upgrades) step(ctx context.Context, c *Client, id core.JobID, n int, step upgradeStep) (err error) {
	var to *graph.Compiled
	program := step.program
	if program != 0 {
		if to, err = u.compileProgram(program, step.parallelism); err != nil {
			return err
		}
		to.Job.ID = id
	} else if len(u.history) > 1 {
		program = u.history[len(u.history)-2]
	}
	if _, err := u.look(ctx, c, id); err != nil {
		return err
	}
	o, err := c.Upgrade(ctx, id, to, fmt.Sprintf("%032x", n))
	switch failure := o.GetFailure().GetMessage(); {
	case core.KindOf(err) == core.Conflict && err != nil: // the job has ended, or has no previous version
	case err != nil:
		return err
	case failure == "":
		u.history = append(u.history, program)
		u.counts.upgraded++
	case strings.Contains(failure, "continues with the old one"):
		u.counts.fellBack++
	default:
		u.counts.interrupted++
	}
	for {
		job, err := u.look(ctx, c, id)
		switch want := string(u.history[len(u.history)-1]); {
		case err != nil || job.Status.Terminal():
			return err
		case job.Versions.Current.Program != want:
			return fmt.Errorf("the job has version %+v, want %s; the outcome was %v", job.Versions.Current, want, o)
		case job.Graph.Program.Name == want && job.Status != core.JobRestarting:
			return nil
		}
		time.Sleep(10*time.Millisecond + 1)
	}
}

func (u *upgrades) look(ctx context.Context, c *Client, id core.JobID) (*scheduler.ArchivedJob, error) {
	job, err := c.Job(ctx, id)
	if err != nil {
		return nil, err
	}
	for _, v := range job.Vertices {
		for _, s := range v.Subtasks {
			if s.Current.State == core.ExecutionRunning {
				u.slots[s.Current.Allocation] = true
			}
		}
	}
	return job, nil
}

// checkWriters checks that the rows of each key were written by the installed programs, one after the other.
func (u *upgrades) checkWriters() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	for key, byCount := range u.writers {
		left := u.history
		for _, count := range slices.Sorted(maps.Keys(byCount)) {
			i := slices.Index(left, byCount[count])
			if i < 0 {
				return fmt.Errorf("row %d of key %d was committed for program %c, and the job ran %s", count, key, byCount[count], u.history)
			}
			left = left[i:]
		}
	}
	return nil
}

// signingWriter puts the name of its program in front of each transaction.
type signingWriter struct {
	exactWriter
	u       *upgrades
	program byte
}

// Prepare implements stream.Transactional.
func (w *signingWriter) Prepare() ([]stream.Prepared, error) {
	if w.program == broken {
		return nil, errPlanned
	}
	prepared, err := w.exactWriter.Prepare()
	for i := range prepared {
		prepared[i].Data = append([]byte{w.program}, prepared[i].Data...)
	}
	return prepared, err
}

// Commit implements stream.Transactional.
func (w *signingWriter) Commit(ctx context.Context, t stream.Transaction) error {
	program := t.Data[0]
	t.Data = t.Data[1:]
	var rows []exactRecord
	if err := json.Unmarshal(t.Data, &rows); err != nil {
		return err
	}
	w.u.mu.Lock()
	for _, r := range rows {
		if r.Partition == windowRow {
			continue
		}
		if w.u.writers[r.Key] == nil {
			w.u.writers[r.Key] = map[int]byte{}
		}
		w.u.writers[r.Key][r.Count] = program
	}
	w.u.mu.Unlock()
	return w.exactWriter.Commit(ctx, t)
}

// TestUpgrades upgrades and rolls back the jobs of TestExactlyOnce under the same faults. Each record is committed once,
// by the program that was installed then.
func TestUpgrades(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	var counts upgradeCounts
	all := seedRange(6, 100)
	for _, seed := range all {
		judge(t, seed, *oneSeed != 0, replay(t, seed), func(t *testing.T) *exact {
			x, rng := newExact(seed, t.TempDir), rand.New(rand.NewPCG(seed, 11))
			for i := range x.ledger.partitions {
				x.ledger.partitions[i] *= 4
			}
			if x.ledger.publisher != nil {
				x.ledger.publisher = newPublisher(seed, x.ledger.partitions[:x.ledger.second])
			}
			x.plan.Kill, x.plan.Failover, x.plan.Lose = rng.IntN(3), rng.IntN(2), rng.IntN(11)
			var steps []upgradeStep
			for n := range 1 + rng.IntN(3) {
				step := upgradeStep{after: ms(rng, 1, 60), parallelism: x.jobs[0].parallelism}
				step.program = []byte{'b' + byte(n), 'b' + byte(n), broken, 0}[rng.IntN(min(3+n, 4))]
				if rng.IntN(3) == 0 {
					step.parallelism = 1 + rng.IntN(4)
				}
				steps = append(steps, step)
			}
			return newUpgrades(x, &counts, steps...).exact
		})
		if t.Failed() {
			return
		}
	}
	t.Logf("%d seeds: %+v", len(all), counts)
	if len(all) >= 100 && (counts.upgraded == 0 || counts.fellBack == 0 || counts.interrupted == 0) {
		t.Errorf("an outcome never occurred: %+v", counts)
	}
}

func upgradeScenario(counts *upgradeCounts, records int, steps ...upgradeStep) *upgrades {
	x := newScenario(exactPhase{interval: 80 * time.Millisecond})
	x.ledger.partitions = []int{records, records}
	return newUpgrades(x, counts, steps...)
}

// Without faults no record is processed twice, so sinks without transactions repeat nothing either.
func TestUpgradeReplaysNothing(t *testing.T) {
	var counts upgradeCounts
	var u *upgrades
	judge(t, 1, false, "", func(*testing.T) *exact {
		u = upgradeScenario(&counts, 500, upgradeStep{20 * time.Millisecond, 'b', 2}, upgradeStep{after: time.Millisecond})
		return u.exact
	})
	if got := u.ledger.processed; string(u.history) != "aba" || got != 1000 {
		t.Errorf("the job ran %s and processed %d records, want aba and 1000", u.history, got)
	}
	if len(u.slots) != 2 {
		t.Errorf("the tasks ran in %d slots, want the same 2", len(u.slots))
	}
	if u.ledger.gap > 20*time.Millisecond {
		t.Errorf("no record was processed for %s: the switch waits for a timer", u.ledger.gap)
	}
}

// Any process crashes at any step of an upgrade that succeeds, and of one that falls back. With -seeds it does so each
// time that it comes to the step, otherwise at some of those times.
func TestCrashAtEveryUpgradeStep(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	for _, program := range []byte{'b', broken} {
		for _, step := range []Step{Prepare, Trigger, Acknowledge, Pointer, Notify, End, HandOver, Deploy, Restore} {
			t.Run(fmt.Sprintf("%c/%s", program, step), func(t *testing.T) {
				prereq.OneIn(t, 6)
				var counts upgradeCounts
				for i, who := range []string{"JobManager", "TaskManager", "worker", "all"} {
					stride := 1
					if *seeds == 0 {
						stride = map[Step]int{Prepare: 3, HandOver: 3, Deploy: 5, Pointer: 2, Restore: 23}[step]
						stride = cmp.Or(stride, 7) + i%2*2
					}
					times, _ := crashes(t, who, step, stride, func(*testing.T) *exact {
						return upgradeScenario(&counts, 100, upgradeStep{10 * time.Millisecond, program, 2}).exact
					})
					if times == 0 && !t.Failed() {
						t.Errorf("no process came to %q", step)
					}
				}
				t.Logf("%+v", counts)
			})
		}
	}
}
