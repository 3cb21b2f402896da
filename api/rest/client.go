package rest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/certs"
	"github.com/flink-go/flink-go/internal/transport/hedge"
)

// Defaults of Options.
const (
	DefaultRetryFor       = 5 * time.Second
	DefaultMaxAnswer      = 100 << 20
	DefaultConnectTimeout = 5 * time.Second
	DefaultIdleTimeout    = 30 * time.Second

	firstBackoff = 20 * time.Millisecond
	maxBackoff   = time.Second
	// memberPatience is how long one of several JobManagers may take to begin its answer before another one is asked.
	memberPatience = 8 * time.Second
	// alonePatience is the same where there is one JobManager: nobody else can be asked, and some answers take their time.
	alonePatience = time.Minute
	// probeStagger is how long one of several JobManagers may take to show that it lives before the next one is asked as well.
	probeStagger = 500 * time.Millisecond
)

// LeaderHeader of an answer names the JobManager that leads, by its id, where there are several.
const LeaderHeader = "Flink-Go-Leader"

// Options are the settings of a Client; the zero value is good.
type Options struct {
	Token  string      // bearer token, if the server wants one
	Header http.Header // sent with every request
	// RetryFor is how long after its first failure a request is tried again, at all addresses in turn, while the server refuses
	// connections, breaks them, or answers 503 because no JobManager leads. 0 is DefaultRetryFor, a negative value tries once.
	RetryFor  time.Duration
	MaxAnswer int64        // largest JSON answer taken; 0 is DefaultMaxAnswer
	HTTP      *http.Client // nil: one with a transport of its own, to which what follows applies

	TLS            *tls.Config   // whom to trust over https; nil: the authorities of the system
	ConnectTimeout time.Duration // 0 is DefaultConnectTimeout
	IdleTimeout    time.Duration // of a connection without requests; 0 is DefaultIdleTimeout

	// GetToken, if not nil, replaces Token. It is called for each request, so the token may change.
	GetToken func() string
	// GetTLS, if not nil, replaces TLS. It is called for each connection, so the trusted authorities may change. It must
	// return a configuration or an error.
	GetTLS func() (*tls.Config, error)

	// Warn, if not nil, is called with each warning in the answer to a submission, an upgrade or a rollback, such as
	// one about the fields that its state loses.
	Warn func(text string)
}

// Client talks to a JobManager, or to several that stand in for each other: any of them takes any request. Every method returns a
// *core.Error: of kind Unavailable when there is no JobManager at the addresses, else of the kind that the answer's status stands
// for, with the server's text.
type Client struct {
	bases    []url.URL
	at       atomic.Int64           // which of bases is asked, modulo their number
	probed   atomic.Bool            // an address was looked for that answers
	leader   atomic.Pointer[string] // that the last answer named; nil: none did
	token    func() string
	header   http.Header
	retryFor time.Duration
	patience time.Duration // memberPatience or alonePatience
	maxBody  int64
	http     *http.Client
	warn     func(string) // may be nil
}

// New makes a client for an address, "host:port" or "http(s)://host:port/prefix", or for a list of them with commas between.
func New(address string, o Options) (*Client, error) {
	var bases []url.URL
	for part := range strings.SplitSeq(address, ",") {
		base, err := parseAddress(strings.TrimSpace(part))
		if err != nil {
			return nil, core.E("connect", core.Invalid, address, err)
		}
		bases = append(bases, *base)
	}
	c := &Client{bases: bases, token: o.GetToken, header: o.Header, retryFor: o.RetryFor, patience: memberPatience, maxBody: o.MaxAnswer, http: o.HTTP}
	c.warn = o.Warn
	if c.token == nil {
		c.token = func() string { return o.Token }
	}
	if len(bases) == 1 {
		c.patience = alonePatience
	}
	if c.retryFor == 0 {
		c.retryFor = DefaultRetryFor
	}
	if c.maxBody == 0 {
		c.maxBody = DefaultMaxAnswer
	}
	if c.http == nil {
		t := &http.Transport{
			// A proxy of the environment is for the world outside, not for a cluster.
			DialContext:         (&net.Dialer{Timeout: cmp.Or(o.ConnectTimeout, DefaultConnectTimeout)}).DialContext,
			TLSClientConfig:     o.TLS,
			TLSHandshakeTimeout: cmp.Or(o.ConnectTimeout, DefaultConnectTimeout),
			IdleConnTimeout:     cmp.Or(o.IdleTimeout, DefaultIdleTimeout),
			MaxIdleConnsPerHost: 4,
		}
		if o.GetTLS != nil {
			t.DialTLSContext = certs.Dialer{Config: o.GetTLS, Timeout: t.TLSHandshakeTimeout}.DialContext
		}
		c.http = &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	}
	return c, nil
}

func parseAddress(address string) (*url.URL, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	switch {
	case err != nil:
		return nil, errors.New("expected host:port or http(s)://host:port")
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("expected http or https, got %s", u.Scheme)
	case u.Hostname() == "":
		return nil, errors.New("expected host:port, got no host")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return nil, errors.New("expected host:port or http(s)://host:port/prefix, without user, query or fragment")
	case u.Port() == "":
		if u.Scheme == "http" && u.Path == "" {
			u.Host = net.JoinHostPort(u.Hostname(), "8081")
		}
	default:
		if port, err := strconv.Atoi(u.Port()); err != nil || port < 1 || port > 65535 {
			return nil, fmt.Errorf("expected a port from 1 to 65535, got %s", u.Port())
		}
	}
	u.Path = strings.TrimRight(u.Path, "/")
	return u, nil
}

// Address is the server's, with scheme and prefix; of several servers that of the one that was asked last.
func (c *Client) Address() string { return c.base().String() }

// Leader is the id of the JobManager that led when it last answered, "" where there is only one.
func (c *Client) Leader() string {
	if l := c.leader.Load(); l != nil {
		return *l
	}
	return ""
}

// base is the address that is asked now.
func (c *Client) base() *url.URL { return &c.bases[int(c.at.Load())%len(c.bases)] }

// hosts are all addresses, for messages.
func (c *Client) hosts() string {
	all := make([]string, len(c.bases))
	for i := range c.bases {
		all[i] = c.bases[i].Host
	}
	return strings.Join(all, ", ")
}

// Close drops idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// probe goes to an address whose JobManager lives, if there are several: to the first that answers anything at all. A process
// that is stopped takes connections and requests and never answers; a request with a body, which may take any time, would
// wait for it without end. Nil if an address refuses: the request itself tells that better.
func (c *Client) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.patience)
	defer cancel()
	first, hosts := c.at.Load(), make([]string, len(c.bases))
	for i := range c.bases {
		hosts[i] = c.bases[i].Host
	}
	at, err := hedge.First(ctx, hosts, int(first), probeStagger, func(ctx context.Context, i int) error {
		return c.lives(ctx, &c.bases[i])
	})
	switch {
	case err == nil:
		c.at.CompareAndSwap(first, int64(at))
	case ctx.Err() != nil:
		return &transportError{err: fmt.Errorf("none has answered within %v", c.patience)}
	}
	return nil
}

// lives asks a JobManager for an answer that needs no leader.
func (c *Client) lives(ctx context.Context, base *url.URL) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base.JoinPath("/livez").String(), nil)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// request is one call.
type request struct {
	op     string // "list jobs"
	id     string // of what
	method string
	path   string // below /v1, escaped
	query  url.Values
	header http.Header
	// body makes the body anew for each try, nil for none; kind is its content type.
	body func() (io.ReadCloser, error)
	kind string
	wait time.Duration // that the server may take on purpose
	// unique marks a request that the server cannot recognize as a repetition. A frozen one may yet carry it out.
	unique bool
}

// get asks for JSON.
func get[T any](ctx context.Context, c *Client, op, id, path string, query url.Values) (T, error) {
	return call[T](ctx, c, request{op: op, id: id, method: http.MethodGet, path: path, query: query})
}

// call sends r, tries again as long as that makes sense, and decodes the answer.
func call[T any](ctx context.Context, c *Client, r request) (T, error) {
	var answer T
	err := c.do(ctx, r, func(resp *http.Response) error {
		b, err := io.ReadAll(io.LimitReader(resp.Body, c.maxBody+1))
		if err != nil {
			return &transportError{err: err}
		}
		if int64(len(b)) > c.maxBody {
			return core.E(r.op, core.TooLarge, r.id, fmt.Errorf("the answer is larger than %d bytes (rest.client.max-content-length)", c.maxBody))
		}
		if err := json.Unmarshal(b, &answer); err != nil {
			return core.E(r.op, core.Invalid, r.id, c.notAJobManager(resp, b))
		}
		return nil
	})
	return answer, err
}

// notAJobManager says what answered instead.
func (c *Client) notAJobManager(resp *http.Response, body []byte) error {
	kind := resp.Header.Get("Content-Type")
	if kind == "" {
		kind = "no content type"
	}
	return fmt.Errorf("%s is not the REST address of a JobManager: it answered %s with %s: %q",
		c.Address(), resp.Status, kind, clip.Text(string(body), 120))
}

// transportError marks what went wrong between client and server, so that trying again may help.
type transportError struct {
	err  error
	said bool // by a JobManager, with 503
}

func (e *transportError) Error() string { return e.err.Error() }
func (e *transportError) Unwrap() error { return e.err }

// do sends r until an answer comes that is not 503, and hands a good one to use.
func (c *Client) do(ctx context.Context, r request, use func(*http.Response) error) error {
	var give time.Time
	backoff := retry.NewBackoff(firstBackoff, maxBackoff)
	pause := backoff.Next()
	var said error // the last 503
	silent := 0    // addresses that have not answered since
	for failures := 1; ; failures++ {
		var err error
		if len(c.bases) > 1 && (r.body != nil || c.probed.CompareAndSwap(false, true)) {
			err = c.probe(ctx)
		}
		at := c.at.Load()
		if err == nil {
			err = c.once(ctx, r, use)
		}
		again, cause := c.retryable(err)
		if t, ok := errors.AsType[*transportError](err); ok && t.said {
			said, silent = err, 0
		} else if silent++; err != nil && again && said != nil && silent < len(c.bases) {
			err, cause = said, said // what a JobManager says tells more than that another one is gone
		}
		if give.IsZero() {
			give = time.Now().Add(c.retryFor)
		}
		if again {
			// Also for the next request, if the time of this one is over. Another request may have gone on already.
			c.at.CompareAndSwap(at, at+1)
		}
		if r.unique && errors.Is(err, hedge.ErrFrozen) {
			return core.E(r.op, core.Unavailable, r.id,
				fmt.Errorf("%w: check whether it has taken effect before you try again", cause))
		}
		if err == nil || !again || ctx.Err() != nil || time.Now().Add(pause).After(give) {
			return c.explain(ctx, r, err, cause)
		}
		if failures%len(c.bases) != 0 {
			continue // the next one may answer at once
		}
		if sleep(ctx, pause) != nil {
			return c.explain(ctx, r, err, cause)
		}
		pause = backoff.Next()
	}
}

func (c *Client) once(ctx context.Context, r request, use func(*http.Response) error) error {
	base := c.base()
	u := *base
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if len(c.bases) > 1 { // An upload, a long poll or a followed log may take any time, but not at a frozen JobManager.
		defer hedge.Watch(ctx, base.Host, func(ctx context.Context) { _ = c.lives(ctx, base) }, cancel)()
	}
	begun := func() {}
	if r.body == nil {
		late := time.AfterFunc(c.patience+r.wait, func() { cancel(fmt.Errorf("it takes connections and has not answered within %v", c.patience+r.wait)) })
		begun = func() { late.Stop() }
	}
	// Path and RawPath together keep the escapes of r.path.
	u.RawPath = u.EscapedPath() + "/v1" + r.path
	path, err := url.PathUnescape(u.RawPath)
	if err != nil {
		return core.E(r.op, core.Invalid, r.id, err)
	}
	u.Path, u.RawQuery = path, r.query.Encode()
	var body io.ReadCloser
	if r.body != nil {
		if body, err = r.body(); err != nil {
			return core.E(r.op, core.Invalid, r.id, err)
		}
	}
	req, err := http.NewRequestWithContext(ctx, r.method, u.String(), body)
	if err != nil {
		if body != nil {
			_ = body.Close()
		}
		return core.E(r.op, core.Invalid, r.id, err)
	}
	maps.Copy(req.Header, c.header)
	maps.Copy(req.Header, r.header)
	if r.kind != "" {
		req.Header.Set("Content-Type", r.kind)
	}
	token := c.token()
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.http.Do(req)
	begun()
	if err != nil {
		return &transportError{err: err}
	}
	defer resp.Body.Close()
	if l := resp.Header.Get(LeaderHeader); l != "" {
		c.leader.Store(&l)
	}
	if resp.StatusCode >= 200 && resp.StatusCode < 300 {
		return use(resp)
	}
	return c.refused(r, resp)
}

// refused turns an answer that is no success into an error.
func (c *Client) refused(r request, resp *http.Response) error {
	b, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return &transportError{err: err}
	}
	var answer Errors
	if err := json.Unmarshal(b, &answer); err != nil || len(answer.Errors) == 0 {
		if bytes.Contains(b, []byte("Client sent an HTTP request to an HTTPS server")) {
			return core.E(r.op, core.Invalid, r.id, fmt.Errorf("%s speaks TLS: use https", c.Address()))
		}
		return core.E(r.op, core.Invalid, r.id, c.notAJobManager(resp, b))
	}
	kind := kindOfStatus(resp.StatusCode)
	text := strings.Join(answer.Errors, "\n")
	if kind == core.Unavailable {
		return &transportError{err: errors.New(text), said: true}
	}
	return core.E(r.op, kind, r.id, errors.New(text))
}

// kindOfStatus is the inverse of the server's table.
func kindOfStatus(status int) core.Kind {
	switch status {
	case http.StatusNotFound:
		return core.NotFound
	case http.StatusConflict:
		return core.Conflict
	case http.StatusUnauthorized, http.StatusForbidden:
		return core.PermissionDenied
	case http.StatusRequestEntityTooLarge:
		return core.TooLarge
	case http.StatusServiceUnavailable:
		return core.Unavailable
	}
	if status < 500 {
		return core.Invalid
	}
	return core.Internal
}

// retryable tells whether trying again may help, and what lies below the transport's wrapping.
func (c *Client) retryable(err error) (bool, error) {
	again, cause := mayPass(err)
	if _, ok := errors.AsType[*transportError](err); ok && len(c.bases) > 1 {
		again = true // another one may do better
	}
	return again, cause
}

// mayPass tells whether the same request to the same server may have another outcome.
func mayPass(err error) (bool, error) {
	t, ok := errors.AsType[*transportError](err)
	if !ok {
		return false, err
	}
	cause := t.err
	if u, ok := errors.AsType[*url.Error](cause); ok {
		cause = u.Err
	}
	if d, ok := errors.AsType[*net.DNSError](cause); ok && !d.IsTemporary {
		return false, cause
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](cause); ok {
		return false, cause
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](cause); ok {
		return false, cause
	}
	if refusesCertificate(cause) {
		return false, cause
	}
	return !notHTTP(cause), cause
}

// refusesCertificate recognizes what a server says, by TLS, that has security.ssl.rest.authentication-enabled.
func refusesCertificate(err error) bool {
	said, ok := errors.AsType[*net.OpError](err)
	return ok && said.Op == "remote error"
}

// notHTTP recognizes the answers of servers that do not speak HTTP; net/http has no type for them.
func notHTTP(err error) bool {
	s := err.Error()
	return strings.Contains(s, "malformed HTTP") || strings.Contains(s, "server gave HTTP response to HTTPS client") ||
		strings.Contains(s, "readLoopPeekFailLocked: %!w(<nil>)") // it spoke before it was asked
}

// explain says in one line why there was no answer.
func (c *Client) explain(ctx context.Context, r request, err, cause error) error {
	if err == nil {
		return nil
	}
	t, ok := errors.AsType[*transportError](err)
	if !ok {
		return err
	}
	if ctxErr := context.Cause(ctx); ctxErr != nil {
		return core.E(r.op, core.Canceled, r.id, ctxErr)
	}
	if t.said {
		return core.E(r.op, core.Unavailable, r.id, t.err)
	}
	host := c.hosts()
	say := func(kind core.Kind, format string, args ...any) error {
		return core.E(r.op, kind, r.id, fmt.Errorf(format, args...))
	}
	if d, ok := errors.AsType[*net.DNSError](cause); ok {
		return say(core.Unavailable, "no such host %s: check rest.address or -m: %w", d.Name, cause)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](cause); ok || strings.Contains(cause.Error(), "HTTP response to HTTPS client") {
		return say(core.Invalid, "%s does not speak TLS: use http, not https", host)
	}
	if v, ok := errors.AsType[*tls.CertificateVerificationError](cause); ok {
		return say(core.Invalid, "the certificate of %s is not trusted: %w", host, v.Err)
	}
	if v, ok := errors.AsType[x509.UnknownAuthorityError](cause); ok {
		return say(core.Invalid, "the certificate of %s is not trusted: %w", host, v)
	}
	if refusesCertificate(cause) {
		return say(core.PermissionDenied, "%s asks its clients for a certificate (security.ssl.rest.authentication-enabled: true, security.ssl.rest.keystore): %w", host, certs.Explain(cause))
	}
	switch {
	case errors.Is(cause, syscall.ECONNREFUSED):
		return say(core.Unavailable, "nothing listens at %s: is the cluster running? (flink-go cluster start): %w", host, cause)
	case strings.Contains(cause.Error(), "malformed HTTP response \"\\x15\\x03"):
		return say(core.Invalid, "%s speaks TLS: use https", host)
	case notHTTP(cause):
		return say(core.Invalid, "%s does not speak HTTP: is it the REST port (rest.port) of a JobManager? %w", host, cause)
	}
	return say(core.Unavailable, "no answer from %s: %w", host, cause)
}
