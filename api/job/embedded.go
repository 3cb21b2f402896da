package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/submission"
	"github.com/flink-go/flink-go/internal/engine/accumulators"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/sys/statusline"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/cluster"
	"github.com/flink-go/flink-go/runtime/worker"
)

// embeddedWait is one long poll for the result; the next one follows at once.
const embeddedWait = time.Minute

// closeTimeout bounds how long the end of an embedded cluster may take.
const closeTimeout = 10 * time.Second

// runEmbedded runs the job in a cluster of this process. The end of ctx, or an interrupt, cancels it. A port for REST
// among the job's own settings asks for the dashboard; one in a file or variable is that of session clusters.
func runEmbedded(ctx context.Context, c *graph.Compiled, r *role, registry *storage.Registry) (*Result, error) {
	cf, o := r.conf, r.options
	for _, w := range slices.Concat(cf.Warnings(), r.ignoredSettings(), c.Job.Warnings) {
		o.warn(w)
	}
	var run int64
	if r.resume != nil {
		run = r.resume.Number
		if err := r.beginResume(ctx, c.Job); err != nil {
			return nil, &InvocationError{err}
		}
	}
	raw, err := submission.Deliver(c.Job)
	if err != nil {
		return nil, &InvocationError{err}
	}
	if os.Getenv("GOGC") == "" && !o.guest { // else the user has decided
		defer worker.StartGCTuner(0).Stop()
	}
	log := cmp.Or(o.log, embeddedLog(cf, c.Job))
	resources := r.options.resources()
	resources.Storage = registry
	e, err := cluster.ResumeEmbedded(cf, c, run, resources, log)
	if err != nil {
		return nil, &InvocationError{err}
	}
	closeCluster := sync.OnceFunc(func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		_ = e.Close(closing) // the job has ended; what is left goes with the process
		if kept := e.Kept(); kept != "" {
			o.say(fmt.Sprintf("Checkpoints of the job are kept in %s.", kept))
		}
	})
	defer closeCluster()
	e.Services = r.local
	for _, reporter := range cf.MetricReporters() {
		// This is no error, because a cluster with the same configuration may have the port.
		if err := e.Report(cf, reporter, log); err != nil { //nolint:contextcheck // Scrapes outlive ctx.
			o.warn(fmt.Sprintf("the metrics reporter %q has not started: %v", reporter.Name, err))
		}
	}
	if r.asksForREST() {
		url, err := e.ServeREST(cf, log)
		if err != nil {
			return nil, &InvocationError{err}
		}
		o.say("dashboard: " + url)
	}
	hideProgress := func() {}
	if !o.guest {
		hideProgress = showEmbeddedProgress(ctx, e, c.Job)
	}
	defer hideProgress()
	// The job can run before the submission returns. If ctx ends then, the job must still be stopped in order.
	submitting := ctx
	if ctx.Err() == nil {
		submitting = context.WithoutCancel(ctx)
	}
	if _, err := e.Dispatcher().SubmitJob(submitting, &pb.SubmitJobRequest{JobGraph: raw}); err != nil {
		return nil, &InvocationError{err}
	}
	defer r.announce(ctx, e, c.Job.ID, log)()
	return r.embeddedResult(ctx, e.Dispatcher(), c.Job, hideProgress, closeCluster)
}

// embeddedResult waits for the end of the job, and ends it when ctx ends or the user interrupts.
func (r *role) embeddedResult(
	ctx context.Context, d rpc.DispatcherGateway, job *graph.JobGraph, hideProgress, closeCluster func(),
) (*Result, error) {
	o, id := r.options, job.ID
	reading, stopReading := r.untilIntakeEnds(ctx)
	defer stopReading()
	interrupted, stop := o.interruptible(reading)
	defer stop()
	running, ended := context.WithCancel(context.WithoutCancel(ctx))
	defer ended()
	var unsaved atomic.Pointer[error]
	unsaved.Store(new(error))
	defer context.AfterFunc(interrupted, func() {
		stop() // the next signal ends the process
		if r.resume != nil {
			err := r.stopToResume(running, d)
			if err == nil || running.Err() != nil {
				return
			}
			unsaved.Store(&err)
		}
		_, _ = d.CancelJob(running, &pb.CancelJobRequest{JobId: id.Bytes()})
	})()
	request := &pb.RequestJobResultRequest{JobId: id.Bytes(), WaitMillis: embeddedWait.Milliseconds()}
	for {
		end, err := d.RequestJobResult(running, request)
		if err != nil {
			return nil, &ExecutionError{JobID: id, Status: core.JobSuspended, Err: err}
		}
		if !end.GetDone() {
			continue
		}
		hideProgress()
		result, err := o.resultOf(id, end)
		switch {
		case r.resume != nil:
			// An aborted checkpoint may still be written into the folders that endResume deletes.
			ended()
			closeCluster()
			return r.endResume(context.WithoutCancel(ctx), job, *unsaved.Load(), result, err)
		case err != nil && ctx.Err() == nil && interrupted.Err() != nil:
			f := end.GetFailure()
			if f != nil { // It may name transactions that are left.
				o.warn(f.GetMessage())
			}
			return nil, errInterrupted
		}
		return result, err
	}
}

func (o options) resultOf(id core.JobID, r *pb.RequestJobResultResponse) (*Result, error) {
	status, err := core.ParseJobStatus(r.GetStatus())
	if err != nil {
		return nil, &ExecutionError{JobID: id, Status: core.JobSuspended, Err: err}
	}
	values, dropped := summarizeWarnings(o.warn, accumulators.FromProto(r.GetAccumulators()), true)
	if status != core.JobFinished {
		failed := &ExecutionError{JobID: id, Status: status}
		if f := r.GetFailure(); f != nil {
			failed.Err, failed.Stack = errors.New(f.GetMessage()), f.GetStack()
		}
		return nil, failed
	}
	result := &Result{JobID: id, Status: status, Runtime: time.Duration(r.GetNetRuntimeMillis()) * time.Millisecond}
	result.setAccumulators(values)
	result.Drops = dropped
	return result, nil
}

// embeddedLog is quiet unless the user asks: standard error belongs to the program, and how its job ends Execute says.
// Restarts are told, for a job that restarts does not end, and so are the warnings of operators and connectors.
func embeddedLog(c *conf.Config, job *graph.JobGraph) *slog.Logger {
	stderr := statusline.Clearing(os.Stderr)
	text, set := conf.EnvLogLevel.Lookup(c)
	all := slog.NewTextHandler(stderr, nil)
	if !set && job.Config.Restart.Type != "none" {
		return slog.New(programLog{slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: slog.LevelWarn}), all})
	}
	level := map[string]slog.Level{"TRACE": slog.LevelDebug, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn, "ERROR": slog.LevelError}
	if l, known := level[text]; set && known {
		return slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: l}))
	}
	if !set {
		return slog.New(programLog{drops.WarningsOnly(all), all})
	}
	return slog.New(slog.DiscardHandler)
}
