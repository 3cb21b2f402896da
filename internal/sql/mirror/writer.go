package mirror

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/shared/mirrortable"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// sinkWriter is a writer with the optional methods that the sink operator would call.
type sinkWriter[T any] struct {
	*operators.Resolved
	Write func(*T) error
}

func resolveWriter[T any](w stream.Writer[T]) *sinkWriter[T] {
	return &sinkWriter[T]{operators.Resolve(w), w.Write}
}

func (r *run) openSink() (*connect.Sink, error) {
	if !r.m.target.IsLog {
		return connect.OpenSink(r.shape.table, false)
	}
	c, err := connect.Open(withHeaders(r.shape.table))
	if err != nil {
		return nil, err
	}
	return c.(mirrortable.Log).ChangelogSink(r.t.Name)
}

func (r *run) openWriter() (err error) {
	if r.writer != nil {
		return nil
	}
	sink, err := r.openSink()
	if err == nil && r.m.sessions != nil {
		err = r.takeSession()
	}
	if err != nil {
		return err
	}
	defer func() {
		if r.writer == nil && r.m.sessions != nil {
			<-r.m.sessions
		}
	}()
	if sink.GetsDeletions != nil {
		sink.GetsDeletions(false)
	}
	r.host = newHost(r.ctx, r.m.op, r.t.id)
	// An attempt that was replaced would otherwise write old rows in a session that its successor has never seen.
	if r.m.op.Services.ConfirmAttempt != nil && !sink.ExactlyOnce && !function.ConfirmAttempt(r.ctx, r.host.rt) {
		return errors.New("the JobManager has not confirmed that this attempt may still write")
	}
	w, err := sink.Open(r.host.rt)
	if err != nil {
		return err
	}
	r.writer = resolveWriter(w)
	if staging, ok := w.(mirrortable.Committed); ok {
		tables := int(r.m.count.Load())
		if staging.Share(tables); r.committer == nil {
			committer, err := staging.OpenCommitter(newHost(r.ctx, r.m.op, r.t.id).rt, tables)
			if err != nil {
				return err
			}
			r.committer = resolveWriter(committer)
		}
	}
	return nil
}

// takeSession asks the idle writers of other tables to make room, if there is none.
func (r *run) takeSession() error {
	r.busySince.Store(0)
	defer func() { r.busySince.Store(time.Now().UnixNano()) }()
	for ask := (chan struct{})(nil); ; ask = nil {
		if len(r.m.sessions) == cap(r.m.sessions) {
			ask = r.m.sessionWanted
		}
		select {
		case r.m.sessions <- struct{}{}:
			return nil
		case ask <- struct{}{}:
			if err := retry.Sleep(r.ctx, 5*time.Millisecond); err != nil { // The other one is closing its writer.
				return err
			}
		case <-time.After(time.Second):
		case <-r.ctx.Done():
			return context.Cause(r.ctx)
		}
	}
}

// drain makes the written rows durable.
func (r *run) drain() error {
	w := r.writer
	switch {
	case w == nil:
		return nil
	case w.Stager != nil:
		var failed error
		err := r.inTurn(r.m.stages, func(*turn) error {
			return w.Stager.Stage(func(staged []byte) { failed = cmp.Or(failed, r.committer.Write(&staged)) })
		})
		return cmp.Or(err, failed)
	default: // The writers of these targets can go on after Finish.
		return cmp.Or(w.Flush(), w.Finish())
	}
}

func (r *run) closeWriter() error {
	if err := r.drain(); err != nil || r.writer == nil {
		return err
	}
	return r.dropWriter()
}

func (r *run) dropWriter() error {
	w := r.writer
	if r.writer = nil; r.m.sessions != nil {
		defer func() { <-r.m.sessions }()
	}
	return w.Close()
}

// rest frees what a table without changes does not need.
func (r *run) rest() (err error) {
	if r.owesMark {
		r.tryMarkKeeping()
	}
	if r.idle++; r.idle < 2 || r.open != nil {
		return nil
	}
	r.mappers = nil
	isCommitted := r.last == nil || isClosed(r.last.done)
	if err = r.closeWriter(); err == nil && r.idle > 10 && r.committer != nil && isCommitted {
		err, r.committer = r.committer.Close(), nil
	}
	return err
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// seal ends the part of the table in a checkpoint. That is nil if it has none.
func (r *run) seal(checkpoint int64) (c *commit, isSynced bool, err error) {
	r.dirty.Store(false)
	if c, r.open = r.open, nil; c != nil {
		r.last, err = c, r.drain()
	}
	if r.committer != nil && r.committer.Transactional() && c != nil && err == nil {
		var all []stream.Prepared
		all, err = r.committer.Prepare(checkpoint)
		for _, p := range all {
			c.transactions = append(c.transactions, stream.Transaction{Checkpoint: checkpoint, Data: p.Data})
		}
		c.committer = r.committer.Resolved
	}
	return c, r.synced == r.wanted.Load(), err
}

// recommit takes the transactions of the restored checkpoint.
func (r *run) recommit(c *commit) error {
	if err := r.ready(); err != nil {
		return err
	}
	if err := r.openWriter(); err != nil {
		return err
	}
	if r.committer != nil {
		c.committer = r.committer.Resolved
	}
	r.last = c
	r.commits <- c
	return nil
}

// commitAll outlasts an outage of the target, because the other choice is to read the whole table again.
func (r *run) commitAll() error {
	for {
		var c *commit
		select {
		case c = <-r.commits:
		case <-r.ctx.Done():
			return nil
		}
		backoff := retry.NewBackoff(100*time.Millisecond, 30*time.Second)
		for left, tries := c.transactions, 0; len(left) > 0; tries++ {
			err := r.limited(r.m.committing, func(*turn) error { return c.committer.Commit(r.ctx, left[0]) })
			if err == nil && tries > len(c.transactions)-len(left) { // An earlier try has failed.
				r.report(clearError)
			}
			if err == nil {
				left = left[1:]
				continue
			}
			if stream.IsPermanent(err) || r.ctx.Err() != nil || tries >= commitTries {
				return err
			}
			r.m.noteError(r.t, "a commit has failed, and is tried again", err)
			if err := backoff.Wait(r.ctx); err != nil {
				return err
			}
		}
		for _, done := range append(c.covers, c.done) {
			close(done)
		}
		r.m.rt.Run(func() { r.m.trim(r.t) })
	}
}
