package pipelinemodel_test

import (
	"flag"
	"strings"
	"testing"

	model "github.com/flink-go/flink-go/internal/pipelinemodel"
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
			states, way, err := model.Explore(model.New(top, model.Rules{}), 3_000_000)
			if err != nil {
				t.Fatalf("%v\n%s", err, strings.Join(way, "\n"))
			}
			t.Logf("%d states", states)
		})
	}
}

// Each rule is needed: without it the checker finds a way to break a promise.
func TestEveryRuleIsNeeded(t *testing.T) {
	for name, rules := range map[string]model.Rules{
		"commit complete":     {CommitComplete: true},
		"acknowledge current": {AcknowledgeCurrent: true},
		"acknowledge all":     {AcknowledgeAll: true},
		"no history":          {NoHistory: true},
		"forget log":          {ForgetLog: true},
		"keep newest":         {KeepNewest: true},
		"ignore void":         {IgnoreVoid: true},
		"held by several":     {HeldBySeveral: true},
		"held before":         {HeldBefore: true},
		"held current":        {HeldCurrent: true},
		"no drain":            {NoDrain: true},
		"no pause":            {NoPause: true},
		"no requests":         {NoRequests: true},
		"no refusal":          {NoRefusal: true},
	} {
		t.Run(name, func(t *testing.T) {
			for _, top := range topologies(false) {
				if states, way, err := model.Explore(model.New(top, rules), 3_000_000); err != nil {
					t.Logf("%s, after %d states: %v\n%s", top.Name, states, err, strings.Join(way, "\n"))
					return
				}
			}
			t.Error("nothing breaks")
		})
	}
}
