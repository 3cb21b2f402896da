package service

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/sys/lazy"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

const (
	// The handlers of an Input hold at most maxHeld bytes. Each request counts as requestBytes more than its body.
	maxHeld, requestBytes = 64 << 20, 16 << 10
	// bodyTimeout frees the share of a stalled request, in a server without a ReadTimeout.
	bodyTimeout = time.Minute
)

var (
	errSlowBody   = errors.New("the body has not arrived in time")
	errCompressed = errors.New("the body is compressed: send it without a Content-Encoding")
	errTooMany    = servicewire.Busy.Because("too many requests are waiting")
)

// countedBody counts the bytes of a request as they arrive, so that one that only announces them holds little.
type countedBody struct {
	body  io.Reader
	held  *atomic.Int64 // by all requests
	bytes int64         // by this one
}

func (c *countedBody) hold(n int) (fits bool) {
	c.bytes += int64(n)
	return c.held.Add(int64(n)) <= maxHeld
}

func (c *countedBody) release() { c.held.Add(-c.bytes) }

func (c *countedBody) Read(p []byte) (int, error) {
	n, err := c.body.Read(p)
	if n > 0 && !c.hold(n) {
		return n, errTooMany
	}
	return n, err
}

func (c *countedBody) readAll(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if r.ContentLength > MaxSendBytes {
		return nil, tooLarge(MaxSendBytes)
	} else if !c.hold(requestBytes) {
		return nil, errTooMany
	}
	setReadDeadline(w, r, time.Now().Add(bodyTimeout))
	c.body = http.MaxBytesReader(w, r.Body, MaxSendBytes)
	body, err := io.ReadAll(c)
	exceeded, isTooLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case err == nil:
		setReadDeadline(w, r, time.Time{})
		return body, nil
	case isTooLarge:
		return nil, tooLarge(exceeded.Limit)
	case errors.Is(err, servicewire.Busy):
		return nil, err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, errSlowBody
	}
	return nil, servicewire.Invalid.Because("read the body: %v", err)
}

func tooLarge(limit int64) error {
	return servicewire.TooLarge.Because("the limit of a request is %d bytes", limit)
}

// setReadDeadline does nothing if the server has a timeout of its own.
func setReadDeadline(w http.ResponseWriter, r *http.Request, deadline time.Time) {
	server, ok := r.Context().Value(http.ServerContextKey).(*http.Server)
	if ok && server.ReadTimeout == 0 {
		_ = http.NewResponseController(w).SetReadDeadline(deadline) // Middleware may hide the connection.
	}
}

// jsonText trims a body, and refuses what encoding/json would replace by U+FFFD, which could make one ID of two.
func jsonText(body []byte, header http.Header) ([]byte, error) {
	body = bytes.TrimSpace(bytes.TrimPrefix(body, []byte("\ufeff")))
	isText := utf8.Valid(body)
	switch {
	case !isText && header.Get("Content-Encoding") != "": // Middleware that decompresses may leave the header.
		return nil, errCompressed
	case !isText || len(body) == 0:
		return nil, servicewire.Invalid.Because("the body is empty, or not UTF-8")
	case surrogate().Match(body) && surrogate().Match(wholeEscape().ReplaceAllLiteral(body, nil)):
		return nil, servicewire.Invalid.Because("a string has half of a UTF-16 surrogate pair")
	}
	return body, nil
}

var (
	surrogate = lazy.Regexp(`\\u(?i:d[89a-f])`)
	// wholeEscape is an escaped backslash, or both halves of a surrogate pair.
	wholeEscape = lazy.Regexp(`\\\\|\\u(?i:d[89ab])..\\u(?i:d[c-f])..`)
)
