package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
)

func newStop(a *app) *cobra.Command {
	var (
		r        rest.StopRequest
		detached bool
	)
	c := &cobra.Command{
		Use:     "stop [options] <job>",
		Short:   "Stop a job with a savepoint",
		Example: "  flink-go stop -p /save orders",
		RunE: func(c *cobra.Command, args []string) error {
			id, err := a.jobID(c.Context(), args, "stop a job")
			if err != nil {
				return err
			}
			if r.Target != "" {
				if r.Target, err = location(r.Target); err != nil {
					return err
				}
			}
			if r.Format, err = parseFormat(r.Format); err != nil {
				return err
			}
			return a.stop(c.Context(), id, r, detached)
		},
	}
	f := c.Flags()
	f.StringVarP(&r.Target, "savepointPath", "p", "", "`directory` for the savepoint (default: execution.checkpointing.savepoint-dir)")
	f.BoolVarP(&r.Drain, "drain", "d", false, "advance the watermark to its maximum first, so all windows and timers fire; use it only if the job will not be resumed")
	f.BoolVar(&detached, "detached", false, "return without waiting for the savepoint")
	f.StringVar(&r.Format, "type", "canonical", "canonical (for every state backend, release and parallelism) or native")
	a.tells(c)
	return c
}

func (a *app) stop(ctx context.Context, id core.JobID, r rest.StopRequest, detached bool) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	failed := func(err error) error {
		return fmt.Errorf("Could not stop with a savepoint job \"%s\".\n%w", id, err) //nolint:staticcheck // Flink's words
	}
	verb := "Suspending"
	if r.Drain {
		verb = "Draining"
	}
	a.say("%s job \"%s\" with a %s savepoint.", verb, id, r.Format)
	trigger, err := client.TriggerStop(ctx, id, r)
	if err != nil {
		return failed(withDirectoryHint(err, "stop -p <directory> <job>"))
	}
	if detached {
		a.say("Successfully trigger stop-with-savepoint in detached mode, triggerId: %s", trigger)
		return a.outcome(outcome{Job: id, Trigger: trigger})
	}
	a.say("Triggering stop-with-savepoint for job %s.", id)
	a.say("Waiting for response...")
	done, err := a.awaitSavepoint(ctx, client, id, trigger)
	if err != nil {
		return failed(err)
	}
	if !r.Drain { // Scripts take the path from the last line, also with standard error mixed in.
		a.sayHowToResume(ctx, a.err, client, id)
	}
	a.say("Savepoint completed. Path: %s", printable(done.Location))
	return a.outcome(outcome{Job: id, Savepoint: done.Location})
}

// lacksSavepointDirectory recognizes a refusal. REST does not show in any other way that a job has no such directory.
func lacksSavepointDirectory(err error) bool {
	return err != nil && strings.Contains(err.Error(), conf.ExecutionCheckpointingSavepointDir.Key+"] is not set")
}

func withDirectoryHint(err error, command string) error {
	if lacksSavepointDirectory(err) {
		return fmt.Errorf("%w\nName a directory for the savepoint: flink-go %s", err, command)
	}
	return err
}
