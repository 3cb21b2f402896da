package checkpoint

import (
	"slices"
	"testing"
	"time"
)

func TestHurryBeginsOneCheckpointAheadOfTheInterval(t *testing.T) {
	x := tell(t, settings(func(s *Settings) { s.MinPause = time.Second }))
	x.want(x.c.Hurry(x.now, 0), "trigger 1: source0 source1")
	x.want(x.c.Hurry(x.now, 0)) // checkpoint 1 has yet to reach that task
	x.write(1)
	x.after(2 * time.Second)
	x.want(x.c.Hurry(x.now, 1), "trigger 2: source0 source1")
	x.want(x.c.Hurry(x.now, 2))
	x.write(2)
	x.after(time.Second / 2)
	x.after(time.Second/2, "trigger 3: source0 source1")
}

func TestHurryNeedsPeriodicCheckpoints(t *testing.T) {
	x := tell(t, settings(func(s *Settings) { s.Interval = 0 }))
	x.want(x.c.Hurry(x.now, 0))
}

func TestHurryReachesUpstreamJobs(t *testing.T) {
	x := tell(t, settings(func(s *Settings) { s.MaxUnsettled = 2 }))
	x.job.Vertices[0].Operators[0].Provisional = true
	x.c = New(x.c.cfg)
	x.c.Follow(x.now, true, nil)
	requests := func(effects []Effect) bool {
		return slices.ContainsFunc(effects, func(e Effect) bool {
			r, ok := e.(RequestSettling)
			return ok && names(r.Tasks) == "source0 source1"
		})
	}
	x.after(10*time.Second, "trigger 1: source0 source1")
	if requests(x.write(1)) {
		t.Error("a periodic checkpoint hurries upstream jobs")
	}
	x.want(x.c.Hurry(x.now, 1), "trigger 2: source0 source1")
	if !requests(x.write(2)) {
		t.Error("a requested checkpoint waits for the interval of upstream jobs")
	}
	if !requests(x.c.Hurry(x.now, 2)) {
		t.Error("a request is lost while too many checkpoints are unsettled")
	}
}
