package rollout

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/leader/entry"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/metrics/jobs"
	"github.com/flink-go/flink-go/runtime/registry"
)

const poll = 250 * time.Millisecond

// Dispatcher is what a rollout needs of the leader's.
type Dispatcher interface {
	rpc.DispatcherGateway
	DrainOutdated(ctx context.Context, jobs []core.JobID) (over []core.JobID, moving bool, err error)
}

// Config is what Run needs. All fields must be set.
type Config struct {
	Revision     string
	Patience     time.Duration // for the slots of new TaskManagers
	Dispatcher   Dispatcher
	TaskManagers TaskManagers
	Registry     registry.Registry
	Epoch        int64
	Agreed       func(context.Context) (bool, error)
	Upgrading    func() bool // the application is about to move by itself
	Log          *slog.Logger
}

type runner struct {
	Config
	decider decider
}

// Run returns when the rollout of the revision is complete, or ctx ends.
func Run(ctx context.Context, cfg Config) {
	r := &runner{Config: cfg, decider: decider{patience: cfg.Patience}}
	for {
		complete, err := r.step(ctx)
		if err != nil && core.KindOf(err) != core.Unavailable && ctx.Err() == nil {
			r.Log.Warn("the rollout of new TaskManagers is delayed", "error", err)
		}
		if err == nil && complete || retry.Sleep(ctx, poll) != nil {
			return
		}
	}
}

func (r *runner) step(ctx context.Context) (complete bool, err error) {
	if complete, err = Complete(ctx, r.Registry, r.Revision); err != nil || complete {
		return complete, err
	}
	f, err := r.observe(ctx)
	if err != nil {
		return false, err
	}
	if f.over, f.moving, err = r.Dispatcher.DrainOutdated(ctx, f.drains()); err != nil {
		return false, err
	}
	if !r.decider.complete(time.Now(), &f) {
		return false, nil
	}
	if _, f.moving, err = r.Dispatcher.DrainOutdated(ctx, nil); err != nil || f.moving {
		return false, err
	}
	for _, id := range f.outdated {
		if !slices.Contains(f.over, id) { // The Dispatcher has logged the outcome of the others.
			r.Log.Warn("a job was not moved to the new TaskManagers, and restarts whenever an old one leaves", "job", id)
		}
	}
	r.Log.Info("the TaskManagers of this revision are ready", "revision", r.Revision)
	return true, entry.Put(ctx, r.Registry, r.Epoch, map[string][]byte{completeEntry: []byte(r.Revision)})
}

func (r *runner) observe(ctx context.Context) (f facts, err error) {
	f.upgrading = r.Upgrading() // first, so that the slots are those after the upgrade
	if f.agreed, err = r.Agreed(ctx); err != nil {
		return f, err
	}
	running, err := jobs.Running(ctx, r.Dispatcher)
	if err != nil {
		return f, err
	}
	for _, id := range running {
		picture, err := monitor.ReadJob(ctx, r.Dispatcher, id)
		if err != nil {
			return f, err
		}
		p, err := PlacementOf(ctx, r.TaskManagers, id)
		if err != nil {
			return f, err
		}
		switch {
		case picture.Status == core.JobReconciling || picture.Status == core.JobInitializing || !p.HasTasksOf(picture):
			f.unplaced = true
		case p.HeldOutdated > 0:
			f.outdated = append(f.outdated, id)
		}
	}
	return f, nil
}
