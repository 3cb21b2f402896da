package jobmaster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// verdictTimeout is shorter than the scheduler's wait, so that the user learns the cause of a delay.
const verdictTimeout = 20 * time.Second

// failureStore is a Journal that can make Failing durable.
type failureStore interface {
	StoreFailing(ctx context.Context, cause *pb.ErrorInfo) error
}

// judge answers scheduler.RequestVerdict.
func (m *JobMaster) judge(end core.JobStatus) {
	if m.seat.HandsOver(end) {
		m.apply(m.exec.Judged(time.Now(), scheduler.Verdict{Resumes: true}))
		return
	}
	m.ep.Run(m.checkpoints.secureLatest) // The coordinator halts after the current effects.
}

// secureLatest makes sure that nobody restores a later checkpoint than the latest, and then gives the verdict.
func (c *checkpoints) secureLatest() {
	m := c.m
	switch {
	case m.exec.Status().Terminal():
		return
	case c.core.Storing():
		m.ep.After(storePoll, c.secureLatest)
		return
	}
	judged := func(_ struct{}, doubt error) {
		m.apply(m.exec.Judged(time.Now(), scheduler.Verdict{Doubt: doubt, Discards: c.discardsLatest()}))
	}
	if doubt := c.doubt(); doubt != nil {
		judged(struct{}{}, doubt)
		return
	}
	var failure *pb.ErrorInfo // A cancellation is stored before the JobMaster learns of it.
	if m.exec.Status() == core.JobFailing && m.cfg.Journal != nil {
		failure = failureToProto(m.failure(m.exec.Failure()))
	}
	writes, first, latest := slices.Collect(maps.Values(c.writes)), c.extras.first, c.latest()
	rpc.Await(m.ep, func(ctx context.Context) (none struct{}, err error) {
		ctx, cancel := context.WithTimeout(ctx, verdictTimeout)
		defer cancel()
		if err := m.storeFailure(ctx, failure); err != nil {
			return none, fmt.Errorf("another leader may resume the job (%w)", err)
		}
		if c.folder == "" || first == 0 {
			return none, nil
		}
		if err := c.removeFrom(ctx, max(first, latest+1), writes); err != nil {
			return none, fmt.Errorf("an aborted checkpoint may look complete (%w)", err)
		}
		return none, nil
	}, judged)
}

// doubt tells why the sinks would not find all transactions that must be committed in the latest checkpoint.
func (c *checkpoints) doubt() error {
	switch restore := c.context(); {
	case restore.GetRestore() == "" && c.m.cfg.Job.Restore.Path != "":
		return errors.New("the job has not read the checkpoint that it starts from")
	case restore.GetAllowNonRestored() && c.m.seat.OnTrial():
		return errors.New("the job has ended in an upgrade that may drop state")
	}
	return nil
}

// discardsLatest reports whether the latest checkpoint is sure to be deleted when the job has ended.
func (c *checkpoints) discardsLatest() bool {
	latest := c.core.Latest()
	return c.m.exec.Status() == core.JobCancelling && !c.settings.Retention.Keeps(core.JobCanceled) &&
		!c.m.exec.StartFailed() && latest != nil && !latest.Foreign
}

// storeFailure keeps the next leader from continuing tasks whose transactions are aborted. failure may be nil.
func (m *JobMaster) storeFailure(ctx context.Context, failure *pb.ErrorInfo) error {
	if failure == nil {
		return nil
	}
	store, ok := m.cfg.Journal.(failureStore)
	if !ok {
		return errors.New("its journal cannot store a failure")
	}
	return store.StoreFailing(ctx, failure)
}

// removeFrom deletes the metadata of the checkpoints from an ID on. They were aborted, or begun by an earlier leader,
// but a job that resumes from the folder would take them for complete.
func (c *checkpoints) removeFrom(ctx context.Context, from int64, writes []*metadataWrite) error {
	for _, w := range writes {
		w.cancel()
		select {
		case <-w.done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if err := c.checkInSight(ctx, c.folder); err != nil {
		return err
	}
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return err
	}
	entries, err := folder.List(ctx)
	if err != nil {
		return ignoreNotFound(err)
	}
	for _, id := range numbersOf(entries) {
		if id < from {
			continue
		}
		sub, err := folder.Sub(checkpointName(id))
		if err == nil {
			err = sub.Delete(ctx, checkpoint.MetadataName)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
