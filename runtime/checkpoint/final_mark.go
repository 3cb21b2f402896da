package checkpoint

import (
	"context"
	"errors"
	"io/fs"

	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// FinalName is that of an empty file in the folder of a checkpoint whose output may have been committed. Only a job
// that resumes without a registry writes it, and only if an upstream job can roll it back.
const FinalName = "_final"

// MarkFinal writes that file, unless the checkpoint has been removed.
func MarkFinal(ctx context.Context, folder *storage.Folder) error {
	return addFile(ctx, folder, FinalName, nil)
}

// addFile writes a file into a complete checkpoint, which may be removed at the same time.
func addFile(ctx context.Context, folder *storage.Folder, name string, content []byte) error {
	unwritten := folder.Put(ctx, name, content)
	metadata, err := folder.Open(ctx, MetadataName)
	switch {
	case errors.Is(err, fs.ErrNotExist): // Nothing else would delete the file.
		return Remove(ctx, folder)
	case err != nil:
		return err
	case errors.Is(unwritten, fs.ErrExist):
		unwritten = nil
	}
	return errors.Join(unwritten, metadata.Close())
}
