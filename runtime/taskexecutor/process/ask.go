package process

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// waiters are the pending requests of one kind to a worker, oldest first. The worker responds in order.
type waiters[T any] []waiter[T]

type waiter[T any] struct {
	answer chan T // capacity 1, as the caller may have given up; closed if the worker exits
	since  time.Time
}

func (w *waiters[T]) answer(v T) {
	if len(*w) > 0 {
		(*w)[0].answer <- v
		*w = (*w)[1:]
	}
}

func (w *waiters[T]) fail() {
	for _, q := range *w {
		close(q.answer)
	}
	*w = nil
}

// maxPendingRequests bounds the requests of one kind that an unresponsive worker accumulates.
const maxPendingRequests = 64

func ask[T any](ctx context.Context, c *child, w *waiters[T], question *pb.ToWorker) (T, error) {
	var zero T
	gone := func() (T, error) {
		return zero, core.E("ask worker", core.Unavailable, c.spec.Job.String(), errors.New("the worker is gone"))
	}
	c.mu.Lock()
	if c.exited {
		c.mu.Unlock()
		return gone()
	}
	if len(*w) > 0 && !c.readyAt.IsZero() {
		// A request may have waited for the download and the start of the program, which is no silence of the worker.
		silent := min(time.Since((*w)[0].since), time.Since(c.readyAt))
		if silent > c.l.cfg.Unresponsive {
			c.mu.Unlock()
			err := core.E("ask worker", core.Unavailable, c.spec.Job.String(),
				fmt.Errorf("the worker has not answered for %s: its process is stopped or locked up", silent.Round(time.Second)))
			c.Kill(err)
			return zero, err
		}
	}
	if len(*w) >= maxPendingRequests {
		c.mu.Unlock()
		return zero, core.E("ask worker", core.Unavailable, c.spec.Job.String(), errors.New("the worker does not answer"))
	}
	q := waiter[T]{make(chan T, 1), time.Now()}
	if c.resting { // It is asked rarely, so it may have hung for some time already.
		q.since = q.since.Add(-min(q.since.Sub(c.reportedAt), c.l.cfg.Unresponsive/5))
	}
	*w = append(*w, q)
	c.sender.Send(question)
	c.mu.Unlock()
	select {
	case v, ok := <-q.answer:
		if !ok {
			return gone()
		}
		return v, nil
	case <-ctx.Done():
		return zero, core.E("ask worker", core.Unavailable, c.spec.Job.String(), context.Cause(ctx))
	}
}

// Inspect implements taskexecutor.Worker. Responses may arrive out of order, so each request has an ID.
func (c *child) Inspect(ctx context.Context, in *pb.InspectTasksRequest) (*pb.InspectTasksResponse, error) {
	const op = "ask worker"
	id := c.spec.Job.String()
	c.mu.Lock()
	if c.exited {
		c.mu.Unlock()
		return nil, core.E(op, core.Unavailable, id, errors.New("the worker is gone"))
	}
	if len(c.inspections) >= maxPendingRequests {
		c.mu.Unlock()
		return nil, core.E(op, core.Unavailable, id, fmt.Errorf("its tasks are watched by %d others", maxPendingRequests))
	}
	c.inspectCount++
	question, answer := c.inspectCount, make(chan *pb.WorkerInspected, 1)
	if c.inspections == nil {
		c.inspections = map[int64]chan *pb.WorkerInspected{}
	}
	c.inspections[question] = answer
	c.sender.Send(&pb.ToWorker{Message: &pb.ToWorker_Inspect{Inspect: &pb.WorkerInspection{Id: question, Request: in}}})
	c.mu.Unlock()
	select {
	case m := <-answer:
		if m == nil {
			return nil, core.E(op, core.Unavailable, id, errors.New("the worker is gone"))
		}
		if cause := m.GetCause(); cause != nil {
			return nil, core.E(op, core.Unavailable, id, errors.New(cause.GetMessage()))
		}
		return m.GetResponse(), nil
	case <-ctx.Done():
		c.mu.Lock()
		delete(c.inspections, question)
		c.mu.Unlock()
		return nil, core.E(op, core.Unavailable, id, context.Cause(ctx))
	}
}

func (c *child) inspected(m *pb.WorkerInspected) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if answer := c.inspections[m.GetId()]; answer != nil {
		answer <- m
		delete(c.inspections, m.GetId())
	}
}
