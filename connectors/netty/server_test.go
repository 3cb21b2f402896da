package netty

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// eventTimeout is how long tests wait for an expected event.
const eventTimeout = 5 * time.Minute

// rig is a NettyServer without a task. Its records are consecutive numbers, starting at 1.
type rig struct {
	t *testing.T
	*NettyServer
	woken chan struct{}
	next  uint64
}

func newRig(t *testing.T, change func(*serverConfig)) *rig {
	t.Helper()
	return newRigIn(context.Background(), t, change)
}

// newRigIn returns a rig that draws on the budget of a context.
func newRigIn(ctx context.Context, t *testing.T, change func(*serverConfig)) *rig {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, woken: make(chan struct{}, 1)}
	cfg := serverConfig{
		topic: "numbers", job: core.NewJobID(), parallelism: 1, generation: 1, groups: 4, delivery: ExactlyOnce, schema: []byte("{}"), listener: l,
		log: slog.New(slog.DiscardHandler), memory: 1 << 20, disk: 1 << 30, dir: t.TempDir(), timeout: time.Hour, onSlow: Block, metrics: operator.Unmeasured{},
		wake: func() {
			select {
			case r.woken <- struct{}{}:
			default:
			}
		},
	}
	if change != nil {
		change(&cfg)
	}
	j := newJournal(topicwire.StreamID{})
	j.begin(cfg.generation)
	r.NettyServer = newServer(ctx, cfg, []*journal{j}, nil)
	t.Cleanup(r.close)
	return r
}

// record returns the server's registry entry.
func (r *rig) record() *RegisterRecord {
	return &RegisterRecord{Job: r.cfg.job, Host: "127.0.0.1", Port: r.cfg.listener.Addr().(*net.TCPAddr).Port}
}

// write appends n records, in entries of 100.
func (r *rig) write(n int) {
	for range n / 100 {
		wire := make([]byte, frame.HeaderSize)
		for range 100 {
			r.next++
			wire = binary.LittleEndian.AppendUint64(wire, r.next)
		}
		r.append(entry{count: 100, at: time.Now().UnixMilli(), group: int32(r.next / 100 % 4), wire: wire}, frame.Header{Kind: frame.Data, Records: 100})
		r.push()
	}
}

// until waits for a condition, which it evaluates under the server's lock.
func (r *rig) until(what string, ok func() bool) {
	r.t.Helper()
	late := time.After(eventTimeout)
	for {
		r.mu.Lock()
		is := ok()
		r.mu.Unlock()
		if is {
			return
		}
		select {
		case <-late:
			r.t.Fatalf("never came: %s", what)
		case <-r.woken:
		case <-time.After(time.Millisecond):
		}
	}
}

// client is an inbox with its connection and the records read from it.
type client struct {
	*inbox
	woken chan struct{}
	got   []uint64
	stop  context.CancelFunc
	ended sync.WaitGroup
	err   error // the error that ended the connection
}

func (r *rig) subscribe(name string, change func(*hello)) *client {
	c := r.client(name, change)
	c.connect(r)
	return c
}

// client returns a client that is not connected yet.
func (r *rig) client(name string, change func(*hello)) *client {
	c := &client{woken: make(chan struct{}, 1)}
	c.inbox = &inbox{
		hello:    hello{Topic: "numbers", Name: name, Job: core.NewJobID(), Parallelism: 1, Delivery: AtLeastOnce},
		log:      slog.New(slog.DiscardHandler),
		wakeTask: func() { c.woken <- struct{}{} },
		settle:   func(int64) {},
		account:  memory.Open(r.t.Context(), "records"),
		dial: func(ctx context.Context, address string, _ []byte) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	}
	if change != nil {
		change(&c.hello)
	}
	c.receiver = newReceiver(r.t, &c.hello)
	return c
}

func newReceiver(t testing.TB, h *hello) *subscription.Receiver {
	_, receiver, err := subscription.New(h.protocol(), subscription.Restored{})
	if err != nil {
		t.Fatal(err)
	}
	return receiver
}

// connect opens a connection to the rig, closing the previous one first.
func (c *client) connect(r *rig) {
	if c.stop != nil {
		c.leave()
	}
	ctx, stop := context.WithCancel(context.Background())
	c.stop = stop
	to := r.record()
	c.ended.Go(func() { c.err = connectWithRetry(ctx, c.inbox, to) })
	r.t.Cleanup(c.leave)
}

// connectWithRetry retries failed handshakes, which can time out on an overloaded machine.
func connectWithRetry(ctx context.Context, in *inbox, to *RegisterRecord) error {
	for {
		connected, err := connect(ctx, in, to)
		if _, refused := errors.AsType[*refusedError](err); connected || refused || ctx.Err() != nil {
			return err
		}
	}
}

func (c *client) leave() {
	c.stop()
	c.ended.Wait()
}

// read takes records until there are n, and acknowledges them if asked.
func (c *client) read(t *testing.T, n int, acknowledge bool) {
	t.Helper()
	late := time.After(eventTimeout)
	for len(c.got) < n {
		items, err := c.take(nil)
		if err != nil {
			t.Fatal(err)
		}
		if len(items) == 0 {
			select {
			case <-c.woken:
			case <-late:
				t.Fatalf("received %d records, want %d", len(c.got), n)
			}
		}
		for _, i := range items {
			if i.Kind != subscription.Frame || i.Head.Kind != frame.Data {
				continue
			}
			for b := i.Payload; len(b) > 0; b = b[8:] {
				c.got = append(c.got, binary.LittleEndian.Uint64(b))
			}
			handlerOf(i.From).consumed(&i.Head)
			if acknowledge {
				handlerOf(i.From).acknowledge([]topicwire.Shares{{ID: topicwire.StreamID{}, Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: i.Head.Seq + uint64(i.Head.Records) - 1}}}})
			}
		}
	}
	for i, v := range c.got {
		if v != c.got[0]+uint64(i) {
			t.Fatalf("record %d is %d, after %d", i, v, c.got[max(i-1, 0)])
		}
	}
}

// Records for a disconnected subscriber are retained in memory and on disk, sent in order, and freed on
// acknowledgement.
func TestDisconnectedSubscriberGetsEverything(t *testing.T) {
	const records = 500_000 // 4 MB, four times what fits into memory
	r := newRig(t, nil)
	c := r.subscribe("slow", nil)
	r.until("the subscriber has come", func() bool { return len(r.handlers) == 1 })
	r.write(1000)
	c.read(t, 1000, false)
	c.leave()
	r.until("the subscriber is away", func() bool { return len(r.handlers) == 0 })
	r.write(records - 1000)
	r.until("the disk has it", func() bool { return !r.spilling && r.memory <= r.cfg.memory && r.disk > 2<<20 })
	if r.full() {
		t.Error("the publisher waits, though there is room on disk")
	}
	c.connect(r)
	c.read(t, records, true)
	r.until("all was dropped", func() bool { return r.memory == 0 && r.disk == 0 })
}

func TestALateFirstSubscriberGivesAWarning(t *testing.T) {
	for _, missed := range []int{0, 100} {
		var log bytes.Buffer
		handler := slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})
		r := newRig(t, func(c *serverConfig) { c.log = slog.New(handler) })
		r.write(missed)
		r.subscribe("late", nil)
		r.until("the subscriber has come", func() bool { return len(r.handlers) == 1 })
		if strings.Contains(log.String(), "netty.WaitFor") != (missed > 0) {
			t.Errorf("after %d records: %q", missed, &log)
		}
	}
}

// A failed spill is retried periodically. Meanwhile the publisher waits or drops the subscriber, and can still close.
func TestFailedSpillIsRetried(t *testing.T) {
	t.Parallel()
	for _, how := range []Slow{Spill, Drop} {
		t.Run(string(how), func(t *testing.T) {
			var log bytes.Buffer
			dir := filepath.Join(t.TempDir(), "missing")
			r := newRig(t, func(c *serverConfig) {
				c.dir, c.memory, c.onSlow, c.log = dir, 64<<10, how, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
			})
			c := r.subscribe("away", nil)
			r.until("the subscriber has come", func() bool { return len(r.handlers) == 1 })
			c.leave()
			r.until("the subscriber is away", func() bool { return len(r.handlers) == 0 })
			r.write(20_000) // 160 KB
			if how == Drop {
				r.until("it was dropped", func() bool { return r.subscribers["away"] == nil && !r.blocked.Load() })
			} else {
				r.until("the publisher waits", func() bool { return r.blocked.Load() && !r.retry.IsZero() })
				if err := os.Mkdir(dir, 0o700); err != nil {
					t.Fatal(err)
				}
				r.until("it goes on when the disk does", func() bool { return !r.blocked.Load() && r.disk > 0 })
			}
			r.close()
			if n := strings.Count(log.String(), "\n"); n != 1 {
				t.Errorf("%d errors were logged, want 1:\n%.1000s", n, log.String())
			}
		})
	}
}

// When the buffer is full, records retained by Keep are dropped first, so a caught-up subscriber is not affected.
func TestKeptHistoryIsDroppedFirst(t *testing.T) {
	for _, how := range []Slow{Block, Drop} {
		t.Run(string(how), func(t *testing.T) {
			r := newRig(t, func(c *serverConfig) { c.onSlow, c.memory, c.disk, c.keepBytes = how, 64<<10, 64<<10, 1<<20 })
			c := r.subscribe("quick", nil)
			r.until("it has come", func() bool { return len(r.handlers) == 1 })
			for range 50 {
				r.write(1000)
				c.read(t, int(r.next), true)
				r.until("the publisher goes on", func() bool { return r.subscribers["quick"].consumed(r.journals[0]) == r.next && !r.blocked.Load() })
			}
		})
	}
}

// gauges records the registered gauges by labels and name.
type gauges struct {
	operator.Unmeasured
	path string
	all  map[string]func() float64
}

func (g gauges) Group(name, value string) operator.MetricGroup {
	return gauges{path: g.path + name + "=" + value + " ", all: g.all}
}
func (g gauges) Gauge(name string, value func() float64) { g.all[g.path+name] = value }
func (g gauges) Remove() {
	maps.DeleteFunc(g.all, func(name string, _ func() float64) bool { return strings.HasPrefix(name, g.path) })
}

// eagerGauges reads each gauge as soon as it is registered, as a concurrent heartbeat might.
type eagerGauges struct {
	operator.Unmeasured
	values map[string]float64
}

func (g eagerGauges) Gauge(name string, value func() float64) { g.values[name] = value() }

// A restored sink computes its buffer size without the lock, so it must do so before it registers its gauges.
func TestMetricsIncludeRestoredEntries(t *testing.T) {
	cfg, told := newRig(t, nil).cfg, eagerGauges{values: map[string]float64{}}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg.listener, cfg.metrics = l, told
	j := newJournal(topicwire.StreamID{})
	j.begin(cfg.generation)
	j.add(entry{count: 1, wire: make([]byte, 900)}, frame.Header{Kind: frame.Data, Records: 1})
	newServer(t.Context(), cfg, []*journal{j}, nil).close()
	if n := told.values["bufferedMemoryBytes"]; n != 900 {
		t.Errorf("it says that it keeps %g bytes, want 900", n)
	}
}

// A sink reports each subscriber's lag and acknowledgements, and removes those metrics with the subscriber.
func TestSubscriberMetrics(t *testing.T) {
	told := gauges{all: map[string]func() float64{}}
	r := newRig(t, func(c *serverConfig) { c.metrics = told })
	c := r.subscribe("billing", nil)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	labels := "subscriber=billing of_job=" + c.hello.Job.String() + " "
	want := func(when string, all map[string]float64) {
		t.Helper()
		for name, v := range all {
			if got := told.all[name](); got != v {
				t.Errorf("%s: %s is %g, want %g", when, name, got, v)
			}
		}
	}
	r.write(1000)
	r.snapshot(7, 0)
	c.read(t, 1000, true)
	r.until("it was acknowledged", func() bool { return r.memory == 0 })
	r.complete(7)
	r.write(500)
	r.snapshot(8, 0)
	c.read(t, 1500, false)
	want("it has read 1500 records", map[string]float64{"epoch": 8, "finalEpoch": 7,
		labels + "connectedSubtasks": 1, labels + "lag": 0, labels + "unacknowledged": 500, labels + "epoch": 7})
	c.leave()
	r.until("it is away", func() bool { return len(r.handlers) == 0 })
	r.write(100)
	want("it is away", map[string]float64{labels + "connectedSubtasks": 0, labels + "lag": 600})
	r.mu.Lock()
	r.dropSubscriber(r.subscribers["billing"], "the test says so")
	r.mu.Unlock()
	for name := range told.all {
		if strings.Contains(name, "subscriber=") {
			t.Errorf("%s is told of a subscriber that was given up", name)
		}
	}
}

// A publisher waits for a disconnected subscriber until it is dismissed. A connected one cannot be dismissed.
func TestDisconnectedSubscriberCanBeDismissed(t *testing.T) {
	r := newRig(t, nil)
	c := r.subscribe("billing", nil)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	r.write(1000)
	c.read(t, 1000, false)
	if known, connected := r.dismiss("billing"); !known || !connected {
		t.Errorf("of one that is connected: known %t, connected %t", known, connected)
	}
	c.leave()
	r.until("it is away", func() bool { return len(r.handlers) == 0 && r.memory > 0 })
	if r.finished() {
		t.Error("the publisher does not wait for it")
	}
	if known, connected := r.dismiss("billing"); !known || connected {
		t.Errorf("of one that is away: known %t, connected %t", known, connected)
	}
	r.until("nothing is kept for it", func() bool { return r.memory == 0 })
	if !r.finished() {
		t.Error("the publisher waits on")
	}
	if known, _ := r.dismiss("billing"); known {
		t.Error("it was forgotten, and is known")
	}
}

// A publisher waits for a connected subscriber that does not read, and resumes when it does.
func TestPublisherWaitsForSlowSubscriber(t *testing.T) {
	r := newRig(t, nil)
	c := r.subscribe("slow", nil)
	r.until("the subscriber has come", func() bool { return len(r.handlers) == 1 })
	for written := 0; !r.full(); written += 1000 {
		r.write(1000)
		if written*8 > window+4*maxLag+(8<<20) {
			t.Fatal("the publisher never waits")
		}
	}
	c.read(t, int(r.next), true)
	r.until("the publisher goes on", func() bool { return !r.blocked.Load() })
}

// If a subscriber is forgotten while its connection is still open, the publisher neither waits nor retains records.
func TestConnectionOutlivesItsSubscriber(t *testing.T) {
	r := newRig(t, nil)
	r.subscribe("slow", nil)
	r.until("the subscriber has come", func() bool { return len(r.handlers) == 1 })
	slow := func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.hasSlowSubscriber()
	}
	for !slow() {
		r.write(1000)
	}
	r.mu.Lock()
	r.forget(r.subscribers["slow"])
	r.trim()
	kept := r.memory + r.disk
	r.mu.Unlock()
	if r.full() || kept > 0 {
		t.Errorf("the publisher waits: %v; it keeps %d bytes", r.full(), kept)
	}
}

// With Drop, the publisher drops a slow subscriber instead of waiting, and reports the gap when it reconnects.
func TestSlowSubscriberIsDropped(t *testing.T) {
	r := newRig(t, func(c *serverConfig) { c.onSlow, c.memory, c.disk = Drop, 64<<10, 64<<10 })
	slow, quick := r.subscribe("slow", nil), r.subscribe("quick", nil)
	r.until("both have come", func() bool { return len(r.handlers) == 2 })
	slow.leave()
	r.until("one has left", func() bool { return len(r.handlers) == 1 })
	for range 100 {
		r.write(1000)
		quick.read(t, int(r.next), true)
		r.until("it was acknowledged", func() bool { return r.subscribers["quick"].consumed(r.journals[0]) == r.next })
	}
	r.until("it was dropped", func() bool { return r.subscribers["slow"] == nil && !r.blocked.Load() })
	slow.receiver.Streams[topicwire.StreamID{}] = &subscription.Received{Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 5}}}
	slow.connect(r)
	slow.ended.Wait()
	refused, ok := errors.AsType[*refusedError](slow.err)
	if !ok || refused.why != topicwire.RefusedGone || !strings.Contains(refused.reason, "records 6 to ") {
		t.Errorf("the subscriber was told %v", slow.err)
	}
}

// A Block publisher drops a subscriber that chose Drop when the buffer is full, but still waits for the others.
func TestSubscriberMayChooseDropPolicy(t *testing.T) {
	dispensable := func(h *hello) { h.OnSlow = Drop }
	r := newRig(t, func(c *serverConfig) { c.memory = 64 << 20 })
	r.subscribe("dashboard", dispensable)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	r.write((window + 4*maxLag) / 8)
	if r.full() {
		t.Error("the publisher waits for it")
	}

	r = newRig(t, func(c *serverConfig) { c.memory, c.disk = 64<<10, 64<<10 })
	dashboard, billing := r.subscribe("dashboard", dispensable), r.subscribe("billing", nil)
	r.until("both have come", func() bool { return len(r.handlers) == 2 })
	dashboard.leave()
	r.write(100)
	billing.read(t, 100, true)
	r.until("billing is further", func() bool { return r.subscribers["billing"].consumed(r.journals[0]) == 100 })
	billing.leave()
	r.until("both are away", func() bool { return len(r.handlers) == 0 })
	r.write(20_000) // 160 KB
	r.until("one was given up, and the publisher waits for the other", func() bool {
		return r.subscribers["dashboard"] == nil && r.subscribers["billing"] != nil && r.blocked.Load()
	})
	billing.connect(r)
	billing.read(t, 20_100, true)
	r.until("the publisher goes on", func() bool { return !r.blocked.Load() })

	r = newRig(t, func(c *serverConfig) { c.memory, c.disk = 64<<10, 64<<10 })
	dashboard, billing = r.subscribe("dashboard", dispensable), r.subscribe("billing", nil)
	r.until("both have come", func() bool { return len(r.handlers) == 2 })
	billing.leave()
	r.until("billing is away", func() bool { return len(r.handlers) == 1 })
	r.write(10_000)
	dashboard.read(t, 10_000, true)
	r.until("the dashboard is further", func() bool { return r.subscribers["dashboard"].consumed(r.journals[0]) == 10_000 })
	r.write(10_000)
	r.until("the publisher waits for billing", func() bool { return r.blocked.Load() })
	dashboard.read(t, 20_000, true)
	if r.dropped.Load() > 0 {
		t.Error("a subscriber was given up that holds back less than another")
	}
}

// A subscriber can skip a gap to the oldest retained record or to the next new one, and counts the missing records.
func TestSubscriberSkipsMissingRecords(t *testing.T) {
	for _, x := range []struct {
		how     Missing
		first   uint64
		missing uint64
	}{{SkipToEarliest, 2001, 1995}, {SkipToLatest, 3001, 2995}} {
		t.Run(string(x.how), func(t *testing.T) {
			r := newRig(t, func(c *serverConfig) { c.keepBytes = 1 << 20 })
			r.write(2000)
			r.mu.Lock()
			memory, _, _ := r.journals[0].drop(2000)
			r.memory -= memory
			r.mu.Unlock()
			r.write(1000)
			c := r.subscribe("late", func(h *hello) { h.OnMissing, h.Delivery = x.how, ExactlyOnce })
			r.until("it has come", func() bool { return len(r.handlers) == 1 })
			c.leave()
			// otherwise the old connection would satisfy the next wait
			r.until("it has left", func() bool { return len(r.handlers) == 0 })
			c.mu.Lock()
			c.receiver = newReceiver(t, &c.hello)
			c.receiver.Streams[topicwire.StreamID{}] = &subscription.Received{Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 5}}}
			c.mu.Unlock()
			c.connect(r)
			r.until("it has come", func() bool { return len(r.handlers) == 1 })
			r.write(1000)
			c.read(t, int(4001-x.first), true)
			if c.got[0] != x.first || c.receiver.Missing != x.missing {
				t.Errorf("it goes on with record %d without %d others, want %d and %d", c.got[0], c.receiver.Missing, x.first, x.missing)
			}
		})
	}
}

// A subscriber that joins after the end of input gets the End frame, even if all others have acknowledged it.
func TestLateSubscriberReceivesEndOfInput(t *testing.T) {
	r := newRig(t, nil)
	first := r.subscribe("first", nil)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	r.write(100)
	r.append(entry{count: 1, group: allGroups, wire: make([]byte, frame.HeaderSize)}, frame.Header{Kind: frame.End})
	r.push()
	first.read(t, 100, false)
	first.until(r, "it has read the end", func(got *subscription.Received) bool { return topicwire.MinNumber(got.Shares) == 101 })
	r.mu.Lock()
	h := r.handlers[0]
	r.mu.Unlock()
	r.acknowledge(h, []topicwire.Shares{{ID: topicwire.StreamID{}, Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 101}}}})
	late := r.subscribe("late", nil)
	late.until(r, "it has read the end", func(got *subscription.Received) bool { return topicwire.MinNumber(got.Shares) == 101 })
	items, err := late.take(nil)
	if err != nil || !slices.ContainsFunc(items, func(i subscription.Item) bool { return i.Head.Kind == frame.End }) {
		t.Errorf("it got %d frames, and no end among them (%v)", len(items), err)
	}
}

// Each subscriber receives a latency marker after the records that were written before it.
func TestLatencyMarkersFollowRecords(t *testing.T) {
	r := newRig(t, nil)
	a, b := r.subscribe("a", nil), r.subscribe("b", nil)
	r.until("both have come", func() bool { return len(r.handlers) == 2 })
	r.write(100)
	m := &operator.LatencyMarker{Source: core.OperatorID{7}, Subtask: 3, At: 12345}
	r.latency([]*operator.LatencyMarker{m})
	r.push()
	marks := func(i subscription.Item) bool { return i.Marker != nil }
	for _, c := range []*client{a, b} {
		var all []subscription.Item
		for late := time.After(eventTimeout); !slices.ContainsFunc(all, marks); {
			items, err := c.take(nil)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, items...)
			if len(items) > 0 {
				continue
			}
			select {
			case <-c.woken:
			case <-late:
				t.Fatalf("%s got %d frames, and no marker", c.hello.Name, len(all))
			}
		}
		at := slices.IndexFunc(all, marks)
		if got := all[at].Marker; *got != *m {
			t.Errorf("%s got %+v, want %+v", c.hello.Name, got, m)
		}
		if !slices.ContainsFunc(all[:at], func(i subscription.Item) bool {
			return i.Head.Kind == frame.Data && i.Head.Seq+uint64(i.Head.Records) == 101
		}) {
			t.Errorf("%s got the marker before the records", c.hello.Name)
		}
	}
}

// A new subscriber starts at the oldest retained record, at a checkpoint, or at the next new record.
func TestStartPositionsOfSubscribers(t *testing.T) {
	r := newRig(t, func(c *serverConfig) { c.keepBytes = 1 << 20 })
	r.write(500)
	r.snapshot(5, 0)
	r.write(500)
	r.snapshot(6, 0)
	r.snapshot(7, 0)
	r.snapshot(8, 0)
	r.write(1000)
	r.mu.Lock()
	memory, _, _ := r.journals[0].drop(800)
	r.memory -= memory
	r.mu.Unlock()
	earliest := r.subscribe("earliest", func(h *hello) { h.Start.Earliest = true })
	checkpoint := r.subscribe("checkpoint", func(h *hello) { h.Start.Checkpoint = 7 })
	latest := r.subscribe("latest", nil)
	other := r.subscribe("other", nil)
	r.until("all have come", func() bool { return len(r.handlers) == 4 })
	other.leave()
	r.until("one has left", func() bool { return len(r.handlers) == 3 })
	r.mu.Lock()
	r.forget(r.subscribers["other"])
	r.mu.Unlock()
	// as if it had connected to another subtask first
	other.receiver.Streams = map[topicwire.StreamID]*subscription.Received{{Subtask: 1}: {Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 7}}}}
	other.connect(r)
	r.until("it has come again", func() bool { return len(r.handlers) == 4 })
	r.write(1000)
	for _, x := range []struct {
		*client
		first, count uint64
	}{{earliest, 801, 2200}, {checkpoint, 1001, 2000}, {latest, 2001, 1000}, {other, 2001, 1000}} {
		x.read(t, int(x.count), true)
		if x.got[0] != x.first {
			t.Errorf("%s begins with record %d, want %d", x.hello.Name, x.got[0], x.first)
		}
	}
	for id, want := range map[int64]string{5: "records 501 to 800 of", 4: "it knows 5 to 8", 9: "it knows 5 to 8"} {
		c := r.subscribe("too early", func(h *hello) { h.Start.Checkpoint = id })
		c.ended.Wait()
		if refused, ok := errors.AsType[*refusedError](c.err); !ok || refused.why != topicwire.RefusedGone || !strings.Contains(refused.reason, want) {
			t.Errorf("from checkpoint %d: told %v, want %q", id, c.err, want)
		}
	}
}

// A subscriber scales from two subtasks to one after only one has finished. It must get the other's unread records.
func TestSubscriberWithAnotherParallelism(t *testing.T) {
	r := newRig(t, nil)
	job := core.NewJobID()
	subtask := func(i, of int) *client {
		return r.subscribe("billing", func(h *hello) { h.Job, h.Subtask, h.Parallelism = job, i, of })
	}
	slow, quick := subtask(0, 2), subtask(1, 2)
	r.until("both have come", func() bool { return len(r.handlers) == 2 })
	r.write(1000)
	r.append(entry{count: 1, group: allGroups, wire: make([]byte, frame.HeaderSize)}, frame.Header{Kind: frame.End})
	r.push()
	quick.has(r, 1001)
	r.mu.Lock()
	h := r.subscribers["billing"].connected[1]
	r.mu.Unlock()
	all := topicwire.Share{From: 2, To: 4, Generation: 1, Number: 1001}
	r.acknowledge(h, []topicwire.Shares{{ID: topicwire.StreamID{}, Shares: []topicwire.Share{all}}})
	r.handleGoodbye(h)
	slow.leave()
	quick.leave()
	r.until("both have left", func() bool { return len(r.handlers) == 0 })

	one := subtask(0, 1)
	for _, knows := range []string{"nothing", "what the quick subtask had read"} {
		var items []subscription.Item
		r.until("a subtask that knows "+knows+" hears of the end", func() bool {
			one.mu.Lock()
			defer one.mu.Unlock()
			items = append(items, one.receiver.Take(nil)...)
			return slices.ContainsFunc(items, func(i subscription.Item) bool { return i.Head.Kind == frame.End })
		})
		records := uint32(0)
		for _, i := range items {
			records += i.Head.Records
		}
		if records != 500 {
			t.Errorf("a subtask that knows %s got %d records, want the 500 that the slow one had not read", knows, records)
		}
		one.leave()
		one.receiver.Streams[topicwire.StreamID{}] = &subscription.Received{Shares: []topicwire.Share{all}}
		one.connect(r)
	}
}

// A rescaled publisher sends its old streams first, because the subscriber returns no credit for newer ones until then.
func TestOldStreamsComeFirst(t *testing.T) {
	const records = 1_100_000 // twice the credit window
	r := newRig(t, func(c *serverConfig) { c.keepBytes = 1 << 30 })
	r.write(records)
	r.mu.Lock()
	fresh := newJournal(topicwire.StreamID{Era: 5})
	fresh.begin(1)
	r.journals[0].sealed = true
	r.journals = []*journal{fresh, r.journals[0]}
	r.mu.Unlock()
	r.write(records)
	c := r.subscribe("late", func(h *hello) { h.Start.Earliest = true })
	late := time.After(eventTimeout)
	for has := uint64(0); has < records; {
		items, err := c.take(nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range items {
			if i.Kind == subscription.Frame && i.Head.Kind == frame.Data && i.Head.Gate == 1 {
				has = i.Head.Seq + uint64(i.Head.Records) - 1
				handlerOf(i.From).consumed(&i.Head)
			}
		}
		if len(items) > 0 {
			continue
		}
		select {
		case <-c.woken:
		case <-late:
			t.Fatalf("it has got %d of the %d records of the old stream", has, records)
		}
	}
}

// A subscriber that was dropped across a rescale of the publisher is told which records of the new stream it missed.
func TestNewStreamHasAGap(t *testing.T) {
	r := newRig(t, nil)
	r.mu.Lock()
	r.journals[0].id.Era = 5
	r.mu.Unlock()
	r.write(500)
	c := r.subscribe("away", nil)
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	c.leave()
	r.until("it is away", func() bool { return len(r.handlers) == 0 })
	r.mu.Lock()
	r.forget(r.subscribers["away"])
	r.mu.Unlock()
	// it subscribed before the rescale
	c.receiver.JoinedEra, c.receiver.Streams = 0, map[topicwire.StreamID]*subscription.Received{{}: {Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 700}}}}
	c.connect(r)
	c.ended.Wait()
	if refused, ok := errors.AsType[*refusedError](c.err); !ok || refused.why != topicwire.RefusedGone || !strings.Contains(refused.reason, "records 1 to 500 of") {
		t.Errorf("the subscriber was told %v", c.err)
	}
}

// A subscriber that joins after a rescale starts at the oldest retained record, even if it learns of old streams first.
func TestNewSubscriberKnowsOldStreams(t *testing.T) {
	r := newRig(t, func(c *serverConfig) { c.keepBytes = 1 << 20 })
	r.write(500)
	r.mu.Lock()
	r.journals[0].id.Era = 5
	memory, _, _ := r.journals[0].drop(300)
	r.memory -= memory
	r.mu.Unlock()
	c := r.subscribe("new", func(h *hello) { h.Start.Earliest = true })
	c.read(t, 1, false) // the server knows the subscriber before the subscriber learns the era from its welcome
	c.leave()
	r.until("it has left", func() bool { return len(r.handlers) == 0 })
	r.mu.Lock()
	r.forget(r.subscribers["new"])
	r.mu.Unlock()
	// As if it had connected to another subtask first.
	c.receiver.Take(nil)
	c.got, c.receiver.Streams = nil, map[topicwire.StreamID]*subscription.Received{{Subtask: 1}: {Shares: []topicwire.Share{{From: 0, To: 4, Generation: 1, Number: 7}}}}
	c.connect(r)
	c.read(t, 200, true)
	if c.got[0] != 301 {
		t.Errorf("it begins with record %d, want 301", c.got[0])
	}
}

// A goodbye on a connection from before the subscriber's rescale does not count for its new subtasks.
func TestGoodbyeFromBeforeARescale(t *testing.T) {
	r := newRig(t, nil)
	job := core.NewJobID()
	subtask := func(i, of int) *NettyServerHandler {
		r.subscribe("billing", func(h *hello) { h.Job, h.Subtask, h.Parallelism = job, i, of })
		var h *NettyServerHandler
		r.until("it has come", func() bool {
			if x := r.subscribers["billing"]; x != nil && x.Parallelism == of {
				h = x.connected[i]
			}
			return h != nil
		})
		return h
	}
	old := subtask(1, 2)
	subtask(0, 1)
	r.handleGoodbye(old)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.subscribers["billing"].over() {
		t.Error("the subscriber has read nothing, and counts as one that wants no more")
	}
}

// A name belongs to one job at a time, and a subtask to its newest attempt.
func TestNamesOfSubscribers(t *testing.T) {
	r := newRig(t, nil)
	first := r.subscribe("billing", func(h *hello) { h.Attempt = 5 })
	r.until("it has come", func() bool { return len(r.handlers) == 1 })
	for _, x := range []struct {
		why    topicwire.Refusal
		change func(*hello)
		want   string
	}{
		{topicwire.RefusedTaken, nil, `under the name "billing" already`},
		{topicwire.RefusedOld, func(h *hello) { h.Job, h.Attempt = first.hello.Job, 4 }, "a newer attempt"},
		{topicwire.RefusedTaken, func(h *hello) { h.Job, h.Operator = first.hello.Job, core.OperatorID{1} }, "name one of them by netty.As"},
		{topicwire.RefusedOld, func(h *hello) { h.Topic = "letters" }, `here is topic "numbers"`},
		{topicwire.RefusedInvalid, func(h *hello) { h.Job, h.Parallelism = first.hello.Job, 5 }, "have 4 groups"},
	} {
		c := r.subscribe("billing", x.change)
		c.ended.Wait()
		if refused, ok := errors.AsType[*refusedError](c.err); !ok || refused.why != x.why || !strings.Contains(refused.reason, x.want) {
			t.Errorf("told %v, want %q", c.err, x.want)
		}
	}
	newer := r.subscribe("billing", func(h *hello) { h.Job, h.Attempt = first.hello.Job, 6 })
	first.ended.Wait() // the server closes the older attempt's connection
	r.write(100)
	newer.read(t, 100, true)
}

// Clients that speak another protocol receive nothing and do not affect the server.
func TestForeignConnections(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	for _, said := range []string{"GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01", string(frame.AppendPreface(nil, []byte("data"))), strings.Repeat("x", 100)} {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", r.cfg.listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write([]byte(said)); err != nil {
			t.Error(err)
		}
		if n, err := conn.Read(make([]byte, 100)); err == nil {
			t.Errorf("%q got %d bytes", said, n)
		}
		_ = conn.Close()
	}
	r.write(100)
	r.until("nothing is kept", func() bool { return r.memory == 0 })
}

// After a failover, another subtask or job may listen on a publisher's old port. It must refuse a client with the stale
// address, which would otherwise read duplicates.
func TestReusedPortRefusesStaleClient(t *testing.T) {
	r := newRig(t, nil)
	c := r.client("reader", nil)
	subtask, job := r.record(), r.record()
	subtask.Subtask, job.Job = 1, core.NewJobID()
	for _, to := range []*RegisterRecord{subtask, job} {
		err := connectWithRetry(t.Context(), c.inbox, to)
		if refused, ok := errors.AsType[*refusedError](err); !ok || refused.why != topicwire.RefusedOld {
			t.Errorf("subtask %d of job %s was looked for and subtask 0 of job %s found: %v, want to be refused", to.Subtask, to.Job, r.cfg.job, err)
		}
	}
}
