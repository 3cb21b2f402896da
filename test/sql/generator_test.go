package sql

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// A generated relation always has the columns a INT, b INT and s STRING, so that any operator can read any other. Its
// text is valid in Flink's dialect and in DuckDB's, except for parts written as {{ours|DuckDB's}}.

// event is a row of a generated table, or a change to it.
type event struct {
	A, B   *int64
	S      *string
	At     time.Time
	Delete bool
}

var tableNames = []string{"t0", "t1", "changes"}

// maxDisorder is the delay of the watermarks. No generated row is late.
const maxDisorder = 5 * time.Second

type generator struct {
	*rand.Rand
	aliases int
}

func (g *generator) one(choices ...string) string { return choices[g.IntN(len(choices))] }

func maybe[T any](g *generator, v T) *T {
	if g.IntN(7) == 0 {
		return nil
	}
	return &v
}

// table returns rows, and the rows that remain of them. Times repeat only in t1.
func (g *generator) table(name string) (events, remaining []event) {
	start, used := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC), map[time.Time]bool{}
	for i := range []int{0, 3, 12, 25, 25, 40}[g.IntN(6)] {
		if name == "changes" && len(remaining) > 0 && g.IntN(3) == 0 {
			gone := g.IntN(len(remaining))
			e := remaining[gone]
			e.Delete, remaining = true, append(remaining[:gone], remaining[gone+1:]...)
			events = append(events, e)
			continue
		}
		e := event{A: maybe(g, g.Int64N(4)), B: maybe(g, g.Int64N(9)-2), S: maybe(g, g.one("", "x", "y", "xy", "é"))}
		e.At = start.Add(time.Duration(2*i-g.IntN(int(maxDisorder/time.Second)+1)) * time.Second)
		for name != "t1" && used[e.At] {
			e.At = e.At.Add(100 * time.Millisecond)
		}
		used[e.At] = true
		events, remaining = append(events, e), append(remaining, e)
	}
	return events, remaining
}

func (g *generator) alias() string {
	g.aliases++
	return fmt.Sprint("r", g.aliases)
}

func (g *generator) number(from ...string) string {
	column := g.one(from...) + g.one(".a", ".b")
	switch g.IntN(9) {
	case 0:
		return fmt.Sprintf("(%s %s %s)", column, g.one("+", "-"), g.number(from...))
	case 1:
		return fmt.Sprintf("COALESCE(%s, %d)", column, g.IntN(3))
	case 2:
		return fmt.Sprintf("CASE WHEN %s THEN %s ELSE %d END", g.condition(from...), column, g.IntN(3))
	default:
		return column
	}
}

func (g *generator) condition(from ...string) string {
	switch g.IntN(9) {
	case 0:
		return fmt.Sprintf("(%s %s %s)", g.condition(from...), g.one("AND", "OR"), g.condition(from...))
	case 1:
		return g.one(from...) + g.one(".a", ".b", ".s") + g.one(" IS NULL", " IS NOT NULL")
	case 2:
		return g.one(from...) + g.one(".s LIKE 'x%'", ".s <> 'y'", ".b IN (1, 2, 5)", ".b NOT BETWEEN 1 AND 3")
	case 3, 4:
		return fmt.Sprintf("%s %s %d", g.number(from...), g.one("<", ">=", "<>", "="), g.IntN(4))
	default:
		return fmt.Sprintf("%s %s %s", g.number(from...), g.one("<", "<=", ">", "<>", "="), g.number(from...))
	}
}

// link is a condition between two relations, mostly with a key.
func (g *generator) link(l, r string) string {
	key := fmt.Sprintf("%s.a = %s.a", l, r)
	switch g.IntN(7) {
	case 0:
		return g.condition(l, r)
	case 1:
		return fmt.Sprintf("(%s.s IS NOT DISTINCT FROM %s.s)", l, r)
	case 2:
		return fmt.Sprintf("%s = %s", g.number(l), g.number(r))
	case 3, 4:
		return key + " AND " + g.condition(l, r)
	default:
		return key
	}
}

func (g *generator) aggregate(from string) string {
	call := g.one("COUNT(", "SUM(", "MIN(", "MAX(", "COUNT(DISTINCT ", "SUM(DISTINCT ") + g.number(from) + ")"
	switch g.IntN(6) {
	case 0:
		return "COUNT(*)"
	case 1:
		return call + " FILTER (WHERE " + g.condition(from) + ")"
	case 2:
		return dialects("PERCENTILE(", "QUANTILE_CONT(") + from + ".b * 4, 0.25)" // a whole number
	default:
		return call
	}
}

func items(a, b, s string) string {
	return fmt.Sprintf("CAST(%s AS INT) AS a, CAST(%s AS INT) AS b, %s AS s", a, b, s)
}

func (g *generator) projection(from ...string) string {
	return items(g.number(from...), g.number(from...), g.one(from...)+".s")
}

func (g *generator) totalOrder(from string) string {
	keys := []string{".a", ".b", ".s"}
	g.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	for i, key := range keys {
		keys[i] = from + key + g.one(" ASC", " DESC") + g.one(" NULLS FIRST", " NULLS LAST")
	}
	return strings.Join(keys, ", ")
}

// input returns an item of FROM and its name.
func (g *generator) input(depth int) (text, name string) {
	name = g.alias()
	if depth <= 0 || g.IntN(4) == 0 {
		return g.one(tableNames...) + " AS " + name, name
	}
	return "(" + g.relation(depth-1) + ") AS " + name, name
}

func (g *generator) relation(depth int) string {
	from, l := g.input(depth)
	switch g.IntN(14) {
	case 0:
		return fmt.Sprintf("SELECT %s%s FROM %s WHERE %s", g.one("", "DISTINCT "), g.projection(l), from, g.condition(l))
	case 1, 2:
		keys := g.one("%[1]s.a", "%[1]s.a", "%[1]s.a, %[1]s.b", "%[1]s.a, ROLLUP (%[1]s.b, %[1]s.s)")
		return fmt.Sprintf("SELECT %s FROM %s GROUP BY %s%s", items(l+".a", g.aggregate(l), g.one("MIN(", "MAX(")+l+".s)"),
			from, fmt.Sprintf(keys, l), g.one("", "", " HAVING "+g.aggregate(l)+" > 1",
				fmt.Sprintf(" HAVING COUNT(DISTINCT %[1]s.s) <= COUNT(DISTINCT %[1]s.b)", l)))
	case 3, 4:
		other, r := g.input(depth)
		return fmt.Sprintf("SELECT %s FROM %s %s JOIN %s ON %s%s", g.projection(l, r), from,
			g.one("INNER", "LEFT", "RIGHT", "FULL"), other, g.link(l, r), g.one("", " WHERE "+g.condition(l, r)))
	case 5:
		second, m := g.input(0)
		third, r := g.input(depth - 1)
		return fmt.Sprintf("SELECT %s FROM %s, %s, %s WHERE %s.b = %s.b AND %s AND %s", g.projection(l, m, r), from, second,
			third, l, r, g.link(m, r), g.condition(l, m))
	case 6:
		other, r := g.input(depth)
		return fmt.Sprintf("SELECT %s FROM %s %s %sSELECT %s FROM %s", g.projection(l), from,
			g.one("UNION", "INTERSECT", "EXCEPT"), g.one("", "ALL "), g.projection(r), other)
	case 7:
		return fmt.Sprintf("SELECT %s FROM (SELECT *, ROW_NUMBER() OVER (%sORDER BY %s) AS n FROM %s) AS %s WHERE n %s",
			items(l+".a", g.one("n", l+".b"), l+".s"), g.one("", "PARTITION BY a ", "PARTITION BY s "), g.totalOrder(l), from, l,
			g.one("= 1", "<= 3", "= 2", "BETWEEN 2 AND 4"))
	case 8:
		return fmt.Sprintf("SELECT %[1]s.a, %[1]s.b, %[1]s.s FROM %s ORDER BY %s LIMIT %d OFFSET %d", l, from,
			g.totalOrder(l),
			g.IntN(8), g.IntN(3))
	case 9:
		return fmt.Sprintf("SELECT %s FROM %s WHERE %s%s", g.projection(l), from, g.subqueryTest(depth, l),
			g.one("", "", " OR "+g.condition(l), " AND "+g.subqueryTest(0, l)))
	case 10:
		value := g.one(g.scalarSubquery(depth, l), "CASE "+g.subqueryTest(depth, l)+" WHEN TRUE THEN 1 WHEN FALSE THEN 0 END")
		return fmt.Sprintf("SELECT %s FROM %s", items(l+".a", value, l+".s"), from)
	case 11:
		// Equal rows have equal results only as a multiset, which is what is compared.
		call := g.one(g.aggregate(l), "LAG(b)", "LEAD(b, 2)", "RANK()", "DENSE_RANK()", "ROW_NUMBER()", "NTILE(3)")
		window := fmt.Sprintf("%s OVER (%sORDER BY %s%s)", call, g.one("", "PARTITION BY a "), g.totalOrder(l),
			g.one("", " ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING", " ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING"))
		if g.IntN(3) == 0 {
			window = fmt.Sprintf("%s OVER (%s%s)", g.aggregate(l), g.one("", "PARTITION BY s "), g.one(
				"ORDER BY b DESC NULLS FIRST RANGE BETWEEN 1 PRECEDING AND 2 FOLLOWING", "ORDER BY b NULLS LAST",
				"ORDER BY b ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING"))
		}
		return fmt.Sprintf("SELECT %s FROM %s", items("a", window, "s"), from)
	default:
		return g.timed()
	}
}

func (g *generator) subqueryFrom(depth int, outer string) (text, name string) {
	from, r := g.input(depth - 1)
	switch g.IntN(8) {
	case 0:
		keys := g.one("%[1]s.a", "ROLLUP (%[1]s.a)")
		return fmt.Sprintf("FROM (SELECT %s FROM %s WHERE %s GROUP BY %s) AS %s",
			items(r+".a", g.aggregate(r), "MIN("+r+".s)"),
			from, g.link(outer, r), fmt.Sprintf(keys, r), r), r
	case 1:
		other, o := g.input(0)
		return fmt.Sprintf("FROM %s JOIN %s ON %s AND %s", from, other, g.link(r, o), g.link(outer, o)), o
	}
	return "FROM " + from + g.one("", " WHERE "+g.link(outer, r), " WHERE "+g.link(outer, r)), r
}

func (g *generator) scalarSubquery(depth int, outer string) string {
	from, r := g.subqueryFrom(depth, outer)
	return fmt.Sprintf("(SELECT %s %s)", g.aggregate(r), from)
}

func (g *generator) subqueryTest(depth int, outer string) string {
	from, r := g.subqueryFrom(depth, outer)
	switch g.IntN(4) {
	case 0:
		return fmt.Sprintf("(%sEXISTS (SELECT 1 %s))", g.one("", "NOT "), from)
	case 1:
		return fmt.Sprintf("(%s <= %s)", g.number(outer), g.scalarSubquery(depth, outer))
	default:
		comparison := g.one("IN", "NOT IN", "NOT IN", "> ANY", "<= ALL")
		return fmt.Sprintf("(%s %s (SELECT %s %s))", g.number(outer), comparison, g.number(r), from)
	}
}

// windowed is a table with its windows. DuckDB joins it with all possible starts.
func windowed(table, kind string) string {
	const starts = "(SELECT %s.*, w AS window_start, %s AS window_end FROM %[1]s, generate_series(TIMESTAMP '2023-12-31 " +
		"23:59:00', TIMESTAMP '2024-01-01 00:03:00', INTERVAL %[3]d SECOND) AS starts(w)%s WHERE ts >= w AND ts < window_end)"
	call := "TABLE(" + kind + "(TABLE " + table + ", DESCRIPTOR(ts), %s))"
	switch kind {
	case "TUMBLE":
		return dialects(fmt.Sprintf(call, "INTERVAL '10' SECOND"),
			fmt.Sprintf(starts, table, "w + INTERVAL 10 SECOND", 10, ""))
	case "HOP":
		return dialects(fmt.Sprintf(call, "INTERVAL '4' SECOND, INTERVAL '10' SECOND"),
			fmt.Sprintf(starts, table, "w + INTERVAL 10 SECOND", 4, ""))
	case "CUMULATE":
		return dialects(fmt.Sprintf(call, "INTERVAL '5' SECOND, INTERVAL '15' SECOND"),
			fmt.Sprintf(starts, table, "w + to_seconds(5 * step)", 15, ", range(1, 4) AS steps(step)"))
	}
	return dialects("TABLE(SESSION(TABLE "+table+" PARTITION BY a, DESCRIPTOR(ts), INTERVAL '6' SECOND))",
		`(SELECT *, MIN(ts) OVER p AS window_start, MAX(ts) OVER p + INTERVAL 6 SECOND AS window_end FROM (
			SELECT *, COUNT(*) FILTER (WHERE gap) OVER (PARTITION BY a ORDER BY ts) AS session FROM (
				SELECT *, ts - LAG(ts) OVER (PARTITION BY a ORDER BY ts) > INTERVAL 6 SECOND AS gap FROM `+table+`))
			WINDOW p AS (PARTITION BY a, session))`)
}

func dialects(ours, duckDB string) string { return "{{" + ours + "|" + duckDB + "}}" }

// timed is a relation that needs watermarks.
func (g *generator) timed() string {
	l, r, table := g.alias(), g.alias(), g.one("t0", "t1")
	kind, join := g.one("TUMBLE", "HOP", "CUMULATE"), g.one("INNER", "LEFT", "RIGHT", "FULL")
	switch g.IntN(7) {
	case 0:
		return fmt.Sprintf("SELECT %s FROM %s AS %s GROUP BY window_start, window_end, %[3]s.a",
			items("EXTRACT(SECOND FROM window_end)", g.aggregate(l), "MAX("+l+".s)"), windowed(table, g.one(kind, "SESSION")), l)
	case 1:
		return fmt.Sprintf("SELECT %s FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY %s) "+
			"AS n FROM %s AS %s) AS %[4]s WHERE n <= 2", items(l+".a", "n", l+".s"), g.totalOrder(l), windowed(table, kind), l)
	case 2:
		return fmt.Sprintf("SELECT %s FROM %s AS %s %s JOIN %s AS %s ON %[3]s.window_start = %[6]s.window_start AND "+
			"%[3]s.window_end = %[6]s.window_end AND %s", g.projection(l, r), windowed("t0", kind), l, join,
			windowed("t1", kind),
			r, g.link(l, r))
	case 3, 4:
		from := g.IntN(16) - 10
		within := fmt.Sprintf("%s.ts BETWEEN %s.ts + INTERVAL '%d' SECOND AND %[2]s.ts + INTERVAL '%[4]d' SECOND AND %s",
			r, l, from, from+g.IntN(12), g.link(l, r))
		if g.IntN(4) == 0 {
			return fmt.Sprintf("SELECT %s FROM t0 AS %s WHERE %sEXISTS (SELECT 1 FROM t1 AS %s WHERE %s)", g.projection(l), l,
				g.one("", "NOT "), r, within)
		}
		return fmt.Sprintf("SELECT %s FROM %s AS %s %s JOIN t1 AS %s ON %s", g.projection(l, r), table, l, join, r, within)
	case 5:
		return fmt.Sprintf("SELECT %s FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY a ORDER BY ts %s) AS n FROM t0) AS %s "+
			"WHERE n = 1", g.projection(l), g.one("ASC", "DESC"), l)
	}
	call, frame := g.aggregate(l), g.one("", " RANGE BETWEEN INTERVAL '8' SECOND PRECEDING AND CURRENT ROW")
	if table == "t0" && g.IntN(2) == 0 {
		frame = g.one(" ROWS BETWEEN 2 PRECEDING AND CURRENT ROW", " ROWS BETWEEN 3 PRECEDING AND 1 PRECEDING", "")
		call = g.one(call, call, "LAG(b, 2)", "ROW_NUMBER()")
	}
	window := fmt.Sprintf("%s OVER (%sORDER BY ts%s)", g.one(call, call, "RANK()"), g.one("", "PARTITION BY a "), frame)
	return fmt.Sprintf("SELECT %s FROM %s AS %s", items("a", window, "s"), table, l)
}
