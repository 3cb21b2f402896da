package service

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"

	"github.com/flink-go/flink-go/internal/client/serviceclient"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// MaxSendBytes limits the JSON of the records of one Send, and the body of a request to [Input.Handler].
const MaxSendBytes = servicewire.MaxSend

// Input sends records to a job.
type Input[T any] struct {
	name    string
	input   *serviceclient.Input
	isArray bool         // in JSON
	held    atomic.Int64 // the bytes of the requests in its handlers
}

// OpenInput finds an input. T may leave out fields of the job's records, which are then zero, but one that the job
// lacks is ErrMismatch, here or after an upgrade.
func OpenInput[T any](ctx context.Context, c *Client, name string) (*Input[T], error) {
	shape, err := servicewire.ShapeOf(reflect.TypeFor[T]())
	if err != nil {
		return nil, fmt.Errorf("input %q: %w: %w", name, ErrInvalid, err)
	}
	input, err := c.inner().OpenInput(ctx, name, shape)
	if err != nil {
		return nil, err
	}
	return &Input[T]{name: name, input: input, isArray: shape[0].Type == "array"}, nil
}

// Send returns when a committed checkpoint has the records. The job gets all of them in their order, or none. Concurrent
// calls share a checkpoint. A read of one of the job's views that is given the Token includes their results.
//
// After ErrUnknownOutcome the job may have the records, and after any other error it does not. If the input has IDs, it
// is safe to send them again, and Send has itself tried that. Without records, it only commits what the job has read.
func (in *Input[T]) Send(ctx context.Context, records ...T) (Token, error) {
	return in.send(ctx, records, true)
}

func (in *Input[T]) send(ctx context.Context, records []T, waits bool) (Token, error) {
	var body strings.Builder
	for i := range records {
		text, err := servicewire.Marshal(&records[i], jsontext.EscapeForHTML(false))
		if errors.Is(err, servicewire.ErrNotUTF8) {
			err = fmt.Errorf("%w: send it as []byte", err)
		}
		if err != nil {
			return Token{}, fmt.Errorf("input %q: %w: record %d: %w", in.name, ErrInvalid, i+1, err)
		}
		body.Write(text)
		body.WriteByte('\n')
	}
	at, err := in.input.Send(ctx, strings.TrimSuffix(body.String(), "\n"), waits)
	return Token{at}, err
}
