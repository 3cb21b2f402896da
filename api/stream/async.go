package stream

import (
	"context"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/operators"
)

// DefaultAsyncCapacity is the default limit of in-flight Async records per subtask.
const DefaultAsyncCapacity = 100

// AsyncCall is a function that calls an external system, such as a database, with its settings for Async. Call and
// CallEmit create one; each method returns a modified copy.
type AsyncCall[T, U any] struct {
	one       func(context.Context, T) (U, error)
	many      func(context.Context, T, func(U)) error
	unordered bool
	capacity  int
	timeout   time.Duration
	instead   func(T) (U, error)
	retry     Retry
}

// Call wraps a function with one result per record. f runs on several goroutines at once and should return early when
// ctx ends.
func Call[T, U any](f func(ctx context.Context, v T) (U, error)) AsyncCall[T, U] {
	return AsyncCall[T, U]{one: f, capacity: DefaultAsyncCapacity}
}

// CallEmit is Call with any number of results. emit must not be called after f has returned. What a call emitted
// before it failed is dropped.
func CallEmit[T, U any](f func(ctx context.Context, v T, emit func(U)) error) AsyncCall[T, U] {
	return AsyncCall[T, U]{many: f, capacity: DefaultAsyncCapacity}
}

// Unordered emits results as they complete, but never reorders them across a watermark. By default results keep the
// order of the records.
func (c AsyncCall[T, U]) Unordered() AsyncCall[T, U] { c.unordered = true; return c }

// Capacity limits the in-flight records per subtask, including results that wait to be emitted. At the limit the
// operator applies backpressure. The default is DefaultAsyncCapacity.
func (c AsyncCall[T, U]) Capacity(n int) AsyncCall[T, U] { c.capacity = n; return c }

// Timeout limits the time per record, including retries. On a timeout, ctx ends and the attempt fails unless
// TimeoutWith is set. A call that ignores ctx counts toward Capacity until it returns. The default, 0, is no limit.
func (c AsyncCall[T, U]) Timeout(d time.Duration) AsyncCall[T, U] { c.timeout = d; return c }

// TimeoutWith supplies the result for a record that timed out. f runs on the task's goroutine and must not block.
func (c AsyncCall[T, U]) TimeoutWith(f func(v T) (U, error)) AsyncCall[T, U] { c.instead = f; return c }

// Retry repeats calls that return an error. A panic is not retried.
func (c AsyncCall[T, U]) Retry(r Retry) AsyncCall[T, U] { c.retry = r; return c }

// Retry is a retry policy for Async. The zero value never retries.
type Retry struct {
	retries      int
	delay, limit time.Duration
	factor       float64
	when         func(error) bool
	set          bool
}

// FixedRetry retries up to retries times with a fixed delay.
func FixedRetry(retries int, delay time.Duration) Retry {
	return Retry{retries: retries, delay: delay, limit: delay, factor: 1, set: true}
}

// ExponentialRetry retries up to retries times, with a delay that doubles from initial up to limit.
func ExponentialRetry(retries int, initial, limit time.Duration) Retry {
	return Retry{retries: retries, delay: initial, limit: limit, factor: 2, set: true}
}

// If retries only errors for which when is true. when runs on the goroutines of the calls.
func (r Retry) If(when func(err error) bool) Retry { r.when = when; return r }

func (r *Retry) fault() string {
	switch {
	case !r.set && r.when == nil:
		return ""
	case r.retries < 1:
		return fmt.Sprintf("%d retries: want at least 1", r.retries)
	case r.delay < 0:
		return fmt.Sprintf("retry delay %v: want at least 0", r.delay)
	case r.limit < r.delay:
		return fmt.Sprintf("retry delay of %v at most, but %v at first", r.limit, r.delay)
	default:
		return ""
	}
}

// after is how long to wait after the failure of call number calls (1: the first); ok false: there is no other.
func (r *Retry) after(calls int, err error) (d time.Duration, ok bool) {
	if calls > r.retries || r.when != nil && !r.when(err) {
		return 0, false
	}
	d = r.delay
	for range calls - 1 {
		if d >= r.limit {
			break
		}
		d = time.Duration(float64(d) * r.factor)
	}
	return min(d, r.limit), true
}

// Async is asynchronous I/O: it calls a function for each record without waiting for earlier calls, as for lookups in a
// database. Results keep their record's timestamp and their position relative to watermarks. The operator starts a new
// chain, because it may have to wait in the middle of a record.
//
//	stream.Async(orders, stream.Call(client.Customer).Capacity(50).Timeout(time.Second))
func Async[T, U any](s *Stream[T], c AsyncCall[T, U]) *Stream[U] {
	for _, text := range c.faults() {
		s.flow().Fault("Async: %s", text)
	}
	call := operators.AsyncCall{Ordered: !c.unordered, Capacity: c.capacity, Timeout: c.timeout, Retry: c.retry.after}
	call.Bind = func(results *operators.AsyncResults) func(context.Context, any) error {
		emit := func(u U) {
			if results.BeginEmit() {
				*results.Next().(*U) = u
				results.Keep()
			}
		}
		return func(ctx context.Context, v any) error {
			if c.many != nil {
				return c.many(ctx, *v.(*T), emit)
			}
			u, err := c.one(ctx, *v.(*T))
			if err == nil {
				emit(u)
			}
			return err
		}
	}
	if c.instead != nil {
		call.Instead = func(result, v any) (err error) {
			*result.(*U), err = c.instead(*v.(*T))
			return err
		}
	}
	s.flow().Plan().NextCalls(c.one, c.many)
	out := s.flow().Add(operators.Spec{
		Verb: "Async", Output: operators.TypeOf[U](), Emits: operators.Owned, Order: operators.AnyOrder, New: call.New,
	})
	n := out.Made()
	n.Stateful = true // the records under way are state
	n.Chaining, n.Unordered = graph.ChainHead, c.unordered
	n.AllowSideOutputs(false)
	return (*Stream[U])(out)
}

func (c *AsyncCall[T, U]) faults() (texts []string) {
	if c.one == nil && c.many == nil {
		texts = append(texts, "the function is nil: make the call with Call or CallEmit")
	}
	if c.capacity < 1 && (c.one != nil || c.many != nil) {
		texts = append(texts, fmt.Sprintf("capacity %d: want at least 1", c.capacity))
	}
	if c.timeout < 0 {
		texts = append(texts, fmt.Sprintf("timeout %v: want more than 0, or 0 for none", c.timeout))
	}
	if c.instead != nil && c.timeout == 0 {
		texts = append(texts, "TimeoutWith without Timeout")
	}
	if text := c.retry.fault(); text != "" {
		texts = append(texts, text)
	}
	return texts
}
