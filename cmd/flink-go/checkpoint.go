package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

func newCheckpoint(a *app) *cobra.Command {
	var full bool
	c := &cobra.Command{
		Use:     "checkpoint [options] <job>",
		Short:   "Trigger a checkpoint of a running job",
		Example: "  flink-go checkpoint --full orders",
		RunE: func(c *cobra.Command, args []string) error {
			id, err := a.jobID(c.Context(), args, "trigger a checkpoint")
			if err != nil {
				return err
			}
			return a.checkpoint(c.Context(), id, full)
		},
	}
	c.Flags().BoolVar(&full, "full", false, "take a full checkpoint, which shares no file with earlier ones")
	a.tells(c)
	return c
}

func (a *app) checkpoint(ctx context.Context, id core.JobID, full bool) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	a.say("Triggering checkpoint for job %s.", id)
	done, err := a.takeCheckpoint(ctx, client, id, full, func() { a.say("Waiting for response...") })
	if err != nil {
		return fmt.Errorf("Failed to trigger a checkpoint for the job %s.\n%w", id, err) //nolint:staticcheck // Flink's words
	}
	name := "Checkpoint"
	if full {
		name = "Checkpoint(FULL)"
	}
	a.say("%s %d for job %s completed.", name, done, id)
	a.say("You can resume your program from this checkpoint with the run command.")
	return a.outcome(outcome{Job: id, Checkpoint: done})
}

// takeCheckpoint takes a checkpoint of a job and returns its id; begun is called when it is under way.
func (a *app) takeCheckpoint(ctx context.Context, client *rest.Client, id core.JobID, full bool, begun func()) (int64, error) {
	r := rest.CheckpointRequest{Type: "CONFIGURED"}
	if full {
		r.Type = "FULL"
	}
	trigger, err := client.TriggerCheckpoint(ctx, id, r)
	if err != nil {
		return 0, err
	}
	begun()
	done, err := client.Await(ctx, "checkpoint of job", id.String(), func(ctx context.Context) (rest.Operation, error) {
		return client.CheckpointOperation(ctx, id, trigger)
	})
	switch {
	case err != nil:
		return 0, err
	case done.CheckpointID == nil:
		return 0, errors.New("the JobManager named no checkpoint")
	}
	return *done.CheckpointID, nil
}
