//go:build e2e

package sql

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

func TestGeneratedQueriesAgreeWithDuckDB(t *testing.T) {
	var scenarios []*scenario
	var input bytes.Buffer
	var all []uint64
	for i := range *seeds * 3 {
		all = append(all, *firstSeed+i)
	}
	for i := range *seeds {
		all = append(all, rewriteSeeds+*firstSeed+i)
	}
	for _, seed := range all {
		s, tables := newScenario(seed), map[string][]map[string]any{}
		for _, name := range tableNames {
			tables[name] = []map[string]any{}
			for _, e := range s.remaining[name] {
				tables[name] = append(tables[name], e.fields())
			}
		}
		scenarios = append(scenarios, s)
		query := bothDialects.ReplaceAllString(s.text, "$2")
		must(t, json.NewEncoder(&input).Encode(map[string]any{"query": query, "tables": tables}))
	}
	cmd := exec.CommandContext(t.Context(), "../e2e/servers/duckdb.sh", "run", "duckdb_oracle.py")
	cmd.Stdin, cmd.Stderr = &input, t.Output()
	output, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 3 {
		prereq.Missing(t, "DuckDB is not installed")
	}
	must(t, err)
	answers := json.NewDecoder(bytes.NewReader(output))
	for i, s := range scenarios {
		var rows []row
		must(t, answers.Decode(&rows))
		t.Run(fmt.Sprint(all[i]), func(t *testing.T) {
			var want []string
			for _, r := range rows {
				want = append(want, r.String())
			}
			slices.Sort(want)
			t.Log(s.query())
			if all[i] >= rewriteSeeds {
				sameRows(t, "against DuckDB", s.runOnParquet(t), want)
			} else {
				sameRows(t, "against DuckDB", s.run(t, s.one("batch", "streaming")), want)
			}
		})
	}
}
