package iceberg

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
)

// fakeCatalog issues tokens, and accepts only the latest.
type fakeCatalog struct {
	sync.Mutex
	*httptest.Server
	lifetime string // of tokens, in seconds
	tokens   int
	revoked  bool
	commits  int
	commit   func(http.ResponseWriter)
	own      string // the token of the table
}

const minimalMetadata = `{"format-version":1,"table-uuid":"u","location":"/t","partition-spec":[],
	"schema":{"type":"struct","fields":[{"id":1,"name":"a","type":"long","required":true}]}%s}`

func newFakeCatalog(t *testing.T) *fakeCatalog {
	c := &fakeCatalog{lifetime: "3600"}
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *fakeCatalog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.Lock()
	defer c.Unlock()
	answer := func(status int, format string, args ...any) {
		w.WriteHeader(status)
		fmt.Fprintf(w, format, args...)
	}
	switch path := r.URL.EscapedPath(); {
	case path == "/v1/oauth/tokens" && r.FormValue("client_id") == "id" && r.FormValue("client_secret") == "se:cret":
		c.tokens, c.revoked = c.tokens+1, false
		answer(200, `{"access_token":"token%d","expires_in":%s}`, c.tokens, c.lifetime)
	case path == "/v1/oauth/tokens":
		answer(400, `{"error":"invalid_client","error_description":"%s is wrong"}`, r.FormValue("client_secret"))
	case c.own != "" && r.Method == http.MethodPost && r.Header.Get("Authorization") != "Bearer "+c.own:
		answer(403, "")
	case c.own != "" && r.Method == http.MethodPost:
		answer(200, `{"metadata":`+minimalMetadata+`}`, "")
	case c.revoked || r.Header.Get("Authorization") != fmt.Sprint("Bearer token", c.tokens):
		answer(401, `{"error":{"message":"refused: %s"}}`, r.Header.Get("Authorization"))
	case path == "/v1/config":
		answer(200, `{"defaults":{"prefix":"x"},"overrides":{"prefix":"in/%s","namespace-separator":"%%2E"}}`,
			r.FormValue("warehouse"))
	case path == "/v1/in/w/namespaces/a%2Eb%20c/tables" && r.Header.Get("Realm") == "r":
		page := r.FormValue("pageToken")
		answer(200, `{"identifiers":[{"name":"t%s"}],"next-page-token":%s}`,
			page, map[string]string{"": `"&2"`, "&2": "null"}[page])
	case r.Method == http.MethodPost:
		c.commits++
		c.commit(w)
	default:
		answer(200, `{"config":{"token":%q},"metadata":`+minimalMetadata+`}`, c.own, "")
	}
}

func (c *fakeCatalog) client(key string, secret func() string) *Catalog {
	return NewCatalog(Config{
		Properties: map[string]string{"uri": c.URL + "/", "warehouse": "w", "header.Realm": "r"},
		Secrets:    map[string]func() (string, error){key: func() (string, error) { return secret(), nil }},
	})
}

func (c *fakeCatalog) change(f func()) {
	c.Lock()
	defer c.Unlock()
	f()
}

func credential() string { return "id:se:cret" }

func TestTokensAreRenewed(t *testing.T) {
	fake := newFakeCatalog(t)
	list := func(c *Catalog, tokens int) {
		t.Helper()
		names, err := c.Tables(t.Context(), []string{"a", "b c"})
		fake.change(func() {
			if err != nil || !slices.Equal(names, []string{"t", "t&2"}) || fake.tokens != tokens {
				t.Errorf("got %q and the error %v after %d tokens, want %d", names, err, fake.tokens, tokens)
			}
		})
	}
	c := fake.client("credential", credential)
	list(c, 1)
	list(c, 1)
	fake.change(func() { fake.revoked = true })
	list(c, 2)
	fake.change(func() { fake.revoked, fake.lifetime = true, "1e-9" })
	list(c, 4) // one for each page

	token := "token4"
	c = fake.client("token", func() string { return token })
	list(c, 4)
	fake.change(func() { fake.tokens, token = 5, "token5" })
	list(c, 5)
}

func TestAValidTokenOutlastsAFailedRenewal(t *testing.T) {
	for _, c := range []struct {
		left   time.Duration
		status int
		works  bool
	}{
		{time.Hour, http.StatusRequestTimeout, true}, {time.Hour, http.StatusUnauthorized, false},
		{-time.Hour, http.StatusRequestTimeout, false},
	} {
		catalog := catalogOf(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(c.status) })
		catalog.config.Properties["credential"] = credential()
		old := &session{end: time.Now().Add(c.left)}
		catalog.session, catalog.renew = old, time.Unix(1, 0)
		s, err := catalog.connect(t.Context(), nil)
		if (err == nil) != c.works || c.works && (s != old || !catalog.renew.After(time.Now())) {
			t.Errorf("%+v: got the error %v, with a renewal at %v", c, err, catalog.renew)
		}
	}
}

func TestOwnTemporaryKeysAreReadAgain(t *testing.T) {
	a, token := &access{catalog: catalogOf(t, nil)}, ""
	a.catalog.config.Secrets = map[string]func() (string, error){
		"s3.session-token": func() (string, error) { return token, nil },
	}
	for _, token = range []string{"first", "second"} {
		p, err := a.properties(t.Context(), "s3://b/t")
		if err != nil || p["s3.session-token"] != token || a.catalog.renew.IsZero() {
			t.Fatalf("got %v and the error %v, with a renewal at %v", p, err, a.catalog.renew)
		}
		a.catalog.renew = time.Unix(1, 0)
	}
}

func TestKeysApplyToEachSpellingOfALocation(t *testing.T) {
	a := &access{catalog: catalogOf(t, nil)}
	for _, prefix := range []string{"s3://b/t/data/", "s3a://b/t/", "s3n://b//u", "gs://b/v", "s3"} {
		a.credentials = append(a.credentials, storageCredential{prefix, map[string]string{accessKeyID: prefix}})
	}
	for location, want := range map[string]string{
		"s3a://b/t/data/f": "s3://b/t/data/", "s3://b/t/f": "s3a://b/t/", "s3://b/u/f": "s3n://b//u",
		"s3n://b/t2/f": "s3", "s3://b/v/f": "s3",
	} {
		if p, err := a.properties(t.Context(), location); err != nil || p[accessKeyID] != want {
			t.Errorf("%s: got %v and the error %v, want the keys of %s", location, p, err, want)
		}
	}
}

func TestACycleOfPagesEnds(t *testing.T) {
	c := catalogOf(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"next-page-token":%q}`, map[string]string{"": "a", "a": "b", "b": "a"}[r.FormValue("pageToken")])
	})
	if _, err := c.Namespaces(t.Context(), nil); err == nil || !mentions(err, "repeats a page") {
		t.Errorf("got the error %v", err)
	}
}

func TestRefusalsKeepSecrets(t *testing.T) {
	fake := newFakeCatalog(t)
	for key, secret := range map[string]string{"token": "hunter2", "credential": "id:hunter2"} {
		_, err := fake.client(key, func() string { return secret }).Namespaces(t.Context(), nil)
		if !stream.IsRefused(err) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("a wrong %s gives the error %v", key, err)
		}
	}
	for _, uri := range []string{"", "thrift://localhost:9083", "localhost:8181", "http://me:hunter2@localhost"} {
		err := Config{Properties: map[string]string{"uri": uri}}.Check()
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the uri %q gives the error %v", uri, err)
		}
	}
}

func TestOutcomesOfACommit(t *testing.T) {
	status := func(code int) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.Header().Set("Location", "/v1/elsewhere")
			w.WriteHeader(code)
		}
	}
	for i, c := range []struct {
		commit func(http.ResponseWriter)
		want   error // nil: another one
	}{
		{status(409), ErrConflict}, {status(429), ErrConflict}, {throttle, ErrConflict}, {status(404), ErrNotFound},
		{func(w http.ResponseWriter) { fmt.Fprint(w, `{"metadata":null}`) }, ErrUnknownOutcome},
		{status(400), nil}, {status(403), nil}, {status(301), nil},
		{status(500), ErrUnknownOutcome}, {status(503), ErrUnknownOutcome}, {status(200), ErrUnknownOutcome},
		{func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, ErrUnknownOutcome},
	} {
		fake := newFakeCatalog(t)
		fake.commit = c.commit
		table, err := fake.client("credential", credential).Load(t.Context(), Name{[]string{"n"}, "t"})
		if err != nil {
			t.Fatal(err)
		}
		fake.change(func() { fake.revoked = true })
		_, err = table.SetProperties(t.Context(), nil, nil)
		for _, kind := range []error{ErrConflict, ErrNotFound, ErrUnknownOutcome} {
			if err == nil || errors.Is(err, kind) != errors.Is(c.want, kind) {
				t.Errorf("case %d: got the error %v, want %v", i, err, c.want)
			}
		}
		fake.change(func() {
			if fake.commits != 1 {
				t.Errorf("case %d: the commit was sent %d times", i, fake.commits)
			}
		})
	}
}

func TestCommitsUseTheTokenOfTheTable(t *testing.T) {
	fake := newFakeCatalog(t)
	fake.own = "first"
	table, err := fake.client("credential", credential).Load(t.Context(), Name{[]string{"n"}, "t"})
	if err == nil {
		_, err = table.SetProperties(t.Context(), nil, nil)
	}
	if fake.change(func() { fake.own = "second" }); err == nil {
		table, err = table.Reload(t.Context())
	}
	if err == nil {
		_, err = table.SetProperties(t.Context(), nil, nil)
	}
	if err != nil {
		t.Error(err)
	}
}

// throttle answers as Glue does.
func throttle(w http.ResponseWriter) {
	w.Header().Set("X-Amzn-Errortype", "ThrottlingException:http://example.com/")
	w.WriteHeader(http.StatusBadRequest)
	fmt.Fprint(w, `{"message":"Rate exceeded"}`)
}

// catalogOf returns a client of a catalog that gives all requests to serve, except those for its configuration.
func catalogOf(t *testing.T, serve http.HandlerFunc) *Catalog {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/config" {
			fmt.Fprint(w, "{}")
		} else {
			serve(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return NewCatalog(Config{Properties: map[string]string{"uri": server.URL}})
}

func TestThrottledRequestsAreRepeated(t *testing.T) {
	var requests atomic.Int32
	c := catalogOf(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.Header.Get("X-Iceberg-Access-Delegation") == "" {
			t.Error("the client no longer asks for keys")
		}
		if requests.Add(1)%2 == 1 {
			throttle(w)
		} else {
			fmt.Fprintf(w, `{"metadata":`+minimalMetadata+`}`, "")
		}
	})
	name := Name{[]string{"n"}, "t"}
	table, err := c.Load(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Create(t.Context(), name, Definition{Schema: table.Schema()})
	if err = errors.Join(err, c.Drop(t.Context(), name, false)); err != nil {
		t.Error(err)
	}
}

func TestErrorsGiveNoWrongAdvice(t *testing.T) {
	c := catalogOf(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodDelete:
			http.Error(w, `{"message":"purge_log is missing"}`, http.StatusNotFound)
		case r.Method == http.MethodPost:
			http.Error(w, `{"message":"Location cannot be null"}`, http.StatusBadRequest)
		case r.URL.Path == "/v1/namespaces/n":
			http.Error(w, `{"message":"no GetDatabase"}`, http.StatusForbidden)
		default:
			fmt.Fprint(w, `{"metadata":null}`)
		}
	})
	name := Name{[]string{"n"}, "purge_log"}
	if err := c.Drop(t.Context(), name, true); err == nil || mentions(err, "drop.purge") {
		t.Errorf("Drop: %v", err)
	}
	if _, err := c.Create(t.Context(), name, Definition{}); err == nil || !mentions(err, "getdatabase") {
		t.Errorf("Create: %v", err)
	}
	if _, err := c.Load(t.Context(), name); err == nil || !mentions(err, "no metadata") {
		t.Errorf("Load: %v", err)
	}
}

func TestValidKeysOutlastAFailedRenewal(t *testing.T) {
	for _, c := range []struct {
		expiry string
		left   time.Duration
		status int
		works  bool
	}{
		{"s3.session-token-expires-at-ms", time.Hour, http.StatusRequestTimeout, true},
		{"expires-at-ms", time.Hour, http.StatusRequestTimeout, true},
		{"expires-at-ms", time.Hour, http.StatusForbidden, false},
		{"expires-at-ms", -time.Hour, http.StatusRequestTimeout, false},
	} {
		a := &access{catalog: catalogOf(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(c.status) })}
		a.grant(&tableAnswer{Config: map[string]string{
			accessKeyID: "key", c.expiry: fmt.Sprint(time.Now().Add(c.left).UnixMilli()),
		}})
		a.renew = time.Unix(1, 0)
		p, err := a.properties(t.Context(), "s3://b/t")
		if (err == nil) != c.works || c.works && (p[accessKeyID] != "key" || !a.renew.After(time.Now())) {
			t.Errorf("%+v: got %v and the error %v, with a renewal at %v", c, p, err, a.renew)
		}
	}
}

func TestS3TablesAreLeftToTheirOwnMaintenance(t *testing.T) {
	for _, c := range []struct {
		bucket, deleteEnabled, maxAge string
		expires                       bool
	}{{"b--table-s3", "", "", false}, {"b--table-s3", "", "1", true}, {"bucket", "false", "", true}} {
		var expired atomic.Bool
		catalog := catalogOf(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				t.Errorf("%+v: %s is deleted", c, r.URL)
			}
			expired.Store(r.Method == http.MethodPost)
			fmt.Fprintf(w, `{"metadata":`+minimalMetadata+`,"config":{"s3.delete-enabled":%q,"s3.endpoint":"http://%s",
				"s3.path-style-access":"true","s3.access-key-id":"k","s3.secret-access-key":"s","client.region":"r"}}`,
				"", c.deleteEnabled, r.Host)
		})
		table, err := catalog.Load(t.Context(), Name{[]string{"n"}, "t"})
		if err != nil {
			t.Fatal(err)
		}
		table.Location, table.Properties = "s3://"+c.bucket, map[string]string{maxAgeProperty: c.maxAge}
		if err := table.DeleteFile(t.Context(), table.Location+"/file"); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		table.Snapshots = []*Snapshot{{ID: 1}}
		_, err = table.Expire(t.Context(), time.Now(), Retention{}, nil)
		if expired.Load() != c.expires {
			t.Errorf("%+v: got %t, %v", c, expired.Load(), err)
		}
	}
}
