package change

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/control/lineage"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// keyGroupsSetting has "operator id:max parallelism" pairs, separated by commas.
const keyGroupsSetting = "pipeline.restored-max-parallelism"

// keepKeyGroups gives operators the max parallelism that their state was written with. Without it, a job that sets none
// would derive another from its new parallelism. One that the program or the configuration sets is never changed.
func keepKeyGroups(r Request, job *graph.JobGraph) (*graph.JobGraph, error) {
	had := map[core.OperatorID]int{}
	switch {
	case job.Config.MaxParallelism > 0:
	case r.Running == nil:
		had = keyedOperators(r.Checkpoint.CheckpointMetadata)
	default: // A graph does not say which operators have keyed state.
		for _, v := range r.Running.Vertices {
			for _, op := range v.Operators {
				if op.Stateful || r.Entry == Application { // An unchanged manifest must give the running graph.
					had[op.ID] = v.MaxParallelism
				}
			}
		}
	}
	var pairs []string
	for _, v := range job.Vertices {
		// The other operators of a chain follow its keyed one, so that they stay chained.
		ofChain := 0
		for _, op := range v.Operators {
			ofChain = cmp.Or(ofChain, had[op.ID])
		}
		for i, op := range v.Operators {
			switch groups := cmp.Or(had[op.ID], ofChain); {
			case groups == 0, groups == v.MaxParallelism:
			case r.Compiled != nil && r.Compiled(job).Chains[v.ID].Nodes[i].MaxParallelism > 0:
			case groups >= v.Parallelism:
				pairs = append(pairs, op.ID.String()+":"+strconv.Itoa(groups))
			case r.Running == nil:
				return nil, core.E("start from", core.Invalid, r.Checkpoint.URL, fmt.Errorf("%q has parallelism %d, but its "+
					"state was written with max parallelism %d, which cannot change: use a parallelism of at most %[3]d",
					v.Name, v.Parallelism, groups))
			}
		}
	}
	if pairs == nil {
		return job, nil
	}
	// An upgrade inherits the pairs of the last one, without which further operators would differ.
	for pair := range strings.SplitSeq(job.Program.Settings[keyGroupsSetting], ",") {
		id, _, _ := strings.Cut(pair, ":")
		if pair != "" && !slices.ContainsFunc(pairs, func(p string) bool { return strings.HasPrefix(p, id) }) {
			pairs = append(pairs, pair)
		}
	}
	return r.Plan(job, Setting{keyGroupsSetting, strings.Join(pairs, ",")})
}

// KeyGroupsDiffer reports whether a job that sets no max parallelism has another than some of its state in meta.
func KeyGroupsDiffer(meta *pb.CheckpointMetadata, job *graph.JobGraph) bool {
	stored := keyedOperators(meta)
	for _, v := range job.Vertices {
		for _, op := range v.Operators {
			if groups := stored[op.ID]; groups != 0 && groups != v.MaxParallelism {
				return job.Config.MaxParallelism <= 0
			}
		}
	}
	return false
}

// keyedOperators returns the max parallelism of each operator that has keyed state in meta.
func keyedOperators(meta *pb.CheckpointMetadata) map[core.OperatorID]int {
	stored := map[core.OperatorID]int{}
	for _, v := range meta.GetVertices() {
		for _, t := range v.GetSubtasks() {
			for _, s := range t.GetSections() {
				id, err := core.OperatorIDFromBytes(s.GetOperator())
				if kind := snapshot.Kind(s.GetKind()); err == nil && (kind == snapshot.Keyed || kind == snapshot.Disk) {
					stored[id] = int(v.GetMaxParallelism())
				}
			}
		}
	}
	return stored
}

// Translate is graph.Translate with the operator IDs and the key groups that Prepare has put into some settings.
func Translate(sg *graph.StreamGraph, settings map[string]string) (_ *graph.Compiled, err error) {
	if sg.RestoredIDs, err = lineage.RestoredIDs(settings); err != nil {
		return nil, err
	}
	c, err := graph.Translate(sg)
	if err != nil || settings[keyGroupsSetting] == "" {
		return c, err
	}
	inherited := map[string]int{}
	for pair := range strings.SplitSeq(settings[keyGroupsSetting], ",") {
		id, number, _ := strings.Cut(pair, ":")
		if inherited[id], err = strconv.Atoi(number); err != nil {
			return nil, fmt.Errorf("setting %s: %w", keyGroupsSetting, err)
		}
	}
	for _, chain := range c.Chains {
		for i, n := range chain.Nodes {
			n.MaxParallelism = cmp.Or(n.MaxParallelism, inherited[chain.Vertex.Operators[i].ID.String()])
		}
	}
	return graph.Translate(sg)
}
