package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/internal/control/staging"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	// planRestoreTimeout bounds reading the savepoint in role plan, which may run without a network.
	planRestoreTimeout = 10 * time.Second
	// restorePatience is how long a detached client waits for the JobManager to accept a savepoint.
	restorePatience = 2 * time.Minute
	// silentWait is the part of that after which the client says what it waits for.
	silentWait = 10 * time.Second
)

// restored adapts a job to the snapshot that it restores from, and refuses it before anything starts if the two do not
// fit. A snapshot that the client cannot reach is left to the JobManager.
func (r *role) restored(
	ctx context.Context, registry *storage.Registry, sg *graph.StreamGraph, c *graph.Compiled,
) (*graph.Compiled, error) {
	if r.restore.Path == "" {
		return c, nil
	}
	planning := r.name == "plan"
	if planning {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, planRestoreTimeout)
		defer cancel()
	}
	meta, err := checkpoint.Read(ctx, registry, r.restore.Path)
	switch {
	case err == nil:
	case planning, errors.Is(err, errNotLinked), core.KindOf(err) == core.NotFound && !r.sameMachine():
		return c, nil
	default:
		return nil, fmt.Errorf("start from %s: %w", r.restore.Path, err)
	}
	if c.Job.Config.Staged() && len(meta.GetVertices()) == 0 { // the savepoint of a staged job: it can be one again
		r.options.warn(meta.URL + " holds no progress: the job starts from the beginning")
		c.Job.Restore = graph.Restore{}
		return c, nil
	}
	if c, err = r.prepare(meta, sg, c); err != nil || planning { // Whoever has asked for the plan checks it.
		return c, err
	}
	v, err := change.Judge(meta.CheckpointMetadata, c.Job, change.Terms{Consent: r.restore.AllowNonRestored})
	if err := cmp.Or(err, v.Refusal); err != nil {
		if e, ok := errors.AsType[*core.Error](err); ok && e.Err != nil {
			err = e.Err // there is no job yet
		}
		if r.name == "" && fitsWithConsent(meta, c.Job) {
			err = fmt.Errorf("%w\nIn place of that flag, an embedded job takes the setting %s=true (for example "+
				"in FLINKGO_EXECUTION_STATE_RECOVERY_IGNORE_UNCLAIMED_STATE)", err,
				conf.ExecutionStateRecoveryIgnoreUnclaimed.Key)
		}
		return nil, core.E("start from", core.Invalid, meta.URL, err)
	}
	c.Job.Warnings = slices.Concat(c.Job.Warnings, v.Warnings, v.NewTargets())
	for _, s := range v.States { // Unlike a flag, a setting stays in effect when its reason is long forgotten.
		// A job with an input cannot read its records again, so the flag costs it more than its name tells.
		isFinal := strings.HasPrefix(s.Operator, "input:") || len(resume.InputsOf(c.Job)) > 0
		if (r.name == "" || isFinal) && v.UsesConsent && s.Outcome == compat.Dropped {
			c.Job.Warnings = append(c.Job.Warnings, s.String())
		}
	}
	warnOfInputs(ctx, registry, meta, c.Job)
	if err := meta.CheckFiles(ctx); core.KindOf(err) == core.Invalid {
		return nil, fmt.Errorf("start from %s: %w", meta.URL, err)
	}
	return c, nil
}

// warnOfInputs adds what a snapshot may mean for pushed records. The JobManager refuses a start that loses some, but
// only if it has the checkpoint directory of the earlier job.
func warnOfInputs(ctx context.Context, registry *storage.Registry, meta *checkpoint.Metadata, job *graph.JobGraph) {
	kind := checkpoint.Kind(meta.GetKind())
	if len(resume.InputsOf(job)) > 0 && (kind == checkpoint.Savepoint || meta.Newer(ctx, registry) != "") {
		job.Warnings = append(job.Warnings, "the job of "+meta.URL+" did not stop with it: if that job has a later "+
			"checkpoint, the records that it acknowledged in between are lost")
	}
}

func fitsWithConsent(meta *checkpoint.Metadata, job *graph.JobGraph) bool {
	v, err := change.Judge(meta.CheckpointMetadata, job, change.Terms{Consent: true})
	return err == nil && v.Refusal == nil
}

// prepare returns the job that the Dispatcher will run from a snapshot, and makes sg the graph of that job.
func (r *role) prepare(meta *checkpoint.Metadata, sg *graph.StreamGraph, c *graph.Compiled) (*graph.Compiled, error) {
	nodes, compiled := map[*graph.JobGraph]graph.StreamGraph{}, map[*graph.JobGraph]*graph.Compiled{}
	add := func(sg *graph.StreamGraph, c *graph.Compiled) *graph.JobGraph {
		c = staging.Follow(c, staging.Resolve(c.Job, staging.Submission{Restores: true}))
		nodes[c.Job], compiled[c.Job] = *sg, c
		return c.Job
	}
	plan := func(from *graph.JobGraph, s change.Setting) (_ *graph.JobGraph, err error) {
		r.settings = s.In(from)
		sg, rebuilds := new(nodes[from]), s.Key == change.PlannerSetting // Other settings keep the operators.
		if rebuilds {
			sg, err = r.build()
		}
		if err == nil {
			c, err = r.translate(sg)
		}
		if err != nil && rebuilds {
			err = fmt.Errorf("start from %s: %w", meta.URL, err)
		}
		if err != nil {
			return nil, err
		}
		return add(sg, c), nil
	}
	job, err := change.Prepare(change.Request{
		Entry: change.Restore, Checkpoint: meta, Plan: plan,
		Compiled: func(job *graph.JobGraph) *graph.Compiled { return compiled[job] },
	}, add(sg, c))
	if err != nil {
		return nil, err
	}
	r.settings, *sg = job.Program.Settings, nodes[job]
	return compiled[job], nil
}

// sameMachine tells whether the cluster is on this machine, so that it has no other files.
func (r *role) sameMachine() bool {
	if r.rest == "" {
		return true
	}
	u, err := url.Parse(r.rest)
	if err != nil {
		return false
	}
	ip := net.ParseIP(u.Hostname())
	return u.Hostname() == "localhost" || ip != nil && ip.IsLoopback()
}

// awaitRestore waits until the JobManager has read the snapshot of a submitted job, so that a detached client reports
// one that is missing or does not fit. A job leaves CREATED then, even if it still waits for slots.
func (r *role) awaitRestore(ctx context.Context, client *rest.Client, job *graph.JobGraph) error {
	notice := time.AfterFunc(silentWait, func() {
		r.options.say(fmt.Sprintf("The JobManager is still reading the state of job %s. The job goes on if you stop "+
			"waiting.", job.ID))
	})
	defer notice.Stop()
	ctx, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	status, err := client.WaitUntil(ctx, job.ID, func(s core.JobStatus) bool {
		return s != core.JobInitializing && s != core.JobCreated
	})
	if err != nil {
		return &ExecutionError{JobID: job.ID, Status: core.JobSuspended, Err: fmt.Errorf(
			"it was submitted, but the JobManager has not confirmed the restore from %s: %w",
			cmp.Or(job.Restore.Path, "no state"), err)}
	}
	if status != core.JobFailing && status != core.JobFailed {
		return nil
	}
	result, err := client.Result(ctx, job.ID)
	if err != nil {
		return &ExecutionError{JobID: job.ID, Status: core.JobFailed, Err: err}
	}
	return failureOf(job.ID, result)
}
