package serviceclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// maxDoubts limits the tries of unknown outcome, because the records themselves may be what fails the job.
const maxDoubts = 3

// Input sends records to an input.
type Input struct{ handle }

// OpenInput finds an input.
func (c *Client) OpenInput(ctx context.Context, name string, record servicewire.Shape) (*Input, error) {
	in := &Input{handle{client: c, name: servicewire.Name{Kind: servicewire.Input, Text: name}}}
	in.check = func(d *servicewire.Description) error { return record.Within(d.Value) }
	return in, in.open(ctx)
}

// HasIDs reports whether the input drops repeated records.
func (in *Input) HasIDs() bool { return in.checked.Load().Remembers > 0 }

// Send returns when a final checkpoint has the JSON values in body. After any error but Unknown, the job has none of
// them. waits says that it sits out backpressure.
func (in *Input) Send(ctx context.Context, body string, waits bool) (servicewire.Token, error) {
	if body == "" {
		// It is to commit what all sources have read, but its checkpoint may have passed some of them before the call.
		if _, err := in.send(ctx, body, waits); err != nil {
			return servicewire.Token{}, err
		}
	}
	return in.send(ctx, body, waits)
}

func (in *Input) send(ctx context.Context, body string, waits bool) (servicewire.Token, error) {
	if len(body) > servicewire.MaxSend {
		return servicewire.Token{}, in.named(servicewire.TooLarge.Because(
			"the records have %d bytes of JSON, and the limit of a call is %d", len(body), servicewire.MaxSend))
	}
	var reply servicewire.Reply
	var doubt error
	doubts, began := 0, time.Now()
	mayRepeat := func(r *route) bool { return doubts < maxDoubts && time.Since(began) < r.Remembers/2 }
	err := in.retry(ctx, func(r *route, deadline time.Time) (err error) {
		for backoff := retry.NewBackoff(5*time.Millisecond, time.Second); doubt == nil || mayRepeat(r); {
			limit := max(time.Until(deadline), time.Second).Milliseconds()
			reply, err = r.send(ctx, &servicewire.Request{Op: servicewire.Send, Body: body, Limit: limit})
			if errors.Is(err, servicewire.Unknown) {
				doubt, doubts = err, doubts+1
				if mayRepeat(r) {
					return servicewire.Unavailable
				}
			}
			if !waits || !errors.Is(err, servicewire.Busy) || time.Now().After(deadline) || backoff.Wait(ctx) != nil {
				return err
			}
		}
		return doubt
	})
	if err != nil && doubt != nil {
		err = doubt
	}
	if err != nil && ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		err = fmt.Errorf("%w (%w)", err, ctx.Err())
	}
	return reply.Token, in.named(err)
}
