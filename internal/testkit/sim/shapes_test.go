package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/testkit/shapes"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// TestShapes runs generated jobs of any shape. Each operator fails in turn, and the job is rescaled, upgraded and
// restored. After each step all sinks must commit again, and in the end their output must equal the model. Odd seeds
// have no other fault, so there every step must succeed within seconds.
func TestShapes(t *testing.T) {
	prereq.LargeForRace(t)
	onOneProcessor(t)
	all, done := seedRange(2, 20), map[string]int{}
	for _, seed := range all {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runShape(t, seed, done) })
	}
	t.Logf("%d seeds: %v", len(all), done)
	for _, step := range []string{"failure", "rescale", "upgrade", "restore"} {
		if len(all) > 5 && done[step] == 0 {
			t.Errorf("no %s took place", step)
		}
	}
}

func runShape(t *testing.T, seed uint64, done map[string]int) {
	t.Helper()
	simtest.Run(t, seed, func(t *testing.T) {
		s, plan := newShaped(t, seed, done)
		if *oneSeed != 0 {
			plan.Log = t.Output()
		}
		_, err := Run(seed, plan)
		if err == nil {
			err = s.job.Check(s.variant)
		}
		if err != nil {
			t.Errorf("seed %d: %v\n%s%s\n%s", seed, err, s.job, strings.Join(s.story, "\n"), replay(t, seed))
		}
		done["failure"] += s.job.Failures()
	})
}

// shaped is one run of TestShapes.
type shaped struct {
	job         *shapes.Job
	random      *rand.Rand
	calm        bool // only operators fail
	checkpoints []stream.CheckpointOption
	done        map[string]int // steps that took effect, by name
	story       []string

	id       core.JobID
	variant  shapes.Variant // that runs
	version  int            // of the program that runs
	restore  graph.Restore  // what the job was started from
	requests int
}

func newShaped(t *testing.T, seed uint64, done map[string]int) (*shaped, Plan) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 12))
	s := &shaped{job: shapes.New(seed), random: random, calm: seed%2 == 1, done: done}
	s.variant = shapes.Variant{Parallelism: s.parallelism(), Unchained: random.IntN(4) == 0, Pebble: random.IntN(6) == 0}
	s.checkpoints = []stream.CheckpointOption{stream.Every(ms(random, 30, 80)), stream.RetainCheckpoints(stream.RetainAlways)}
	if random.IntN(3) == 0 {
		s.checkpoints = append(s.checkpoints, stream.Unaligned(0))
		s.story = append(s.story, "checkpoints are unaligned")
	}
	slots := 2 + random.IntN(4)
	plan := Plan{TaskManagers: shapes.MaxSlots/slots + 2, Slots: slots, Jobs: 1, Program: &Program{
		Script: s.script, Disk: NewDisk(seed, DiskPlan{Slowest: 1}), OpenStateDisk: openPebble,
		Settings: map[string]string{"state.backend.pebble.localdir": t.TempDir()},
	}}
	s.job.Patience = 3 * time.Second
	if !s.calm {
		s.job.Patience = 2 * time.Minute
		plan.Lose, plan.Repeat, plan.Kill, plan.Failover = random.IntN(3), 10, random.IntN(2), random.IntN(2)
		plan.Program.Cut, plan.Program.Hold, plan.Program.Longest = 1, 20, 20*time.Millisecond
	}
	return s, plan
}

func (s *shaped) parallelism() int { return 1 + s.random.IntN(shapes.MaxParallelism) }

func (s *shaped) trigger() string {
	s.requests++
	return fmt.Sprintf("%032x", s.requests)
}

func (s *shaped) compile(v shapes.Variant, version int) (*graph.Compiled, error) {
	env := stream.NewEnv("shape", nil).Checkpointing(s.checkpoints...)
	s.job.Build(env, v)
	sg, err := env.StreamGraph()
	if err != nil {
		return nil, err
	}
	compiled, err := graph.Translate(sg)
	if err != nil {
		return nil, err
	}
	compiled.Job.ID, compiled.Job.Restore = s.id, s.restore
	compiled.Job.Program.Name = fmt.Sprint("version ", version)
	return compiled, nil
}

func (s *shaped) submit(ctx context.Context, c *Client, v shapes.Variant) error {
	s.id[15]++
	s.variant = v
	s.story = append(s.story, fmt.Sprintf("start as %+v from %q", v, s.restore.Path))
	compiled, err := s.compile(v, s.version)
	if err != nil {
		return err
	}
	return c.Submit(ctx, compiled)
}

func (s *shaped) script(ctx context.Context, c *Client) (err error) {
	defer func() {
		if err != nil && ctx.Err() == nil {
			err = errors.Join(err, s.describe(ctx, c))
		}
	}()
	if err := s.submit(ctx, c, s.variant); err != nil {
		return err
	}
	restore := s.stopAndRestore
	if s.calm && s.random.IntN(2) == 0 { // a new leader would not list the checkpoint
		restore = s.cancelAndRestore
	}
	failEach := func(ctx context.Context, _ *Client) error { return s.job.FailEach(ctx, s.variant, 1) }
	steps := []func(context.Context, *Client) error{failEach, s.rescale, s.upgrade, restore}
	for _, i := range s.random.Perm(len(steps)) {
		if err := steps[i](ctx, c); err != nil {
			return err
		}
		if s.random.IntN(3) == 0 {
			continue // the next step may come before the next checkpoint
		}
		if err := s.job.FailEach(ctx, s.variant, 5); err != nil {
			return err
		}
		if err := s.job.AwaitOutput(ctx, s.variant); err != nil {
			return err
		}
	}
	s.job.EndInput()
	return s.ended(ctx, c, core.JobFinished)
}

func (s *shaped) ended(ctx context.Context, c *Client, want core.JobStatus) error {
	ctx, cancel := context.WithTimeout(ctx, 2*s.job.Patience)
	defer cancel()
	r, err := c.Result(ctx, s.id)
	if err != nil || r.GetStatus() != want.String() {
		return errors.Join(fmt.Errorf("the job did not end %s", want), err)
	}
	return nil
}

// describe returns the state of the job as an error.
func (s *shaped) describe(ctx context.Context, c *Client) error {
	job, err := c.Job(ctx, s.id)
	if err != nil {
		return err
	}
	return fmt.Errorf("the job is %s with tasks %v, waits for %q, last failure: %+v",
		job.Status, job.Summary().Tasks, job.Waiting, job.Failure)
}

type outcome = *pb.RequestCheckpointOperationResponse

// request repeats an operation until it takes effect, and returns nil if it is refused as documented. Planned failures
// that are still due may interrupt it even in a calm run.
func (s *shaped) request(ctx context.Context, c *Client, step string, try func() (outcome, error)) (outcome, error) {
	for range 20 {
		if err := awaitTasks(ctx, c, s.id); err != nil {
			return nil, err
		}
		failures, began := s.job.Failures(), time.Now()
		r, err := try()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", step, err)
		}
		failure := r.GetFailure().GetMessage()
		s.story = append(s.story, step+": "+cmp.Or(failure, "done"))
		switch took := time.Since(began); {
		case s.calm && took > s.job.Patience:
			return nil, fmt.Errorf("%s took %s", step, took)
		case failure == "":
			s.done[step]++
			return r, nil
		case shapes.RefusedAsDocumented(failure):
			s.done["refusal"]++
			return nil, nil
		case s.calm && s.job.Failures() == failures:
			return nil, fmt.Errorf("%s failed without a fault: %s", step, failure)
		}
		if err := s.job.AwaitOutput(ctx, s.variant); err != nil {
			return nil, fmt.Errorf("after a failed %s: %w", step, err)
		}
	}
	return nil, fmt.Errorf("%s failed again and again", step)
}

// switchTo asks for another variant or version, and tells whether the job has become that.
func (s *shaped) switchTo(ctx context.Context, c *Client, step string, v shapes.Variant, version int) (bool, error) {
	compiled, err := s.compile(v, version)
	if err != nil {
		return false, err
	}
	s.story = append(s.story, fmt.Sprintf("%s to %+v", step, v))
	r, err := s.request(ctx, c, step, func() (outcome, error) {
		switch step {
		case "rescale":
			return c.Rescale(ctx, compiled, s.trigger())
		case "rollback":
			return c.Upgrade(ctx, s.id, nil, s.trigger())
		default:
			return c.Upgrade(ctx, s.id, compiled, s.trigger())
		}
	})
	if r != nil {
		s.variant, s.version = v, version
	}
	return r != nil, err
}

func (s *shaped) rescale(ctx context.Context, c *Client) error {
	v := s.variant
	v.Parallelism = 1 + (v.Parallelism+s.random.IntN(shapes.MaxParallelism-1))%shapes.MaxParallelism
	_, err := s.switchTo(ctx, c, "rescale", v, s.version)
	return err
}

// next draws the variant of a later version.
func (s *shaped) next() shapes.Variant {
	v := s.variant
	v.Parallelism, v.Unchained, v.Grown = s.parallelism(), s.random.IntN(4) == 0, v.Grown || s.random.IntN(2) == 0
	return v
}

// upgrade sometimes rolls back too, unless that would drop state.
func (s *shaped) upgrade(ctx context.Context, c *Client) error {
	previous := s.variant
	upgraded, err := s.switchTo(ctx, c, "upgrade", s.next(), s.version+1)
	if upgraded && s.variant.Grown == previous.Grown && s.random.IntN(2) == 0 {
		_, err = s.switchTo(ctx, c, "rollback", previous, s.version-1)
	}
	return err
}

func (s *shaped) stopAndRestore(ctx context.Context, c *Client) error {
	v := s.next()
	v.Pebble = s.random.IntN(6) == 0
	r, err := s.request(ctx, c, "stop", func() (outcome, error) {
		return c.Checkpoint(ctx, &pb.TriggerCheckpointRequest{JobId: s.id.Bytes(), TriggerId: s.trigger(), Kind: "stop"})
	})
	if err != nil {
		return err
	}
	if err := s.ended(ctx, c, core.JobFinished); err != nil {
		return err
	}
	return s.restoreFrom(ctx, c, r.GetLocation(), v)
}

// restoreFrom starts a job as v or, if that is refused as documented, as the job was.
func (s *shaped) restoreFrom(ctx context.Context, c *Client, path string, v shapes.Variant) error {
	previous := s.variant
	s.restore.Path = path
	s.done["restore"]++
	if err := s.submit(ctx, c, v); err != nil {
		return err
	}
	// A task that refuses its state never runs.
	if err := awaitTasks(ctx, c, s.id); err != nil {
		return err
	}
	job, err := c.Job(ctx, s.id)
	if err != nil || job.Status != core.JobFailed || !shapes.RefusedAsDocumented(job.Failure.Message) {
		return err
	}
	s.done["refusal"]++
	return s.submit(ctx, c, previous)
}

// cancelAndRestore continues from the retained checkpoint, which may be unaligned and ahead of the committed output.
func (s *shaped) cancelAndRestore(ctx context.Context, c *Client) error {
	if err := s.job.AwaitOutput(ctx, s.variant); err != nil {
		return err
	}
	if err := errors.Join(c.Cancel(ctx, s.id), s.ended(ctx, c, core.JobCanceled)); err != nil {
		return err
	}
	stats, err := c.Checkpoints(ctx, s.id)
	if err != nil {
		return err
	}
	if stats.Latest.Completed == nil {
		return errors.New("output was committed without a checkpoint")
	}
	return s.restoreFrom(ctx, c, stats.Latest.Completed.Path, s.next())
}
