package scoring

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/tally"
	"github.com/flink-go/flink-go/internal/ml/model"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

const (
	// linger is how long a batch that is not full waits in a task that is never idle.
	linger = 10 * time.Millisecond
	// overdraft is how many rows a throttled task may still add before it blocks, which would delay checkpoints.
	overdraft = 1 << 16
	// maxWithoutVersion bounds the rows that wait for the first version. Throttling would keep that version out too.
	maxWithoutVersion = 1 << 20
	// These limit each half of the cache: its outcomes, and their inputs.
	recentOutcomes, maxRecentBytes = 2048, 2 << 20
)

// Outcome is the prediction for some inputs.
type Outcome struct {
	Packed  string // the outputs
	Version string
	Digest  uint64 // of the version and the settings of the model
	Err     error  // why there is no prediction

	inputs  string // packed
	pending bool
}

// Client is the operator that a Queue serves. It gets records, watermarks and the end in their order of arrival.
type Client interface {
	// Admit returns the result of Ask, or nil if a record needs no prediction.
	Admit(record any) *Outcome
	// Deliver takes a record with the finished result of Admit.
	Deliver(record any, ts int64, o *Outcome)
	// Flush emits what Deliver has held back.
	Flush()
	operators.Control
}

// Queue holds records until the model has answered, and gathers their inputs into batches.
//
// The engine's async operator makes one call for each record, and has no keys. Here a call serves many records and an
// outcome several, and the Client reads and writes keyed state as a record enters and leaves. That operator also waits
// by Task.Yield, so it must begin a chain, whereas a Queue may be chained to a source.
type Queue struct {
	*Scorer
	// Owns, if it is not nil, reports whether a restored record belongs to the keys of this subtask.
	Owns func(record any) bool

	client  Client
	records *operators.Type
	entries []entry
	unsent  []*Outcome
	recent  [2]map[string]*Outcome // by inputs, the newer half first; nil without Share
	passed  int64                  // the last watermark

	scale       tally.Scale
	held        tally.Tally // the entries
	recentBytes int64       // of recent[0]

	batchRows, capacity int
	calls               int // under way
	finished            chan *call
	spare               []*call
	life                context.Context //nolint:containedctx // It ends the calls at Close.
	stop                context.CancelFunc
	running             sync.WaitGroup
	lingers             bool
	silence             silence
}

// entry is a record, or else a watermark or idleness.
type entry struct {
	record  any
	ts      int64 // of a record, or the watermark; NoTimestamp without a record is idleness
	outcome *Outcome
	bytes   int64
}

type call struct {
	outcomes []*Outcome
	in       *vector.Batch
	out      *model.Results
	err      error
}

// NewQueue returns a Queue for records of a type.
func NewQueue(b *operators.Base, m *Model, records *operators.Type, c Client) *Queue {
	q := &Queue{
		Scorer: NewScorer(b, m), client: c, records: records, passed: operator.NoTimestamp, batchRows: vector.MaxRows,
		stop: func() {}, scale: tally.ScaleOf(records.Go),
	}
	if r := m.Remote; r != nil {
		q.batchRows, q.capacity, q.finished = r.BatchRows, 2*r.BatchRows*r.Calls, make(chan *call, r.Calls)
	}
	return q
}

// Open implements operator.Lifecycle.
func (q *Queue) Open() error {
	task := q.base.Op.Task
	q.life, q.stop = context.WithCancel(drops.WithLog(task.Context(), q.base.Op.Log))
	task.OnIdle(q.Advance)
	if q.model.Remote != nil {
		q.base.Runtime.Throttle(func() bool { return len(q.entries) >= q.capacity || q.full() })
	}
	err := q.Scorer.Open()
	q.openAccount()
	if err == nil && q.model.Remote != nil {
		q.reportSilence()
	}
	return err
}

// openAccount tracks the rows that wait for the first version, which no backpressure may keep out. Later rows draw on
// the budget.
func (q *Queue) openAccount() {
	q.held.Account.Close()
	if q.predictor == nil {
		q.held.Account = memory.Track(q.life, "rows that wait for the first version of a model",
			"start the job that publishes it")
	} else {
		q.held.Account = memory.Open(q.life, "rows that wait for a model")
	}
	q.held.Set(q.held.Bytes())
}

func (q *Queue) full() bool { return q.predictor != nil && q.held.Full() }

// admit appends a record. It counts its inputs twice, because a call has another copy.
func (q *Queue) admit(record any, ts int64) {
	e := entry{record, ts, q.client.Admit(record), q.scale.Size(record)}
	if e.outcome != nil {
		e.bytes += 2 * int64(len(e.outcome.inputs))
	}
	q.entries = append(q.entries, e)
	q.held.Add(e.bytes)
}

// Close ends the calls and waits for them.
func (q *Queue) Close() error {
	q.stop()
	q.running.Wait()
	q.held.Account.Close()
	return q.Scorer.Close()
}

// Share makes Ask reuse the outcomes of recent equal inputs.
func (q *Queue) Share() { q.recent = [2]map[string]*Outcome{{}, {}} }

// Remember offers an earlier outcome to Ask, unless another version has made it.
func (q *Queue) Remember(inputs string, o *Outcome) {
	if o.Digest != q.digest {
		return
	}
	if len(q.recent[0]) >= recentOutcomes || q.recentBytes >= maxRecentBytes {
		q.recentBytes = 0
		clear(q.recent[1])
		q.recent[0], q.recent[1] = q.recent[1], q.recent[0]
	}
	q.recent[0][inputs] = o
	q.recentBytes += int64(len(inputs))
}

// Ask returns the outcome for some packed inputs, which is finished when it is delivered.
func (q *Queue) Ask(inputs string) *Outcome {
	for _, half := range q.recent {
		if o := half[inputs]; o != nil && o.Err == nil {
			return o
		}
	}
	o := &Outcome{inputs: inputs, pending: true, Digest: q.digest}
	q.unsent = append(q.unsent, o)
	if q.recent[0] != nil {
		q.Remember(inputs, o)
	}
	return o
}

// Direct reports whether the next record may bypass the queue, by a call of Predict.
func (q *Queue) Direct() bool {
	return q.model.Remote == nil && q.predictor != nil && len(q.entries) == 0
}

// Add takes over a record.
func (q *Queue) Add(record any, ts int64) {
	q.base.Enter()
	q.admit(record, ts)
	switch {
	case q.predictor == nil && len(q.entries) > maxWithoutVersion:
		q.base.Fail(fmt.Errorf("%w, and %d rows wait: start the job that publishes it", errNoVersion, maxWithoutVersion))
	case q.model.Remote == nil:
		if len(q.entries) >= q.batchRows || q.full() {
			q.Advance()
		}
	case q.full():
		q.send(1)
		q.awaitRoom()
		q.await(q.capacity + overdraft)
	default:
		q.send(q.batchRows)
		q.await(q.capacity + overdraft)
	}
	if !q.lingers {
		q.lingers = true
		q.base.Op.Task.At(q.base.Op.Task.Now().Add(linger), func() {
			q.lingers = false
			q.Advance()
		})
	}
}

// Second takes the next version of the model. It implements operators.TwoInputs.
func (q *Queue) Second(version any, _ int64) {
	q.Advance()
	first := q.predictor == nil
	if err := q.use(bytes.Clone(*version.(*[]byte))); err != nil {
		q.base.Fail(fmt.Errorf("switch to the next version of the model: %w", err))
	}
	clear(q.recent[0])
	clear(q.recent[1])
	if q.Advance(); first {
		q.openAccount()
	}
}

// Advance does all that needs no waiting.
func (q *Queue) Advance() {
	q.base.Enter()
	for len(q.finished) > 0 {
		q.finish(<-q.finished)
	}
	q.send(1)
	done := 0
	for ; done < len(q.entries) && (q.entries[done].outcome == nil || !q.entries[done].outcome.pending); done++ {
		q.held.Add(-q.entries[done].bytes)
		q.deliver(q.entries[done])
	}
	if done > 0 {
		clear(q.entries[:done])
		q.entries = q.entries[done:]
		q.client.Flush()
	}
}

func (q *Queue) deliver(e entry) {
	switch {
	case e.record != nil:
		q.client.Deliver(e.record, e.ts, e.outcome)
	case e.ts == operator.NoTimestamp:
		q.client.Idle()
	default: // Restored watermarks can be ahead of the input's.
		q.passed = max(q.passed, e.ts)
		q.client.Watermark(q.passed)
	}
}

// send starts the calls that would have at least some rows, as far as the limit allows.
func (q *Queue) send(least int) {
	remote := q.model.Remote
	for len(q.unsent) >= least && q.predictor != nil && (remote == nil || q.calls < remote.Calls) {
		c, n := q.newCall(), min(len(q.unsent), q.batchRows)
		c.outcomes = append(c.outcomes, q.unsent[:n]...)
		clear(q.unsent[:n])
		q.unsent = q.unsent[n:]
		for _, o := range c.outcomes {
			c.in.AppendRow(vector.Insert, o.inputs)
		}
		q.calls++
		if remote == nil {
			c.err = q.predict(q.life, c.in, c.out)
			q.finish(c)
			continue
		}
		q.running.Go(func() {
			answered := q.silence.begin(q.base.Op.Log)
			c.err = q.predictRemotely(q.life, c.in, c.out)
			answered()
			q.finished <- c // It has room for all calls.
			q.base.Op.Task.Run(q.Advance)
		})
	}
}

func (q *Queue) newCall() *call {
	if last := len(q.spare) - 1; last >= 0 {
		c := q.spare[last]
		q.spare = q.spare[:last]
		return c
	}
	return &call{in: q.model.NewInputs(), out: q.model.NewResults()}
}

func (q *Queue) finish(c *call) {
	q.calls--
	if c.err != nil {
		q.base.Fail(c.err)
	}
	var packed []byte
	results := vector.Batch{Columns: c.out.Columns}
	for row, o := range c.outcomes {
		packed = results.PackRow(packed[:0], row)
		*o = Outcome{Packed: string(packed), Version: c.out.Version, Digest: q.digest, Err: c.out.Failures[row]}
	}
	clear(c.outcomes)
	c.outcomes = c.outcomes[:0]
	c.in.Reset()
	c.out.Reset()
	q.spare = append(q.spare, c)
}

// await blocks the task until at most some entries wait for a remote model.
func (q *Queue) await(most int) { q.awaitWhile(func() bool { return len(q.entries) > most }) }

// awaitRoom blocks a throttled task that has added as much again as the budget allows.
func (q *Queue) awaitRoom() {
	most := 2 * q.held.Account.Allowance()
	q.awaitWhile(func() bool { return len(q.entries) > 1 && q.held.Bytes() > most })
}

func (q *Queue) awaitWhile(tooMany func() bool) {
	for tooMany() {
		q.Advance()
		if !tooMany() || q.calls == 0 {
			return
		}
		select {
		case c := <-q.finished:
			q.finish(c)
		case <-q.life.Done():
			q.base.Op.Task.Fail(context.Cause(q.life))
		}
	}
}

// Watermark implements operators.Control.
func (q *Queue) Watermark(ts int64) {
	if last := len(q.entries) - 1; last >= 0 && q.entries[last].record == nil {
		ts, q.entries = max(ts, q.entries[last].ts), q.entries[:last]
	}
	q.entries = append(q.entries, entry{ts: ts})
	q.Advance()
	if ts == operator.MaxWatermark {
		q.await(0)
	}
}

// Idle implements operators.Control.
func (q *Queue) Idle() {
	q.entries = append(q.entries, entry{ts: operator.NoTimestamp})
	q.Advance()
}

// End implements operators.Control.
func (q *Queue) End() {
	q.await(0)
	if len(q.entries) > 0 {
		q.base.Fail(errNoVersion)
	}
	q.client.End()
}

// BeforeBarrier implements operator.Forwarder. In a refill it waits for all answers, because the gates would take the
// rows of the history that come after the switch for new ones. It also waits between an input and a view.
func (q *Queue) BeforeBarrier() {
	if q.base.Op.Filling != nil || q.base.Inputs[0].Route.Awaited {
		q.await(0)
	}
	q.Advance()
}
