package main

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/client/stateview"
)

// The savepoints that released versions wrote of test/e2e/programs/golden, whose records are 0, 1, 2, ... keyed by n%5.
const goldenSavepoints = "../../test/e2e/golden/"

func runState(t *testing.T, wantCode int, args ...string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	if code := mainCode(append([]string{"state"}, args...), nil, &out, &errOut); code != wantCode {
		t.Fatalf("state %v: exit code %d, want %d\n%s", args, code, wantCode, &errOut)
	}
	if wantCode != exitOK {
		return errOut.String()
	}
	return out.String()
}

func TestStateOfSavepoints(t *testing.T) {
	for _, path := range []string{goldenSavepoints + "v1/canonical", goldenSavepoints + "v2/canonical"} {
		var listed struct{ Operators []stateview.Operator }
		if err := json.Unmarshal([]byte(runState(t, exitOK, "--json", path)), &listed); err != nil {
			t.Fatal(err)
		}
		states := map[string]*stateview.State{}
		for _, op := range listed.Operators {
			for _, s := range op.States {
				states[op.UID+"/"+s.Name] = s
				if !s.Printable() {
					continue
				}
				lines := int64(0)
				for line := range strings.Lines(runState(t, exitOK, path, op.UID, s.Name)) {
					lines++
					if !json.Valid([]byte(line)) {
						t.Errorf("%s: %s", path, line)
					}
				}
				if lines != s.Entries {
					t.Errorf("%s: %d lines for %+v", path, lines, s)
				}
			}
		}
		list := states["kinds/list"]
		if list == nil || list.Keys != 5 || list.Kind != "list" || list.Type != "string" || list.KeyType != "int64" {
			t.Fatalf("%s: %+v", path, list)
		}
		sum := int64(0)
		for n := int64(3); n < list.Entries; n += 5 {
			sum += n
		}
		want := `{"operator":"kinds","state":"sum","key":3,"value":` + strconv.FormatInt(sum, 10) + "}\n"
		if got := runState(t, exitOK, "--key", "3", path, "kinds", "sum"); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
		if got := runState(t, exitOK, "--key", "3", path); !strings.Contains(got, `"key":3,"mapKey":8,"value":"row `) {
			t.Errorf("%s: all states of a key: %.500s", path, got)
		}
		if rules := states["rules/rules"]; rules == nil || rules.Kind != "broadcast" || rules.Entries != 3 {
			t.Errorf("%s: %+v", path, rules)
		}
	}
}

func TestStateRefusals(t *testing.T) {
	canonical := goldenSavepoints + "v2/canonical"
	for want, args := range map[string][]string{
		"The operators with state are": {canonical, "kind"},
		`Operator "kinds" has: `:       {canonical, "kinds", "total"},
		"key 77: not found":            {"--key", "77", canonical},
		"only in a canonical":          {goldenSavepoints + "v2/native", "kinds", "sum"},
		"folder is empty":              {t.TempDir()},
	} {
		if got := runState(t, exitFailure, args...); !strings.Contains(got, want) {
			t.Errorf("%v: %s, want %q", args, got, want)
		}
	}
}

// sqlStateLines returns all keyed state of a savepoint, and checks that it is shown by column.
func sqlStateLines(t *testing.T, path string) string {
	t.Helper()
	var listed struct{ Operators []stateview.Operator }
	if err := json.Unmarshal([]byte(runState(t, exitOK, "--json", path)), &listed); err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, op := range listed.Operators {
		for _, s := range op.States {
			if s.KeyType == "" || s.Kind == "timers" {
				continue
			}
			if !strings.HasPrefix(s.KeyType, "(") || !strings.HasPrefix(s.Type, "(") {
				t.Errorf("operator %s lists no columns: %+v", op.UID, s)
			}
			all.WriteString(runState(t, exitOK, path, op.UID, s.Name))
		}
	}
	for line := range strings.Lines(all.String()) {
		if !json.Valid([]byte(line)) || strings.Contains(line, `\u00`) {
			t.Errorf("not shown by column: %s", line)
		}
	}
	return all.String()
}

func TestStateOfSQLShowsLongLists(t *testing.T) {
	all := sqlStateLines(t, "../../test/sql/testdata/state2/hot_keys")
	for _, want := range []string{
		`"state":"rows by time".*"left":{"nodes":\[\d.*"rows in nodes":\d+,"last rows":\[{"id":`,
		`"state":"more rows".*"value":\[{"id":`,
		`"state":"more values".*"value":{"values":\d+}`,
		`"state":"many rows of a key".*"value":{"nodes":`,
		`"state":"joined rows".*:{"id":\d+,.*"value":\[`,
	} {
		if !regexp.MustCompile(want).MatchString(all) {
			t.Errorf("no line matches %s", want)
		}
	}
}

func TestStateOfSQLShowsSlices(t *testing.T) {
	all := sqlStateLines(t, "../../test/sql/testdata/state2/slices")
	want := `"state":"slices".*{"cust":\d}.*"runs":\[\[{"last window_end":"1970-01-01 00:00:\d+\.000","SUM`
	if !regexp.MustCompile(want).MatchString(all) {
		t.Errorf("no line matches %s in\n%.2000s", want, all)
	}
}

func TestStateOfSQLByColumn(t *testing.T) {
	const path = "../../test/sql/testdata/state1/operators"
	all := sqlStateLines(t, path)
	// The first order is one of customer 0, and is stored by a join.
	if want := `"state":"left rows","key":{"cust":0},"value":{"id":0,"cust":0}}`; !strings.Contains(all, want) {
		t.Errorf("there is no line with %s", want)
	}
	byValue, byName := runState(t, exitOK, "--key", "3", path), runState(t, exitOK, "--key", `{"cust": 3}`, path)
	if want := `"key":{"cust":3},"value":{"COUNT(*)":`; !strings.Contains(byValue, want) || !strings.Contains(byName, want) {
		t.Errorf("--key finds no %s in\n%s", want, byName)
	}
}
