package sources

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/operators"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

const (
	bytesPerEvent = 1 << 20 // more splits become several events
	// The first round of an unbounded source ends when Enumerate pauses for firstRoundPause, or after maxFirstRound. So
	// partitions start together even if they are reported one by one.
	firstRoundPause = 100 * time.Millisecond
	maxFirstRound   = 5 * time.Second
)

// discovery runs Enumerate in subtask 0. Each report of new splits is a round. No subtask advances its watermark
// before it has its share of the first round.
type discovery struct {
	// What Enumerate is told. Both are kept in checkpoints, so that a repeated discovery finds the same splits.
	parallelism int
	timed       bool

	complete bool // the JobMaster has all splits

	round       atomic.Int64 // the latest; written by Enumerate's goroutine
	sent        int64        // the latest round that was sent
	first, last time.Time    // when the reports of the first round came; zero: none yet
	firstIsOver bool

	running sync.WaitGroup
	stop    context.CancelFunc
}

// discoveryTask is the task with a context that Close ends, so that discovery never outlives its operator.
type discoveryTask struct {
	operator.Task
	ctx context.Context
}

func (t discoveryTask) Context() context.Context { return t.ctx }

func (n *Source) discover() {
	d, op := &n.discovery, *n.cfg.Op
	if d.parallelism == 0 {
		d.parallelism, d.timed = op.Parallelism, n.timed()
	}
	ctx, stop := context.WithCancel(op.Task.Context())
	d.stop = stop
	op.Task, op.Parallelism = discoveryTask{op.Task, ctx}, d.parallelism
	d.running.Go(func() { n.enumerate(&op, d.timed) })
}

func (d *discovery) close() {
	if d.stop != nil {
		d.stop()
		d.running.Wait()
	}
}

// enumerate runs on its own goroutine and hands what is found to the task.
func (n *Source) enumerate(op *operator.Context, timed bool) {
	var mu sync.Mutex // Enumerate may report from several goroutines
	known := map[string]bool{}
	found := func(splits []Split) {
		mu.Lock()
		defer mu.Unlock()
		var fresh []*pb.Split
		for _, s := range splits {
			if !known[s.ID] {
				known[s.ID] = true
				fresh = append(fresh, &pb.Split{Id: s.ID, Data: s.Data})
			}
		}
		if len(fresh) > 0 || n.discovery.round.Load() == 0 {
			round := n.discovery.round.Add(1)
			op.Task.Run(func() { n.report(fresh, round) })
		}
	}
	err := operators.Catch(func() error { return n.cfg.Enumerate(op, timed, found) })
	switch {
	case op.Task.Context().Err() != nil: // the attempt is over
	case err != nil:
		op.Task.Run(func() { n.cfg.Fail(fmt.Errorf("discover splits: %w", err)) })
	default:
		op.Task.Run(func() {
			n.discovery.firstIsOver = true
			n.sendDiscovered(&pb.SplitsDiscovered{Complete: true})
		})
	}
}

// report sends the splits of one round to the JobMaster.
func (n *Source) report(splits []*pb.Split, round int64) {
	d := &n.discovery
	event, size := &pb.SplitsDiscovered{}, 0
	for _, s := range splits {
		one := len(s.GetId()) + len(s.GetData())
		if size += one; size > bytesPerEvent && len(event.Splits) > 0 {
			n.sendDiscovered(event)
			event, size = &pb.SplitsDiscovered{}, one
		}
		event.Splits = append(event.Splits, s)
	}
	d.sent, d.last = round, time.Time{}
	if d.firstIsOver {
		event.Round = round
	}
	n.sendDiscovered(event)
}

// endFirstRound tells the JobMaster when the first round of an unbounded source is over.
func (n *Source) endFirstRound() {
	d := &n.discovery
	if d.firstIsOver || d.sent == 0 || n.cfg.Bounded {
		return
	}
	if d.last.IsZero() {
		d.last = n.time()
		d.first = earlier(d.first, d.last)
	}
	if n.due(earlier(d.last.Add(firstRoundPause), d.first.Add(maxFirstRound))) {
		d.firstIsOver = true
		n.sendDiscovered(&pb.SplitsDiscovered{Round: d.sent})
	}
}

func (n *Source) sendDiscovered(e *pb.SplitsDiscovered) {
	e.Spread = n.spreads()
	n.send(&pb.SourceEvent{Event: &pb.SourceEvent_Discovered{Discovered: e}})
}
