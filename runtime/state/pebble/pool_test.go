package pebble

import (
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/keyed/keyedtest"
)

// cacheUser is a subtask with values of 1 KiB.
type cacheUser struct {
	subtask
	store  *Store
	values *keyed.Value[[1 << 10]byte]
	keys   int
}

func newCacheUser(t *testing.T, store *Store) *cacheUser {
	u := &cacheUser{store: store, t: t, hash: ok(codec.HashFor[int]())}
	u.backend = keyed.NewBackend(core.KeyGroupRange{To: 1}, 1, store, []byte{1})
	u.rows = ok(keyed.NewRows[int](u.backend))
	u.values = ok(keyed.NewValue[[1 << 10]byte](&u.rows.Scope, "v"))
	return u
}

func (u *cacheUser) write(keys int) {
	for range keys {
		u.keys++
		u.enter(u.keys)
		u.values.Ref()
	}
}

// wantCached takes the part of the pool, in percent, that the rows in memory should have.
func (u *cacheUser) wantCached(when string, percent int) {
	u.t.Helper()
	const keysOfPool = poolTestMemory / 2 >> 10
	if got := u.rows.Len() * 100 / keysOfPool; got > percent || got < percent*3/4 {
		u.t.Errorf("%s, the subtask has %d %% of the pool, want nearly %d", when, got, percent)
	}
}

const poolTestMemory = 32 << 20

func TestASubtaskUsesTheMemoryThatOthersLeave(t *testing.T) {
	const plenty = poolTestMemory >> 10
	d := ok(Open(Config{Dir: t.TempDir(), Memory: poolTestMemory, Subtasks: 2}))
	t.Cleanup(func() { _ = d.Close() })
	first, second := newCacheUser(t, openStore(t, d)), newCacheUser(t, ok(d.Store("second")))

	first.write(plenty)
	first.wantCached("alone", 100)
	second.write(plenty)
	second.wantCached("beside one that has all", 50)
	begin(t, first.store, 1, true, nil)
	saved := &keyedtest.Snapshot{Groups: core.KeyGroupRange{To: 1}}
	for c := ok(first.backend.Snapshot(core.OperatorID{1}, saved, true)); !c.Advance(1); {
	}
	if err := saved.Finish(); err != nil {
		t.Fatal(err)
	}
	first.wantCached("after a checkpoint without input", 50)
	if err := second.store.Close(); err != nil {
		t.Fatal(err)
	}
	first.write(plenty)
	first.wantCached("after the other has ended", 100)
}

func TestAKeyWhoseTimerClearsItsStateLeavesTheCache(t *testing.T) {
	u := newCacheUser(t, openStore(t, openDisk(t, poolTestMemory)))
	timers := ok(keyed.NewTimers(&u.rows.Scope, "due"))
	for range 100 {
		u.write(1)
		timers.Set(0)
	}
	timers.Fire(0, func(int64) {
		if *u.rows.Key()%4 > 0 {
			u.values.Clear()
		}
	})
	if u.rows.Len() != 25 {
		t.Errorf("%d keys are in memory, want the 25 that have state", u.rows.Len())
	}
}
