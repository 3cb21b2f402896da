package epoch_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// bank is a world with a writer, whose clock may be wrong.
type bank struct {
	*world
	rarity int // beats for each transaction
	paused bool
	skew   time.Duration
}

func newBank(t *testing.T, seed int) *bank {
	w := &world{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0))}
	w.now = time.UnixMilli(1.8e12 + w.random.Int64N(1e9))
	for i := range w.logs {
		w.logs[i] = []transaction{{w.now, [2]bool{true, true}}}
	}
	return &bank{world: w, rarity: 2}
}

func oneOf[T any](w *world, all ...T) T { return all[w.random.IntN(len(all))] }

func (w *world) create(freshness time.Duration, inputs ...any) *table {
	t := &table{
		w: w, name: string('A' + rune(len(w.tables))), inputs: inputs, freshness: freshness, generation: 1,
		published: map[key]row{},
	}
	t.rescale(1 + w.random.IntN(3))
	w.tables = append(w.tables, t)
	return t
}

func (b *bank) run(d time.Duration) {
	for range d / beat {
		b.now = b.now.Add(beat)
		for i := range b.logs {
			if writes := 1 + b.random.IntN(3); b.random.IntN(b.rarity) == 0 && !b.paused {
				at := b.now.Add(b.skew - time.Duration(b.random.IntN(12))*time.Millisecond) // not quite in order
				b.logs[i] = append(b.logs[i], transaction{at, [2]bool{writes&1 != 0, writes&2 != 0}})
			}
		}
		for _, t := range b.tables {
			t.run()
		}
	}
}

func compareKeys(a, b key) int {
	return cmp.Or(cmp.Compare(a.path, b.path), a.database-b.database, a.index-b.index, a.group-b.group)
}

func (t *table) paths() (n int) {
	for _, in := range t.inputs {
		if publisher, ok := in.(*table); ok {
			n += publisher.paths()
		} else {
			n++
		}
	}
	return n
}

// check is the oracle, and uses no stamp. The rows must all be there, and be those of one state of each database and of
// one definition of each table. It returns the latest transaction of each database in them.
func (w *world) check(tables []*table, marks []epoch.Mark) (latest [2]int) {
	positions, versions := map[relation]int{}, map[byte]byte{}
	for i, t := range tables {
		rows := t.rows[marks[i].Checkpoint]
		if len(rows) != groups*t.paths() {
			w.t.Fatalf("table %s has %d rows on %d paths", t.name, len(rows), t.paths())
		}
		for k, r := range rows {
			agrees := cmp.Or(positions[k.relation], r.position) == r.position
			for n, name := range []byte(k.path) {
				agrees = agrees && cmp.Or(versions[name], r.versions[n]) == r.versions[n]
				versions[name] = r.versions[n]
			}
			if !agrees {
				w.t.Fatalf("row %v = %v disagrees with %v at %v", k, r, positions, marks)
			}
			positions[k.relation], latest[k.database] = r.position, max(latest[k.database], r.position)
		}
	}
	for r, position := range positions {
		missed := w.logs[r.database][position:latest[r.database]]
		if slices.ContainsFunc(missed, func(x transaction) bool { return x.writes[r.index] }) {
			w.t.Fatalf("the database never had %v, at %v", positions, marks)
		}
	}
	return latest
}

// read checks a query on the last few checkpoints of some tables, if they match.
func (w *world) read(tables ...*table) (latest [2]int, found bool) {
	var all [][]epoch.Mark
	for _, t := range tables {
		all = append(all, t.readable[max(len(t.readable)-40, 0):])
	}
	marks, found := epoch.Match(all)
	if found {
		latest = w.check(tables, marks)
	}
	return latest, found
}

// await returns how long a query takes to show a new transaction of the first database.
func (b *bank) await(demand bool, tables ...*table) time.Duration {
	b.logs[0] = append(b.logs[0], transaction{b.now.Add(b.skew), [2]bool{true, true}})
	for began, want := b.now, len(b.logs[0]); b.now.Sub(began) < 2*time.Minute; b.run(2 * beat) {
		if latest, _ := b.read(tables...); latest[0] >= want {
			return b.now.Sub(began)
		}
		for _, t := range tables {
			if demand && b.now.Sub(began)%time.Second == 0 {
				t.handle(epoch.Task{}, epoch.Message{Demand: true, ByReader: true})
			}
		}
	}
	for _, t := range b.tables {
		b.t.Log(t.name, t.freshness, t.cost, len(t.inputs), t.checkpoint, t.readable[max(len(t.readable)-2, 0):])
	}
	b.t.Fatalf("the tables do not match, with a rarity of %d and a skew of %v", b.rarity, b.skew)
	return 0
}

func (w *world) generate() {
	relations := []any{relation{0, 0}, relation{0, 1}, relation{1, 0}}
	for i := range 5 + w.random.IntN(4) {
		inputs := []any{relations[i%3]}
		if i >= 3 {
			inputs = inputs[:oneOf(w, 0, 0, 0, 0, 1)]
			for _, k := range w.random.Perm(i)[:1+w.random.IntN(2)] {
				inputs = append(inputs, w.tables[k])
			}
		}
		t := w.create(oneOf[time.Duration](w, 1, 1, 1, 3, 3600)*time.Second, inputs...)
		t.cost = oneOf[time.Duration](w, 10, 10, 10, 50, 300, 1300) * time.Millisecond
	}
}

func (w *world) injectFault() {
	t, pause := oneOf(w, w.tables...), time.Duration(w.random.IntN(1000))*time.Millisecond
	if t.pacer == nil {
		return
	}
	switch s := oneOf(w, t.sources...); w.random.IntN(8) {
	case 0: // a kill
		t.stop(pause)
	case 1: // a suspension
		t.stop(20 * pause)
	case 2:
		t.stop(pause)
		t.rescale(1 + w.random.IntN(groups))
	case 3: // a refill
		t.stop(pause)
		t.version, t.reconciles = t.version+1, 1+w.random.IntN(3)
	case 4: // a new leader
		t.pacer, t.pending, s.up, s.down = epoch.NewPacer(w.now, t.freshness), nil, nil, nil
	case 5:
		s.disconnect(w.random.IntN(2))
	case 6:
		if c := s.conns[0]; c != nil {
			c.pressure = epoch.Full
		}
	default: // a savepoint, which may fall anywhere
		if t.pending == nil {
			t.trigger()
		}
	}
}

func TestGraphsShowWholeTransactionsUnderFaults(t *testing.T) {
	for seed := range 2000 {
		// In those two, a table takes checkpoints of its own between the epochs of a slow input.
		if seed >= prereq.Size(3, 2000) && seed != 170 && seed != 374 {
			continue
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBank(t, seed)
			b.rarity = oneOf(b.world, 2, 2, 20, 300)
			b.skew = oneOf[time.Duration](b.world, 0, 0, -300, 300, -7700) * time.Millisecond
			b.generate()
			b.await(true, b.tables...)
			for range 300 {
				if b.run(10 * beat); b.random.IntN(10) == 0 {
					b.injectFault()
				}
				b.read(oneOf(b.world, b.tables...), oneOf(b.world, b.tables...))
			}
			b.run(20 * time.Second)
			b.await(true, b.tables...)
		})
	}
}

func (w *world) checkpoints() (all []int64) {
	for _, t := range w.tables {
		all = append(all, t.checkpoint)
	}
	return all
}

func TestIdleGraphsTakeNoCheckpointsAndWakeUp(t *testing.T) {
	for seed := range prereq.Size(2, 500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			b := newBank(t, seed)
			b.paused = true
			b.generate()
			for range 3 {
				b.await(true, b.tables...)
				b.run(time.Duration(b.random.IntN(300)) * beat)
				b.injectFault()
			}
			for _, x := range b.tables {
				x.freshness = min(x.freshness, 3*time.Second)
				x.stop(0)
			}
			b.run(40 * time.Second)
			before := b.checkpoints()
			if b.run(10 * time.Second); !slices.Equal(b.checkpoints(), before) {
				t.Fatalf("the checkpoints went from %v to %v", before, b.checkpoints())
			}
			b.await(false, b.tables...)
		})
	}
}

// A query of many tables makes its demands of all, while it waits for the slowest.
func TestAWaitingReaderLetsTablesRestThatHaveCaughtUp(t *testing.T) {
	b := newBank(t, 1)
	b.paused = true
	root := b.create(time.Second, relation{0, 0})
	fast, slow := b.create(time.Second, root), b.create(time.Second, root)
	b.run(30 * time.Second)
	slow.stop(8 * time.Second)
	before := fast.checkpoint
	b.await(true, fast, slow)
	b.run(20 * time.Second)
	taken := fast.checkpoint - before
	if taken > 3 {
		t.Errorf("one change has cost %d checkpoints", taken)
	}
}

func TestAChangeAfterAnIdleTimeIsNoSlower(t *testing.T) {
	b := newBank(t, 1)
	unchanging := b.create(time.Second, relation{1, 0})
	top := b.create(time.Second, b.create(time.Second, b.create(time.Second, b.create(time.Second, relation{0, 0}))),
		unchanging)
	b.run(5 * time.Second)
	busy := b.longestDelay(top)
	b.paused = true
	for range 10 {
		b.run(5*time.Second + time.Duration(b.random.IntN(100))*beat)
		if took := b.await(false, top); took > busy {
			t.Errorf("a change takes %v after an idle time, and at most %v on a busy chain", took, busy)
		}
	}
}

// longestDelay returns the longest simulated time until a table shows a transaction.
func (b *bank) longestDelay(t *table) (longest time.Duration) {
	for range 40 {
		b.run(time.Duration(b.random.IntN(100)) * beat)
		longest = max(longest, b.await(false, t))
	}
	return longest
}

func TestAnEpochPassesAllLayersWithOneCheckpointEach(t *testing.T) {
	b := newBank(t, 1)
	root := b.create(time.Second, relation{0, 0})
	top := b.create(time.Second, b.create(time.Second, b.create(time.Second, root), b.create(time.Second, root)))
	b.run(5 * time.Second)
	began, before := b.now, top.checkpoint
	longest := b.longestDelay(top)
	seconds := int64(b.now.Sub(began) / time.Second)
	if taken := top.checkpoint - before; longest > 1500*time.Millisecond || taken > seconds+2 {
		t.Errorf("a delay of %v, and %d checkpoints in %d s", longest, taken, seconds)
	}
}

// Each of two tables has a short way from one database, and a long way from the other.
func TestTablesThatCombineUnrelatedSourcesMeet(t *testing.T) {
	for name, readsLog := range map[string]bool{"of tables": false, "of a table and a log": true} {
		t.Run(name, func(t *testing.T) {
			b := newBank(t, 1)
			b.rarity = 10
			var near, far [2]any
			for i := range near {
				last := b.create(time.Second, relation{i, 0})
				if near[i] = last; readsLog {
					near[i] = relation{i, 1}
				}
				for range 6 {
					last = b.create(time.Second, last)
					last.cost = 600 * time.Millisecond
				}
				far[i] = last
			}
			one, other := b.create(time.Second, near[0], far[1]), b.create(time.Second, near[1], far[0])
			b.run(10 * time.Second)
			if took := b.await(true, one, other); took > 50*time.Second {
				t.Errorf("a query of both waits for %v", took)
			}
		})
	}
}

func TestFreshnessIsTheCheckpointInterval(t *testing.T) {
	const freshness, rounds = 6 * time.Second, 10
	b := newBank(t, 1)
	b.rarity = 20
	root := b.create(freshness, relation{0, 0})
	tables := []*table{
		root, b.create(freshness, root), b.create(freshness, b.create(time.Second, relation{0, 0})),
		b.create(freshness, b.create(4*time.Second, relation{0, 0})),
	}
	b.run(2 * freshness)
	var before []int64
	for _, x := range tables {
		before = append(before, x.checkpoint)
	}
	b.run(rounds * freshness)
	for i, x := range tables {
		most := int64(rounds + 1)
		if in, ok := x.inputs[0].(*table); ok && freshness%in.freshness != 0 { // The longer gaps get another one.
			most += rounds / 2
		}
		if taken := x.checkpoint - before[i]; taken < rounds-1 || taken > most {
			t.Errorf("table %s has taken %d checkpoints", x.name, taken)
		}
	}
	b.await(true, b.tables...)
}

func TestASlowInputDoesNotHoldBackAFastOne(t *testing.T) {
	for name, c := range map[string]struct {
		slow      relation
		suspended bool
		limit     time.Duration
	}{
		"unrelated":            {relation{1, 0}, false, 1500 * time.Millisecond},
		"suspended":            {relation{1, 0}, true, 1500 * time.Millisecond},
		"of the same database": {relation{0, 1}, false, 4 * time.Second},
	} {
		b := newBank(t, 1)
		slow := b.create(time.Hour, c.slow)
		both := b.create(time.Second, b.create(time.Second, relation{0, 0}), slow)
		if b.run(20 * time.Second); c.suspended {
			slow.stop(time.Hour)
			both.stop(0)
		}
		before := slow.checkpoint
		if longest := b.longestDelay(both); longest > c.limit || c.slow.database == 1 && slow.checkpoint > before+1 {
			t.Errorf("%s: a delay of %v, and %d checkpoints of the slow table", name, longest, slow.checkpoint-before)
		}
	}
}
