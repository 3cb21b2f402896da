package move

import (
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/flink-go/flink-go/core"
	_ "github.com/flink-go/flink-go/internal/testkit/property"
)

// referee follows a move by its effects alone, and knows what was done for it.
type referee struct {
	t    *rapid.T
	plan Plan
	step Step
	done map[Step]bool // steps that have succeeded

	stillSeen, stored, stopped, abandoned, released bool
	reports                                         int
}

func (r *referee) follow(effects []Effect) {
	for _, e := range effects {
		if r.released {
			r.t.Fatalf("%#v after the end", e)
		}
		switch e := e.(type) {
		case Run:
			r.run(e.Step)
		case Abandon:
			r.abandoned = true
			if r.stopped {
				r.t.Fatal("the job is left stopped")
			}
		case Report:
			if r.reports++; r.reports > 1 || r.stored != (e.Failure == nil) {
				r.t.Fatalf("report %d is %v, and the graph is stored: %v", r.reports, e.Failure, r.stored)
			}
		case Release:
			r.released = true
		}
	}
}

func (r *referee) run(s Step) {
	stops := s == Halting || s == Suspending
	switch {
	case r.abandoned:
		r.t.Fatalf("%s after the move was abandoned", s)
	case stops && !r.done[Verifying]:
		r.t.Fatal("the tasks stop before the state is verified")
	case stops && r.plan.Needs > r.plan.Has && !r.done[Reserving] && !r.stillSeen:
		r.t.Fatal("running tasks stop before the slots are there")
	case stops && r.plan.Kind == Upgrade && !r.done[Preparing]:
		r.t.Fatal("the tasks stop before the new workers are ready")
	case s == Starting && !r.done[Closing]:
		r.t.Fatal("two JobMasters run at once")
	case s == Reverting && r.done[OnTrial]:
		r.t.Fatal("the old graph resumes after a checkpoint of the new one")
	}
	r.step, r.stopped = s, r.stopped || s == Closing
}

func drawJob(t *rapid.T) Job {
	a := arguments{
		rapid.SampledFrom([]string{"running", "running", "waits", "restarting", "opening", "cancelling"}).Draw(t, "job"): "x",
		"busy": rapid.SampledFrom([]string{"0s", "1m"}).Draw(t, "busy"),
	}
	if rapid.IntRange(0, 3).Draw(t, "checkpoints") > 0 {
		a["latest"] = "3"
	}
	return a.job()
}

// Whatever happens, the tasks stop only when everything is ready, the outcome is what is stored, and silence leads to
// an end or to a wait for the registry.
func TestLaws(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &referee{t: t, done: map[Step]bool{}, plan: Plan{
			Kind: rapid.SampledFrom([]Kind{Rescale, Upgrade}).Draw(t, "kind"), Has: 2,
			Needs: rapid.IntRange(1, 3).Draw(t, "needs"), Halts: rapid.Bool().Draw(t, "halts"),
			Limits: Limits{Step: 10 * time.Second, Slots: time.Minute}, Preloads: rapid.Bool().Draw(t, "preloads"),
		}}
		now := time.UnixMilli(0)
		m, effects := Begin(now, r.plan)
		r.follow(effects)
		for range rapid.IntRange(0, 12).Draw(t, "steps") + rapid.IntRange(0, 12).Draw(t, "more") {
			switch n := rapid.IntRange(0, 19).Draw(t, "event"); {
			case r.released:
			case n < 14:
				result := Result{Job: drawJob(t), Checkpoint: Checkpoint{4, "chk-4"}}
				result.Preloaded.Bytes = rapid.Int64Range(0, 1).Draw(t, "preloaded") * muchState
				result.Stored = r.step == TakingOver && r.reports == 0 && rapid.Bool().Draw(t, "stored")
				r.done[r.step], r.stored = true, r.step == Storing || result.Stored
				r.stillSeen = r.stillSeen || r.step == Inspecting && result.Job.standsStill()
				r.follow(m.Succeeded(now, result))
			case n < 16:
				r.follow(m.Failed(now, errors.New("fault")))
			case n == 16:
				r.follow(m.Observed(now, drawJob(t)))
			case n == 17:
				r.follow(m.Ended(now, End{
					Status: core.JobFailed, Cause: errors.New("fault"), Passed: r.done[OnTrial],
					Broken: rapid.Bool().Draw(t, "broken"),
				}))
			default:
				now = m.deadline
				r.follow(m.Tick(now))
			}
		}
		for limit := now.Add(5 * time.Minute); !r.released && r.step != Storing && r.step != TakingOver; {
			if now, _ = m.NextTick(); now.After(limit) {
				t.Fatalf("%s has no deadline", r.step)
			}
			r.follow(m.Tick(now))
		}
	})
}
