package jobmaster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// metadataWrite is a write of checkpoint metadata in progress. It is canceled if the checkpoint is discarded.
type metadataWrite struct {
	cancel context.CancelFunc
	done   chan struct{}
}

var errFolderReplaced = core.E("", core.Unavailable, "", errors.New("the job's folder was lost after it had begun"))

// write stores the metadata of a checkpoint asynchronously, and reports the result to the coordinator.
func (c *checkpoints) write(e checkpoint.WriteMetadata) {
	c.m.snapshotFinished(e.Metadata)
	e.Metadata.Provenance = c.provenance()
	id := e.Metadata.GetCheckpoint()
	own := c.isOwn(e.Folder, id)
	if own && id < c.watch.validFrom {
		c.run(c.core.Written(time.Now(), id, errFolderReplaced))
		return
	}
	// A remote storage does not change under a TaskManager, so one proof is enough, and later checkpoints cost nothing.
	unproven := c.unprovenWriters(e.Metadata)
	checkFiles := !c.m.cfg.AcceptsLoss && (!own || jobfolder.IsPath(e.Folder) || len(unproven) > 0)
	ctx, cancel := context.WithTimeout(context.Background(), c.settings.Timeout)
	w := &metadataWrite{cancel, make(chan struct{})}
	c.writes[e.Folder] = w
	rpc.Await(c.m.ep, func(closed context.Context) (struct{}, error) {
		defer close(w.done)
		defer cancel()
		defer context.AfterFunc(closed, cancel)()
		return struct{}{}, c.writeMetadata(ctx, e, checkFiles)
	}, func(_ struct{}, err error) {
		delete(c.writes, e.Folder)
		for _, tm := range unproven {
			tm.sharesStorage = tm.sharesStorage || own && err == nil
		}
		missing, ok := errors.AsType[*checkpoint.FileError](err)
		if ok && core.KindOf(err) == core.Invalid {
			err = c.notShared(missing)
		}
		c.run(c.core.Written(time.Now(), id, err))
		c.remind(id)
		outdated, ok := errors.AsType[outdatedStartError](err)
		if ok {
			c.run([]checkpoint.Effect{checkpoint.FailJob{Cause: outdated.error}})
		}
	})
}

// isOwn reports whether a checkpoint is in the job's folder, unlike a savepoint.
func (c *checkpoints) isOwn(folder string, id int64) bool {
	return folder == checkpoint.Below(c.folder, checkpointName(id))
}

// writeMetadata completes a checkpoint in the storage, if it could be restored from there. It runs on any goroutine.
func (c *checkpoints) writeMetadata(ctx context.Context, e checkpoint.WriteMetadata, checkFiles bool) error {
	checkFolder := func() error {
		if c.isOwn(e.Folder, e.Metadata.GetCheckpoint()) {
			return c.checkMarked(ctx)
		}
		return c.checkSavepointTarget(ctx, e.Folder)
	}
	if err := checkFolder(); err != nil {
		return err
	}
	refs, err := c.storage.NewReferences(ctx, e.Folder, c.roots()...)
	if err != nil {
		return err
	}
	if checkFiles {
		meta := checkpoint.Metadata{CheckpointMetadata: e.Metadata, URL: e.Folder, Refs: refs}
		if err := meta.CheckFiles(ctx); err != nil {
			return err
		}
	}
	if err := checkpoint.Write(ctx, refs.Folder(), e.Metadata); err != nil {
		return err
	}
	if err := checkFolder(); err != nil { // The mount may have gone meanwhile.
		return err
	}
	return c.recordInputs(ctx, resume.Snapshot{URL: e.Folder, ID: e.Metadata.GetCheckpoint()})
}

// unprovenWriters returns the TaskManagers that have files in a checkpoint, and none of whose files were seen before.
func (c *checkpoints) unprovenWriters(meta *pb.CheckpointMetadata) (writers []*taskManager) {
	isFile := func(f *pb.StateFile) bool { return f.GetPath() != "" }
	for vertex, v := range meta.GetVertices() {
		for subtask, t := range v.GetSubtasks() {
			if !isFile(t.GetFile()) && !slices.ContainsFunc(t.GetShared(), isFile) {
				continue
			}
			tm := c.taskManagerOf(vertex, subtask)
			if tm != nil && !tm.sharesStorage && !slices.Contains(writers, tm) {
				writers = append(writers, tm)
			}
		}
	}
	return writers
}

// taskManagerOf returns nil if the subtask is not deployed.
func (c *checkpoints) taskManagerOf(vertex, subtask int) *taskManager {
	_, on, _ := c.m.exec.CurrentOf(c.m.cfg.Job.Vertices[vertex].ID, subtask)
	return c.m.tms[on]
}

func (c *checkpoints) notShared(missing *checkpoint.FileError) error {
	writer := "a TaskManager"
	tm := c.taskManagerOf(missing.Vertex, missing.Subtask)
	if tm != nil {
		writer = fmt.Sprintf("TaskManager %s on %s", tm.id, tm.host)
	}
	return core.E("", core.Unavailable, "", fmt.Errorf("%s does not see what %s has written; the directory must be "+
		"shared by all hosts, so check their mounts: %w", c.jobManager(), writer, missing))
}
