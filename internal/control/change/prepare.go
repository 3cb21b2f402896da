// Package change decides how the next version of any job continues the state of the last. Prepare adapts its graph to
// that state, and Judge says whether the two fit. Its functions are pure: callers read checkpoints and run programs.
//
// A job is first planned without regard to state. Each rule may then have it planned again with one more setting. That
// stays in the job's settings, from which workers and rescales build the same graph.
package change

import (
	"maps"
	"slices"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/lineage"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// Entry is a way by which a job gets another graph.
type Entry int

// The entries. docs/design/changes.md says why they differ.
const (
	Restore     Entry = iota // a program reads the snapshot from which it starts
	Submission               // the REST server gets a job that starts from a snapshot
	Upgrade                  // it gets the next program of a running job
	Script                   // it gets the next script of a SQL job
	Application              // the manifest of an application has changed
	Check                    // flink-go check has had a program restore
	Preview                  // flink-go upgrade shows what will become of the state of a SQL job
	Table                    // the definition of a materialized table has changed
)

// rules apply in this order, and to each entry that they do not except.
var rules = []struct {
	apply  func(Request, *graph.JobGraph) (*graph.JobGraph, error)
	except []Entry
}{
	{keepPlanner, []Entry{Check, Table}},
	{keepOperatorIDs, []Entry{Submission, Script, Preview, Table}},
	{keepKeyGroups, []Entry{Submission, Check}},
}

// InheritedSettings are the keys that the rules set.
var InheritedSettings = []string{PlannerSetting, conf.PipelineRestoredOperatorIDs.Key, keyGroupsSetting}

// Request says what a job is to continue: either Running or Checkpoint.
type Request struct {
	Entry      Entry
	Running    *graph.JobGraph
	Checkpoint *checkpoint.Metadata
	// Plan returns the graph that the program of another has with one more setting.
	Plan func(from *graph.JobGraph, s Setting) (*graph.JobGraph, error)
	// Compiled returns the operators of a graph. It is nil unless the program runs in this process.
	Compiled func(*graph.JobGraph) *graph.Compiled
}

// Setting is the choice of a rule. An empty Value takes an earlier one back.
type Setting struct{ Key, Value string }

// In returns the settings of a job with s.
func (s Setting) In(job *graph.JobGraph) map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, job.Program.Settings)
	if settings[s.Key] = s.Value; s.Value == "" {
		delete(settings, s.Key)
	}
	return settings
}

// Prepare returns next if that needs no change, and otherwise one of the graphs that it gets from r.Plan.
func Prepare(r Request, next *graph.JobGraph) (_ *graph.JobGraph, err error) {
	for _, rule := range rules {
		if err == nil && !slices.Contains(rule.except, r.Entry) {
			next, err = rule.apply(r, next)
		}
	}
	return next, err
}

// keepOperatorIDs gives each operator the ID under which it has its state.
func keepOperatorIDs(r Request, job *graph.JobGraph) (*graph.JobGraph, error) {
	s := Setting{Key: conf.PipelineRestoredOperatorIDs.Key}
	if r.Running != nil {
		s.Value = lineage.IDs(lineage.Of(r.Running), job)
	} else {
		s.Value = lineage.IDs(checkpoint.Operators(r.Checkpoint.CheckpointMetadata, job), job)
	}
	if s.Value == job.Program.Settings[s.Key] {
		return job, nil
	}
	return r.Plan(job, s)
}

// EditedSettings returns those of a job after an edit has changed its definition's from before to after. The job keeps
// the others, such as the parallelism of a rescale. It loses those that the definition no longer has.
func EditedSettings(running, before, after map[string]string) map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, running)
	maps.DeleteFunc(settings, func(key, _ string) bool { return before[key] != after[key] })
	for key, value := range after {
		if value != before[key] {
			settings[key] = value
		}
	}
	return settings
}
