package serviceclient

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// View reads a view. Each of its answers is at least as new as those that it has given before.
type View struct {
	handle
	mu    sync.Mutex
	floor servicewire.Token
}

// OpenView finds a view. Shapes that are nil fit any.
func (c *Client) OpenView(ctx context.Context, name string, key, value servicewire.Shape) (*View, error) {
	v := &View{client: c, name: servicewire.Name{Kind: servicewire.View, Text: name}}
	v.check = func(d *servicewire.Description) error {
		if key != nil && !slices.Equal(key, d.Key) {
			return servicewire.Mismatch.Because("the client's key is %s, but the job's is %s", key, d.Key)
		}
		return value.Within(d.Value)
	}
	return v, v.open(ctx)
}

// Key returns the shape of the view's keys.
func (v *View) Key() servicewire.Shape { return v.checked.Load().Key }

type readFunc func(r *route, after []servicewire.Token) (servicewire.Reply, error)

// read adds the floor to the tokens of a read, and raises it to the answer.
func (v *View) read(ctx context.Context, after []servicewire.Token, try readFunc) (reply servicewire.Reply, err error) {
	v.mu.Lock()
	after = append(slices.Clip(after), v.floor)
	v.mu.Unlock()
	err = v.retry(ctx, func(r *route, _ time.Time) (err error) {
		reply, err = try(r, after)
		return err
	})
	if err != nil {
		return servicewire.Reply{}, v.named(err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if reply.Token.Checkpoint > v.floor.Checkpoint {
		v.floor = reply.Token
	}
	return reply, nil
}

// Get returns the row of a key, or none.
func (v *View) Get(ctx context.Context, key string, after []servicewire.Token) (servicewire.Reply, error) {
	if len(key) > servicewire.MaxSend {
		return servicewire.Reply{}, v.named(servicewire.TooLarge.Because("the key has %d bytes", len(key)))
	}
	return v.read(ctx, after, func(r *route, after []servicewire.Token) (servicewire.Reply, error) {
		q := &servicewire.Request{Op: servicewire.Get, After: after, Body: key}
		reply, err := r.call(ctx, r.Owner(q.Body), q)
		f, failed := errors.AsType[*servicewire.Failure](err)
		if failed && f.Code == servicewire.Respelled {
			q.Body = f.Text
			return r.call(ctx, r.Owner(q.Body), q)
		}
		return reply, err
	})
}

// All returns the rows at one checkpoint. Unless limit is 0, it refuses a view of more than about so many bytes.
func (v *View) All(ctx context.Context, limit int64, after []servicewire.Token) (servicewire.Reply, error) {
	return v.read(ctx, after, func(r *route, after []servicewire.Token) (servicewire.Reply, error) {
		reply, err := r.call(ctx, 0, &servicewire.Request{Op: servicewire.Head, After: after})
		if err == nil {
			err = r.gather(ctx, 0, &servicewire.Request{Op: servicewire.Scan, Limit: limit / int64(r.Parallelism)}, &reply)
		}
		if errors.Is(err, servicewire.Forgotten) {
			err = servicewire.Unavailable.Because("%v", err)
		}
		return reply, err
	})
}

// Changes returns the rows that have changed since a checkpoint, or none after a few seconds without a change.
func (v *View) Changes(ctx context.Context, since servicewire.Token) (servicewire.Reply, error) {
	try := func(r *route, after []servicewire.Token) (servicewire.Reply, error) {
		q := &servicewire.Request{Op: servicewire.Changes, After: after, From: since.Checkpoint}
		reply, err := r.call(ctx, 0, q)
		if err == nil && reply.Token != since {
			err = r.gather(ctx, 1, q, &reply)
		}
		return reply, err
	}
	return v.read(ctx, []servicewire.Token{since}, try)
}

// gather asks the subtasks from first on for their rows at the checkpoint of a reply, and adds them to it.
func (r *route) gather(ctx context.Context, first int, q *servicewire.Request, reply *servicewire.Reply) error {
	q.After, q.To = []servicewire.Token{reply.Token}, reply.Token.Checkpoint
	parts, errs := make([]servicewire.Reply, r.Parallelism), make([]error, r.Parallelism)
	var calls sync.WaitGroup
	for i := first; i < r.Parallelism; i++ {
		calls.Go(func() { parts[i], errs[i] = r.call(ctx, i, q) })
	}
	calls.Wait()
	for _, part := range parts {
		reply.Rows = append(reply.Rows, part.Rows...)
	}
	return cmp.Or(errs...)
}
