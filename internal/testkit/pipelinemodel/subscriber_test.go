package pipelinemodel

import (
	"fmt"
	"slices"
	"testing"

	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// In every state of the model, the real subscriber decides about each input as the model does: whether and how far to
// roll back, whether to give up, and which checkpoint to settle.
func TestSubscriberDecidesAsTheModel(t *testing.T) {
	pair := [][]int{nil, {0}}
	verdicts := map[subscription.Verdict]int{}
	for _, top := range []*Topology{
		{Reads: pair, Records: 2, Failures: 2, Checkpoints: prereq.Size(1, 2)},
		{Reads: [][]int{nil, nil, {0, 1}}, Records: 1, Failures: prereq.Size(1, 2), Checkpoints: 1},
		{Reads: pair, Records: 2, Failures: 1, Checkpoints: 1, Restart: true},
		{Reads: pair, Records: 2, Failures: 1, Checkpoints: 1, Restart: true, Committed: true},
	} {
		seen := map[string]bool{}
		for queue := []*World{New(top, Rules{})}; len(queue) > 0; queue = queue[1:] {
			w, j := queue[0], len(top.Reads)-1
			for i := range top.Reads[j] {
				want := w.decide(j, i)
				verdicts[want.Verdict]++
				if got := w.replay(t, j, i); got != want {
					t.Fatalf("input %d: the subscriber decides %+v, the model %+v, in %+v", i, got, want, w.Jobs)
				}
			}
			for _, s := range w.steps() {
				next := w.clone()
				if err := s.do(next); err != nil {
					t.Fatal(err)
				}
				if key := next.key(); !seen[key] {
					seen[key], queue = true, append(queue, next)
				}
			}
		}
	}
	if verdicts[subscription.RollBack] == 0 || verdicts[subscription.FinalRecordsLost] == 0 {
		t.Errorf("not every verdict was reached: %v", verdicts)
	}
}

// decision is what a source does when it connects. A job's checkpoints are numbered from 1.
type decision struct {
	subscription.Outcome
	settle int64
}

func (w *World) decide(j, i int) (d decision) {
	x, p := &w.Jobs[j], w.top.Reads[j][i]
	for k, c := range x.Points {
		if !c.Final && w.isFinal(c.Read[i], p) {
			d.settle = int64(k + 1)
		}
	}
	if w.holds(x.Read[i], p) {
		return d
	}
	lost := slices.ContainsFunc(x.Points, func(c point) bool { return c.Final && !w.holds(c.Read[i], p) })
	if lost || w.top.Committed {
		d.Verdict = subscription.FinalRecordsLost
		return d
	}
	d.Verdict = subscription.RollBack
	for k, c := range x.Points {
		if w.holds(c.Read[i], p) {
			d.Checkpoint = int64(k + 1)
		}
	}
	return d
}

// subscriber drives the real state machines through one stream with one share.
type subscriber struct {
	t        *testing.T
	reader   *subscription.Reader
	receiver *subscription.Receiver
	at       position
}

// replay takes a real subscriber through the checkpoints of job j to its position in input i. It then connects that
// subscriber to the publisher's current attempt.
func (w *World) replay(t *testing.T, j, i int) (d decision) {
	x, publisher := &w.Jobs[j], &w.Jobs[w.top.Reads[j][i]]
	cfg := subscription.Config{Guarantee: subscription.ExactlyOnce, FailOnMissing: true}
	if w.top.Committed {
		cfg.Guarantee = subscription.Committed
	}
	s := &subscriber{t: t}
	s.start(cfg, subscription.Restored{})
	for k, c := range x.Points {
		s.readUpTo(c.Read[i])
		id := int64(k + 1)
		state, err := s.reader.Snapshot(s.receiver, id)
		s.check(err)
		if c.Final { // The model gives up at once. A real job first rolls back to here, and gives up after the restore.
			s.start(cfg, subscription.Restored{Own: state, All: [][]byte{state}, Checkpoint: id, Final: id})
		}
	}
	s.readUpTo(x.Read[i])
	var generations []topicwire.Generation
	for _, g := range publisher.Began {
		generations = append(generations, topicwire.Generation{ID: int64(g.ID), Begins: uint64(g.Begins)})
	}
	s.connect(publisher.Gen, generations, publisher.Final)
	d.settle = s.receiver.TakeEffects().Settle
	d.Outcome = s.read()
	if d.settle > 0 && x.Points[d.settle-1].Final {
		d.settle = 0
	}
	return d
}

func (s *subscriber) check(err error) {
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *subscriber) start(cfg subscription.Config, from subscription.Restored) {
	var err error
	s.reader, s.receiver, err = subscription.New(cfg, from)
	s.check(err)
}

func (s *subscriber) connect(generation int, all []topicwire.Generation, final int) *subscription.Conn {
	from := topicwire.Share{To: 1, Generation: int64(s.at.Gen), Number: uint64(s.at.N)}
	served := topicwire.StreamWelcome{Generations: all, Final: uint64(final), Shares: []topicwire.Share{from}}
	c := &subscription.Conn{
		Generation: int64(generation), Parallelism: 1, Groups: 1, Streams: []topicwire.StreamWelcome{served},
	}
	s.receiver.Connected(c)
	return c
}

// readUpTo reads from an attempt that continues the records so far, and has made none of them final.
func (s *subscriber) readUpTo(to position) {
	c := s.connect(to.Gen, []topicwire.Generation{{ID: int64(to.Gen), Begins: uint64(s.at.N)}}, 0)
	if to.N > s.at.N {
		records := frame.Header{Kind: frame.Data, Seq: uint64(s.at.N + 1), Records: uint32(to.N - s.at.N)}
		s.check(s.receiver.Frame(c, records, nil))
	}
	if outcome := s.read(); outcome.Verdict != subscription.Continue {
		s.check(fmt.Errorf("reading from %v to %v: %+v", s.at, to, outcome))
	}
	s.at = to
}

func (s *subscriber) read() subscription.Outcome {
	s.reader.Queue(s.receiver.Take(nil))
	for item := s.reader.Next(); item != nil; item = s.reader.Next() {
		if item.IsChange() {
			if outcome := s.reader.Apply(s.receiver, item); outcome.Verdict != subscription.Continue {
				return outcome
			}
		}
		if step := s.reader.Read(item); step.Action == subscription.EmitRecords {
			step.Position.Number += uint64(item.Head.Records)
		}
	}
	return subscription.Outcome{}
}
