package expr

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/calendar"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

const randomRows = 6

// edgeCases has a column of each type, with values at its limits.
func edgeCases(t *testing.T) (*table, []*Expr) {
	zone, _ := calendar.Zone("Europe/Berlin")
	tb := &table{Zone: zone}
	nines := strings.Repeat("9", 38)
	tb.add(t, integer, "0", "2", "-1", "NULL", "3", "-2147483648").
		add(t, bigint, "9223372036854775807", "-9223372036854775808", "1", "0", "NULL", "-1").
		add(t, text, "", "a,b=é", "12", `{"a":[1]}`, "2024-03-31 02:30:00", "NULL").
		add(t, text, "%", "NULL", "(a)|", "$.a", "yyyy[ HH", "UTF-16").
		add(t, boolean, "true", "false", "NULL", "true", "false", "true").
		add(t, double, "NaN", "-0.0", "1e300", "NULL", "2.5", "-Infinity").
		add(t, types.DecimalOf(38, 0), nines, "-"+nines, "0", "1", "NULL", "7").
		add(t, types.DecimalOf(38, 38), "."+nines, "0", "-.5", "NULL", "1e-38", ".25").
		add(t, types.DecimalOf(18, 2), "9999999999999999.99", "NULL", "-0.01", "0", "2.5", "-9999999999999999.99").
		add(t, types.DecimalOf(2, 1), "9.9", "-9.9", "NULL", "0", "1", "0.5").
		add(t, types.Of(types.TinyInt), "127", "-128", "0", "1", "2", "NULL").
		add(t, timestamp, "0001-01-01", "9999-12-31 23:59:59.999", "NULL", "1969-12-31 23:59:59", "2024-02-29",
			"2024-03-31 02:30:00").
		add(t, instant, "NULL", "2024-10-27 02:30:00", "1970-01-01", "2024-03-31", "2024-01-31", "1900-01-01").
		add(t, types.Of(types.Date), "0001-01-01", "9999-12-31", "2024-01-31", "NULL", "1969-12-31", "2024-02-29").
		add(t, types.Of(types.Time), "00:00:00", "23:59:59", "12:00:00", "NULL", "01:02:03", "01:02:03").
		add(t, types.Bytes(), "", "\xff", "a", "NULL", "\x00", "ab")
	var leaves []*Expr
	for i, typ := range tb.types {
		leaves = append(leaves, Column(i, typ), Column(i, typ))
		for _, row := range []int{i % 3, 3 + i%3} {
			leaves = append(leaves, Literal(typ, tb.batch.Columns[i].Get(row)))
		}
	}
	for _, sql := range []string{
		"NULL", "INTERVAL '1' MONTH", "INTERVAL '-36' HOUR", "ARRAY[a, 2, a]", "ARRAY[c, d]", "MAP[c, i, 'x', 1]",
		"ROW(a, c)",
		"IF(e, ARRAY[g], NULL)", "ARRAY[MAP[c, a]]", "'a'", "2", "ARRAY[ROW(c, a), ROW(d, 1)]", "TRY_PARSE_JSON(c)",
	} {
		leaves = append(leaves, tb.must(t, sql), tb.must(t, sql))
	}
	for _, word := range []string{"DAY", "MONTH", "SECOND", "EPOCH", "BOTH", "NULL", "ERROR"} {
		leaves = append(leaves, Symbol(word))
	}
	return tb, leaves
}

// withRow replaces the columns of e by the values of a row.
func withRow(e *Expr, b *vector.Batch, row int) *Expr {
	if e.Kind == KindColumn {
		return Literal(e.Type, b.Columns[e.Index].Get(row))
	}
	copied := *e
	copied.Args = nil
	for _, arg := range e.Args {
		copied.Args = append(copied.Args, withRow(arg, b, row))
	}
	return &copied
}

// TestRandomCalls applies every function to random arguments, including the results of others. A batch must give what
// its rows give alone and as literals, where other kernels run. CanFail must cover every failure and overflow.
func TestRandomCalls(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	tb, leaves := edgeCases(t)
	pool := slices.Clone(leaves)
	argument := func() *Expr {
		if r.IntN(4) == 0 {
			return pool[r.IntN(len(pool))]
		}
		return leaves[r.IntN(len(leaves))]
	}
	names := slices.Sorted(maps.Keys(functions))
	for _, name := range slices.Concat(names, slices.Repeat([]string{"CAST", "TRY_CAST", "+", "*", "/", "<"}, 8), names) {
		f, calls := functions[name], 0
		if f.typing == nil && !strings.HasSuffix(name, "CAST") {
			continue
		}
		for attempt := 0; attempt < 5000 && calls < prereq.Size(6, 25); attempt++ {
			e, err := randomCall(r, tb.Settings, name, argument)
			if err != nil {
				continue
			}
			calls++
			repeats := e.contains(func(e *Expr) bool { return e.Name == "REPEAT" })
			if e.Deterministic() && checkRows(t, tb, e) && len(e.Args) > 0 && !repeats {
				pool = append(pool, e)
			}
		}
		if calls == 0 {
			t.Errorf("found no arguments for %s", name)
		}
	}
}

func randomCall(r *rand.Rand, s Settings, name string, argument func() *Expr) (*Expr, error) {
	switch name {
	case "CAST":
		return Cast(s, argument(), argument().Type)
	case "TRY_CAST":
		return TryCast(s, argument(), argument().Type)
	}
	params := strings.Fields(functions[name].params)
	var args []*Expr
	for i := 0; i < len(params); i++ {
		param := params[i]
		if strings.ContainsAny(param, "?*") && r.IntN(3) == 0 {
			break
		}
		if strings.HasSuffix(param, "*") {
			i--
		}
		_, key, _ := strings.Cut(strings.TrimRight(param, "?*"), ":")
		arg := argument()
		for !paramKinds[key].accepts(arg.Type) && arg.Type.Kind != types.Null {
			arg = argument()
		}
		args = append(args, arg)
	}
	return Call(s, name, args...)
}

// checkRows reports whether e succeeds.
func checkRows(t *testing.T, tb *table, e *Expr) bool {
	sql := display.Prefix(e.Format(func(i int) string { return string(rune('a' + i)) }), 300)
	defer func() {
		if p := recover(); p != nil {
			panic(fmt.Sprint(sql, ": ", p))
		}
	}()
	together, overflows, err := tb.run(e)
	if (err != nil || overflows > 0) && !e.CanFail() {
		t.Errorf("%s cannot fail, but has %d overflows and %v", sql, overflows, err)
	}
	failed, _ := errors.AsType[*RowError](err)
	for row := range randomRows {
		single, noColumns := table{Settings: tb.Settings}, table{Settings: tb.Settings, batch: vector.Batch{Len: 1}}
		single.batch.Slice(&tb.batch, row, row+1)
		alone, n, errAlone := single.run(e)
		constant, _, errConstant := noColumns.run(withRow(e, &tb.batch, row))
		overflows -= n
		switch {
		case !slices.Equal(alone, constant):
			t.Errorf("%s in row %d: %v, %v, but with literals %v, %v", sql, row, alone, errAlone, constant, errConstant)
		case failed != nil && failed.Row == row && errAlone == nil,
			failed == nil && !slices.Equal(alone, together[row:row+1]):
			t.Errorf("%s in row %d: %v, %v, but in a batch %v, %v", sql, row, alone, errAlone, together, err)
		}
	}
	if err == nil && overflows != 0 {
		t.Errorf("%s has %d more overflows in a batch", sql, overflows)
	}
	return err == nil
}
