package network

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/rawio"
)

// A connection can lend its read side to the consuming task. At low rates, each hand-over from the connection's
// goroutine makes Go wake a second thread for nothing, which is half the cost of a record. So the task reads directly
// if it has no outputs, its gate is the connection's only consumer, no outgoing channel needs credits, and it was
// asleep for each recent frame. The goroutine reclaims the read side when one of these conditions ends, or when the
// task keeps finding data ready, since two goroutines are then faster.
//
// While the task is busy, the connection is not read. Pending frames are either for that task or can wait until it is
// idle: the end of the connection, and open requests of the peer's consumers. A task with outputs could deadlock here,
// by waiting for a task that waits for such a consumer. The read side is also reclaimed from a task that stays busy for
// long, so that an unaligned barrier can overtake its backlog.

const (
	lendAfter    = 16 // consecutive frames that found the task asleep
	reclaimAfter = 16 // consecutive reads that did not block
)

// lending tracks whether a task or the connection's goroutine reads the connection.
type lending struct {
	to    atomic.Pointer[Gate] // nil: the connection's goroutine reads
	back  chan struct{}        // tells the goroutine to resume reading; one slot suffices, since loans do not overlap
	slept int                  // consecutive frames that woke the task; used by the goroutine
	eager int                  // consecutive reads that did not block; used by the task
	reads atomic.Uint64        // number of reads made by tasks
	seen  uint64               // value of reads at the last check by Network.watch
}

// lend hands the read side to g's task if the conditions above hold. The connection's goroutine calls it.
func (c *conn) lend(g *Gate) bool {
	if c.lent.slept++; c.lent.slept < lendAfter || c.frames.raw == nil {
		return false
	}
	c.lent.slept = 0
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.leaving || len(c.inbounds) != 1 || len(c.streams) > 0 || len(c.consumers) > 0 {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || !g.final || g.clocked || len(g.remote) != 1 || len(g.local) > 0 || g.remote[0].conn != c {
		return false
	}
	g.conn = c
	c.lent.eager = 0
	c.lent.to.Store(g)
	c.net.alert()
	if asleep := g.asleep; asleep != nil { // The task is asleep again. Wake it so that it starts reading.
		g.asleep = nil
		asleep.interrupt()
	}
	return true
}

// reclaim returns the read side to the connection's goroutine. It is safe from any goroutine.
func (c *conn) reclaim() {
	g := c.lent.to.Swap(nil)
	if g == nil {
		return
	}
	g.mu.Lock()
	g.conn = nil
	asleep := g.asleep == sleeper(c.frames)
	if asleep {
		g.asleep = nil
	}
	g.mu.Unlock()
	if asleep {
		c.frames.interrupt()
	}
	c.lent.back <- struct{}{}
}

// reclaimFromBusy reclaims the read side from a task that has not read since the last call and is not blocked in a
// read.
func (c *conn) reclaimFromBusy() {
	g := c.lent.to.Load()
	if g == nil {
		return
	}
	reads := c.lent.reads.Load()
	if reads != c.lent.seen {
		c.lent.seen = reads
		c.net.alert()
		return
	}
	g.mu.Lock()
	idle := g.asleep == sleeper(c.frames)
	g.mu.Unlock()
	if !idle {
		c.reclaim()
	}
}

// readFor waits for frames and handles them, unless it is interrupted first. g's task calls it after setting g.asleep
// to the connection's splitter.
func (c *conn) readFor(g *Gate) {
	defer c.net.alert() // The task may stay busy.
	if !c.reading.TryLock() {
		// The connection's goroutine has not released the lock yet, or has already reclaimed it and may hold it for
		// long. The task must not block here, where nothing could wake it.
		g.mu.Lock()
		g.asleep = nil
		g.mu.Unlock()
		return
	}
	defer c.reading.Unlock()
	if c.lent.to.Load() != g {
		return
	}
	c.lent.reads.Add(1)
	waited, err := c.frames.await()
	g.mu.Lock()
	g.asleep = nil
	g.mu.Unlock()
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return
	case errors.As(err, new(*os.SyscallError)):
		c.fail(err) // The system reports it only once.
		return
	case err != nil:
		c.reclaim() // The goroutine will hit the same error, or can read a frame that exceeds the buffer.
		return
	case waited:
		c.lent.eager = 0
	default:
		c.lent.eager++
	}
	for c.frames.whole() {
		if _, err := c.readFrame(); err != nil {
			c.fail(err)
			return
		}
	}
	if c.lent.eager >= reclaimAfter {
		c.reclaim()
	}
}

// splitter splits a connection's input into frames. Its user must hold conn.reading, except to call interrupt.
type splitter struct {
	nc            net.Conn
	raw           *rawio.IO // nil if reads cannot be interrupted
	r             *bufio.Reader
	head          [frame.HeaderSize]byte
	pool          *sync.Pool
	f             *operator.Frame // the data frame that is being read
	alloc         func(h *frame.Header) []byte
	interruptible bool // an interrupt may end the read, since await consumes no bytes
}

func newSplitter(nc net.Conn, r io.Reader, pool *sync.Pool) *splitter {
	s := &splitter{nc: nc, pool: pool}
	s.raw, _ = r.(*rawio.IO)
	if s.raw != nil {
		r = s
	}
	s.r = bufio.NewReaderSize(r, readBuffer)
	s.alloc = s.allocPayload
	return s
}

// Read implements io.Reader for the buffer.
func (s *splitter) Read(p []byte) (int, error) {
	for {
		n, err := s.raw.Read(p)
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		_ = s.nc.SetReadDeadline(time.Time{}) // If the connection is closed, the next read reports it.
		if s.interruptible {
			return 0, err
		}
	}
}

// interrupt implements sleeper.
func (s *splitter) interrupt() {
	// A deadline in the past ends the read.
	_ = s.nc.SetReadDeadline(time.Unix(1, 0))
}

// errLarge is returned by await for a frame that does not fit into the read buffer.
var errLarge = errors.New("frame is larger than the buffer")

// await blocks until a complete frame is buffered, and reports whether it had to wait. If it is interrupted, a partial
// frame stays in the buffer.
func (s *splitter) await() (waited bool, err error) {
	if s.whole() {
		return false, nil
	}
	s.interruptible = true
	defer func() { s.interruptible = false }()
	if _, err := s.r.Peek(frame.HeaderSize); err != nil {
		return true, err
	}
	size := s.size()
	if size > readBuffer {
		return true, errLarge
	}
	_, err = s.r.Peek(size)
	return s.raw.Waited(), err
}

// size returns the size of the frame whose header is in the buffer.
func (s *splitter) size() int {
	b, _ := s.r.Peek(4) // This cannot fail, since the header is buffered.
	return frame.HeaderSize + int(binary.LittleEndian.Uint32(b))
}

// whole reports whether a complete frame is buffered.
func (s *splitter) whole() bool {
	return s.r.Buffered() >= frame.HeaderSize && s.r.Buffered() >= s.size()
}

func (s *splitter) next() (h frame.Header, f *operator.Frame, payload []byte, err error) {
	s.f = nil
	h, payload, err = frame.Read(s.r, &s.head, operator.MaxFrame, s.alloc)
	return h, s.f, payload, err
}

// allocPayload returns a buffer for a frame's payload. Buffers for data frames come from the pool.
func (s *splitter) allocPayload(h *frame.Header) []byte {
	if h.Kind != frame.Data {
		return make([]byte, h.Length)
	}
	f := s.pool.Get().(*operator.Frame)
	if cap(f.Payload) < int(h.Length) {
		f.Payload = make([]byte, h.Length)
	}
	f.Payload = f.Payload[:h.Length]
	s.f = f
	return f.Payload
}
