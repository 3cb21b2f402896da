package compat

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// A section that depends on operator settings is refused before the job starts if the settings have changed.
func TestSettings(t *testing.T) {
	id := core.HashOperatorID("windows")
	section := func(settings string) snapshot.Section {
		s := snapshot.Section{Operator: id, Kind: snapshot.Raw, Name: "slices"}
		if settings != "" {
			s.Meta = snapshot.SettingsMeta(settings)
		}
		return s
	}
	job := func(settings string) *graph.JobGraph {
		op := graph.Operator{ID: id, UID: "w", Name: "windows", States: []graph.State{}}
		if settings != "" {
			op.States = append(op.States, graph.State{Kind: string(snapshot.Raw), Name: "slices", Meta: snapshot.SettingsMeta(settings)})
		}
		return &graph.JobGraph{Vertices: []graph.JobVertex{{MaxParallelism: 128, Operators: []graph.Operator{op}}}}
	}
	for name, test := range map[string]struct {
		was, now string
		want     string
	}{
		"the same": {"1m", "1m", "kept"},
		"others": {"1m", "2m", "refused: there are open 1m, and they are 2m now: to drop them, give the operator " +
			"another uid, and allow state that is not restored"},
		"nothing depends on them":    {"", "2m", ""},
		"the operator has none":      {"1m", "", "dropped"}, // the operator would not read the section
		"nothing was ever different": {"", "", "dropped"},
	} {
		// The first and the last subtask have no open window.
		subtasks := []snapshot.Section{section(""), section(test.was), section(test.was), section("")}
		was := Operator{ID: id, UID: "w", MaxParallelism: 128, Sections: subtasks}
		var got []string
		for _, s := range Check([]Operator{was}, job(test.now)).States {
			got = append(got, s.String())
		}
		if text := strings.Join(got, "\n"); test.want == "" && text != "" || test.want != "" && (len(got) != 1 || !strings.HasSuffix(text, test.want)) {
			t.Errorf("%s: %q, want %q", name, text, test.want)
		}
	}
}
