package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// mostReplacements is how many checkpoints of a job in a row may be discarded while they are being read.
const mostReplacements = 20

// readLatest calls read with the checkpoint that latest names. A running job discards a checkpoint as soon as it has a
// newer one, so after any failure it begins again if latest names another by then.
func readLatest(ctx context.Context, latest func() (string, error), read func(*checkpoint.Metadata) error) error {
	path, err := latest()
	if err != nil {
		return err
	}
	for try := 0; ; try++ {
		meta, err := checkpoint.Read(ctx, planningStorage(), path)
		if err == nil {
			err = read(meta)
		}
		if err == nil || try == mostReplacements {
			return err
		}
		newer, unknown := latest()
		if unknown != nil || newer == path {
			return err
		}
		path = newer
	}
}

// readCheckpointOf is readLatest for a job, or for the path of a savepoint.
func (a *app) readCheckpointOf(ctx context.Context, from string, read func(*checkpoint.Metadata) error) error {
	if _, err := a.config(); err != nil { // for its storage options
		return err
	}
	return readLatest(ctx, func() (string, error) { return a.checkpointOf(ctx, from) }, read)
}

var errNoCheckpoint = errors.New("the job has no retained checkpoint")

// checkpointOf returns the path of a savepoint, or of the last checkpoint of a job, which is taken if there is none.
func (a *app) checkpointOf(ctx context.Context, from string) (string, error) {
	id, err := core.ParseJobID(from)
	if err != nil {
		return location(from)
	}
	client, err := a.client()
	if err != nil {
		return "", err
	}
	defer client.Close()
	path, err := lastCheckpoint(ctx, client, id)
	if err != nil || path != "" {
		return path, err
	}
	if _, err := a.takeCheckpoint(ctx, client, id, false, func() {}); err != nil {
		return "", fmt.Errorf("%w: %w", errNoCheckpoint, err)
	}
	if path, err = lastCheckpoint(ctx, client, id); err == nil && path == "" {
		err = errNoCheckpoint
	}
	return path, err
}

// lastCheckpoint is where the latest complete checkpoint or savepoint of a job is, "" if it has none.
func lastCheckpoint(ctx context.Context, client *rest.Client, id core.JobID) (string, error) {
	c, err := client.Checkpoints(ctx, id)
	if err != nil {
		return "", err
	}
	var latest *rest.Checkpoint
	for _, x := range []*rest.Checkpoint{c.Latest.Completed, c.Latest.Savepoint} {
		if x != nil && x.Path != nil && (x.Discarded == nil || !*x.Discarded) && (latest == nil || x.ID > latest.ID) {
			latest = x
		}
	}
	if latest == nil {
		return "", nil
	}
	return *latest.Path, nil
}
