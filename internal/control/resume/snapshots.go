package resume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// Snapshot is a checkpoint or savepoint in the directory of a job.
type Snapshot struct {
	URL       string
	ID        int64 // 0: a savepoint that is not complete
	Savepoint bool
	complete  bool
}

// Latest returns the newest complete snapshot in the directory of a job, or the zero value if there is none.
func Latest(ctx context.Context, r *storage.Registry, dir string) (Snapshot, error) {
	all, err := list(ctx, r, dir)
	if i := slices.IndexFunc(all, func(s Snapshot) bool { return s.complete }); i >= 0 {
		return all[i], nil
	}
	return Snapshot{}, err
}

// list returns the snapshots in a directory, newest first.
func list(ctx context.Context, r *storage.Registry, dir string) ([]Snapshot, error) {
	folder, err := r.Open(ctx, dir)
	if err != nil {
		return nil, err
	}
	entries, err := folder.List(ctx)
	if err != nil && core.KindOf(err) != core.NotFound {
		return nil, err
	}
	var all []Snapshot
	for _, e := range entries {
		s := Snapshot{URL: folder.FileURL(e.Name), Savepoint: strings.HasPrefix(e.Name, "savepoint-")}
		if digits, ok := strings.CutPrefix(e.Name, "chk-"); ok {
			s.ID, _ = strconv.ParseInt(digits, 10, 64)
		}
		if !e.Dir || s.ID <= 0 && !s.Savepoint {
			continue
		}
		if s.complete, err = hasFile(ctx, folder, e.Name+"/"+checkpoint.MetadataName); err != nil {
			return nil, err
		}
		if s.complete && s.Savepoint {
			meta, err := checkpoint.Read(ctx, r, s.URL)
			if err != nil {
				return nil, fmt.Errorf("%w; restore or remove %s", err, s.URL)
			}
			s.ID = meta.GetCheckpoint()
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Snapshot) int { return cmp.Compare(b.ID, a.ID) })
	return all, nil
}

func hasFile(ctx context.Context, folder *storage.Folder, name string) (bool, error) {
	in, err := folder.Open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, in.Close()
}

// prune deletes the snapshots that are older than the newest keep complete ones. It begins with the oldest, so that a
// crash never leaves an outdated snapshot as the latest.
func prune(ctx context.Context, r *storage.Registry, dir string, keep int) error {
	all, err := list(ctx, r, dir)
	if err != nil {
		return err
	}
	for ; keep > 0 && len(all) > 0; all = all[1:] {
		if all[0].complete {
			keep--
		}
	}
	for _, s := range slices.Backward(all) {
		if err := remove(ctx, r, s.URL); err != nil {
			return err
		}
	}
	return nil
}

func remove(ctx context.Context, r *storage.Registry, url string) error {
	folder, err := r.Open(ctx, url)
	if err != nil {
		return err
	}
	return checkpoint.Remove(ctx, folder)
}
