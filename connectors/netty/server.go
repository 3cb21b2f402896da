package netty

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/sys/plural"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// NettyServer serves the output of one sink subtask to its subscribers. The task appends entries and the server's
// goroutines send them. mu guards their shared state.
type NettyServer struct {
	cfg     serverConfig
	running sync.WaitGroup // the accept loop, housekeeping and all handlers
	stop    context.CancelFunc

	mu          sync.Mutex
	journals    []*journal // this subtask's own journal, then sealed ones, newest first
	subscribers map[string]*subscriber
	handlers    []*NettyServerHandler // copy-on-write
	departures  []departure           // unconfirmed goodbyes, oldest first
	memory      int64                 // size of the entries in memory
	disk        int64
	spill       *spillFile
	unused      []*spillFile // files for unlock to close outside the lock
	spilling    bool
	retry       time.Time // when to retry spilling after an error
	waitFor     int       // subscribers required before the first record is sent
	snapshotAt  uint64    // sequence number at which this attempt's latest table snapshot begins
	served      bool      // at least one subscriber has connected, or has finished reading
	changed     bool      // an entry was added since the last barrier, or a subscriber has come or gone
	marks       marks
	resting     bool // housekeeping waits for chores, whose capacity is 1
	chores      chan struct{}

	contractChanged chan struct{} // capacity 1; see keepContract

	account, index *memory.Account // of the frames in memory, and of the entries
	counted        int64           // the part of account that the journals have
	// Above spillAt, entries move to disk. Above blockAt, the task waits for that.
	spillAt, blockAt int64

	blocks blocks       // backs the entries that the task has written
	swept  int64        // value of memory after the last sweep
	users  atomic.Int64 // number of readers that access entries without the lock

	pressure pressure
	// While blocked, the task should not write. It is then throttled (backpressure) or stalled (its sources pause).
	blocked, throttled, stalled atomic.Bool

	dropped atomic.Int64 // number of dropped subscribers, for metrics
}

type serverConfig struct {
	topic       string
	job         core.JobID
	subtask     int
	parallelism int
	generation  int64
	groups      int
	delivery    Delivery // strongest guarantee offered
	schema      []byte
	listener    net.Listener
	log         *slog.Logger
	memory      int64         // memory buffer size in bytes
	disk        int64         // disk buffer size in bytes
	dir         string        // directory for spill files
	timeout     time.Duration // how long a subscriber may stay disconnected
	onSlow      Slow
	keepBytes   int64         // consumed bytes to retain for future subscribers
	keepFor     time.Duration // maximum age of those bytes; 0 means no limit
	waitFor     int
	// until then, all that fits in memory is retained for subscribers unknown to the restored checkpoint
	graceUntil time.Time
	wake       func() // makes the task recheck whether it may write or finish
	metrics    operator.MetricGroup

	registry          string            // name of the registry, for log messages
	requestSnapshot   func()            // nil unless the topic is a table
	serveReads        readServer        // nil unless its rows can be read
	epochs            *epoch.Port       // nil unless it is a materialized table
	requestCheckpoint func(after int64) // nil if the sink retains no records
}

func newServer(ctx context.Context, cfg serverConfig, journals []*journal, subscribers []*subscriber) *NettyServer {
	s := &NettyServer{cfg: cfg, journals: journals, subscribers: map[string]*subscriber{}, waitFor: cfg.waitFor}
	s.chores, s.contractChanged = make(chan struct{}, 1), make(chan struct{}, 1)
	s.account = memory.Open(ctx, fmt.Sprintf("unacknowledged records of topic %q", cfg.topic))
	s.index = memory.Track(ctx, fmt.Sprintf("the index of the unacknowledged records of topic %q", cfg.topic),
		"let its subscribers catch up, or lower "+keyDisk)
	for _, x := range subscribers {
		if x.over() {
			s.served = true
			continue
		}
		x.connected, x.disconnectedAt = map[int]*NettyServerHandler{}, time.Now()
		if x.Done == nil {
			x.Done = map[int]bool{}
		}
		s.subscribers[x.Name] = x
		s.subscriberMetrics(x)
	}
	for _, j := range journals {
		for _, e := range j.entries {
			if e.wire != nil {
				s.memory += int64(e.size)
			} else {
				s.disk += int64(e.size)
			}
		}
	}
	s.metrics() // must come last: gauges may be read at once, and the fields above are written without the lock
	s.mu.Lock()
	s.updatePressure()
	s.unlock()
	ctx, s.stop = context.WithCancel(ctx)
	s.running.Go(func() { s.accept(ctx) }) // ends when close closes the listener
	s.running.Go(func() { s.housekeeping(ctx) })
	return s
}

// confirmGoodbyes waits briefly until departing subscribers have been sent their confirmation. Without it, a subscriber
// cannot distinguish the end of the topic from an expired lease, and waits for the publisher to register again.
func (s *NettyServer) confirmGoodbyes() {
	s.mu.Lock()
	leaving := slices.DeleteFunc(slices.Clone(s.handlers), func(h *NettyServerHandler) bool { return !h.sub.Done[h.hello.Subtask] })
	s.mu.Unlock()
	timeout := time.NewTimer(heartbeatInterval)
	defer timeout.Stop()
	for _, h := range leaving {
		h.bye.Store(true)
		h.signal()
		select {
		case <-h.ended:
		case <-timeout.C:
			return
		}
	}
}

// sendRest lets each connection send what is pending before it ends. A subscriber that missed the final line of a
// stopping publisher could not commit until that runs again.
func (s *NettyServer) sendRest() {
	s.mu.Lock()
	handlers := s.handlers
	s.mu.Unlock()
	for _, h := range handlers {
		h.stopping.Store(true)
		h.signal()
	}
	timeout := time.NewTimer(heartbeatInterval)
	defer timeout.Stop()
	for _, h := range handlers {
		select {
		case <-h.ended:
		case <-timeout.C:
			return
		}
	}
}

// close ends all connections and waits for their goroutines.
func (s *NettyServer) close() {
	s.stop()
	_ = s.cfg.listener.Close() // a failed close loses no data
	s.mu.Lock()
	for _, h := range s.handlers {
		h.close()
	}
	s.mu.Unlock()
	s.running.Wait()
	s.mu.Lock()
	defer s.unlock()
	for _, j := range s.journals {
		s.drop(j, j.last())
	}
	s.retireSpillFile()
	s.blocks = blocks{}
	s.account.Close()
	s.index.Close()
}

// unlock releases the lock and then closes unused spill files, so that the task does not wait for that.
func (s *NettyServer) unlock() {
	unused := s.unused
	s.unused = nil
	s.mu.Unlock()
	for _, f := range unused {
		f.close()
	}
}

// drop removes the entries of a journal up to number n. The lock is held.
func (s *NettyServer) drop(j *journal, n uint64) {
	memory, disk, unused := j.drop(n)
	s.memory, s.disk, s.unused = s.memory-memory, s.disk-disk, append(s.unused, unused...)
	if s.disk == 0 && !s.spilling {
		s.retireSpillFile()
	}
	s.reclaim()
}

// reclaim recycles the memory of dropped and spilled entries. The lock is held.
func (s *NettyServer) reclaim() {
	j := s.journals[0]
	last := j.last()
	if i := j.firstInMemory(); i < len(j.entries) {
		last = j.entries[i].from - 1
	}
	s.blocks.release(last, s.users.Load() > 0)
}

func (s *NettyServer) accept(ctx context.Context) {
	backoff := retry.NewBackoff(5*time.Millisecond, time.Second)
	for {
		conn, err := s.cfg.listener.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = conn.Close()
			}
			return
		case err != nil: // may be transient, such as too many open files
			s.cfg.log.Warn("a subscriber could not connect", "topic", s.cfg.topic, "reason", err)
			if backoff.Wait(ctx) != nil {
				return
			}
			continue
		}
		backoff.Reset()
		s.running.Go(func() { serveConnection(ctx, s, conn) }) // ends when the connection or the server closes
	}
}

// sweepAfter is how many bytes an at-most-once sink appends between two sweeps.
const sweepAfter = 64 << 10

// append adds an entry to this subtask's journal. e.wire starts with frame.HeaderSize reserved bytes. The caller may
// reuse it unless it is longer than maxCopied.
func (s *NettyServer) append(e entry, h frame.Header) {
	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.journals[0]
	e.wire = s.blocks.keep(e.wire, j.last()+uint64(e.count))
	j.add(e, h)
	s.changed = true
	s.marks.published = s.marks.published || h.Flags&topicwire.InSnapshot == 0
	if h.Flags&topicwire.InSnapshot != 0 && h.Kind == frame.Watermark && h.Arg == topicwire.SnapshotBegins {
		s.snapshotAt = j.last()
	}
	s.swept = min(s.swept, s.memory) // another goroutine may have swept meanwhile
	s.memory += int64(len(e.wire))
	if s.cfg.keepBytes == 0 && (len(s.subscribers) == 0 || !s.cfg.delivery.retains() && s.memory >= s.swept+sweepAfter && s.allConnected()) {
		s.sweep()
		s.swept = s.memory
	}
	s.updatePressure()
}

// maxMarkers bounds the latency markers queued for a subscriber that does not read.
const maxMarkers = 100

// allConnected reports whether every subtask of every subscriber is connected. Until then records must be retained,
// because a late subtask starts where the first one did. The lock is held.
func (s *NettyServer) allConnected() bool {
	for _, x := range s.subscribers {
		if len(x.connected) < x.Parallelism {
			return false
		}
	}
	return true
}

// latency queues markers after the appended entries, for one subtask of each subscriber.
func (s *NettyServer) latency(all []*operator.LatencyMarker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range all {
		for _, x := range s.subscribers {
			for _, h := range x.connected { // picks an arbitrary subtask
				if len(h.markers) < maxMarkers {
					h.markers = append(h.markers, marker{s.journals[0].end(), m})
				}
				break
			}
		}
	}
}

// push sends the appended entries. The task writes small amounts directly to subscribers that have caught up, if their
// sockets accept the data without blocking.
func (s *NettyServer) push() {
	s.mu.Lock()
	all := s.handlers
	s.mu.Unlock()
	for _, h := range all {
		h.push()
	}
}

// slowPolicies lists the policies for slow subscribers, from strongest to weakest.
var slowPolicies = []Slow{Block, Spill, Drop}

// slowPolicy returns the weaker of the sink's and the subscriber's policy.
func (s *NettyServer) slowPolicy(x *subscriber) Slow {
	return slowPolicies[max(slices.Index(slowPolicies, s.cfg.onSlow), slices.Index(slowPolicies, x.OnSlow))]
}

// consumed returns the number up to which the subscriber no longer needs a journal's records. The lock is held.
func (x *subscriber) consumed(j *journal) uint64 {
	if x.over() {
		return j.last()
	}
	if x.Delivery.retains() || x.pins {
		for i := range x.Positions {
			if x.Positions[i].ID == j.id {
				return topicwire.MinNumber(x.Positions[i].Shares)
			}
		}
		return j.gone // the subscriber has no position in this journal yet
	}
	return x.sent(j)
}

// sent returns the number up to which all connected subtasks have been sent their records. The lock is held.
func (x *subscriber) sent(j *journal) uint64 {
	n := j.last()
	for _, h := range x.connected {
		if c := h.cursor(j); c != nil {
			n = min(n, c.sent(j))
		}
	}
	return n
}

// trim drops the entries that no subscriber needs and updates the backpressure. The lock is held.
func (s *NettyServer) trim() {
	s.sweep()
	s.updatePressure()
}

func (s *NettyServer) sweep() {
	now := time.Now()
	for i, j := range s.journals {
		if i > 0 && len(j.entries) == 0 {
			continue // an empty sealed journal is kept, so that a subscriber can detect that it read past the end
		}
		n := j.latest() // the End frame is always retained
		for _, x := range s.subscribers {
			n = min(n, x.consumed(j))
		}
		s.drop(j, s.droppable(j, n, now))
	}
}

// droppable returns the number up to which entries may be dropped, given that subscribers have consumed up to n.
func (s *NettyServer) droppable(j *journal, n uint64, now time.Time) uint64 {
	switch {
	case s.waitFor > 0: // keep in-flight records for the awaited subscribers
		return j.gone
	case s.overLimit():
		return n
	// retain for returning subscribers, but spill for them only what the budget keeps out of memory
	case now.Before(s.cfg.graceUntil) && s.memory+min(s.disk, s.cfg.memory-s.spillAt) <= s.cfg.memory:
		return j.gone
	case s.cfg.keepBytes == 0:
		return n
	}
	first := sort.Search(len(j.entries), func(i int) bool {
		e := j.entries[i]
		old := s.cfg.keepFor > 0 && now.Sub(time.UnixMilli(e.at)) > s.cfg.keepFor
		return j.total-e.begin <= s.cfg.keepBytes && !old
	})
	if first == 0 {
		return min(n, j.gone)
	}
	return min(n, j.entries[first-1].last())
}

// slowest returns the subscriber with the most unconsumed records, or nil if there are none. The lock is held.
func (s *NettyServer) slowest() (slowest *subscriber, most float64) {
	for _, x := range s.subscribers {
		if behind := s.behind(x.consumed); behind > most || behind == most && slowest != nil && s.slowPolicy(x) != Drop {
			slowest, most = x, behind
		}
	}
	return slowest, most
}

// dropSlowest drops the slowest subscriber if its policy allows. Dropping any other frees nothing. The lock is held.
func (s *NettyServer) dropSlowest() bool {
	slowest, most := s.slowest()
	if slowest == nil || s.slowPolicy(slowest) != Drop {
		return false
	}
	s.dropSubscriber(slowest, fmt.Sprintf("it was %s behind, which is more than %s and %s allow",
		plural.Of(int(most), "record"), keyMemory, keyDisk))
	return true
}

// noteChange lets an idle job take a checkpoint with the new set of subscribers. The lock is held.
func (s *NettyServer) noteChange() {
	s.changed = true
	s.reviewContract()
	s.cfg.wake()
}

// forget removes a subscriber and its metrics. The lock is held.
func (s *NettyServer) forget(x *subscriber) {
	if s.subscribers[x.Name] == x { // the name may belong to a newer subscriber by now
		delete(s.subscribers, x.Name)
		s.noteChange()
		x.metrics.Remove()
	}
}

// dropSubscriber removes a subscriber, closes its connections and logs the reason. The lock is held.
func (s *NettyServer) dropSubscriber(x *subscriber, why string) {
	s.cfg.log.Warn("subscriber dropped", "topic", s.cfg.topic, "subscriber", x.Name, "subscriberJob", x.JobName, "reason", why)
	s.dropped.Add(1)
	s.forget(x)
	for _, h := range x.connected {
		h.close()
	}
	s.trim()
}

// trimAfter is the time after which idle blocks are freed. It exceeds most checkpoint intervals.
const trimAfter = time.Minute

// housekeeping drops timed-out subscribers and expired records once per heartbeat. While it has no chores, it runs only
// with the heartbeats of resting connections, and a heartbeat after each change of the buffer.
func (s *NettyServer) housekeeping(ctx context.Context) {
	trimmed := time.Now()
	for beats := 1; retry.Sleep(ctx, heartbeatInterval) == nil; beats++ {
		for resting := true; resting; {
			if resting = s.keepHouse(beats, &trimmed); resting {
				select {
				case <-ctx.Done():
					return
				case <-s.chores:
					resting = false
				case <-time.After(retry.Aligned(restInterval)):
				}
			}
		}
	}
}

// keepHouse reports whether nothing is left that depends on the time.
func (s *NettyServer) keepHouse(beats int, trimmed *time.Time) (rests bool) {
	s.mu.Lock()
	defer s.unlock()
	now, away := time.Now(), false
	for _, x := range s.subscribers {
		away = away || len(x.connected) == 0
		if len(x.connected) == 0 && now.Sub(x.disconnectedAt) > s.cfg.timeout {
			s.dropSubscriber(x, fmt.Sprintf("it has been away for more than %s (%s)", s.cfg.timeout, keyTimeout))
		}
	}
	if s.waitFor > 0 && time.Duration(beats)*heartbeatInterval%warnEvery == warnAfter {
		noticeWait(s.cfg.log, "waiting for subscribers before publishing", "topic", s.cfg.topic, "awaited", s.waitFor,
			"subscribed", len(s.subscribers), "registry", s.cfg.registry)
	}
	s.beatPressure()
	s.countIndex()
	s.resting = false
	s.trim()
	if now.Sub(*trimmed) >= trimAfter {
		*trimmed = now
		s.blocks.trim()
	}
	waits := s.journals[0].ended || s.blocked.Load()
	if waits {
		s.cfg.wake() // The task may be waiting for a subscriber that has just left.
	}
	expires := s.memory+s.disk > 0 && s.cfg.keepFor > 0 || now.Before(s.cfg.graceUntil)
	s.resting = !waits && !away && !expires && !s.pressure.requested && len(s.departures) == 0 &&
		s.memory <= min(blockSize, s.spillAt) // More may have to spill when the budget shrinks.
	return s.resting
}

// resumeHousekeeping follows a change that may bring chores. The lock is held.
func (s *NettyServer) resumeHousekeeping() {
	if s.resting {
		s.resting = false
		select {
		case s.chores <- struct{}{}:
		default:
		}
	}
}

// complete advances the final lines to a final checkpoint, and confirms the goodbyes that it contains.
func (s *NettyServer) complete(checkpoint int64) {
	s.mu.Lock()
	moved := false
	for _, j := range s.journals {
		moved = j.complete(checkpoint) || moved
	}
	for len(s.departures) > 0 && s.departures[0].since != 0 && s.departures[0].since <= checkpoint {
		h := s.departures[0].handler
		s.departures = slices.Delete(s.departures, 0, 1)
		s.confirmGoodbye(h)
	}
	s.mu.Unlock()
	if moved {
		s.push()
	}
}

// inputEnded reports whether the end of input is in the journal.
func (s *NettyServer) inputEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.journals[0].ended
}

// finished reports whether all subscribers have acknowledged everything and left. After a restart, it stays false
// during the reconnect grace period unless a subscriber has connected.
func (s *NettyServer) finished() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.subscribers {
		if !x.Leaving || len(x.connected) > 0 {
			return false
		}
	}
	return s.waitFor == 0 && (s.served || !time.Now().Before(s.cfg.graceUntil))
}

// snapshot marks a checkpoint's barrier in the journals and returns the state to store. See stored for unbroken.
func (s *NettyServer) snapshot(checkpoint, unbroken int64) *serverSnapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.departures {
		if s.departures[i].since == 0 {
			s.departures[i].since = checkpoint
		}
	}
	p := &s.pressure
	awaited := p.requested || p.full || !s.connected(AtMostOnce, AtLeastOnce, ExactlyOnce)
	p.requested, p.barrier, p.barrierAt = false, checkpoint, s.journals[0].total
	s.changed = false
	s.users.Add(1)
	out := &serverSnapshot{users: &s.users, waits: s.waitFor > 0, awaited: awaited, schema: s.cfg.schema}
	for _, x := range s.subscribers {
		if x.Delivery.retains() {
			out.subscribers = append(out.subscribers, s.stored(x, checkpoint, unbroken))
		}
	}
	slices.SortFunc(out.subscribers, func(a, b *subscriber) int { return cmp.Compare(a.Name, b.Name) })
	for _, j := range s.journals {
		j.mark(checkpoint)
		need := j.latest() // the end of the input is always in the checkpoint
		if s.waitFor > 0 || time.Now().Before(s.cfg.graceUntil) {
			need = min(need, j.gone) // a subscriber that has yet to connect may only reach the next attempt
		}
		for _, x := range out.subscribers {
			need = min(need, x.consumed(j))
		}
		state := j.state()
		entries := slices.Clone(j.entries[j.find(need)-j.dropped:])
		state.Entries, state.Gone = len(entries), max(state.Gone, need)
		j.stored = max(j.stored, state.Gone)
		for _, e := range entries {
			if e.file == nil {
				break
			}
			e.file.retain()
		}
		out.streams = append(out.streams, streamSnapshot{state, entries})
	}
	return out
}
