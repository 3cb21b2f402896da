package elasticsearch

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// client stays with one host until that fails. It belongs to one goroutine.
type client struct {
	*Config
	transport *http.Transport // It follows no redirect, so the password goes only where the user has said.
	host      int
	log       *slog.Logger
}

func newClient(c *Config, firstHost int, log *slog.Logger) *client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: c.ConnectTimeout}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, c.Timeout}, nil
	}
	return &client{Config: c, host: firstHost % len(c.Hosts), log: log, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial, TLSClientConfig: c.TLS, IdleConnTimeout: c.Timeout / 2,
		DisableCompression: true,
	}}
}

func (c *client) close() { c.transport.CloseIdleConnections() }

// watchedConn limits silence, and not the time of a request, which depends on its size and on its reader.
type watchedConn struct {
	net.Conn
	timeout time.Duration
}

func (c watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}

// failure is the server's error for a request, or for one item of a bulk request.
type failure struct {
	Status int `json:"status"`
	Cause  struct {
		Type, Reason string
		Inner        struct{ Reason string } `json:"caused_by"`
		Header       struct {
			Processor any `json:"processor_type"`
		}
	} `json:"error"`
}

func (f *failure) Error() string {
	parts := []string{fmt.Sprint("status ", f.Status, " ", http.StatusText(f.Status))}
	for _, part := range []string{f.Cause.Type, f.Cause.Reason, f.Cause.Inner.Reason} {
		if part != "" {
			parts = append(parts, clip.Text(part, 300))
		}
	}
	return strings.Join(parts, ": ")
}

// blocked is the type of the error for an index or a cluster that takes no writes from anybody.
const blocked = "cluster_block_exception"

// classified tells the client whether to try again, and the job whether to restart.
func (f *failure) classified() error {
	switch {
	case f.Status == http.StatusTooManyRequests || f.Status == http.StatusRequestTimeout || f.Status >= 500:
		return transient{f}
	case f.Status == http.StatusUnauthorized || f.Status == http.StatusForbidden && f.Cause.Type != blocked:
		return stream.Refused(fmt.Errorf("%w; check the user, the password and the privileges", f))
	default:
		return f
	}
}

// failureOf returns the zero value for an error that is not the server's.
func failureOf(err error) *failure {
	f, _ := errors.AsType[*failure](err)
	return cmp.Or(f, &failure{})
}

// transient marks an error that another try may cure.
type transient struct{ error }

func (t transient) Unwrap() error { return t.error }

func pathOf(index, rest string) string { return "/" + url.PathEscape(index) + rest }

// into returns a reader of answers that decodes them into v.
func into(v any) func(*json.Decoder) error { return func(d *json.Decoder) error { return d.Decode(v) } }

// call makes a request, with retries. answer may be nil.
func (c *client) call(ctx context.Context, method, path string, body []byte, answer any) error {
	return c.retrying(ctx, func() error { return c.try(ctx, method, path, body, into(cmp.Or(answer, any(&struct{}{})))) })
}

// try makes a request once. The transport may read body even after that has failed.
func (c *client) try(ctx context.Context, method, path string, body []byte, read func(*json.Decoder) error) error {
	host := c.Hosts[c.host]
	r, err := http.NewRequestWithContext(ctx, method, host+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	var user, password string
	if c.Login != nil {
		if user, password, err = c.Login(); err != nil {
			return err
		}
		r.SetBasicAuth(user, password)
	}
	response, err := c.transport.RoundTrip(r)
	if err == nil {
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %w", host, readFailure(response, password).classified())
		}
		if err = read(json.NewDecoder(response.Body)); err == nil {
			_, _ = io.CopyN(io.Discard, response.Body, 1<<10) // The connection is kept only if the body has ended.
			return nil
		}
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return transient{fmt.Errorf("%s has not answered for %v: %w", host, c.Timeout, os.ErrDeadlineExceeded)}
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return stream.Refused(fmt.Errorf("%s: %w", host, err))
	case response != nil && errors.As(err, new(*json.SyntaxError)):
		return fmt.Errorf("%s answers with %.60q that is not JSON: check that this is the server itself, and not its "+
			"dashboard or a login page", host, cmp.Or(response.Header.Get("Content-Type"), "text"))
	case response != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.As(err, new(*net.OpError)):
		return fmt.Errorf("the answer of %s: %w", host, err)
	default:
		return transient{fmt.Errorf("%s: %w", host, err)}
	}
}

// readFailure leaves out a body that is not the server's JSON, because a proxy may repeat the request in its own.
func readFailure(r *http.Response, password string) *failure {
	f := new(failure)
	_ = json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(f)
	if f.Status = r.StatusCode; password != "" {
		for _, text := range []*string{&f.Cause.Reason, &f.Cause.Inner.Reason} {
			*text = strings.ReplaceAll(*text, password, conf.Masked)
		}
	}
	return f
}

// retrying repeats try, each time on the next host. It gives up early if all hosts hang, because each such try is long.
func (c *client) retrying(ctx context.Context, try func() error) error {
	pauses, hangs := retry.NewBackoff(c.Delay, max(c.Delay, c.MaxDelay)).WithJitter(), 0
	for tries := 1; ; tries++ {
		err := try()
		if !errors.As(err, new(transient)) {
			return err
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			hangs++
		}
		if tries > c.Retries || hangs > len(c.Hosts) {
			return fmt.Errorf("gave up after try %d: %w", tries, err)
		}
		c.log.Warn("a request to the search cluster is repeated", "error", err)
		c.host = (c.host + 1) % len(c.Hosts)
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}
