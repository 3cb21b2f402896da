package pebble

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/flink-go/flink-go/internal/sys/fsync"
	"github.com/flink-go/flink-go/runtime/state/hashlog"
)

// Both compressed pieces and the uncompressed ones of earlier releases can be fetched.
func TestPiecesAreFetched(t *testing.T) {
	for _, size := range []int{1, 256<<10 - 1, 256 << 10, 1 << 20, 3<<20 + 17} {
		plain := bytes.Repeat([]byte("a record of the log, and another one; "), size/38+1)[:size]
		files := newStorage()
		for _, s2 := range []bool{false, true} {
			var content io.Reader = bytes.NewReader(plain)
			if s2 {
				content = newCompressor(iotest.HalfReader(content))
			}
			file, err := files.Put(t.Context(), content)
			if err != nil {
				t.Fatal(err)
			}
			if s2 && size > 1000 && file.Length > int64(size/4) {
				t.Errorf("%d bytes of %d are left", file.Length, size)
			}
			p := piece{seq: 1, from: 8, to: 8 + int64(size), s2: s2}
			listed := manifestFile{Name: p.name(), Path: file.Path, Length: file.Length, CRC32C: file.CRC32C}
			dir, syncs := t.TempDir(), fsync.Count()+int64(size/bytesPerSync)
			if err := fetch(t.Context(), files, listed, dir, true); err != nil {
				t.Fatal(err)
			}
			got, err := os.ReadFile(filepath.Join(dir, hashlog.Name(1)))
			if err != nil || !bytes.Equal(got[8:], plain) {
				t.Errorf("%d bytes (compressed: %v) became %d, error %v", size, s2, len(got)-8, err)
			}
			p.to++
			listed.Name = p.name()
			err = fetch(t.Context(), files, listed, t.TempDir(), false)
			if s2 && (err == nil || !strings.Contains(err.Error(), "without compression")) {
				t.Errorf("a piece that is shorter than its name says: %v", err)
			}
			if fsync.Count() != syncs {
				t.Errorf("%d bytes: %d syncs so far, want %d from the paced downloads", size, fsync.Count(), syncs)
			}
		}
	}
	broken := errors.New("the disk is gone")
	if _, err := io.ReadAll(newCompressor(io.MultiReader(strings.NewReader("some bytes"), iotest.ErrReader(broken)))); !errors.Is(err, broken) {
		t.Errorf("a log that cannot be read: %v", err)
	}
}
