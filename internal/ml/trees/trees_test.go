package trees

import (
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/ml/model"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// predict reads a file and scores some columns of texts, float64s and nils.
func predict(
	provide func(*model.Model, string, Options), o Options, file []byte, names []string, columns map[string][]any,
	classes bool,
) (rows [][]float64, _ error) {
	m := &model.Model{Outputs: []types.Field{{Name: "out", Type: types.Of(types.Double)}}}
	if classes {
		m.Outputs[0].Type = types.ArrayOf(m.Outputs[0].Type)
	} else if o.Classes != nil {
		m.Outputs[0].Type = types.Of(types.Int)
	}
	in := new(vector.Batch)
	for _, name := range names {
		t := types.Of(types.Double)
		if slices.ContainsFunc(columns[name], func(v any) bool { _, ok := v.(string); return ok }) {
			t = types.String()
		}
		column := vector.New(t)
		for _, v := range columns[name] {
			x := vector.Value{Null: v == nil}
			x.Str, _ = v.(string)
			x.Float, _ = v.(float64)
			column.Append(x)
		}
		m.Inputs, in.Columns = append(m.Inputs, types.Field{Name: name, Type: t}), append(in.Columns, column)
		in.Len = column.Len()
	}
	provide(m, "file", o)
	version, err := m.Read(file)
	if err != nil {
		return nil, err
	}
	p, err := m.Open(version)
	if err != nil {
		return nil, err
	}
	out := m.NewResults()
	if err := p.Predict(context.Background(), in, out); err != nil {
		return nil, err
	}
	for row := range in.Len {
		if err := out.Failures[row]; err != nil {
			return nil, err
		}
		x := out.Columns[0].Get(row)
		rows = append(rows, nil)
		if !classes {
			rows[row] = []float64{x.Float + float64(x.Int)}
		}
		for rest := x.Str; rest != ""; rows[row] = append(rows[row], x.Float) {
			x, rest = vector.Unpack(rest)
		}
	}
	return rows, nil
}

func read(t testing.TB, path string) string {
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

const fraudModel = "../../../examples/fraud/v1.json"

var (
	houses = map[string][]any{
		"Size": {1.0, nil, 3.0, 3.0, 3.0, 3.0}, "city": {"Bern", "Bern", "Zürich", "Bern", "?", nil},
	}
	payments = map[string][]any{"amount": {400.0}, "payments": {9.0}, "average": {nil}}
)

func score(file string, columns map[string][]any) string {
	provide := XGBoost
	if columns["city"] != nil {
		provide = LightGBM
	}
	rows, err := predict(provide, Options{}, []byte(file), slices.Sorted(maps.Keys(columns)), columns, false)
	return fmt.Sprint(rows, err)
}

func TestFilesAreReadOrRefusedByName(t *testing.T) {
	small, fraud := read(t, "testdata/small.txt"), read(t, fraudModel)
	edit := func(file, from, to string) string { return strings.Replace(file, from, to, 1) }
	const prices = "[[10] [10] [20] [30] [30] [30]] <nil>"
	for i, c := range []struct {
		file    string
		columns map[string][]any
		want    string
	}{
		{small, houses, prices},
		{"\uFEFF" + strings.ReplaceAll(small, "\n", "\r\n"), houses, prices},
		{edit(small, "v4", "v5"), houses, `the format "v5" is not supported`},
		{edit(small, "=regression", "=custom"), houses, `the objective "custom" is not supported`},
		{edit(small, "right_child=1", "right_child=0"), houses, "damaged"},
		{small[:strings.Index(small, "parameters:")], houses, "damaged"},
		{edit(small, "-1:0:1:2", "-1:0:1:50"), houses, "which features its pandas categories belong to"},
		{edit(small, `"Bern", "Z\u00fcrich", "Basel"`, "1, 2, 9007199254740993"), houses, "too large"},
		{fraud, houses, "it is a model of XGBoost"},
		{small, map[string][]any{"city": {"Bern"}}, `no input is named like its feature "size"`},
		{small, map[string][]any{"city": {1.0}, "size": {1.0}}, "make it a STRING"},
		{small, payments, "it is a model of LightGBM"},
		{edit(fraud, `"version":[3,2,`, `"version":[4,0,`), payments, "XGBoost 4.0.0 is not supported"},
		{edit(fraud, `"version":[3,2,`, `"version":[3,5,`), payments, "with a version from 1.6 to 3.4"},
		{edit(fraud, `"left_children":[1,`, `"left_children":[0,`), payments, "damaged"},
		{edit(edit(fraud, `[3,2,0]`, `[1,6,2]`), `nodes":[]`, `nodes":[0]`), payments, "splits of XGBoost 1"},
		{fraud[:len(fraud)/2], payments, "damaged"},
		{"\x80\x04", payments, "pickle"},
		{"", payments, "save_model"},
	} {
		if got := score(c.file, c.columns); !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %s, want %s", i, got, c.want)
		}
	}
}

func TestFormsOfXGBoostFiles(t *testing.T) {
	// The tree gives 2 to the left and 4 to the right, and sends missing values left.
	trees := func(threshold, more string) string {
		return `"model":{` + more + `"gbtree_model_param":{"num_trees":"1"},"tree_info":[0],"trees":[{
			"left_children":[1,-1,-1],"right_children":[2,-1,-1],"split_indices":[0,0,0],"split_type":[0,0,0],
			"default_left":[1,0,0],"split_conditions":[` + threshold + `,2,4]}]}`
	}
	cats := func(enc string) string { return `"name":"gbtree",` + trees("1", `"cats":{"enc":[`+enc+`]},`) }
	const gbtree, half = `"name":"gbtree",`, `"weight_drop":[0.5],`
	numbers, extremes := []any{0.0, 1.0}, []any{nil, math.Inf(-1), 0.0, math.Inf(1)}
	for i, c := range []struct {
		minor   int
		booster string
		values  []any
		want    string
	}{
		{2, `"name":"dart",` + half + `"gbtree":{` + gbtree + trees("1", "") + `}`, numbers, "[[1] [2]]"},
		{3, gbtree + half + trees("1", ""), numbers, "[[1] [2]]"},
		{4, gbtree + trees("1", half), numbers, "[[1] [2]]"},
		{4, gbtree + trees("1", `"weight_drop":[1,1],`), numbers, "damaged"},
		{3, gbtree + trees("-Infinity", ""), extremes, "[[2] [4] [4] [4]]"},
		{3, gbtree + trees("Infinity", ""), extremes, "[[2] [2] [2] [4]]"},
		{3, gbtree + trees("true", ""), numbers, "damaged"},
		{4, cats(`{"offsets":[0,1,3],"values":[122,-61,-87]}`), []any{"z", "é"}, "[[2] [4]]"},
		{3, cats(`{"offsets":[0,2,3],"values":[-61,-87,97]}`), []any{"a"}, "not ASCII"}, // These were éa and b.
		{4, cats(`{"offsets":[0,1,2],"values":[122,-61]}`), []any{"z"}, "not ASCII"},
		{4, cats(`{"type":12,"values":[1,-1]}`), []any{1.0, 65535.0}, "[[2] [4]]"},
		{4, cats(`{"type":11,"values":[1,-1]}`), []any{1.0, -1.0}, "[[2] [4]]"},
	} {
		file := fmt.Sprintf(`{"version":[3,%d,0],"learner":{"objective":{"name":"reg:squarederror"},
			"learner_model_param":{"base_score":"[0]","num_feature":"1"},"gradient_booster":{%s}}}`, c.minor, c.booster)
		got := score(file, map[string][]any{"x": c.values})
		if !strings.Contains(got, c.want) {
			t.Errorf("case %d: got %s, want %s", i, got, c.want)
		}
	}
}

// The fixture is testdata/small.txt as checkpoints have it.
func TestStoredTreesOfFormat1(t *testing.T) {
	stored := func(m *model.Model, file string, o Options) {
		LightGBM(m, file, o)
		m.Read = func(content []byte) ([]byte, error) { return content, nil }
	}
	fixture := []byte(read(t, "testdata/format1.bin"))
	got, err := predict(stored, Options{}, fixture, []string{"Size", "city"}, houses, false)
	if want := "[[10] [10] [20] [30] [30] [30]]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v and %v, want %s", got, err, want)
	}
}

func TestTreesAfterTheBestIterationAreInDoubt(t *testing.T) {
	for _, c := range []struct {
		best, total      int
		iterations, want string
	}{
		{0, 2, "", ""}, {2, 2, "", ""}, {1, 2, All, ""}, {1, 2, Best, ""},
		{1, 2, "", "set 'iterations'"}, {0, 2, Best, "no best iteration"}, {0, 0, All, "another path"},
	} {
		leaf := tree{Nodes: make([]node, 1)}
		f := &forest{XGBoost: true, Trees: []tree{leaf, leaf}, Best: c.best, Total: c.total}
		p, err := newPredictor(f, Options{Iterations: c.iterations}, nil, nil)
		got := model.Describe(p).Doubt
		if err != nil {
			got = err.Error()
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func FuzzReaders(f *testing.F) {
	f.Add(read(f, "testdata/small.txt"))
	f.Add(read(f, fraudModel))
	f.Add("{L\x00\x00\x00\x00\x00\x00\x00\x07version[$l#i\x01\x00\x00\x00\x03}")
	f.Fuzz(func(_ *testing.T, file string) { // Neither may panic or hang.
		score(file, houses)
		score(file, payments)
	})
}
