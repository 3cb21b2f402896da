package webhook

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

// The sources pause while an outbox has maxBytes. A request counts twice its body, and requestBytes more.
const maxBytes, requestBytes = 16 << 20, 256

// A subtask that skips refused records blames the server after maxSkipped in a row, or if its input ends after
// maxSkippedOfAll and the server has accepted none.
const maxSkipped, maxSkippedOfAll = 100, 10

// outbox is the operator of a sink. It keeps each request as state until the server has answered it. All of it belongs
// to the task's goroutine, to which the goroutine of a request hands its result.
type outbox struct {
	*config
	base   *operators.Base
	store  store
	poster *poster

	// A request is in staged until its checkpoint is final, and then in the lane of its key.
	staged  []pending
	lanes   map[any][]pending
	ready   []any // the lanes that wait for their turn
	posting int
	results chan result // has room for all requests in progress
	bytes   int64
	account *memory.Account

	// A server may refuse everything. So skipped records stay in the store, ahead of their lanes, until it accepts one.
	skipped  []result
	accepted bool // any record, in this attempt

	barrier operator.Barrier // the last one
	hurried bool             // a checkpoint was requested since
	ended   bool             // its input

	reject  func(record any, ts int64, err error) // nil without an error policy
	letters operators.Control                     // nil without dead letters, and after their end

	life    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
}

type pending struct {
	request
	key      any
	after    int64 // the last barrier before it
	restored bool  // so an earlier attempt may have posted it
}

type result struct {
	key any
	err error
}

// Declare implements operator.Declarer.
func (o *outbox) Declare(snapshot.Writer) error { return o.store.open() }

func (o *outbox) Open() error {
	if !o.base.Op.Checkpointing || o.base.Op.Filling != nil {
		return stream.Permanent(errors.New("a webhook posts committed results only, so it needs periodic checkpoints " +
			"and cannot be refilled: call env.Checkpointing(stream.Every(...)), or set execution.checkpointing.interval"))
	}
	o.life, o.stop = context.WithCancel(o.base.Op.Task.Context())
	o.poster = newPoster(o.config, o.base.Op.Log)
	o.lanes, o.results = map[any][]pending{}, make(chan result, o.concurrency)
	o.account = memory.Open(o.life, "requests of a webhook")
	if o.base.Op.Passes {
		o.loseLetters()
	}
	o.base.Runtime.PauseSources(func() bool { return o.bytes > maxBytes })
	return o.store.open()
}

// AfterRestore implements operator.Restorer.
func (o *outbox) AfterRestore() error {
	restored := o.base.Op.Restored
	if restored == nil {
		return nil
	}
	o.barrier.ID = restored.Checkpoint
	o.store.each(func(key any, r request) { o.stage(pending{r, key, restored.Checkpoint - 1, true}) })
	return o.CheckpointCompleted(restored.Final())
}

func (o *outbox) Record(record any, ts int64) {
	o.base.Begin(ts)
	var body []byte
	err := operators.Catch(func() (err error) { // A panic in MarshalJSON is a matter for the error policy too.
		body, err = json.Marshal(record)
		return err
	})
	if err != nil {
		o.refuse(record, ts, err)
		return
	}
	// A random ID is stable, because nothing is posted before a final checkpoint has it.
	r := request{rand.Text(), string(body)}
	o.stage(pending{r, o.store.push(r, record, ts), o.barrier.ID, false})
	if o.bytes > maxBytes/2 && !o.hurried {
		o.hurried = true
		o.base.Runtime.RequestCheckpoint(o.barrier.ID)
	}
}

func (o *outbox) stage(p pending) {
	o.staged = append(o.staged, p)
	o.count(p.request, 1)
}

func (o *outbox) count(r request, sign int64) {
	o.bytes += sign * int64(2*len(r.Body)+requestBytes)
	o.account.Set(o.bytes)
}

// Snapshot implements operator.Snapshotter.
func (o *outbox) Snapshot(_ snapshot.Writer, b *operator.Barrier) error {
	o.barrier, o.hurried = *b, false
	return nil
}

// CheckpointCompleted implements operator.Committer.
func (o *outbox) CheckpointCompleted(checkpoint int64) error {
	for len(o.staged) > 0 && o.staged[0].after < checkpoint {
		p := o.staged[0]
		o.staged[0], o.staged = pending{}, o.staged[1:]
		if o.lanes[p.key] == nil {
			o.ready = append(o.ready, p.key)
		}
		o.lanes[p.key] = append(o.lanes[p.key], p)
	}
	switch {
	case checkpoint < o.barrier.ID || !o.barrier.Kind.Stops():
		o.dispatch()
	case o.barrier.Kind == operator.Drain: // After another stop, the job that resumes posts what is left.
		o.loseLetters()
		for o.dispatch(); o.posting > 0; o.dispatch() {
			o.settle(<-o.results)
		}
	}
	return nil
}

// Uncommitted implements operator.Committer.
func (o *outbox) Uncommitted() bool { return o.bytes > 0 }

// dispatch posts the first request of each lane whose turn it is.
func (o *outbox) dispatch() {
	for ; len(o.ready) > 0 && o.posting < o.concurrency && len(o.skipped) < maxSkipped; o.ready = o.ready[1:] {
		p := o.lanes[o.ready[0]][0]
		o.posting++
		o.running.Go(func() { // It ends with the answer, or with the attempt.
			err := operators.Catch(func() error { return o.poster.post(o.life, p.request, p.restored) })
			o.results <- result{p.key, err}
			o.base.Op.Task.Run(o.collect)
		})
	}
}

func (o *outbox) collect() {
	for len(o.results) > 0 {
		o.settle(<-o.results)
	}
	o.dispatch()
	o.endLetters()
}

func (o *outbox) settle(r result) {
	o.base.Enter()
	if r.err != nil && !errors.Is(r.err, errRecordRefused) {
		o.base.Fail(r.err)
	}
	o.posting--
	lane := o.lanes[r.key]
	o.count(lane[0].request, -1)
	if len(lane) == 1 {
		delete(o.lanes, r.key)
	} else {
		o.lanes[r.key], o.ready = lane[1:], append(o.ready, r.key)
	}
	switch {
	case r.err == nil:
		for _, s := range o.skipped {
			o.store.pop(s.key)
		}
		o.store.pop(r.key)
		o.skipped, o.accepted = nil, true
	case o.letters != nil:
		record, ts := o.store.pop(r.key)
		o.refuse(record, ts, r.err)
	default:
		o.refuse(nil, operator.NoTimestamp, r.err) // Only a letter needs the record.
		o.skipped = append(o.skipped, r)
		o.checkSkipped()
	}
}

// checkSkipped fails the attempt if the server seems to refuse everything.
func (o *outbox) checkSkipped() {
	n, limit := len(o.skipped), maxSkipped
	if o.ended && !o.Uncommitted() && !o.accepted {
		limit = maxSkippedOfAll
	}
	if n >= limit && o.posting == 0 {
		o.base.Fail(fmt.Errorf("the server has refused %d records in a row, which the checkpoint keeps: check the "+
			"address and the JSON that it expects, or give the sink DeadLetters if all of them are bad: %w",
			n, o.skipped[n-1].err))
	}
}

func (o *outbox) refuse(record any, ts int64, err error) {
	if o.reject == nil {
		o.base.Fail(fmt.Errorf("%w (to pass over such records, give the sink OnError or DeadLetters)", err))
	}
	o.reject(record, ts, err)
}

// FailsLate implements operators.LateFailer.
func (*outbox) FailsLate() bool { return true }

// RejectBy implements operators.LateFailer.
func (o *outbox) RejectBy(letters operators.Control, reject func(record any, ts int64, err error)) {
	o.letters, o.reject = letters, reject
}

// Watermark holds back the end of event time, which dead letters may still precede.
func (o *outbox) Watermark(ts int64) {
	if o.letters != nil && (ts != operator.MaxWatermark || !o.Uncommitted()) {
		o.letters.Watermark(ts)
	}
}

func (o *outbox) Idle() {
	if o.letters != nil {
		o.letters.Idle()
	}
}

func (o *outbox) End() {
	o.ended = true
	o.checkSkipped()
	o.endLetters()
}

func (o *outbox) endLetters() {
	if o.letters != nil && o.ended && !o.Uncommitted() {
		o.letters.Watermark(operator.MaxWatermark)
		o.letters.End()
		o.letters = nil
	}
}

// loseLetters reports further refused records as dropped, because no operator takes their letters any more.
func (o *outbox) loseLetters() {
	if o.letters != nil {
		dropped := drops.New(o.base.Op, "numRecordsSkipped")
		o.RejectBy(nil, func(_ any, _ int64, err error) { dropped.Add(drops.Failed, 1, err) })
	}
}

func (o *outbox) Close() error {
	if o.stop == nil { // It was not opened.
		return nil
	}
	o.stop()
	o.running.Wait()
	if len(o.lanes) > 0 {
		o.base.Op.Log.Warn("the webhook ends with committed records that it has not posted: they are posted when the "+
			"job continues from its latest checkpoint or savepoint", "keys", len(o.lanes))
	}
	o.poster.close()
	o.account.Close()
	return nil
}
