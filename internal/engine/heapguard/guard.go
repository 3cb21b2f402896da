package heapguard

import (
	"context"
	"errors"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/sys/proc"
)

// Thresholds, in percent of the heap's limit. The worker is killed at 111.
const (
	watchedFrom   = 33  // of live data; below it, the collector has a whole cycle to notice growth
	holdFrom      = 102 // of resident memory
	failFrom      = 100 // of resident memory without garbage
	desperateFrom = 108 // of resident memory, while the tasks are held
	culpritsFrom  = 10  // a smaller holder is not to blame
	announcedFrom = 30  // the same in advance, when anything may yet take the rest
	surveyEvery   = 5   // of a change in live data
)

const (
	minPause, maxPause = 2 * time.Millisecond, time.Second
	bytesPerMicros     = 2 << 10 // the fastest growth that the pause allows for
	// patience is how long the guard waits for tasks to measure their state.
	patience = 2 * time.Second
)

// Task is a running task. Its methods are safe on any goroutine.
type Task interface {
	// Hold stops the task between two records until h is released.
	Hold(h *Hold)
	// Estimate makes the task estimate its holdings between two records, and then call done, which does not block.
	Estimate(done func())
	// Holdings lists what it holds, the largest first.
	Holdings() []memory.Holding
	Done() <-chan struct{}
}

// Hold stops a task while the guard works.
type Hold struct {
	Measure  chan struct{} // closed when the task is to bring its holdings up to date
	Measured chan struct{} // the task closes it afterwards
	Release  chan struct{} // closed when the task may go on
}

// Process is the memory of the worker.
type Process interface {
	// Resident returns the memory that counts towards its limit.
	Resident() int64
	// Collect returns all garbage to the system.
	Collect()
}

// Guard watches the memory of one worker.
type Guard struct {
	process Process
	tasks   func() []Task
	wanted  atomic.Int64
	limit   int64 // in force
	resting atomic.Bool
	look    chan struct{} // capacity 1; makes Run look at the memory
	survey  survey
}

// New returns the guard of this process, whose heap has the given limit. The guard calls announce whenever it has a
// new description of the largest holder, which is "" if there is none any more.
func New(limit int64, tasks func() []Task, announce func(holder string)) *Guard {
	return newGuard(self{}, limit, tasks, announce)
}

func newGuard(p Process, limit int64, tasks func() []Task, announce func(string)) *Guard {
	g := &Guard{process: p, tasks: tasks, limit: limit, look: make(chan struct{}, 1)}
	g.survey = survey{announce: announce, answered: make(chan struct{}, 1)}
	g.wanted.Store(limit)
	return g
}

// SetLimit changes the limit. Like the TaskManager, the guard enforces a lower one only once the worker is within it.
func (g *Guard) SetLimit(limit int64) { g.wanted.Store(limit) }

// Rest says whether all tasks wait. While they do, the guard looks only after each garbage collection.
func (g *Guard) Rest(resting bool) {
	if g.resting.Store(resting); !resting {
		select {
		case g.look <- struct{}{}:
		default:
		}
	}
}

// Run guards the worker until ctx ends, or until it is out of memory. Then it returns the cause and leaves the tasks
// held, and the process must exit.
func (g *Guard) Run(ctx context.Context) error {
	notifyOfCycles(cycles{ctx.Done(), g.look})
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	timer := time.NewTimer(maxPause)
	defer timer.Stop()
	for {
		timer.Stop()
		metrics.Read(sample)
		live := int64(sample[0].Value.Uint64())
		g.surveyIfChanged(live)
		if live > min(g.limit, g.wanted.Load())/100*watchedFrom {
			pause, err := g.check(ctx)
			if err != nil {
				return err
			}
			if !g.resting.Load() {
				timer.Reset(pause)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-g.look:
		case <-g.survey.answered:
			g.announceHolder()
		case <-timer.C:
		}
	}
}

func (g *Guard) percent(n int64) int64 { return g.limit / 100 * n }

// check acts if the worker is over its limit, and returns the time until the next check.
func (g *Guard) check(ctx context.Context) (pause time.Duration, err error) {
	resident := g.process.Resident()
	if wanted := g.wanted.Load(); wanted > g.limit || resident < wanted {
		g.limit = wanted
	}
	room := g.percent(holdFrom) - resident
	if room < 0 {
		return g.intervene(ctx)
	}
	return min(max(time.Duration(room/bytesPerMicros)*time.Microsecond, minPause), maxPause), nil
}

func (g *Guard) intervene(ctx context.Context) (pause time.Duration, err error) {
	tasks := g.tasks()
	measure, release := make(chan struct{}), make(chan struct{})
	defer func() {
		if err == nil {
			close(release)
		}
	}()
	holds := make([]*Hold, len(tasks))
	for i, t := range tasks {
		holds[i] = &Hold{measure, make(chan struct{}), release}
		t.Hold(holds[i])
	}
	collected := make(chan struct{})
	go func() { // ends with the collection
		defer close(collected)
		g.process.Collect()
	}()
	if g.await(ctx, collected, nil) {
		if g.process.Resident() < g.percent(failFrom) {
			return minPause, nil
		}
		close(measure)
		// A task that is in the middle of a record does not answer. What its accounts say has to do.
		measuring, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		for i, h := range holds {
			if !g.await(measuring, h.Measured, tasks[i].Done()) {
				break
			}
		}
	}
	holder := g.largestHolder(tasks, g.process.Resident(), culpritsFrom)
	if holder != "" && ctx.Err() == nil {
		return 0, errors.New("out of memory: " + holder)
	}
	<-collected
	return maxPause, nil
}

// await waits for either channel, and reports whether that came before the end of ctx. It gives up at once if the
// process is about to be killed, which happens if a task allocates much for one record.
func (g *Guard) await(ctx context.Context, this, that <-chan struct{}) bool {
	tick := time.NewTicker(minPause)
	defer tick.Stop()
	for {
		select {
		case <-this:
			return true
		case <-that:
			return true
		case <-ctx.Done():
			return false
		case <-tick.C:
			if g.process.Resident() > g.percent(desperateFrom) {
				return false
			}
		}
	}
}

// self is the Process that runs this code.
type self struct{}

func (self) Resident() int64 { return proc.MemoryOf(os.Getpid()).Private }
func (self) Collect()        { debug.FreeOSMemory() }

// cycles says where to report the end of each garbage collection, and until when.
type cycles struct {
	done      <-chan struct{}
	collected chan<- struct{}
}

// sentinel is garbage whose cleanup follows the next cycle. Its pointer keeps it from being batched with tiny objects.
type sentinel struct{ _ *sentinel }

func notifyOfCycles(c cycles) {
	runtime.AddCleanup(new(sentinel), func(c cycles) {
		select {
		case <-c.done:
			return
		case c.collected <- struct{}{}:
		default:
		}
		notifyOfCycles(c)
	}, c)
}
