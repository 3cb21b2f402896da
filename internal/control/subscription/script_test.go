package subscription

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// TestScripts runs the scripts in testdata. Each line of a block is an event, and the answer shows what follows from it. A
// stream is written era-subtask, and has one share. go test -rewrite regenerates the answers.
func TestScripts(t *testing.T) {
	guarantees := map[string]Guarantee{
		"at-most-once": AtMostOnce, "at-least-once": AtLeastOnce, "exactly-once": ExactlyOnce, "committed": Committed,
	}
	datadriven.RunTest(t, "testdata/protocol.txt", func(t *testing.T, d *datadriven.TestData) string {
		s := &script{t: t, cfg: Config{Guarantee: guarantees[d.Cmd], FailOnMissing: !d.HasArg("skip")}}
		s.start(Restored{})
		return s.run(d.Input, s.protocolEvent)
	})
	datadriven.RunTest(t, "testdata/goodbye.txt", func(t *testing.T, d *datadriven.TestData) string {
		s := &script{t: t, publishers: Publishers{Grace: 10 * time.Second}}
		return s.run(d.Input, s.publishersEvent)
	})
}

type script struct {
	t          *testing.T
	cfg        Config
	reader     *Reader
	receiver   *Receiver
	conns      map[topicwire.StreamID]*Conn
	states     map[int64][]byte
	publishers Publishers
	now        time.Time
	said       []string
}

type arguments map[string]string

func (a arguments) number(key string) int64 {
	n, _ := strconv.ParseInt(a[key], 10, 64) // A missing number is 0.
	return n
}

func (a arguments) has(key string) bool { _, ok := a[key]; return ok }

func (a arguments) stream(key string) topicwire.StreamID {
	era, subtask, _ := strings.Cut(a[key], "-")
	parts := arguments{"era": era, "subtask": subtask}
	return topicwire.StreamID{Era: parts.number("era"), Subtask: int(parts.number("subtask"))}
}

func (s *script) say(format string, args ...any) {
	s.said = append(s.said, fmt.Sprintf(format, args...))
}

func (s *script) run(input string, event func(string, arguments)) string {
	var out strings.Builder
	for line := range strings.Lines(input) {
		words, a := strings.Fields(line), arguments{}
		for _, word := range words[1:] {
			key, value, _ := strings.Cut(word, "=")
			a[key] = value
		}
		s.said = nil
		if event(words[0], a); len(s.said) > 0 {
			fmt.Fprintf(&out, "%s: %s\n", strings.TrimSpace(line), strings.Join(s.said, ", "))
		}
	}
	return out.String()
}

func (s *script) start(from Restored) {
	var err error
	if s.reader, s.receiver, err = New(s.cfg, from); err != nil {
		s.t.Fatal(err)
	}
	s.conns = map[topicwire.StreamID]*Conn{}
}

func (s *script) protocolEvent(event string, a arguments) {
	number := uint64(a.number("at"))
	switch event {
	case "connect":
		s.connect(a)
	case "records":
		from, to := uint64(a.number("from")), uint64(a.number("to"))
		s.frame(a, frame.Header{Kind: frame.Data, Seq: from, Records: uint32(to - from + 1)})
	case "watermark":
		if a.has("last") {
			a["time"] = strconv.FormatInt(operator.MaxWatermark, 10)
		}
		s.frame(a, frame.Header{Kind: frame.Watermark, Seq: number, Arg: uint64(a.number("time"))})
	case "idle":
		s.frame(a, frame.Header{Kind: frame.Idle, Seq: number})
	case "end":
		s.frame(a, frame.Header{Kind: frame.End, Seq: number})
	case "line":
		s.frame(a, frame.Header{Kind: frame.Line, Seq: number, Arg: uint64(a.number("final"))})
	case "subtask-ended":
		end := End{First: a.number("first"), Generation: a.number("generation"), Number: number}
		if loss := s.receiver.SubtasksEnded(map[topicwire.StreamID]End{a.stream("stream"): end}); loss != nil {
			s.say("fail for %+v", *loss)
		}
	case "read":
		s.read()
	case "review":
		s.reader.Queue(s.receiver.Take(nil))
		for change := s.reader.NextChange(); change != nil && s.apply(change); {
			change = s.reader.NextChange()
		}
	case "checkpoint":
		state, err := s.reader.Snapshot(s.receiver, a.number("id"))
		if err != nil {
			s.t.Fatal(err)
		}
		if s.states == nil {
			s.states = map[int64][]byte{}
		}
		s.states[a.number("id")] = state
	case "final":
		if c := s.reader.Final(s.receiver, a.number("id")); c != nil {
			s.say("acknowledge %v", c.Streams)
		}
	case "restore":
		state := s.states[a.number("id")]
		s.start(Restored{Own: state, All: [][]byte{state}, Checkpoint: a.number("id"), Final: a.number("final")})
	case "rescale":
		all := [][]byte{s.states[a.number("id")]}
		s.start(Restored{All: all, Subtask: 1, Parallelism: 2, Checkpoint: a.number("id"), Final: a.number("final")})
	default:
		s.t.Fatalf("unknown event %q", event)
	}
	if settle := s.receiver.TakeEffects().Settle; settle > 0 {
		s.say("settle %d", settle)
	}
	for _, loss := range s.receiver.TakeLosses() {
		s.say("skip %+v", loss)
	}
}

// connect opens a connection to an attempt that began after record `begins`, and sends from after record `at`. With
// `old`, it also serves that stream from before a rescale, which has `last` records and is sent from after `old-at`.
func (s *script) connect(a arguments) {
	generation := max(a.number("generation"), 1)
	served := func(id topicwire.StreamID, at int64) topicwire.StreamWelcome {
		return topicwire.StreamWelcome{
			ID: id, Final: uint64(a.number("final")),
			Generations: []topicwire.Generation{{ID: generation, Begins: uint64(a.number("begins"))}},
			Shares:      []topicwire.Share{{To: 4, Generation: generation, Number: uint64(at)}},
		}
	}
	c := &Conn{
		Generation: generation, Parallelism: int(max(a.number("of"), 1)), Groups: 4, Table: a.has("table"),
		Streams: []topicwire.StreamWelcome{served(a.stream("stream"), a.number("at"))},
	}
	c.Streams[0].Idle = a.has("idle")
	if a.has("watermark") {
		c.Streams[0].Watermark = new(a.number("watermark"))
	}
	if a.has("old") {
		old := served(a.stream("old"), a.number("old-at"))
		old.Sealed, old.Last = true, uint64(a.number("last"))
		c.Streams = append(c.Streams, old)
	}
	for _, st := range c.Streams {
		s.conns[st.ID] = c
	}
	s.receiver.Connected(c)
}

func (s *script) frame(a arguments, h frame.Header) {
	id := a.stream("stream")
	c := s.conns[id]
	if id != c.stream() {
		h.Gate = 1
	}
	if a.has("snapshot") {
		h.Flags = topicwire.InSnapshot
	}
	if err := s.receiver.Frame(c, h, nil); err != nil {
		s.t.Fatal(err)
	}
}

// apply reports whether the task continues.
func (s *script) apply(change *Item) bool {
	switch outcome := s.reader.Apply(s.receiver, change); outcome.Verdict {
	case Continue:
		if outcome.Repeats {
			s.say("records may repeat")
		}
		return true
	case RollBack:
		s.say("roll back to %d", outcome.Checkpoint)
	case NoValidCheckpoint:
		s.say("no valid checkpoint")
	case FinalRecordsLost:
		s.say("final records are lost")
		return !s.cfg.FailOnMissing
	case TableChangesLost:
		s.say("changes of the table are lost")
	}
	return false
}

func (s *script) read() {
	s.reader.Queue(s.receiver.Take(nil))
	for item := s.reader.Next(); item != nil; item = s.reader.Next() {
		if item.IsChange() && !s.apply(item) {
			return
		}
		switch step := s.reader.Read(item); step.Action {
		case EmitRecords:
			first := step.Position.Number + 1 + step.Repeated
			step.Position.Number += uint64(item.Head.Records)
			s.say("%s %d..%d", item.From.Streams[item.Head.Gate].ID, first, step.Position.Number)
		case EmitWatermark:
			s.say("watermark %d", step.Watermark)
		case EmitIdle:
			s.say("idle")
		case SnapshotMissed:
			s.say("the snapshot was missed")
			return
		case Nothing, Deferred:
		}
	}
	if s.reader.Ended() {
		s.say("ended")
	}
}

func (s *script) publishersEvent(event string, a arguments) {
	switch p := &s.publishers; event {
	case "registered":
		p.Registered(int(a.number("of")), int(a.number("listed")), 0)
	case "absent":
		p.Absent(s.now)
	case "still-absent":
		p.StillAbsent(s.now)
	case "unanswered":
		p.Unanswered(s.now)
	case "client-started":
		p.ClientStarted()
	case "client-stopped":
		p.ClientStopped()
	case "unreachable":
		p.SetReachable(int(a.number("subtask")), false)
	case "leave":
		p.Leave(s.now)
	case "wait":
		s.now = s.now.Add(time.Duration(a.number("seconds")) * time.Second)
	default:
		s.t.Fatalf("unknown event %q", event)
	}
	if s.publishers.Awaited() {
		s.say("waits for the topic")
	}
	if s.publishers.Leaving() && s.publishers.Left() {
		s.say("may end")
	}
}
