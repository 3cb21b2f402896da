package netty

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/rawio"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// NettyServerHandler is the connection to one subscriber subtask. One goroutine reads from the client. A sender
// goroutine, or the sink's task itself, writes to it.
type NettyServerHandler struct {
	server   *NettyServer
	conn     net.Conn
	direct   *rawio.IO // non-blocking writer for the task; nil if only the sender may write
	hello    hello
	sub      *subscriber
	wake     chan struct{} // capacity 1; wakes the sender
	credit   atomic.Int64  // bytes that may be sent
	bye      atomic.Bool   // set to confirm the client's goodbye
	stopping atomic.Bool   // set to end the connection once nothing more can be sent
	question atomic.Uint64 // see endsSoon; 0 if none is open
	ended    chan struct{} // closed when the connection has ended
	pulse    pulse
	settling

	// The server's lock guards these fields.
	cursors    []cursor // one per journal, indexed by the frame's Gate
	markers    []marker
	askedAt    int64       // byte offset over all journals of the last acknowledgement or request for one
	offered    epoch.Offer // the latest that was announced
	pressure   epoch.Pressure
	advancedAt time.Time // when a Line frame last had a new position

	writing sync.Mutex // guards writes to conn and the fields below
	out     []outgoing
	buf     []byte
	share   int    // of the memory for sending
	counted int    // the capacity of buf that the server's account knows
	unsent  []byte // unsent remainder of a partial write
}

// cursor is a connection's send position in a journal.
type cursor struct {
	next   int               // index of the next entry
	shares []topicwire.Share // Number is the last record sent
	final  uint64            // final line in the last Line frame sent
	told   uint64            // position in that frame
}

// marker is a latency marker to send once the cursor in the first journal has reached an index.
type marker struct {
	index int
	m     *operator.LatencyMarker
}

// sent returns the number up to which this connection has been sent all its records.
func (c *cursor) sent(j *journal) uint64 {
	if i := c.next - j.dropped; i < 0 {
		return j.gone
	} else if i < len(j.entries) {
		return j.entries[i].from - 1
	}
	return j.last()
}

// cursor returns the connection's cursor in a journal, or nil. The server's lock is held.
func (h *NettyServerHandler) cursor(j *journal) *cursor {
	if i := slices.Index(h.server.journals, j); i >= 0 && i < len(h.cursors) {
		return &h.cursors[i]
	}
	return nil
}

// outgoing is an item to send: a piece of an entry, a Line frame, a latency marker, an announcement or a rest.
type outgoing struct {
	entry entry
	piece piece
	whole bool
	gate  int
	share int

	line      bool
	ask       bool // request an acknowledgement
	to, final uint64
	epoch     int64

	latency      *operator.LatencyMarker
	announcement *epoch.Announcement
	rest         bool
}

// errGoodbye ends a connection after an orderly goodbye.
var errGoodbye = errors.New("the subscriber has left")

// serveConnection serves one client until the connection ends.
func serveConnection(ctx context.Context, s *NettyServer, conn net.Conn) {
	h := &NettyServerHandler{server: s, conn: conn, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	defer close(h.ended)
	if c, ok := conn.(syscall.Conn); ok { // TLS connections do not implement it
		h.direct = rawio.NewWriter(c)
	}
	err := h.serve(ctx)
	h.close()
	if err != nil && !errors.Is(err, errGoodbye) && ctx.Err() == nil && !h.stopping.Load() {
		s.cfg.log.Info("connection to a subscriber ended", "topic", s.cfg.topic, "subscriber", h.hello.Name, "subscriberSubtask", h.hello.Subtask,
			"address", conn.RemoteAddr().String(), "reason", err)
	}
}

// close ends the connection, which fails pending reads and writes. It is safe to call from any goroutine.
func (h *NettyServerHandler) close() { _ = h.conn.Close() }

func (h *NettyServerHandler) serve(ctx context.Context) error {
	stop := context.AfterFunc(ctx, h.close)
	defer stop()
	r := bufio.NewReader(h.conn)
	if err := h.handshake(r); errors.Is(err, errReader) {
		return h.serveReader(ctx, r)
	} else if err != nil {
		return err
	}
	defer h.releaseBuffer()
	defer h.server.leave(h)
	var sending sync.WaitGroup
	done := make(chan struct{})
	sending.Go(func() { // runs until done is closed or a write fails
		if err := h.send(done); err != nil {
			h.close()
		}
	})
	err := h.readLoop(r)
	close(done)
	h.close() // unblocks a pending write
	sending.Wait()
	return err
}

// handshake reads the client's hello and answers it.
func (h *NettyServerHandler) handshake(r *bufio.Reader) error {
	if err := h.conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	if err := readFirst(r, frame.Open, "hello", &h.hello); err != nil {
		return err
	}
	h.writing.Lock() // subscribe makes the handler visible to the task, which must not write before the answer
	defer h.writing.Unlock()
	h.stir(time.Now())
	w, refused := h.server.subscribe(h)
	out, err := appendJSON(frame.AppendPreface(nil, []byte(greeting)), frame.Answer, &w)
	if err == nil {
		// allow more time: the client is subscribed now, so a disconnect would lose at-most-once records
		err = h.conn.SetDeadline(time.Now().Add(writeTimeout))
	}
	if err == nil {
		_, err = h.conn.Write(out)
	}
	if err := errors.Join(refused, err); err != nil {
		if refused == nil {
			h.server.leave(h)
		}
		return err
	}
	return h.conn.SetDeadline(time.Time{})
}

// readLoop handles the client's frames after the handshake.
func (h *NettyServerHandler) readLoop(r io.Reader) error {
	var head [frame.HeaderSize]byte
	for {
		if err := h.pulse.heard(h.conn); err != nil {
			return err
		}
		f, payload, err := frame.Read(r, &head, frame.MaxControl, func(h *frame.Header) []byte { return make([]byte, h.Length) })
		if err != nil {
			return err
		}
		if f.Kind != frame.Credit || f.Arg > 0 || f.Seq > 0 {
			h.stir(time.Now())
		}
		switch f.Kind {
		case frame.Credit:
			if f.Arg > 0 && h.credit.Add(int64(min(f.Arg, window))) > 0 {
				h.signal()
			}
			switch h.hearRequest(f.Seq); f.Seq {
			case checkpointSoon:
				h.server.checkpointWanted()
			case epochsSoon:
				h.server.demandEpochs(f.Epoch == demandOfReader)
			case endsSoon:
				h.question.Store(f.Epoch)
				h.signal()
				h.server.checkpointWanted() // The subscriber's next one cannot be final before.
			}
		case frame.Acknowledge:
			var all []topicwire.Shares
			if err := json.Unmarshal(payload, &all); err != nil {
				return fmt.Errorf("read acknowledgement: %w", err)
			}
			h.server.acknowledge(h, all)
		case frame.Hold:
			var held topicwire.Holding
			if err := json.Unmarshal(payload, &held); err != nil {
				return fmt.Errorf("read what the subscriber holds: %w", err)
			}
			h.server.recordHold(h, &held)
		case frame.Close:
			h.server.handleGoodbye(h)
		default:
			return fmt.Errorf("unexpected frame %s", f.Kind)
		}
	}
}

// signal wakes the sender goroutine.
func (h *NettyServerHandler) signal() {
	select {
	case h.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

// send writes pending frames and heartbeats until done is closed.
func (h *NettyServerHandler) send(done <-chan struct{}) error {
	tick := time.NewTimer(heartbeatInterval)
	defer tick.Stop()
	for {
		h.writing.Lock()
		stopping := h.stopping.Load()
		more, err := h.pump()
		if err == nil && !more && h.bye.Load() {
			_, err = h.conn.Write(frame.Append(nil, frame.Header{Kind: frame.Close}, nil))
			err = cmp.Or(err, errGoodbye)
		}
		h.writing.Unlock()
		if err != nil {
			return err
		}
		if more {
			continue
		}
		if stopping {
			return net.ErrClosed
		}
		tick.Reset(h.pulse.untilDue())
		select {
		case <-done:
			return nil
		case <-h.wake:
		case <-tick.C:
		}
	}
}

// Limits on the size of one write, in bytes.
const (
	maxSend = 256 << 10 // for the sender goroutine
	maxPush = 16 << 10  // for the task; larger writes are left to the sender
)

// pump sends about maxSend bytes at most, and reports whether more may be pending. h.writing is held.
func (h *NettyServerHandler) pump() (more bool, err error) {
	if err := h.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return false, err
	}
	if len(h.unsent) > 0 {
		if _, err := h.conn.Write(h.unsent); err != nil {
			return false, err
		}
		h.unsent = nil
	}
	more = h.gather(maxSend)
	defer h.fitBuffer()
	if err := h.encode(); err != nil || len(h.buf) == 0 {
		return false, err
	}
	_, err = h.conn.Write(h.buf)
	return more, err
}

// fitBuffer frees a buffer that a wide record has enlarged, and counts one that stays. h.writing is held.
func (h *NettyServerHandler) fitBuffer() {
	if cap(h.buf) > 2*(h.share+segment) {
		h.buf = nil
	}
	if cap(h.buf) != h.counted {
		h.server.account.Add(int64(cap(h.buf) - h.counted))
		h.counted = cap(h.buf)
	}
}

func (h *NettyServerHandler) releaseBuffer() {
	h.writing.Lock()
	defer h.writing.Unlock()
	h.buf = nil
	h.fitBuffer()
}

// push sends pending frames from the task's goroutine if that is quick, and otherwise wakes the sender.
func (h *NettyServerHandler) push() {
	if h.direct == nil || !h.writing.TryLock() {
		h.signal()
		return
	}
	defer h.writing.Unlock()
	if len(h.unsent) > 0 || h.tooMuchToPush() {
		h.signal()
		return
	}
	more := h.gather(maxPush)
	if err := h.encode(); err != nil {
		h.server.cfg.log.Error("what a subscriber has to read cannot be read back", "topic", h.server.cfg.topic, "reason", err)
		h.close()
		return
	}
	if len(h.buf) > 0 {
		n, err := h.direct.TryWrite(h.buf)
		if err != nil {
			h.close() // readLoop reports the failure
			return
		}
		if n < len(h.buf) {
			h.unsent, more = slices.Clone(h.buf[n:]), true
		}
	}
	if more {
		h.signal()
	}
}

// tooMuchToPush reports whether the pending data is too large for the task to send, spilled, or in a sealed journal.
func (h *NettyServerHandler) tooMuchToPush() bool {
	s := h.server
	s.mu.Lock()
	defer s.mu.Unlock()
	for gate, old := range s.journals[1:] {
		if h.cursors[gate+1].next < old.end() {
			return true
		}
	}
	size := 0
	j := s.journals[0]
	for i := max(h.cursors[0].next, j.dropped); i < j.end(); i++ {
		e := j.at(i)
		if size += int(e.size); size > maxPush || e.wire == nil {
			return true
		}
	}
	return false
}

// gather selects the entries to send and reports whether more remain. encode must follow. h.writing is held.
func (h *NettyServerHandler) gather(most int) (more bool) {
	h.out, h.buf = h.out[:0], h.buf[:0]
	s := h.server
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users.Add(1)
	size := 0
	h.share = int(min(max(s.spillAt/4/int64(max(len(s.handlers), 1)), maxPush), maxSend))
	most = min(most, h.share)
	// Nothing is sent until all awaited subscribers have connected. Older streams are sent first, because the client
	// neither reads newer records nor returns their credit before it has finished those streams.
	older := s.waitFor > 0
	for gate, j := range slices.Backward(s.journals) {
		c := &h.cursors[gate]
		c.next = max(c.next, j.dropped)
		for ; c.next < j.end() && !older; c.next++ {
			e := j.at(c.next)
			if h.delivery() == ExactlyOnceCommitted && e.last() > j.final {
				break // the task pushes again when the final line advances
			}
			if e.flags&topicwire.InSnapshot != 0 && (!h.hello.Snapshot || h.settled.Load()) {
				continue // the client did not ask for a snapshot, or has got it
			}
			if more = size >= most; more {
				break
			}
			if h.credit.Load() <= 0 {
				break // the client's next Credit frame wakes the sender
			}
			for i := range c.shares {
				p, whole, ok := e.of(&c.shares[i])
				if !ok {
					continue
				}
				c.shares[i].Number = e.last()
				n := p.hi - p.lo + frame.HeaderSize
				size += n
				h.credit.Add(-int64(n))
				if e.file != nil {
					e.file.retain()
				}
				h.out = append(h.out, outgoing{entry: *e, piece: p, whole: whole && i == 0 && gate == 0, gate: gate, share: i})
				if e.group == allGroups {
					break // a control frame is sent once for all shares
				}
			}
		}
		older = older || c.next < j.end()
		for gate == 0 && len(h.markers) > 0 && h.markers[0].index <= c.next {
			h.out = append(h.out, outgoing{latency: h.markers[0].m})
			h.markers = h.markers[1:]
		}
	}
	now := time.Now()
	h.gatherEnds(now)
	concerned := !h.isUnconcerned(now)
	if concerned && (len(h.out) > 0 || h.hasNews()) {
		h.stir(now)
	}
	h.gatherLines(now, !more, concerned)
	if concerned && h.inEpochs() {
		h.gatherMarks()
	}
	if !h.hello.Delivery.retains() && s.memory > s.spillAt/8 {
		s.trim() // at-most-once clients never acknowledge, so free the sent entries here
	} else if s.blocked.Load() {
		s.updatePressure()
	}
	return more
}

// gatherLines adds the Line frames that are due. h.writing and the server's lock are held.
func (h *NettyServerHandler) gatherLines(now time.Time, caughtUp, concerned bool) {
	dueBeat, rest := h.pulse.due(now, h.hello.Rests)
	if rest {
		h.out = append(h.out, outgoing{rest: true})
		return
	}
	ask := h.wantsAcknowledgement(caughtUp, dueBeat)
	for gate, j := range slices.Backward(h.server.journals) {
		c := &h.cursors[gate]
		if dueBeat || ask || concerned && (j.final != c.final || h.inEpochs() && c.sent(j) != c.told) {
			to := c.sent(j)
			if to != c.told {
				h.advancedAt = now
			}
			c.final, c.told = j.final, to
			h.out = append(h.out, outgoing{gate: gate, line: true, ask: ask, to: to, final: j.final, epoch: j.epoch(to)})
		}
	}
}

// encode writes the items that gather selected into h.buf.
func (h *NettyServerHandler) encode() (err error) {
	defer h.server.users.Add(-1)
	for i := range h.out {
		o := &h.out[i]
		if o.line {
			line := frame.Header{Kind: frame.Line, Gate: uint32(o.gate), Seq: o.to, Arg: o.final, Epoch: uint64(o.epoch)}
			if o.ask {
				line.Channel = acknowledgeSoon
			}
			h.buf = frame.Append(h.buf, line, nil)
			continue
		}
		if o.rest {
			h.buf = frame.Append(h.buf, frame.Header{Kind: frame.Credit}, nil)
			continue
		}
		if o.latency != nil {
			h.buf = frame.Append(h.buf, frame.Header{Kind: frame.Latency}, operator.AppendLatencyMarker(nil, o.latency))
			continue
		}
		if err == nil && o.announcement != nil {
			h.buf, err = appendJSON(h.buf, frame.Barrier, o.announcement)
		} else if err == nil {
			err = h.put(o)
		}
		if o.entry.file != nil {
			o.entry.file.release()
		}
		*o = outgoing{}
	}
	return err
}

func (h *NettyServerHandler) put(o *outgoing) (err error) {
	if o.whole {
		h.buf, err = o.entry.appendTo(h.buf)
		return err
	}
	wire, err := o.entry.read()
	if err != nil {
		return err
	}
	head, err := frame.Parse(wire[:frame.HeaderSize], maxFrame)
	if err != nil {
		return err
	}
	head.Gate, head.Channel, head.Seq = uint32(o.gate), uint32(o.share), o.piece.first
	if head.Kind == frame.Data {
		head.Records = o.piece.records
	}
	h.buf = frame.Append(h.buf, head, wire[frame.HeaderSize+o.piece.lo:frame.HeaderSize+o.piece.hi])
	return nil
}
