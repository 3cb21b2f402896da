package dispatcher

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
)

func TestSubmissionIsRefusedWhileAnotherJobHasItsInputOrView(t *testing.T) {
	serving := func(input, view string) *graph.JobGraph {
		g := job("shop")
		g.Vertices[0].Operators[0].Input, g.Vertices[1].Operators[0].View = input, view
		g.ComputeHash()
		return g
	}
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, nil)
		first := serving("orders", "spent")
		for _, g := range []*graph.JobGraph{first, first, serving("spent", "orders")} {
			if err := b.submit(g); err != nil {
				t.Fatal(err)
			}
		}
		for want, g := range map[string]*graph.JobGraph{
			`has the input "orders"`: serving("orders", "other"), `has the view "spent"`: serving("other", "spent"),
		} {
			err := b.submit(g)
			wantKind(t, err, core.Invalid)
			if !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), first.ID.String()) {
				t.Errorf("want %s in: %v", want, err)
			}
		}
		m := b.master(first.ID)
		time.AfterFunc(time.Second, func() { m.end(core.JobFinished, nil) })
		if err := b.submit(serving("orders", "spent")); err != nil {
			t.Errorf("after the end of the first job: %v", err)
		}
	})
}
