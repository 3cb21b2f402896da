package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/all"
	"github.com/flink-go/flink-go/runtime/cluster"
)

const (
	// endPatience is how long a JobManager may take to list or drop its jobs before it is stopped regardless.
	endPatience = 10 * time.Second
	// fallbackSavepoints is the directory for savepoints if neither the command line nor the job names one.
	fallbackSavepoints = "savepoints"
)

func newClusterStop(a *app) *cobra.Command {
	var asJSON, savepoint, keep bool
	c := &cobra.Command{
		Use:     "stop [--keep | --savepoint [directory]]",
		Short:   "Stop the cluster and its jobs",
		Example: "  flink-go cluster stop\n  flink-go cluster stop --keep\n  flink-go cluster stop --savepoint /save",
		Long: `Stops the cluster that "cluster start" started, and prints how to resume each job that was running.

With --keep, the next "cluster start" continues with the catalog, the materialized tables and the jobs, from their
latest checkpoints. Otherwise the catalog is deleted, and its definitions are written to a script.

With --savepoint, the jobs first stop with savepoints in the given directory, else in their savepoint directory, else
in ./savepoints. If a savepoint fails, the cluster keeps running.`,
		RunE: func(c *cobra.Command, args []string) (err error) {
			target := ""
			if savepoint && len(args) == 1 {
				target, err = location(args[0])
			} else {
				err = noArgs(c, args)
			}
			if err != nil {
				return err
			}
			if t, err := a.hostedTarget(); err != nil {
				return err
			} else if keep && (savepoint || t != "") {
				return usage("--keep is for a cluster on this machine, and does not go with --savepoint.")
			} else if keep {
				return a.clusterHalt(c.Context(), asJSON)
			} else if t != "" {
				return a.hostedStop(c.Context(), t, savepoint, target, asJSON)
			}
			return a.clusterStop(c.Context(), savepoint, target, asJSON)
		},
	}
	c.Flags().BoolVar(&keep, "keep", false, "keep the catalog, the tables and the jobs for the next cluster start")
	c.Flags().BoolVar(&savepoint, "savepoint", false, "stop the running jobs with savepoints first")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

// endedJob is a job that cluster stop ends.
type endedJob struct {
	ID         core.JobID `json:"id"`
	Name       string     `json:"name"`
	ResumeFrom string     `json:"resume-from,omitempty"`

	resumeID   int64  // the checkpoint ID of ResumeFrom
	checkpoint string // URL of its latest checkpoint
	stopped    bool   // with a savepoint
	isScript   bool
	program    *rest.JobProgram // nil if it is not known
	isTable    bool             // a materialized one
}

// stopped is what cluster stop says in JSON.
type stopped struct {
	Stopped bool       `json:"stopped"`
	Jobs    []endedJob `json:"jobs,omitempty"`
	Catalog string     `json:"catalog,omitempty"` // the file that has the definitions of the deleted catalog
	// JobsKept says that the next cluster recovers the jobs, so they must not be resumed by hand.
	JobsKept bool `json:"jobs-kept,omitempty"`
	// JobsUnknown says that no JobManager has listed the jobs, so there may be more than Jobs has.
	JobsUnknown bool `json:"jobs-unknown,omitempty"`
	// Resources are what its tables have in outside systems.
	Resources []string `json:"resources,omitempty"`
}

func (a *app) clusterStop(ctx context.Context, savepoint bool, target string, asJSON bool) error {
	c, err := a.config()
	if err != nil {
		return err
	}
	var ended stopped
	var ending *cluster.Local // a cluster that was told to shut down, and may exit before it is signaled
	var running string
	var areEnded bool // The jobs do not run again.
	found, err := cluster.FindLocal(c)
	ended.JobsUnknown = found != nil
	if err == nil {
		running = runningDaemons(found)
	}
	if err == nil && found.JobManagersRun() > 0 {
		if ended, err = a.endJobs(ctx, c, found.REST(), savepoint, target); err != nil {
			return err
		}
		ending, areEnded = a.endForGood(ctx, c, found)
	} else if found != nil && savepoint {
		return errors.New("no JobManager is running to take savepoints: run cluster start first, or omit --savepoint")
	}
	isKept := found != nil && !areEnded && a.keepsRegistry(found)
	if isKept && a.separateRegistry(found) != "" {
		return a.haltForRegistry(c, found, asJSON)
	}
	l, err := cluster.StopLocal(c)
	if err != nil && core.KindOf(err) != core.NotFound {
		return err
	}
	gone := err != nil && ending == nil
	if l = cmp.Or(l, ending); l != nil {
		if err := l.Forget(); err != nil {
			return err
		}
	}
	a.findNewerCheckpoints(ctx, ended.Jobs)
	if areEnded {
		a.releaseFolders(ctx, ended.Jobs)
	}
	ended.Stopped, ended.JobsKept = !gone, isKept
	switch {
	case asJSON:
		return printJSON(a.out, ended)
	case gone && l == nil:
		a.say("No cluster to stop on this machine.")
	case gone:
		a.say("The cluster had ended already; its files are removed.")
	default:
		a.say("Stopped %s.", running)
	}
	if isKept {
		a.sayRegistryKept(found, ended.Jobs)
		return nil
	} else if l != nil && ended.JobsUnknown {
		a.say("Any jobs that it had must be resumed by hand, each from the last checkpoint in its folder of %s.",
			a.checkpointDirOf(l))
	}
	if l != nil {
		a.sayClusterSettings(l)
	}
	a.printEnded(ended)
	if l != nil && l.Kept != "" {
		a.say("Checkpoints of its jobs are kept in %s.", l.Kept)
	}
	return nil
}

// endJobs lists the running jobs, stops them with savepoints if asked to, and saves the catalog. Without savepoints, a
// cluster that does not answer is no error: it must still be stopped.
func (a *app) endJobs(
	ctx context.Context, c *conf.Config, address string, savepoint bool, target string,
) (stopped, error) {
	var jobs []endedJob
	var tables []catalog.Table
	client, err := a.connect(c, address)
	if err == nil {
		defer client.Close()
		jobs, tables, err = runningJobs(ctx, client)
	}
	if !savepoint {
		if err != nil {
			_, _ = fmt.Fprintf(a.err, "warning: cannot list the running jobs: %v\n", err)
		}
		ended := a.withCatalog(c, jobs, tables)
		ended.JobsUnknown = err != nil
		return ended, nil
	}
	if err != nil {
		return stopped{}, fmt.Errorf("the JobManager does not list its jobs: %w\nThe cluster keeps running. Retry, "+
			"or omit --savepoint", err)
	}
	if err := a.stopWithSavepoints(ctx, client, jobs, target); err != nil {
		a.printEnded(stopped{Jobs: slices.DeleteFunc(jobs, func(j endedJob) bool { return !j.stopped })})
		return stopped{}, fmt.Errorf("%w\nThe cluster keeps running. Retry, cancel the job, or omit --savepoint", err)
	}
	return a.withCatalog(c, jobs, tables), nil
}

func (a *app) withCatalog(c *conf.Config, jobs []endedJob, tables []catalog.Table) stopped {
	ended := stopped{Jobs: jobs, Catalog: a.saveCatalog(c, tables)}
	for _, t := range tables {
		ended.Resources = append(ended.Resources, t.Resources()...)
	}
	return ended
}

// saveCatalog writes the definitions of tables to a script, and returns its path. It prints them if that fails.
func (a *app) saveCatalog(c *conf.Config, tables []catalog.Table) string {
	if len(tables) == 0 {
		return ""
	}
	script, err := session.Export(&catalog.Catalog{Tables: tables})
	if err != nil {
		_, _ = fmt.Fprintf(&tame{Writer: a.err}, "warning: the saved definitions may need an edit: %v\n", err)
	}
	f, err := os.CreateTemp(c.TmpDirs()[0], "flink-go-catalog-*.sql")
	if err == nil {
		_, err = f.WriteString(script)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		_, _ = fmt.Fprintf(&tame{Writer: a.err}, "warning: the catalog is deleted, and cannot be saved: %v\n%s",
			err, script)
		return ""
	}
	return f.Name()
}

// runningJobs also returns the tables of the catalog. It goes on as long as the JobManager answers.
func runningJobs(ctx context.Context, client *rest.Client) ([]endedJob, []catalog.Table, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(endPatience, func() { cancel(context.DeadlineExceeded) })
	defer silence.Stop()
	overview, err := client.JobsOverview(ctx)
	stored, unlisted := sqlcluster.Catalog(ctx, client)
	if unlisted != nil {
		stored, err = new(catalog.Catalog), cmp.Or(err, unlisted)
	}
	var jobs []endedJob
	for _, o := range overview {
		if o.State.Terminal() {
			continue
		}
		silence.Reset(endPatience)
		job := endedJob{ID: o.ID, Name: o.Name, isScript: runsScript(ctx, client, o.ID)}
		// The cluster answers only when the job has started, and the settings alone are not worth that wait.
		if job.isScript || o.State != core.JobInitializing && o.State != core.JobReconciling {
			program, unknown := client.Program(ctx, o.ID)
			if program.Query { // Without its client, there is nothing to resume.
				continue
			} else if unknown == nil {
				job.program = &program
			}
		}
		job.isTable = slices.ContainsFunc(stored.Tables, func(t catalog.Table) bool { return t.Run.Job == o.ID })
		c, checkpointsErr := client.Checkpoints(ctx, o.ID)
		err = cmp.Or(err, checkpointsErr)
		if r := c.Latest.Restored; r != nil {
			job.ResumeFrom, job.resumeID = r.Path, r.ID
		}
		for _, done := range []*rest.Checkpoint{c.Latest.Completed, c.Latest.Savepoint} {
			if done == nil || done.Path == nil {
				continue
			}
			if !done.Savepoint {
				job.checkpoint = *done.Path
			}
			if done.ID >= job.resumeID {
				job.ResumeFrom, job.resumeID = *done.Path, done.ID
			}
		}
		jobs = append(jobs, job)
	}
	return jobs, stored.Tables, err
}

// stopWithSavepoints stops all jobs at once, because a pipeline's subscriber may wait for its publisher's savepoint.
func (a *app) stopWithSavepoints(ctx context.Context, client *rest.Client, jobs []endedJob, target string) error {
	errs := make([]error, len(jobs))
	var stopping sync.WaitGroup
	for i := range jobs {
		stopping.Go(func() {
			job := &jobs[i]
			path, err := a.stopWithSavepoint(ctx, client, job.ID, target)
			if err != nil {
				errs[i] = fmt.Errorf("job %s (%s) did not stop with a savepoint: %w", job.ID, printable(job.Name), err)
				return
			}
			job.ResumeFrom, job.stopped = path, true
		})
	}
	stopping.Wait()
	return errors.Join(errs...)
}

func (a *app) stopWithSavepoint(ctx context.Context, client *rest.Client, id core.JobID, dir string) (string, error) {
	trigger, err := client.TriggerStop(ctx, id, rest.StopRequest{Target: dir, Format: "CANONICAL"})
	if dir == "" && lacksSavepointDirectory(err) {
		if dir, err = location(fallbackSavepoints); err == nil {
			return a.stopWithSavepoint(ctx, client, id, dir)
		}
	}
	if err != nil {
		return "", err
	}
	done, err := a.awaitSavepoint(ctx, client, id, trigger)
	return done.Location, err
}

// findNewerCheckpoints updates jobs that completed another checkpoint, and deleted the listed one, before they ended.
func (a *app) findNewerCheckpoints(ctx context.Context, jobs []endedJob) {
	registry := all.Registry()
	defer func() { _ = registry.Close() }() // it was only read
	for i := range jobs {
		job := &jobs[i]
		if job.stopped || job.checkpoint == "" {
			continue
		}
		var latest resume.Snapshot
		dir, _, err := registry.Split(job.checkpoint)
		if err == nil {
			latest, err = resume.Latest(ctx, registry, dir)
		}
		if err != nil {
			_, _ = fmt.Fprintf(a.err, "warning: job %s may have a newer checkpoint: %v\n", job.ID, err)
		} else if latest.ID > job.resumeID {
			job.ResumeFrom = latest.URL
		}
	}
}

func (a *app) printEnded(ended stopped) {
	for _, job := range ended.Jobs {
		switch {
		case job.isTable && job.stopped:
			a.say("Ended materialized table %s with the savepoint %s.", printable(job.Name), printable(job.ResumeFrom))
		case job.isTable:
			a.say("Ended materialized table %s.", printable(job.Name))
		case job.ResumeFrom == "":
			a.say("Ended job %s (%s). It has no checkpoint and can only start without state.", job.ID, printable(job.Name))
		default:
			a.say("Ended job %s (%s). Resume it with:\n  %s",
				job.ID, printable(job.Name), a.resumeCommand(job.ResumeFrom, job.isScript, job.program))
		}
	}
	if ended.Catalog != "" {
		a.say("The catalog is deleted with the cluster. To compute its tables again from their sources, apply their "+
			"project, or run their saved definitions:\n  flink-go sql -m <jobmanager> -f %s", shellQuote(ended.Catalog))
		a.say("To keep them with their state next time, use flink-go cluster stop --keep.")
	}
	a.printResources(ended)
}

func (a *app) printResources(ended stopped) {
	for _, name := range ended.Resources {
		a.say("The %s stays, and its database keeps the transaction log for it. Remove it unless its materialized "+
			"table will run again.", printable(name))
	}
}

// runsScript reports whether a job is known to be one of a SQL script.
func runsScript(ctx context.Context, client *rest.Client, id core.JobID) bool {
	script, err := client.Script(ctx, id)
	return err == nil && script != ""
}

// shellQuote quotes a word for a POSIX shell if it needs that.
func shellQuote(word string) string {
	if !strings.ContainsAny(word, " \t\"'`$&|;<>()*?[]{}!#~\\") {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// runningDaemons names the processes of a cluster that are alive.
func runningDaemons(l *cluster.Local) string {
	jobManagers := counted(l.JobManagersRun(), "JobManager")
	if len(l.JobManagers) == 1 && l.JobManagers[0].Runs() {
		jobManagers = fmt.Sprintf("the JobManager (pid %d)", l.JobManagers[0].PID)
	}
	return counted(l.Running(), "TaskManager") + " and " + jobManagers
}
