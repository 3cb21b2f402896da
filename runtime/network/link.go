package network

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/internal/transport/sockopt"
)

// A link is broken when the peer's kernel no longer answers. It does answer for a worker that is backpressured, paused
// or deadlocked, so no job can make a link look broken. The kernel probes an idle connection without waking this
// process, and Network.watch looks at one with unacknowledged data.

// LinkError says that the machine of another worker cannot be reached.
type LinkError struct {
	Peer string // the worker's data address
	Err  error
}

func (e *LinkError) Error() string { return e.Err.Error() }
func (e *LinkError) Unwrap() error { return e.Err }

// asLinkError marks the error of a connection if it shows a broken link. A dial that fails does so, because the
// TaskManager keeps the listener open while it has a slot of the job.
func asLinkError(peer string, err error) error {
	op, ok := errors.AsType[*net.OpError](err)
	exhausted := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) ||
		errors.Is(err, syscall.EADDRNOTAVAIL) // The job may have leaked descriptors or ports.
	if ok && op.Op == "dial" && !exhausted || errors.Is(err, syscall.ETIMEDOUT) ||
		errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH) {
		return &LinkError{peer, err}
	}
	return err
}

// checkLink breaks a connection whose data has gone unanswered for too long.
func (c *conn) checkLink(limit time.Duration) {
	silence, pending := sockopt.Unanswered(c.nc)
	if silence > limit {
		c.fail(&LinkError{c.peer, fmt.Errorf("its machine has not answered for %s", silence.Round(time.Second))})
	} else if pending {
		c.net.alert()
	}
}
