// Package rescale decides which graph a job gets when its parallelism changes, and refuses changes that its state does
// not allow. The Dispatcher then moves the job to that graph.
package rescale

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/staging"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// Planner runs the program of a job with the given settings and returns its graph.
type Planner func(settings map[string]string) (*graph.JobGraph, error)

// replacing returns a Planner of the graphs that the Dispatcher will run in place of old.
func (plan Planner) replacing(old *graph.JobGraph) Planner {
	return func(settings map[string]string) (*graph.JobGraph, error) {
		g, err := plan(settings)
		if err != nil {
			return nil, err
		}
		return staging.Resolve(g, staging.Submission{Replaces: old}), nil
	}
}

// Bounds are the requested range of the parallelism of a vertex.
type Bounds struct{ Lower, Upper int }

// ToParallelism plans a job with another default parallelism. Operators that set their own keep it. What was requested
// for single vertices is dropped. It returns old if nothing changes.
func ToParallelism(old *graph.JobGraph, parallelism int, plan Planner) (*graph.JobGraph, error) {
	settings := map[string]string{}
	maps.Copy(settings, old.Program.Settings)
	settings[conf.ParallelismDefault.Key] = strconv.Itoa(parallelism)
	plan = plan.replacing(old)
	g, err := plan(settings)
	if err != nil {
		return nil, err
	}
	if most := derivedMax(old); most > 0 && checkKeyGroups(old, g) != nil {
		// The default number of key groups follows the parallelism, but the state has the old number.
		if parallelism > most {
			return nil, aboveMax(parallelism, most)
		}
		settings[conf.PipelineMaxParallelism.Key] = strconv.Itoa(most)
		if g, err = plan(settings); err != nil {
			return nil, err
		}
	}
	if err := checkKeyGroups(old, g); err != nil {
		return nil, err
	}
	g = withScaling(Planned(g))
	for i := range g.Scaling {
		g.Scaling[i].Wanted = 0 // Override stays, so that the next upgrade does not take the setting for a new one.
	}
	if g.Hash == Planned(old).Hash && sameRequests(old, g) {
		has := func(v graph.JobVertex) bool { return v.Parallelism == parallelism }
		if old.Config.Parallelism == parallelism || slices.ContainsFunc(Planned(old).Vertices, has) {
			return old, nil
		}
		return nil, refuse(core.Conflict,
			"Job %s cannot get parallelism %d, because its program sets its own: name a vertex.", old.ID, parallelism)
	}
	g.ID, g.Program, g.Restore, g.ClientTimeout = old.ID, old.Program, graph.Restore{}, old.ClientTimeout
	g.Program.Settings = settings
	return g, nil
}

// ToBounds gives each vertex its bounds, of which -1 is the widest. It returns old if nothing changes.
func ToBounds(old *graph.JobGraph, want map[core.VertexID]Bounds, plan Planner) (*graph.JobGraph, error) {
	requests := make(map[core.VertexID]Request, len(want))
	for i, t := range tiesOf(old) {
		v := &old.Vertices[i]
		b, named := want[v.ID]
		if b.Lower == -1 {
			b.Lower = 1
		}
		if b.Upper == -1 && t.pinned >= 0 && Follows(old) {
			b.Upper = v.Parallelism
		} else if b.Upper == -1 {
			b.Upper = t.most
		}
		switch {
		case !named:
			return nil, refuse(core.Invalid,
				"The requirements of vertex %s (%s) are missing: all vertices have to be named.", v.ID, clip.Name(v.Name))
		case b.Lower < 1 || b.Upper < b.Lower || b.Upper > core.UpperMaxParallelism:
			return nil, refuse(core.Invalid, "vertex %s: parallelism from %d to %d: expected a range within 1 and %d",
				v.ID, b.Lower, b.Upper, core.UpperMaxParallelism)
		}
		requests[v.ID] = Request{Lower: b.Lower, Upper: b.Upper}
	}
	if len(want) > len(old.Vertices) {
		return nil, refuse(core.Invalid, "The job has %d vertices, and there are requirements for %d.",
			len(old.Vertices), len(want))
	}
	if Follows(old) {
		return Set(old, requests)
	}
	return toCommonBound(old, requests, plan)
}

// toCommonBound plans the program of a release before 0.6.0 anew, so that each vertex has its upper bound. Those that
// change must agree, because it has one default parallelism.
func toCommonBound(old *graph.JobGraph, want map[core.VertexID]Request, plan Planner) (*graph.JobGraph, error) {
	parallelism := 0
	for _, v := range old.Vertices {
		switch upper := want[v.ID].Upper; {
		case upper == v.Parallelism:
		case parallelism != 0 && parallelism != upper:
			return nil, refuse(core.Invalid, "vertices would have parallelism %d and %d: %s", parallelism, upper, oneParallelism)
		default:
			parallelism = upper
		}
	}
	if parallelism == 0 {
		return old, nil
	}
	g, err := ToParallelism(old, parallelism, plan)
	if err != nil {
		return nil, err
	}
	for i := range g.Vertices {
		if v := &g.Vertices[i]; v.Parallelism != want[v.ID].Upper {
			return nil, refuse(core.Invalid, "vertex %s (%s) would have parallelism %d instead of %d: %s",
				v.ID, clip.Name(v.Name), v.Parallelism, want[v.ID].Upper, oneParallelism)
		}
	}
	return g, nil
}

const oneParallelism = "a program of a release before 0.6.0 has one parallelism for all operators that set none: " +
	"give them the same upperBound, or rebuild and upgrade it"

// derivedMax is the largest number of key groups of a vertex if the program left that to be derived, else 0.
func derivedMax(g *graph.JobGraph) int {
	if g.Config.MaxParallelism > 0 {
		return 0
	}
	most := 0
	for i := range g.Vertices {
		most = max(most, g.Vertices[i].MaxParallelism)
	}
	return most
}

// checkKeyGroups refuses a graph that divides the state into another number of key groups.
func checkKeyGroups(old, g *graph.JobGraph) error {
	if old.Config.Staged() { // it starts without state
		return nil
	}
	for i := range g.Vertices {
		v := &g.Vertices[i]
		switch was := old.Vertex(v.ID); {
		case was == nil:
		case planned(g, i) > was.MaxParallelism:
			return aboveMax(planned(g, i), was.MaxParallelism)
		case v.MaxParallelism != was.MaxParallelism:
			return refuse(core.Invalid, "vertex %s would have max parallelism %d, but the state of the job has %d: "+
				"set %s: %[3]d, and start it from a savepoint",
				clip.Name(v.Name), v.MaxParallelism, was.MaxParallelism, conf.PipelineMaxParallelism.Key)
		}
	}
	return nil
}

func aboveMax(parallelism, most int) error {
	return refuse(core.Invalid, "parallelism %d is above the max parallelism of the job, %d, which its state fixes",
		parallelism, most)
}

// refuse returns an error without a prefix: its text is the whole REST answer.
func refuse(kind core.Kind, format string, args ...any) error {
	return core.E("", kind, "", fmt.Errorf(format, args...))
}
