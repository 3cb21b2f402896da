package checkpoint

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

func TestReadFallback(t *testing.T) {
	fixture, err := os.ReadFile("testdata/fallback-v1.json")
	if err != nil {
		t.Fatal(err)
	}
	const at = "mem://test/job/chk-8"
	read := func(url, content string) (Fallback, error) {
		r := storage.NewRegistry(map[string]storage.Scheme{"mem": &storage.Memory{}})
		folder, err := r.Open(t.Context(), url)
		if err == nil {
			err = folder.Put(t.Context(), fallbackName, []byte(content))
		}
		if err != nil {
			t.Fatal(err)
		}
		return ReadFallback(t.Context(), r, url)
	}
	whole := strings.TrimSpace(string(fixture))
	got, err := read(at, whole)
	if err != nil || got != (Fallback{Of: at, Path: "mem://test/job/chk-7", Owned: true}) {
		t.Errorf("%+v, %v", got, err)
	}
	refuses := func(url, content string) {
		got, err := read(url, content)
		if core.KindOf(err) != core.Invalid || got != (Fallback{}) {
			t.Errorf("%s with %q: %+v, %v", url, content, got, err)
		}
	}
	refuses("mem://test/copy/chk-8", whole)
	refuses(at, strings.Replace(whole, `"version":1`, `"version":2`, 1))
	refuses(at, "null")
	for n := range len(whole) {
		refuses(at, whole[:n])
	}
}

// inherit returns a subscriber that has started from checkpoint 4 of another job, and may go back to checkpoint 3. Its
// graph does not name them, as after an upgrade.
func inherit(t *testing.T) *fixture {
	t.Helper()
	x := newFixture(t, settings(func(*Settings) {}))
	x.job.Vertices[0].Operators[0].Provisional = true
	x.c.cfg.Reserved = ReservedAtFirst
	x.c = New(x.c.cfg)
	x.c.Fallback(Completed{ID: 3, Kind: Periodic, Folder: "mem://earlier/chk-3", Foreign: true}, nil)
	x.c.Restored(x.now, Completed{ID: 4, Kind: Periodic, Folder: "mem://earlier/chk-4", Foreign: true}, nil)
	x.c.Follow(x.now, true, nil)
	return x
}

func (x *fixture) rollsBackTo(after int64) bool {
	return slices.ContainsFunc(x.c.Void(x.now, Task{0, 0, 0}, after), func(e Effect) bool {
		_, is := e.(GoBack)
		return is
	})
}

func TestUpgradedJobDoesNotRollBackToNoState(t *testing.T) {
	for after := range int64(4) {
		if inherit(t).rollsBackTo(after) != (after == 3) {
			t.Errorf("a rollback to checkpoint %d has the wrong outcome", after)
		}
	}
}

func TestNoRollbackUndoesARefill(t *testing.T) {
	write := func(x *fixture) {
		x.after(10*time.Second, "trigger 5: source0 source1")
		x.show(x.write(5))
		x.c.Stored(x.now)
	}
	pass := func(x *fixture) {
		write(x)
		for subtask := range 2 {
			x.show(x.c.Settled(x.now, Task{0, subtask, 0}, 5))
		}
		x.c.Stored(x.now)
	}
	move := func(x *fixture) {
		x.c.Move(x.job, x.c.cfg.Subtasks, x.c.cfg.Sources)
		x.c.Follow(x.now, true, nil)
	}
	// Checkpoint 4 has the new state only while the refill is on trial.
	for name, c := range map[string]struct {
		events           func(*fixture)
		earliest, latest int64 // that the job can restore
	}{
		"on trial":     {func(*fixture) {}, 4, 4},
		"not final":    {write, 4, 4},
		"failed trial": {move, 3, 4},
		"passed trial": {pass, 5, 5},
		"next graph":   {func(x *fixture) { pass(x); move(x) }, 5, 5},
		"next leader":  {func(x *fixture) { pass(x); x.takenOver() }, 5, 5},
	} {
		for after := int64(3); after <= 4; after++ {
			t.Run(fmt.Sprint(name, " ", after), func(t *testing.T) {
				x := inherit(t)
				x.c.Refilled()
				c.events(x)
				if got := x.c.Latest().ID; got != c.latest {
					t.Errorf("the latest checkpoint is %d, want %d", got, c.latest)
				}
				if len(x.c.Fallbacks()) > 0 {
					t.Errorf("the next job may go back by %v", x.c.Fallbacks())
				}
				goesBack := x.rollsBackTo(after)
				if got := x.c.Latest().ID; got != max(after, c.earliest) {
					t.Errorf("the job is at checkpoint %d", got)
				}
				if c.latest == 5 { // The job restarts once from a final checkpoint, and fails if the source asks again.
					goesBack = x.rollsBackTo(after)
				}
				if goesBack != (after >= c.earliest) {
					t.Error("the rollback has the wrong outcome")
				}
			})
		}
	}
}

func TestUnsettledCheckpointsDoNotHoldUpARefill(t *testing.T) {
	x := inherit(t)
	x.c.cfg.Settings.MaxUnsettled = 2
	x.after(10 * time.Second)
	x.c.Refilled()
	x.after(0, "trigger 5: source0 source1")
}
