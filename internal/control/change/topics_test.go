package change_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/change"
)

func TestAnotherTopicIsWarnedOf(t *testing.T) {
	job := func(from, to string) *graph.JobGraph {
		return &graph.JobGraph{Topics: []graph.TopicUse{
			{Topic: from, Operator: graph.IDOfUID("in")}, {Topic: to, Operator: graph.IDOfUID("out"), Type: []byte("{}")},
		}}
	}
	for want, next := range map[string]*graph.JobGraph{
		"[]": job("a", "b"), `reads topic "c"`: job("c", "b"), `publishes topic "c"`: job("a", "c"),
	} {
		got := change.Warnings(job("a", "b"), next)
		if len(got) > 1 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}

func TestLostCheckpointIntervalIsWarnedOf(t *testing.T) {
	var with, without graph.JobGraph
	with.Config.Checkpointing.Interval = 1
	lost, gained := change.Warnings(&with, &without), change.Warnings(&without, &with)
	if !strings.Contains(fmt.Sprint(lost), "no checkpoint interval") || len(gained) > 0 {
		t.Errorf("got %q and %q", lost, gained)
	}
}
