package web

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/internal/sys/secret"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

func (s *Server) summaries(ctx context.Context) ([]scheduler.JobSummary, error) {
	resp, err := s.cfg.Dispatcher.ListJobs(ctx, &pb.ListJobsRequest{})
	if err != nil {
		return nil, err
	}
	all := make([]scheduler.JobSummary, len(resp.GetJobs()))
	for i, b := range resp.GetJobs() {
		if err := json.Unmarshal(b, &all[i]); err != nil {
			return nil, core.E("list jobs", core.Internal, "", err)
		}
	}
	// Sort newest first. The ID makes the order deterministic.
	slices.SortFunc(all, func(a, b scheduler.JobSummary) int {
		return cmp.Or(cmp.Compare(b.Start, a.Start), cmp.Compare(a.ID.String(), b.ID.String()))
	})
	return all, nil
}

// archived returns the status snapshot of the job in the path.
func (s *Server) archived(ctx context.Context, q *query) (*scheduler.ArchivedJob, error) {
	id, err := q.job()
	if err != nil {
		return nil, err
	}
	return s.readJob(ctx, id)
}

func (s *Server) readJob(ctx context.Context, id core.JobID) (*scheduler.ArchivedJob, error) {
	j, err := monitor.ReadJob(ctx, s.cfg.Dispatcher, id)
	return j, notFoundJob(id, err)
}

func (s *Server) requestJob(ctx context.Context, id core.JobID) ([]byte, error) {
	resp, err := s.cfg.Dispatcher.RequestJob(ctx, &pb.RequestJobRequest{JobId: id.Bytes()})
	if err != nil {
		return nil, notFoundJob(id, err)
	}
	return resp.GetJob(), nil
}

// notFoundJob replaces a NotFound error with Flink's message for an unknown job, which tools match on.
func notFoundJob(id core.JobID, err error) error {
	if core.KindOf(err) == core.NotFound {
		return status(http.StatusNotFound, "Job %s not found", id)
	}
	return err
}

func (s *Server) listJobs(ctx context.Context, _ *query) (any, error) {
	all, err := s.summaries(ctx)
	if err != nil {
		return nil, err
	}
	out := rest.Jobs{Jobs: make([]rest.JobIDAndStatus, len(all))}
	for i, j := range all {
		out.Jobs[i] = rest.JobIDAndStatus{ID: j.ID, Status: j.Status}
	}
	return out, nil
}

func (s *Server) jobsOverview(ctx context.Context, _ *query) (any, error) {
	all, err := s.summaries(ctx)
	if err != nil {
		return nil, err
	}
	now := s.now().UnixMilli()
	out := rest.JobsOverview{Jobs: make([]rest.JobOverview, len(all))}
	for i, j := range all {
		o := rest.JobOverview{ID: j.ID, Name: j.Name, StartTime: j.Start, EndTime: j.End, Duration: now - j.Start,
			State: j.Status, LastModification: j.LastModified, Tasks: map[string]int{"total": 0}}
		if j.End >= 0 {
			o.Duration = j.End - j.Start
		}
		for _, state := range core.ExecutionStates() {
			n := j.Tasks[state]
			o.Tasks[strings.ToLower(state.String())] = n
			o.Tasks["total"] += n
		}
		out.Jobs[i] = o
	}
	return out, nil
}

func (s *Server) job(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	return jobView(j, s.now().UnixMilli()), nil
}

func (s *Server) jobStatus(ctx context.Context, q *query) (any, error) {
	id, err := q.job()
	if err != nil {
		return nil, err
	}
	b, err := s.requestJob(ctx, id)
	if err != nil {
		return nil, err
	}
	// Decode only the status: clients poll it often, and the snapshot of a large job is large.
	var j struct {
		Status core.JobStatus `json:"status"`
	}
	if err := json.Unmarshal(b, &j); err != nil {
		return nil, core.E("read job", core.Internal, id.String(), err)
	}
	return rest.JobStatusInfo{Status: j.Status}, nil
}

func (s *Server) progress(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	return ProgressOf(j, s.now().UnixMilli()), nil
}

// ProgressOf summarizes a job's status snapshot. now is in Unix milliseconds.
func ProgressOf(j *scheduler.ArchivedJob, now int64) rest.Progress {
	p := rest.Progress{ID: j.ID, Name: j.Name, State: j.Status, StartTime: j.Start, EndTime: j.End, Now: now,
		Restarts: j.Restarts, Waiting: j.Waiting, SlotProblem: j.SlotProblem, Stages: stagesView(j)}
	if j.Failure != nil {
		p.Failure = j.Failure.Message
	}
	consumed := map[core.VertexID]bool{}
	var attempts []*scheduler.ArchivedAttempt
	if j.Graph != nil {
		for i := range j.Graph.Vertices {
			for _, e := range j.Graph.Vertices[i].Inputs {
				consumed[e.Source] = true
			}
		}
	}
	for i := range j.Vertices {
		current := monitor.CurrentAttempts(&j.Vertices[i])
		attempts = append(attempts, current...)
		if j.Graph == nil || i >= len(j.Graph.Vertices) {
			continue
		}
		g, io := &j.Graph.Vertices[i], sumIO(current)
		if g.Source {
			p.RecordsIn += io.RecordsIn
		}
		if !consumed[g.ID] {
			p.RecordsOut += io.RecordsIn
		}
	}
	p.Tasks, p.TasksTotal = counts(attempts, asIs), len(attempts)
	return p
}

// maxWait bounds how long one request waits for the end of a job.
const maxWait = 30 * time.Second

func (s *Server) executionResult(ctx context.Context, q *query) (any, error) {
	id, err := q.job()
	if err != nil {
		return nil, err
	}
	wait := time.Duration(0)
	if v := q.values.Get("wait"); v != "" {
		if wait, err = time.ParseDuration(v); err != nil || wait < 0 {
			return nil, invalid("Cannot resolve query parameter (wait) from value %q: expected a duration such as 20s", show(v))
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)() //nolint:contextcheck // Close does not wait for jobs
	resp, err := s.cfg.Dispatcher.RequestJobResult(ctx, &pb.RequestJobResultRequest{JobId: id.Bytes(), WaitMillis: min(wait, maxWait).Milliseconds()})
	if err != nil {
		return nil, notFoundJob(id, err)
	}
	if !resp.GetDone() {
		return rest.ExecutionResult{Status: rest.StatusID{ID: rest.InProgress}}, nil
	}
	// Flink returns accumulators as serialized Java objects here. flink-go serves them only at /accumulators.
	r := &rest.JobResult{ID: id, ApplicationStatus: "UNKNOWN", NetRuntime: resp.GetNetRuntimeMillis(), Accumulators: map[string]string{}}
	switch resp.GetStatus() {
	case core.JobFinished.String():
		r.ApplicationStatus = "SUCCEEDED"
	case core.JobCanceled.String():
		r.ApplicationStatus = "CANCELED"
	case core.JobFailed.String():
		r.ApplicationStatus = "FAILED"
	}
	if r.ApplicationStatus == "FAILED" || resp.GetFailure() != nil { // A canceled job may have left transactions.
		r.Failure = failureCause(resp.GetFailure())
	}
	return rest.ExecutionResult{Status: rest.StatusID{ID: rest.Completed}, Result: r}, nil
}

func (s *Server) plan(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	return rest.JobPlan{Plan: planView(j.ID, j.Name, j.Graph)}, nil
}

func (s *Server) operators(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	if j.Graph == nil {
		return rest.JobOperators{Operators: []rest.Operator{}}, nil
	}
	return rest.JobOperators{Operators: monitor.Operators(j.Graph)}, nil
}

func (s *Server) jobConfig(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	c := rest.JobConfiguration{ID: j.ID, Name: j.Name, ExecutionConfig: rest.ExecutionConfig{
		RestartStrategy: "Cluster level default restart strategy", UserConfig: map[string]string{}}}
	if j.Graph == nil {
		return c, nil
	}
	g := &j.Graph.Config
	if g.Restart.Type != "" {
		c.ExecutionConfig.RestartStrategy = g.Restart.Type
	}
	c.ExecutionConfig.JobParallelism, c.ExecutionConfig.ObjectReuse = g.Parallelism, g.ObjectReuse
	for k, v := range g.Params {
		c.ExecutionConfig.UserConfig[k] = secret.Mask(k, v)
	}
	return c, nil
}

// defaultExceptions is the default of the query parameter maxExceptions.
const defaultExceptions = 20

func (s *Server) exceptions(ctx context.Context, q *query) (any, error) {
	limit, err := q.queryInt("maxExceptions", 0, defaultExceptions)
	if err != nil {
		return nil, err
	}
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	h := rest.ExceptionHistory{Entries: []rest.Exception{}, Truncated: j.Truncated}
	for i := range j.Exceptions {
		if i == limit {
			h.Truncated = true
			break
		}
		h.Entries = append(h.Entries, exceptionView(&j.Exceptions[i]))
	}
	return rest.Exceptions{History: h}, nil
}

func (s *Server) jobAccumulators(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	return rest.JobAccumulators{Job: []rest.Accumulator{}, UserTask: accumulators(j.Accumulators), Serialized: map[string]string{}}, nil
}

func (s *Server) cancel(ctx context.Context, q *query) (any, error) {
	switch mode := q.values.Get("mode"); mode {
	case "", "cancel":
		return s.doCancel(ctx, q)
	case "stop":
		return s.stopGone(ctx, q)
	default:
		return nil, invalid("Cannot resolve query parameter (mode) from value %q: expected cancel or stop", show(mode))
	}
}

// clientHeartbeat records a heartbeat for a job that is canceled when its client disappears.
func (s *Server) clientHeartbeat(ctx context.Context, q *query) (any, error) {
	id, err := q.job()
	if err != nil {
		return nil, err
	}
	var in struct {
		ExpiredTimestamp *int64 `json:"expiredTimestamp"`
	}
	if err := q.body(&in); err != nil {
		return nil, err
	}
	if in.ExpiredTimestamp == nil {
		return nil, invalid("request body: expiredTimestamp is missing: the time at which the client's heartbeat expires, in milliseconds since 1970")
	}
	if _, err := s.cfg.Dispatcher.ReportClientHeartbeat(ctx, &pb.ReportClientHeartbeatRequest{JobId: id.Bytes(), ExpiresMillis: *in.ExpiredTimestamp}); err != nil {
		return nil, notFoundJob(id, err)
	}
	return answer{http.StatusAccepted, struct{}{}}, nil
}

func (s *Server) doCancel(ctx context.Context, q *query) (any, error) {
	id, err := q.job()
	if err != nil {
		return nil, err
	}
	if !conf.WebCancelEnable.Get(s.cfg.Conf) {
		return nil, status(http.StatusForbidden, "canceling by REST is disabled (%s)", conf.WebCancelEnable.Key)
	}
	_, err = s.cfg.Dispatcher.CancelJob(ctx, &pb.CancelJobRequest{JobId: id.Bytes()})
	switch core.KindOf(err) {
	case core.NotFound:
		return nil, notFoundJob(id, err)
	case core.Conflict:
		j, readErr := s.readJob(ctx, id)
		if readErr != nil { // Without the job's state, 409 could be wrong, and clients would not try again.
			return nil, readErr
		}
		if j.Status == core.JobCanceled {
			break // as in Flink, a repeated request succeeds
		}
		// Flink's Kubernetes operator recognizes an ended job by status 409 or by this message.
		return nil, status(http.StatusConflict, "Job cancellation failed because the job has already reached another terminal state: %v", errText(err))
	default:
		if err != nil {
			return nil, err
		}
	}
	s.log.Info("job canceled by REST", "job", id, "from", show(q.req.RemoteAddr))
	return answer{http.StatusAccepted, struct{}{}}, nil
}

// errText returns the message of err without the operation prefix of a core.Error.
func errText(err error) string {
	if e, ok := errors.AsType[*core.Error](err); ok && e.Err != nil {
		return e.Err.Error()
	}
	return fmt.Sprint(err)
}

// cancelByGet is how Flink's dashboard cancels. It is disabled by default, because any web page can trigger a GET.
func (s *Server) cancelByGet(ctx context.Context, q *query) (any, error) {
	if !conf.WebGetCancelEnable.Get(s.cfg.Conf) {
		return nil, status(http.StatusForbidden, "canceling by GET is disabled: use PATCH /jobs/:jobid?mode=cancel, or set %s: true", conf.WebGetCancelEnable.Key)
	}
	if err := sameSite(q.req); err != nil {
		return nil, err
	}
	return s.doCancel(ctx, q)
}

func (s *Server) stopGone(context.Context, *query) (any, error) {
	return nil, status(http.StatusPermanentRedirect, "The termination mode \"stop\" has been removed. For an ungraceful shutdown, please use \"cancel\" instead. For a graceful shutdown, please use \"jobs/:jobid/stop\" instead.")
}

// exists returns a 404 error if the job in the path is unknown.
func (s *Server) exists(ctx context.Context, q *query) error {
	id, err := q.job()
	if err != nil {
		return err
	}
	_, err = s.requestJob(ctx, id)
	return err
}
