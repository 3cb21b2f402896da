package web

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// election is a fake for one member's view of the leader election.
type election struct {
	mu      sync.Mutex
	leader  *Leader
	changed chan struct{}
}

func newElection() *election { return &election{changed: make(chan struct{})} }

func (e *election) set(l *Leader) {
	e.mu.Lock()
	defer e.mu.Unlock()
	close(e.changed)
	e.leader, e.changed = l, make(chan struct{})
}

func (e *election) await(ctx context.Context) (Leader, error) {
	for {
		e.mu.Lock()
		l, changed := e.leader, e.changed
		e.mu.Unlock()
		if l != nil {
			out := *l
			out.Over = changed
			return out, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return Leader{}, errors.New("jm2 and jm3 do not answer")
		}
	}
}

// members starts two servers: the follower jm1 and the leader jm2.
func members(t *testing.T, token string, settings ...string) (follower, leader *fixture, e *election) {
	t.Helper()
	settings = append([]string{"rest.await-leader-timeout=5 min"}, settings...)
	var tokens []Token
	if token != "" {
		tokens = []Token{{Role: Admin, Text: token}}
	}
	leads := newElection()
	leads.set(&Leader{Member: "jm2", Here: true})
	leader = newFixtureWith(t, func(c *Config) { c.Member, c.Leader, c.Tokens = "jm2", leads.await, tokens }, settings...)
	e = newElection()
	follower = newFixtureWith(t, func(c *Config) { c.Member, c.Leader, c.Tokens = "jm1", e.await, tokens }, settings...)
	e.set(&Leader{Member: "jm2", URL: leader.http.URL})
	return follower, leader, e
}

// A follower forwards API requests to the leader, and serves the dashboard's files itself.
func TestFollowerForwardsToLeader(t *testing.T) {
	follower, leader, _ := members(t, "")
	r := follower.send("GET", "/v1/jobs/"+runningID.String()+"?x=%20y", "")
	want := leader.send("GET", "/v1/jobs/"+runningID.String(), "")
	if r.StatusCode != 200 || r.body != want.body {
		t.Errorf("status %d: %s", r.StatusCode, r.body)
	}
	if got := r.Header.Get(rest.LeaderHeader); got != "jm2" || want.Header.Get(rest.LeaderHeader) != "jm2" {
		t.Errorf("the leader is named %q", got)
	}
	for name, values := range r.Header {
		if len(values) > 1 {
			t.Errorf("header %s is there %d times", name, len(values))
		}
	}
	if r := follower.send("PATCH", "/jobs/"+runningID.String(), ""); r.StatusCode != 202 {
		t.Errorf("cancel: %d %s", r.StatusCode, r.body)
	}
	follower.send("GET", "/jobs/"+unknownID.String(), "").wantError(t, 404, unknownID.String())
	if r := follower.send("GET", "/jars", ""); !strings.Contains(r.body, follower.http.URL) {
		t.Errorf("%s, want the address that the client knows", r.body)
	}
	if r := follower.send("GET", "/index.html", ""); r.StatusCode != 200 || r.Header.Get(rest.LeaderHeader) != "" {
		t.Errorf("the dashboard is not its own: %d", r.StatusCode)
	}
}

// A follower checks origins against its own host name. On a GET, Sec-Fetch-Site also reaches the leader.
func TestFollowerGuards(t *testing.T) {
	follower, _, _ := members(t, "", "web.access-control-allow-origin=http://grafana.example.com", "web.get-cancel.enable=true")
	path := "/jobs/" + runningID.String()
	for name, c := range map[string]struct {
		header []string
		code   int
	}{
		"own page":    {[]string{"Origin", follower.http.URL}, 202},
		"other page":  {[]string{"Origin", "http://evil.example.com"}, 403},
		"cross site":  {[]string{"Sec-Fetch-Site", "cross-site"}, 403},
		"other name":  {[]string{"Host", "evil.example.com"}, 403},
		"same origin": {[]string{"Sec-Fetch-Site", "same-origin"}, 202},
		"trusted one": {[]string{"Sec-Fetch-Site", "cross-site", "Origin", "http://grafana.example.com"}, 202},
	} {
		if r := follower.send("PATCH", path, "", c.header...); r.StatusCode != c.code {
			t.Errorf("%s: status %d, want %d: %s", name, r.StatusCode, c.code, r.body)
		}
	}
	follower.send("GET", path+"/yarn-cancel", "", "Sec-Fetch-Site", "cross-site").wantError(t, 403, "cross-origin")
}

// The leader's audit line for a forwarded request names the follower and the client.
func TestFollowerIsAudited(t *testing.T) {
	log, leads, follows := &syncBuffer{}, newElection(), newElection()
	leads.set(&Leader{Member: "jm2", Here: true})
	leader := newFixtureWith(t, func(c *Config) {
		c.Member, c.Leader, c.Log = "jm2", leads.await, slog.New(slog.NewTextHandler(log, nil))
	})
	follower := newFixtureWith(t, func(c *Config) { c.Member, c.Leader = "jm1", follows.await })
	follows.set(&Leader{Member: "jm2", URL: leader.http.URL})
	follower.send("PATCH", "/jobs/"+runningID.String(), "")
	line := ""
	leader.eventually(func() bool { line += log.take(); return strings.Contains(line, "audit=true") })
	if !strings.Contains(line, "passed-on-by=jm1 for=127.0.0.1 ") || !strings.Contains(line, "status=202") {
		t.Errorf("audited as %q", line)
	}
}

// A follower requires the token too, and forwards it to the leader.
func TestFollowerToken(t *testing.T) {
	follower, _, _ := members(t, "sesame", "rest.auth.type=token")
	follower.send("GET", "/overview", "").wantError(t, 401, "token")
	if _, err := follower.client.Overview(t.Context()); err != nil {
		t.Error(err)
	}
}

// A follower streams an upload of unknown length to the leader.
func TestFollowerForwardsUploads(t *testing.T) {
	follower, leader, _ := members(t, "")
	var form bytes.Buffer
	content := strings.Repeat("0123456789abcdef", 64<<10)
	form.WriteString("--b\r\nContent-Disposition: form-data; name=\"jarfile\"; filename=\"p.bin\"\r\nContent-Type: application/octet-stream\r\n\r\n" + content + "\r\n--b--\r\n")
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, follower.http.URL+"/jars/upload", io.NopCloser(&form))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "multipart/form-data; boundary=b") // and no length
	resp, err := follower.http.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	direct := leader.send("POST", "/jars/upload", "--b\r\nContent-Disposition: form-data; name=\"jarfile\"; filename=\"p.bin\"\r\n\r\n"+content+"\r\n--b--\r\n",
		"Content-Type", "multipart/form-data; boundary=b")
	if resp.StatusCode != direct.StatusCode {
		t.Errorf("status %d (%s), at the leader %d (%s)", resp.StatusCode, b, direct.StatusCode, direct.body)
	}
}

// Without a leader, a request waits and is served by the next one. After the timeout it gets 503 with the reason.
func TestFollowerWaitsForALeader(t *testing.T) {
	follower, leader, e := members(t, "")
	e.set(nil)
	answers := make(chan reply, 1)
	go func() { answers <- follower.send("GET", "/overview", "") }()
	select {
	case r := <-answers:
		t.Fatalf("answered without a leader: %d %s", r.StatusCode, r.body)
	case <-time.After(20 * time.Millisecond):
	}
	e.set(&Leader{Member: "jm2", URL: leader.http.URL})
	if r := <-answers; r.StatusCode != 200 {
		t.Errorf("status %d: %s", r.StatusCode, r.body)
	}

	nobody := newElection()
	alone := newFixtureWith(t, func(c *Config) { c.Member, c.Leader = "jm1", nobody.await }, "rest.await-leader-timeout=10 ms")
	r := alone.send("GET", "/overview", "")
	r.wantError(t, 503, "jm2 and jm3 do not answer")
	if r.Header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
}

// If the leader is unreachable, all requests go to the next leader, because they were never sent. If the leader hangs,
// a GET is retried at the next one, but a request that changes state gets 503, because it may have arrived.
func TestFollowerLosesItsLeader(t *testing.T) {
	const gone = "http://127.0.0.1:1" // no server listens on this port
	follower, leader, e := members(t, "")
	e.set(&Leader{Member: "jm3", URL: gone})
	answers := make(chan reply, 2)
	go func() { answers <- follower.send("PATCH", "/jobs/"+runningID.String(), "") }()
	go func() {
		answers <- follower.send("POST", "/jobs/"+runningID.String()+"/savepoints", `{"target-directory":"/tmp/x"}`, "Content-Type", "application/json")
	}()
	select {
	case r := <-answers:
		t.Fatalf("answered without a leader: %d %s", r.StatusCode, r.body)
	case <-time.After(2 * forwardPause):
	}
	e.set(&Leader{Member: "jm2", URL: leader.http.URL})
	for range 2 {
		if r := <-answers; r.StatusCode != 202 || r.Header.Get(rest.LeaderHeader) != "jm2" {
			t.Errorf("status %d from %s: %s", r.StatusCode, r.Header.Get(rest.LeaderHeader), r.body)
		}
	}
	impatient := newElection()
	impatient.set(&Leader{Member: "jm3", URL: gone})
	alone := newFixtureWith(t, func(c *Config) { c.Member, c.Leader = "jm1", impatient.await }, "rest.await-leader-timeout=10 ms")
	alone.send("PATCH", "/jobs/"+runningID.String(), "").wantError(t, 503, "jm3")

	hanging := make(chan struct{}, 1)
	frozen := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice the disconnect
		hanging <- struct{}{}
		<-r.Context().Done()
	}))
	defer frozen.Close()
	e.set(&Leader{Member: "jm3", URL: frozen.URL})
	go func() { answers <- follower.send("GET", "/overview", "{}") }() // Flink's clients send a body with GET
	<-hanging
	e.set(&Leader{Member: "jm2", URL: leader.http.URL})
	if r := <-answers; r.StatusCode != 200 || r.Header.Get(rest.LeaderHeader) != "jm2" {
		t.Errorf("status %d from %s: %s", r.StatusCode, r.Header.Get(rest.LeaderHeader), r.body)
	}
	e.set(&Leader{Member: "jm3", URL: frozen.URL})
	go func() { answers <- follower.send("PATCH", "/jobs/"+runningID.String(), "") }()
	<-hanging
	e.set(&Leader{Member: "jm2", URL: leader.http.URL})
	(<-answers).wantError(t, 503, "jm3")
}

// A request is forwarded only once, so it cannot loop between JobManagers that disagree about the leader.
func TestForwardedOnce(t *testing.T) {
	follower, leader, e := members(t, "", "rest.await-leader-timeout=50 ms")
	_ = leader
	e.set(&Leader{Member: "jm1", URL: follower.http.URL})
	follower.send("PATCH", "/jobs/"+runningID.String(), "").wantError(t, 503, "try again")
}

// A request with ?member= is served by that JobManager, regardless of which one receives it and which one leads.
func TestNamedMember(t *testing.T) {
	known, follows, leads := &oneMember{Memory: registry.NewMemory()}, newElection(), newElection()
	one := newFixtureWith(t, func(c *Config) { c.Member, c.Leader, c.Registry = "jm1", follows.await, known })
	two := newFixtureWith(t, func(c *Config) { c.Member, c.Leader, c.Registry = "jm2", leads.await, known })
	follows.set(&Leader{Member: "jm2", URL: two.http.URL})
	leads.set(&Leader{Member: "jm2", Here: true})
	known.Lead(&pb.RegistryLead{Member: "jm2", RestAddress: two.http.URL})
	one.cluster.err = core.E("request cluster overview", core.Unavailable, "jm1", errors.New("this JobManager does not lead"))
	cmd := registry.NewCommand(0)
	for id, url := range map[string]string{"jm1": one.http.URL, "jm2": two.http.URL, "jm3": "http://127.0.0.1:1", "jm4": one.http.URL} {
		cmd.Operations = append(cmd.Operations, registry.Put(registry.MemberKey(id), &pb.RegistryMember{Id: id, RestAddress: url}))
	}
	if _, err := known.Commit(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
	for f, text := range map[*fixture]string{one: "written by jm1", two: "written by jm2"} {
		if err := os.WriteFile(filepath.Join(f.logDir, "jobmanager.log"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range []*fixture{one, two} {
		for path, want := range map[string]string{
			"/jobmanager/log":                                        "written by jm2",
			"/jobmanager/log?member=jm1":                             "written by jm1",
			"/v1/jobmanager/logs/jobmanager.log?offset=8&member=jm1": "by jm1",
			"/jobmanager/log?member=jm2":                             "written by jm2",
			"/jobmanager/metrics?member=jm1":                         "[]",
		} {
			if r := f.send("GET", path, ""); r.StatusCode != 200 || r.body != want {
				t.Errorf("%s: %d %s, want %s", path, r.StatusCode, r.body, want)
			}
		}
		f.send("GET", "/jobmanager/log?member=jm9", "").wantError(t, 404, "no JobManager jm9, or it has never started")
		f.send("GET", "/jobmanager/log?member=jm3", "").wantError(t, 503, "jm3 at http://127.0.0.1:1")
	}
	two.send("GET", "/jobmanager/log?member=jm4", "").wantError(t, 503, "jm2 forwarded this request for jm4 to jm1")
}

// A request for a member that hangs times out, but a response that has begun may take longer.
func TestNamedMemberHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/jobmanager/config" {
				<-r.Context().Done()
				return
			}
			_ = http.NewResponseController(w).Flush()
			<-time.After(2 * memberWait)
			_, _ = io.WriteString(w, "the log")
		})}
		l := &pipes{make(chan net.Conn), make(chan struct{})}
		go func() { _ = other.Serve(l) }() // ends with the server
		defer other.Close()
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			l.accepted <- theirs
			return ours, nil
		}}
		defer transport.CloseIdleConnections()
		f := &forwarder{self: "jm1", transport: transport, errors: slog.New(slog.DiscardHandler),
			address: func(context.Context, string) (string, error) { return "http://b:2", nil }}
		for path, want := range map[string]string{"/jobmanager/config": "jm2 at http://b:2 did not answer: not within 20s", "/jobmanager/log": "the log"} {
			w := httptest.NewRecorder()
			f.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+"?member=jm2", nil))
			if got := w.Body.String(); !strings.Contains(got, want) {
				t.Errorf("%s: %d %s, want %s", path, w.Code, got, want)
			}
		}
	})
}

// A single JobManager rejects requests for another member, which may come from an old bookmark.
func TestSingleJobManagerRejectsOtherMembers(t *testing.T) {
	known := &oneMember{Memory: registry.NewMemory()}
	known.Lead(&pb.RegistryLead{Member: "jm1"})
	f := newFixtureWith(t, func(c *Config) { c.Registry = known })
	if r := f.send("GET", "/jobmanager/config?member=jm1", ""); r.StatusCode != 200 {
		t.Errorf("jm1: %d %s", r.StatusCode, r.body)
	}
	f.send("GET", "/jobmanager/config?member=jm2", "").wantError(t, 404, "no JobManager jm2")
}
