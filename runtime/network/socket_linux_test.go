package network

import (
	"errors"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/sockopt"
)

// A consumer's worker redials while the producer's worker starts. Its abandoned connections sit in the listen queue
// ahead of the live one, and must not replace it.
func TestAbandonedConnectionsDoNotReplaceTheLiveOne(t *testing.T) {
	for range 30 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		// "1" is the smaller address, so its connections win.
		greeting := hello{testJob, core.NewToken(), "1", l.Addr().String(), []byte("secret")}
		dial := func() net.Conn {
			nc, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := nc.Write(frame.AppendPreface(nil, greeting.encode())); err != nil {
				t.Fatal(err)
			}
			return nc
		}
		for range 3 {
			_ = dial().Close()
		}
		alive := dial()
		n := New(Config{Job: testJob, Secret: greeting.secret, Address: l.Addr().String(), Listener: l, HandshakeTimeout: time.Minute})
		if _, err := frame.ReadPreface(alive); err != nil {
			t.Fatal(err)
		}
		if h, _ := readFrame(t, alive); h.Arg != welcome {
			t.Errorf("answer %+v to the living connection", h)
		}
		// All connections have been accepted in order. Filling the semaphore waits for their handshakes to finish.
		for range cap(n.handshakes) {
			n.handshakes <- struct{}{}
		}
		n.mu.Lock()
		c := n.peers["1"].conn
		n.mu.Unlock()
		if c == nil || c.nc.RemoteAddr().String() != alive.LocalAddr().String() {
			t.Error("a connection that was given up has replaced the living one")
		}
		_ = alive.Close()
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}
}

// deafen makes the kernel drop every packet for one socket, which looks like a cut cable to its peer.
func deafen(t *testing.T, nc net.Conn) {
	t.Helper()
	sockopt.Control(nc, func(fd int) {
		dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll); err != nil {
			t.Fatal(err)
		}
	})
}

// A producer without credits sends nothing, so the idle connection stands for backpressure too.
func TestBrokenLinkIsNoticed(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"idle", "sending"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			n := newWorker(t, func(c *Config) { c.LinkTimeout, c.StallTimeout = time.Second, time.Hour })
			nc, owner := rawConsumer(t, n, 3), newFakeTask()
			o, err := send(n, owner, attempt(upstream, 0, 0), "x")
			if err != nil {
				t.Fatal(err)
			}
			defer o.Close()
			c := o.streams[0].conn
			for pending := true; pending; runtime.Gosched() {
				_, pending = sockopt.Unanswered(c.nc)
			}
			deafen(t, nc)
			if state == "sending" {
				_, _ = c.send([]byte("lost"), nil, false) // The owner gets any error.
			}
			if err := owner.failure(t); !errors.As(err, new(*LinkError)) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// The kernel of a paused worker keeps answering, although its window is closed.
func TestPeerThatReadsNothingIsNoBrokenLink(t *testing.T) {
	t.Parallel()
	n := newWorker(t, func(c *Config) { c.LinkTimeout, c.StallTimeout = time.Second, 5*time.Second })
	defer rawConsumer(t, n, 3).Close()
	_, err := send(n, newFakeTask(), attempt(upstream, 0, 0), strings.Repeat("x", 32<<20))
	if err == nil || !strings.Contains(err.Error(), "reads nothing") {
		t.Errorf("got %v", err)
	}
}
