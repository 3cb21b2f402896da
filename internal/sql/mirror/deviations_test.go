package mirror

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
)

func TestDeviationsFromFlinkCDCAreReported(t *testing.T) {
	rule := func(text string) string { return toIceberg + "transform: [{source-table: app.t, " + text + "}]" }
	for text, want := range map[string]string{
		rule("filter: id = 3 OR a NOT LIKE '^A'"):        likeWarning,
		rule("filter: a LIKE 'A%' ESCAPE '!'"):           "",
		rule("filter: a != 1"):                           negationWarning,
		rule("filter: a NOT IN (1)"):                     negationWarning,
		rule("filter: a IS NOT NULL"):                    "",
		rule("projection: '*, CONCAT(a, b) AS c'"):       concatWarning,
		rule("filter: a}, {source-table: app.t"):         "rule 2 in transform does not apply to any table",
		rule(`filter: a}, {source-table: 'app.\.*'`):     "rule 2 in transform does not apply to app.t",
		rule(`projection: a}, {source-table: 'app.\.*'`): "",
	} {
		p := parse(t, fromMySQL+text)
		got := append(p.Warnings, p.shadowed(dblog.Name{Schema: "app", Table: "t"})...)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestRulesThatNeverApply(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"a.b, a.c", "A.C,a.b"}: true, {`a.\.*`, "a.t"}: true, {`a.t\d+`, "a.t[0-9]{1,}"}: true,
		{"a.t", `a.\.*`}: false, {"a.b", "a.b, a.c"}: false, {`a.\d`, `a.\D`}: false,
	} {
		if checked(parsePattern(pair[0])).covers(checked(parsePattern(pair[1]))) != want {
			t.Errorf("%q: want %t", pair, want)
		}
	}
}

func TestWarningsAboutTables(t *testing.T) {
	const toMySQL = "sink: {type: mysql, url: 'jdbc:mysql://127.0.0.1:1/d'}\n"
	rule := func(text string) string { return "transform: [{source-table: public.t, " + text + "}]" }
	for text, want := range map[string]string{
		toIceberg + rule("filter: id = 1"):                          "for public.t: " + equalWarning,
		toIceberg + rule("filter: id = CAST(1 AS BIGINT)"):          "",
		toIceberg + rule("filter: id IS NULL OR id NOT IN (1)"):     "",
		toIceberg + rule("projection: CAST(due AS TIMESTAMP) AS x"): zoneWarning,
		toIceberg + rule("projection: __namespace_name__"):          namespaceWarning,
		toMySQL: "add CAST(due AS TIMESTAMP(6)) AS due",

		toMySQL + "pipeline: {local-time-zone: UTC}\n" + rule("projection: '*, CAST(due AS TIMESTAMP(6)) AS due'"): "",
	} {
		p := parse(t, fromPostgres+text)
		table := &recordedTable{Source: p.source}
		table.addColumn(p.settings, "id BIGINT", nil)
		table.addColumn(p.settings, "due TIMESTAMP_LTZ(6)", nil)
		p.source = table
		tables := []*dblog.Definition{{Schema: "public", Table: "t", WholeRows: true}}
		got := append(p.Warnings, p.tableWarnings(tables)...)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
