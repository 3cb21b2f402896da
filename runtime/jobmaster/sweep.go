package jobmaster

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/statefile"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// listShared lists the shared files for the coordinator, so that it can find those that killed workers left behind.
func (c *checkpoints) listShared(e checkpoint.ListShared) {
	rpc.Await(c.m.ep, func(ctx context.Context) ([]string, error) {
		ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
		defer cancel()
		return c.sharedFiles(ctx, e.Kept)
	}, func(files []string, err error) {
		if err != nil {
			c.m.log.Info("the folder of shared files was not looked through for what killed workers have left", keyCause, err)
		}
		c.run(c.core.Listed(time.Now(), files))
	})
}

// sharedFiles lists the job's shared files, relative to its folder. It returns an error of kind Conflict if the folder
// holds a complete checkpoint of an earlier job, which may refer to any of these files.
func (c *checkpoints) sharedFiles(ctx context.Context, kept []int64) ([]string, error) {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return nil, err
	}
	entries, err := folder.List(ctx)
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	for _, e := range entries {
		n, ok := checkpointNumber(e.Name)
		if !ok || n >= c.first || slices.Contains(kept, n) {
			continue
		}
		complete, err := c.complete(ctx, folder, e.Name)
		if err != nil {
			return nil, err
		}
		if complete {
			return nil, core.E("look through shared files", core.Conflict, e.Name, errors.New("it is a checkpoint of another job"))
		}
	}
	shared, err := folder.Sub(storage.SharedDir)
	if err != nil {
		return nil, err
	}
	there, err := shared.List(ctx)
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	names, err := shared.ListUnfinished(ctx)
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	for _, e := range there {
		if statefile.IsName(e.Name) { // files with other names were not written by a job
			names = append(names, e.Name)
		}
	}
	for i, name := range names {
		names[i] = storage.SharedDir + "/" + name
	}
	return names, nil
}

// clean deletes the leftovers in the folder of an ended job: checkpoint files of lost tasks, and shared files that no
// retained checkpoint refers to. It keeps files that the job did not write.
func (c *checkpoints) clean(ctx context.Context, kept []int64) error {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return err
	}
	entries, err := folder.List(ctx)
	if err != nil {
		return ignoreNotFound(err)
	}
	var errs []error
	for _, n := range numbersOf(entries) {
		if n < c.first || slices.Contains(kept, n) {
			continue
		}
		errs = append(errs, c.remove(ctx, checkpoint.Below(c.folder, checkpointName(n))))
	}
	return errors.Join(append(errs, c.cleanShared(ctx, kept, numbersOf(entries)))...)
}

// cleanShared deletes the shared files that no kept checkpoint refers to. there are the checkpoints in the folder.
func (c *checkpoints) cleanShared(ctx context.Context, kept, there []int64) error {
	files, err := c.sharedFiles(ctx, kept)
	switch {
	case core.KindOf(err) == core.Conflict:
		return nil
	case err != nil:
		return err
	case len(kept) == 0:
		return c.remove(ctx, checkpoint.Below(c.folder, storage.SharedDir))
	case len(files) == 0:
		return nil
	}
	needed := map[string]bool{}
	for _, n := range kept {
		at := checkpoint.Below(c.folder, checkpointName(n))
		meta, err := checkpoint.Read(ctx, c.storage, at, c.roots()...)
		// A checkpoint that this job has claimed is in another folder. One that the next job has claimed may be half
		// deleted by now, and that job knows nothing of this one's leftovers.
		if core.KindOf(err) == core.NotFound && (!slices.Contains(there, n) || c.isHalfDeleted(ctx, at)) {
			continue
		}
		if err != nil {
			return ignoreNotFound(err) // The storage may be out of sight, so any file may be needed.
		}
		for _, f := range checkpoint.FilesOf(c.folder, at, meta.CheckpointMetadata) {
			needed[f] = true
		}
	}
	return c.deleteFiles(ctx, slices.DeleteFunc(files, func(f string) bool { return needed[f] }))
}

// isHalfDeleted reports whether one listing shows files of a checkpoint, but no metadata. A storage that is out of
// sight for a moment cannot give that answer.
func (c *checkpoints) isHalfDeleted(ctx context.Context, location string) bool {
	folder, err := c.storage.Open(ctx, location)
	if err != nil {
		return false
	}
	entries, err := folder.List(ctx)
	return err == nil && len(entries) > 0 &&
		!slices.ContainsFunc(entries, func(e storage.Entry) bool { return e.Name == checkpoint.MetadataName })
}

// complete reports whether the subfolder name holds a complete checkpoint.
func (c *checkpoints) complete(ctx context.Context, folder *storage.Folder, name string) (bool, error) {
	sub, err := folder.Sub(name)
	if err != nil {
		return false, err
	}
	in, err := sub.Open(ctx, checkpoint.MetadataName)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	}
	return true, in.Close()
}

// ignoreNotFound returns nil for an error of kind NotFound, so that a missing folder counts as empty.
func ignoreNotFound(err error) error {
	if core.KindOf(err) == core.NotFound {
		return nil
	}
	return err
}
