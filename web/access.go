package web

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/transport/certs"
)

// Role is the permission level of a REST client. Submitter includes Viewer and Querier, and Admin includes all.
type Role int

// The roles.
const (
	Viewer    Role = iota + 1 // reads
	Submitter                 // starts, changes and stops jobs
	Admin                     // changes the cluster, and takes thread dumps and profiles
	Querier                   // reads views, and materialized tables with SQL, but no logs, programs or configuration
	Service                   // uses only the views and inputs in the name of its token, such as "view:spent,input:orders"
)

func roleNames() [5]string { return [...]string{"view", "submit", "admin", "query", "service"} }

// anyRole is that of the routes which both a Viewer and a Querier may use.
const anyRole Role = -1

func (r Role) includes(other Role) bool {
	return r != 0 && r != Service && (other == anyRole || r == other || r == Admin || r == Submitter && other != Admin)
}

func (r Role) String() string {
	if r < Viewer || r > Service {
		return "none"
	}
	return roleNames()[r-1]
}

// Token is the credential of a REST client.
type Token struct {
	Role Role
	Name string // the owner, for the audit log; may be empty
	Text string
}

// owner names the owner of SQL sessions. A Querier must not find those of another role, even under the same name.
func (t Token) owner() string {
	if t.Role == Querier {
		return t.Name + " (query)"
	}
	return t.Name
}

// minTokenLength keeps tokens from being guessed.
const minTokenLength = 16

// ParseTokens parses a token file. A line is "TOKEN" (an admin), "ROLE TOKEN" or "ROLE NAME TOKEN". # begins a comment.
func ParseTokens(text string) ([]Token, error) {
	var all []Token
	n := 0
	for line := range strings.Lines(text) {
		n++
		line, _, _ = strings.Cut(line, "#")
		f := strings.Fields(line)
		if len(f) == 0 {
			continue
		}
		t := Token{Role: Admin, Text: f[len(f)-1]}
		if len(f) > 1 {
			t.Role = 0
			for i, name := range roleNames() {
				if f[0] == name {
					t.Role = Role(i + 1)
				}
			}
		}
		if len(f) == 3 {
			t.Name = f[1]
		}
		// Error messages must not contain the token.
		switch {
		case len(f) > 3 || t.Role == 0:
			return nil, core.E("read REST tokens", core.Invalid, "", fmt.Errorf("line %d: expected a token, or a role (view, query, service, submit or admin), an optional name and a token", n))
		case t.Role == Service && t.scope() == nil:
			return nil, core.E("read REST tokens", core.Invalid, "", fmt.Errorf(
				`line %d: a service lists what it may use, as in "service view:spent,input:orders TOKEN"`, n))
		case len(t.Text) < minTokenLength:
			return nil, core.E("read REST tokens", core.Invalid, "", fmt.Errorf("line %d: a token of less than %d characters can be guessed", n, minTokenLength))
		}
		all = append(all, t)
	}
	if len(all) == 0 {
		return nil, core.E("read REST tokens", core.Invalid, "", errors.New("the file contains no token"))
	}
	return all, nil
}

// Browser sessions. The cookie is signed with the token used to sign in, so every JobManager can verify it, and
// revoking the token ends the session.
const (
	sessionCookie = "flink-go-session"
	sessionTime   = 12 * time.Hour     // since the last request
	sessionLimit  = 7 * 24 * time.Hour // since the sign-in
	sessionStep   = time.Hour          // minimum extension for which a new cookie is sent
	linkTime      = 2 * time.Minute
	maxLinks      = 100
)

// access authenticates clients.
type access struct {
	tokens func() []Token // those accepted now; if nil, every client is an admin
	now    func() time.Time

	mu    sync.Mutex
	links map[string]link // single-use login links, by code
}

type link struct {
	token Token
	until time.Time
}

// needsToken does not depend on the tokens of the moment, so that losing them all admits nobody.
func (a *access) needsToken() bool { return a.tokens != nil }

// client authenticates a request by its bearer token or session cookie, and returns the client's token.
func (a *access) client(r *http.Request) (Token, bool) {
	if !a.needsToken() {
		t := Token{Role: Admin}
		if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
			t.Name = certs.Describe(r.TLS.PeerCertificates[0])
		}
		return t, true
	}
	if text, ok := bearer(r); ok {
		return a.find(text)
	}
	s, signature := cookieOf(r)
	if a.now().Unix() >= s.until {
		return Token{}, false
	}
	for _, t := range a.tokens() {
		if hmac.Equal([]byte(signature), []byte(t.sign(s))) {
			return t, true
		}
	}
	return Token{}, false
}

func bearer(r *http.Request) (text string, ok bool) {
	scheme, text, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.TrimSpace(text), ok && strings.EqualFold(scheme, "Bearer")
}

// session is the period in which a browser stays signed in, in Unix seconds.
type session struct {
	begun int64 // at the sign-in
	until int64
}

// extended returns s with its expiry moved to sessionTime after now, but at most sessionLimit after the sign-in.
func (s session) extended(now time.Time) session {
	s.until = min(now.Add(sessionTime).Unix(), time.Unix(s.begun, 0).Add(sessionLimit).Unix())
	return s
}

// cookieOf returns the session and the signature in a request's cookie. Without a cookie, the session is expired.
func cookieOf(r *http.Request) (s session, signature string) {
	if cookie, err := r.Cookie(sessionCookie); err == nil {
		_, _ = fmt.Sscanf(cookie.Value, "%d.%d.%s", &s.begun, &s.until, &signature) // malformed: no signature
	}
	return s, signature
}

// renew extends the session of a browser that is still in use.
func (a *access) renew(w http.ResponseWriter, r *http.Request, t Token) {
	if _, ok := bearer(r); ok || !a.needsToken() {
		return
	}
	s, _ := cookieOf(r)
	if next := s.extended(a.now()); next.until-s.until > int64(sessionStep.Seconds()) {
		t.setSession(w, r, next, a.now())
	}
}

// find looks up a token in constant time.
func (a *access) find(text string) (Token, bool) {
	if !a.needsToken() {
		return Token{}, false
	}
	// Comparing fixed-length hashes does not leak the token's length.
	given := sha256.Sum256([]byte(text))
	var found Token
	for _, t := range a.tokens() {
		want := sha256.Sum256([]byte(t.Text))
		if subtle.ConstantTimeCompare(given[:], want[:]) == 1 {
			found = t
		}
	}
	return found, found.Role != 0
}

// sign returns the HMAC of a session, keyed by the token.
func (t Token) sign(s session) string {
	mac := hmac.New(sha256.New, []byte(t.Text))
	_, _ = fmt.Fprintf(mac, "session from %d until %d", s.begun, s.until) // writing to a hash never fails
	return hex.EncodeToString(mac.Sum(nil))
}

func (t Token) startSession(w http.ResponseWriter, r *http.Request, now time.Time) {
	t.setSession(w, r, session{begun: now.Unix()}.extended(now), now)
}

// setSession sends the signed cookie for a session.
func (t Token) setSession(w http.ResponseWriter, r *http.Request, s session, now time.Time) {
	setCookie(w, r, fmt.Sprintf("%d.%d.%s", s.begun, s.until, t.sign(s)), int(s.until-now.Unix()))
}

// setCookie sets the session cookie for the given number of seconds. A negative number deletes it.
func setCookie(w http.ResponseWriter, r *http.Request, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{ //nolint:gosec // without TLS only this machine is served, and a secure cookie would not come back
		Name: sessionCookie, Value: value, Path: "/", MaxAge: seconds,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil,
	})
}

// newLink returns the code of a single-use link that signs a browser in with token t.
func (a *access) newLink(t Token) (string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for code, l := range a.links {
		if !a.now().Before(l.until) {
			delete(a.links, code)
		}
	}
	if len(a.links) >= maxLinks {
		return "", status(http.StatusTooManyRequests, "%d login links are still unused: try again in %s", maxLinks, linkTime)
	}
	code := rand.Text()
	a.links[code] = link{t, a.now().Add(linkTime)}
	return code, nil
}

// redeem consumes a login link and returns its token.
func (a *access) redeem(code string) (Token, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	l, ok := a.links[code]
	delete(a.links, code)
	return l.token, ok && a.now().Before(l.until)
}

type clientKey struct{}

// withClient stores the authenticated client in the request's context, for the router.
func withClient(r *http.Request, t Token) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), clientKey{}, t))
}

// authorize rejects a client whose role does not include the route's. A request that bypassed the guard has no role.
func (r route) authorize(ctx context.Context, params map[string]string) error {
	t, _ := ctx.Value(clientKey{}).(Token)
	if t.Role == Service {
		return t.authorizeService(params)
	}
	if !t.Role.includes(r.role) {
		needed := max(r.role, Viewer).String()
		if r.role == Querier {
			needed = "submit or query"
		}
		return status(http.StatusForbidden, "this needs a token of role %s, and this one has role %s", needed, t.Role)
	}
	return nil
}

// Protect wraps h so that it serves only clients that have one of the tokens.
func Protect(tokens []Token, h http.Handler) http.Handler {
	if len(tokens) == 0 {
		return h
	}
	return ProtectFunc(func() []Token { return tokens }, h)
}

// ProtectFunc is Protect for tokens that change. It calls tokens for each request. If there are none, it serves nobody.
func ProtectFunc(tokens func() []Token, h http.Handler) http.Handler {
	a := &access{tokens: tokens, now: time.Now}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t, ok := a.client(r)
		if !ok || t.Role == Service {
			w.Header().Set("WWW-Authenticate", `Bearer realm="flink-go"`)
			http.Error(w, "a valid token is needed: Authorization: Bearer ...", http.StatusUnauthorized)
			return
		}
		h.ServeHTTP(w, r)
	})
}
