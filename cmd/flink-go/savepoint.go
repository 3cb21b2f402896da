package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

func newSavepoint(a *app) *cobra.Command {
	var (
		detached bool
		dispose  string
		format   string
	)
	c := &cobra.Command{
		Use:   "savepoint [options] <job> [target directory]",
		Short: "Take a savepoint of a running job, or dispose of one",
		Example: "  flink-go savepoint orders /save\n  flink-go savepoint -d /save/savepoint-5b0c1a-0123456789ab\n" +
			"  flink-go savepoint --json orders | jq -r .savepoint",
		RunE: func(c *cobra.Command, args []string) error {
			if dispose != "" {
				if len(args) > 0 {
					return usage("-d removes the savepoint at a path; %q is one argument too many", args[0])
				}
				return a.disposeSavepoint(c.Context(), dispose)
			}
			id, target, err := a.jobAndTarget(c.Context(), args, "Missing JobID. Specify a Job ID to trigger a savepoint.")
			if err != nil {
				return err
			}
			if format, err = parseFormat(format); err != nil {
				return err
			}
			return a.savepoint(c.Context(), id, rest.SavepointRequest{Target: target, Format: format}, detached)
		},
	}
	f := c.Flags()
	f.BoolVar(&detached, "detached", false, "return without waiting for the savepoint")
	f.StringVarP(&dispose, "dispose", "d", "", "remove the savepoint at this `path` instead")
	f.StringVar(&format, "type", "canonical", "canonical (for every state backend, release and parallelism) or native")
	f.StringP("jarfile", "j", "", "accepted for compatibility with Flink; has no effect")
	a.tells(c)
	return c
}

// jobAndTarget reads a job id, and a folder that may follow it.
func (a *app) jobAndTarget(
	ctx context.Context, args []string, missing string,
) (id core.JobID, target string, err error) {
	if len(args) == 0 {
		return id, "", usage("%s", missing)
	}
	if id, err = a.jobID(ctx, args[:1], ""); err != nil || len(args) == 1 {
		return id, "", err
	}
	if len(args) > 2 {
		return id, "", usage("a JobID and one folder are expected, but got %q too", args[2])
	}
	target, err = location(args[1])
	return id, target, err
}

// location makes a relative path absolute: the JobManager has another working directory.
func location(path string) (string, error) {
	if path == "" {
		return "", usage("the path of the savepoint is empty")
	}
	if strings.Contains(path, ":/") {
		return path, nil
	}
	return filepath.Abs(path)
}

// parseFormat reads the format of a savepoint, for REST.
func parseFormat(text string) (string, error) {
	switch f := strings.ToUpper(text); f {
	case "CANONICAL", "NATIVE":
		return f, nil
	default:
		return "", usage("unknown type %q of a savepoint: want canonical or native", text)
	}
}

func (a *app) savepoint(ctx context.Context, id core.JobID, r rest.SavepointRequest, detached bool) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	failed := func(err error) error {
		return fmt.Errorf("Failed to trigger a savepoint for the job %s.\n%w", id, err) //nolint:staticcheck // Flink's words
	}
	a.say("Triggering savepoint for job %s.", id)
	trigger, err := client.TriggerSavepoint(ctx, id, r)
	if err != nil {
		return failed(withDirectoryHint(err, "savepoint <job> <directory>"))
	}
	if detached {
		a.say("Successfully trigger manual savepoint, triggerId: %s", trigger)
		return a.outcome(outcome{Job: id, Trigger: trigger})
	}
	a.say("Waiting for response...")
	done, err := a.awaitSavepoint(ctx, client, id, trigger)
	if err != nil {
		return failed(err)
	}
	a.say("Savepoint completed. Path: %s", printable(done.Location))
	a.say("You can resume your program from this savepoint with the run command.")
	return a.outcome(outcome{Job: id, Savepoint: done.Location})
}

// say prints a line. Nobody is left to tell if that fails.
func (a *app) say(format string, args ...any) { _, _ = fmt.Fprintf(a.out, format+"\n", args...) }

// awaitSavepoint waits for the savepoint of a trigger. Where its end is not known it says how to ask for it.
func (a *app) awaitSavepoint(ctx context.Context, client *rest.Client, id core.JobID, trigger string) (rest.OperationResult, error) {
	done, err := client.Await(ctx, "savepoint of job", id.String(), func(ctx context.Context) (rest.Operation, error) {
		return client.Savepoint(ctx, id, trigger)
	})
	if err != nil && (ctx.Err() != nil || core.KindOf(err) == core.Unavailable) {
		_, _ = fmt.Fprintf(a.err, "The savepoint may still complete: see GET /jobs/%s/savepoints/%s\n", id, trigger)
	}
	if err == nil && runsInStages(ctx, client, id) {
		_, _ = fmt.Fprintf(a.err, "warning: job %s runs in stages, so its savepoint holds no progress: a restored job "+
			"starts from the beginning, and sinks without transactions write their records again. "+
			"To save progress, submit it with execution.checkpointing.savepoint-dir or .interval.\n", id)
	}
	return done, err
}

func runsInStages(ctx context.Context, client *rest.Client, id core.JobID) bool {
	p, err := client.Progress(ctx, id)
	return err == nil && len(p.Stages) > 0
}

func (a *app) disposeSavepoint(ctx context.Context, path string) error {
	at, err := location(path)
	if err != nil {
		return err
	}
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	failed := func(err error) error {
		return fmt.Errorf("Failed to dispose the savepoint '%s'.\n%w", path, err) //nolint:staticcheck // Flink's words
	}
	a.say("Disposing savepoint '%s'.", printable(path))
	trigger, err := client.TriggerDisposal(ctx, at)
	if err != nil {
		return failed(err)
	}
	a.say("Waiting for response...")
	_, err = client.Await(ctx, "dispose savepoint", path, func(ctx context.Context) (rest.Operation, error) {
		return client.Disposal(ctx, trigger)
	})
	if err != nil {
		return failed(err)
	}
	a.say("Savepoint '%s' disposed.", printable(path))
	return a.outcome(outcome{Savepoint: at})
}
