// Package service has the tasks of views and pushed inputs. connectors/view and connectors/input add them to a job, and
// docs/design/services.md explains them.
//
// An operator belongs to its task's goroutine, from Open to Close. Requests run on the goroutines of their connections
// or callers, and reach only a table or a queue, each of which has a lock.
package service

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/connector/shared/taskport"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/rawio"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

const (
	// lease is how long a task answers after it has last heard that it is the current attempt.
	lease = 10 * time.Second
	// answerWithin is how long a read waits for anything, before its client is told to ask again.
	answerWithin = 2 * time.Second
	// closeWithin is how long the last answers may delay the end of a task.
	closeWithin = time.Second
)

var (
	errEnded       = servicewire.Unavailable.Because("its task has ended")
	errUnconfirmed = servicewire.Unavailable.Because("its task cannot reach the JobManager, and may have been replaced")
	errTicket      = servicewire.Unavailable.Because("a restart or an upgrade has replaced or removed its task, or " +
		"the clock of the TaskManager is minutes ahead of the JobManager's")
)

// endpoint is how clients reach one attempt of a subtask.
type endpoint struct {
	op      *operator.Context
	life    context.Context
	end     context.CancelFunc
	serving sync.WaitGroup
	entry   servicewire.Registration
	heard   atomic.Pointer[time.Time] // from the JobMaster
}

func newEndpoint(op *operator.Context) *endpoint {
	e := &endpoint{op: op}
	e.life, e.end = context.WithCancel(op.Task.Context())
	e.renewLease()
	return e
}

// open registers the subtask. host is plan.Plan.Host. The caller must close the endpoint, also after an error.
func (e *endpoint) open(host any, name servicewire.Name, d servicewire.Description, h servicewire.Handler) error {
	op := e.op
	if !op.Checkpointing {
		return stream.Permanent(fmt.Errorf("%s needs periodic checkpoints: call env.Checkpointing(stream.Every(...)), "+
			"or set execution.checkpointing.interval", name))
	} else if op.Filling != nil {
		return stream.Permanent(fmt.Errorf("a job with %s cannot be refilled: upgrade it with its state", name))
	}
	d.Format, d.Parallelism, d.Groups = servicewire.Format, op.Parallelism, op.MaxParallelism
	e.entry = servicewire.Registration{
		Description: d, Attempt: op.Attempt.Order(), Secret: []byte(rand.Text()), Handler: h,
	}
	local, embedded := host.(*servicewire.Local)
	if !embedded || local.Listens {
		if err := e.listen(name); err != nil {
			return fmt.Errorf("serve %s: %w", name, err)
		}
	}
	if embedded {
		local.Register(name, op.Subtask, &e.entry)
		return nil
	}
	return register(e.life, op, name, &e.entry)
}

func (e *endpoint) close() {
	e.end()
	e.serving.Wait()
}

func (e *endpoint) listen(name servicewire.Name) error {
	l, host, port, err := taskport.Listen(e.life, e.op.Pipelines)
	if err != nil {
		return err
	}
	e.entry.Address = net.JoinHostPort(host, strconv.Itoa(port))
	e.entry.TLS = taskport.SecretOf(name.Entry(), e.op.Pipelines) != nil
	if l, err = taskport.Encrypt(l, e.entry.TLSSecret()); err != nil {
		return err
	}
	context.AfterFunc(e.life, func() { _ = l.Close() })
	e.serving.Go(func() { // This and the connections end with the endpoint.
		for e.life.Err() == nil {
			if socket, err := l.Accept(); err == nil {
				e.serving.Go(func() { e.serve(socket) })
			} else if retry.Sleep(e.life, 100*time.Millisecond) == nil {
				e.op.Log.Warn("cannot accept the connections of clients", "cause", err)
			}
		}
	})
	return nil
}

func (e *endpoint) serve(socket net.Conn) {
	defer socket.Close()
	defer context.AfterFunc(e.life, func() { time.AfterFunc(closeWithin, func() { _ = socket.Close() }) })()
	conn, err := servicewire.Greet(rawio.Conn(socket))
	// The end of the task must not interrupt the greeting. A client that has read its first half may have sent records
	// already, and would not learn that they were not taken.
	defer context.AfterFunc(e.life, func() { _ = socket.SetReadDeadline(time.Now()) })()
	var verified servicewire.Ticket
	for err == nil {
		err = e.answer(conn, &verified)
	}
}

// answer serves one request. After an error the connection is over.
func (e *endpoint) answer(conn *servicewire.Conn, verified *servicewire.Ticket) error {
	ticket, request, err := conn.ReadRequest()
	if err != nil { // A client whose Send crosses this learns that its records were not taken.
		return errors.Join(err, conn.WriteFailure(errEnded))
	}
	if ticket != *verified { // That is the zero ticket, which has expired, or one that this client has shown.
		*verified = e.entry.Ticket(ticket.Expiry())
	}
	if !hmac.Equal(ticket[:], verified[:]) || time.Now().After(ticket.Expiry()) {
		return errors.Join(errTicket, conn.WriteFailure(errTicket))
	}
	reply, err := e.entry.Handler.Handle(e.life, request)
	if err != nil {
		return conn.WriteFailure(err)
	}
	return conn.WriteReply(reply)
}

func (e *endpoint) renewLease() { e.heard.Store(new(time.Now())) }

// checkLease keeps a task that is cut off from answering beside its successor.
func (e *endpoint) checkLease(ctx context.Context) error {
	switch {
	case e.life.Err() != nil:
		return errEnded
	case time.Since(*e.heard.Load()) < lease:
		return nil
	}
	return e.confirm(ctx)
}

// confirm asks the JobMaster whether this is the current attempt.
func (e *endpoint) confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	if !e.op.Services.ConfirmAttempt(ctx) {
		return errUnconfirmed
	}
	e.renewLease()
	return nil
}

func (e *endpoint) tokenOf(b *operator.Barrier) servicewire.Token {
	return servicewire.Token{Job: e.op.Job, Checkpoint: b.ID, At: b.At}
}
