package storage

import (
	"bufio"
	"io"
)

// readAhead is how much Sequential reads at a time. Each read of a remote file is a request.
const readAhead = 4 << 20

// Sequential reads a file from its beginning, in few large reads whatever the caller asks for. Close closes the file.
func Sequential(file Reader) io.ReadCloser {
	// The struct hides bufio's WriteTo, which lets the destination of io.Copy bypass the buffer.
	return struct {
		io.Reader
		io.Closer
	}{bufio.NewReaderSize(io.NewSectionReader(file, 0, file.Size()), int(min(file.Size(), readAhead))), file}
}
