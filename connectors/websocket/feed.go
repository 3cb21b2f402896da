package websocket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/shared/httpretry"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	// The dead letter of a message above maxMessage has its first excerptBytes.
	maxMessage, excerptBytes = 16 << 20, 1 << 10
	// maxRejections is how many new connections in a row the server may close with a code that blames the client. One
	// proves nothing, because servers also drop a slow reader so.
	maxRejections = 5

	closeWithin = time.Second
	pingEvery   = 20 * time.Second
	pongWithin  = time.Minute
	ioTimeout   = 10 * time.Second
)

// feed receives messages on a goroutine of its own, and hands them to the task.
type feed struct {
	*config
	task      *stream.RuntimeContext
	messages  chan []byte // has room for a batch, as far as the account allows
	account   *memory.Account
	connected atomic.Bool
	failure   error // belongs to the task

	stop    context.CancelFunc
	running sync.WaitGroup
}

func startFeed(c *config, task *stream.RuntimeContext) *feed {
	ctx, stop := context.WithCancel(task.Context())
	f := &feed{config: c, task: task, messages: make(chan []byte, 256), stop: stop}
	f.account = memory.Open(ctx, "messages of a WebSocket")
	_, restored := task.RestoredCheckpoint()
	if restored || task.Attempt() > 0 {
		f.reportGap(errors.New("the job has restarted"))
	}
	f.running.Go(func() { // It ends with Close.
		err := operators.Catch(func() error { return f.run(ctx) })
		task.Run(func() { f.failure = err })
	})
	return f
}

func (f *feed) next() ([]byte, stream.Status, error) {
	select {
	case message := <-f.messages:
		f.account.Add(-int64(len(message)))
		return message, stream.Record, nil
	default:
	}
	if f.connected.Load() {
		return nil, stream.Idle, nil
	}
	return nil, stream.Waiting, f.failure
}

// Close implements stream.Reader.
func (f *feed) Close() error {
	f.stop()
	f.running.Wait()
	f.account.Close()
	return nil
}

func (f *feed) wake() { f.task.Run(func() {}) }

func (f *feed) reportGap(cause error) {
	f.task.Run(func() { f.task.ReportMissing(0, fmt.Errorf("the feed of %s was interrupted: %w", f.host, cause)) })
}

// run connects again and again, until ctx ends or the server refuses.
func (f *feed) run(ctx context.Context) error {
	backoff := retry.NewBackoff(100*time.Millisecond, 30*time.Second).WithJitter()
	for rejections := 0; ctx.Err() == nil; _ = backoff.Wait(ctx) {
		conn, response, err := f.dial(ctx) //nolint:bodyclose // The library has read it.
		if err != nil {
			if err := f.awaitRetry(ctx, response, err); err != nil {
				return err
			}
			continue
		}
		began := time.Now()
		if err = f.receive(ctx, conn); ctx.Err() == nil {
			f.reportGap(err)
		}
		rejections++
		switch {
		case time.Since(began) > ioTimeout:
			backoff.Reset()
			rejections = 0
		case !blamesClient(err):
			rejections = 0
		case rejections == maxRejections:
			return fmt.Errorf("%s has closed %d connections in a row: %w: check the credentials, and the messages of "+
				"Subscribe and Heartbeat", f.host, rejections, err)
		}
	}
	return nil
}

func blamesClient(err error) bool {
	return websocket.IsCloseError(err, websocket.CloseProtocolError, websocket.CloseUnsupportedData,
		websocket.CloseInvalidFramePayloadData, websocket.ClosePolicyViolation, websocket.CloseMessageTooBig)
}

// dial ends with ctx also while it waits for the server's answer, which the library alone does not.
func (f *feed) dial(ctx context.Context) (*websocket.Conn, *http.Response, error) {
	keep := func() bool { return true }
	defer func() { keep() }()
	dialer := websocket.Dialer{Proxy: http.ProxyFromEnvironment, TLSClientConfig: f.tls, HandshakeTimeout: ioTimeout}
	dialer.NetDialContext = func(dialing context.Context, network, address string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(dialing, network, address)
		if err == nil {
			keep = context.AfterFunc(ctx, func() { _ = socket.Close() })
		}
		return socket, err
	}
	return dialer.DialContext(ctx, f.url, f.header)
}

// awaitRetry sits out the Retry-After of a failed handshake, or returns why it is not worth another try.
func (f *feed) awaitRetry(ctx context.Context, response *http.Response, err error) error {
	var pause time.Duration
	if response != nil {
		err = fmt.Errorf("%s has answered the handshake of the WebSocket with %s", f.host, response.Status)
		pause = httpretry.Pause(response.Header)
	}
	switch {
	case httpretry.Untrusted(err):
		return stream.Refused(fmt.Errorf("connect to %s: %w: check the address, or set websocket.TLS", f.host, err))
	case response == nil || httpretry.Temporary(response):
		if ctx.Err() == nil {
			f.task.Log().Warn("cannot connect to the WebSocket, and tries again", "host", f.host, "cause", err)
		}
		_ = retry.Sleep(ctx, pause) // The caller ends with ctx.
		return nil
	case httpretry.Denied(response.StatusCode):
		return stream.Refused(err)
	}
	return err
}

// receive serves one connection, and returns why it has ended.
func (f *feed) receive(ctx context.Context, conn *websocket.Conn) error {
	open, end := context.WithCancelCause(ctx)
	defer end(nil)
	f.running.Go(func() {
		<-open.Done()
		farewell := websocket.FormatCloseMessage(websocket.CloseGoingAway, "")
		_ = conn.WriteControl(websocket.CloseMessage, farewell, time.Now().Add(closeWithin)) // The server may be gone.
		_ = conn.Close()
	})
	f.running.Go(func() { // This runs beside the reads, because a server may answer each message before the next.
		if err := f.sendSubscription(conn); err != nil {
			_ = retry.Sleep(open, closeWithin) // The server's own reason may still arrive.
			end(fmt.Errorf("send the subscription: %w", err))
		}
		f.keepAlive(open, conn)
	})
	f.connected.Store(true)
	defer f.connected.Store(false)
	end(f.read(ctx, conn))
	return context.Cause(open)
}

func (f *feed) read(ctx context.Context, conn *websocket.Conn) error {
	patience := f.silence
	extend := func(string) error { return conn.SetReadDeadline(time.Now().Add(patience)) }
	if patience == 0 {
		patience = pongWithin
		conn.SetPongHandler(extend)
	}
	for {
		f.wake()
		if err := errors.Join(f.account.Wait(ctx), extend("")); err != nil {
			return err
		}
		message, err := f.readMessage(conn)
		if err != nil {
			return err
		}
		f.account.Add(int64(len(message)))
		select {
		case f.messages <- message:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// readMessage returns the next message that is not ignored, cut off one byte above maxMessage. The library discards the
// rest, whereas its own limit would end the connection.
func (f *feed) readMessage(conn *websocket.Conn) ([]byte, error) {
	for {
		_, body, err := conn.NextReader()
		if err != nil {
			return nil, err
		}
		message, err := io.ReadAll(io.LimitReader(body, maxMessage+1))
		if err != nil || len(message) > maxMessage || f.ignore == nil || !f.ignore(message) {
			return message, err
		}
	}
}

func (f *feed) sendSubscription(conn *websocket.Conn) error {
	for _, message := range f.subscribe {
		_ = conn.SetWriteDeadline(time.Now().Add(ioTimeout)) // It only notes the time.
		if err := conn.WriteMessage(websocket.TextMessage, []byte(message)); err != nil {
			return err
		}
	}
	return conn.SetWriteDeadline(time.Time{})
}

// keepAlive leaves a broken connection to the reader, which first takes the messages that have arrived.
func (f *feed) keepAlive(ctx context.Context, conn *websocket.Conn) {
	var err error
	for pings, heartbeats := time.Tick(pingEvery), time.Tick(f.every); err == nil; {
		select {
		case <-pings:
			err = conn.WriteMessage(websocket.PingMessage, nil)
		case <-heartbeats:
			err = conn.WriteMessage(websocket.TextMessage, []byte(*f.heartbeat))
		case <-ctx.Done():
			return
		}
	}
}
