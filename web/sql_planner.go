package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/leader/planner"
	"github.com/flink-go/flink-go/internal/leader/sqlgateway"
	"github.com/flink-go/flink-go/internal/leader/sqlpool"
	"github.com/flink-go/flink-go/internal/leader/tablejobs"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// sqlSideFile is the file in which the planner process gets its sqljob.Spec.
const sqlSideFile = "job.json"

// sqlService plans and submits SQL by running the flink-go binary, in the same sandbox as an uploaded program.
type sqlService struct {
	*Server
	gateway *sqlgateway.Gateway
	client  *rest.Client // calls this server in process
	catalog *tablejobs.Service
	pool    *sqlpool.Pool
	tables  *tablereader.Client

	older        atomic.Bool  // the binary is of an earlier release
	postgresPort atomic.Int64 // that clients are told, or 0

	mu     sync.Mutex
	binary *os.File // stays open, so that a job runs the binary that planned it even if the file is replaced
	key    core.BlobKey
}

func newSQLService(s *Server, routes http.Handler) (*sqlService, error) {
	client, err := rest.New("http://jobmanager", rest.Options{HTTP: &http.Client{Transport: ownRoutes{routes}}})
	if err != nil {
		return nil, err
	}
	c, sql := s.cfg.Conf, &sqlService{Server: s, client: client}
	settings := c.Settings()
	maps.DeleteFunc(settings, func(key, _ string) bool { return !conf.IsPlannerKey(key) })
	for _, warning := range conf.SQLWarnings(settings) {
		s.log.Warn(warning)
	}
	sql.startPool()
	sql.gateway = sqlgateway.New(sqlgateway.Config{
		Ask: sql.answer, Submit: sql.submitJob, Client: client, Log: s.log, Settings: settings,
		Run: sql.run, Tables: sql.tables, ReadSnapshot: sql.readSnapshot,
		Catalog: func(ctx context.Context) (*catalog.Catalog, error) {
			if !sql.hasOwnTopics() || conf.SQLGatewayQueryTimeout.Get(c) == 0 {
				return nil, nil
			}
			return sql.catalog.Read(ctx)
		},
		RunErrand: func(ctx context.Context, spec *sqljob.Spec) (string, error) {
			return sql.catalog.RunErrand(ctx, spec)
		},
		MaxSessions: conf.SQLGatewaySessionMaxNum.Get(c), IdleTimeout: conf.SQLGatewaySessionIdleTimeout.Get(c),
		HeartbeatInterval: conf.ClientHeartbeatInterval.Get(c), HeartbeatTimeout: conf.ClientHeartbeatTimeout.Get(c),
	})
	sql.catalog = tablejobs.New(tablejobs.Config{
		Registry: s.cfg.Registry, Dispatcher: s.cfg.Dispatcher, Client: client, Conf: c, Log: s.log, Plan: sql.jobGraph,
		LatestCheckpoint: s.cfg.LatestCheckpoint, RemoveCheckpoints: s.cfg.RemoveCheckpoints,
		Published: s.monitor.Published, Input: s.monitor.Input,
	})
	sql.tables.Diagnose = sql.catalog.Diagnose
	return sql, nil
}

func (s *sqlService) startPool() {
	c := s.cfg.Conf
	s.tables = tablereader.New(tablereader.InRegistry(s.cfg.Registry, conf.NettyConnectorTopicStorage.Get(c)))
	cfg := sqlpool.Config{Start: s.startForPool, Timeout: conf.SQLGatewayQueryTimeout.Get(c)}
	cfg.Memory, cfg.TotalMemory = sqlpool.Limits(c)
	if s.hasOwnTopics() {
		cfg.Tables = s.tables
	}
	s.pool = sqlpool.New(cfg)
}

// hasOwnTopics reports whether the JobManager can read tables. Only jobs can read those of a shared registry.
func (s *sqlService) hasOwnTopics() bool {
	return s.cfg.Registry != nil && conf.NettyConnectorRegistryAddress.Get(s.cfg.Conf) == ""
}

func (s *sqlService) close() {
	s.gateway.Close()
	s.pool.Close()
	s.tables.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.binary != nil {
		_ = s.binary.Close() // it was only read
	}
}

// open implements planner.Binary.
func (s *sqlService) open(context.Context) (f *os.File, done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.binary == nil {
		path, err := planner.SQLBinary(s.cfg.Conf)
		if err == nil {
			s.binary, err = os.Open(path)
		}
		if err != nil {
			return nil, nil, status(http.StatusConflict,
				"SQL needs the binary flink-go beside the JobManager's, or at %s: %v", conf.SQLGatewayBinary.Key, err)
		}
	}
	return s.binary, func() {}, nil
}

// store sets the Blob of p, and puts the open binary into the blob store, which deletes it when no job uses it.
func (s *sqlService) store(ctx context.Context, p *graph.Program) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	info, err := s.binary.Stat()
	if err != nil {
		return err
	}
	binary := func() io.Reader { return io.NewSectionReader(s.binary, 0, info.Size()) }
	p.Blob = s.key
	models, err := shipped.Attach(p, binary())
	if err != nil || !p.Blob.IsZero() && s.cfg.Blobs.Has(p.Blob) {
		return err
	}
	whole, size := io.MultiReader(binary(), bytes.NewReader(models)), info.Size()+int64(len(models))
	if err := checkRoom(s.cfg.Blobs, size); err != nil {
		return err
	}
	p.Blob, _, err = s.cfg.Blobs.Put(ctx, whole, size)
	if models == nil {
		s.key = p.Blob
	}
	return err
}

func (s *sqlService) answer(ctx context.Context, q sqljob.Question) (*sqljob.Answer, error) {
	a, _, err := s.run(ctx, q, nil)
	return a, err
}

// run is sqlpool.Pool.Answer, with the catalog and the topics. It lists the latter only for a script that uses some.
func (s *sqlService) run(
	ctx context.Context, q sqljob.Question, snapshot *tablereader.Snapshot,
) (a *sqljob.Answer, rows *sqlpool.Result, err error) {
	if q.Catalog, err = s.catalog.Read(ctx); err != nil {
		return nil, nil, err
	}
	q.TableRows = s.tableRows(&q)
	for key := range q.Script.Facts {
		q.HasTopics = q.HasTopics || strings.HasPrefix(key, sqljob.TopicFact(""))
	}
	if q.HasTopics {
		q.Script.Facts = s.withTopics(ctx, &q)
	}
	switch a, rows, err = s.ask(ctx, q, snapshot); {
	case err != nil || rows != nil:
	case a.NeedsTopics:
		q.HasTopics = true
		return s.run(ctx, q, snapshot)
	case a.MissingTopic != "" && !q.Check: // the topic's publisher may still be starting
		if schema, _ := sqlcluster.TopicSchema(ctx, s.client, a.MissingTopic); schema != "" {
			q.Script.Facts = s.withTopics(ctx, &q)
			q.Script.Facts[sqljob.TopicFact(a.MissingTopic)] = schema
			return s.run(ctx, q, snapshot)
		}
	}
	return a, rows, err
}

// jobGraph plans a job with the settings, environment and directory of p.
func (s *sqlService) jobGraph(ctx context.Context, spec *sqljob.Spec, p graph.Program) (*graph.JobGraph, error) {
	if err := s.checkSharedRegistry(p.Settings); err != nil {
		return nil, err
	}
	spec.Access = []fileaccess.Policy{s.sqlAccess}
	content, err := spec.Encode()
	if err != nil {
		return nil, status(http.StatusRequestEntityTooLarge, "%v", err)
	}
	if path := p.Settings[conf.ExecutionStateRecoveryPath.Key]; path != "" { // the planner process reads this path
		if err := s.checkLocation(conf.ExecutionStateRecoveryPath.Key, path); err != nil {
			return nil, err
		}
	}
	p.Name, p.Args, p.Captures = sqljob.ProgramName, []string{sqljob.Verb, sqlSideFile}, nil
	p.Files = map[string][]byte{sqlSideFile: content}
	g, err := s.planner.Plan(ctx, s.open, p)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	maps.Copy(settings, p.Settings)
	maps.DeleteFunc(settings, isRestoreSetting)
	copyInherited(settings, g)
	maps.Copy(p.Files, g.Program.Files) // Planning has added the models.
	g.Program = p
	g.Program.Settings = settings
	if err := s.store(ctx, &g.Program); err != nil {
		return nil, err
	}
	return g, s.checkGraph(g)
}

// checkSharedRegistry keeps a script from having the cluster's token or certificate sent to a server of its choice.
func (s *sqlService) checkSharedRegistry(settings map[string]string) error {
	c, key := s.cfg.Conf, conf.NettyConnectorRegistryAddress.Key
	hasCredentials := conf.NettyConnectorRegistryTokenFile.Get(c)+conf.NettyConnectorRegistryKeystore.Get(c) != ""
	if address := settings[key]; hasCredentials && address != "" && address != c.Settings()[key] {
		return invalid("A script cannot set %s, because the cluster would send its credentials there.", key)
	}
	return nil
}

func (s *sqlService) readSnapshot(ctx context.Context, snapshot string) (*pb.CheckpointMetadata, error) {
	if err := s.checkLocation(conf.ExecutionStateRecoveryPath.Key, snapshot); err != nil {
		return nil, err
	}
	if s.cfg.ReadCheckpoint == nil {
		return nil, errors.New("this server cannot read snapshots")
	}
	return s.cfg.ReadCheckpoint(ctx, snapshot)
}

func (s *sqlService) submitJob(
	ctx context.Context, id core.JobID, a *sqljob.Answer, timeout time.Duration,
) (warnings []string, err error) {
	g, err := s.jobGraph(ctx, a.Job, graph.Program{Settings: a.JobSettings})
	if err == nil {
		g, err = s.plannedForRestore(ctx, g)
	}
	if err != nil {
		return nil, err
	}
	g.ID, g.ClientTimeout = id, timeout
	encoded, err := json.Marshal(g)
	if err == nil {
		_, err = s.cfg.Dispatcher.SubmitJob(ctx, &pb.SubmitJobRequest{JobGraph: encoded})
	}
	if err == nil {
		s.log.Info("job submitted by the SQL gateway", "job", id, "name", show(g.Name))
	}
	return g.Warnings, err
}

// ownRoutes lets the SQL gateway call this server's routes in process, as a client with the role submit.
type ownRoutes struct{ routes http.Handler }

// RoundTrip implements http.RoundTripper.
func (o ownRoutes) RoundTrip(r *http.Request) (*http.Response, error) {
	r = withClient(r.Clone(r.Context()), Token{Role: Submitter})
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	o.routes.ServeHTTP(w, r)
	if err := errors.Join(r.Body.Close(), r.Context().Err()); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer), Request: r}, nil
}

type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *bufferedResponse) Header() http.Header { return w.header }

func (w *bufferedResponse) WriteHeader(status int) { w.status = status }
