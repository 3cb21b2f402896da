package network

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/rawio"
	"github.com/flink-go/flink-go/internal/transport/sockopt"
)

const (
	holdBytes  = 32 << 10 // small frames are buffered up to this size before a write
	readBuffer = 16 << 10
	maxPooled  = 128 << 10 // a larger payload is not reused, because most of it would stay unused and uncounted
	maxControl = frame.MaxControl
	quickWrite = 4 << 10 // writes up to this size use a raw system call that bypasses Go's scheduler
)

// conn is the single connection to another worker. It carries the channels of both directions.
//
// Each task writes its own frames while it holds the write mutex. The reader goroutine only splits the input into
// frames and puts them into gates. It never blocks on a task and never writes. The lock order is Network.mu, then
// conn.mu. write is taken alone.
type conn struct {
	net      *Network
	nc       net.Conn
	peer     string
	identity core.Token // of the peer's process
	dialed   bool       // this worker dialed the connection
	done     chan struct{}

	reading sync.Mutex // held by the reader: the connection's goroutine, or a task (see lend.go)
	frames  *splitter
	lent    lending

	write       sync.Mutex
	quickWriter io.Writer
	out         []byte
	started     atomic.Int64          // start of the current write, by Network.elapsed, or 0
	writer      atomic.Pointer[Owner] // the task that is writing, or nil

	mu        sync.Mutex
	err       error
	streams   map[uint64]*stream     // outgoing channels, by streamKey
	consumers map[uint32]*remoteSide // the peer's consumers, by the ID that the peer assigned
	inbounds  map[uint32]*inbound    // local consumers, by the ID that this worker assigned
	leaving   bool                   // this worker is closing the connection gracefully
}

// remoteSide is a consumer on the peer, with the exchange in which it is registered.
type remoteSide struct {
	exchange *exchange
	consumer *consumer
}

func (n *Network) newConn(nc net.Conn, peer string, identity core.Token, dialed bool) *conn {
	r, w := rawio.Of(nc)
	sockopt.ProbeIdle(nc, n.cfg.LinkTimeout)
	return &conn{
		net: n, nc: nc, peer: peer, identity: identity, dialed: dialed, done: make(chan struct{}), quickWriter: w,
		frames: newSplitter(nc, r, &n.frames), lent: lending{back: make(chan struct{}, 1)},
		streams: map[uint64]*stream{}, consumers: map[uint32]*remoteSide{}, inbounds: map[uint32]*inbound{},
	}
}

var errPeerClosed = errors.New("the peer closed it")

// lost wraps the cause of a connection's failure as the error for the tasks that used it.
func (c *conn) lost(err error) error {
	return core.E("data connection to worker", core.Unavailable, c.peer, asLinkError(c.peer, err))
}

// send writes one sealed frame. If hold is set and the frame fits, it is buffered until the next flush instead.
func (c *conn) send(buf []byte, owner *Owner, hold bool) (held bool, err error) {
	c.write.Lock()
	defer c.write.Unlock()
	if hold && len(c.out)+len(buf) <= holdBytes {
		c.out = append(c.out, buf...)
		return true, nil
	}
	if err := c.flushLocked(owner); err != nil {
		return false, err
	}
	return false, c.writeLocked(buf, owner)
}

func (c *conn) flush(o *Outlet) error {
	c.write.Lock()
	defer c.write.Unlock()
	return c.flushLocked(&o.owner)
}

func (c *conn) flushLocked(owner *Owner) error {
	if len(c.out) == 0 {
		return nil
	}
	err := c.writeLocked(c.out, owner)
	c.out = c.out[:0]
	return err
}

func (c *conn) writeLocked(buf []byte, owner *Owner) error {
	c.writer.Store(owner)
	c.started.Store(int64(c.net.elapsed()))
	c.net.alert()
	w := io.Writer(c.nc)
	if len(buf) <= quickWrite {
		w = c.quickWriter
	}
	_, err := w.Write(buf)
	c.started.Store(0)
	c.writer.Store(nil)
	if err != nil {
		c.fail(err)
		c.mu.Lock()
		err = c.lost(c.err)
		c.mu.Unlock()
	}
	return err
}

// checkStall breaks the connection when a write takes too long.
func (c *conn) checkStall(limit time.Duration) {
	since := c.started.Load()
	if since == 0 {
		return
	}
	c.net.alert()
	took := c.net.elapsed() - time.Duration(since)
	if took > limit {
		c.fail(fmt.Errorf("the peer reads nothing: a write took %s", took.Round(time.Second)))
		return
	}
	if owner := c.writer.Load(); owner != nil && took > time.Second {
		select {
		case <-(*owner).Done():
			c.fail(errors.New("the peer does not read, and the task that writes has to end"))
		default:
		}
	}
}

// fail closes the connection and fails the tasks that still have open channels on it. Later calls do nothing.
func (c *conn) fail(err error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	if errors.Is(err, io.EOF) {
		err = errPeerClosed
	}
	c.err = err
	_ = c.nc.Close() // the error that matters is err
	lost := c.lost(err)
	var owners []Owner
	for _, s := range c.streams {
		if !s.ended {
			owners = append(owners, s.outlet.owner)
		}
	}
	for _, in := range c.inbounds {
		if in.remaining > 0 {
			owners = append(owners, in.gate.owner)
		}
	}
	leaving := c.leaving
	c.mu.Unlock()
	c.reclaim()
	if !leaving && len(owners) > 0 {
		c.net.log.Warn("data connection ended", "peer", c.peer, "cause", err)
	}
	for _, o := range owners {
		o.Fail(lost)
	}
}

// run reads until the connection ends. It is the connection's goroutine.
func (c *conn) run() {
	defer close(c.done)
	err := c.read()
	c.fail(err)
	c.net.forget(c)
	c.mu.Lock()
	sides := c.consumers
	c.consumers = nil
	c.mu.Unlock()
	for _, s := range sides {
		s.exchange.remove(s.consumer)
		c.net.release(s.exchange)
	}
}

func (c *conn) read() error {
	c.reading.Lock()
	defer c.reading.Unlock()
	for {
		gate, err := c.readFrame()
		if err != nil {
			return err
		}
		if gate == nil {
			c.lent.slept = 0
			continue
		}
		if c.lend(gate) {
			c.reading.Unlock()
			<-c.lent.back
			c.reading.Lock()
		}
	}
}

// readFrame reads and handles one frame. If that woke a task, it returns the task's gate.
func (c *conn) readFrame() (woken *Gate, err error) {
	h, f, payload, err := c.frames.next()
	if err != nil {
		return nil, err
	}
	switch h.Kind {
	case frame.Data, frame.Watermark, frame.Idle, frame.Barrier, frame.End, frame.Latency:
		return c.deliver(&h, f, payload)
	case frame.Credit:
		return nil, c.credit(&h)
	case frame.Open:
		return nil, c.opened(&h, payload)
	case frame.Close:
		c.closed(h.Gate)
		return nil, nil
	default:
		return nil, fmt.Errorf("%w: %s after the handshake", frame.ErrKind, h.Kind)
	}
}

// deliver puts a frame into its consumer's gate. It returns the gate if that woke the task.
func (c *conn) deliver(h *frame.Header, f *operator.Frame, payload []byte) (woken *Gate, err error) {
	c.mu.Lock()
	in := c.inbounds[h.Gate]
	if in == nil {
		c.mu.Unlock()
		return nil, nil // The consumer ended while the frame was in flight.
	}
	err = in.check(h)
	if err == nil && h.Kind == frame.End && in.remaining > 0 {
		in.remaining--
	}
	c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	m := operator.Message{Kind: h.Kind, Input: in.input, Channel: in.base + int32(h.Channel), Arg: int64(h.Arg)}
	switch h.Kind {
	case frame.Data:
		if f == nil {
			f = new(operator.Frame)
		}
		f.Header, f.Home = *h, in
		in.gate.count(int64(h.Length))
		m.Data = f
	case frame.Barrier:
		b, err := operator.ParseBarrier(payload)
		if err != nil {
			return nil, fmt.Errorf("channel %d of consumer %d: %w", h.Channel, h.Gate, err)
		}
		m.Arg, m.Data = b.ID, b
	case frame.Latency:
		l, err := operator.ParseLatencyMarker(payload)
		if err != nil {
			return nil, fmt.Errorf("channel %d of consumer %d: %w", h.Channel, h.Gate, err)
		}
		m.Data = l
	default:
	}
	if in.gate.put(m) {
		woken = in.gate
	}
	return woken, nil
}

func (c *conn) credit(h *frame.Header) error {
	c.mu.Lock()
	s := c.streams[streamKey(h.Gate, h.Channel)]
	c.mu.Unlock()
	if s == nil {
		return nil // the producer has ended
	}
	if h.Arg > 2*uint64(s.limit) || s.credits.Add(int32(h.Arg)) > s.limit {
		return fmt.Errorf("channel %d of consumer %d got more credits than the %d there are", h.Channel, h.Gate, s.limit)
	}
	if s.waiting.Swap(false) {
		s.outlet.Wake()
	}
	return nil
}

// drain closes the connection gracefully: it closes the write side and waits up to drainTimeout for the peer to close.
func (c *conn) drain() {
	c.mu.Lock()
	c.leaving = true
	c.mu.Unlock()
	c.reclaim()
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		timer := time.NewTimer(drainTimeout)
		defer timer.Stop()
		select {
		case <-c.done:
		case <-timer.C:
		}
	}
	c.fail(errClosed)
	<-c.done
}

// inbound is the receiving end of the channels that one consumer reads from one worker over one edge.
type inbound struct {
	id        uint32
	conn      *conn // set once, before the first frame
	gate      *Gate
	edge      *Edge
	input     uint8
	base      int32
	channels  int
	credits   int
	remaining int // channels that have not ended; guarded by conn.mu
	closed    bool

	seq    []uint64 // next sequence number by channel; guarded by conn.mu; allocated with the first frame
	flight []int32  // credits by channel that have not been returned; accessed atomically
	// Only the task's goroutine uses the fields below.
	owed    []uint8 // credits to return, by channel
	scratch []byte  // buffer for a credit frame
}

// check rejects a frame that has an unknown channel or a wrong sequence number, or that exceeds the credits.
func (in *inbound) check(h *frame.Header) error {
	if h.Channel >= uint32(in.channels) {
		return fmt.Errorf("channel %d of consumer %d, which has %d", h.Channel, h.Gate, in.channels)
	}
	if in.seq == nil {
		in.seq, in.flight, in.owed = make([]uint64, in.channels), make([]int32, in.channels), make([]uint8, in.channels)
	}
	if h.Seq != in.seq[h.Channel] {
		return fmt.Errorf("channel %d of consumer %d: frame %d where %d was due", h.Channel, h.Gate, h.Seq, in.seq[h.Channel])
	}
	in.seq[h.Channel]++
	if h.Kind != frame.Data {
		return nil
	}
	if h.Arg >= uint64(in.credits) {
		return fmt.Errorf("channel %d of consumer %d: a frame takes more than its %d credits", h.Channel, h.Gate, in.credits)
	}
	most, cost := in.credits+operator.Overdraft(in.credits), int32(h.Arg)+1
	if before := atomic.AddInt32(&in.flight[h.Channel], cost) - cost; before >= int32(most) && h.Flags&frame.Ahead == 0 {
		return fmt.Errorf("channel %d of consumer %d: more than the %d frames that its %d credits allow", h.Channel, h.Gate, most, in.credits)
	}
	return nil
}

// Release implements operator.FrameHome. It returns credits half a window at a time, so that the producer can keep
// sending with the other half.
func (in *inbound) Release(f *operator.Frame, reusable bool) {
	channel := f.Header.Channel
	in.owed[channel] += uint8(f.Header.Arg) + 1
	in.gate.count(-int64(f.Header.Length))
	f.Home = nil
	if !reusable || cap(f.Payload) > maxPooled {
		f.Payload = nil
	}
	in.conn.net.frames.Put(f)
	n := in.owed[channel]
	if int(n) < max(in.credits/2, 1) {
		return
	}
	in.owed[channel] = 0
	atomic.AddInt32(&in.flight[channel], -int32(n))
	h := frame.Header{Kind: frame.Credit, Gate: in.id, Channel: channel, Arg: uint64(n)}
	if in.scratch == nil {
		in.scratch = make([]byte, frame.HeaderSize)
	}
	frame.Seal(in.scratch, &h)
	// The error can be ignored: a failed connection itself fails the tasks that have open channels.
	_, _ = in.conn.send(in.scratch, &in.gate.owner, false)
}

// close unregisters the consumer from the connection and sends the peer a Close frame.
func (in *inbound) close() {
	n := in.gate.net
	n.mu.Lock()
	in.closed = true
	c := in.conn
	n.mu.Unlock()
	if c == nil {
		return
	}
	c.mu.Lock()
	delete(c.inbounds, in.id)
	tell := c.err == nil
	c.mu.Unlock()
	c.reclaim()
	if tell {
		var buf [frame.HeaderSize]byte
		frame.Seal(buf[:], &frame.Header{Kind: frame.Close, Gate: in.id})
		_, _ = c.send(buf[:], &in.gate.owner, false) // A failed connection has already notified its tasks.
	}
}

// stream is the producer's end of one channel to another worker; see operator.Stream.
type stream struct {
	conn    *conn
	outlet  *Outlet
	gate    uint32
	channel uint32
	limit   int32
	seq     uint64
	ended   bool // End was sent, so a lost connection no longer fails the producer; guarded by conn.mu
	credits atomic.Int32
	waiting atomic.Bool
}

func streamKey(gate, channel uint32) uint64 { return uint64(gate)<<32 | uint64(channel) }

// stream returns the producer's end of a channel, and creates it on first use.
func (c *conn) stream(o *Outlet, to *consumer, channel uint32) (*stream, error) {
	defer c.reclaim() // The connection's goroutine must read the credits for this stream.
	s := &stream{conn: c, outlet: o, gate: to.id, channel: channel, limit: int32(to.credits)}
	s.credits.Store(s.limit)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.lost(c.err)
	}
	key := streamKey(s.gate, s.channel)
	if old := c.streams[key]; old != nil {
		if old.outlet != o {
			return nil, fmt.Errorf("channel %d of consumer %d has a producer", channel, to.id)
		}
		return old, nil
	}
	c.streams[key] = s
	o.streams = append(o.streams, s)
	return s, nil
}

func (c *conn) forget(s *stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.streams, streamKey(s.gate, s.channel))
}

// Acquire implements operator.Stream. The credit count is negative while the overdraft is in use.
func (s *stream) Acquire() (over bool) {
	least := int32(-operator.Overdraft(int(s.limit)))
	for {
		if s.credits.Load() > least {
			return s.credits.Add(-1) < 0
		}
		s.waiting.Store(true)
		if s.credits.Load() > least {
			continue
		}
		s.outlet.Wait()
	}
}

// Overdrawn implements operator.Stream.
func (s *stream) Overdrawn() bool {
	if s.credits.Load() >= 0 {
		return false
	}
	s.waiting.Store(true)
	return s.credits.Load() < 0
}

// Left implements operator.Stream.
func (s *stream) Left() int { return int(s.credits.Load()) }

// Send implements operator.Stream.
func (s *stream) Send(buf []byte, h *frame.Header) {
	h.Gate, h.Channel, h.Seq = s.gate, s.channel, s.seq
	s.seq++
	if h.Kind == frame.Data {
		further := int32(h.Arg)
		if h.Flags&frame.Ahead != 0 {
			further++ // The writer has left out Acquire.
		}
		s.credits.Add(-further)
	}
	late := s.ended // Only barriers follow End. The consumer may be gone by then, so errors are ignored.
	if h.Kind == frame.End {
		s.conn.mu.Lock()
		s.ended = true
		s.conn.mu.Unlock()
	}
	frame.Seal(buf, h)
	held, err := s.conn.send(buf, &s.outlet.owner, true)
	if err != nil && !late {
		s.outlet.owner.Unwind(err)
	}
	if held {
		if !slices.Contains(s.outlet.held, s.conn) {
			s.outlet.held = append(s.outlet.held, s.conn)
		}
	}
}
