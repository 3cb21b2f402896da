package mirror

import (
	"fmt"
	"strings"
	"testing"
)

// Each file has its mistake in the line that ends with a comment.
func TestErrorsNameTheirLine(t *testing.T) {
	const both, rule = fromMySQL + toIceberg, "transform:\n- source-table: a.b\n  "
	for text, want := range map[string]string{
		toIceberg + fromMySQL + "  port: x #":                                    "port",
		toIceberg + fromMySQL + "  metadata.list: op_ts #":                       "metadata.list",
		toIceberg + fromMySQL + "  treat-tinyint1-as-boolean.enabled: x #":       "tinyInt1isBit",
		toIceberg + fromMySQL + "  username: v #":                                "username is already in line 8",
		toIceberg + strings.Replace(fromMySQL, `app.\.*`, "a.b.c #", 1):          "DATABASE.TABLE",
		toIceberg + strings.Replace(fromPostgres, `shop.public.\.*`, "a.b #", 1): "DATABASE.SCHEMA.TABLE",
		fromMySQL + "sink:\n  type: mysql\n  url: x #":                           "must begin with",
		fromMySQL + "sink: #\n  url: x":                                          "type is missing",
		fromMySQL + strings.Replace(toIceberg, "rest", "hive #", 1):              "REST",
		both + "  catalog.properties.unknown: 1 #":                               "unknown",
		both + "  table.properties.unknown: 1 #":                                 "unknown",
		fromMySQL + "sink:\n  type: kafka\n  topic: t #":                         "option topic",
		both + "  partition.key: id #":                                           "partition.key",
		both + "  sink.commit-interval: soon #":                                  "soon",
		both + "  include.schema.changes: #\n  - add.index":                      "add.index",
		both + "pipeline:\n  name: n\n  parallelism: 0 #":                        "positive",
		both + "transforms: #\n- a: b":                                           "did you mean transform?",
		both + "route:\n- source-table: a.b\n  sink-table: $1 #":                 "no such group",
		both + rule + "filter: a > #":                                            "filter",
		both + rule + "projection: *, a #":                                       `write \*`,
		both + rule + "filter: `a` > 1 #":                                        "in quotes",
		both + "route:\n- source-table: \"a.\\.*\" #":                            "single quotes",
		both + "pipeline:\n\tname: n #":                                          "a tab",
		both + "pipeline:\n\u00a0\u00a0name: n #":                                "no-break",
		both + "pipeline:\n  name:\u00a0n #":                                     "no-break",
		both + "  existing-rows: “keep” #":                                       "curly quotes",
		"```yaml #\n" + both + "```":                                             "code fence",
	} {
		before, _, _ := strings.Cut(text, "#")
		_, err := Parse([]byte(text))
		first, _, _ := strings.Cut(fmt.Sprint(err), "\n")
		var line int
		_, _ = fmt.Sscanf(first, "line %d", &line)
		if line != strings.Count(before, "\n")+1 || !strings.Contains(first, want) {
			t.Errorf("%s\n got %v\nwant %s", text, err, want)
		}
	}
}

func TestHarmlessOptionsAreAccepted(t *testing.T) {
	const both = fromMySQL + toIceberg
	for text, warnings := range map[string]int{
		both + "pipeline: {operator.uid.prefix: p, schema-operator.rpc-timeout: 1 h, schema.operator.uid: u}": 3,

		toIceberg + fromMySQL + "  scan.startup.mode: INITIAL\n  connection.pool.size: 5":         1,
		toIceberg + fromPostgres + "  heartbeat.interval: 9s\n  table-id.include-database: false": 1,
		both + "  exclude.schema.changes: [drop.column]":                                          2,
		both + "  exclude.schema.changes: [drop, truncate]":                                       0,
		both + "  sink.compaction.enabled: true":                                                  1,
		both + "pipeline:\n  name: shop\u00a0":                                                    1,
		"\ufeff" + both + "pipeline:\n  name: 'my\u00a0shop' #\u00a0":                             0,
	} {
		got := parse(t, text).Warnings
		if len(got) != warnings {
			t.Errorf("%s: got %q", text, got)
		}
	}
}
