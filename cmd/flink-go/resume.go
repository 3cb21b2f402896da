package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/runtime/cluster"
)

var notInVariable = regexp.MustCompile(`\W`)

// sayHowToResume names and returns the snapshot that a job has left. It says nothing if the cluster has ended with the
// job.
func (a *app) sayHowToResume(ctx context.Context, to io.Writer, client *rest.Client, id core.JobID) string {
	const patience = 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	e, err := client.Explain(ctx, id)
	switch {
	case err != nil:
	case e.ResumeFrom != "":
		_, _ = fmt.Fprintf(to, "Resume it with:\n  %s\n", a.howToResume(ctx, client, id, &e))
	case hasDiscardedState(ctx, client, id):
		_, _ = fmt.Fprintf(a.err, "Its checkpoints are not kept, so its latest state is gone. To keep the state of a "+
			"job, end it with flink-go stop, or start it with -D %s=RETAIN_ON_CANCELLATION.\n",
			conf.ExecutionCheckpointingRetention.Key)
	}
	return e.ResumeFrom
}

// sayEarlierJob points from a failed job to the last job of its name that has completed a checkpoint or a savepoint. A
// name means the latest job, which may be only a refused attempt to resume that one.
func (a *app) sayEarlierJob(ctx context.Context, client *rest.Client, name string, id core.JobID) {
	jobs, _ := client.JobsOverview(ctx) // Without them, there is only no hint.
	jobs = slices.DeleteFunc(jobs, func(j rest.JobOverview) bool { return j.Name != name })
	slices.SortFunc(jobs, func(a, b rest.JobOverview) int { return cmp.Compare(b.StartTime, a.StartTime) })
	if len(jobs) < 2 || jobs[0].ID != id || jobs[0].State != core.JobFailed {
		return
	}
	for _, j := range jobs {
		c, err := client.Checkpoints(ctx, j.ID)
		if err != nil { // This job may have the last snapshot, so an older one must not be named.
			return
		}
		if c.Latest.Completed == nil && c.Latest.Savepoint == nil {
			continue
		}
		if j.ID != id {
			a.say("An earlier job of this name has taken the last snapshot. See flink-go explain %s.", j.ID)
		}
		return
	}
}

// hasDiscardedState reports whether a job that cannot be resumed was canceled after a checkpoint.
func hasDiscardedState(ctx context.Context, client *rest.Client, id core.JobID) bool {
	status, err := client.Status(ctx, id)
	if err != nil || status != core.JobCanceled {
		return false
	}
	c, err := client.Checkpoints(ctx, id)
	last := c.Latest.Completed
	return err == nil && last != nil && last.Discarded != nil && *last.Discarded
}

// howToResume returns the command that continues an ended job from the snapshot that its explanation names.
func (a *app) howToResume(ctx context.Context, client *rest.Client, id core.JobID, e *rest.Explanation) string {
	if !runsScript(ctx, client, id) {
		return a.resumeCommand(e.ResumeFrom, false, e.ResumeProgram)
	}
	if stored, err := sqlcluster.Catalog(ctx, client); err == nil && stored != nil {
		for _, t := range stored.Tables {
			if t.Run.Job == id {
				name := strings.ReplaceAll(printable(t.Name), "`", "``")
				return "flink-go sql -t remote -e " + shellQuote("ALTER MATERIALIZED TABLE `"+name+"` RESUME") +
					"\nRemove the cause first. If the table must start without its state, write REFRESH for RESUME."
			}
		}
	}
	return a.resumeCommand(e.ResumeFrom, true, e.ResumeProgram)
}

// resumeCommand starts a job from a snapshot with the options of its program, which is nil if it is not known.
func (a *app) resumeCommand(path string, isScript bool, program *rest.JobProgram) string {
	start, end := "flink-go run -s "+shellQuote(printable(path)), "<program> [arguments]"
	if isScript {
		restore := conf.ExecutionStateRecoveryPath.Key + "=" + printable(path)
		start, end = "flink-go sql -t remote -D "+shellQuote(restore), "-f <script.sql>"
		if program != nil && program.HasDefinitions {
			end = "-i <init.sql> " + end
		}
		end += "\nIf the script has other jobs, leave out their INSERTs."
	}
	if a.jobmanager != "" {
		start += " -m " + shellQuote(printable(a.jobmanager))
	}
	if program == nil {
		return start + " " + end + "\nAlso repeat the -D settings with which the job was started."
	}
	command := strings.Join(slices.Concat([]string{start}, optionsOf(program), []string{end}), " ")
	if isAnotherDirectory(program.Dir) {
		command += "\nThe job was started in " + printable(program.Dir) + ". If it uses relative paths, start it there."
	}
	return command
}

// isAnotherDirectory reports whether dir exists on this machine, and is not the working directory.
func isAnotherDirectory(dir string) bool {
	here, hereErr := os.Stat(".")
	there, thereErr := os.Stat(dir)
	return hereErr == nil && thereErr == nil && !os.SameFile(here, there)
}

// optionsOf returns the options with which a program was started, for a shell in any directory.
func optionsOf(program *rest.JobProgram) (options []string) {
	for _, key := range slices.Sorted(slices.Values(slices.AppendSeq(program.Withheld, maps.Keys(program.Settings)))) {
		value, isShown := program.Settings[key]
		isDir := key == conf.ExecutionCheckpointingDir.Key || key == conf.ExecutionCheckpointingSavepointDir.Key
		if isDir && value != "" && !conf.IsURL(value) && !filepath.IsAbs(value) {
			value = filepath.Join(program.Dir, value)
		}
		switch {
		case key == change.PlannerSetting: // The snapshot decides that.
		case isShown && printable(value) == value:
			options = append(options, "-D", shellQuote(printable(key)+"="+value))
		default: // The shell refuses the command until the variable is set.
			variable := "VALUE_OF_" + notInVariable.ReplaceAllString(strings.ToUpper(key), "_")
			options = append(options, "-D", shellQuote(printable(key))+`="${`+variable+`:?}"`)
		}
	}
	for _, name := range program.Env {
		options = append(options, "--env", shellQuote(printable(name)))
	}
	return options
}

// inheritedPrefixes begin the keys that a job takes from its cluster, and not only from its client.
var inheritedPrefixes = []string{"state.", "savepoints.state.", "execution.checkpointing.", "restart-strategy"}

// sayClusterSettings names what the jobs of a stopped cluster have inherited from its -D options. Their own commands
// lack that, and would run with another checkpoint directory, or without checkpoints.
func (a *app) sayClusterSettings(l *cluster.Local) {
	inherited := slices.DeleteFunc(slices.Clone(l.Defines), func(define string) bool {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(define, prefix) }
		return !slices.ContainsFunc(inheritedPrefixes, hasPrefix)
	})
	if len(inherited) > 0 {
		a.say("Its jobs had settings from the cluster. Before you resume one, start the next cluster with these, "+
			"besides your other options:\n  %s", startCommand(inherited))
	}
}

// startCommand starts a cluster with some -D settings, whose secrets it does not show.
func startCommand(defines []string) string {
	given := rest.JobProgram{Settings: map[string]string{}}
	for _, define := range latestDefines(defines) {
		key, value, _ := strings.Cut(define, "=")
		if shipped.Withheld(key, value) {
			given.Withheld = append(given.Withheld, key)
		} else {
			given.Settings[key] = value
		}
	}
	return strings.Join(append([]string{"flink-go cluster start"}, optionsOf(&given)...), " ")
}
