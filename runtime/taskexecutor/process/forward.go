package process

import (
	"bytes"
	"io"
)

// maxLine bounds how much of an unfinished line is held back.
const maxLine = 64 << 10

// lineWriter passes output on in whole lines, so that the lines of several workers do not mix. Write errors are
// ignored: the worker's own file has the output too.
type lineWriter struct {
	to   io.Writer // nil: output is not passed on
	rest []byte
}

func (w *lineWriter) write(b []byte) {
	if w.to == nil {
		return
	}
	w.rest = append(w.rest, b...)
	if n := bytes.LastIndexByte(w.rest, '\n') + 1; n > 0 {
		_, _ = w.to.Write(w.rest[:n])
		w.rest = append(w.rest[:0], w.rest[n:]...)
	}
	if len(w.rest) > maxLine {
		w.flush()
	}
}

// flush ends an unfinished line.
func (w *lineWriter) flush() {
	if len(w.rest) > 0 {
		_, _ = w.to.Write(append(w.rest, '\n'))
		w.rest = w.rest[:0]
	}
}
