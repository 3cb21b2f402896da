package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

func newCancel(a *app) *cobra.Command {
	var savepoint bool
	c := &cobra.Command{
		Use:     "cancel [-s [directory]] <job>",
		Short:   "Cancel a job",
		Example: "  flink-go cancel orders",
		RunE: func(c *cobra.Command, args []string) error {
			if savepoint {
				return a.cancelWithSavepoint(c.Context(), args)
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
			_, _ = fmt.Fprintf(a.out, "Cancelled job %s.\n", id)
			return a.outcome(outcome{Job: id})
		},
	}
	c.Flags().BoolVarP(&savepoint, "withSavepoint", "s", false, "take a savepoint first, in the directory that may follow (deprecated: use stop)")
	a.tells(c)
	return c
}

// cancelWithSavepoint takes "[folder] <job>".
func (a *app) cancelWithSavepoint(ctx context.Context, args []string) error {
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
	a.say("Cancelled job %s. Savepoint stored in %s.", id, printable(done.Location))
	return a.outcome(outcome{Job: id, Savepoint: done.Location})
}
