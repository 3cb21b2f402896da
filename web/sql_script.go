package web

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// jobScript is GET /jobs/:jobid/script. The script is empty unless the job is a SQL job.
func (s *Server) jobScript(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil || j.Graph == nil {
		return scriptBody{}, err
	}
	spec, _ := sqljob.Of(&j.Graph.Program)
	return scriptBody{spec.Shown}, nil
}

// upgradeScript is POST /jobs/:jobid/script.
func (s *Server) upgradeScript(ctx context.Context, q *query) (any, error) {
	return s.switchVersion(ctx, q, func(old *graph.JobGraph, in *pb.UpgradeJobRequest) error {
		g, err := s.planScript(ctx, q, old)
		if err == nil {
			in.JobGraph, err = json.Marshal(g)
		}
		return err
	})
}

// planScript plans the script of a request as the next version of a job.
func (s *Server) planScript(ctx context.Context, q *query, old *graph.JobGraph) (*graph.JobGraph, error) {
	var in scriptBody
	if err := cmp.Or(s.submitOff(q), q.body(&in)); err != nil {
		return nil, err
	}
	spec, isSQL := sqljob.Of(&old.Program)
	switch {
	case !isSQL:
		return nil, status(http.StatusConflict, "Job %s does not run a SQL script.", old.ID)
	case strings.Contains(in.Script, conf.Masked):
		return nil, invalid("The script has %s in place of a secret: enter it again, or refer to it as ${env:NAME} or "+
			"${file:PATH}.", conf.Masked)
	}
	maps.DeleteFunc(spec.Settings, isRestoreSetting)
	a, err := s.sql.answer(ctx, sqljob.Question{
		Script: sqljob.Script{Name: "script", Text: []byte(in.Script), Facts: spec.Script.Facts}, Settings: spec.Settings,
	})
	switch {
	case err != nil:
		return nil, err
	case a.Error != "":
		return nil, invalid("%s", a.Error)
	case a.Job == nil || a.Columns != nil || a.Change != nil:
		return nil, invalid("The script of a job needs one INSERT or statement set.")
	}
	for _, warning := range a.Warnings() {
		s.log.Warn("SQL script", "job", old.ID, "warning", warning)
	}
	p := old.Program
	p.Settings = change.EditedSettings(p.Settings, s.settingsOfScript(ctx, spec, a.JobSettings), a.JobSettings)
	maps.DeleteFunc(p.Settings, isRestoreSetting)
	g, err := s.sql.jobGraph(ctx, a.Job, p)
	if err != nil {
		return nil, err
	}
	g.ID = old.ID
	return s.prepare(ctx, change.Request{Entry: change.Script, Running: old}, g)
}

// settingsOfScript returns the job settings of a running script, with those of its SET statements. If that can no
// longer be planned, they are unknown, and the result resets none of them in an edit to next.
func (s *Server) settingsOfScript(ctx context.Context, spec sqljob.Spec, next map[string]string) map[string]string {
	script := sqljob.Script{Name: spec.Script.Name, Text: spec.Script.Text, Facts: spec.Script.Facts}
	a, err := s.sql.answer(ctx, sqljob.Question{Script: script, Settings: spec.Settings})
	if err == nil && a.Error == "" && a.Job != nil && a.Job.Index == spec.Index {
		return a.JobSettings
	}
	initial := maps.Clone(spec.Settings)
	maps.DeleteFunc(initial, func(key, _ string) bool { return next[key] == "" })
	return initial
}

// checkUpgrade is POST /jobs/:jobid/script/check.
func (s *Server) checkUpgrade(ctx context.Context, q *query) (any, error) {
	j, err := s.rescalable(ctx, q)
	if err != nil {
		return nil, err
	}
	g, err := s.planScript(ctx, q, j.Graph)
	if err != nil {
		return nil, err
	}
	return s.reportState(ctx, j.Graph, g, false)
}

// checkRollback is POST /jobs/:jobid/rollback/check.
func (s *Server) checkRollback(ctx context.Context, q *query) (any, error) {
	j, err := s.rescalable(ctx, q)
	if err == nil {
		err = checkOutsideCatalog(j.Graph)
	}
	if err != nil {
		return nil, err
	}
	previous, err := s.previousGraph(ctx, j.ID)
	if err != nil {
		return nil, err
	}
	return s.reportState(ctx, j.Graph, previous, true)
}

// previousGraph returns the version to which a rollback would return.
func (s *Server) previousGraph(ctx context.Context, job core.JobID) (*graph.JobGraph, error) {
	stored, previous := new(pb.RegisteredJob), new(graph.JobGraph)
	if s.cfg.Registry != nil {
		if _, err := registry.Get(ctx, s.cfg.Registry, registry.JobKey(job), stored); err != nil {
			return nil, err
		}
	}
	if stored.GetPrevious() == nil {
		return nil, status(http.StatusConflict, "Job %s has no previous version: it was never upgraded.", job)
	}
	if err := json.Unmarshal(stored.GetPrevious().GetJobGraph(), previous); err != nil {
		return nil, core.E("read previous version of job", core.Internal, job.String(), err)
	}
	return previous, nil
}

// reportState says what a switch to another graph would do with the state of a job.
func (s *Server) reportState(ctx context.Context, running, next *graph.JobGraph, rollback bool) (any, error) {
	next.Config.StateBackend = cmp.Or(next.Config.StateBackend, running.Config.StateBackend)
	meta, err := s.latestCheckpoint(ctx, running.ID)
	if err != nil {
		return nil, err
	}
	v, err := change.Judge(meta, next, change.Terms{Consent: true, Halts: true, Rollback: rollback})
	if err != nil {
		return nil, err
	}
	out := rest.StateReport{States: append([]compat.State{}, v.States...), Result: v.Result, NeedsConsent: v.UsesConsent}
	if v.Refusal != nil {
		out.Refusal = v.Refusal.Error()
	}
	err = s.reportTopics(ctx, next, &out)
	return out, err
}

// latestCheckpoint reads the metadata of a job's latest checkpoint, and takes one if there is none.
func (s *Server) latestCheckpoint(ctx context.Context, job core.JobID) (meta *pb.CheckpointMetadata, err error) {
	if s.cfg.ReadCheckpoint == nil {
		return nil, status(http.StatusConflict, "This server cannot read checkpoints.")
	}
	client := s.sql.client
	for range 10 { // retry, because a newer checkpoint may replace the latest one meanwhile
		all, err := client.Checkpoints(ctx, job)
		if err != nil {
			return nil, err
		}
		if latest := all.Latest.Completed; latest != nil && latest.Path != nil {
			if meta, err = s.cfg.ReadCheckpoint(ctx, *latest.Path); err == nil || core.KindOf(err) != core.NotFound {
				return meta, err
			}
			continue
		}
		trigger, err := client.TriggerCheckpoint(ctx, job, rest.CheckpointRequest{})
		if err == nil {
			_, err = client.Await(ctx, "checkpoint job", job.String(), func(ctx context.Context) (rest.Operation, error) {
				return client.CheckpointOperation(ctx, job, trigger)
			})
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, status(http.StatusConflict, "No checkpoint of job %s can be read.", job)
}
