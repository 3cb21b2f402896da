package expr

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// TestRecorded evaluates the expressions in testdata, once with their literals and once with columns in their place.
func TestRecorded(t *testing.T) {
	zone, err := calendar.Zone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"testdata/flink.tsv", "testdata/differences.tsv"} {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(content)) {
			if line = strings.TrimSuffix(line, "\n"); line == "" || line[0] == '#' {
				continue
			}
			fields := strings.Split(line, "\t")
			sql, wantType, want := fields[0], fields[1], fields[2]
			_ = json.Unmarshal([]byte(want), &want) // NULL and parts of errors are not in quotes
			gotType, got := evaluate(&table{Zone: zone, batch: vector.Batch{Len: 3}}, sql)
			if gotType != wantType || got != want && (wantType != "ERROR" || !strings.Contains(got, want)) {
				t.Errorf("%s\n\tgot  %s %q\n\twant %s %q", sql, gotType, got, wantType, want)
			}
			// A literal can decide how many digits a result has, and allows errors before the first row.
			hiddenType, hidden := evaluate(&table{Zone: zone, batch: vector.Batch{Len: 3},
				hide: true}, sql)
			if hidden != got && gotType != "ERROR" && digits.FindString(hiddenType) == digits.FindString(gotType) {
				t.Errorf("%s with columns: got %q, with literals %q", sql, hidden, got)
			}
		}
	}
}

var digits = regexp.MustCompile(`\(.*\)`)

// evaluate returns the type and first value of an expression, or ERROR and the error.
func evaluate(tb *table, sql string) (typ, shown string) {
	e, err := tb.parse(sql)
	if err != nil {
		return "ERROR", err.Error()
	}
	values, _, err := tb.run(e)
	if err != nil {
		return "ERROR", err.Error()
	}
	if values[0] != values[2] && !strings.HasPrefix(sql, "RAND") {
		return "UNSTABLE", strings.Join(values, ", ")
	}
	return flinkTypeNames.Replace(e.Type.String()), values[0]
}
