package expr

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// environments each differ from the first in one dependency. A second run in the same one reveals randomness.
var environments = []struct {
	differs Dependencies
	change  func(*Runtime)
}{
	{0, func(*Runtime) {}},
	{OnRandomness, func(*Runtime) {}},
	{OnZone, func(rt *Runtime) { rt.Zone = time.FixedZone("", -(13*3600 + 17*60 + 5)) }},
	{OnOverflow, func(rt *Runtime) { rt.FailOnOverflow = true }},
	{OnClock, func(rt *Runtime) { rt.Now = func() time.Time { return time.Unix(1e9, 0) } }},
	{OnClock, func(rt *Runtime) { rt.QueryStart = time.Unix(1e9, 0) }},
	{OnWatermark, func(rt *Runtime) { rt.Watermark = func() int64 { return 2 } }},
}

// observe returns the dependencies that change the result of e for some row.
func observe(e *Expr, b *vector.Batch) (seen Dependencies) {
	var first []value
	var row vector.Batch
	for _, environment := range environments {
		rt := &Runtime{
			Zone: time.UTC, Watermark: func() int64 { return 1 },
			Now: func() time.Time { return time.Unix(17e8+14000, 0) },
		}
		environment.change(rt)
		evaluator, results := Compile(e, rt), make([]value, b.Len)
		for i := range results { // one by one, so that a row that fails hides no other
			row.Slice(b, i, i+1)
			if out, err := evaluator.Eval(&row); err == nil {
				results[i].Str = string(out.Pack(nil, 0))
			}
		}
		if first == nil {
			first = results
		} else if !slices.Equal(first, results) {
			seen |= environment.differs
		}
	}
	if e.Dependencies()&OnRandomness != 0 {
		return seen & OnRandomness // it seems to depend on everything
	}
	return seen
}

// dependencyCheck collects, by function, what the calls have declared and shown.
type dependencyCheck struct {
	*testing.T
	declared, seen map[string]Dependencies
}

func (c dependencyCheck) call(e *Expr, b *vector.Batch) {
	if e.Kind != KindCall {
		return
	}
	for _, arg := range e.Args {
		if _, sampled := c.declared[arg.Name]; !sampled || arg.Dependencies() != 0 {
			c.call(arg, b)
		}
	}
	seen := observe(e, b)
	if missing := seen &^ e.Dependencies(); missing != 0 {
		sql := e.Format(func(i int) string { return fmt.Sprint("$", i) })
		c.Errorf("%s does not declare the dependencies %06b", sql, missing)
	}
	c.declared[e.Name] |= e.ownDependencies()
	c.seen[e.Name] |= seen
}

// TestDependencies runs every function in several environments. A result may differ only as the function declares.
func TestDependencies(t *testing.T) {
	c := dependencyCheck{t, map[string]Dependencies{}, map[string]Dependencies{}}
	bound := c.generatedCalls()
	c.writtenCalls()
	for _, f := range functions {
		name, _, _ := strings.Cut(f.name, ",")
		declared, sampled := c.declared[name]
		if !sampled && !bound[name] { // some functions only become calls of others
			t.Errorf("%s has no sample call: add one to writtenCalls, or its kind of argument to edgeCases", name)
		}
		if unseen := declared &^ c.seen[name] &^ OnUserCode; unseen != 0 {
			t.Errorf("no call of %s has shown the dependencies %06b that it declares", name, unseen)
		}
	}
}

// generatedCalls checks one call for each of many signatures, and returns the functions for which it has found one.
func (c dependencyCheck) generatedCalls() (bound map[string]bool) {
	r, bound := rand.New(rand.NewPCG(3, 4)), map[string]bool{}
	tb, leaves := edgeCases(c.T)
	for _, sql := range []string{"ARRAY[m]", "ROW(a, m)", "MAP[c, m]", "ARRAY[l]", "ARRAY[b]", "'%s'", "'yyyy-MM-dd HH'"} {
		leaves = append(leaves, tb.must(c, sql))
	}
	leaves = slices.DeleteFunc(leaves, func(e *Expr) bool { return e.Dependencies() != 0 })
	for _, from := range leaves {
		for _, to := range slices.Concat(tb.types, []types.Type{types.ArrayOf(text), types.ArrayOf(instant)}) {
			for _, cast := range []func(Settings, *Expr, types.Type) (*Expr, error){Cast, TryCast} {
				if e, err := cast(tb.Settings, from, to); err == nil {
					c.call(e, &tb.batch)
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		signatures := map[string]bool{}
		for attempt := 0; attempt < 1000 && len(signatures) < 150 && functions[name].typing != nil; attempt++ {
			e, err := randomCall(r, tb.Settings, name, func() *Expr { return leaves[r.IntN(len(leaves))] })
			if err != nil || e.Name == "REPEAT" && e.Args[1].Index > 0 {
				continue
			}
			bound[name] = true
			if signature := string(e.AppendKey(nil, appendNumber)); !signatures[signature] {
				signatures[signature] = true
				c.call(e, &tb.batch)
			}
		}
	}
	return bound
}

// writtenCalls checks the recorded expressions, whose arguments make sense, and calls that chance does not find.
func (c dependencyCheck) writtenCalls() {
	recorded, err := os.ReadFile("testdata/flink.tsv")
	if err != nil {
		c.Fatal(err)
	}
	for _, line := range append(strings.Split(string(recorded), "\n"),
		"JSON_VALUE('\"2024-01-01 00:00:00\"', '$' RETURNING TIMESTAMP_LTZ)",
		"PRINTF('%s', TO_TIMESTAMP_LTZ(0, 0))",
		"NULLIF(TO_TIMESTAMP_LTZ(0, 0), TIMESTAMP '1970-01-01 00:00:00')",
		"NULLIF(ARRAY[99999999999999999999999999999999999999], ARRAY[.5])",
		"FLOOR(TO_TIMESTAMP_LTZ(0, 0) TO DAY) < CEIL(TO_TIMESTAMP_LTZ(0, 0) TO DAY)",
		"TIMESTAMPDIFF(SECOND, DATE '0001-01-01', DATE '9999-01-01')",
		"99999999999999999999999999999999999999 > .5",
	) {
		tb := &table{batch: vector.Batch{Len: 1}, hide: true}
		sql, _, _ := strings.Cut(line, "\t")
		if e, err := tb.parse(sql); err == nil {
			c.call(e, &tb.batch)
		}
	}
	tb, _ := edgeCases(c.T)
	c.call(tb.must(c, "IF(e, ROW(a, c), NULL)[1]"), &tb.batch)
	user := &UserFunction{Name: "f", Type: integer, New: func() func([]value) (value, error) {
		return func([]value) (value, error) { return value{}, nil }
	}}
	c.call(user.Call(nil), &vector.Batch{Len: 1})
	ref, enclose := Once("x", tb.must(c, "NOW()")) // It cannot be computed alone.
	c.declared[withValue], c.declared[theValue] = enclose(ref).ownDependencies(), ref.Dependencies()
	c.seen[theValue] = observe(enclose(ref), &vector.Batch{Len: 1})
}

func TestDependenciesFollowTypes(t *testing.T) {
	tb, _ := edgeCases(t)
	for sql, want := range map[string]Dependencies{
		"CAST(m AS STRING)":               OnZone,
		"CAST(ARRAY[m] AS ARRAY<DATE>)":   OnZone,
		"CAST(m AS TIMESTAMP_LTZ(0))":     0,
		"CAST(l AS STRING)":               0,
		"CAST(b AS INT)":                  OnOverflow,
		"CAST(c AS INT)":                  0,
		"m < l":                           OnZone,
		"f * f":                           0,
		"EXTRACT(EPOCH FROM m)":           0,
		"HOUR(l)":                         0,
		"HOUR(NOW()) + RAND_INTEGER(3)":   OnClock | OnZone | OnRandomness | OnOverflow,
		"CURRENT_WATERMARK(l) IS NULL":    OnWatermark,
		"DATE_FORMAT(l, 'HH') || MD5('')": 0,
	} {
		if got := tb.must(t, sql).Dependencies(); got != want {
			t.Errorf("%s: got %06b, want %06b", sql, got, want)
		}
	}
}
