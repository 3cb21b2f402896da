package netty_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
	"github.com/flink-go/flink-go/internal/testkit/simtest"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

var (
	seeds = flag.Int("seeds", 0, "simulations of pipelines; 0: 6, or 200 in the release size")
	first = flag.Uint64("first", 1, "the first seed")
	loud  = flag.Bool("loud", false, "say what happens")
)

// TestSimulatedPipelines runs real sinks and sources in simulated time, over a slow and unreliable network. Jobs crash
// and rescale at random, and each attempt produces different records. Every job must commit exactly the records that
// its publishers committed, or with AtLeastOnce each of their numbers at least once.
//
// Every test that uses a simWorld is named TestSimulatedPipeline..., so that one pattern selects them all.
//
//	go test ./connectors/netty -run SimulatedPipelines -first SEED -seeds 1 -loud
func TestSimulatedPipelines(t *testing.T) {
	var failed []uint64
	n := prereq.Size(6, 200)
	for i := range cmp.Or(*seeds, n) {
		seed := *first + uint64(i)
		if !t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			simtest.Run(t, seed, func(t *testing.T) { simulate(t, seed) })
			simulateIndependence(t, seed)
		}) {
			failed = append(failed, seed)
		}
		if len(failed) > 5 {
			break
		}
	}
	if len(failed) > 0 {
		t.Error(simtest.Replay(t, "./connectors/netty", fmt.Sprintf("-first %d -seeds 1 -loud", failed[0])))
	}
}

// shapes are the job topologies. Each lists, for every job, the jobs that it reads.
var shapes = [][][]int{
	{{}, {0}},
	{{}, {0}, {0}},
	{{}, {0}, {1}},
	{{}, {0}, {0, 1}},
	{{}, {}, {0, 1}},
	{{}, {0}, {0}, {1, 2}},
}

func simulate(t *testing.T, seed uint64) {
	w := newSimWorld(t, seed)
	w.tight, w.lazy = seed%3 == 0, seed%6 == 0
	delivery := netty.ExactlyOnce
	switch w.draw(8) {
	case 0, 1:
		delivery = netty.ExactlyOnceCommitted
	case 2:
		delivery = netty.AtLeastOnce
	}
	w.start(shapes[w.draw(len(shapes))], delivery)
	moved := false
	for range 2 + w.draw(10) {
		time.Sleep(time.Duration(w.draw(400)) * time.Millisecond)
		if seed%4 == 1 && w.draw(3) == 0 {
			w.outage(time.Duration(w.draw(3000)) * time.Millisecond)
			if w.draw(2) == 0 { // the lease expires
				forgetTopic(t, w.topics(), "topic-0")
			}
		}
		switch w.draw(12) {
		case 0, 1, 2, 3:
			w.cut()
		case 4:
			if !moved {
				moved = w.move()
			}
		case 5:
			w.jobs[0].pause(time.Second)
		default:
			j := w.jobs[w.draw(len(w.jobs))]
			if w.draw(3) == 0 {
				j.rescale(1 + w.draw(3))
			}
			j.crash(errCrash)
		}
	}
	if seed%5 == 0 && delivery != netty.AtLeastOnce {
		w.endWithAManualRestart()
		return
	}
	w.end()
}

// ended waits for all jobs to end, and reports whether they did so in time.
func (w *simWorld) ended() bool {
	defer w.background.Wait()
	select {
	case <-w.over:
		return true
	case <-time.After(time.Minute):
		for _, j := range w.jobs {
			w.t.Errorf("job %d does not end: committed %d records, checkpoints %v", j.index, j.world.size(), j.ids())
		}
		for _, j := range w.jobs {
			j.crash(errOverTime)
		}
		<-w.over
		return false
	}
}

// end waits until all jobs have ended and compares what they have committed.
func (w *simWorld) end() {
	if !w.ended() {
		return
	}
	for _, j := range w.jobs {
		var want []uint64
		for _, from := range j.reads {
			want = append(want, w.jobs[from].world.records...)
		}
		if len(j.reads) == 0 {
			want = make([]uint64, simRecords)
			for i := range want {
				want[i] = uint64(i)
			}
		}
		want = slices.DeleteFunc(want, func(v uint64) bool { return v&(1<<20-1) < j.joinedAt })
		got := make([]uint64, len(j.world.records))
		for i, v := range j.world.records {
			got[i] = v & (1<<(20+8*j.depth) - 1) // strip the attempt number that this job added
		}
		if j.delivery == netty.AtLeastOnce { // duplicates are allowed, and may come from another attempt
			want, got = numbers(want), numbers(got)
		}
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			w.t.Errorf("job %d committed %d records that are not the %d it should have read", j.index, len(got), len(want))
		}
	}
}

// A publisher is rescaled from a fully acknowledged checkpoint. Subscribers must roll back the records read after it.
func TestSimulatedPipeline_RescaleOfAQuietPublisher(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		publisher := w.jobs[0]
		time.Sleep(500 * time.Millisecond)
		publisher.pause(3 * time.Second)
		time.Sleep(2900 * time.Millisecond)
		publisher.suspendCheckpoints(true)
		time.Sleep(500 * time.Millisecond)
		publisher.rescale(3)
		publisher.crash(errCrash)
		publisher.suspendCheckpoints(false)
		w.end()
	})
}

// A rescale is reverted before the publisher's next checkpoint. Subscribers must roll back the records read in between.
func TestSimulatedPipeline_RevertedRescale(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		publisher := w.jobs[0]
		for len(publisher.ids()) == 0 {
			time.Sleep(50 * time.Millisecond)
		}
		publisher.suspendCheckpoints(true)
		for _, width := range []int{3, publisher.width} {
			publisher.rescale(width)
			publisher.crash(errCrash)
			time.Sleep(300 * time.Millisecond)
		}
		publisher.suspendCheckpoints(false)
		w.end()
	})
}

// Jobs that move to another cluster by savepoint find each other again, although its registry has lower revisions.
func TestSimulatedPipeline_MoveToAnotherCluster(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		w.moveEarly()
		w.end()
	})
}

// After both jobs have moved, the publisher restarts without state. The subscriber must accept its generation as newer.
func TestSimulatedPipeline_StatelessRestartAfterAMove(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.missing = netty.OnMissing(netty.SkipToEarliest)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		w.moveEarly()
		time.Sleep(500 * time.Millisecond)
		w.jobs[0].restartWithoutState()
		w.ended()
	})
}

// A parallel publisher restarts without state. A subscriber with SkipToEarliest continues and reads to the end.
func TestSimulatedPipeline_SubscriberSkipsStatelessRestart(t *testing.T) {
	simtest.Run(t, 1, func(t *testing.T) {
		w := newSimWorld(t, 1)
		w.missing = netty.OnMissing(netty.SkipToEarliest)
		w.start([][]int{{}, {0}}, netty.ExactlyOnce)
		publisher, subscriber := w.jobs[0], w.jobs[1]
		publisher.rescale(2)
		publisher.crash(errCrash)
		for subscriber.world.size() == 0 {
			time.Sleep(50 * time.Millisecond)
		}
		publisher.restartWithoutState()
		if w.ended() {
			subscriber.world.mu.Lock()
			defer subscriber.world.mu.Unlock()
			if n := len(numbers(subscriber.world.records)); n != simRecords {
				t.Errorf("it has read %d of %d records", n, simRecords)
			}
		}
	})
}

// Two jobs subscribe under one name at the same time. One reads everything, and the other is refused.
func TestSimulatedPipeline_TwoJobsOfOneName(t *testing.T) {
	for seed := range prereq.Size[uint64](6, 30) {
		simtest.Run(t, seed, func(t *testing.T) {
			w := newSimWorld(t, seed)
			w.name = "reader"
			w.start([][]int{{}, {0}, {0}}, netty.AtLeastOnce)
			w.jobs[0].pause(20 * time.Second) // keeps the winner from finishing and freeing the name too early
			if !w.ended() {
				return
			}
			won, lost := w.jobs[1], w.jobs[2]
			if won.refused.Load() {
				won, lost = lost, won
			}
			if n := len(numbers(won.world.records)); won.refused.Load() || !lost.refused.Load() || n != simRecords {
				t.Errorf("seed %d: refused: %t and %t; one has read %d records", seed, won.refused.Load(), lost.refused.Load(), n)
			}
		})
	}
}

const simRecords = 120

// numbers returns the distinct record numbers, without the bits that identify attempts.
func numbers(records []uint64) []uint64 {
	var all []uint64
	for _, v := range records {
		all = append(all, v&(1<<20-1))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

var (
	errCrash    = errors.New("it crashes")
	errOverTime = errors.New("the simulation is over")
)

// simWorld is what the jobs of a simulation share.
type simWorld struct {
	t          *testing.T
	ctx        context.Context
	jobs       []*simJob
	missing    netty.Option   // OnMissing option of all sources; nil for the default
	name       string         // subscriber name of all sources; if empty, each job has its own
	log        *slog.Logger   // logger of all jobs; nil discards
	tight      bool           // the buffers of sinks hold a few records
	lazy       bool           // after the first few, checkpoints are taken on request only
	joins      chan struct{}  // if set, the last job starts when it is closed, and no publisher waits for it
	over       chan struct{}  // closed when all jobs have ended
	background sync.WaitGroup // goroutines that complete checkpoints asynchronously

	disturbed atomic.Bool // a job was restarted manually, so others may fail permanently

	mu        sync.Mutex
	registry  operator.Registry
	reachable time.Time // end of the current registry outage
	random    *rand.Rand
	listeners map[string]*pipeListener
	ports     int
	conns     []*slowConn
}

func newSimWorld(t *testing.T, seed uint64) *simWorld {
	w := &simWorld{t: t, ctx: t.Context(), over: make(chan struct{}), random: rand.New(rand.NewPCG(seed, 0)), listeners: map[string]*pipeListener{}, registry: operator.NewMemoryRegistry()}
	for range 1000 { // raise the revision, so that a registry after a move has lower ones
		if _, err := w.registry.Commit(w.ctx); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

// start starts one job for each element of shape, which lists the jobs that it reads.
func (w *simWorld) start(shape [][]int, d netty.Delivery) {
	w.say("shape %v, %s", shape, d)
	for i, reads := range shape {
		w.jobs = append(w.jobs, w.newJob(i, reads, shape, d))
	}
	var running sync.WaitGroup
	for _, j := range w.jobs {
		running.Go(func() {
			if w.joins != nil && j.index == len(shape)-1 {
				<-w.joins
			}
			j.run()
		})
	}
	go func() { running.Wait(); close(w.over) }()
}

// move restores all jobs on another cluster, provided that each has a final checkpoint and much input left.
func (w *simWorld) move() bool {
	for _, j := range w.jobs {
		if !j.movable() {
			return false
		}
	}
	w.mu.Lock()
	w.registry = operator.NewMemoryRegistry()
	w.mu.Unlock()
	for _, j := range w.jobs {
		j.crash(errors.New("it moves to another cluster"))
	}
	return true
}

// moveEarly moves all jobs after a few records. It pauses the first job until the move succeeds.
func (w *simWorld) moveEarly() {
	time.Sleep(300 * time.Millisecond)
	w.jobs[0].pause(time.Hour)
	for !w.move() {
		time.Sleep(50 * time.Millisecond)
	}
	w.jobs[0].pause(0)
}

func (w *simWorld) topics() operator.Registry {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.registry
}

func (w *simWorld) say(format string, args ...any) {
	if *loud {
		_, _ = fmt.Fprintf(os.Stderr, "%s "+format+"\n", append([]any{time.Now().Format("05.000000")}, args...)...)
	}
}

func (j *simJob) logger() *slog.Logger {
	if !*loud {
		return cmp.Or(j.log, slog.New(slog.DiscardHandler))
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil)).With("job", j.index)
}

func (w *simWorld) draw(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.IntN(n)
}

// cut breaks all connections. It closes them, or silently drops their data in one or both directions.
func (w *simWorld) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	how := w.random.IntN(6)
	w.say("connections break: %d", how)
	for _, c := range w.conns {
		if how > 2 {
			_ = c.Close()
			continue
		}
		c.dropReads.Store(how != 0)
		c.dropWrites.Store(how != 1)
	}
	w.conns = nil
}

// pipeListener is a net.Listener for in-memory pipes.
type pipeListener struct {
	w       *simWorld
	address string
	conns   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (w *simWorld) listen(context.Context) (net.Listener, string, int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ports++
	l := &pipeListener{w: w, address: net.JoinHostPort("sim", strconv.Itoa(w.ports)), conns: make(chan net.Conn), closed: make(chan struct{})}
	w.listeners[l.address] = l
	return l, "sim", w.ports, nil
}

func (w *simWorld) dial(ctx context.Context, address string) (net.Conn, error) {
	select {
	case <-time.After(time.Duration(w.draw(5)) * time.Millisecond):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	w.mu.Lock()
	l := w.listeners[address]
	w.mu.Unlock()
	if l == nil {
		return nil, errors.New("nobody listens at " + address)
	}
	here, there := net.Pipe()
	select {
	case l.conns <- there:
	case <-l.closed:
		return nil, errors.New("nobody listens at " + address)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	c := &slowConn{Conn: here, w: w}
	w.conns = append(w.conns, c)
	return c, nil
}

// slowConn delays reads, and can be made to drop incoming or outgoing data.
type slowConn struct {
	net.Conn
	w                     *simWorld
	dropReads, dropWrites atomic.Bool
}

func (c *slowConn) Write(p []byte) (int, error) {
	if c.dropWrites.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for err == nil && c.dropReads.Load() {
		n, err = c.Conn.Read(p)
	}
	time.Sleep(time.Duration(c.w.draw(300)) * time.Microsecond)
	return n, err
}

// simJob simulates a job and its JobMaster. The job's single task runs all subtasks of the publishing sink.
type simJob struct {
	*simWorld
	index, depth int
	reads        []int
	delivery     netty.Delivery
	env          *stream.Env
	id           core.JobID
	world        world
	attempt      int
	sources      int // number of source nodes, which precede the sinks
	publishes    bool
	joinedAt     uint64 // the number of the first record that was published after it had subscribed

	mu            sync.Mutex
	complete      []*simCheckpoint // the latest final checkpoint and all later ones
	next          int64
	final         int64                   // ID of the latest final checkpoint
	kill          context.CancelCauseFunc // cancels the current attempt
	task          *simTask
	settled       map[core.OperatorID]int64
	width         int       // parallelism of the publishing sink in the next attempt
	pausedUntil   time.Time // the sources are paused until then
	noCheckpoints bool
	downFor       time.Duration // the time between this attempt and the next; only the task sets it

	refused atomic.Bool // another job uses its subscriber name

	finals   []*simCheckpoint // all checkpoints that became final
	manually func()           // if set, turns the next attempt into a newly submitted job
	failure  error            // the error that failed the job permanently
}

type simCheckpoint struct {
	id    int64
	state []*snapshot.Memory // one per subtask of the publishing sink; the first also has the other operators
	final bool
}

// rescale sets the parallelism of the publishing sink from the next attempt on.
func (j *simJob) rescale(width int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.say("job %d will have %d subtasks", j.index, width)
	j.width = width
}

// pause stops the job's sources for the given time.
func (j *simJob) pause(d time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.say("job %d rests for %v", j.index, d)
	j.pausedUntil = time.Now().Add(d)
}

// stop ends the attempt of a job without inputs at a final checkpoint, and resumes from there after the given time.
func (j *simJob) stop(d time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	task := j.task
	task.Run(func() {
		j.say("job %d stops for %v", j.index, d)
		for before := j.latestFinal(); j.latestFinal() == before; {
			task.checkpoint()
		}
		task.completed(j.latestFinal())
		j.downFor = d
		runtime.Goexit()
	})
}

func (j *simJob) latestFinal() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.final
}

// suspendCheckpoints turns the job's checkpoints off, or on again.
func (j *simJob) suspendCheckpoints(suspend bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.noCheckpoints = suspend
}

func (j *simJob) movable() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.world.mu.Lock()
	defer j.world.mu.Unlock()
	return j.final > 0 && len(j.world.records) < simRecords/2
}

func (j *simJob) paused() (until time.Time, keeps bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.pausedUntil, j.noCheckpoints
}

func (w *simWorld) newJob(index int, reads []int, shape [][]int, d netty.Delivery) *simJob {
	j := &simJob{simWorld: w, index: index, reads: reads, delivery: d, next: 1, id: core.NewJobID(), width: 1 + w.draw(2)}
	for _, r := range reads {
		j.depth = max(j.depth, w.jobs[r].depth+1)
	}
	env := stream.NewEnv("job "+strconv.Itoa(index), nil)
	env.Checkpointing(stream.Every(time.Second))
	meet := netty.Register(func(*stream.RuntimeContext) netty.RegisterServerHandler {
		return netty.HandlerOf(unreliable{w.topics(), w})
	})
	var all []*stream.Stream[uint64]
	if len(reads) == 0 {
		all = append(all, stream.From(env, datagen.Generate(number, datagen.Count(simRecords), datagen.Rate(100))))
	}
	options := []netty.Option{netty.As(cmp.Or(w.name, "job "+strconv.Itoa(index))), netty.Deliver(d), meet}
	if w.missing != nil {
		options = append(options, w.missing)
	}
	for _, r := range reads {
		all = append(all, stream.From(env, netty.Source[uint64]("topic-"+strconv.Itoa(r), options...)))
	}
	readers := 0
	for _, r := range shape {
		if slices.Contains(r, index) {
			readers++
		}
	}
	j.env, j.sources, j.publishes = env, len(all), readers > 0
	if w.name != "" && j.publishes {
		j.width, readers = 3, 1
	}
	stream.To(all[0], j.world.sink())
	if w.joins != nil && slices.Contains(shape[len(shape)-1], index) {
		readers--
	}
	if j.publishes {
		stream.To(all[0], netty.Sink[uint64]("topic-"+strconv.Itoa(index), meet, netty.WaitFor(readers)))
	}
	return j
}

func (j *simJob) ids() (all []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, c := range j.complete[:min(len(j.complete), 5)] {
		all = append(all, fmt.Sprintf("%d final=%t", c.id, c.final))
	}
	return all
}

// crash ends the attempt at once.
func (j *simJob) crash(why error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.kill != nil {
		j.say("job %d: %v", j.index, why)
		j.kill(why)
	}
}

// restartWithoutState crashes the job and discards its checkpoints, unless it has ended.
func (j *simJob) restartWithoutState() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.kill != nil {
		j.complete, j.final = nil, 0
		j.kill(errCrash)
	}
}

// run runs attempts until one has finished.
func (j *simJob) run() {
	for {
		ctx, kill := context.WithCancelCause(j.ctx)
		j.mu.Lock()
		if j.manually != nil {
			j.manually()
			j.manually = nil
		}
		j.kill, j.settled = kill, map[core.OperatorID]int64{}
		var from *simCheckpoint
		unsettled := int64(0)
		if n := len(j.complete); n > 0 {
			if from = j.complete[n-1]; !from.final {
				unsettled = j.final + 1
			}
		}
		j.attempt++
		attempt := j.attempt
		task := &simTask{job: j, ctx: ctx, wake: make(chan struct{}, 1), width: j.width, begins: j.next}
		j.task = task
		j.mu.Unlock()
		finished := make(chan bool)
		go func() { // the task's goroutine, which GoBack may terminate
			done := false
			defer func() { finished <- done }()
			done = task.run(from, unsettled, attempt)
		}()
		done := <-finished
		if j.refused.Load() {
			// a real cluster is slow to close a failed job's tasks, and other jobs may be refused meanwhile
			time.Sleep(5 * time.Second)
		}
		task.close()
		kill(nil)
		if done || j.refused.Load() || j.failed() != nil || errors.Is(context.Cause(ctx), errOverTime) {
			j.mu.Lock()
			j.kill = nil
			j.mu.Unlock()
			j.say("job %d has ended", j.index)
			return
		}
		if j.downFor > 0 { // The topics of a job go when it ends.
			forgetTopic(j.t, j.topics(), fmt.Sprint("topic-", j.index))
		}
		time.Sleep(j.downFor + time.Duration(j.draw(50))*time.Millisecond)
		j.downFor = 0
	}
}

// stored records a complete checkpoint.
func (j *simJob) stored(id int64, m []*snapshot.Memory) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if n := len(j.complete); n > 0 && j.complete[n-1].id > id {
		return // a later checkpoint completed first
	}
	j.say("job %d: checkpoint %d is complete", j.index, id)
	c := &simCheckpoint{id: id, state: m}
	j.complete = append(j.complete, c)
	j.settle()
	if !c.final && len(j.reads) == 1 && j.draw(5) > 0 {
		j.task.Run(func() { j.task.held(id) })
	}
}

// settle marks the checkpoints that have become final, and usually notifies the task. The lock is held.
func (j *simJob) settle() {
	least := int64(math.MaxInt64)
	if j.delivery == netty.ExactlyOnce {
		for i := range j.reads {
			least = min(least, j.settled[operatorID(i)])
		}
	}
	last := -1
	for i, c := range j.complete {
		if c.id <= least && !c.final {
			c.final, last = true, i
		}
	}
	if last < 0 {
		return
	}
	id := j.complete[last].id
	j.final, j.finals = id, append(j.finals, j.complete[last])
	j.complete = slices.Clone(j.complete[last:])
	j.say("job %d: checkpoint %d is final", j.index, id)
	if j.draw(5) > 0 { // the notification may be lost
		j.task.Run(func() { j.task.completed(id) })
	}
}

// event handles a source's request to settle a checkpoint or to roll back.
func (j *simJob) event(task *simTask, op core.OperatorID, payload []byte) {
	var e pb.SourceEvent
	if err := proto.Unmarshal(payload, &e); err != nil {
		j.t.Error(err)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.task != task {
		return
	}
	switch e := e.Event.(type) {
	case *pb.SourceEvent_Settled:
		j.settled[op] = max(j.settled[op], e.Settled.Checkpoint)
		j.settle()
	case *pb.SourceEvent_Void:
		j.say("job %d goes back to checkpoint %d", j.index, e.Void.After)
		for len(j.complete) > 0 && j.complete[len(j.complete)-1].id > e.Void.After {
			last := j.complete[len(j.complete)-1]
			if last.final {
				j.t.Errorf("job %d has to forget checkpoint %d, which is final", j.index, last.id)
				return
			}
			j.complete = j.complete[:len(j.complete)-1]
		}
		j.kill(errors.New("it goes back"))
	}
}

func operatorID(index int) core.OperatorID { return core.OperatorID{1, byte(index)} }

// simTask is a task that runs all operators of its job.
type simTask struct {
	job       *simJob
	ctx       context.Context
	wake      chan struct{}
	idlers    []func()
	full      []func() bool
	requested bool     // a checkpoint was requested
	settle    []func() // see flowcontrol.Task.OnSettleRequest
	opened    []operator.Lifecycle
	all       []operator.Instance
	subtask   []int // subtask index of each element of all
	width     int   // parallelism of the publishing sink
	attempt   uint64
	begins    int64 // ID of this attempt's first checkpoint
	taken     int   // number of checkpoints taken

	// The event time of a job with one input.
	watermark atomic.Int64
	idle      atomic.Bool

	mu   sync.Mutex
	todo []func()
}

func (k *simTask) Context() context.Context { return k.ctx }
func (k *simTask) Run(fn func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.todo = append(k.todo, fn)
	select {
	case k.wake <- struct{}{}:
	default:
	}
}
func (k *simTask) Now() time.Time                     { return time.Now() }
func (k *simTask) At(time.Time, func()) (stop func()) { panic("no timers here") }
func (k *simTask) Fail(err error) {
	switch {
	case k.ctx.Err() != nil:
	case k.job.name != "" && strings.Contains(err.Error(), "a name is used by one job at a time"):
		k.job.refused.Store(true)
	case stream.IsPermanent(err) && k.job.disturbed.Load():
		k.job.mu.Lock()
		k.job.failure = err
		k.job.mu.Unlock()
	default:
		k.job.t.Errorf("job %d: %v", k.job.index, err)
		k.job.crash(errOverTime)
	}
	runtime.Goexit()
}
func (k *simTask) SendEvent(op core.OperatorID, payload []byte) { k.job.event(k, op, payload) }
func (k *simTask) OnIdle(fn func())                             { k.idlers = append(k.idlers, fn) }
func (k *simTask) Throttle(full func() bool)                    { k.full = append(k.full, full) }
func (k *simTask) PauseSources(full func() bool)                { k.Throttle(full) }
func (k *simTask) OnSettleRequest(fn func())                    { k.settle = append(k.settle, fn) }
func (k *simTask) RequestCheckpoint(int64)                      { k.Run(func() { k.requested = true }) }
func (k *simTask) Yield()                                       { panic("nothing yields here") }
func (k *simTask) Metrics(core.OperatorID) operator.MetricGroup { return operator.Unmeasured{} }
func (k *simTask) Accumulate(_ string, a operator.Accumulator) (operator.Accumulator, error) {
	return a, nil
}

// The task also connects the sources to the sinks. It stamps each record with the attempt, in 8 bits per job depth.

func (k *simTask) Record(v *uint64, ts int64) {
	k.idle.Store(false)
	made := *v | k.attempt<<(20+8*k.job.depth)
	to := k.job.draw(k.width)
	for i, s := range k.all[k.job.sources:] {
		if i == 0 || i == 1+to { // the transactional sink, and one random subtask of the publishing sink
			one := made
			s.Inputs[0].(operator.Node[uint64]).Record(&one, ts)
		}
	}
}
func (k *simTask) End() {}

// run returns true when everything is done, false when the attempt was killed.
func (k *simTask) run(from *simCheckpoint, unsettled int64, attempt int) bool {
	k.attempt = uint64(attempt)
	g, err := k.job.env.StreamGraph()
	if err != nil {
		k.Fail(err)
	}
	nodes := slices.Clone(g.Nodes)
	slices.SortStableFunc(nodes, func(a, b *graph.StreamNode) int {
		return cmp.Compare(b2i(a.Kind != graph.Source), b2i(b.Kind != graph.Source))
	})
	if !k.job.publishes {
		k.width = 1
	}
	for i, n := range nodes {
		publishes := k.job.publishes && i == len(nodes)-1
		subtasks := 1
		if publishes {
			subtasks = k.width
		}
		for subtask := range subtasks {
			ctx := &operator.Context{
				Job: k.job.id, JobName: "job", Name: n.Name, Operator: operatorID(i), Subtask: subtask, Parallelism: subtasks, MaxParallelism: 4,
				Attempt: core.ExecutionAttemptID{Attempt: attempt}, Log: k.job.logger(), Task: k, Checkpointing: true,
				Pipelines: &operator.Pipelines{Registry: k.job.topics(), Listen: k.job.listen, Dial: k.job.dial},
			}
			ctx.Services.Flow = k
			settings := map[string]string{"nettyconnector.registerserver.lease": "2s"}
			if k.job.tight {
				settings["nettyconnector.buffer.memory"], settings["nettyconnector.buffer.disk"] = "1000", "0"
			}
			ctx.Pipelines.Settings = settings
			if from != nil {
				state := from.state
				if !publishes {
					state = state[:1]
				}
				ctx.Restored = snapshot.Restore(from.id, operatorID(i), state)
				ctx.Restored.Unsettled = unsettled
			}
			inst, err := n.New(ctx, []any{operator.Node[uint64](k)})
			if err != nil {
				k.Fail(err)
			}
			k.all, k.subtask = append(k.all, inst), append(k.subtask, subtask)
		}
	}
	for _, inst := range slices.Backward(k.all) {
		k.opened = append(k.opened, inst.Lifecycle)
		if err := inst.Lifecycle.Open(); err != nil {
			k.Fail(err)
		}
	}
	return k.loop()
}

func (k *simTask) loop() bool {
	over := make([]bool, k.job.sources)
	checkpoint := time.Now()
	begin := func() { checkpoint = time.Now().Add(time.Duration(20+k.job.draw(300)) * time.Millisecond) }
	begin()
	for {
		k.runQueued()
		pausedUntil, noCheckpoints := k.job.paused()
		if requested := k.requested; requested || !time.Now().Before(checkpoint) {
			k.requested = false
			idle := k.job.lazy && !requested && k.taken >= 3 && slices.Contains(over, false)
			if !noCheckpoints && !idle {
				k.checkpoint()
			}
			if requested {
				for _, fn := range k.settle {
					fn()
				}
			}
			begin()
		}
		wait := checkpoint
		if time.Now().After(pausedUntil) && !slices.ContainsFunc(k.full, func(full func() bool) bool { return full() }) {
			busy := false
			for i, done := range over {
				if done {
					continue
				}
				switch next := k.all[i].Source.Poll(1 + k.job.draw(10)); next.State {
				case operator.NextNow:
					busy = true
				case operator.NextAt:
					if next.At.Before(wait) {
						wait = next.At
					}
				case operator.NextEnd:
					over[i] = true
					if !slices.Contains(over, false) {
						for _, s := range k.all[k.job.sources:] {
							s.Inputs[0].(operator.Node[uint64]).End()
						}
					}
				case operator.NextEvent:
				}
			}
			if busy {
				continue
			}
		}
		if !slices.Contains(over, false) && !slices.ContainsFunc(k.all, func(i operator.Instance) bool {
			c, ok := i.Lifecycle.(operator.Committer)
			return ok && c.Uncommitted()
		}) {
			return true
		}
		for _, fn := range k.idlers {
			fn()
		}
		timer := time.NewTimer(time.Until(wait))
		select {
		case <-k.wake:
		case <-timer.C:
		case <-k.ctx.Done():
			timer.Stop()
			return false
		}
		timer.Stop()
	}
}

// runQueued runs the functions that were passed to Run.
func (k *simTask) runQueued() {
	k.mu.Lock()
	todo := k.todo
	k.todo = nil
	k.mu.Unlock()
	for _, fn := range todo {
		if k.ctx.Err() != nil {
			runtime.Goexit()
		}
		fn()
	}
}

// checkpoint takes a checkpoint, which is sometimes aborted before it completes.
func (k *simTask) checkpoint() {
	k.job.mu.Lock()
	id := k.job.next
	k.job.next++
	k.taken++
	k.job.mu.Unlock()
	all := make([]*snapshot.Memory, k.width)
	for i := range all {
		all[i] = &snapshot.Memory{Subtask: i}
	}
	for n, i := range k.all {
		if f, ok := i.Lifecycle.(operator.Forwarder); ok {
			f.BeforeBarrier()
		}
		if s, ok := i.Lifecycle.(operator.Snapshotter); ok {
			if err := s.Snapshot(all[k.subtask[n]], &operator.Barrier{ID: id, Unbroken: k.begins}); err != nil {
				k.Fail(err)
			}
		}
	}
	for _, m := range all {
		if err := m.Finish(k.ctx); err != nil {
			return
		}
	}
	if k.job.draw(8) == 0 {
		return
	}
	k.job.checkPositionCount(id, all)
	if k.job.draw(3) == 0 { // complete it after a delay
		k.job.background.Go(func() {
			time.Sleep(time.Duration(k.job.draw(30)) * time.Millisecond)
			k.Run(func() { k.job.stored(id, all) })
		})
		return
	}
	k.job.stored(id, all)
}

// checkPositionCount checks that a checkpoint stores no more positions per subscriber than it has streams.
func (j *simJob) checkPositionCount(id int64, all []*snapshot.Memory) {
	restored := snapshot.Restore(id, operatorID(j.sources+1), all)
	if err := restored.Find(snapshot.Raw, "attached/pipeline", func(p *snapshot.Part, section int) error {
		first := true
		return p.Read(section, core.KeyGroupRange{}, func(_ int, piece []byte) error {
			if !first {
				return nil
			}
			first = false
			var state struct {
				Streams     []struct{}
				Subscribers []struct{ Positions []struct{} }
			}
			err := json.Unmarshal(piece, &state)
			for _, x := range state.Subscribers {
				if len(x.Positions) > len(state.Streams) {
					j.t.Errorf("job %d: checkpoint %d has %d positions of a subscriber in the %d streams of subtask %d", j.index, id, len(x.Positions), len(state.Streams), p.Subtask)
				}
			}
			return err
		})
	}); err != nil {
		j.t.Error(err)
	}
}

func (k *simTask) held(id int64) {
	for _, i := range k.all {
		if h, ok := i.Lifecycle.(operator.Holder); ok {
			h.CheckpointHeld(id)
		}
	}
}

func (k *simTask) completed(id int64) {
	for _, i := range k.all {
		if c, ok := i.Lifecycle.(operator.Committer); ok {
			if err := c.CheckpointCompleted(id); err != nil {
				k.Fail(err)
			}
		}
	}
}

// close closes the opened operators. It is called after the task's goroutine has ended.
func (k *simTask) close() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, l := range k.opened {
			if err := l.Close(); err != nil && k.ctx.Err() == nil {
				k.job.t.Errorf("job %d: close: %v", k.job.index, err)
			}
		}
	}()
	<-done
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}
