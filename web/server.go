package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/submission"
	"github.com/flink-go/flink-go/internal/leader/autoscaler"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/internal/leader/planner"
	"github.com/flink-go/flink-go/internal/leader/rescaler"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
	"github.com/flink-go/flink-go/internal/transport/certs"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/explain"
)

// APIVersion is the version of Flink whose REST API this is: tools that talk to Flink choose their behavior by it.
const APIVersion = "2.2.1"

// Limits that protect the server from oversized requests and slow clients.
const (
	maxJSON        = submission.MaxBytes
	maxParts       = 32
	maxHeader      = 64 << 10
	maxConnections = 1024
	maxStreams     = 100 // concurrent HTTP/2 requests per connection
	maxUploads     = 8   // concurrent uploads
	headerTimeout  = 5 * time.Second
	idleTimeout    = 60 * time.Second
	uploadTimeout  = 30 * time.Second // how long an upload waits when maxUploads are in progress
	stallTimeout   = 30 * time.Second // a client that neither reads nor sends for this long is disconnected
	minBodyRate    = 1 << 10          // bytes per second for a request body, after stallTimeout
	closeTimeout   = 2 * time.Second
)

// Config is what a Server needs. Dispatcher, ResourceManager, Connect, Blobs, Conf, Log and Dir are required.
type Config struct {
	Dispatcher      rpc.DispatcherGateway
	ResourceManager ResourceManager
	// Connect reaches the TaskExecutor of a TaskManager that is registered.
	Connect func(tm *pb.TaskManagerInfo) TaskExecutor
	Blobs   Blobs
	Conf    *conf.Config
	Log     *slog.Logger

	// Dir is the server's own directory, for temporary files and, unless web.upload.dir says otherwise, for uploaded
	// programs.
	Dir string
	// LogDir holds the JobManager's logs, or is empty to serve none. LogFile and OutFile are file names in it.
	LogDir, LogFile, OutFile string
	// Check refuses a job graph that cannot run, before its program is stored; nil leaves that to the Dispatcher.
	Check func(*graph.JobGraph) error
	// ReadCheckpoint reads the metadata at a URL, for the state report of a SQL upgrade; nil: there is no report.
	ReadCheckpoint func(ctx context.Context, url string) (*pb.CheckpointMetadata, error)
	// LatestCheckpoint returns the URL of the newest one in a job's directory, or "". It must be set with Registry.
	LatestCheckpoint func(ctx context.Context, directory string) (string, error)
	// RemoveCheckpoints deletes those in the directory of a job that has ended. If nil, DROP leaves them.
	RemoveCheckpoints func(ctx context.Context, directory string) error
	// ArchivedLog returns the last lines of an ended job whose TaskManagers are gone; may be nil.
	ArchivedLog func(ctx context.Context, job core.JobID) ([]rest.LogLine, error)
	// ProbeStorage returns an error if the storage of a directory is down. If nil, diagnoses skip that check.
	ProbeStorage func(ctx context.Context, dir string) error
	// BackUpRegistry captures the registry, and returns the function that writes the backup. It may be nil.
	BackUpRegistry func(context.Context) (func(io.Writer) error, error)
	// SpreadPrograms returns when a majority of the JobManagers has the binary of each job. It may be nil.
	SpreadPrograms func(context.Context) error
	// Leader waits until a leader is elected. If ctx ends first, its error says why there is none. Requests are
	// forwarded to the leader. If nil, this JobManager is always the leader.
	Leader func(ctx context.Context) (Leader, error)
	// Uploads replicates uploaded programs among JobManagers. If it is nil or web.upload.dir is set, they are files.
	Uploads Uploads
	// Member is the id of this JobManager where there are several.
	Member string
	// Registry is the Raft-replicated metadata, which every JobManager serves under /registry. It may be nil.
	Registry Registry
	// Embedded has the views and inputs of an embedded job. It is for package cluster, and others leave it nil.
	Embedded *servicewire.Local
	// Metrics returns the metrics of this process. MetricsOf fetches those of a TaskManager and of its tasks of one
	// job. Both may be nil.
	Metrics   func() *pb.MetricDump
	MetricsOf func(context.Context, *pb.TaskManagerInfo, core.JobID) (*pb.MetricDump, error)
	// Certificates is for HTTPS; nil: the server speaks plain HTTP. ClientTLS is for requests to other JobManagers.
	// If it is nil, they follow the files of Certificates.
	Certificates *certs.Store
	ClientTLS    *tls.Config
	// Tokens are the accepted credentials if rest.auth.type is token.
	Tokens []Token
	// GetTokens, if not nil, replaces Tokens. It is called for each request, so the tokens may change.
	GetTokens func() []Token
	// Application reports whether the job matches the configuration; nil: this is no application cluster.
	Application func() rest.Application
	// Version is flink-go's version, for display.
	Version string
	// Now is the clock, nil for the system's.
	Now func() time.Time
}

// Server is the REST server.
type Server struct {
	cfg    Config
	log    *slog.Logger
	now    func() time.Time
	tmp    string
	jars   jars
	access *access

	planner   *planner.Planner
	sqlAccess fileaccess.Policy
	rescaler  *rescaler.Rescaler
	monitor   *monitor.Monitor
	// autoscaler is nil without a registry, which it needs to store its decisions.
	autoscaler *autoscaler.Autoscaler
	sql        *sqlService

	profiles *profiles
	watching sync.WaitGroup // the goroutines of the monitor, the autoscaler and materialized tables
	uploads  chan struct{}  // semaphore for concurrent uploads
	handler  http.Handler
	started  time.Time

	forwarding *http.Transport // to other JobManagers; nil: there are none

	mu     sync.Mutex
	http   []*http.Server
	closed bool

	ctx  context.Context // canceled by Close, to end requests that wait for a job
	stop context.CancelFunc
}

// New makes a server; it opens no listener.
func New(cfg Config) (*Server, error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	s := &Server{
		cfg: cfg, log: cfg.Log, now: cfg.Now, started: cfg.Now(),
		uploads: make(chan struct{}, maxUploads),
	}
	s.monitor = s.newMonitor()
	s.profiles = &profiles{every: conf.RestFlameGraphRefresh.Get(cfg.Conf), now: s.now, cache: map[profileKey]*cachedProfile{}}
	var err error
	if s.tmp, err = uploadDir(cfg); err != nil {
		return nil, core.E("start REST server", core.Internal, cfg.Dir, err)
	}
	dir := conf.WebUploadDir.Get(cfg.Conf)
	if dir == "" && cfg.Uploads != nil {
		s.jars = sharedJars{s}
	} else if s.jars, err = openJars(cmp.Or(dir, filepath.Join(cfg.Dir, "jars")), maxJars); err != nil {
		return nil, core.E("start REST server", core.Internal, dir, err)
	}
	s.access = &access{now: s.now, links: map[string]link{}}
	if conf.RestAuthType.Get(cfg.Conf) == "token" {
		s.access.tokens = cfg.GetTokens
		if cfg.GetTokens == nil {
			s.access.tokens = func() []Token { return cfg.Tokens }
		}
		if len(s.access.tokens()) == 0 {
			return nil, core.E("start REST server", core.Invalid, "", fmt.Errorf("%s is token, but there is none", conf.RestAuthType.Key))
		}
	}
	s.sqlAccess = cfg.Conf.SQLAccess()
	s.planner = planner.New(planner.Config{Log: s.log, Dir: s.tmp, Access: s.sqlAccess, OpenBlob: s.openProgram})
	s.rescaler = &rescaler.Rescaler{Dispatcher: cfg.Dispatcher, Planner: s.planner, Check: s.checkGraph, Log: s.log}
	if cfg.Registry != nil {
		s.autoscaler = autoscaler.New(autoscaler.Config{
			Dispatcher: cfg.Dispatcher, Registry: cfg.Registry, Rescaler: s.rescaler, Conf: cfg.Conf, Log: s.log,
		})
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	routes := newRouter(s.routes())
	if s.sql, err = newSQLService(s, routes); err != nil {
		return nil, err
	}
	s.handler = s.audited(s.guard(s.forward(routes)))
	return s, nil
}

func (s *Server) newMonitor() *monitor.Monitor {
	return monitor.New(monitor.Config{
		Dispatcher: s.cfg.Dispatcher, TaskManagers: s.registered, MetricsOf: s.cfg.MetricsOf, Registry: s.cfg.Registry,
		Conf: s.cfg.Conf, Probe: s.cfg.ProbeStorage, Now: func() time.Time { return s.now() },
		Observed: func(job *graph.JobGraph, facts *explain.Facts) bool {
			return s.autoscaler != nil && s.autoscaler.Observe(job, facts)
		},
		InputChanged: func(job core.JobID) {
			if s.sql != nil {
				s.sql.catalog.LookAt(job)
			}
		},
	})
}

// uploadDir creates the directory for uploads in progress.
func uploadDir(cfg Config) (string, error) {
	if shared := conf.WebTmpDir.Get(cfg.Conf); shared != "" {
		return os.MkdirTemp(shared, "flink-go-upload-") // other processes may share the parent
	}
	// Files left by an earlier process are incomplete uploads.
	dir := filepath.Join(cfg.Dir, "upload")
	return dir, errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700))
}

// Handler returns the server's HTTP handler, without the connection limits that Serve adds.
func (s *Server) Handler() http.Handler { return s.handler }

// Serve serves requests on l until Close, and then returns nil. It closes l.
func (s *Server) Serve(l net.Listener) error {
	srv := &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       min(idleTimeout, conf.RestIdlenessTimeout.Get(s.cfg.Conf)),
		// This limits the whole request. Bodies and responses also have deadlines that follow their progress.
		WriteTimeout:   conf.WebTimeout.Get(s.cfg.Conf),
		MaxHeaderBytes: maxHeader,
		ErrorLog:       slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		ConnState:      newConnLimiter(maxConnections).changed,
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return errors.Join(l.Close(), core.E("serve REST", core.Canceled, "", nil))
	}
	if s.http = append(s.http, srv); len(s.http) == 1 {
		s.watching.Go(func() { s.monitor.Run(s.ctx) })
		if s.autoscaler != nil {
			s.watching.Go(func() { s.autoscaler.Run(s.ctx) })
		}
		if s.cfg.Registry != nil {
			s.watching.Go(func() { s.maintainTables(s.ctx) })
		}
	}
	s.mu.Unlock()
	s.log.Info("REST server listens", "address", l.Addr().String())
	serve := srv.Serve
	if s.cfg.Certificates != nil {
		srv.TLSConfig = s.cfg.Certificates.Web()
		serve = func(l net.Listener) error { return srv.ServeTLS(l, "", "") }
	}
	if err := serve(l); !errors.Is(err, http.ErrServerClosed) {
		return core.E("serve REST", core.Internal, l.Addr().String(), err)
	}
	return nil
}

// Close stops the server. It gives requests closeTimeout to complete, cancels those that wait for a job, and kills
// child processes. It returns when all of them have ended.
func (s *Server) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	servers := s.http
	s.mu.Unlock()
	s.stop()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	var errs []error
	for _, srv := range servers {
		if err := srv.Shutdown(ctx); err != nil {
			errs = append(errs, srv.Close())
		}
	}
	if s.forwarding != nil {
		s.forwarding.CloseIdleConnections()
	}
	s.sql.close()
	s.planner.Close()
	s.watching.Wait()
	errs = append(errs, s.jars.close(), os.RemoveAll(s.tmp))
	return errors.Join(errs...)
}
