package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// Reading the latest checkpoint of the job under refill is retried, because a newer one may replace it during the read.
const (
	followTries = 20
	followPause = 50 * time.Millisecond
)

// filling returns the context for a job that rebuilds another job's state in a refill, and nil for all other jobs.
func (c *checkpointing) filling(in *pb.CheckpointContext) *refill.Filling {
	if c.job.RefillOf == (core.JobID{}) {
		return nil
	}
	folder := checkpoint.Below(in.GetDirectory(), "../"+c.job.RefillOf.String())
	read := func(ctx context.Context, uid string, f func(*snapshot.Restored) error) (err error) {
		for range followTries {
			var state *snapshot.Restored
			if state, err = c.latestState(ctx, folder, uid, in.GetRoots()); err == nil {
				err = f(state)
			}
			if err == nil || retry.Sleep(ctx, followPause) != nil {
				break
			}
		}
		return err
	}
	return &refill.Filling{Plan: sqljob.RefillOf(&c.job.Program), Read: read}
}

// latestState returns the state of an operator in the latest complete checkpoint of a job's folder.
func (c *checkpointing) latestState(ctx context.Context, url, uid string, roots []string) (*snapshot.Restored, error) {
	folder, err := c.storage.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	entries, err := folder.List(ctx)
	if err != nil {
		return nil, err
	}
	var ids []int64
	for _, e := range entries {
		if id, err := strconv.ParseInt(strings.TrimPrefix(e.Name, "chk-"), 10, 64); err == nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Backward(ids) {
		meta, err := checkpoint.Read(ctx, c.storage, checkpoint.Below(url, fmt.Sprint("chk-", id)), roots...)
		if err == nil {
			return meta.StateOf(ctx, uid), nil
		}
		if core.KindOf(err) != core.NotFound {
			return nil, err
		}
	}
	return nil, errors.New("it has no checkpoint in " + url)
}
