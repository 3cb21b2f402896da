package service

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

const (
	locateTimeout = 5 * time.Second
	maxLocation   = 16 << 20
)

// locator asks the JobManagers of a cluster. It does without api/rest, which links the job graph and so the engine.
type locator struct {
	bases     []*url.URL
	next      atomic.Uint32 // which of them is asked, modulo their number
	transport *http.Transport
	token     func() string // may be nil
}

func newLocator(addresses string, o Options) (*locator, error) {
	// Requests are minutes apart, so no connection is kept.
	l := &locator{token: o.BearerToken, transport: &http.Transport{TLSClientConfig: o.TLS, DisableKeepAlives: true}}
	scheme := "http://"
	if o.TLS != nil {
		scheme = "https://"
	}
	for address := range strings.SplitSeq(addresses, ",") {
		address = strings.TrimSpace(address)
		bare := !strings.Contains(address, "://")
		if bare {
			address = scheme + address
		}
		u, err := url.Parse(address)
		switch {
		case err != nil || u.Hostname() == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https":
			return nil, servicewire.Invalid.Because("the address of a JobManager is host:port or http(s)://host:port")
		case u.Scheme == "http" && o.TLS != nil:
			return nil, servicewire.Invalid.Because("Options.TLS has no effect on %s: use https", u)
		case bare && u.Port() == "":
			u.Host = net.JoinHostPort(u.Hostname(), "8081")
		}
		l.bases = append(l.bases, u)
	}
	return l, nil
}

func (l *locator) locate(ctx context.Context, name servicewire.Name) (*servicewire.Location, error) {
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	at := l.next.Load()
	base := l.bases[at%uint32(len(l.bases))]
	//nolint:gosec // Name.Check has refused slashes and a leading dot.
	found, err := l.ask(ctx, base.JoinPath("v1", string(name.Kind)+"s", name.Text, "location").String())
	if err == nil {
		return found, nil
	}
	l.next.CompareAndSwap(at, at+1)
	switch {
	case servicewire.CodeOf(err) != 0:
		return nil, err
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(tls.RecordHeaderError)):
		return nil, servicewire.Invalid.Because("%s: %v: check the address and Options.TLS", base, err)
	}
	return nil, servicewire.Unavailable.Because("ask the JobManager at %s: %v", base, err)
}

func (l *locator) ask(ctx context.Context, address string) (*servicewire.Location, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	if l.token != nil {
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(l.token()))
	}
	response, err := l.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxLocation))
	if err != nil {
		return nil, err
	}
	var answer struct {
		servicewire.Location
		Errors []string `json:"errors"`
	}
	isJSON, status, code := json.Unmarshal(body, &answer) == nil, response.StatusCode, servicewire.Invalid
	switch {
	case status == http.StatusOK && isJSON:
		return &answer.Location, nil
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		code = servicewire.Denied
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		code = servicewire.Unavailable
	case status == http.StatusNotFound && answer.Errors != nil:
		code = servicewire.NotFound
	}
	if answer.Errors == nil {
		return nil, code.Because("%s has answered %s: %.120q", address, response.Status, body)
	}
	return nil, code.Because("%s", strings.Join(answer.Errors, " "))
}
