package jobmaster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/jobmasterapi"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Suspend ends the tasks of the job and gives its slots back, but not the job: its checkpoints stay, and a Successor goes on
// from the latest. It returns when all that is done. An error of kind Conflict says that the job has ended, or is about to: whoever canceled
// it, if only by a savepoint, may have started another one from there.
func (m *JobMaster) Suspend(ctx context.Context) error {
	const op = "suspend job"
	_, err := rpc.Call(ctx, m.ep, func() (struct{}, error) {
		switch s := m.exec.Status(); {
		case s.Terminal():
			return struct{}{}, m.hasEnded(op)
		case s == core.JobCancelling, s == core.JobFailing:
			return struct{}{}, core.E(op, core.Conflict, m.cfg.Job.ID.String(), fmt.Errorf("the job is %s", s))
		case m.checkpoints.core.Ending():
			return struct{}{}, core.E(op, core.Conflict, m.cfg.Job.ID.String(), errors.New("the job is to end with a savepoint"))
		}
		m.suspend = true
		m.apply(m.exec.Cancel(time.Now()))
		return struct{}{}, nil
	})
	if err != nil {
		return err
	}
	for _, step := range []<-chan struct{}{m.ended, m.done} {
		select {
		case <-step:
		case <-m.broken:
			return m.fault
		case <-m.closed:
			return core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errors.New("the JobMaster was closed"))
		case <-ctx.Done():
			return rpc.ContextError(ctx, op, m.cfg.Job.ID.String())
		}
		if !m.suspended(m.final.Status) { // nobody stores its end, and so it is not done, before this returns
			return m.hasEnded(op)
		}
	}
	return nil
}

// Dissolve tells TaskManagers to end the tasks of a job that nobody will go on with, since the cluster ends for good; Close follows. Its
// checkpoints stay. It returns when they know, or ctx ends.
func (m *JobMaster) Dissolve(ctx context.Context) {
	left := make(chan struct{})
	_, err := rpc.Call(ctx, m.ep, func() (struct{}, error) {
		m.dissolved = true
		tms := slices.Collect(maps.Values(m.tms))
		clear(m.tms)
		open := len(tms)
		done := func() {
			if open--; open <= 0 {
				close(left)
			}
		}
		if open == 0 {
			done()
		}
		for _, tm := range tms {
			m.monitor.Forget(tm.id)
			tm.queue = nil // what waits is for tasks that end
			m.post(tm, func(ctx context.Context) error {
				_, err := tm.gateway.DisconnectJobMaster(ctx, &pb.JobMasterLostRequest{
					JobId: m.cfg.Job.ID.Bytes(), JobMasterToken: m.token.Bytes(), Cause: "the cluster is shut down", Over: true,
				})
				return err
			}, func(error) { tm.gone = true; done() })
		}
		return struct{}{}, nil
	})
	if err != nil {
		return // it is closed, or has ended by a fault
	}
	select {
	case <-left:
	case <-m.broken:
	case <-ctx.Done():
	}
}

// suspended tells whether a job that has ended here is to go on elsewhere: it was suspended, or it was on trial and its tasks
// have never run.
func (m *JobMaster) suspended(end core.JobStatus) bool {
	return m.suspend && end == core.JobCanceled || m.onTrial() && end == core.JobFailed
}

// onTrial tells whether another graph of the job waits for what becomes of this one.
func (m *JobMaster) onTrial() bool { return m.cfg.trial && !m.settled }

// mostRestarts is how often a job on trial may restart before all of its tasks run.
const mostRestarts = 3

// tried ends a trial that would go on for ever, such as one whose new tasks cannot be opened: restart strategies have no end by default.
func (m *JobMaster) tried() {
	if m.restarts++; m.restarts == mostRestarts {
		err := fmt.Errorf("it has restarted %d times before all of its tasks ran: %w", m.restarts, m.exec.Failure())
		m.apply(m.exec.Fail(time.Now(), m.failure(core.E("run job", core.Invalid, m.cfg.Job.ID.String(), err))))
	}
}

// limitTrial ends a trial whose tasks neither run nor fail, because they hang in Open, say.
func (m *JobMaster) limitTrial() {
	if !m.onTrial() {
		return
	}
	m.ep.After(m.cfg.RescaleTimeout, func() {
		if !m.onTrial() {
			return
		}
		var starting []string
		for n, v := range m.exec.Archive(time.Now(), "").Vertices {
			for i, s := range v.Subtasks {
				if state := s.Current.State; state == core.ExecutionDeploying || state == core.ExecutionInitializing {
					name := m.cfg.Job.Vertices[n].Name
					starting = append(starting, fmt.Sprintf("%s (%d/%d) is %s", name, i+1, len(v.Subtasks), state))
				}
			}
		}
		if len(starting) == 0 { // it waits for slots or a restart, which have limits of their own
			m.limitTrial()
			return
		}
		err := fmt.Errorf("its tasks did not start within %s (execution.rescale.timeout): %s",
			m.cfg.RescaleTimeout, strings.Join(starting[:min(len(starting), 3)], ", "))
		m.apply(m.exec.Fail(time.Now(), m.failure(core.E("run job", core.Invalid, m.cfg.Job.ID.String(), err))))
	})
}

// Successor prepares the JobMaster that goes on with another graph of the job, after this one was suspended and closed. A
// successor on trial whose job fails before all of its tasks run, for whatever reason, keeps the checkpoints, so that
// yet another one can go on with the graph that there was before: it can be asked for its own successor.
func (m *JobMaster) Successor(job *graph.JobGraph, trial bool) (*JobMaster, error) {
	cfg := m.cfg
	cfg.owner, cfg.Graph = cfg.identity(), core.GraphID{}
	cfg.Run++
	cfg.Job, cfg.trial, cfg.resume = job, trial, m.checkpoints.core
	next, err := newJobMaster(cfg)
	if err == nil && next.checkpoints.folder != m.checkpoints.folder { // the Coordinator stays in its own, and tasks would write to the other
		return nil, errors.Join(core.E("succeed job master", core.Invalid, job.ID.String(),
			fmt.Errorf("the graph has its checkpoints in %q, and the job has them in %q", next.checkpoints.folder, m.checkpoints.folder)), next.Close())
	}
	if err == nil {
		next.checkpoints.journal.told, next.checkpoints.undone = m.checkpoints.journal.told, m.checkpoints.left() // m is closed
	}
	if err == nil && m.isEnded() {
		next.exec.Continues(m.final)
	}
	return next, err
}

var _ jobmasterapi.Rescalable = (*JobMaster)(nil)

// HandOver is Successor for the Dispatcher, which knows JobMasters only by their interface.
func (m *JobMaster) HandOver(job *graph.JobGraph, trial bool) (jobmasterapi.JobMaster, error) {
	next, err := m.Successor(job, trial)
	if err != nil {
		return nil, err
	}
	return next, nil
}

// Settled returns when all tasks run; an error of kind Conflict says that the job ended before.
func (m *JobMaster) Settled(ctx context.Context) error {
	const op = "wait for tasks"
	select {
	case <-m.settles:
		return nil
	default:
	}
	select {
	case <-m.settles:
		return nil
	case <-m.ended:
		return m.hasEnded(op)
	case <-m.broken:
		return m.fault
	case <-m.closed:
		return core.E(op, core.Unavailable, m.cfg.Job.ID.String(), errors.New("the JobMaster was closed"))
	case <-ctx.Done():
		return rpc.ContextError(ctx, op, m.cfg.Job.ID.String())
	}
}
