package storage_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

type countedFile struct {
	*bytes.Reader
	io.Closer
	requests int
}

func (f *countedFile) ReadAt(b []byte, off int64) (int, error) {
	f.requests++
	return f.Reader.ReadAt(b, off)
}

func TestSequentialMakesFewRequests(t *testing.T) {
	for size, want := range map[int]int{0: 0, 100: 1, 10 << 20: 3} {
		content := bytes.Repeat([]byte("0123456789"), size/10)
		file := &countedFile{Reader: bytes.NewReader(content)}
		var got bytes.Buffer
		if _, err := io.Copy(&got, storage.Sequential(file)); err != nil || !bytes.Equal(got.Bytes(), content) {
			t.Errorf("%d bytes: read %d, %v", size, got.Len(), err)
		}
		if file.requests != want {
			t.Errorf("%d bytes: %d requests, want %d", size, file.requests, want)
		}
	}
}
