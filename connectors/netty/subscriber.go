package netty

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// subscriber is the server's view of one source of another job, covering all its subtasks.
type subscriber struct {
	Name        string             `json:"name"`
	Job         core.JobID         `json:"job"`
	JobName     string             `json:"jobName"`
	Delivery    Delivery           `json:"delivery"`
	OnSlow      Slow               `json:"onSlow,omitempty"` // empty means the sink's policy
	Parallelism int                `json:"parallelism"`
	Positions   []topicwire.Shares `json:"positions"` // acknowledged positions of all groups
	// Done holds the subtasks that have said goodbye. A goodbye is confirmed only once it is checkpointed, because a
	// publisher restored from an earlier checkpoint would wait for that subtask.
	Done map[int]bool `json:"done,omitempty"`
	// Leaving is set if the subscriber is known only from repeated goodbyes. A subtask repeats its goodbye after a lost
	// confirmation or a restart, even if the publisher has forgotten the subscriber. The other subtasks may have ended
	// by then, so the publisher does not wait for them.
	Leaving bool `json:"leaving,omitempty"`
	// These are from its latest hello.
	Reading *contract.Reading `json:"reading,omitempty"`
	Remote  bool              `json:"remote,omitempty"`

	pins           bool // see hello.Pins
	held           held // latest complete checkpoint that all subtasks have reported
	collecting     held // the checkpoint whose reports are being collected
	connected      map[int]*NettyServerHandler
	disconnectedAt time.Time // time of the last disconnect
	metrics        operator.MetricGroup
}

// held is a complete checkpoint of a subscriber, which becomes final together with a later one of the publisher.
type held struct {
	topicwire.Holding // merged over the subtasks that have reported
	reported          map[int]bool
}

// over reports whether all subtasks have said goodbye.
func (x *subscriber) over() bool { return len(x.Done) >= max(x.Parallelism, 1) }

// departure is a goodbye that awaits a checkpoint before it is confirmed.
type departure struct {
	handler *NettyServerHandler
	since   int64 // first checkpoint that contains the goodbye; 0 if none yet
}

// subscribe validates a client's hello and adds its handler to the server. It returns the welcome or a refusal.
func (s *NettyServer) subscribe(h *NettyServerHandler) (topicwire.Welcome, error) {
	in := &h.hello
	s.mu.Lock()
	defer s.mu.Unlock()
	refuse := func(why topicwire.Refusal, text string, args ...any) (topicwire.Welcome, error) {
		err := fmt.Errorf(text, args...)
		return topicwire.Welcome{Refused: why, Reason: err.Error()}, err
	}
	switch {
	case in.Topic != s.cfg.topic:
		return refuse(topicwire.RefusedOld, "here is topic %q, not %q", s.cfg.topic, in.Topic)
	case in.Publisher != s.cfg.job || in.PublisherSubtask != s.cfg.subtask:
		return refuse(topicwire.RefusedOld, "here is subtask %d of topic %q of job %s, not subtask %d of job %s", s.cfg.subtask, s.cfg.topic, s.cfg.job, in.PublisherSubtask, in.Publisher)
	case in.Subtask < 0 || in.Subtask >= in.Parallelism || in.Parallelism > s.cfg.groups:
		return refuse(topicwire.RefusedInvalid, "subtask %d of %d cannot read topic %q, whose records have %d groups: run the source with a parallelism of at most that",
			in.Subtask, in.Parallelism, in.Topic, s.cfg.groups)
	case in.Delivery.retains() && !s.cfg.delivery.retains():
		return refuse(topicwire.RefusedInvalid, "topic %q is published %s, which is less than %s: let the publisher's sink deliver that, and its job take checkpoints", in.Topic, s.cfg.delivery, in.Delivery)
	}
	for _, st := range in.Streams {
		ours := slices.ContainsFunc(s.journals, func(j *journal) bool { return j.id == st.ID })
		if ours && slices.ContainsFunc(st.Shares, func(sh topicwire.Share) bool { return sh.Generation > s.cfg.generation }) {
			return refuse(topicwire.RefusedOld, "this is an attempt of the publisher that a newer one has replaced")
		}
	}
	x := s.subscribers[in.Name]
	if x != nil && x.Job != in.Job {
		for _, owner := range x.connected { // If it has died unnoticed, the name is free before the client gives up.
			owner.stir(time.Now())
		}
		if len(x.connected) > 0 {
			return refuse(topicwire.RefusedTaken, "job %q (%s) subscribes to topic %q under the name %q already: a name is used by one job at a time", x.JobName, x.Job, in.Topic, in.Name)
		}
		if !in.Restored || x.over() { // the new job does not inherit the old one's positions
			s.forget(x)
			x = nil
		}
	}
	if x != nil {
		for _, o := range x.connected {
			if o.hello.Operator != in.Operator {
				return refuse(topicwire.RefusedTaken, "two sources of job %q subscribe to topic %q under the name %q: name one of them by netty.As", in.JobName, in.Topic, in.Name)
			}
		}
		if x.Parallelism != in.Parallelism {
			clear(x.Done) // the groups now belong to different subtasks
		}
	}
	fresh := x == nil
	if fresh {
		x = &subscriber{Name: in.Name, connected: map[int]*NettyServerHandler{}, Done: map[int]bool{}, disconnectedAt: time.Now()}
	}
	if old := x.connected[in.Subtask]; old != nil {
		if old.hello.Attempt > in.Attempt {
			return refuse(topicwire.RefusedOld, "a newer attempt of subtask %d of %q is connected", in.Subtask, in.Name)
		}
		old.close()
	}
	out := topicwire.Welcome{
		Generation: s.cfg.generation, Parallelism: s.cfg.parallelism, Groups: s.cfg.groups,
		Delivery: string(s.cfg.delivery), Schema: s.cfg.schema, Holds: true, Window: window,
	}
	if in.Window > 0 {
		out.Window = min(in.Window, window)
	}
	h.credit.Store(out.Window)
	out.Table, out.Epochs, out.Ends = s.cfg.requestSnapshot != nil, h.inEpochs(), true
	own := core.KeyGroupsOf(in.Subtask, s.cfg.groups, in.Parallelism)
	for _, j := range s.journals {
		at, missing, err := s.position(x, in, j, fresh, own)
		if err != nil {
			return refuse(topicwire.RefusedGone, "%v", err)
		}
		out.Streams = append(out.Streams, topicwire.StreamWelcome{
			ID: j.id, Generations: slices.Clone(j.generations), Final: j.final, Sealed: j.sealed, Schema: j.schema, Last: j.last(), Shares: slices.Clone(at), Missing: missing,
		})
		j.eventTime.tell(&out.Streams[len(out.Streams)-1], in.Delivery)
		h.cursors = append(h.cursors, cursor{next: j.find(topicwire.MinNumber(at)), shares: at})
	}
	if fresh || x.Job != in.Job {
		if !fresh {
			x.metrics.Remove()
		}
		x.Job = in.Job
		s.subscriberMetrics(x)
	}
	x.JobName, x.Delivery, x.OnSlow, x.Parallelism = in.JobName, in.Delivery, in.OnSlow, in.Parallelism
	x.Reading, x.Remote = in.Reading, in.Remote
	delete(x.Done, in.Subtask)
	x.connected[in.Subtask], x.pins = h, in.Pins
	x.held, x.collecting = held{}, held{} // the job may have been restored from an older savepoint
	s.subscribers[in.Name] = x
	x.Leaving = in.Over && (fresh || x.Leaving)
	s.served = s.served || !x.Leaving
	h.sub = x
	s.noteChange()
	s.handlers = append(slices.Clone(s.handlers), h)
	if in.Snapshot && !in.Over {
		s.offerSnapshot(h.cursors[0].shares)
	}
	s.startIfSubscribed()
	return out, nil
}

// startIfSubscribed ends the wait for the first subscribers once enough have arrived. One that has disconnected since
// counts, because its records are buffered. The lock is held.
func (s *NettyServer) startIfSubscribed() {
	arrived := 0
	for _, x := range s.subscribers {
		if len(x.connected) >= x.Parallelism || len(x.connected) == 0 && x.Delivery.retains() {
			arrived++
		}
	}
	if s.waitFor > 0 && arrived >= s.waitFor {
		s.waitFor = 0
		s.cfg.log.Info("the awaited subscribers have connected", "topic", s.cfg.topic)
		s.signalAll()
		s.updatePressure()
	}
}

// position returns where a subscriber subtask resumes in a journal, and any gap that it skips. The lock is held.
func (s *NettyServer) position(x *subscriber, in *hello, j *journal, fresh bool, own core.KeyGroupRange) (at []topicwire.Share, missing *topicwire.Gap, err error) {
	if in.Over {
		return []topicwire.Share{{From: own.From, To: own.To, Generation: s.cfg.generation, Number: j.last()}}, nil, nil
	}
	whole := core.KeyGroupRange{From: 0, To: s.cfg.groups}
	acked := slices.IndexFunc(x.Positions, func(p topicwire.Shares) bool { return p.ID == j.id })
	if acked < 0 {
		begin, err := s.start(in, j, fresh)
		if err != nil {
			return nil, nil, err
		}
		isFirst := !s.served && len(s.subscribers) == 0 && !in.Restored
		if isFirst && begin > 0 && in.Delivery.retains() && s.cfg.requestSnapshot == nil && in.Start.Checkpoint == 0 {
			s.cfg.log.Warn("the first subscriber misses what was published before it connected: let the sink wait for "+
				"it with netty.WaitFor", "topic", s.cfg.topic, "subscriber", in.Name)
		}
		x.Positions = append(x.Positions, topicwire.Shares{ID: j.id, Shares: []topicwire.Share{{From: 0, To: s.cfg.groups, Generation: s.cfg.generation, Number: begin}}})
		acked = len(x.Positions) - 1
	}
	if s.precedesSnapshot(j, in) {
		end := topicwire.Share{From: own.From, To: own.To, Generation: s.cfg.generation, Number: j.last()}
		x.Positions[acked].Shares = topicwire.Advance(x.Positions[acked].Shares, end)
	}
	at = topicwire.Cut(x.Positions[acked].Shares, own)
	for i := range at {
		at[i].Number = min(at[i].Number, j.latest()) // a subtask that is new to the stream must still get its End frame
	}
	for _, st := range in.Streams {
		if st.ID != j.id {
			continue
		}
		known := topicwire.Cut(st.Shares, whole)
		if in.Delivery != AtMostOnce && slices.ContainsFunc(known, func(sh topicwire.Share) bool { return sh.Generation < j.forgotten }) {
			return nil, nil, fmt.Errorf("subtask %d of topic %q has failed more than %d times since the subscriber last read from it, so it is unknown whether those records were rolled back: restart this job without state",
				j.id.Subtask, s.cfg.topic, maxGenerations)
		}
		// A rescaled client may lack positions for groups whose old subtask was disconnected or had ended.
		at = topicwire.Cut(append(topicwire.Without(at, known), known...), whole)
	}
	for i := range at {
		p := &at[i]
		read := p.Number
		p.Number = topicwire.ValidUpTo(j.generations, p) // the client detects the rollback itself and restores if necessary
		if p.Number >= j.gone {
			continue
		}
		to, ok := s.skip(in, j)
		switch {
		case ok:
		case in.Delivery.exactly() && p.Number < read:
			return nil, nil, errRestarted(s.cfg.topic)
		default:
			return nil, nil, errNotRetained(fmt.Sprintf("records %d to %d", p.Number+1, j.gone), j.id.Subtask, s.cfg.topic)
		}
		if missing == nil {
			missing = &topicwire.Gap{First: p.Number + 1, Last: to}
		}
		missing.First = min(missing.First, p.Number+1)
		p.Number, p.Generation = to, s.cfg.generation
	}
	return at, missing, nil
}

// skip returns where a subscriber resumes after a gap, if its policy allows gaps. The lock is held.
func (s *NettyServer) skip(in *hello, j *journal) (to uint64, ok bool) {
	switch {
	case in.Delivery == AtMostOnce || in.OnMissing == SkipToEarliest:
		return j.gone, true
	case in.OnMissing == SkipToLatest:
		return j.latest(), true
	}
	return 0, false
}

// start returns the initial position of a subscriber that has acknowledged nothing in j. The lock is held.
func (s *NettyServer) start(in *hello, j *journal, fresh bool) (uint64, error) {
	switch {
	// only groups for which the client has no position start here
	case !fresh, slices.ContainsFunc(in.Streams, func(st topicwire.Shares) bool { return st.ID == j.id }):
		return j.gone, nil
	// the stream began after the subscriber joined, so it needs all records
	case in.Met < j.id.Era && slices.ContainsFunc(in.Streams, func(st topicwire.Shares) bool { return st.ID.Era < j.id.Era }):
		return 0, nil
	case in.Start.Earliest:
		return s.earliest(j), nil
	case in.Start.Checkpoint > 0:
		if n, ok := j.after(in.Start.Checkpoint); ok {
			return n, nil // the caller checks whether these records are still retained
		}
		if to, ok := s.skip(in, j); ok {
			return to, nil
		}
		return 0, fmt.Errorf("subtask %d of topic %q cannot tell where checkpoint %d of the publisher was, it knows %s: choose another one, or let the source begin elsewhere by netty.OnMissing or %s",
			j.id.Subtask, s.cfg.topic, in.Start.Checkpoint, j.known(), keyMissing)
	case s.cfg.waitFor > 0: // awaited subscribers get the records from the start
		return s.earliest(j), nil
	}
	return j.latest(), nil
}

// earliest returns the oldest position for a new subscriber. Without Keep, it excludes records that the latest
// checkpoint omits, because a failover would lose them. The lock is held.
func (s *NettyServer) earliest(j *journal) uint64 {
	if s.cfg.keepBytes > 0 {
		return j.gone
	}
	return max(j.gone, j.stored)
}

// leave removes the handler of a closed connection.
func (s *NettyServer) leave(h *NettyServerHandler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handlers = slices.DeleteFunc(slices.Clone(s.handlers), func(o *NettyServerHandler) bool { return o == h })
	if x := h.sub; x != nil && x.connected[h.hello.Subtask] == h {
		delete(x.connected, h.hello.Subtask)
		x.disconnectedAt = time.Now()
		s.reviewContract()
		x.held, x.collecting = held{}, held{} // the job may have ended and discarded its checkpoints
		switch {
		case len(x.connected) > 0 || x.over() || x.Leaving:
		case x.Delivery.retains():
			s.cfg.log.Info("subscriber disconnected: its unacknowledged records are kept, and the publisher waits for it before finishing", "topic", s.cfg.topic,
				"subscriber", x.Name, "subscriberJob", x.JobName, "until", x.disconnectedAt.Add(s.cfg.timeout))
		default:
			s.forget(x) // nothing is retained for at-most-once subscribers
		}
		s.startIfSubscribed()
	}
	s.trim()
}

// dismiss drops a subscriber at a user's request, unless it is connected.
func (s *NettyServer) dismiss(name string) (known, connected bool) {
	s.mu.Lock()
	defer s.unlock()
	x := s.subscribers[name]
	if x == nil || len(x.connected) > 0 {
		return x != nil, x != nil
	}
	s.dropSubscriber(x, "it was removed on request")
	s.cfg.wake() // the task may be waiting for this subscriber to finish
	return true, false
}

// acknowledge advances a subscriber's acknowledged positions and drops the records that are no longer needed.
func (s *NettyServer) acknowledge(h *NettyServerHandler, all []topicwire.Shares) {
	s.mu.Lock()
	defer s.unlock()
	for _, a := range all {
		i := slices.IndexFunc(h.sub.Positions, func(p topicwire.Shares) bool { return p.ID == a.ID })
		k := slices.IndexFunc(s.journals, func(j *journal) bool { return j.id == a.ID })
		if i < 0 || k < 0 {
			continue
		}
		for _, sh := range a.Shares {
			// an at-least-once client has yet to read the records that replaced rolled-back ones
			sh.Number = topicwire.ValidUpTo(s.journals[k].generations, &sh)
			h.sub.Positions[i].Shares = topicwire.Advance(h.sub.Positions[i].Shares, sh)
		}
	}
	s.trim()
}

// recordHold records the positions in a subscriber subtask's complete checkpoint.
func (s *NettyServer) recordHold(h *NettyServerHandler, in *topicwire.Holding) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := h.sub
	if x.connected[h.hello.Subtask] != h || in.Checkpoint < x.collecting.Checkpoint {
		return
	}
	for _, st := range in.Streams {
		if k := slices.IndexFunc(s.journals, func(j *journal) bool { return j.id == st.ID }); k >= 0 && !topicwire.AllValid(s.journals[k].generations, st.Shares) {
			return // the client has not yet learned that these records were rolled back
		}
	}
	t := &x.collecting
	if in.Checkpoint > t.Checkpoint {
		*t = held{topicwire.Holding{Checkpoint: in.Checkpoint, From: in.From, To: in.To, Streams: nil}, map[int]bool{}}
	}
	t.reported[h.hello.Subtask] = true
	t.From, t.To, t.Streams = min(t.From, in.From), max(t.To, in.To), append(t.Streams, in.Streams...)
	if len(t.reported) == x.Parallelism {
		x.held = *t
	}
}

// stored returns the subscriber state to checkpoint. Held positions count as acknowledged, because they become final
// with this checkpoint. That is safe only if they lie before this checkpoint and after checkpoint unbroken, since which
// no publisher subtask has restarted. Otherwise they could still be rolled back. The lock is held.
func (s *NettyServer) stored(x *subscriber, checkpoint, unbroken int64) *subscriber {
	c := *x
	c.Positions, c.Done = slices.Clone(x.Positions), maps.Clone(x.Done)
	counts := unbroken > 0 && x.held.From >= unbroken && x.held.To < checkpoint
	for i := range c.Positions {
		p := &c.Positions[i]
		p.Shares = slices.Clone(p.Shares)
		for _, st := range x.held.Streams {
			for k := 0; counts && st.ID == p.ID && k < len(st.Shares); k++ {
				p.Shares = topicwire.Advance(p.Shares, st.Shares[k])
			}
		}
	}
	return &c
}

// handleGoodbye records that a subscriber subtask has finished reading.
func (s *NettyServer) handleGoodbye(h *NettyServerHandler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.sub.connected[h.hello.Subtask] != h || h.hello.Parallelism != h.sub.Parallelism {
		return // a newer attempt, possibly with another parallelism, has replaced this one
	}
	h.sub.Done[h.hello.Subtask] = true
	s.trim()
	if s.cfg.delivery.retains() {
		s.departures = append(s.departures, departure{handler: h})
		s.requestCheckpoint()
	} else {
		s.confirmGoodbye(h)
	}
}

// confirmGoodbye lets a subtask disconnect, and forgets the subscriber after its last subtask. The lock is held.
func (s *NettyServer) confirmGoodbye(h *NettyServerHandler) {
	h.bye.Store(true)
	h.signal()
	unconfirmed := func(d departure) bool { return d.handler.sub == h.sub }
	if h.sub.over() && s.subscribers[h.sub.Name] == h.sub && !slices.ContainsFunc(s.departures, unconfirmed) {
		s.served = true
		s.forget(h.sub)
		s.cfg.wake()
	}
}
