// Package sqlpool keeps confined processes that plan the statements of the SQL gateway, and run the queries that need
// no job. A process serves one statement at a time, so killing it ends exactly one query. Any goroutine may use a Pool
// until it is closed. docs/design/materialized-tables.md explains it.
package sqlpool

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/leader/planner"
	"github.com/flink-go/flink-go/internal/sys/proc"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/querywire"
)

// Each limit leaves room for the next smaller kind of work, so slow clients cannot block queries, nor those planning.
const (
	maxProcesses = 16
	maxRunning   = 14 // queries
	maxStreaming = 10 // queries whose client has yet to fetch rows from their process
)

const (
	keptProcesses = 2
	// growAfter is how long a statement waits for one of these before it starts another.
	growAfter     = 100 * time.Millisecond
	planTimeout   = 30 * time.Second
	watchInterval = 50 * time.Millisecond
	trimInterval  = time.Minute
)

// Config is what a Pool needs.
type Config struct {
	// Start is like planner.Planner.StartSQL.
	Start func(ctx context.Context, memory int64, files bool) (*planner.Process, error)
	// Tables is nil if the topics are in another registry, which only jobs can read.
	Tables              *tablereader.Client
	Memory, TotalMemory int64         // of a process, and of all
	Timeout             time.Duration // 0: no query runs here
}

// Pool has the processes. It starts the first for the first statement.
type Pool struct {
	cfg                        Config
	idle                       chan *process
	places, running, streaming chan struct{} // have a token for each process or query
	leased                     chan struct{} // capacity 1; wakes watch

	ctx      context.Context // ends at Close
	stop     context.CancelFunc
	watching sync.WaitGroup

	mu      sync.Mutex
	all     map[*process]bool
	watched bool
}

// process belongs to the statement that has taken it.
type process struct {
	*planner.Process
	*querywire.Conn
	catalog  *catalog.Catalog // that it knows
	files    bool
	wasIdle  bool        // and has said nothing since
	tooLarge atomic.Bool // it was killed for its memory
}

// New returns a Pool, which must be closed.
func New(cfg Config) *Pool {
	p := &Pool{
		cfg: cfg, idle: make(chan *process, maxProcesses), places: make(chan struct{}, maxProcesses),
		running: make(chan struct{}, maxRunning), streaming: make(chan struct{}, maxStreaming), all: map[*process]bool{},
		leased: make(chan struct{}, 1),
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// Close ends all processes.
func (p *Pool) Close() {
	p.stop()
	for _, child := range p.processes() {
		child.Close()
	}
	p.watching.Wait()
}

func (p *Pool) processes() []*process {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.all))
}

func unavailable(err error) error { return core.E("plan SQL", core.Unavailable, "", err) }

// take returns a process that is free. One with files is new.
func (p *Pool) take(ctx context.Context, files bool) (*process, error) {
	began := time.Now()
	for time.Since(began) < planTimeout {
		idle, places := p.idle, p.places
		if files && len(places) < maxProcesses {
			idle = nil
		} else if len(idle) > 0 || len(places) >= keptProcesses && time.Since(began) < growAfter {
			places = nil
		}
		select {
		case child := <-idle:
			if !files && child.lives() {
				return child, nil
			}
			p.discard(child)
		case places <- struct{}{}:
			return p.start(ctx, files)
		case <-time.After(growAfter):
		case <-ctx.Done():
			return nil, unavailable(context.Cause(ctx))
		}
	}
	return nil, unavailable(errors.New("other statements are being planned: try again"))
}

func (c *process) lives() bool {
	select {
	case <-c.Exited:
		return false
	default:
		return !c.tooLarge.Load()
	}
}

func (p *Pool) start(ctx context.Context, files bool) (*process, error) {
	started, err := p.cfg.Start(ctx, p.cfg.Memory, files)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil && p.ctx.Err() != nil {
		started.Close()
		err = unavailable(errors.New("the JobManager is stopping"))
	}
	if err != nil {
		<-p.places
		return nil, err
	}
	child := &process{Process: started, Conn: querywire.NewConn(started.Out, started.In), files: files}
	if p.all[child] = true; !p.watched {
		p.watched = true
		p.watching.Go(p.watch)
	}
	return child, nil
}

func (p *Pool) discard(child *process) {
	child.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.all, child)
	<-p.places
}

// watch enforces the limits of memory, and ends the processes that are no longer needed.
func (p *Pool) watch() {
	for trimmed := time.Now(); retry.Sleep(p.ctx, watchInterval) == nil; {
		if time.Since(trimmed) > trimInterval {
			trimmed = time.Now()
			p.trim()
		}
		if len(p.idle) == len(p.places) {
			select {
			case <-p.leased:
			case <-time.After(trimInterval):
			case <-p.ctx.Done():
			}
			continue
		}
		var largest *process
		var most, total int64
		for _, child := range p.processes() {
			size := proc.MemoryOf(child.PID).Private
			if total += size; size > most {
				largest, most = child, size
			}
		}
		if most > p.cfg.Memory || total > p.cfg.TotalMemory && !p.trim() {
			largest.tooLarge.Store(true)
			largest.Kill()
		}
	}
}

// trim ends the idle processes that are large or too many, and reports whether there were any.
func (p *Pool) trim() (ended bool) {
	for range len(p.idle) {
		select {
		case child := <-p.idle:
			if len(p.places) > keptProcesses || proc.MemoryOf(child.PID).Private > p.cfg.Memory/4 {
				p.discard(child)
				ended = true
			} else {
				p.idle <- child
			}
		default:
		}
	}
	return ended
}

// Limits returns the Memory and TotalMemory of a configuration. They leave the JobManager half of its container.
func Limits(c *conf.Config) (each, total int64) {
	each = int64(conf.SQLGatewayQueryMemory.Get(c))
	total = min(2*each, proc.CgroupMemory()/2)
	if key := conf.JobManagerMemoryProcessSize; c.Settings()[key.Key] != "" {
		total = min(total, int64(key.Get(c))/2)
	}
	const least = 128 << 20 // for planning
	total = max(total, least)
	return min(each, total), total
}
