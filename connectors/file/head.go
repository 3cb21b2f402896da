package file

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/flink-go/flink-go/internal/sys/memory"
)

// Head returns at most limit bytes from the start of a file's text, decompressed and as UTF-8, and whether that is all
// of it. info is as Inspect gives it.
//
// Deprecated: It exists only for the SQL engine. Use api/table, or this package's functions for records.
func Head(ctx context.Context, info Info, limit int) (text []byte, whole bool, err error) {
	fs, name, err := resolve(ctx, info.Path)
	if err != nil {
		return nil, false, err
	}
	o := &openPart{Path: info.Path, To: info.Size, Size: info.Size}
	if o.file, err = fs.open(ctx, name); err != nil {
		return nil, false, err
	}
	defer func() { _ = o.file.Close() }() // it was only read
	o.memory = memory.Open(ctx, "the head of a file")
	defer o.memory.Close()
	t, err := openText(o, newConfig(info.Path, nil))
	defer t.release()
	if err == nil {
		content := t.stream
		if content == nil {
			content = t.bytesFrom(0)
		}
		text, err = io.ReadAll(io.LimitReader(content, int64(limit)+1))
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("the %s file is cut short", t.compression)
	}
	return text[:min(len(text), limit)], len(text) <= limit, err
}
