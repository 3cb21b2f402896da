package web

import (
	"net/http"
	"strings"
)

// loginPath is the prefix of the routes by which browsers sign in, with a token or a login link, and sign out.
const loginPath = "/login"

// loginPage asks for a token. It uses none of the dashboard's files, which require authentication.
const loginPage = `<!doctype html><html lang="en"><head><meta charset="utf-8"><title>flink-go</title></head><body>
<h1>flink-go</h1>
<p>This cluster wants to know who you are. <code>flink-go dashboard</code> prints a link that signs you in; or give a token of the cluster:</p>
<form method="post" action="login"><input type="password" name="token" autocomplete="current-password" aria-label="token" autofocus required> <button>Sign in</button></form>
</body></html>
`

// againPage makes the browser repeat the request from this origin, because it omits the SameSite=Strict cookie after a
// link from another site. The script keeps the URL fragment, and adds the time so that the URL always changes.
const (
	againPage   = `<script src="login/again.js"></script></body>`
	againScript = `location.replace(location.pathname + "?again=" + Date.now() + location.hash);`
)

// login serves the paths under loginPath, which need no role. It reports whether it handled the request.
func (g *guard) login(w http.ResponseWriter, r *http.Request) bool {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(r.URL.Path, "/v1"), loginPath)
	if !ok || rest != "" && rest[0] != '/' {
		return false
	}
	switch {
	case !g.access.needsToken():
		if rest == "/link" && r.Method == http.MethodPost {
			writeJSON(w, http.StatusOK, map[string]string{"path": "/"})
			return true
		}
		return false
	case rest == "" && r.Method == http.MethodPost:
		r.Body = http.MaxBytesReader(w, r.Body, 4<<10)
		t, ok := g.access.find(strings.TrimSpace(r.PostFormValue("token")))
		if !ok {
			g.unauthorized(w, r)
			return true
		}
		t.startSession(w, r, g.access.now())
	case rest == "/link" && r.Method == http.MethodPost:
		text, _ := bearer(r) // a cookie is not accepted, or a session could extend itself without limit
		t, ok := g.access.find(text)
		if !ok {
			g.unauthorized(w, r)
			return true
		}
		code, err := g.access.newLink(t)
		if err != nil {
			writeError(w, r, err)
			return true
		}
		writeJSON(w, http.StatusOK, map[string]string{"path": loginPath + "/" + code})
		return true
	case rest == "/out" && r.Method == http.MethodPost:
		setCookie(w, r, "", -1)
	case rest == "/again.js" && r.Method == http.MethodGet:
		w.Header().Set("Content-Type", "text/javascript; charset=utf-8")
		_, _ = w.Write([]byte(againScript)) // the browser may be gone
		return true
	case len(rest) > 1 && r.Method == http.MethodGet:
		t, ok := g.access.redeem(rest[1:])
		if !ok {
			g.unauthorized(w, r)
			return true
		}
		t.startSession(w, r, g.access.now())
	default:
		return false
	}
	// The redirect is relative, because a proxy may serve the dashboard under another path.
	w.Header().Set("Location", strings.Repeat("../", strings.Count(rest, "/"))+"./")
	w.WriteHeader(http.StatusSeeOther)
	return true
}

// unauthorized responds with 401. A browser gets the login page.
func (g *guard) unauthorized(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="flink-go"`)
	if !strings.Contains(r.Header.Get("Accept"), "text/html") {
		writeError(w, r, status(http.StatusUnauthorized, "a valid token is needed: Authorization: Bearer ..."))
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(http.StatusUnauthorized)
	page := loginPage
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		page = strings.Replace(page, "</body>", againPage, 1)
	}
	_, _ = w.Write([]byte(page)) // the browser may be gone
}
