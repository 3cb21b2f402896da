package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/shared/httpretry"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	requestTimeout = 30 * time.Second
	// The status decides, so the body of an answer gets only so much time and room.
	bodyTimeout, maxBody = time.Second, 64 << 10
	// A server answers 409 while it works on an earlier request with the same idempotency key, but also for a record
	// that it will never take. These say how long 409 is retried for a first request, and for a repeated one.
	briefConflict, longConflict = 250 * time.Millisecond, 2 * time.Minute
)

var (
	errRecordRefused = errors.New("the webhook has refused the record")
	errConflict      = fmt.Errorf("%w as a conflict", errRecordRefused)
)

// poster sends the requests of a subtask. Any goroutine may use it.
type poster struct {
	*config
	client http.Client
	log    *slog.Logger

	mu         sync.Mutex
	quietUntil time.Time // a Retry-After holds for all keys
}

func newPoster(c *config, log *slog.Logger) *poster {
	p := &poster{config: c, log: log, client: http.Client{Transport: c.transport, Timeout: requestTimeout}}
	// To follow a redirect could turn the POST into a GET, whose success would lose the record.
	p.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if c.transport == nil {
		p.client.Transport = &http.Transport{
			Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: c.concurrency, IdleConnTimeout: time.Minute,
			TLSHandshakeTimeout: requestTimeout,
			// Without pings, each retry would use the same dead HTTP/2 connection.
			HTTP2: &http.HTTP2Config{SendPingTimeout: requestTimeout},
		}
	}
	return p
}

func (p *poster) close() {
	if p.transport == nil {
		p.client.CloseIdleConnections()
	}
}

// delivery is a request with what its tries have shown.
type delivery struct {
	request
	repeated atomic.Bool // the server may have got it before
	conflict time.Time   // of the first 409
}

// awaitsConflict notes a 409, and reports whether it may still pass.
func (d *delivery) awaitsConflict() bool {
	if d.conflict.IsZero() {
		d.conflict = time.Now()
	}
	lasted := time.Since(d.conflict)
	return lasted < briefConflict || d.repeated.Load() && lasted < longConflict
}

// post tries a request until the server gives a lasting answer, or ctx ends.
func (p *poster) post(ctx context.Context, r request, restored bool) error {
	d := &delivery{request: r}
	d.repeated.Store(restored)
	backoff := retry.NewBackoff(100*time.Millisecond, 30*time.Second).WithJitter()
	for ctx.Err() == nil {
		pause := p.quiet(0)
		if pause <= 0 {
			again, err := p.try(ctx, d)
			if errors.Is(err, errConflict) {
				again = d.awaitsConflict()
			} else {
				d.repeated.Store(true)
			}
			if !again {
				return err
			} else if ctx.Err() != nil {
				break
			}
			pause = max(backoff.Next(), p.quiet(0))
			p.log.Warn("a request of the webhook has failed, and is tried again", "cause", err, "pause", pause)
		}
		_ = retry.Sleep(ctx, pause) // The loop ends with ctx.
	}
	return context.Cause(ctx)
}

// quiet makes all requests wait for at least d, and returns how long they wait.
func (p *poster) quiet(d time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d > 0 && d > time.Until(p.quietUntil) {
		p.quietUntil = time.Now().Add(d)
	}
	return time.Until(p.quietUntil)
}

func (p *poster) newRequest(ctx context.Context, d *delivery) (*http.Request, error) {
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url, strings.NewReader(d.Body))
	if err != nil {
		return nil, err
	}
	post.Header = p.header.Clone()
	post.Host = cmp.Or(p.header.Get("Host"), post.Host) // net/http ignores that header.
	post.Header.Set("Idempotency-Key", d.ID)
	post.Header.Set("Content-Type", cmp.Or(p.header.Get("Content-Type"), "application/json"))
	rewind := post.GetBody
	post.GetBody = func() (io.ReadCloser, error) { // net/http itself repeats a request whose connection breaks.
		d.repeated.Store(true)
		return rewind()
	}
	return post, nil
}

func (p *poster) try(ctx context.Context, d *delivery) (again bool, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	post, err := p.newRequest(ctx, d)
	if err != nil {
		return false, err
	}
	response, err := p.client.Do(post)
	if err != nil {
		withURL, ok := errors.AsType[*url.Error](err)
		if ok {
			err = withURL.Err // The path may be a secret.
		}
		err = fmt.Errorf("post to %s: %w", post.URL.Host, err)
		if httpretry.Untrusted(err) {
			return false, stream.Refused(fmt.Errorf("%w: check the address, or set webhook.Transport", err))
		}
		return true, err
	}
	defer response.Body.Close()
	again = httpretry.Temporary(response)
	if again {
		p.quiet(httpretry.Pause(response.Header))
	}
	defer time.AfterFunc(bodyTimeout, cancel).Stop()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxBody)) // Reading it keeps the connection usable.
	status := response.StatusCode
	if status/100 == 2 {
		return false, nil
	}
	err = fmt.Errorf("%s has answered %d %s: %.200q",
		post.URL.Host, status, http.StatusText(status), withoutAddress(string(text), post.URL))
	if again {
		return true, err
	}
	return false, lasting(status, err)
}

// lasting marks the error of a status that is not temporary. Only one about the body may reach the error policy,
// because any other would be the answer to every record.
func lasting(status int, err error) error {
	switch {
	case status == http.StatusBadRequest, status == http.StatusRequestEntityTooLarge,
		status == http.StatusUnprocessableEntity:
		return fmt.Errorf("%w: %w", errRecordRefused, err)
	case status == http.StatusConflict:
		return fmt.Errorf("%w: %w", errConflict, err)
	case httpretry.Denied(status):
		return stream.Refused(err)
	case status/100 == 3:
		return fmt.Errorf("%w: give the webhook the address to which it is redirected", err)
	}
	return fmt.Errorf("%w: check the address and the headers of the webhook; the checkpoint keeps its records", err)
}

// withoutAddress hides the path and the query, which may be secrets, and which many error pages repeat.
func withoutAddress(text string, u *url.URL) string {
	for _, secret := range []string{u.RawQuery, html.EscapeString(u.RawQuery), u.EscapedPath(), u.Path} {
		if len(secret) > 1 {
			text = strings.ReplaceAll(text, secret, "...")
		}
	}
	return text
}
