package checkpoint

import (
	"slices"
	"testing"
	"time"
)

func TestHurryBeginsOneCheckpointAheadOfTheInterval(t *testing.T) {
	x := newFixture(t, settings(func(s *Settings) { s.MinPause = time.Second }))
	x.want(x.c.Hurry(x.now, 0), "trigger 1: source0 source1")
	x.want(x.c.Hurry(x.now, 0)) // checkpoint 1 is already in progress
	x.write(1)
	x.after(2 * time.Second)
	x.want(x.c.Hurry(x.now, 1), "trigger 2: source0 source1")
	x.want(x.c.Hurry(x.now, 2))
	x.write(2)
	x.after(time.Second / 2)
	x.after(time.Second/2, "trigger 3: source0 source1")
}

func TestHurryNeedsPeriodicCheckpoints(t *testing.T) {
	x := newFixture(t, settings(func(s *Settings) { s.Interval = 0 }))
	x.want(x.c.Hurry(x.now, 0))
}

func TestHurryReachesUpstreamJobs(t *testing.T) {
	x := newFixture(t, settings(func(s *Settings) { s.MaxUnsettled = 2 }))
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

func TestStopRemindsUpstreamJobsUntilItIsSettled(t *testing.T) {
	for name, r := range map[string]Request{
		"halt": {Kind: Periodic, Halt: true}, "full": {Kind: Periodic, Full: true},
		"stop": {Kind: Stop, Folder: "mem://savepoint"}, "periodic": {Kind: Periodic},
		"savepoint": {Kind: Savepoint, Folder: "mem://savepoint"},
	} {
		x := newFixture(t, settings(func(*Settings) {}))
		x.job.Vertices[0].Operators[0].Provisional = true
		x.c = New(x.c.cfg)
		x.c.Follow(x.now, true, nil)
		r.ID = name
		if _, err := x.c.Request(x.now, r); err != nil {
			t.Fatal(err)
		}
		x.write(1)
		for range 2 {
			if effects, waits := x.c.Remind(x.now, 1); waits != (name != "periodic") || waits != (len(effects) == 1) {
				t.Errorf("%s: waits %v, with %v", name, waits, effects)
			}
		}
		x.c.Settled(x.now, Task{0, 0, 0}, 1)
		x.c.Settled(x.now, Task{0, 1, 0}, 1)
		if _, waits := x.c.Remind(x.now, 1); waits {
			t.Errorf("%s: it waits although it is settled", name)
		}
	}
}
