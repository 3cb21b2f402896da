package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// runHosted runs a program on Kubernetes, YARN or Mesos.
func (a *app) runHosted(ctx context.Context, c *conf.Config, t target, p *program, ch child, detached bool) error {
	// A program that does not compile must not cost a launch.
	binary, err := p.build(ctx, platform{name: thisMachine.name, static: true}, a.err)
	if err != nil {
		return err
	}
	if t.perJob() {
		err = a.launch(ctx, c, t, filepath.Base(binary))
	} else {
		err = a.find(ctx, c, t)
	}
	if err != nil {
		return err
	}
	ch.environ = append(ch.environ, a.hosted.Environ()...)
	ch.job, ch.cluster = core.NewJobID(), a.hosted.ID()
	reached, err := a.config()
	if err == nil {
		err = a.runRemote(ctx, reached, p, ch, detached)
	}
	if err == nil && detached {
		err = a.awaitTasks(ctx, ch.job, t.perJob())
	}
	if !t.perJob() {
		return err
	}
	if (err != nil || !detached) && !a.outlivesClient(ctx, ch.job) {
		if ctx.Err() != nil {
			_, _ = fmt.Fprintf(a.err, "Removing cluster %s, since its job is not running.\n", a.hosted.ID())
		}
		a.hosted.AwaitSavepointClient(ctx, ch.job)
		if left := a.hosted.Stop(ctx); left != nil {
			_, _ = fmt.Fprintln(a.err, left)
			err = errors.Join(err, codeError(exitFailure))
		}
		_ = a.hosted.Close() // that it is unreachable now explains nothing
		a.hosted = nil
		return err
	}
	_, _ = fmt.Fprintf(a.err, "The cluster ends with the job. To end it early: "+
		"flink-go cancel %s %s\n", a.reach(t), ch.job)
	if dir := history.Dir(c); dir != "" {
		_, _ = fmt.Fprintf(a.err, "To inspect the job, even after it ends: flink-go explain %s -D %s %s\n",
			a.reach(t), shellQuote(conf.JobManagerArchiveFSDir.Key+"="+dir), ch.job)
	}
	return err
}

// launch starts a cluster and connects this command to it.
func (a *app) launch(ctx context.Context, c *conf.Config, t target, name string) error {
	l, err := a.launcher(c, t)
	if err != nil {
		return err
	}
	started, err := l.Start(ctx, t.perJob(), name)
	if err != nil {
		return err
	}
	a.use(started)
	if t.perJob() {
		_, _ = fmt.Fprintf(a.err, "dashboard: flink-go dashboard %s\n", a.reach(t))
	}
	return nil
}

// jobSettings drops the settings that describe a hosted cluster. They do not belong in the job, and a binary of an
// earlier release would refuse some.
func jobSettings(settings []string) []string {
	prefixes := []string{
		"kubernetes.", "yarn.", "mesos.", "high-availability.", "containerized.", conf.ExecutionTarget.Key,
	}
	return slices.DeleteFunc(slices.Clone(settings), func(s string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
	})
}

// sessionPatience is how long a detached submission to a session cluster stays to explain why its tasks do not start.
const sessionPatience = 10 * time.Second

// awaitTasks waits until a detached job has its slots, and prints why it does not get them.
func (a *app) awaitTasks(ctx context.Context, job core.JobID, perJob bool) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	report := a.slotFailureReporter()
	for began := time.Now(); perJob || time.Since(began) < sessionPatience; {
		p, err := client.Progress(ctx, job)
		switch {
		case err != nil:
			return err
		case p.State == core.JobFailed:
			return fmt.Errorf("job %s has failed: %s", job, p.Failure)
		case p.State.Terminal() || hasStarted(p):
			return nil
		}
		report(p)
		if err := retry.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// slotFailureReporter returns a function that prints each new reason why a job's slots do not start.
func (a *app) slotFailureReporter() func(rest.Progress) {
	said := ""
	return func(p rest.Progress) {
		if why := cmp.Or(p.SlotProblem, p.Waiting); p.SlotFailure() && why != said {
			said = why
			_, _ = fmt.Fprintf(a.err, "The job waits for %s\n", printable(said))
		}
	}
}

// hasStarted tells whether a job has had its slots.
func hasStarted(p rest.Progress) bool {
	deployed := 0
	for _, state := range []core.ExecutionState{core.ExecutionRunning, core.ExecutionFinished} {
		deployed += p.Tasks[state.String()]
	}
	return p.Restarts > 0 || deployed > 0 && (deployed == p.TasksTotal || len(p.Stages) > 0)
}

// outlivesClient tells whether a per-job cluster must stay when its client ends: its job runs, or may.
func (a *app) outlivesClient(ctx context.Context, job core.JobID) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endPatience)
	defer cancel()
	client, err := a.client()
	if err != nil {
		return false
	}
	defer client.Close()
	p, err := client.Progress(ctx, job)
	if err != nil {
		return core.KindOf(err) != core.NotFound && !a.hosted.Over(ctx)
	}
	anyRuns := p.Tasks[core.ExecutionRunning.String()]+p.Tasks[core.ExecutionInitializing.String()] > 0
	return !p.State.Terminal() && (anyRuns || hasStarted(p))
}
