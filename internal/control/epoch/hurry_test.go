package epoch_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// A restarted table has nothing to read, so its readers ask for one checkpoint after the other. Its inputs only agree
// where its logs are held, and those requests must not keep them from meeting there.
func TestWaitingReadersDoNotKeepATableTorn(t *testing.T) {
	for seed := range prereq.Size(12, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBank(t, seed)
			b.rarity = oneOf(b.world, 2, 2, 20, 100)
			root := b.create(time.Second, relation{0, 0})
			joined := b.create(time.Second, root, relation{0, 1})
			for _, x := range b.tables {
				x.cost = oneOf[time.Duration](b.world, 10, 300, 900) * time.Millisecond
				x.logLag = oneOf[time.Duration](b.world, 0, 500, 1500, 3000) * time.Millisecond
			}
			b.run(20*time.Second + time.Duration(b.random.IntN(800))*beat)
			joined.awaited = true
			joined.stop(time.Duration(b.random.IntN(3000)) * time.Millisecond)
			took := b.await(false, joined)
			if took > 30*time.Second {
				t.Errorf("a reader waits for %v, with lags of %v and %v", took, root.logLag, joined.logLag)
			}
		})
	}
}

// On a busy machine, barriers are late, checkpoints are slow, and the input may come back long after the table.
func TestATableIsSoonWholeAfterARestartOnABusyMachine(t *testing.T) {
	var waits []time.Duration
	for seed := range prereq.Size(150, 1000) {
		b := newBank(t, seed)
		b.rarity = 20
		root := b.create(time.Second, relation{0, 0})
		joined := b.create(time.Second, root, relation{0, 1})
		b.runBusily(func(elapsed time.Duration) bool { return elapsed >= 10*time.Second })
		root.awaited, joined.awaited = true, true
		joined.stop(time.Duration(b.random.IntN(8)) * time.Second)
		root.stop(time.Duration(b.random.IntN(30)) * time.Second)
		b.runBusily(func(time.Duration) bool { return root.pacer != nil && joined.pacer != nil })
		waits = append(waits, b.runBusily(func(elapsed time.Duration) bool {
			return len(joined.readable) > 0 || elapsed > 2*time.Minute
		}))
	}
	slices.Sort(waits)
	usual, longest := waits[len(waits)*9/10], waits[len(waits)-1]
	if usual > 15*time.Second || longest > 40*time.Second {
		t.Errorf("nine readers in ten wait for at most %v, and one for %v", usual, longest)
	}
	t.Log(usual, longest)
}

// runBusily runs the world with delays that change every second, until it is done. It returns how long that took.
func (b *bank) runBusily(done func(elapsed time.Duration) bool) (elapsed time.Duration) {
	for ; !done(elapsed); elapsed += time.Second {
		for _, x := range b.tables {
			x.cost = oneOf[time.Duration](b.world, 100, 300, 900, 2000, 4000) * time.Millisecond
			x.logLag = oneOf[time.Duration](b.world, 0, 100, 500, 1500) * time.Millisecond
			x.barrierDelay = oneOf[time.Duration](b.world, 0, 100, 300, 1000) * time.Millisecond
		}
		b.run(time.Second)
	}
	return elapsed
}

// The source and its JobMaster may be of different releases, so a hold outlasts a barrier only if both say so.
func TestAHoldOutlastsABarrierThatWasOnItsWay(t *testing.T) {
	for name, c := range map[string]struct {
		wasTorn, isTorn, isHoldLost bool
		waits                       [2]bool // after the barrier, and after its checkpoint
	}{
		"a whole table":            {false, true, false, [2]bool{false, false}},
		"a table that stays torn":  {true, true, false, [2]bool{true, true}},
		"a table that turns whole": {true, false, false, [2]bool{true, false}},
		"a hold that is not known": {true, true, true, [2]bool{true, false}},
	} {
		now, log := time.Unix(1_000_000, 0), epoch.Task{}
		pacer, boundary := epoch.NewPacer(now, time.Second), new(epoch.Boundary)
		complete := func(checkpoint int64, torn bool) {
			out := pacer.Complete(checkpoint, 0, 0, map[epoch.Task]epoch.Part{log: {ReadsLog: true, Torn: torn}})
			boundary.Complete(*out[0].Message.Completed)
		}
		waits := func() bool {
			until, hold := boundary.Before(now, now, func() epoch.Stamp { return epoch.Stamp{"log": {}} })
			if hold != nil && !c.isHoldLost {
				pacer.Handle(now, log, &epoch.Message{Hold: hold})
			}
			return !until.IsZero()
		}
		pacer.Begin(now, 1)
		boundary.Barrier(now, 1, nil)
		complete(1, c.wasTorn)
		pacer.Begin(now, 2)
		if !waits() {
			t.Fatalf("%s: the log is not held", name)
		}
		boundary.Barrier(now, 2, nil)
		afterBarrier := waits()
		complete(2, c.isTorn)
		got := [2]bool{afterBarrier, waits()}
		pacer.Begin(now, 3)
		boundary.Barrier(now, 3, nil)
		complete(3, true)
		if got != c.waits || waits() {
			t.Errorf("%s: the log waits %v, want %v, and %v after the next checkpoint", name, got, c.waits, waits())
		}
	}
}
