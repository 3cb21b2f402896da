package pipelinemodel_test

import (
	"flag"
	"slices"
	"strings"
	"testing"

	model "github.com/flink-go/flink-go/internal/testkit/pipelinemodel"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

var deep = flag.Bool("deep", false, "go through more failures and records: a minute")

// topologies are the shapes of which larger ones are made. Deep or not, each has every order of steps in it.
func topologies(deep bool) []*model.Topology {
	bound := func(records, failures, checkpoints, deepRecords, deepFailures, deepCheckpoints int) model.Topology {
		if deep {
			return model.Topology{Records: deepRecords, Failures: deepFailures, Checkpoints: deepCheckpoints}
		}
		return model.Topology{Records: records, Failures: failures, Checkpoints: checkpoints}
	}
	all := []*model.Topology{}
	for _, t := range []struct {
		name  string
		reads [][]int
		model.Topology
	}{
		{"pair", [][]int{nil, {0}}, bound(2, 3, 2, 3, 3, 2)},
		{"chain", [][]int{nil, {0}, {1}}, bound(1, 2, 1, 2, 2, 1)},
		{"two readers", [][]int{nil, {0}, {0}}, bound(1, 2, 1, 2, 2, 1)},
		{"two publishers", [][]int{nil, nil, {0, 1}}, bound(1, 2, 1, 2, 2, 1)},
		{"diamond", [][]int{nil, {0}, {0}, {1, 2}}, bound(1, 1, 1, 1, 2, 1)},
	} {
		t.Name, t.Reads = t.name, t.reads
		all = append(all, &t.Topology)
	}
	pair, one := [][]int{nil, {0}}, map[int]int{0: 1}
	return append([]*model.Topology{
		{Name: "committed with a restart", Reads: pair, Records: 2, Failures: 1, Checkpoints: 1, Committed: true, Restart: true},
		{Name: "committed with a buffer", Reads: pair, Records: 3, Failures: 1, Buffers: one, Committed: true},
		{Name: "pair with a buffer", Reads: pair, Records: 3, Failures: 1, Checkpoints: 1, Buffers: one},
		{Name: "chain with buffers", Reads: [][]int{nil, {0}, {1}}, Records: 3, Buffers: map[int]int{0: 1, 1: 1}},
		{Name: "pair with a restart", Reads: pair, Records: 2, Failures: 1, Checkpoints: 1, Restart: true},
	}, all...)
}

// Whatever fails and whenever: what is committed outside is never taken back, lost or repeated, and everything is committed in the end.
func TestEveryState(t *testing.T) {
	for _, top := range topologies(*deep) {
		t.Run(top.Name, func(t *testing.T) {
			if !*deep && !prereq.Long() && top.Failures > 1 {
				top.Failures-- // Each one multiplies the states.
			}
			states, way, err := model.Explore(model.New(top, model.Rules{}), 3_000_000)
			if err != nil {
				t.Fatalf("%v\n%s", err, strings.Join(way, "\n"))
			}
			t.Logf("%d states", states)
		})
	}
}

// Each rule is needed: without it the checker finds a way to break a promise in the named topology.
func TestEveryRuleIsNeeded(t *testing.T) {
	const limit = 3_000_000
	for name, c := range map[string]struct {
		rules    model.Rules
		topology string
	}{
		"commit complete":     {model.Rules{CommitComplete: true}, "pair with a buffer"},
		"acknowledge current": {model.Rules{AcknowledgeCurrent: true}, "committed with a restart"},
		"acknowledge all":     {model.Rules{AcknowledgeAll: true}, "two publishers"},
		"no history":          {model.Rules{NoHistory: true}, "committed with a restart"},
		"forget log":          {model.Rules{ForgetLog: true}, "committed with a restart"},
		"keep newest":         {model.Rules{KeepNewest: true}, "pair with a buffer"},
		"ignore void":         {model.Rules{IgnoreVoid: true}, "committed with a restart"},
		"held by several":     {model.Rules{HeldBySeveral: true}, "two publishers"},
		"held before":         {model.Rules{HeldBefore: true}, "pair with a restart"},
		"held current":        {model.Rules{HeldCurrent: true}, "pair with a buffer"},
		"no drain":            {model.Rules{NoDrain: true}, "committed with a buffer"},
		"no pause":            {model.Rules{NoPause: true}, "committed with a buffer"},
		"no requests":         {model.Rules{NoRequests: true}, "committed with a buffer"},
		"no refusal":          {model.Rules{NoRefusal: true}, "committed with a restart"},
	} {
		t.Run(name, func(t *testing.T) {
			all := topologies(false)
			top := all[slices.IndexFunc(all, func(top *model.Topology) bool { return top.Name == c.topology })]
			states, way, err := model.Explore(model.New(top, c.rules), limit)
			if err == nil || states > limit {
				t.Fatalf("nothing breaks in %d states", states)
			}
			t.Logf("after %d states: %v\n%s", states, err, strings.Join(way, "\n"))
		})
	}
}
