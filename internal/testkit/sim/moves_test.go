package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
	"github.com/flink-go/flink-go/scheduler"
)

// moves is a run of one or two jobs, each fixed, adaptive or reactive. The first is refilled, or the cluster is rolled
// out, or both happen at once.
type moves struct {
	plan    Plan
	jobs    []*logJob
	calm    bool    // only the clocks go wrong, so each move must succeed
	refills []bool  // whether the version of each fails its trial
	rollout Rollout // zero: none
	counts  *moveCounts
}

type moveCounts struct{ refilled, notRefilled, rolledOut int }

func newMoves(seed uint64, counts *moveCounts) *moves {
	rng := rand.New(rand.NewPCG(seed, 13))
	m := &moves{calm: rng.IntN(3) == 0, counts: counts}
	m.plan = Plan{
		TaskManagers: 2, Slots: 2, Jobs: 1, Revision: "a", ClockJumps: 10 * rng.IntN(2),
		MoveTimeout: 15*time.Second + 67, ClientPause: 250 * time.Millisecond,
		AdaptivityOf: map[core.JobID]scheduler.Adaptivity{}, Program: &Program{Script: m.script},
	}
	jobs := 1 + rng.IntN(2)
	for i := range jobs {
		j := &logJob{id: core.JobID{15: byte(i + 1)}, parallelism: 1 + rng.IntN(3-jobs), interval: ms(rng, 500, 1500)}
		j.ledger = &exactLedger{keys: 1 + rng.IntN(8), second: 2}
		j.ledger.partitions = []int{10 + rng.IntN(40), 10 + rng.IntN(40)}
		if rng.IntN(3) > 0 {
			j.adaptivity = scheduler.Adaptivity{Enabled: true, Reactive: rng.IntN(2) == 0, Cooldown: ms(rng, 100, 300)}
			j.parallelism += rng.IntN(2)
		}
		m.jobs, m.plan.AdaptivityOf[j.id] = append(m.jobs, j), j.adaptivity
	}
	what := rng.IntN(5)
	if what <= 2 {
		for range 1 + rng.IntN(4)/3 {
			m.refills = append(m.refills, rng.IntN(4) == 0)
		}
	}
	if what >= 2 {
		started := 2 - rng.IntN(5)/4 // Sometimes there is no room for all.
		m.rollout = Rollout{Revision: "b", TaskManagers: started, LeaderAfter: rng.IntN(started + 1)}
		m.rollout.Pause = ms(rng, 1, 600)
	}
	disk := DiskPlan{Slowest: ms(rng, 1, 60)}
	if !m.calm {
		m.plan.Lose, m.plan.Repeat, m.plan.Kill, m.plan.Failover = rng.IntN(6), 15, rng.IntN(3), rng.IntN(3)
		m.plan.Drains, m.plan.Absence = rng.IntN(2), 5*time.Second
		p := m.plan.Program
		p.Cut, p.Linger, p.Hold, p.Longest = rng.IntN(2), 30, 50*rng.IntN(2), ms(rng, 1, 30)
		m.jobs[0].ledger.failures, disk.Slow = rng.IntN(2), 100*rng.IntN(2)
	}
	m.plan.Program.Disk = NewDisk(seed, disk)
	m.plan.Program.Settings = map[string]string{
		"execution.checkpointing.data-inline-threshold": []string{"0", "20kb"}[rng.IntN(2)],
	}
	return m
}

func (m *moves) script(ctx context.Context, c *Client) error {
	for _, j := range m.jobs {
		j.began = time.Now()
		j.ledger.began()
		first, err := j.compile(0, false)
		if err != nil {
			return err
		}
		if err := errors.Join(c.Submit(ctx, first), awaitTasks(ctx, c, j.id)); err != nil {
			return err
		}
	}
	if m.calm {
		time.Sleep(2 * time.Second) // The jobs divide the slots.
	}
	rolledOut := make(chan error)
	go func() { rolledOut <- m.rollOut(ctx, c) }()
	if err := errors.Join(m.refill(ctx, c), <-rolledOut); err != nil {
		return err
	}
	for _, j := range m.jobs {
		j.closed.Store(true)
	}
	for _, j := range m.jobs {
		r, err := c.Result(ctx, j.id)
		if err != nil {
			return err
		}
		if r.GetStatus() != core.JobFinished.String() {
			return fmt.Errorf("job %s ended %s: %s", j.id, r.GetStatus(), r.GetFailure().GetMessage())
		}
	}
	return nil
}

// refill refills the first job, and checks that it has the version that each outcome names.
func (m *moves) refill(ctx context.Context, c *Client) error {
	j, installed := m.jobs[0], "0"
	for n, fails := range m.refills {
		to, err := j.compile(n+1, fails)
		if err != nil {
			return err
		}
		if n > 0 {
			time.Sleep(2 * time.Second) // The one before releases its slots.
		}
		o, err := c.Upgrade(ctx, j.id, to, fmt.Sprintf("%032x", n))
		if err != nil && core.KindOf(err) != core.Conflict {
			return err
		}
		succeeded := err == nil && o.GetFailure() == nil
		if succeeded && fails || !succeeded && !fails && m.calm && m.rollout.Revision == "" {
			return errors.Join(fmt.Errorf("the outcome of refill %d is %v", n+1, o), err)
		}
		if succeeded {
			installed = to.Job.Program.Name
			m.counts.refilled++
		} else {
			m.counts.notRefilled++
		}
		job, err := c.Job(ctx, j.id)
		if err != nil {
			return err
		}
		if job.Versions.Current.Program != installed {
			return fmt.Errorf("the job has version %+v, want %s; the outcome was %v", job.Versions.Current, installed, o)
		}
	}
	return nil
}

// rollOut checks that an undisturbed rollout with enough room moves each job once, and waits for no timeout.
func (m *moves) rollOut(ctx context.Context, c *Client) error {
	if m.rollout.Revision == "" {
		return nil
	}
	before, began := c.cluster.successors(), time.Now()
	if err := c.RollOut(ctx, m.rollout); err != nil {
		return err
	}
	m.counts.rolledOut++
	if !m.calm || m.refills != nil || m.rollout.TaskManagers < m.plan.TaskManagers {
		return c.StopOutdated()
	}
	took := time.Since(began)
	time.Sleep(m.rollout.Pause) // No job may grow back onto the old TaskManagers.
	if err := c.StopOutdated(); err != nil {
		return err
	}
	time.Sleep(time.Second)
	moved, restarts := c.cluster.successors()-before, 0
	for _, j := range m.jobs {
		job, err := c.Job(ctx, j.id)
		if err != nil {
			return err
		}
		restarts += job.Restarts
	}
	if moved != len(m.jobs) || restarts > 0 || took >= rolloutTimeout {
		return fmt.Errorf("the rollout of %d jobs took %s, %d moves and %d restarts", len(m.jobs), took, moved, restarts)
	}
	return nil
}

func movesSeed(t *testing.T, seed uint64, counts *moveCounts) (r Report) {
	t.Helper()
	simtest.Run(t, seed, func(t *testing.T) {
		m := newMoves(seed, counts)
		if *oneSeed != 0 {
			m.plan.Log = t.Output()
		}
		var err error
		if r, err = Run(seed, m.plan); err == nil {
			err = m.plan.Program.Disk.CheckLeft(t.Context(), nil, nil, r.Failovers > 0)
			for _, j := range m.jobs {
				err = errors.Join(err, j.ledger.check(false, false))
			}
		}
		if err != nil {
			t.Errorf("seed %d: %v\nplan: calm %t, jobs %v, refills %v, rollout %+v\n%s",
				seed, err, m.calm, m.jobs, m.refills, m.rollout, replay(t, seed))
		}
	})
	return r
}

// TestRefillsAndRollouts checks that each record is committed once, with the right count, and that no filling job, slot
// or file is left.
func TestRefillsAndRollouts(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	var counts moveCounts
	all, steps := seedRange(30, 150), 0
	for _, seed := range all {
		steps += movesSeed(t, seed, &counts).Steps
	}
	t.Logf("%d seeds, %d steps: %+v", len(all), steps, counts)
	if len(all) >= 30 && min(counts.refilled, counts.notRefilled, counts.rolledOut) == 0 {
		t.Errorf("an outcome never occurred: %+v", counts)
	}
}
