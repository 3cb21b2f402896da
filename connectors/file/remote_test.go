package file

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// bucket is an object store in memory, in which requests can fail.
type bucket struct {
	storage.Store // the methods that only checkpoints use

	mu      sync.Mutex
	objects map[string]string
	fault   func(op string, offset int64) error
}

func newBucket(objects map[string]string) *bucket {
	b := &bucket{objects: map[string]string{}, fault: func(string, int64) error { return nil }}
	maps.Copy(b.objects, objects)
	return b
}

type bucketScheme struct{ *bucket }

func (s bucketScheme) Open(context.Context, *url.URL) (storage.Store, error) { return s.bucket, nil }
func (bucketScheme) Close() error                                            { return nil }

type withStorage struct {
	testing.TB
	registry *storage.Registry
}

func (t withStorage) Context() context.Context {
	return storage.WithRegistry(t.TB.Context(), t.registry)
}

// linkedTo returns a test whose tasks have the bucket as mem://bucket.
func (b *bucket) linkedTo(t testing.TB) testing.TB {
	return withStorage{t, storage.NewRegistry(map[string]storage.Scheme{"mem": bucketScheme{b}})}
}

func (b *bucket) contents() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.objects)
}

func (b *bucket) put(name, content string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.objects[name] = content
}

func (b *bucket) Delete(_ context.Context, name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.objects, name)
	return nil
}

func (*bucket) MkdirAll(context.Context, string) error { return nil }

func (b *bucket) Publish(ctx context.Context, from, to string) error {
	content, ok := b.contents()[from]
	if !ok {
		return fs.ErrNotExist
	}
	b.put(to, content)
	if err := b.fault("delete", 0); err != nil {
		return err
	}
	return b.Delete(ctx, from)
}

func (b *bucket) ReadDir(_ context.Context, dir, prefix string) (found []storage.FileInfo, _ error) {
	objects := b.contents()
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		if below, ok := strings.CutPrefix(key, strings.TrimPrefix(dir+"/", "./")); ok && strings.HasPrefix(below, prefix) {
			name, _, isDir := strings.Cut(below, "/")
			found = append(found, storage.FileInfo{Name: name, Dir: isDir, Size: int64(len(objects[key]))})
		}
	}
	return slices.CompactFunc(found, func(a, b storage.FileInfo) bool { return a.Name == b.Name }), nil
}

func (b *bucket) Stat(ctx context.Context, name string) (info storage.FileInfo, err error) {
	content, ok := b.contents()[name]
	below, _ := b.ReadDir(ctx, name, "")
	if info.Size, info.Dir = int64(len(content)), below != nil; !ok && !info.Dir {
		err = fs.ErrNotExist
	}
	return info, err
}

type object struct {
	*bucket
	name   string
	size   int64
	upload bytes.Buffer
}

func (b *bucket) Open(ctx context.Context, name string) (storage.Reader, error) {
	info, err := b.Stat(ctx, name)
	return &object{bucket: b, name: name, size: info.Size}, errors.Join(err, b.fault("open", 0))
}

func (b *bucket) Create(_ context.Context, name string) (storage.Writer, error) {
	return &object{bucket: b, name: name}, b.fault("upload", 0)
}

func (o *object) ReadAt(p []byte, offset int64) (int, error) {
	if err := o.fault("read", offset); err != nil {
		return 0, err
	}
	return strings.NewReader(o.contents()[o.name]).ReadAt(p, offset)
}

func (o *object) Size() int64                 { return o.size }
func (o *object) Write(p []byte) (int, error) { return o.upload.Write(p) }
func (o *object) Commit() error               { o.put(o.name, o.upload.String()); return nil }
func (*object) Abort() error                  { return nil }
func (*object) Close() error                  { return nil }

func TestRemoteInput(t *testing.T) {
	b := newBucket(map[string]string{
		"in/a 1?.txt": "a\n", "in/d=x%2Fy/b": gzipped(t, "b\n"), "in/_SUCCESS": "no", "in/big": strings.Repeat("0123456789abcde\n", 400_000),
	})
	requests := 0
	b.fault = func(string, int64) error { requests++; return nil }
	got := read(b.linkedTo(t), Lines("mem://bucket/in"), 1).Values()
	if len(got) != 400_002 || got[0] != "a" || got[400_001] != "b" || requests > 30 {
		t.Errorf("%d lines in %d requests", len(got), requests)
	}
	if got := read(b.linkedTo(t), Lines("mem://bucket/i*/{*.txt,d=*/b}?region=x"), 1).Values(); fmt.Sprint(got) != "[a b]" {
		t.Errorf("%q", got)
	}
	for location, want := range map[string]string{
		"mem://bucket/absent": "mem://bucket/absent: file does not exist", "mem://bucket/*.csv": "no file matches",
		"ftp://host/in": `scheme "ftp" is not one of`,
	} {
		if _, err := connectortest.Read(b.linkedTo(t), Lines(location), 1, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestSkipDoesNotHideAnOutage(t *testing.T) {
	text := "id,Buyer\n" + strings.Repeat("1,ann\n", 50_000)
	for _, failing := range []string{"open 0", "read 0", fmt.Sprint("read ", headSize)} {
		b := newBucket(map[string]string{"in": text})
		b.fault = func(op string, offset int64) error {
			if fmt.Sprint(op, " ", offset) == failing {
				return fmt.Errorf("connection reset: %w", io.EOF)
			}
			return nil
		}
		_, err := connectortest.Read(b.linkedTo(t), CSV[order]("mem://bucket/in", OnBadRecord(Skip)), 1, 0)
		if err == nil || !strings.Contains(err.Error(), "connection reset") {
			t.Errorf("%s: %v", failing, err)
		}
	}
}

func TestObjectReplacedWhileRead(t *testing.T) {
	b := newBucket(map[string]string{"in": strings.Repeat("old\n", 50_000)})
	b.fault = func(_ string, offset int64) error {
		if offset > 0 {
			b.put("in", strings.Repeat("newer\n", 50_000))
		}
		return nil
	}
	if _, err := connectortest.Read(b.linkedTo(t), Lines("mem://bucket/in"), 1, 0); err == nil || !strings.Contains(err.Error(), "replaced") {
		t.Error(err)
	}
}

func TestSinkOutlastsOneFailure(t *testing.T) {
	t.Run("of an upload", func(t *testing.T) { testSinkOutlasts(t, "upload") })
	t.Run("between copy and delete", func(t *testing.T) { testSinkOutlasts(t, "delete") })
}

func testSinkOutlasts(t *testing.T, failing string) {
	b, failed := newBucket(nil), false
	b.fault = func(op string, _ int64) error {
		if failed || op != failing {
			return nil
		}
		failed = true
		return errors.New("timeout")
	}
	w := openLines(b.linkedTo(t), "mem://bucket/out", connectortest.Place{}, nil)
	must(t, w.Write("a"))
	_, err := w.Snapshot(1, operator.Checkpoint)
	must(t, errors.Join(err, w.End(), w.Completed(1), w.Close()))
	if got := b.contents(); !failed || len(got) != 1 || fmt.Sprint(visibleOf(t, got)) != "[a]" {
		t.Errorf("%q", got)
	}
}
