package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/healthwatch"
)

func newCancel(a *app) *cobra.Command {
	var savepoint, detached bool
	c := &cobra.Command{
		Use:     "cancel [-s [directory]] <job>",
		Short:   "Cancel a job",
		Long:    "Waits until the job has ended, and says what delays that. Ctrl-C ends only the wait.",
		Example: "  flink-go cancel orders",
		RunE: func(c *cobra.Command, args []string) error {
			if savepoint {
				return a.cancelWithSavepoint(c.Context(), args, detached)
			}
			id, err := a.jobID(c.Context(), args, "cancel a job")
			if err != nil {
				return err
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			_, _ = fmt.Fprintf(a.out, "Cancelling job %s.\n", id)
			if err := client.Cancel(c.Context(), id); err != nil {
				return err
			}
			canceled := outcome{Job: id}
			if ending, err := a.awaitCancel(c.Context(), client, id, detached); err != nil {
				return err
			} else if !detached {
				a.say("%s", ending)
				canceled.ResumeFrom = a.sayHowToResume(c.Context(), a.out, client, id)
			}
			return a.outcome(canceled)
		},
	}
	c.Flags().BoolVarP(&savepoint, "withSavepoint", "s", false, "take a savepoint first, in the directory that may follow (deprecated: use stop)")
	c.Flags().BoolVar(&detached, "detached", false, "return without waiting for the end of the job")
	a.tells(c)
	return c
}

// awaitCancel returns a sentence about a job whose cancellation was accepted. A cluster that ends with its job may be
// gone before the next question, so only an interrupt is an error.
func (a *app) awaitCancel(ctx context.Context, client *rest.Client, id core.JobID, detached bool) (string, error) {
	accepted := fmt.Sprintf("Job %s is being canceled.", id)
	if detached {
		return accepted, nil
	}
	say := func(text string) { _, _ = fmt.Fprintln(a.err, printable(text)) }
	status, err := healthwatch.AwaitCancel(ctx, client, id, say)
	if err != nil {
		say("warning: " + err.Error())
		return accepted, ctx.Err()
	}
	return healthwatch.Ending(id, status), nil
}

// cancelWithSavepoint takes "[folder] <job>".
func (a *app) cancelWithSavepoint(ctx context.Context, args []string, detached bool) error {
	a.say("DEPRECATION WARNING: Cancelling a job with savepoint is deprecated. Use \"stop\" instead.")
	r, shown := rest.SavepointRequest{CancelJob: true}, "default savepoint directory"
	if len(args) > 1 {
		target, err := location(args[0])
		if err != nil {
			return err
		}
		r.Target, shown, args = target, args[0], args[1:]
	}
	id, err := a.jobID(ctx, args, "cancel a job")
	if err != nil {
		return err
	}
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	failed := func(id core.JobID, err error) error {
		return fmt.Errorf("Canceling the job with ID %s failed.\n%w", id, err) //nolint:staticcheck // Flink's words
	}
	a.say("Cancelling job %s with savepoint to %s.", id, printable(shown))
	trigger, err := client.TriggerSavepoint(ctx, id, r)
	if err != nil {
		return failed(id, err)
	}
	done, err := a.awaitSavepoint(ctx, client, id, trigger)
	if err != nil {
		return failed(id, err)
	}
	ending, err := a.awaitCancel(ctx, client, id, detached)
	if err == nil && !detached { // Scripts take the path from the last line.
		a.sayHowToResume(ctx, a.err, client, id)
	}
	a.say("%s Savepoint stored in %s.", ending, printable(done.Location))
	if err != nil {
		return err
	}
	return a.outcome(outcome{Job: id, Savepoint: done.Location})
}
