package sources

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/flush"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

const (
	bytesPerEvent = 1 << 20 // more splits become several events
	// The first round of an unbounded source ends when Enumerate pauses for firstRoundPause, or after maxFirstRound. So
	// partitions start together even if they are reported one by one.
	firstRoundPause = 100 * time.Millisecond
	maxFirstRound   = 5 * time.Second
)

// roundState is a state of Enumerate that may enter a checkpoint once the JobMaster has the splits of a round.
type roundState struct {
	round int64
	state []byte
}

// discovery runs Enumerate in subtask 0. Each report of new splits is a round. No subtask advances its watermark
// before it has its share of the first round.
type discovery struct {
	// What Enumerate is told. Both are kept in checkpoints, so that a repeated discovery finds the same splits.
	parallelism int
	timed       bool

	complete bool // the JobMaster has all splits

	state          []byte // of Enumerate, for checkpoints
	unacknowledged []roundState
	acknowledged   int64 // the latest round that the JobMaster has

	round       atomic.Int64 // the latest; written by Enumerate's goroutine
	sent        int64        // the latest round that was sent
	first, last time.Time    // when the reports of the first round came; zero: none yet
	firstIsOver bool

	listings flush.Listings
	failures atomic.Int64 // of the listings since the last good one
	running  sync.WaitGroup
	stop     context.CancelFunc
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
	d.listings.Wanted, d.listings.Failed = make(chan int64, 1), n.listingFailed
	ctx, stop := context.WithCancel(flush.WithListings(op.Task.Context(), &d.listings))
	d.stop = stop
	op.Task, op.Services, op.Parallelism = discoveryTask{op.Task, ctx}, op.Services.OffTask(), d.parallelism
	discovering := function.NewContext(&op)
	e := function.SourceOf(discovering)
	e.Timed, e.State = d.timed, d.state
	d.running.Go(func() { n.enumerate(discovering) })
}

func (d *discovery) close() {
	if d.stop != nil {
		d.stop()
		d.running.Wait()
	}
}

// enumerate runs on its own goroutine and hands what is found to the task.
func (n *Source) enumerate(ctx *function.RuntimeContext) {
	op := function.Operator(ctx)
	var mu sync.Mutex // Enumerate may report from several goroutines
	known := map[string]bool{}
	found := func(splits ...Split) {
		mu.Lock()
		defer mu.Unlock()
		n.discovery.failures.Store(0)
		first := n.discovery.round.Load() == 0
		news := &pb.SplitsDiscovered{Listed: first && n.cfg.FullListings}
		for _, s := range splits {
			if !known[s.ID] {
				known[s.ID] = true
				news.Splits = append(news.Splits, n.discovered(s))
			}
		}
		if n.cfg.FullListings {
			news.Gone = dropUnlisted(known, splits)
		}
		if flushID := n.discovery.listings.Begun; first || flushID != 0 || len(news.Splits)+len(news.Gone) > 0 {
			round := n.discovery.round.Add(1)
			n.discovery.listings.Begun = 0
			op.Task.Run(func() {
				n.report(news, round)
				n.listed(flushID, round)
			})
		}
	}
	function.SourceOf(ctx).SetState = func(state []byte) {
		mu.Lock()
		defer mu.Unlock()
		next := roundState{n.discovery.round.Load(), bytes.Clone(state)}
		op.Task.Run(func() { n.discovery.setState(next) })
	}
	err := operators.Catch(func() error { return n.cfg.Enumerate(ctx, found) })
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

func (n *Source) discovered(s Split) *pb.Split {
	split := &pb.Split{Id: s.ID, Data: s.Data}
	if n.cfg.Owner != nil {
		split.Owner = new(int32(n.cfg.Owner(s, n.cfg.Op.Parallelism)))
	}
	return split
}

// dropUnlisted removes the ids that are not in listing from known, and returns them.
func dropUnlisted(known map[string]bool, listing []Split) (gone []string) {
	listed := make(map[string]bool, len(listing))
	for _, s := range listing {
		listed[s.ID] = true
	}
	for id := range known {
		if !listed[id] {
			gone = append(gone, id)
			delete(known, id)
		}
	}
	slices.Sort(gone)
	return gone
}

func (d *discovery) setState(s roundState) {
	if last := len(d.unacknowledged) - 1; last >= 0 && d.unacknowledged[last].round == s.round {
		d.unacknowledged = d.unacknowledged[:last]
	}
	d.unacknowledged = append(d.unacknowledged, s)
	d.acknowledge(d.acknowledged)
}

// acknowledge notes that the JobMaster has the splits of a round. So have all checkpoints that begin from now on.
func (d *discovery) acknowledge(round int64) {
	d.acknowledged = max(d.acknowledged, round)
	for len(d.unacknowledged) > 0 && d.unacknowledged[0].round <= d.acknowledged {
		d.state, d.unacknowledged = d.unacknowledged[0].state, d.unacknowledged[1:]
	}
}

// report sends the news of one round to the JobMaster.
func (n *Source) report(news *pb.SplitsDiscovered, round int64) {
	d := &n.discovery
	event, size := &pb.SplitsDiscovered{}, 0
	reserve := func(bytes int) {
		if size > 0 && size+bytes > bytesPerEvent {
			n.sendDiscovered(event)
			event, size = &pb.SplitsDiscovered{}, 0
		}
		size += bytes
	}
	for _, s := range news.GetSplits() {
		reserve(len(s.GetId()) + len(s.GetData()))
		event.Splits = append(event.Splits, s)
	}
	for _, id := range news.GetGone() {
		reserve(len(id))
		event.Gone = append(event.Gone, id)
	}
	event.Listed = news.GetListed()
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
