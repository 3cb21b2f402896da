// Package sqlgateway has the sessions and operations of Flink's SQL gateway. It does not link the SQL engine: a session
// is the text of its definitions, and a child process plans each statement after them.
//
// Sessions live in the memory of the leader. Any goroutine may use a Gateway until it is closed.
package sqlgateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/leader/sqlpool"
)

// Limits. A query buffers only the page that its client may ask for again; its other rows wait where it runs.
const (
	maxText       = 400 << 10 // of the definitions, settings and statement of a session together
	maxActive     = 16        // operations of a session that plan, run, or have a query
	maxOperations = 100       // of a session; the oldest one that has ended makes room
	maxBuffered   = 64 << 20  // of all results
)

// Config is what a Gateway needs.
type Config struct {
	// RunErrand returns the result of a sqljob.Errand.
	RunErrand func(context.Context, *sqljob.Spec) (string, error)
	// Ask has a script planned.
	Ask func(context.Context, sqljob.Question) (*sqljob.Answer, error)
	// Run, if not nil, is Ask for a statement that is executed. It also begins a query that needs no job.
	Run    func(context.Context, sqljob.Question, *tablereader.Snapshot) (*sqljob.Answer, *sqlpool.Result, error)
	Tables *tablereader.Client // that Run reads, or nil
	// Catalog, if not nil, returns the same value until the catalog changes. That is nil if Tables cannot be read.
	Catalog func(context.Context) (*catalog.Catalog, error)
	// Submit starts the job of an answer, and returns its warnings. With a clientTimeout, the job needs heartbeats.
	Submit func(ctx context.Context, id core.JobID, a *sqljob.Answer, clientTimeout time.Duration) ([]string, error)
	// ReadSnapshot returns the metadata of a snapshot that a statement names.
	ReadSnapshot sqljob.ReadSnapshot

	Client *rest.Client // of this cluster
	Log    *slog.Logger

	Settings                            map[string]string // with which each session begins
	MaxSessions                         int
	IdleTimeout                         time.Duration // 0: none
	HeartbeatInterval, HeartbeatTimeout time.Duration
}

// Gateway has the open sessions.
type Gateway struct {
	cfg     Config
	ctx     context.Context // ends at Close
	stop    context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex // also for the fields of sessions and operations that change
	sessions map[string]*Session
}

// New returns a Gateway, which must be closed.
func New(cfg Config) *Gateway {
	g := &Gateway{cfg: cfg, sessions: map[string]*Session{}}
	g.ctx, g.stop = context.WithCancel(context.Background())
	return g
}

// Close drops all sessions. The jobs of their queries end when they miss their heartbeats.
func (g *Gateway) Close() {
	g.mu.Lock()
	g.stop()
	for _, s := range g.sessions {
		s.close()
	}
	g.mu.Unlock()
	g.running.Wait()
}

func refuse(kind core.Kind, format string, args ...any) error {
	return core.E("SQL gateway", kind, "", fmt.Errorf(format, args...))
}

// Session is a sequence of statements, each of which sees the definitions of those before it.
type Session struct {
	Handle string

	g        *Gateway
	owner    string
	settings map[string]string // before the definitions
	expiry   *time.Timer

	script     sqljob.Script      // without text
	current    map[string]string  // the settings after it
	openSet    string             // see sqljob.Answer
	vocabulary *sqljob.Vocabulary // nil until a client asks for it
	readOnly   bool
	snapshot   *tablereader.Snapshot // of a transaction, or nil
	operations []*Operation          // the oldest first
	planned    <-chan struct{}       // closed when the next statement may begin

	// These belong to the statement whose turn it is.
	unreported []string   // warnings about the session's settings, for the first statement
	warnings   []string   // of the latest statement
	warningJob core.JobID // of that statement; zero if it has none
	starts     sqljob.Starts
}

func sizeOf(settings map[string]string) (n int) {
	for key, value := range settings {
		n += len(key) + len(value)
	}
	return n
}

// Open begins a session, which only its owner can find.
func (g *Gateway) Open(owner string, properties map[string]string) (*Session, error) {
	if sizeOf(properties) > maxText {
		return nil, refuse(core.TooLarge, "the properties of a session may have %d KiB", maxText>>10)
	}
	ready := make(chan struct{})
	close(ready)
	s := &Session{Handle: uuid.NewString(), g: g, owner: owner, settings: g.Settings(), planned: ready}
	s.starts = sqljob.Starts{}
	maps.Copy(s.settings, properties)
	checked := maps.Clone(s.settings)
	maps.DeleteFunc(checked, func(key, _ string) bool { return sqljob.IsClientKey(key) })
	s.current, s.unreported = s.settings, conf.SQLWarnings(checked)
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.ctx.Err() != nil:
		return nil, refuse(core.Unavailable, "the JobManager is stopping")
	case len(g.sessions) >= g.cfg.MaxSessions:
		return nil, refuse(core.NoResource, "%d sessions are open, which is sql-gateway.session.max-num: close one",
			len(g.sessions))
	}
	g.sessions[s.Handle] = s
	if g.cfg.IdleTimeout > 0 {
		s.expiry = time.AfterFunc(g.cfg.IdleTimeout, s.Close)
	}
	return s, nil
}

// Settings returns those with which a session begins.
func (g *Gateway) Settings() map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, g.cfg.Settings)
	return settings
}

// Session finds a session, and keeps it from expiring.
func (g *Gateway) Session(owner, handle string) (*Session, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.sessions[handle]
	if s == nil || s.owner != owner {
		return nil, refuse(core.NotFound, "Session '%.40s' does not exist: it was closed, has expired, or was opened "+
			"at an earlier leader", handle)
	}
	if s.expiry != nil {
		s.expiry.Reset(g.cfg.IdleTimeout)
	}
	return s, nil
}

// Close ends a session and its queries. Jobs that INSERT keep running.
func (s *Session) Close() {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	s.close()
}

func (s *Session) close() {
	delete(s.g.sessions, s.Handle)
	if s.expiry != nil {
		s.expiry.Stop()
	}
	for _, o := range s.operations {
		o.end(Closed, errors.New("the session was closed"))
	}
	s.operations = nil
	s.releaseSnapshot()
}

// Settings returns the current ones. They must not be changed.
func (s *Session) Settings() map[string]string {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	return s.current
}

// Complete returns the words that may replace the one before an offset in UTF-16 code units.
func (s *Session) Complete(ctx context.Context, text string, at int) ([]string, error) {
	s.g.mu.Lock()
	vocabulary, latest := s.vocabulary, s.planned
	q := sqljob.Question{Script: s.script, Settings: s.settings, Check: true, ReadOnly: s.readOnly}
	s.g.mu.Unlock()
	if vocabulary == nil {
		a, err := s.g.cfg.Ask(ctx, q)
		if err != nil {
			return nil, err
		}
		s.g.mu.Lock()
		if vocabulary = &a.Vocabulary; s.planned == latest && s.script.Definitions == q.Script.Definitions {
			s.vocabulary = vocabulary
		}
		s.g.mu.Unlock()
	}
	_, words := vocabulary.Complete(text[:sqljob.ByteOffset(text, at)])
	return append([]string{}, words...), nil
}

// Check returns the mistakes and the words of a script, outside any session.
func (g *Gateway) Check(ctx context.Context, text string, readOnly bool) (*sqljob.Answer, error) {
	if len(text) > maxText {
		return nil, errTooLong
	}
	script := sqljob.Script{Name: "script", Text: []byte(text)}
	return g.cfg.Ask(ctx, sqljob.Question{Script: script, Settings: g.cfg.Settings, Check: true, ReadOnly: readOnly})
}

var errTooLong = refuse(core.TooLarge, "a statement may have %d KiB, with the definitions and settings of its session",
	maxText>>10)
