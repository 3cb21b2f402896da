package checkpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	fallbackName    = "_fallback"
	fallbackVersion = 1
	maxFallback     = 64 << 10 // bytes
)

// Fallback is a file in a retained checkpoint that was not final when its job ended. It names the checkpoint or
// savepoint before it, to which the next job goes back if an upstream job rolls back. Without this file, a checkpoint
// may have been committed.
type Fallback struct {
	Of    string `json:"of"` // URL of the checkpoint that has the file
	Path  string `json:"path"`
	Owned bool   `json:"owned,omitempty"` // A job that claims Of also claims Path.
}

type fallbackFile struct {
	Version int `json:"version"`
	Fallback
}

// Write stores f, unless its checkpoint has been removed.
func (f Fallback) Write(ctx context.Context, r *storage.Registry) error {
	folder, err := r.Open(ctx, f.Of)
	if err != nil {
		return err
	}
	f.Of = folder.URL()
	content, err := json.Marshal(fallbackFile{fallbackVersion, f})
	if err != nil {
		return err
	}
	return addFile(ctx, folder, fallbackName, content)
}

// IsIn reports whether the fallback lies beside its checkpoint, or below one of the directories.
func (f Fallback) IsIn(directories ...string) bool {
	return slices.ContainsFunc(append(directories, Below(f.Of, "..")), func(directory string) bool {
		_, inside := below(directory, f.Path)
		return inside && directory != ""
	})
}

// RemoveFallback deletes the Fallback of the checkpoint at url, if it has one.
func RemoveFallback(ctx context.Context, r *storage.Registry, url string) error {
	folder, err := r.Open(ctx, url)
	if err != nil {
		return err
	}
	return folder.Delete(ctx, fallbackName)
}

// ReadFallback returns the Fallback of the checkpoint at url, or the zero value if it has none.
func ReadFallback(ctx context.Context, r *storage.Registry, url string) (_ Fallback, err error) {
	folder, err := r.Open(ctx, url)
	if err != nil {
		return Fallback{}, err
	}
	in, err := folder.Open(ctx, fallbackName)
	if errors.Is(err, fs.ErrNotExist) {
		return Fallback{}, nil
	} else if err != nil {
		return Fallback{}, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	content, err := io.ReadAll(io.NewSectionReader(in, 0, min(in.Size(), maxFallback)))
	if err != nil {
		return Fallback{}, fmt.Errorf("read %s: %w", folder.FileURL(fallbackName), err)
	}
	var file fallbackFile
	err = json.Unmarshal(content, &file)
	switch {
	case err != nil:
	case file.Version != fallbackVersion:
		err = fmt.Errorf("it has version %d, and this release reads version %d", file.Version, fallbackVersion)
	case file.Of != folder.URL(): // A job that claims the copy must not delete what the original needs.
		err = fmt.Errorf("the checkpoint was moved or copied: start from %s", file.Of)
	default:
		return file.Fallback, nil
	}
	return Fallback{}, core.E("read fallback", core.Invalid, folder.FileURL(fallbackName), err)
}

// RolledBackError says that no job can continue from the snapshot that this one was started from.
type RolledBackError struct {
	start, source string
	valid         int64 // the latest checkpoint without the records
	noFallback    error // nil if start has no Fallback
}

func (e *RolledBackError) Error() string {
	text := fmt.Sprintf("the job was started from %s, before which %s had read records that were rolled back "+
		"upstream. If the publisher has restarted without its state, restore that. If another job has continued from "+
		"there, start from that job's latest checkpoint. Otherwise this job needs its newest checkpoint or savepoint "+
		"with an ID up to %d; an older one repeats committed output. Start it without state only if it has "+
		"committed nothing", e.start, e.source, e.valid)
	if e.noFallback != nil {
		text += fmt.Sprintf(". It could not go back by itself: %v", e.noFallback)
	}
	return text
}
