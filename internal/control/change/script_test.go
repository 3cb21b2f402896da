package change_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// program is a line of operators, each "Verb", "Verb:name" or "Verb:name#uid". All but Map have keyed state, and each
// version of the planner makes another operator of SQL.
type program struct {
	text                 string
	parallelism, groups  int
	unversioned, refills bool
}

func (p program) plan(t *testing.T, settings map[string]string) *graph.Compiled {
	typ, _ := operator.TypeOf[int]()
	sg := &graph.StreamGraph{Name: "job", Config: graph.JobConfig{Parallelism: max(p.parallelism, 1), Chaining: true}}
	for text := range strings.FieldsSeq("From:in#in " + p.text + " To:out#out") {
		n := &graph.StreamNode{Index: len(sg.Nodes), Outputs: []operator.Type{typ}}
		text, n.UID, _ = strings.Cut(text, "#")
		if n.Verb, n.Name, n.Named = strings.Cut(text, ":"); !n.Named {
			n.Name = n.Verb
		}
		if n.Index > 0 {
			n.Inputs = []graph.StreamEdge{{Source: sg.Nodes[n.Index-1]}}
		}
		switch n.Verb {
		case "From":
			n.Kind = graph.Source
		case "To":
			n.Kind = graph.Sink
		case "Sum", "SQL":
			n.Stateful, n.Inputs[0].Strategy, n.MaxParallelism = true, graph.Hash, p.groups
		}
		sg.Nodes = append(sg.Nodes, n)
	}
	c, err := change.Translate(sg, settings)
	if err != nil {
		t.Fatal(err)
	}
	c.Job.Program.Settings = settings
	if strings.HasPrefix(p.text, "SQL") {
		c.Job.Vertices[1].Operators[0].States = []graph.State{p.describe(settings[change.PlannerSetting])}
	}
	if p.refills {
		spec, err := (&sqljob.Spec{Script: sqljob.Script{Refill: new(refill.Plan)}}).Encode()
		if err != nil {
			t.Fatal(err)
		}
		own := &c.Job.Program
		own.Name, own.Args, own.Files = sqljob.ProgramName, []string{sqljob.Verb, "job"}, map[string][]byte{"job": spec}
		if sqljob.RefillOf(own) == nil {
			t.Fatal("the program has no refill")
		}
	}
	return c
}

func (p program) describe(setting string) graph.State {
	version, _ := strconv.Atoi(cmp.Or(setting, "3"))
	version = max(version, sqlstate.FirstPlanner)
	o := sqlstate.Operator{Version: sqlstate.Version, Title: "a", Family: fmt.Sprint(version), Plan: fmt.Sprint(version)}
	if !p.unversioned {
		o.Planner, o.Planners = version, []int{version}
	}
	return graph.State{Kind: string(snapshot.Raw), Name: sqlstate.Section, Meta: o.Meta()}
}

func checkpointOf(c *graph.Compiled) *checkpoint.Metadata {
	meta, keyed := new(pb.CheckpointMetadata), []byte(`{"version":1,"order":"little","key":{"kind":"int64"}}`)
	for _, v := range c.Job.Vertices {
		task := new(pb.TaskSnapshot)
		stored := &pb.VertexSnapshot{MaxParallelism: int32(v.MaxParallelism), Subtasks: []*pb.TaskSnapshot{task}}
		for _, op := range v.Operators {
			stored.Operators = append(stored.Operators, &pb.OperatorRef{Id: op.ID.Bytes(), Uid: op.UID, Name: op.Name})
			if op.Stateful && op.States == nil {
				op.States = append(op.States, graph.State{Kind: string(snapshot.Keyed), Name: "sums", Meta: keyed})
			}
			for _, s := range op.States {
				task.Sections = append(task.Sections,
					&pb.StateSection{Operator: op.ID.Bytes(), Kind: s.Kind, Name: s.Name, Meta: s.Meta})
			}
		}
		meta.Vertices = append(meta.Vertices, stored)
	}
	return &checkpoint.Metadata{CheckpointMetadata: meta, URL: "/chk-1"}
}

var entries = []struct {
	name      string
	entry     change.Entry
	fromGraph bool
}{
	{"restore", change.Restore, false}, {"submission", change.Submission, false}, {"upgrade", change.Upgrade, true},
	{"script", change.Script, true}, {"application", change.Application, true}, {"check", change.Check, false},
	{"preview", change.Preview, false}, {"table", change.Table, true},
}

func TestEntries(t *testing.T) {
	datadriven.RunTest(t, "testdata/entries.txt", func(t *testing.T, d *datadriven.TestData) string {
		was, next := program{unversioned: d.HasArg("unversioned")}, program{refills: d.HasArg("refill")}
		was.text, next.text, _ = strings.Cut(d.Input, "\n")
		var planner string
		d.MaybeScanArgs(t, "planner", &planner)
		d.MaybeScanArgs(t, "parallelism", &next.parallelism)
		d.MaybeScanArgs(t, "own-groups", &next.groups)
		running := was.plan(t, map[string]string{change.PlannerSetting: planner})
		var outcomes []string
		names := map[string][]string{}
		for _, e := range entries {
			r, meta := change.Request{Entry: e.entry}, checkpointOf(running)
			if e.fromGraph {
				r.Running = running.Job
			} else {
				r.Checkpoint = meta
			}
			outcome := next.prepare(t, r, meta, d.HasArg("consent"))
			if names[outcome] = append(names[outcome], e.name); !slices.Contains(outcomes, outcome) {
				outcomes = append(outcomes, outcome)
			}
		}
		var b strings.Builder
		for _, outcome := range outcomes {
			fmt.Fprintf(&b, "%s:\n  %s\n", strings.Join(names[outcome], " "), strings.ReplaceAll(outcome, "\n", "\n  "))
		}
		return b.String()
	})
}

func (p program) prepare(t *testing.T, r change.Request, meta *checkpoint.Metadata, consent bool) (outcome string) {
	first := p.plan(t, map[string]string{})
	all := map[*graph.JobGraph]*graph.Compiled{first.Job: first}
	r.Plan = func(from *graph.JobGraph, s change.Setting) (*graph.JobGraph, error) {
		outcome += s.Key + "=" + s.Value + "\n"
		c := p.plan(t, s.In(from))
		all[c.Job] = c
		return c.Job, nil
	}
	if r.Entry == change.Restore {
		r.Compiled = func(job *graph.JobGraph) *graph.Compiled { return all[job] }
	}
	job, err := change.Prepare(r, first.Job)
	if err != nil {
		return outcome + "fails: " + err.Error()
	}
	v, err := change.Judge(meta.CheckpointMetadata, job, change.Terms{Consent: consent})
	switch {
	case err != nil:
		t.Fatal(err)
	case v.Refusal != nil:
		return outcome + "refused: " + strings.TrimPrefix(v.Refusal.Error(), "restore job "+job.ID.String()+": ")
	case v.UsesConsent:
		return outcome + "accepted with consent"
	}
	return outcome + "accepted"
}

func TestEditedSettings(t *testing.T) {
	type settings = map[string]string
	got := change.EditedSettings(settings{"rescaled": "4", "edited": "1", "removed": "1", "given": "1"},
		settings{"rescaled": "1", "edited": "1", "removed": "1"}, settings{"rescaled": "1", "edited": "2", "new": "1"})
	if fmt.Sprint(got) != "map[edited:2 given:1 new:1 rescaled:4]" {
		t.Error(got)
	}
}

func TestDrainedSavepointWarnsAJobWithKeyedState(t *testing.T) {
	for _, text := range []string{"Map", "Sum"} {
		for _, kind := range []checkpoint.Kind{checkpoint.Stop, checkpoint.Drain} {
			c := program{text: text}.plan(t, map[string]string{})
			meta := checkpointOf(c)
			meta.Kind = string(kind)
			for _, s := range meta.GetVertices()[len(c.Job.Vertices)-1].GetSubtasks()[0].GetSections() {
				c.Job.Vertices[1].Operators[0].States = []graph.State{{Kind: s.GetKind(), Name: s.GetName(), Meta: s.GetMeta()}}
			}
			v, err := change.Judge(meta.CheckpointMetadata, c.Job, change.Terms{})
			warns := strings.Contains(fmt.Sprint(v.Warnings), "--drain")
			if err != nil || v.Refusal != nil || warns != (text == "Sum" && kind == checkpoint.Drain) {
				t.Errorf("%s after %s: %+v, %v", text, kind, v, err)
			}
		}
	}
}
