package epoch_test

import (
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/control/epoch"
)

// An unchanged input may rest while only readers wait, but not while a table does.
func TestAForwardedDemandSaysWhetherOnlyReadersWait(t *testing.T) {
	began := time.Unix(1_000_000, 0)
	p := epoch.NewPacer(began, time.Minute)
	p.Handle(began, epoch.Task{}, &epoch.Message{Status: &epoch.Status{Parallelism: 2}})
	for _, step := range []struct {
		at       time.Duration
		by, want string
	}{
		{0, "reader", "reader"},
		{500 * time.Millisecond, "table", ""},
		{time.Second, "reader", "table"},
		{2 * time.Second, "reader", "reader"},
		{3 * time.Second, "table", "table"},
		{4 * time.Second, "reader", "reader"},
	} {
		now, got := began.Add(step.at), ""
		p.Handle(now, epoch.Task{Vertex: 1}, &epoch.Message{Demand: true, ByReader: step.by == "reader"})
		for _, d := range p.Plan(now, false, true) {
			if d.Message.ByReader {
				got += "reader"
			} else if d.Message.Demand {
				got += "table"
			}
		}
		if got != step.want {
			t.Errorf("at %v, the demand of a %s is forwarded as %q, want %q", step.at, step.by, got, step.want)
		}
	}
}
