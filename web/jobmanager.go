package web

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/metrics"
)

func (s *Server) overview(ctx context.Context, _ *query) (any, error) {
	o, err := s.cfg.Dispatcher.RequestClusterOverview(ctx, &pb.RequestClusterOverviewRequest{})
	if err != nil {
		return nil, err
	}
	return rest.Overview{
		TaskManagers: int(o.GetTaskManagers()), SlotsTotal: int(o.GetSlotsTotal()), SlotsAvailable: int(o.GetSlotsFree()),
		JobsRunning: int(o.GetJobsRunning()), JobsFinished: int(o.GetJobsFinished()),
		JobsCancelled: int(o.GetJobsCancelled()), JobsFailed: int(o.GetJobsFailed()),
		FlinkVersion: APIVersion, FlinkCommit: s.version(),
	}, nil
}

// version returns flink-go's version, for the fields in which Flink reports its commit.
func (s *Server) version() string { return "flink-go " + cmp.Or(s.cfg.Version, "dev") }

func (s *Server) config(context.Context, *query) (any, error) {
	zone, offset := s.now().Zone()
	return rest.Configuration{
		RefreshInterval: conf.WebRefreshInterval.Get(s.cfg.Conf).Milliseconds(),
		TimezoneName:    zone, TimezoneOffset: int64(offset) * 1000,
		FlinkVersion: APIVersion, FlinkRevision: s.version() + " @ " + runtime.Version(),
		Features: rest.Features{
			WebSubmit: conf.WebSubmitEnable.Get(s.cfg.Conf), WebCancel: conf.WebCancelEnable.Get(s.cfg.Conf),
			Application: s.cfg.Application != nil,
		},
	}, nil
}

func (s *Server) shutDown(ctx context.Context, q *query) (any, error) {
	if _, err := s.cfg.Dispatcher.ShutDownCluster(ctx, &pb.ShutDownClusterRequest{}); err != nil {
		return nil, err
	}
	s.log.Info("cluster shut down by REST", "from", show(q.req.RemoteAddr))
	return struct{}{}, nil
}

func (s *Server) dataSets(context.Context, *query) (any, error) {
	return map[string]any{"dataSets": []string{}}, nil
}

func (s *Server) jobManagerConfig(context.Context, *query) (any, error) {
	out := []rest.ConfigEntry{}
	for _, v := range s.cfg.Conf.Show() {
		if v.Text != "" {
			out = append(out, rest.ConfigEntry{Key: v.Key, Value: v.Text})
		}
	}
	return out, nil
}

func (s *Server) jobManagerConfigOfJob(ctx context.Context, q *query) (any, error) {
	if err := s.exists(ctx, q); err != nil {
		return nil, err
	}
	return s.jobManagerConfig(ctx, q)
}

func (s *Server) environment(context.Context, *query) (any, error) {
	return rest.Environment{
		JVM:       rest.JVM{Version: s.version() + ", " + runtime.Version(), Arch: runtime.GOOS + "/" + runtime.GOARCH, Options: []string{}},
		ClassPath: []string{},
	}, nil
}

func (s *Server) environmentOfJob(ctx context.Context, q *query) (any, error) {
	if err := s.exists(ctx, q); err != nil {
		return nil, err
	}
	return s.environment(ctx, q)
}

func (s *Server) jobManagerLogURL(ctx context.Context, q *query) (any, error) {
	return s.logURL(ctx, q, "/jobmanager/log")
}

func (s *Server) taskManagerLogURL(ctx context.Context, q *query) (any, error) {
	return s.logURL(ctx, q, "/taskmanagers/"+q.params["taskmanagerid"]+"/log")
}

// logURL responds with the URL of a job's log, using the host name by which the client reached this server.
func (s *Server) logURL(ctx context.Context, q *query, path string) (any, error) {
	if err := s.exists(ctx, q); err != nil {
		return nil, err
	}
	return rest.LogURL{URL: q.url(path)}, nil
}

// url returns the absolute URL by which the requesting client can reach a path.
func (q *query) url(path string) string {
	at := url.URL{Scheme: "http", Host: q.req.Host, Path: path}
	if q.req.TLS != nil {
		at.Scheme = "https"
	}
	if h := q.req.Header; h.Get(forwardedHeader) != "" { // the client is connected to another JobManager
		at.Scheme, at.Host = cmp.Or(h.Get("X-Forwarded-Proto"), at.Scheme), cmp.Or(h.Get("X-Forwarded-Host"), at.Host)
	}
	return at.String()
}

// process returns the metrics of this JobManager process.
func (s *Server) process() []*pb.MetricGroup {
	if s.cfg.Metrics == nil {
		return nil
	}
	return slices.DeleteFunc(s.cfg.Metrics().GetGroups(), func(g *pb.MetricGroup) bool { return g.GetScope() != metrics.ScopeJobManager })
}

func (s *Server) jobManagerLogs(_ context.Context, q *query) (any, error) {
	out := rest.Logs{Logs: []rest.LogFile{}}
	if s.cfg.LogDir == "" {
		return out, nil
	}
	entries, err := os.ReadDir(s.cfg.LogDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		// Symbolic links are not listed, because they could point outside the log directory.
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			out.Logs = append(out.Logs, rest.LogFile{Name: e.Name(), Size: info.Size(), MTime: info.ModTime().UnixMilli()})
		}
	}
	return q.wantedLogs(out, s.cfg.LogFile)
}

// wantedLogs returns all logs or, with ?only=own, just the daemon's own, whose end a client can then ask for.
func (q *query) wantedLogs(all rest.Logs, own string) (any, error) {
	switch only := q.values.Get("only"); only {
	case "":
	case "own":
		all.Logs = slices.DeleteFunc(all.Logs, func(f rest.LogFile) bool { return f.Name != own })
	default:
		return nil, invalid("Cannot resolve query parameter (only) from value %q: expected own", show(only))
	}
	return all, nil
}

func (s *Server) jobManagerLog(_ context.Context, q *query) (any, error) {
	return s.jobManagerFile(q, s.cfg.LogFile)
}

func (s *Server) jobManagerStdout(_ context.Context, q *query) (any, error) {
	return s.jobManagerFile(q, s.cfg.OutFile)
}

func (s *Server) jobManagerLogFile(_ context.Context, q *query) (any, error) {
	return s.jobManagerFile(q, q.params["filename"])
}

// jobManagerFile serves a file in the log directory, starting at the byte offset in the query.
func (s *Server) jobManagerFile(q *query, name string) (any, error) {
	offset, err := q.queryInt("offset", 0, 0)
	if err != nil {
		return nil, err
	}
	f, size, err := openIn(s.cfg.LogDir, name)
	if err != nil {
		if !errors.Is(err, errNoSuchFile) {
			s.log.Warn("log file is not served", "name", show(name), "error", err)
		}
		return nil, status(http.StatusNotFound, "This file does not exist in JobManager log dir.")
	}
	return stream(func(w io.Writer) error {
		defer f.Close()
		// Bytes appended after the file was opened are not sent.
		_, err := io.Copy(w, io.NewSectionReader(f, int64(offset), size-int64(offset)))
		return err
	}), nil
}

// openIn opens a regular file directly in dir. It returns errNoSuchFile for a path, symbolic link or special file.
func openIn(dir, name string) (*os.File, int64, error) {
	if dir == "" || name == "" || strings.ContainsAny(name, "/\\\x00") || name == "." || name == ".." {
		return nil, 0, errNoSuchFile
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, 0, notThere(err)
	}
	defer root.Close()
	info, err := root.Lstat(name)
	if err != nil {
		return nil, 0, notThere(err)
	}
	if !info.Mode().IsRegular() {
		return nil, 0, errNoSuchFile
	}
	f, err := root.Open(name)
	if err != nil {
		return nil, 0, notThere(err)
	}
	return f, info.Size(), nil
}

func notThere(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errNoSuchFile
	}
	return err
}

func (s *Server) jobManagerThreadDump(context.Context, *query) (any, error) {
	b := make([]byte, 1<<20)
	for {
		n := runtime.Stack(b, true)
		if n < len(b) || len(b) >= 64<<20 {
			return threadDump(string(b[:n])), nil
		}
		b = make([]byte, 4*len(b))
	}
}

func threadDump(dump string) rest.ThreadDump {
	out := rest.ThreadDump{Threads: []rest.Thread{}}
	for block := range strings.SplitSeq(strings.TrimSpace(dump), "\n\n") {
		if block = strings.TrimSpace(block); block == "" {
			continue
		}
		name, _, _ := strings.Cut(block, "\n")
		out.Threads = append(out.Threads, rest.Thread{Name: strings.TrimSuffix(name, ":"), Info: block + "\n"})
	}
	return out
}
