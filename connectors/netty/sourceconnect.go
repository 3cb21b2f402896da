package netty

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// This file tracks the publisher's subtasks as they register, move, roll back and end.

// watch keeps a client for each subtask of the publisher.
func (s *NettySource[T]) watch(ctx context.Context) {
	clients := map[int]*NettyClient{}
	at := map[int]RegisterRecord{}
	stops := map[int]context.CancelFunc{}
	gone := map[topicwire.StreamID]subscription.End{}
	defer func() {
		for _, stop := range stops {
			stop()
		}
	}()
	looked := sync.OnceFunc(s.in.clientStopped)
	err := s.handler.Watch(ctx, s.topic, func(p Publisher, ok bool) {
		defer looked()
		// An update counts as a client, or a finished source would leave before the new subtasks have theirs.
		s.in.clientStarted()
		defer s.in.clientStopped()
		ok = ok && p.Parallelism > 0 // parallelism 0 means that the name is only reserved
		s.in.updateTopic(&p, ok)
		if !ok {
			s.in.learnOfStop(ctx, s.handler)
			return // the topic may reappear, so the clients keep retrying
		}
		ended := map[topicwire.StreamID]subscription.End{}
		for _, r := range p.Subtasks {
			if r.End != nil {
				ended[topicwire.StreamID{Era: p.Era, Subtask: r.Subtask}] = subscription.End(*r.End)
			}
		}
		for i, stop := range stops {
			if _, over := ended[topicwire.StreamID{Era: p.Era, Subtask: i}]; over || i >= p.Parallelism { // the publisher may have fewer subtasks now
				stop()
				delete(stops, i)
				delete(clients, i)
				delete(at, i)
			}
		}
		if !maps.Equal(ended, gone) {
			if err := s.in.subtasksEnded(ended); err != nil {
				s.in.fail(err)
			}
			gone = ended
		}
		for _, r := range p.Subtasks {
			if r.End != nil || at[r.Subtask] == r {
				continue
			}
			at[r.Subtask] = r
			c := clients[r.Subtask]
			// repeat the goodbye, because the new attempt may have restored a state without it
			if c != nil && c.hasLeft() {
				stops[r.Subtask]()
				c = nil
			}
			if c == nil {
				c = newClient(s.in, r.Subtask)
				life, stop := context.WithCancel(ctx)
				left := c.left
				clients[r.Subtask], stops[r.Subtask] = c, func() { stop(); <-left }
				s.in.clientStarted()
				s.clients.Go(func() {
					defer close(left)
					defer s.in.clientStopped()
					c.run(life)
				})
			}
			c.move(r)
		}
		first := slices.IndexFunc(p.Subtasks, func(r RegisterRecord) bool { return r.End == nil })
		if first >= 0 && p.Subtasks[first].Subtask == first { // otherwise a lower subtask has yet to register
			clients[first].begin()
		}
	})
	if err != nil && ctx.Err() == nil {
		s.in.fail(fmt.Errorf("watch topic %q: %w", s.topic, classify(err)))
	}
}

// learnOfStop reads the final lines that a stopped publisher has left in the registry, so that the job can commit.
func (in *inbox) learnOfStop(ctx context.Context, h RegisterServerHandler) {
	if in.hello.Delivery != ExactlyOnce || in.isEndFinal() {
		return
	}
	c, _, err := readContract(ctx, h, in.hello.Topic)
	if err != nil {
		in.log.Info("it is unknown where the publisher has stopped", "topic", in.hello.Topic, "cause", err)
		return
	}
	in.lock()
	defer in.unlock()
	in.receiver.PublisherStopped(c.Stops)
}

// confirmAbsence asks the registry for the topic at every interval, while a finished source doubts that it is gone.
func (s *NettySource[T]) confirmAbsence(ctx context.Context, interval time.Duration) {
	for retry.Sleep(ctx, interval) == nil {
		if _, err := s.in.until(ctx, (*subscription.Publishers).Doubtful); err != nil {
			return
		}
		query, cancel := context.WithTimeout(ctx, interval)
		topic, ok, err := s.handler.Query(query, s.topic)
		cancel()
		s.in.updatePublishers(func(p *subscription.Publishers) {
			if err != nil {
				p.Unanswered(time.Now())
			} else if !ok || topic.Parallelism == 0 {
				p.StillAbsent(time.Now())
			}
		})
	}
}

// review processes new connections ahead of queued records. A backpressured source reads nothing, but must still
// acknowledge and roll back, because the backpressure may depend on that. It runs on the task's goroutine.
func (s *NettySource[T]) review() error {
	arrived, err := s.in.take(nil)
	if err != nil {
		return err
	}
	s.reader.Queue(arrived)
	for change := s.reader.NextChange(); change != nil; change = s.reader.NextChange() {
		if err := s.applyChange(change); err != nil {
			return err
		}
	}
	return nil
}

// applyChange handles a new connection or the end of publisher subtasks.
func (s *NettySource[T]) applyChange(change *subscription.Item) error {
	s.in.reportLosses(s.ctx)
	if change.Kind == subscription.Connected {
		if err := s.chooseDecoders(change.From); err != nil {
			return err
		}
	}
	s.in.lock()
	outcome := s.reader.Apply(s.in.receiver, change)
	s.in.unlock()
	switch outcome.Verdict {
	case subscription.Continue:
		if outcome.Repeats {
			s.ctx.Log().Warn("the publisher has restarted from an earlier state, so this job may read records twice: "+
				"exactly-once delivery prevents that", "topic", s.topic)
		}
	case subscription.RollBack:
		s.ctx.Log().Warn("the publisher rolled back past records that this job has read",
			"topic", s.topic, "rollBackTo", outcome.Checkpoint)
		s.ctx.GoBack(outcome.Checkpoint)
	case subscription.NoValidCheckpoint:
		return permanent("the job was started from a snapshot with records that the publisher of topic %q has "+
			"rolled back: start it from an earlier checkpoint or savepoint, or from none", s.topic)
	case subscription.FinalRecordsLost:
		if s.in.hello.OnMissing == FailOnMissing {
			return errRestarted(s.topic)
		}
		s.ctx.ReportMissing(0, fmt.Errorf("topic %q: the publisher restarted without its state", s.topic))
	case subscription.TableChangesLost:
		return s.tableChangesLost()
	}
	return nil
}

// tableChangesLost fails an at-most-once source that has lost changes of a table, unless its decoder tolerates that.
func (s *NettySource[T]) tableChangesLost() error {
	if d, tolerates := s.batches.(interface{ Lost() }); tolerates {
		d.Lost()
		return nil
	}
	const text = "topic %q: changes of the table were lost, because its publisher restarted or this job was too " +
		"slow: start again without state, or read %s"
	if s.ctx.Checkpointing() {
		return permanent(text, s.topic, ExactlyOnce)
	}
	return fmt.Errorf(text, s.topic, ExactlyOnce) // a restart takes a new snapshot
}

// chooseDecoders gives a new connection a decoder for each stream that still has records.
func (s *NettySource[T]) chooseDecoders(c *subscription.Conn) (err error) {
	h := handlerOf(c)
	h.codecs = make([]any, len(c.Streams))
	for gate := range c.Streams {
		st := &c.Streams[gate]
		if st.Sealed && topicwire.MinNumber(st.Shares) >= st.Last {
			continue
		}
		schema := []byte(cmp.Or(string(st.Schema), string(c.Schema)))
		h.codecs[gate], err = s.decoderFor(schema, c.Schema, st.Schema != nil)
		if err != nil {
			return err
		}
	}
	return nil
}

// decoderFor returns a reader for records in the publisher's present schema, or in an earlier one.
func (s *NettySource[T]) decoderFor(schema, present []byte, earlier bool) (r codec.Reader[T], err error) {
	published, err := contract.ParseType(schema)
	if err != nil {
		return nil, permanent("topic %q: %w", s.topic, err)
	}
	if s.batches != nil {
		if r, err = s.batches.ReaderFor(schema, earlier); err != nil {
			return nil, permanent("topic %q: %w", s.topic, err)
		}
		return r, s.in.checkFields(published, earlier)
	}
	record, err := codec.SchemaOf[T]()
	if err != nil {
		return nil, err
	}
	if earlier {
		now, err := contract.ParseType(present)
		if err != nil {
			return nil, permanent("topic %q: %w", s.topic, err)
		}
		published.FollowRenames(now)
	}
	named := published.NamedFor(record)
	if codec.SameLayout(named, record) {
		return codec.For[T]()
	}
	if r, err = codec.ReaderFor[T](named); err != nil {
		return nil, permanent("records of topic %q cannot be read as %T: %w", s.topic, *new(T), err)
	}
	return r, s.in.checkFields(published, earlier)
}
