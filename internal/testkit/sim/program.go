package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/runtime/taskexecutor"
	"github.com/flink-go/flink-go/runtime/worker"
)

// Program is jobs whose tasks are real ones: they process records, exchange them, and take part in checkpoints. Chances are
// per thousand deliveries.
type Program struct {
	// Script is what the user does: it submits jobs and sees to it that they end.
	Script func(ctx context.Context, c *Client) error
	Disk   *Disk
	// Settings are those of the TaskManagers.
	Settings map[string]string
	// OpenStateDisk is needed by jobs with state on disk.
	OpenStateDisk worker.OpenStateDisk
	Cut           int // chance that a connection between two workers breaks
	Hold          int // chance that a message comes up to Longest later
	Longest       time.Duration
	// Linger is the chance in percent that a TaskManager that is killed is only cut off: its tasks go on for a while, and their
	// connections to others stay.
	Linger int
	// Afflict gives the workers of a TaskManager faults that last. It may be nil.
	Afflict func(taskManager string, workers *taskexecutor.InProcess) taskexecutor.Workers
}

// Where simulated jobs keep their checkpoints and savepoints.
const (
	checkpointDir = "mem://sim/checkpoints"
	savepointDir  = "mem://sim/savepoints"
)

// wires are the data connections between workers, which are in memory.
type wires struct {
	mu        sync.Mutex
	listeners map[string]*wireListener
	open      []*wire  // both ends of each
	crash     *crasher // of a process at one of them; nil: none
}

func newWires() *wires { return &wires{listeners: map[string]*wireListener{}} }

// wire is one end of a connection.
type wire struct {
	net.Conn
	from, to string
}

// listen makes the listener of a TaskManager.
func (w *wires) listen(name string) net.Listener {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := &wireListener{
		addr: dataAddr(fmt.Sprintf("%s:%d", name, len(w.listeners))),
		gone: make(chan struct{}), accept: make(chan net.Conn),
	}
	w.listeners[l.addr.String()] = l
	return l
}

// dialer returns what connects a TaskManager to others.
func (w *wires) dialer(from string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		w.mu.Lock()
		l := w.listeners[address]
		w.mu.Unlock()
		if l == nil {
			return nil, unreachable(address)
		}
		ours, theirs := net.Pipe()
		if w.crash != nil {
			ours = &crashingConn{ours, w.crash, from}
		}
		select {
		case l.accept <- theirs:
		case <-l.gone:
			return nil, unreachable(address)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		end := &wire{ours, from, address}
		w.mu.Lock()
		w.open = append(w.open, end)
		w.mu.Unlock()
		return end, nil
	}
}

// cut breaks connection i of those that were made, if it still is one.
func (w *wires) cut(i int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.open) > 0 {
		_ = w.open[i%len(w.open)].Close() // both ends notice
	}
}

func (w *wires) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.open)
}

type wireListener struct {
	listener
	accept chan net.Conn
}

// Accept implements net.Listener.
func (l *wireListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.gone:
		return nil, net.ErrClosed
	}
}

// programKey is a job with one of its graphs.
type programKey struct {
	job     core.JobID
	hash    string
	program string
}

func keyOf(job *graph.JobGraph) programKey {
	return programKey{cmp.Or(job.RefillOf, job.ID), rescale.Planned(job).Hash, job.Program.Name}
}

// inProcess makes the workers of a TaskManager that run the program.
func (c *cluster) inProcess(name string) *taskexecutor.InProcess {
	return &taskexecutor.InProcess{
		Programs: func(spec taskexecutor.WorkerSpec) (*graph.Compiled, error) {
			var submitted graph.JobGraph
			if err := json.Unmarshal(spec.Graph, &submitted); err != nil {
				return nil, err
			}
			job, ok := c.programs.Load(keyOf(&submitted))
			if !ok {
				return nil, core.E("find program", core.NotFound, spec.Job.String(), errors.New("it was not submitted"))
			}
			compiled := *rescale.Follow(job.(*graph.Compiled), &submitted)
			own := *compiled.Job // A filling job has the program of the job that it refills.
			own.ID, own.RefillOf, compiled.Job = submitted.ID, submitted.RefillOf, &own
			return &compiled, nil
		},
		Dial:     c.wires.dialer(name),
		GoTimers: true, OpenStateDisk: c.plan.Program.OpenStateDisk,
		Storage: c.storageOf(name),
		Log:     c.log.With("node", name),
	}
}
