package session_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/results"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// exactRows returns the sorted rows of a script as JSON, which tells NULL from any text.
func exactRows(t *testing.T, script string) []string {
	t.Helper()
	var out bytes.Buffer
	err := session.Run(t.Context(), session.Script{Text: []byte(script)}, session.Options{
		Settings: map[string]string{"parallelism.default": "1", "table.local-time-zone": "Asia/Kathmandu"},
		Results:  func(h session.Header) session.ResultWriter { return results.NewJSON(&out, h.Columns, h.Zone) },
	})
	if err != nil {
		t.Fatalf("%s\n%v", script, err)
	}
	return slices.Sorted(strings.Lines(out.String()))
}

// generatedType makes SQL for the values of a type. A plain value has no NULL, and is not mistaken for another type.
type generatedType struct {
	name  string
	value func(plain bool) string
	// lost says that text does not show the type, so that no cast recovers the values from an inferred one.
	lost bool
}

type typeGenerator struct{ *rand.Rand }

func (g typeGenerator) oneOf(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g typeGenerator) digits(n int) (text string) {
	for range n {
		text += fmt.Sprint(g.IntN(10))
	}
	return text
}

func (g typeGenerator) text(plain bool) (text string) {
	if plain {
		return "plain text"
	}
	for range g.IntN(4) {
		text += g.oneOf("a", "é😀", " ", ",", ";", "|", "\t", `"`, "''", "\n", "\r\n", "\r", `\`, "#", "007", "1.50",
			"NULL", "true", "\ufeff", "{", "2026-01-02")
	}
	return text
}

func (g typeGenerator) scalar() generatedType {
	cast := func(name string, text func(plain bool) string) generatedType {
		value := func(plain bool) string { return "CAST('" + text(plain) + "' AS " + name + ")" }
		return generatedType{name: name, value: value}
	}
	choose := func(name string, texts ...string) generatedType {
		return cast(name, func(bool) string { return g.oneOf(texts...) })
	}
	whole, scale, precision := 1+g.IntN(20), g.IntN(19), g.IntN(7)
	clock := func() string {
		return fmt.Sprintf("%02d:%02d:%02d.%s", g.IntN(24), g.IntN(60), g.IntN(60), g.digits(6))
	}
	timestamp := func(bool) string {
		return g.oneOf("0001-01-02 ", "1969-12-31 ", "2026-03-29 ", "9999-12-30 ") + clock()
	}
	all := []generatedType{
		cast("STRING", g.text), cast("STRING", g.text), cast("STRING", g.text), choose("BOOLEAN", "true", "false"),
		choose("TINYINT", "-128", "0", "127"), choose("INT", "-2147483648", "7", "2147483647"),
		choose("BIGINT", "-9223372036854775808", "0", "9007199254740993", "9223372036854775807"),
		choose("FLOAT", "0.1", "-3.4028235E38", "1.4E-45", "NaN"),
		choose("DOUBLE", "0.30000000000000004", "4.9E-324", "1.7976931348623157E308", "-Infinity", "123456789012345680"),
		cast(fmt.Sprintf("DECIMAL(%d, %d)", whole+scale, scale), func(bool) string {
			return g.oneOf("", "-") + g.digits(1+g.IntN(whole)) + "." + g.digits(scale)
		}),
		choose("DATE", "0001-01-01", "1969-12-31", "2024-02-29", "9999-12-31"),
		cast(fmt.Sprintf("TIME(%d)", min(precision, 3)), func(bool) string { return clock() }),
		cast(fmt.Sprintf("TIMESTAMP(%d)", precision), timestamp),
		cast(fmt.Sprintf("TIMESTAMP_LTZ(%d)", precision), timestamp), cast("BYTES", g.text),
	}
	all[len(all)-1].lost = true
	return all[g.IntN(len(all))]
}

func (g typeGenerator) orNull(t generatedType, plain bool) string {
	if !plain && g.IntN(4) == 0 {
		return "CAST(NULL AS " + t.name + ")"
	}
	return t.value(plain)
}

func (g typeGenerator) nested(depth int) generatedType {
	if depth == 0 || g.IntN(3) > 0 {
		return g.scalar()
	}
	a, b := g.nested(depth-1), g.nested(depth-1)
	build := func(name, format string, second generatedType, lost bool) generatedType {
		return generatedType{name: name, lost: lost || a.lost || second.lost, value: func(plain bool) string {
			return "CAST(" + fmt.Sprintf(format, g.orNull(a, plain), g.orNull(second, plain)) + " AS " + name + ")"
		}}
	}
	return []generatedType{
		build("ARRAY<"+a.name+">", "ARRAY[%s, %s]", a, false),
		build("ROW<x "+a.name+", y "+b.name+">", "ROW(%s, %s)", b, false),
		build("MAP<STRING, "+a.name+">", "MAP['k', %s, 'l,\"', %s]", a, true),
	}[g.IntN(3)]
}

var roundTrips = flag.Int("round-trips", prereq.Size(12, 45), "how many generated tables are written and read back")

// The oracle is the same rows without a file.
func TestOwnOutputIsReadBackAsItWasWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	for seed := range *roundTrips {
		g, format := typeGenerator{rand.New(rand.NewPCG(uint64(seed), 1))}, []string{"csv", "json", "parquet"}[seed%3]
		depth, options, hint := 2, g.oneOf("", "", ", 'sink.compression' = 'gzip'"), ""
		switch format {
		case "csv": // its arrays and rows have no quotes, and so cannot hold every value
			depth, hint = 0, g.oneOf("", "", "'csv.null-literal' = 'NULL'", `'csv.escape-character' = '\'`)
		case "parquet":
			compression := g.oneOf("snappy", "zstd", "gzip", "uncompressed", "lz4_raw", "brotli")
			options = ", 'parquet.compression' = '" + compression + "'"
		}
		var columns []generatedType
		var names, declared, recovered, kept, rows []string
		for i := range 1 + g.IntN(5) {
			c, name := g.nested(depth), fmt.Sprint("column", i)
			columns, names, declared = append(columns, c), append(names, name), append(declared, name+" "+c.name)
			if !c.lost || format == "parquet" {
				kept, recovered = append(kept, name), append(recovered, "CAST("+name+" AS "+c.name+")")
			}
		}
		for left := g.IntN(6); left >= 0; left-- {
			var row []string
			for _, c := range columns {
				row = append(row, g.orNull(c, left == 0))
			}
			rows = append(rows, "SELECT "+strings.Join(row, ", "))
		}
		if hint != "" {
			options, hint = options+", "+hint, " /*+ OPTIONS("+hint+") */"
		}
		list := func(words []string) string { return strings.Join(words, ", ") }
		define := fmt.Sprintf("CREATE TABLE t (%s) WITH ('connector' = 'filesystem', 'path' = 'd%d', 'format' = '%s'%s);"+
			"CREATE VIEW v (%s) AS %s;", list(declared), seed, format, options, list(names), strings.Join(rows, " UNION ALL "))
		same := func(script, want string) {
			if got, want := exactRows(t, define+script), exactRows(t, define+want); !slices.Equal(got, want) {
				t.Errorf("seed %d: %s%s\ngot  %q\nwant %q", seed, define, script, got, want)
			}
		}
		same("INSERT INTO t SELECT * FROM v; SELECT * FROM t", "SELECT * FROM v")
		same(fmt.Sprintf("SELECT %s FROM 'd%d'%s", list(append(recovered, "1")), seed, hint),
			"SELECT "+list(append(kept, "1"))+" FROM v")
	}
}
