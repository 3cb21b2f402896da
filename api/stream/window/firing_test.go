package window

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed/keyedtest"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/overtake"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

var writeFixture = flag.Bool("write-firing-fixture", false, "write testdata/firing.json")

// firingTask has a small budget, and a barrier that waits once the operator has emitted some results.
type firingTask struct {
	operator.Task
	ctx    context.Context
	signal *overtake.Signal
	due    func() bool
	serve  func()
}

func useFiringTask(op *operator.Context, budget *memory.Budget, due func() bool, serve func()) {
	signal := overtake.NewSignal()
	signal.Announce(1)
	task := &firingTask{op.Task, budget.NewScope().Context(op.Task.Context(), "it", 0), signal, due, serve}
	op.Task, op.Services.Overtake = task, task
}

func (t *firingTask) Context() context.Context  { return t.ctx }
func (t *firingTask) Barrier() *overtake.Signal { return t.signal }
func (t *firingTask) CanServeBarrier() bool     { return t.due() }
func (t *firingTask) ServeBarrier()             { t.serve() }

// killed ends an attempt in the middle of a firing.
type killed struct{}

// fireUntil sends a watermark to one subtask after the other, until the attempt is killed.
func (a *attempt) fireUntil(watermark int64) {
	defer func() {
		if p := recover(); p != nil && p != (killed{}) {
			panic(p)
		}
	}()
	a.watermark(watermark)
}

type windowOfKey struct{ key, end int64 }

// sendClicks sends random clicks of the times below 100, and returns the right counts.
func (a *attempt) sendClicks(random *rand.Rand, n, keys int, size, slide int64) map[windowOfKey]int64 {
	want := map[windowOfKey]int64{}
	for range n {
		key, at := random.Int64N(int64(keys)), random.Int64N(100)
		a.send(click{Key: key}, at)
		for end := at/slide*slide + slide; end <= at+size; end += slide {
			want[windowOfKey{key, end}]++
		}
	}
	return want
}

// tick removes the results from want, which must have each.
func (a *attempt) tick(t *testing.T, want map[windowOfKey]int64) {
	t.Helper()
	for _, r := range a.out.take() {
		w := windowOfKey{r.V.Key, r.V.Window.End}
		if want[w] != r.V.Value {
			t.Fatalf("%+v has the count %d, want %d; 0 means that it came before", w, r.V.Value, want[w])
		}
		delete(want, w)
	}
}

// Each attempt takes a checkpoint a few results into a firing and is killed. The next has another parallelism, and may
// have another backend or too little memory to merge slices. Every window of every key is emitted once.
func TestCheckpointsInTheMiddleOfAFiring(t *testing.T) {
	for seed := range prereq.Size[uint64](3, 18) {
		size, slide := []int64{20, 30, 60}[seed%3], []int64{20, 10, 5}[seed%3]
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 7))
			var from []*snapshot.Memory
			var want map[windowOfKey]int64
			for number := range 6 {
				after, onDisk, budget := random.IntN(500), random.IntN(2) == 0, int64(1)<<(10+random.IntN(16))
				survives := number == 5 // its barriers, which come again and again
				var a *attempt
				var disks []*keyedtest.Disk
				due := func() bool { return len(a.out.got) >= after }
				serve := func() {
					if after += 200; !survives {
						panic(killed{})
					}
				}
				a = newAttemptWith(t, Sliding(ms(size), ms(slide)), 1+random.IntN(3), from, func(ctx *operator.Context) {
					useFiringTask(ctx, memory.NewBudget(budget, 1), due, serve)
					if onDisk {
						disks = append(disks, &keyedtest.Disk{})
						ctx.Disk = keyedtest.Limited(disks[ctx.Subtask], 16<<10)
					}
				})
				if from == nil {
					want = a.sendClicks(random, 1500, 600, size, slide)
				}
				a.fireUntil(1000)
				a.tick(t, want)
				for _, d := range disks {
					_, err := d.Begin(t.Context(), 1, true, nil)
					noError(t, err)
				}
				from = a.checkpoint(t)
			}
			if len(want) > 0 {
				t.Errorf("%d results are missing", len(want))
			}
		})
	}
}

func TestSlicesOnDiskAreMergedWithinTheBudget(t *testing.T) {
	for _, slide := range []int64{20, 5} {
		const limit = 512 << 10 // the first windows fit, and the later ones do not
		budget, most := memory.NewBudget(limit, 1), int64(0)
		watch := func() bool {
			most = max(most, budget.Used())
			return false
		}
		a := newAttemptWith(t, Sliding(ms(60), ms(slide)), 1, nil, func(ctx *operator.Context) {
			useFiringTask(ctx, budget, watch, nil)
			ctx.Disk = &keyedtest.Disk{}
		})
		want := a.sendClicks(rand.New(rand.NewPCG(1, 2)), 16_000, 8000, 60, slide)
		a.watermark(1000)
		if a.tick(t, want); len(want) > 0 || most == 0 || most > limit*2/5 {
			t.Errorf("slide %d: %d results are missing, and merging took up to %d bytes", slide, len(want), most)
		}
	}
}

type storedSection struct {
	snapshot.Section
	Groups   []int
	Payloads [][]byte
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func storeFixture(t *testing.T, path string, taken []*snapshot.Memory) {
	part := snapshot.Restore(1, core.OperatorID{1}, taken).Parts[0]
	sections := make([]storedSection, len(part.Sections))
	for i := range sections {
		s := &sections[i]
		s.Section = part.Sections[i]
		noError(t, part.Read(i, part.Groups, func(group int, payload []byte) error {
			s.Groups, s.Payloads = append(s.Groups, group), append(s.Payloads, slices.Clone(payload))
			return nil
		}))
	}
	text, err := json.Marshal(sections)
	noError(t, err)
	noError(t, os.WriteFile(path, text, 0o600))
}

// The fixture has format 2 of the slices: the checkpoint was taken after ten results.
func TestStoredFiringGoesOn(t *testing.T) {
	const path = "testdata/firing.json"
	spec := Sliding(ms(60), ms(20))
	var a *attempt
	a = newAttemptWith(t, spec, 1, nil, func(ctx *operator.Context) {
		due := func() bool { return len(a.out.got) >= 10 }
		useFiringTask(ctx, memory.NewBudget(1<<20, 1), due, func() { panic(killed{}) })
	})
	want := a.sendClicks(rand.New(rand.NewPCG(3, 4)), 150, 20, 60, 20)
	a.fireUntil(1000)
	a.tick(t, want)
	if *writeFixture {
		storeFixture(t, path, a.checkpoint(t))
	}
	text, err := os.ReadFile(path)
	noError(t, err)
	var sections []storedSection
	noError(t, json.Unmarshal(text, &sections))
	stored := &snapshot.Memory{Groups: core.KeyGroupRange{To: core.DefaultMaxParallelism}}
	for _, s := range sections {
		section := stored.Section(s.Section)
		for i, payload := range s.Payloads {
			stored.Block(section, s.Groups[i], payload)
		}
	}
	next := newAttempt(t, spec, 2, []*snapshot.Memory{stored})
	next.watermark(1000)
	if next.tick(t, want); len(want) > 0 {
		t.Errorf("%d results are missing", len(want))
	}
}
