// Package dblog has what the sources that read the log of a database share. Its values belong to their task.
package dblog

import (
	"context"
	"time"

	"github.com/flink-go/flink-go/internal/control/epoch"
	"github.com/flink-go/flink-go/internal/engine/function"
)

// Task is the part of a stream.RuntimeContext that such a source needs.
type Task interface {
	Context() context.Context
	Run(func())
}

// Epochs lets the materialized tables on one database agree, although each reads the log by itself. The methods of nil
// do nothing.
type Epochs struct {
	port     *epoch.Port
	stamp    func() epoch.Stamp
	boundary epoch.Boundary
}

// JoinEpochs makes a source report its stamp with each checkpoint. It returns nil unless the job is that of a
// materialized table.
func JoinEpochs(rt *function.RuntimeContext, stamp func() epoch.Stamp) *Epochs {
	port := epoch.PortOf(function.Services(rt))
	if port == nil {
		return nil
	}
	e := &Epochs{port: port, stamp: stamp}
	port.Report(func() epoch.Part { return epoch.Part{Stamp: stamp(), ReadsLog: true} })
	port.Listen(func(m *epoch.Message) {
		if m.Completed != nil {
			rt.Run(func() { e.boundary.Complete(*m.Completed) })
		}
	})
	return e
}

// HeldUntil returns how long a transaction waits for the barrier that ends the epoch before it, or zero. It takes the
// commit time in milliseconds since 1970.
func (e *Epochs) HeldUntil(committed int64) time.Time {
	if e == nil || e.boundary.Period == 0 {
		return time.Time{}
	}
	until, hold := e.boundary.Before(time.Now(), time.UnixMilli(committed), e.stamp)
	if hold != nil {
		e.port.Send(epoch.Message{Hold: hold})
	}
	return until
}

// Barrier ends such a wait.
func (e *Epochs) Barrier(checkpoint int64) {
	if e != nil {
		e.boundary.Barrier(time.Now(), checkpoint, e.stamp())
	}
}
