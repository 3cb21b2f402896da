package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/worker"
)

// TestSwarm runs the jobs of TestExactlyOnce, and switches each variation on in half of the seeds. If all seeds had the
// same mix, its frequent faults would keep most jobs from ever reaching the rarer states.
func TestSwarm(t *testing.T) {
	runSwarm(t, nil, []variation{
		swarm.calm, swarm.resumes, swarm.rareCheckpoints, swarm.manyRequests, swarm.overlappingRescales,
		swarm.stateInFiles, swarm.secondBranch, swarm.otherRestarts, swarm.blackouts,
	})
}

// TestSwarmOfStops ends and resumes every job, and concentrates the faults and other operations on that moment.
func TestSwarmOfStops(t *testing.T) {
	runSwarm(t, []variation{swarm.calm, swarm.resumes, swarm.rareCheckpoints, swarm.blackoutsAtRequests},
		[]variation{swarm.overlappingRescales, swarm.secondBranch, swarm.otherRestarts})
}

// TestSwarmOfSnapshots mixes all kinds of checkpoints and savepoints of state that is in shared files.
func TestSwarmOfSnapshots(t *testing.T) {
	runSwarm(t, []variation{swarm.calm, swarm.stateInFiles, swarm.manyRequests},
		[]variation{swarm.resumes, swarm.blackouts, swarm.slowDeletions, swarm.largeValuesOnDisk})
}

// TestSwarmOfRestarts varies the regions of the jobs of TestSeeds, and how and how often they restart.
func TestSwarmOfRestarts(t *testing.T) {
	for _, seed := range seedRange(15, 300) {
		plan, dice := DefaultPlan(), rand.New(rand.NewPCG(seed, 1000))
		plan.TaskFailures, plan.EarlyFailures, plan.Kill = dice.IntN(16), dice.IntN(2) == 0, dice.IntN(20)
		plan.MoreRegions = dice.IntN(5)
		varyRestarts(&plan, dice)
		plan.Failover *= dice.IntN(2) // A new leader would cure a scheduler that hangs.
		runSeed(t, seed, plan)
	}
}

func varyRestarts(p *Plan, dice *rand.Rand) {
	p.RestoreAtOnce, p.RestartAll, p.NoRestartDelay = 1+dice.IntN(6), dice.IntN(2) == 0, dice.IntN(2) == 0
}

// runSwarm gives each variation its own random numbers, so that one more at the end leaves the others as they are.
func runSwarm(t *testing.T, always, sometimes []variation) {
	t.Helper()
	prereq.LargeForRace(t)
	onOneProcessor(t)
	for _, seed := range seedRange(4, 100) {
		judge(t, seed, *oneSeed != 0, replay(t, seed), func(t *testing.T) *exact {
			x := newExact(seed, t.TempDir)
			x.plan.VerifyOften = true
			for i, vary := range slices.Concat(always, sometimes) {
				s := swarm{x, rand.New(rand.NewPCG(seed, 1000+uint64(i))), t.TempDir}
				if i < len(always) || s.dice.IntN(2) == 0 {
					vary(s)
				}
			}
			return x
		})
		if t.Failed() {
			return
		}
	}
}

// variation changes the plan of a run.
type variation func(swarm)

type swarm struct {
	*exact
	dice    *rand.Rand
	tempDir func() string
}

func (s swarm) calm() { s.plan.Lose, s.plan.Kill, s.plan.Failover, s.plan.Outage = 0, 0, 0, Outage{} }

// resumes puts one more job in front, which ends early.
func (s swarm) resumes() {
	first := s.jobs[0]
	first.after = ms(s.dice, 5, 80)
	s.jobs = append([]exactPhase{first}, s.jobs...)
}

func (s swarm) rareCheckpoints() {
	for i := range s.jobs {
		s.jobs[i].interval *= 10
	}
}

func (s swarm) manyRequests() {
	for i := range s.jobs {
		s.jobs[i].requests, s.jobs[i].allFormats = 2+s.dice.IntN(5), true
	}
}

// overlappingRescales asks for a rescale at about the time of the job's stop or cancellation.
func (s swarm) overlappingRescales() {
	for i := range s.jobs {
		p := &s.jobs[i]
		p.rescale, p.rescaleAfter = 1+s.dice.IntN(4), max(1, p.after-ms(s.dice, -1, 4))
	}
}

// stateInFiles makes the state large, and mostly lets it rest after a while, so that checkpoints share files.
func (s swarm) stateInFiles() {
	if s.shape == "broadcast" { // Its function has no ballast.
		return
	}
	s.ledger.keys, s.ledger.ballast, s.ledger.ballastUpTo = 50, 5000, 10*s.dice.IntN(4)
	s.pebble = s.dice.IntN(2) == 0
	s.plan.Program.Settings["state.backend.pebble.localdir"] = s.tempDir()
	s.plan.Program.OpenStateDisk = func(c worker.StateDiskConfig) (worker.StateDisk, error) {
		c.Subtasks = 1000 // They share the memory, so none has enough for its state.
		return openPebble(c)
	}
}

// largeValuesOnDisk follows stateInFiles. A single value then needs a file.
func (s swarm) largeValuesOnDisk() {
	if s.ledger.ballast > 0 {
		s.pebble, s.ledger.ballast, s.ledger.ballastUpTo = true, 40_000, 2+s.dice.IntN(4)
	}
}

// slowDeletions lets later checkpoints overtake the cleanup of earlier ones.
func (s swarm) slowDeletions() {
	delay := ms(s.dice, 10, 100)
	s.disk.Meets = func(op storage.Op, _ string) error {
		if op == storage.OpDelete {
			time.Sleep(delay)
		}
		return nil
	}
}

func (s swarm) secondBranch() {
	s.branch = newBranch(s.dice, s.dice.IntN(len(s.jobs)))
	s.plan.Program.Script = func(ctx context.Context, c *Client) error {
		if err := s.script(ctx, c); err != nil {
			return err
		}
		return s.branch.check()
	}
}

func (s swarm) otherRestarts() { varyRestarts(&s.plan, s.dice) }

func (s swarm) blackouts() {
	steps := []Step{Request, Trigger, Pointer, Prepare, HandOver, Deploy}
	s.plan.Blackouts = Blackouts{After: steps[s.dice.IntN(len(steps))], Within: 30, Most: 1 + s.dice.IntN(3)}
}

func (s swarm) blackoutsAtRequests() {
	s.blackouts()
	s.plan.Blackouts.After = Request
}
