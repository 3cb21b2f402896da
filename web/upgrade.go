package web

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// upgrade is POST /jobs/:jobid/upgrades. The client has planned the new version and sends it like a submission, or
// names an uploaded program, which is planned here.
func (s *Server) upgrade(ctx context.Context, q *query) (any, error) {
	if ended := s.endedScript(ctx, q); ended != nil && !s.isKnownTrigger(ctx, ended.ID, q.values.Get("triggerId")) {
		return s.refillEnded(ctx, q, ended)
	}
	return s.switchVersion(ctx, q, func(old *graph.JobGraph, in *pb.UpgradeJobRequest) (err error) {
		var g *graph.JobGraph
		if id := q.values.Get("jar"); id != "" {
			g, err = s.planUpgrade(ctx, q, id, old.Program, in)
		} else if g, err = s.receiveJob(ctx, q); err == nil {
			g.Program.Zone = old.Program.Zone
			g, err = s.inheritSecrets(ctx, g, old.Program.Settings)
		}
		if err == nil {
			g, err = s.prepare(ctx, change.Request{Entry: change.Upgrade, Running: old}, g)
		}
		if err != nil {
			return err
		}
		g.ID = old.ID
		in.JobGraph, err = json.Marshal(g)
		return err
	})
}

// rollback is POST /jobs/:jobid/rollback. It sends no graph, because the Dispatcher has the previous one.
func (s *Server) rollback(ctx context.Context, q *query) (any, error) {
	return s.switchVersion(ctx, q, func(*graph.JobGraph, *pb.UpgradeJobRequest) error { return nil })
}

// switchVersion starts an upgrade or rollback. complete fills in the RPC request. A retry gets the same response.
func (s *Server) switchVersion(
	ctx context.Context, q *query, complete func(old *graph.JobGraph, in *pb.UpgradeJobRequest) error,
) (any, error) {
	id, err := q.job()
	if err != nil {
		return nil, err
	}
	in := &pb.UpgradeJobRequest{JobId: id.Bytes()}
	if in.TriggerId, err = triggerID(q.values.Get("triggerId")); err != nil {
		return nil, err
	}
	text := cmp.Or(q.values.Get("allowNonRestoredState"), "false")
	if in.AllowNonRestored, err = strconv.ParseBool(text); err != nil {
		return nil, invalid("Cannot resolve query parameter (allowNonRestoredState) from value %q: expected true or false", show(text))
	}
	triggered := rest.Triggered{ID: in.GetTriggerId()}
	if s.isKnownTrigger(ctx, id, in.GetTriggerId()) {
		return answer{http.StatusAccepted, triggered}, nil
	}
	j, err := s.rescalable(ctx, q)
	if err != nil {
		return nil, err
	}
	if err := checkOutsideCatalog(j.Graph); err != nil {
		return nil, err
	}
	if err := complete(j.Graph, in); err != nil {
		return nil, err
	}
	warnings := s.stateWarnings(ctx, j.Graph, in)
	if _, err := s.cfg.Dispatcher.UpgradeJob(ctx, in); err != nil {
		return nil, err
	}
	s.log.Info("job upgrade requested by REST", "job", id, "rollback", len(in.GetJobGraph()) == 0,
		"trigger", in.GetTriggerId(), "from", show(q.req.RemoteAddr))
	return answer{http.StatusAccepted, struct {
		rest.Triggered
		Warnings []string `json:"warnings,omitempty"`
	}{triggered, warnings}}, nil
}

// stateWarnings returns the warnings about what a job's state may lose in an upgrade or a rollback.
func (s *Server) stateWarnings(ctx context.Context, running *graph.JobGraph, in *pb.UpgradeJobRequest) []string {
	var err error
	next := new(graph.JobGraph)
	if len(in.GetJobGraph()) == 0 {
		next, err = s.previousGraph(ctx, running.ID)
	} else {
		err = json.Unmarshal(in.GetJobGraph(), next)
	}
	if err != nil { // Mostly there is no previous version, which the Dispatcher then refuses.
		return []string{"the job's warnings will tell whether its state loses fields: " + err.Error()}
	}
	warnings := change.Warnings(running, next)
	if in.GetAllowNonRestored() {
		warnings = append(warnings, change.Losses(running, next)...)
	}
	if len(in.GetJobGraph()) > 0 || s.cfg.Registry == nil {
		return warnings
	}
	// The client of a rollback has no graph with which it could ask about the topics itself.
	found, _ := s.contracts().Job(ctx, next, true) // The job's sources compare their fields in any case.
	ofTopics, _ := found.Outcome(in.GetAllowNonRestored())
	return append(warnings, ofTopics...)
}

func checkOutsideCatalog(job *graph.JobGraph) error {
	if spec, _ := sqljob.Of(&job.Program); spec.Script.Facts[sqljob.MaintainsFact] != "" {
		return status(http.StatusConflict, "Job %s follows the catalog: use ALTER MATERIALIZED TABLE.", job.ID)
	}
	return nil
}

// inheritSecrets adds the settings that jobProgram has withheld from the client.
func (s *Server) inheritSecrets(
	ctx context.Context, g *graph.JobGraph, old map[string]string,
) (*graph.JobGraph, error) {
	withheld := maps.Clone(old)
	maps.DeleteFunc(withheld, func(key, value string) bool {
		return !shipped.Withheld(key, value) || isRestoreSetting(key, value)
	})
	planned, err := s.planner.Inherit(ctx, g, withheld)
	if err != nil || planned == g {
		return planned, err
	}
	return planned, s.checkGraph(planned)
}

// planUpgrade plans an uploaded program with the job's current arguments and settings, unless the request sets others.
func (s *Server) planUpgrade(
	ctx context.Context, q *query, id string, p graph.Program, in *pb.UpgradeJobRequest,
) (*graph.JobGraph, error) {
	if err := s.submitOff(q); err != nil {
		return nil, err
	}
	run, err := s.jarRun(q)
	if err != nil {
		return nil, err
	}
	if run.SavepointPath != "" {
		return nil, invalid("savepointPath: an upgrade resumes from the job's own state")
	}
	if run.AllowNonRestored != nil {
		in.AllowNonRestored = *run.AllowNonRestored
	}
	j := jar{id: id}
	if j.key, j.name, err = parseJarID(id); err != nil {
		return nil, invalid("%v", err)
	}
	settings := map[string]string{}
	maps.Copy(settings, p.Settings)
	maps.Copy(settings, run.Settings)
	maps.DeleteFunc(settings, isRestoreSetting)
	if run.Parallelism > 0 {
		settings[conf.ParallelismDefault.Key] = strconv.Itoa(int(run.Parallelism))
	}
	p.Blob, p.Name, p.Settings, p.Captures = j.key, j.name, settings, nil
	if run.Args != nil {
		p.Args = run.Args
	}
	open := func(ctx context.Context) (*os.File, func(), error) { return s.jars.open(ctx, j) }
	g, err := s.planner.Plan(ctx, open, p)
	if err != nil {
		return nil, err
	}
	g.Program = p
	if err := s.checkGraph(g); err != nil {
		return nil, err
	}
	return g, s.storeJar(ctx, j)
}

func (s *Server) upgradeOperation(ctx context.Context, q *query) (any, error) {
	return s.switchOperation(ctx, q, "upgrade")
}

func (s *Server) versions(ctx context.Context, q *query) (any, error) {
	j, err := s.archived(ctx, q)
	if err != nil {
		return nil, err
	}
	if v := j.Versions; v != nil {
		return rest.JobVersions{
			Current: rest.JobVersion(v.Current), Previous: versionView(v.Previous), Pending: versionView(v.Pending),
			Refill: (*rest.RefillProgress)(v.Refill),
		}, nil
	}
	first := rest.JobVersion{Number: 1, Since: j.Start}
	if j.Graph != nil {
		first.Program, first.Blob = j.Graph.Program.Name, j.Graph.Program.Blob
	}
	return rest.JobVersions{Current: first}, nil
}

func versionView(v *scheduler.JobVersion) *rest.JobVersion { return (*rest.JobVersion)(v) }

// jobProgram tells a client how to plan the next version of a job.
func (s *Server) jobProgram(ctx context.Context, q *query) (any, error) {
	j, err := s.rescalable(ctx, q)
	if err != nil {
		if j = s.endedScript(ctx, q); j == nil {
			return nil, err
		}
	}
	return programView(j.Graph), nil
}

func programView(g *graph.JobGraph) rest.JobProgram {
	p := &g.Program
	out := rest.JobProgram{
		Args: append([]string{}, p.Args...), Settings: map[string]string{},
		Env: append([]string{}, slices.Sorted(maps.Keys(p.Env))...), Withheld: []string{}, Zone: p.Zone, Dir: p.Dir,
	}
	spec, _ := sqljob.Of(p)
	out.StoredTables, out.Subscribes, out.Query = spec.ShownFacts(), spec.Subscribes, spec.Query
	out.HasDefinitions = spec.Script.Definitions != ""
	settings := map[string]string{}
	maps.Copy(settings, spec.Settings) // a SQL job keeps its planner settings only in the spec
	maps.Copy(settings, p.Settings)
	change.PinPlanner(settings, g)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		switch value := settings[key]; {
		case isRestoreSetting(key, value):
		case shipped.Withheld(key, value), value == conf.Masked:
			out.Withheld = append(out.Withheld, key)
		default:
			out.Settings[key] = value
		}
	}
	return out
}
