package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// host stands in for the task of a connector's reader or writer, so that its failure is only that of its table. The
// goroutine that uses the reader or writer calls act whenever wake is ready.
type host struct {
	operator.Task
	ctx  context.Context
	rt   *stream.RuntimeContext
	wake chan struct{} // has room for the one signal that is needed

	mu      sync.Mutex
	actions []func()
}

// newHost takes the context of the mirror's operator. The table gets an ID of its own, by which its sessions fence
// those of earlier attempts.
func newHost(ctx context.Context, op operator.Context, table string) *host {
	h := &host{Task: op.Task, ctx: ctx, wake: make(chan struct{}, 1)}
	id := sha256.Sum256(append(op.Operator[:], table...))
	copy(op.Operator[:], id[:])
	op.Task, op.Restored, op.Active, op.Log = h, nil, nil, op.Log.With("table", table)
	op.Services = op.Services.OffTask()
	h.rt = function.NewContext(&op)
	return h
}

func (h *host) Context() context.Context                   { return h.ctx }
func (*host) Now() time.Time                               { return time.Now() }
func (*host) OnIdle(func())                                {}
func (*host) Fail(err error)                               { panic(failure{err}) }
func (*host) Metrics(core.OperatorID) operator.MetricGroup { return operator.Unmeasured{} }

func (h *host) At(t time.Time, fn func()) (stop func()) {
	timer := time.AfterFunc(time.Until(t), func() { h.Run(fn) })
	return func() { timer.Stop() }
}

func (h *host) Run(fn func()) {
	h.mu.Lock()
	h.actions = append(h.actions, fn)
	h.mu.Unlock()
	signal(h.wake)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (h *host) act() {
	h.mu.Lock()
	actions := h.actions
	h.actions = nil
	h.mu.Unlock()
	for _, fn := range actions {
		fn()
	}
}

// failure is the panic of host.Fail.
type failure struct{ error }

// catch also turns other panics into errors, which then concern one table.
func catch(work func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failure:
			err = p.error
		default:
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return work()
}

// read lends all rows of a bounded source, split by split.
func (h *host) read(source stream.Source[vector.Batch], each func(*vector.Batch) error) (err error) {
	function.Operator(h.rt).Checkpointing, function.SourceOf(h.rt).SetState = false, func([]byte) {}
	var splits []stream.Split
	if err := source.Enumerate(h.rt, func(found ...stream.Split) { splits = append(splits, found...) }); err != nil {
		return err
	}
	open := func(s stream.Split) (stream.Reader[vector.Batch], error) { return source.OpenSplit(h.rt, s) }
	if source.OpenSubtask != nil {
		subtask, openErr := source.OpenSubtask(h.rt)
		if openErr != nil {
			return openErr
		}
		defer func() { err = cmp.Or(err, subtask.Close()) }()
		open = subtask.OpenSplit
	}
	for _, s := range splits {
		r, err := open(s)
		if err == nil {
			err = cmp.Or(catch(func() error { return h.readSplit(r, each) }), r.Close())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *host) readSplit(r stream.Reader[vector.Batch], each func(*vector.Batch) error) error {
	if w, ok := r.(stream.Waker); ok {
		w.SetWake(func() { signal(h.wake) })
	}
	for b := new(vector.Batch); h.ctx.Err() == nil; {
		_, status, err := r.Next(b)
		if err == nil && status == stream.Record {
			err = each(b)
		}
		if err != nil || status == stream.End {
			return err
		}
		if status != stream.Record {
			select {
			case <-h.wake:
				h.act()
			case <-time.After(100 * time.Millisecond): // The reader may have asked for a time.
			case <-h.ctx.Done():
			}
		}
	}
	return h.ctx.Err()
}
