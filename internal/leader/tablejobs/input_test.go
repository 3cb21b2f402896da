package tablejobs

import (
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/leader/monitor"
)

func TestATableThatIsCutOffIsStale(t *testing.T) {
	const cause = "is cut off from the topic"
	const stale = "stale since 1970-01-01T00:00:05Z, because t " + cause
	lost := monitor.Input{Known: true, Lost: cause, Since: 5000}
	table := &catalog.Table{
		Name: "t", Run: catalog.Run{Job: core.JobID{1}, Directory: "d"},
	}
	for _, look := range []struct {
		name       string
		input      monitor.Input
		staleInput bool
		want       string
	}{
		{"a short loss", monitor.Input{Lost: cause, Since: 5000}, false, ""},
		{"a table that it reads is the cause", lost, true, ""},
		{"a long loss", lost, false, stale},
		{"a new leader has no sample", monitor.Input{}, false, stale},
		{"it has seen the loss too", monitor.Input{Known: true, Lost: cause, Since: 90000}, false, stale},
		{"the input is back", monitor.Input{Known: true}, false, ""},
	} {
		j := job{
			exists: true, status: core.JobRunning, runs: true, input: look.input,
			staleInput: look.staleInput,
		}
		table, _ = decide(*table, j, outcome{}, core.JobID{2})
		c := catalog.Catalog{Tables: []catalog.Table{*table}}
		got := c.Staleness("t").String()
		if got != look.want {
			t.Errorf("%s: got %q, want %q", look.name, got, look.want)
		}
	}
}
