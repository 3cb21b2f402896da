package job

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// ErrStopped is returned by Execute when a signal or the end of its context stopped a job that resumes at the next
// start (execution.state-recovery.resume). The closing of its last input.Channel does that too. Its exit code is
// ExitOK.
var ErrStopped = errors.New("the job was stopped and resumes at the next start")

// withResume applies the option Resume to the keys that are not set.
func withResume(c *conf.Config, dir string) (*conf.Config, error) {
	defaults := map[string]string{conf.ExecutionStateRecoveryResume.Key: "true", conf.ExecutionCheckpointingDir.Key: dir}
	for key := range c.Settings() {
		delete(defaults, key)
	}
	return c.With(defaults, "job.Resume")
}

// openResume prepares an embedded job to resume from its checkpoint directory. A snapshot there is newer than a
// configured savepoint, which therefore applies only to the first start.
func (r *role) openResume(ctx context.Context, registry *storage.Registry, sg *graph.StreamGraph) error {
	settings := &sg.Config.Checkpointing
	if settings.Interval <= 0 || settings.Directory == "" {
		return fmt.Errorf("job.Resume (%s) needs periodic checkpoints in a durable directory: call "+
			"env.Checkpointing(stream.Every(...)) and job.Resume(dir), or set %s and %s",
			conf.ExecutionStateRecoveryResume.Key, conf.ExecutionCheckpointingInterval.Key,
			conf.ExecutionCheckpointingDir.Key)
	}
	run, err := resume.Open(ctx, registry, settings.Directory, sg.Name)
	if err != nil {
		return fmt.Errorf("resume job %q: %w", sg.Name, err)
	}
	r.resume, r.job, r.configured = run, run.Job, r.restore
	if run.From.URL != "" {
		r.restore = run.Restore(conf.ExecutionStateRecoveryIgnoreUnclaimed.Get(r.conf))
	}
	return nil
}

// checkInputs does what the JobMaster would, but before any snapshot is pruned, and with a remedy that needs no CLI.
func (r *role) checkInputs(ctx context.Context, job *graph.JobGraph) (err error) {
	if err := r.resume.LockInputs(job); err != nil {
		return err
	}
	inputs := r.resume.Inputs(job)
	var from *checkpoint.Metadata
	if job.Restore.Path != "" && len(resume.InputsOf(job)) > 0 {
		if from, err = checkpoint.Read(ctx, inputs.Storage, job.Restore.Path); err != nil {
			return err
		}
	}
	return inputs.Check(ctx, from, func(name, url string) string {
		remedy := fmt.Sprintf("To continue, set %s=%s (for example in FLINKGO_EXECUTION_STATE_RECOVERY_PATH)",
			conf.ExecutionStateRecoveryPath.Key, url)
		if r.resume.From.URL != "" {
			remedy += " and move away " + r.resume.Dir
		}
		if name != job.Name {
			remedy += fmt.Sprintf(", or name the job %q again. An unrelated job needs its own directory", name)
		}
		return remedy
	})
}

// warnOfOtherInputs is for a job that was renamed together with its input. It cannot be refused, because it looks like
// a second job that shares the directory.
func (r *role) warnOfOtherInputs(ctx context.Context, job *graph.JobGraph) {
	if len(resume.InputsOf(job)) == 0 {
		return
	}
	others, err := r.resume.Inputs(job).Unclaimed(ctx)
	if err != nil {
		r.options.warn("it is unknown whether the directory has this job's state under other names: " + err.Error())
	}
	for _, other := range others {
		r.options.warn("this job starts without the records of " + other + ": if it is that job under new names, " +
			"give the job and the input their old names again. Records sent to the new name are not carried over")
	}
}

// beginResume reports where the job starts. It is called once the restore is known to fit the program.
func (r *role) beginResume(ctx context.Context, job *graph.JobGraph) (err error) {
	run := r.resume
	if err := r.checkInputs(ctx, job); err != nil {
		return err
	}
	if job.Restore.Path == "" {
		r.options.say(fmt.Sprintf("Starting without state: there is no checkpoint in %s.", run.Dir))
		r.warnOfOtherInputs(ctx, job)
		return nil
	}
	r.options.say(fmt.Sprintf("Resuming from %s.", job.Restore.Path))
	if r.configured.Path != "" && run.From.URL != "" {
		r.options.say(fmt.Sprintf("%s is not used: it applies only while %s has no checkpoint or savepoint.",
			conf.ExecutionStateRecoveryPath.Key, run.Dir))
	}
	if job.Fallbacks, err = run.Fallbacks(ctx, job, r.configured); err != nil || len(job.Fallbacks) > 0 {
		return err // the job deletes them once a later checkpoint is final
	}
	return run.Prune(ctx, max(job.Config.Checkpointing.Retained, 1))
}

// intakePatience is how long a stop waits for the job to take what is in its channels.
const intakePatience = 20 * time.Second

// untilIntakeEnds returns a context that also ends when a job that resumes has nothing left to read in this process.
func (r *role) untilIntakeEnds(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if r.plan.ReadsOnlyIntake() {
		go func() {
			select {
			case <-r.plan.Intake().Drained():
				cancel()
			case <-ctx.Done():
			}
		}()
	}
	return ctx, cancel
}

// stopToResume stops the job with a savepoint that has what the program has sent to its channels.
func (r *role) stopToResume(ctx context.Context, d rpc.DispatcherGateway) error {
	intake := r.plan.Intake()
	intake.Close()
	if intake.Sources() > 0 {
		select {
		case <-intake.Drained():
		case <-ctx.Done():
		case <-time.After(intakePatience):
			r.options.warn(fmt.Sprintf("the job has not emptied its channels within %v: the rest is lost", intakePatience))
		}
	}
	return r.resume.Stop(ctx, d)
}

// endResume turns the outcome of a job that resumes into the outcome of Execute. unsaved says why its stop has failed.
func (r *role) endResume(
	ctx context.Context, job *graph.JobGraph, unsaved error, result *Result, err error,
) (*Result, error) {
	run := r.resume
	ended, ok := errors.AsType[*ExecutionError](err)
	if ok && ended.Status == core.JobCanceled && unsaved != nil {
		gone := run.CheckInSight()
		isService := r.options.resume != nil || len(resume.InputsOf(job)) > 0 || r.plan.Intake().Sources() > 0
		if gone == nil && !isService { // It reads again what came after its latest checkpoint.
			r.options.warn("no savepoint; the latest checkpoint is kept instead: " + unsaved.Error())
			return nil, ErrStopped
		}
		ended.Err = fmt.Errorf("its state was not saved, so the next start has at most the latest checkpoint in %s: %w",
			run.Dir, errors.Join(unsaved, gone))
	}
	if err != nil {
		return nil, err
	}
	switch stopped, err := run.End(ctx); {
	case err != nil && run.CheckInSight() != nil:
		return nil, &ExecutionError{JobID: run.Job, Status: core.JobFinished,
			Err: fmt.Errorf("its last state may not be in %s: %w", run.Dir, err)}
	case err != nil:
		return nil, &ExecutionError{JobID: run.Job, Status: core.JobFinished,
			Err: fmt.Errorf("its directory %s was not cleaned up: %w", run.Dir, err)}
	case stopped:
		return nil, ErrStopped
	}
	return result, nil
}
