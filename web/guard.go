package web

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/conf"
)

// livePath alone is open to everybody: it says that the process answers, and nothing else.
const livePath = "/livez"

// guard is the one middleware before the router (SEC-03): no request reaches a handler past it.
func (s *Server) guard(next http.Handler) http.Handler {
	g := &guard{
		server: s,
		next:   next,
		access: s.access,
		origin: conf.WebAccessControlAllowOrigin.Get(s.cfg.Conf),
		cross:  http.NewCrossOriginProtection(),
		limit:  int64(conf.RestServerMaxContentLength.Get(s.cfg.Conf)),

		longest: conf.WebTimeout.Get(s.cfg.Conf),
	}
	g.hosts = append(g.hosts, "localhost", conf.RestAddress.Get(s.cfg.Conf), conf.RestBindAddress.Get(s.cfg.Conf))
	g.hosts = append(g.hosts, conf.RestAllowedHosts.Get(s.cfg.Conf)...)
	for _, p := range s.cfg.Conf.Peers() { // clients and the other JobManagers call it so
		g.hosts = append(g.hosts, p.Host)
	}
	if name, err := os.Hostname(); err == nil {
		g.hosts = append(g.hosts, name)
	}
	if g.origin != "" && g.origin != "*" {
		// An origin that cannot be trusted is no origin: leave the protection as it is and say so.
		if err := g.cross.AddTrustedOrigin(g.origin); err != nil {
			s.log.Warn("origin is not trusted for state-changing requests", "key", conf.WebAccessControlAllowOrigin.Key, "error", err)
		}
	}
	return g
}

type guard struct {
	server *Server
	next   http.Handler
	hosts  []string // names under which the server may be called
	access *access
	origin string // for Access-Control-Allow-Origin
	cross  *http.CrossOriginProtection
	limit  int64 // of any body
	// longest is the time that a body may take.
	longest time.Duration
}

func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer g.recover(w, r)
	if r.ContentLength != 0 {
		// net/http reads what a handler leaves of a body, and waits for it: also after a refusal, and for who has no token.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(stallTimeout))
	}
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'")
	h.Set("Referrer-Policy", "same-origin") // none at all would take the origin from forms, too, which are refused without it
	h.Set("Cache-Control", "no-store")
	if g.origin != "" {
		h.Set("Access-Control-Allow-Origin", g.origin)
	}
	if r.URL.Path == livePath && r.Method == http.MethodGet {
		if r.ContentLength != 0 {
			h.Set("Connection", "close") // else the answer waits for the body
		}
		writeJSON(w, http.StatusOK, struct{}{})
		return
	}
	if err := g.check(r); err != nil {
		writeError(w, r, err)
		return
	}
	if g.login(w, r) {
		return
	}
	client, ok := g.access.client(r)
	if !ok {
		g.unauthorized(w, r)
		return
	}
	g.access.renew(w, r, client)
	body := http.MaxBytesReader(w, r.Body, g.limit)
	r.Body = &pacedBody{ReadCloser: body, control: http.NewResponseController(w), most: g.longest}
	if err := hold(r); err != nil {
		writeError(w, r, err)
		return
	}
	g.next.ServeHTTP(w, withClient(r, client))
}

// recover answers for a handler that panics, with the stack in the log alone.
func (g *guard) recover(w http.ResponseWriter, r *http.Request) {
	switch v := recover(); v {
	case nil:
	case http.ErrAbortHandler:
		panic(v) // net/http's way to break a connection
	default:
		g.server.log.Error("REST handler panicked", "path", show(r.URL.Path), "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
		writeError(w, r, status(http.StatusInternalServerError, "the handler of this path failed, see the log of the JobManager"))
	}
}

func (g *guard) check(r *http.Request) error {
	if !g.knownHost(r.Host) {
		return status(http.StatusForbidden, "this server is not known as %q: add the name to %s", show(r.Host), conf.RestAllowedHosts.Key)
	}
	if err := g.cross.Check(r); err != nil {
		return status(http.StatusForbidden, "cross-origin requests may not change state: %v", err)
	}
	if g.origin == "" && r.Header.Get("Sec-Fetch-Dest") != "document" && ofAnotherSite(r) {
		// It could not read the answer, but has the JobManager work for it. A link is followed.
		return status(http.StatusForbidden, "cross-origin requests are not allowed (%s)", conf.WebAccessControlAllowOrigin.Key)
	}
	if r.ContentLength > g.limit {
		return status(http.StatusRequestEntityTooLarge, "the request has %d bytes, the limit is %d (%s)", r.ContentLength, g.limit, conf.RestServerMaxContentLength.Key)
	}
	return nil
}

// knownHost guards against DNS rebinding (SEC-06): a page that makes its own name point here is refused, because
// its browser sends that name. An address cannot be made to point elsewhere.
func (g *guard) knownHost(host string) bool {
	name := host
	if h, _, err := net.SplitHostPort(host); err == nil {
		name = h
	}
	name = strings.TrimSuffix(strings.ToLower(strings.Trim(name, "[]")), ".")
	if name == "" {
		return false
	}
	if net.ParseIP(name) != nil {
		return true
	}
	return slices.ContainsFunc(g.hosts, func(h string) bool { return strings.EqualFold(h, name) })
}

// ofAnotherSite tells whether a browser sends a request for another page.
func ofAnotherSite(r *http.Request) bool {
	return !slices.Contains([]string{"", "none", "same-origin"}, r.Header.Get("Sec-Fetch-Site"))
}

// sameSite refuses a GET with an effect that a browser sends for another page, by a link, too.
func sameSite(r *http.Request) error {
	if ofAnotherSite(r) {
		return status(http.StatusForbidden, "cross-origin requests may not change state")
	}
	return nil
}
