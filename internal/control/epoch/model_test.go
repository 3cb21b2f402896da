package epoch_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// The simulation runs the real Pacer, Boundary, Gate, Receiver and Reader. This file models the rest: databases, the
// network, checkpoints and publishers. Each table copies the rows of its inputs, and adds itself to their paths.

const (
	groups = 4
	beat   = 10 * time.Millisecond
)

type world struct {
	t      *testing.T
	random *rand.Rand
	now    time.Time
	logs   [2][]transaction // by database; the first transaction is at position 1
	tables []*table
}

// transaction writes its position to all rows of some of the database's two relations.
type transaction struct {
	committed time.Time
	writes    [2]bool
}

type relation struct{ database, index int }

type key struct {
	relation
	group int
	path  string // a letter for each table
}

type row struct {
	position int
	versions string // a letter for the definition of each table of the path
}

func (w *world) must(err error) {
	if err != nil {
		w.t.Fatal(err)
	}
}

// link delivers in order, and late.
type link []func()

func (l *link) send(f func()) { *l = append(*l, f) }

func (l *link) run(w *world) {
	for len(*l) > 0 && w.random.IntN(4) > 0 {
		f := (*l)[0]
		*l = (*l)[1:]
		f()
	}
}

type table struct {
	w               *world
	name            string
	inputs          []any // a *table or a relation
	freshness, cost time.Duration
	parallelism     int
	version         byte
	reconciles      int // checkpoints
	downUntil       time.Time
	logLag          time.Duration // from a commit until its sources get the transaction
	barrierDelay    time.Duration // from the trigger of a checkpoint until the sources have its barrier
	awaited         bool          // a reader asks for checkpoints as long as it has none to read

	// These outlast an attempt.
	checkpoint, generation int64
	stored                 map[epoch.Task]snapshot
	streams                []*stream // newest first
	published              map[key]row

	pacer    *epoch.Pacer // nil while it is down
	sources  []*source
	greeted  bool // a subscriber has connected since the last barrier
	pending  *pending
	readable []epoch.Mark
	rows     map[int64]map[key]row
}

type snapshot struct {
	part     epoch.Part
	rows     map[key]row
	state    []byte
	position int
}

type pending struct {
	id    int64
	tick  epoch.Tick
	began time.Time
	acks  map[epoch.Task]snapshot
}

type stream struct {
	topicwire.StreamWelcome
	server  int
	changes []change
	since   int64
	offers  []epoch.Offer
}

type change struct {
	head frame.Header
	key  key
	row  row
}

func (t *table) stop(pause time.Duration) {
	t.pacer, t.sources, t.pending, t.readable, t.downUntil = nil, nil, nil, nil, t.w.now.Add(pause)
	t.generation++
}

func (t *table) rescale(parallelism int) {
	t.parallelism = parallelism
	for _, s := range t.streams {
		s.Sealed, s.server = true, s.server%parallelism
	}
	for i := range parallelism {
		s := &stream{server: i}
		s.ID = topicwire.StreamID{Era: t.generation, Subtask: i}
		for _, mark := range []uint64{topicwire.SnapshotBegins, topicwire.SnapshotEnds} {
			s.add(change{head: frame.Header{Kind: frame.Watermark, Flags: topicwire.InSnapshot, Arg: mark}})
		}
		t.streams = slices.Insert(t.streams, i, s)
	}
}

func (s *stream) add(c change) {
	s.Last++
	c.head.Seq = s.Last
	s.changes, s.since = append(s.changes, c), 0
}

func (t *table) start() {
	t.pacer, t.rows = epoch.NewPacer(t.w.now, t.freshness), map[int64]map[key]row{}
	for _, s := range t.streams {
		s.offers, s.Generations = nil, append(s.Generations, topicwire.Generation{ID: t.generation, Begins: s.Last})
	}
	for v, in := range t.inputs {
		if r, isLog := in.(relation); isLog {
			t.addSource(v, 0, 1).relation = r
			continue
		}
		for i := range t.parallelism {
			t.addSource(v, i, t.parallelism).publisher = in.(*table)
		}
	}
}

func (t *table) run() {
	now := t.w.now
	if now.Before(t.downUntil) {
		return
	} else if t.pacer == nil {
		t.start()
	}
	for _, s := range t.sources {
		s.run()
	}
	if p := t.pending; p != nil && len(p.acks) == len(t.sources) && now.Sub(p.began) >= t.cost {
		t.complete(p)
	}
	if t.pacer.Quiet() && !t.unchanged() {
		t.plan()
	}
	due := func() bool {
		wanted := t.hurried() || !t.pacer.Quiet() && !now.Before(t.pacer.Due())
		return t.pending == nil && wanted && !now.Before(t.pacer.NotBefore())
	}
	if wake := t.pacer.Wake(); due() || !wake.IsZero() && !now.Before(wake) {
		t.plan()
	}
	if due() {
		t.trigger()
	}
}

func (t *table) plan() { t.deliver(t.pacer.Plan(t.w.now, t.hurried(), t.unchanged())) }

func (t *table) hurried() bool { return t.awaited && len(t.readable) == 0 && t.pending == nil }

// unchanged is what the tasks would report.
func (t *table) unchanged() bool {
	return t.pending == nil && t.reconciles < 0 && !t.greeted && !slices.ContainsFunc(t.sources, func(s *source) bool {
		return s.position != t.stored[s.task].position || s.reader.Changed(s.receiver)
	})
}

func (t *table) handle(from epoch.Task, m epoch.Message) {
	if t.pacer != nil {
		t.pacer.Handle(t.w.now, from, &m)
		t.plan()
	}
}

func (t *table) deliver(all []epoch.Delivery) {
	for _, d := range all {
		s := t.sources[slices.IndexFunc(t.sources, func(s *source) bool { return s.task == d.To })]
		s.down.send(func() { s.obey(d.Message) })
	}
}

func (t *table) trigger() {
	t.checkpoint, t.greeted = t.checkpoint+1, false
	p := &pending{t.checkpoint, t.pacer.Begin(t.w.now, t.checkpoint), t.w.now, map[epoch.Task]snapshot{}}
	for _, s := range t.sources {
		s.barrierAt = t.w.now.Add(t.barrierDelay)
		s.down.send(func() { p.acks[s.task] = s.barrier(p.id) })
	}
	t.pending = p
	t.plan()
}

func (t *table) complete(p *pending) {
	parts, rows := map[epoch.Task]epoch.Part{{Vertex: -1}: {Publishes: true}}, map[key]row{}
	for task, s := range p.acks {
		parts[task] = s.part
		for k, r := range s.rows {
			k.path, r.versions = k.path+t.name, r.versions+string('a'+rune(t.version%26))
			rows[k] = r
		}
	}
	for _, s := range t.sources {
		s.reader.Final(s.receiver, p.id)
	}
	out := t.pacer.Complete(p.id, p.tick, t.w.now.Sub(p.began), parts)
	t.pending, t.stored = nil, p.acks
	t.deliver(out[1:])
	t.publish(out[0].Message.Completed.Mark, rows)
	t.plan()
}

func (t *table) publish(m epoch.Mark, rows map[key]row) {
	lags := func(subtask int) bool { return t.reconciles > subtask }
	for _, k := range slices.SortedFunc(maps.Keys(rows), compareKeys) {
		if subtask := k.group % t.parallelism; t.published[k] != rows[k] && (!lags(subtask) || k.group == 0) {
			t.published[k] = rows[k]
			t.streams[subtask].add(change{frame.Header{Kind: frame.Data, Records: 1}, k, rows[k]})
		}
	}
	var subtasks [][]epoch.Mark
	for i, s := range t.streams[:t.parallelism] {
		if s.since == 0 {
			s.since = m.Checkpoint
		}
		since := s.since
		if lags(i) {
			since = epoch.Unpublished
		}
		readers, subscribers := m.Published(t.name, since)
		s.offers = epoch.AddOffer(s.offers, epoch.Offer{Mark: subscribers, Last: s.Last})
		subtasks = append(subtasks, []epoch.Mark{readers})
	}
	if t.reconciles--; !m.Torn {
		t.readable, t.rows[m.Checkpoint] = append(t.readable, epoch.Common(subtasks)...), rows
		t.w.check([]*table{t}, []epoch.Mark{m})
	}
}

// source is a subtask that reads a relation, or else a table.
type source struct {
	table    *table
	task     epoch.Task
	own      core.KeyGroupRange
	up, down link
	rows     map[key]row

	barrierAt time.Time // when the latest barrier arrives, which no later message overtakes

	relation
	position int
	boundary epoch.Boundary

	publisher *table
	reader    *subscription.Reader
	receiver  *subscription.Receiver
	gate      *subscription.Gate
	conns     [groups]*conn
}

func (t *table) addSource(vertex, subtask, parallelism int) *source {
	s := &source{
		table: t, task: epoch.Task{Vertex: vertex, Subtask: subtask}, rows: map[key]row{},
		own: core.KeyGroupsOf(subtask, groups, parallelism),
	}
	from := subscription.Restored{Subtask: subtask, Parallelism: parallelism}
	for i := range groups {
		if old, stored := t.stored[epoch.Task{Vertex: vertex, Subtask: i}]; stored {
			from.All, s.position = append(from.All, old.state), old.position
			maps.Copy(s.rows, old.rows)
		}
	}
	maps.DeleteFunc(s.rows, func(k key, _ row) bool { return k.group < s.own.From || k.group >= s.own.To })
	var err error
	s.reader, s.receiver, err = subscription.New(subscription.Config{Guarantee: subscription.ExactlyOnce}, from)
	t.w.must(err)
	s.gate = subscription.NewGate(subscription.GateConfig{
		Parallelism: parallelism, Prefetch: t.w.random.IntN(8) * frame.HeaderSize, Materialized: true,
	}, s.receiver)
	t.sources = append(t.sources, s)
	return s
}

func (s *source) tell(m epoch.Message) { s.up.send(func() { s.table.handle(s.task, m) }) }

func (s *source) obey(m epoch.Message) {
	switch {
	case m.Completed != nil:
		s.boundary.Complete(*m.Completed)
	case m.Demand:
		s.publisher.handle(epoch.Task{}, m)
	default:
		s.table.w.must(s.gate.Advance(m.Goal))
	}
}

func (s *source) barrier(checkpoint int64) snapshot {
	state, err := s.reader.Snapshot(s.receiver, checkpoint)
	s.table.w.must(err)
	part := s.gate.Barrier()
	if s.publisher == nil {
		s.boundary.Barrier(s.table.w.now, checkpoint, s.stamp())
		part = epoch.Part{Stamp: s.stamp(), ReadsLog: true}
	}
	return snapshot{part, maps.Clone(s.rows), state, s.position}
}

func (s *source) stamp() epoch.Stamp {
	changed := s.rows[key{relation: s.relation}].position
	return epoch.Stamp{fmt.Sprint(s.database): {From: int64(changed), To: int64(s.position)}}
}

func (s *source) run() {
	w := s.table.w
	if !w.now.Before(s.barrierAt) {
		s.down.run(w)
	}
	s.up.run(w)
	if s.publisher == nil {
		s.readLog(w)
		return
	}
	for i, c := range s.conns {
		switch {
		case c != nil && c.Generation != s.publisher.generation:
			s.disconnect(i)
		case c != nil:
			c.run(s)
		case s.publisher.pacer != nil && i < s.publisher.parallelism && w.random.IntN(10) == 0:
			s.connect(i)
		}
	}
	s.readTable(w)
	if status := s.gate.TakeStatus(); status != nil {
		s.tell(epoch.Message{Status: status})
	}
}

func (s *source) readLog(w *world) {
	for log := w.logs[s.database]; s.position < len(log) && (s.position == 0 || w.random.IntN(4) > 0); s.position++ {
		lag := s.table.logLag
		if lag > 0 && s.position > 0 && w.now.Sub(log[s.position].committed) < lag {
			return
		}
		if !log[s.position].writes[s.index] {
			continue
		}
		until, hold := s.boundary.Before(w.now, log[s.position].committed, s.stamp)
		if hold != nil {
			s.tell(epoch.Message{Hold: hold})
		}
		if !until.IsZero() {
			return
		}
		for g := range groups {
			s.rows[key{relation: s.relation, group: g}] = row{position: s.position + 1}
		}
	}
}

func (s *source) readTable(w *world) {
	s.reader.Queue(s.receiver.Take(nil))
	for range w.random.IntN(60) {
		item := s.reader.Next()
		if item == nil {
			s.gate.Drained(s.reader)
			return
		}
		if item.IsChange() && s.reader.Apply(s.receiver, item).Verdict != subscription.Continue {
			w.t.Fatalf("table %s has read what was not final", s.table.name)
		}
		if step := s.reader.Read(item); step.Action == subscription.EmitRecords {
			c := item.From.Handler.(*conn).streams[item.Head.Gate].changes[item.Head.Seq-1]
			s.rows[c.key] = c.row
			step.Position.Number++
		}
	}
}

type conn struct {
	subscription.Conn
	streams  []*stream
	sent     []uint64
	offered  int64
	pressure epoch.Pressure
	told     bool
}

func (s *source) disconnect(subtask int) {
	if c := s.conns[subtask]; c != nil {
		s.gate.Closed(&c.Conn)
		s.conns[subtask] = nil
	}
}

func (s *source) connect(subtask int) {
	s.gate.Reconnect(subtask)
	c, p := new(conn), s.publisher
	p.greeted = true
	c.Handler, c.Welcome = c, topicwire.Welcome{
		Generation: p.generation, Parallelism: p.parallelism, Groups: groups, Table: true, Epochs: true,
	}
	for _, st := range p.streams {
		if st.server != subtask {
			continue
		}
		served := st.StreamWelcome
		served.Shares = []topicwire.Share{{From: s.own.From, To: s.own.To}}
		if got := s.receiver.Streams[st.ID]; got != nil {
			served.Shares = topicwire.Cut(append(topicwire.Without(served.Shares, got.Shares), got.Shares...), s.own)
		}
		c.Streams, c.streams = append(c.Streams, served), append(c.streams, st)
		c.sent = append(c.sent, topicwire.MinNumber(served.Shares))
	}
	s.conns[subtask] = c
	s.gate.Connected(&c.Conn)
}

// run sends some frames, those of older streams first. The offers may overtake them.
func (c *conn) run(to *source) {
	w := to.table.w
	credit := w.random.IntN(40)
	for gate, st := range slices.Backward(c.streams) {
		for ; c.sent[gate] < st.Last && credit > 0; credit-- {
			next := st.changes[c.sent[gate]]
			c.sent[gate], c.told = next.head.Seq, false
			share := slices.IndexFunc(c.Streams[gate].Shares, func(s topicwire.Share) bool {
				owns := s.From <= next.key.group && next.key.group < s.To
				return s.Number < next.head.Seq && (owns || next.head.Kind != frame.Data)
			})
			if next.head.Gate, next.head.Channel = uint32(gate), uint32(share); share >= 0 {
				w.must(to.gate.Frame(&c.Conn, next.head, nil))
			}
		}
	}
	for gate, st := range slices.Backward(c.streams) {
		if line := (frame.Header{Kind: frame.Line, Gate: uint32(gate), Seq: c.sent[gate], Arg: st.Last}); !c.told {
			w.must(to.gate.Frame(&c.Conn, line, nil))
		}
	}
	c.told = true
	for _, o := range c.streams[0].offers {
		if o.Checkpoint > c.offered {
			to.gate.Announced(&c.Conn, &epoch.Announcement{Offers: []epoch.Offer{o}, Pressure: c.pressure})
			c.offered, c.pressure = o.Checkpoint, epoch.Relaxed
		}
	}
}
