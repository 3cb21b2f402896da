package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// Request asks for a checkpoint or savepoint now.
type Request struct {
	ID        string // chosen by who asks: a repeated one changes nothing
	Kind      Kind
	Folder    string // URL of the folder for a savepoint, which is not there yet; unset for Periodic
	Canonical bool   // of savepoints: in the form that every state backend reads
	Full      bool   // of Periodic: it shares no file with earlier ones
	Cancel    bool   // cancel the job when the savepoint is there
	// Halt, of Periodic, makes tasks stop at the barrier and finish once they have committed, as for a stop savepoint.
	// The job then resumes with another graph; see HandOver.
	Halt bool
}

// Operation is what became of a Request.
type Operation struct {
	ID         string
	Kind       Kind
	Done       bool
	Checkpoint int64  // 0: it has not begun
	Location   string // URL, when it is there: also when Failure says that something went wrong after that
	Failure    error
}

// operation is a Request that is waiting, under way or done.
type operation struct {
	Request
	Operation

	asked  time.Time
	ended  time.Time
	begins int       // how often it began: a checkpoint that is given up because a task finished begins again
	hold   time.Time // until when it does not
}

func (op *operation) stops() bool { return op.Request.Kind.Stops() || op.Halt }

// How long what became of requests is kept, and of how many: at least the first, if they are not too many.
const (
	keepOperations = time.Hour
	maxOperations  = 1000
	maxQueued      = 100
	maxBegins      = 20
)

// operations are the requests of a job, by their id.
type operations struct {
	byID map[string]*operation
	done []*operation // in the order of their end
}

func (o *operations) finish(op *operation, now time.Time, location string, failure error) {
	if op.Done {
		return
	}
	op.Done, op.Location, op.Failure, op.ended = true, location, failure, now
	o.done = append(o.done, op)
	for len(o.done) > 0 && (len(o.done) > maxOperations || now.Sub(o.done[0].ended) > keepOperations) {
		delete(o.byID, o.done[0].Request.ID)
		o.done = o.done[1:]
	}
}

// show returns what became of a request.
func (o *operations) show(id string) (Operation, error) {
	op := o.byID[id]
	if op == nil {
		return Operation{}, core.E("look up operation", core.NotFound, id, errUnknownOperation)
	}
	return op.Operation, nil
}

var errUnknownOperation = errors.New("there is no operation with this trigger id, or it is long over")

// Request asks for a checkpoint or savepoint. Asked again with the same id it changes nothing. An error says that it can
// never be.
func (c *Coordinator) Request(now time.Time, r Request) ([]Effect, error) {
	c.begin(now)
	if c.ops.byID[r.ID] != nil {
		return c.end(), nil
	}
	switch {
	case c.halted != nil:
		return c.end(), c.refused(r, c.halted)
	case c.stopping():
		return c.end(), c.refused(r, errors.New("the job is stopping with a savepoint"))
	case len(c.queue) >= maxQueued:
		return c.end(), core.E("request "+string(r.Kind), core.Unavailable, r.ID, fmt.Errorf("%d requests wait already", len(c.queue)))
	}
	op := &operation{Request: r, Operation: Operation{ID: r.ID, Kind: r.Kind}, asked: c.now}
	c.ops.byID[r.ID] = op
	c.queue = append(c.queue, op)
	return c.end(), nil
}

func (c *Coordinator) refused(r Request, cause error) error {
	return core.E("request "+string(r.Kind), core.Conflict, c.cfg.Job.ID.String(), cause)
}

func (c *Coordinator) refuseQueue(cause error) {
	for _, op := range c.queue {
		c.ops.finish(op, c.now, "", c.refused(op.Request, cause))
	}
	c.queue = nil
}

// stopping tells whether a savepoint to stop with was asked for and has not failed.
func (c *Coordinator) stopping() bool {
	if c.stop != nil {
		return true
	}
	return slices.ContainsFunc(c.queue, (*operation).stops) || slices.ContainsFunc(c.pending, (*pending).stops)
}

// Ending tells whether the job is to end with a savepoint that was asked for and has not failed.
func (c *Coordinator) Ending() bool {
	ends := func(op *operation) bool { return op.stops() || op.Cancel }
	return c.stop != nil || slices.ContainsFunc(c.queue, ends) ||
		slices.ContainsFunc(c.pending, func(p *pending) bool { return slices.ContainsFunc(p.askedBy, ends) })
}

// Operation returns what became of a request; an error of kind NotFound says that there is none with this id.
func (c *Coordinator) Operation(id string) (Operation, error) { return c.ops.show(id) }

// Operations returns what became of all requests that are remembered.
func (c *Coordinator) Operations() map[string]Operation {
	all := make(map[string]Operation, len(c.ops.byID))
	for id, op := range c.ops.byID {
		all[id] = op.Operation
	}
	return all
}
