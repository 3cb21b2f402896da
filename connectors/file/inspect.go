package file

import (
	"context"
	"fmt"
	"io"
)

// Inspect calls visit for each file of a path, by name, until that returns false. A file is opened when it is first
// read, and closed when visit returns. Empty files are left out. Paths are as for Lines.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
func Inspect(ctx context.Context, path string, visit func(info Info, f io.ReaderAt) (more bool, err error)) error {
	c := newConfig(path, nil)
	c.plainOnly = true
	files, err := c.find(ctx, func(_, _ string) {})
	if err != nil {
		return err
	}
	for _, p := range files {
		if p.Size == 0 {
			continue
		}
		f := &lazyFile{ctx: ctx, location: p.Path}
		more, err := visit(Info{Path: p.Path, Size: p.Size, Modified: p.Modified, To: p.Size}, f)
		if f.file != nil {
			_ = f.file.Close() // nothing was written
		}
		if err != nil {
			return fmt.Errorf("%s: %w", shown(p.Path), err)
		}
		if !more {
			break
		}
	}
	return nil
}

type lazyFile struct {
	ctx      context.Context
	location string
	file     inputFile
}

func (f *lazyFile) ReadAt(p []byte, offset int64) (int, error) {
	if f.file == nil {
		fs, name, err := resolve(f.ctx, f.location)
		if err != nil {
			return 0, err
		}
		opened, err := fs.open(f.ctx, name)
		if err != nil {
			return 0, err
		}
		f.file = opened
	}
	return f.file.ReadAt(p, offset)
}
