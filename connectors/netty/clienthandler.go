package netty

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/rawio"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// NettyClientHandler is one connection to a sink subtask. One goroutine reads frames into the inbox, and another writes
// credits and acknowledgements.
type NettyClientHandler struct {
	in             *inbox
	conn           net.Conn
	peer           subscription.Conn
	frames         atomic.Int64 // number of frames received
	resting        atomic.Bool  // see pulse.go
	credit         credit
	wantCheckpoint atomic.Bool   // set to request a checkpoint from the publisher
	wantEpochs     atomic.Uint64 // whose demands for epochs are to be passed on
	question       atomic.Uint64 // raised to ask where the streams end
	answer         atomic.Pointer[epoch.Announcement]
	wake           chan struct{} // capacity 1; wakes writeLoop
	codecs         []any         // one codec.Reader per stream; only the task accesses them

	mu   sync.Mutex
	acks []topicwire.Shares
	held *topicwire.Holding
}

// handlerOf returns the handler of a connection that the protocol refers to.
func handlerOf(c *subscription.Conn) *NettyClientHandler { return c.Handler.(*NettyClientHandler) }

// connect reads from a publisher until the connection ends. connected reports whether the handshake succeeded.
func connect(ctx context.Context, in *inbox, to *RegisterRecord) (connected bool, err error) {
	dial, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	in.mu.Lock()
	secret := in.secret
	in.mu.Unlock()
	conn, err := in.dial(dial, to.address(), secret)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	h := &NettyClientHandler{in: in, conn: conn, wake: make(chan struct{}, 1)}
	h.credit.open(in.account, to.Parallelism)
	defer h.credit.close()
	raw, _ := rawio.Of(conn)
	r := bufio.NewReaderSize(raw, int(min(h.credit.window.Load(), 64<<10)))
	if err := h.handshake(r, to); err != nil {
		return false, err
	}
	in.setReachable(to.Subtask, true)
	in.countConnection(1)
	defer in.countConnection(-1)
	defer in.withGate(func(g *subscription.Gate) { g.Closed(&h.peer) })
	var writer sync.WaitGroup
	done := make(chan struct{})
	var writeErr error
	writer.Go(func() { // runs until done is closed or a write fails
		if writeErr = h.writeLoop(done); writeErr != nil {
			_ = conn.Close() // makes readLoop return
		}
	})
	err = h.readLoop(r)
	close(done)
	_ = conn.Close() // unblocks a pending write
	writer.Wait()
	if errors.Is(writeErr, errHeartbeatTimeout) {
		err = writeErr
	}
	return true, err
}

// handshake sends the hello with the received positions, and reads the welcome.
func (h *NettyClientHandler) handshake(r *bufio.Reader, to *RegisterRecord) error {
	if err := h.conn.SetDeadline(time.Now().Add(heartbeatTimeout)); err != nil {
		return err
	}
	hello := h.in.helloFor(to)
	hello.Window, hello.Rests = h.credit.window.Load(), true
	out, err := appendJSON(frame.AppendPreface(nil, []byte(greeting)), frame.Open, &hello)
	if err != nil {
		return err
	}
	if _, err := h.conn.Write(out); err != nil {
		return err
	}
	h.peer = subscription.Conn{Job: to.Job, Handler: h}
	if err := readFirst(r, frame.Answer, "answer", &h.peer.Welcome); err != nil {
		return err
	}
	if h.peer.Refused != "" {
		return &refusedError{h.peer.Refused, h.peer.Reason}
	}
	h.credit.window.Store(cmp.Or(h.peer.Window, window))
	h.in.connected(&h.peer)
	h.narrowLane()
	return h.conn.SetDeadline(time.Time{})
}

// narrowLane tells the gate how much may wait on this connection before its publisher runs out of credit.
func (h *NettyClientHandler) narrowLane() {
	h.in.withGate(func(g *subscription.Gate) { g.Narrow(&h.peer, int(h.credit.window.Load()/2)) })
}

// readLoop passes incoming frames to the inbox.
func (h *NettyClientHandler) readLoop(r io.Reader) error {
	var head [frame.HeaderSize]byte
	room := func(f *frame.Header) []byte {
		if f.Kind != frame.Data {
			return make([]byte, f.Length)
		}
		return h.in.spare.get(int(f.Length))
	}
	for {
		limit := h.in.account.MaxRecord()
		f, payload, err := frame.Read(r, &head, int(min(limit+segment, maxFrame)), room)
		if errors.Is(err, frame.ErrTooLong) && f.Kind == frame.Data && f.Length <= maxFrame {
			h.in.fail(stream.Permanent(fmt.Errorf("read record %d of topic %q: %w", f.Seq+uint64(f.Records)-1,
				h.in.hello.Topic, memory.RecordTooLarge(int64(f.Length), limit))))
		}
		if err != nil {
			return err
		}
		h.frames.Add(1) // This precedes the end of a rest, which shortens writeLoop's patience.
		if rests := f.Kind == frame.Credit; rests || h.resting.Load() {
			h.resting.Store(rests)
			h.signal()
		}
		switch f.Kind {
		case frame.Credit:
		case frame.Data, frame.Watermark, frame.Idle, frame.End, frame.Line:
			if f.Kind != frame.Line {
				h.credit.unreturned.Add(int64(f.Length) + frame.HeaderSize)
			}
			if err := h.in.frame(f, payload, h); err != nil {
				return err
			}
		case frame.Barrier:
			if err := h.in.announced(&h.peer, payload); err != nil {
				return err
			}
		case frame.Latency:
			m, err := operator.ParseLatencyMarker(payload)
			if err != nil {
				return err
			}
			h.in.marker(m)
		case frame.Close:
			return errGoodbye
		default:
			return fmt.Errorf("unexpected frame %s", f.Kind)
		}
	}
}

// consumed returns the credit for a frame that the task has read or discarded.
func (h *NettyClientHandler) consumed(f *frame.Header) {
	if f.Kind == frame.Line {
		return
	}
	if h.credit.read.Add(int64(f.Length) + frame.HeaderSize); h.credit.isDue() {
		h.signal()
	}
}

// acknowledge tells the publisher that records up to these positions are no longer needed. Only the task calls it.
func (h *NettyClientHandler) acknowledge(all []topicwire.Shares) {
	h.mu.Lock()
	h.acks = all // acknowledgements are cumulative
	h.mu.Unlock()
	h.signal()
}

// hold sends the positions of a checkpoint that is complete but not yet final. Only the task calls it.
func (h *NettyClientHandler) hold(in *topicwire.Holding) {
	h.mu.Lock()
	h.held = in
	h.mu.Unlock()
	h.signal()
}

func (h *NettyClientHandler) signal() {
	select {
	case h.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

// errHeartbeatTimeout ends a connection on which nothing has arrived for too long.
var errHeartbeatTimeout = fmt.Errorf("the publisher has not said anything for %s", heartbeatTimeout)

// writeLoop sends credits, acknowledgements and heartbeats until done is closed. It also detects missing heartbeats of
// the publisher, because setting a read deadline for each frame would cost more than reading the frame.
func (h *NettyClientHandler) writeLoop(done <-chan struct{}) error {
	tick := time.NewTimer(heartbeatInterval)
	defer tick.Stop()
	var buf []byte
	var asked uint64
	var settled bool
	heartbeat := frame.Append(nil, frame.Header{Kind: frame.Credit}, nil)
	frames, at := h.frames.Load(), time.Now()
	for sentGoodbye := false; ; {
		if sentGoodbye || !h.in.finished() {
			select {
			case <-done:
				return nil
			case <-h.wake:
			case <-tick.C:
			}
		}
		limit := patience(h.resting.Load())
		if now := h.frames.Load(); now != frames {
			frames, at = now, time.Now()
		} else if time.Since(at) >= limit {
			return errHeartbeatTimeout
		}
		wantCheckpoint := h.wantCheckpoint.Swap(false)
		h.mu.Lock()
		acks, held := h.acks, h.held
		h.acks, h.held = nil, nil
		h.mu.Unlock()
		buf = h.credit.appendGrant(buf[:0])
		if h.narrowLane(); h.credit.isDue() { // The task may have compared what it read with the earlier window.
			h.signal()
		}
		var err error
		if acks != nil {
			if buf, err = appendJSON(buf, frame.Acknowledge, acks); err != nil {
				return err
			}
		}
		if held != nil {
			if buf, err = appendJSON(buf, frame.Hold, held); err != nil {
				return err
			}
		}
		if wantCheckpoint { // sent after the Hold, so that the requested checkpoint can use it
			buf = frame.Append(buf, frame.Header{Kind: frame.Credit, Seq: checkpointSoon}, nil)
		}
		demands := h.wantEpochs.Swap(0)
		if demands != 0 {
			buf = frame.Append(buf, frame.Header{Kind: frame.Credit, Seq: epochsSoon, Epoch: demands}, nil)
		}
		if !settled && h.in.settled.Load() {
			buf, settled = frame.Append(buf, frame.Header{Kind: frame.Credit, Seq: hasSettled}, nil), true
		}
		if question := h.question.Load(); question != asked {
			buf, asked = frame.Append(buf, frame.Header{Kind: frame.Credit, Seq: endsSoon, Epoch: question}, nil), question
		}
		if !sentGoodbye && h.in.finished() {
			sentGoodbye = true
			buf = frame.Append(buf, frame.Header{Kind: frame.Close}, nil)
		}
		if h.resting.Load() && !bytes.Equal(buf, heartbeat) {
			h.resting.Store(false)
			at = time.Now()
		}
		if tick.Reset(heartbeatInterval); h.resting.Load() {
			tick.Reset(patience(true) - time.Since(at))
		}
		if err := h.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
			return err
		}
		if _, err := h.conn.Write(buf); err != nil {
			return err
		}
	}
}
