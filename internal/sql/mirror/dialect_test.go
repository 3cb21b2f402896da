package mirror

import (
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/connector/shared/mirrortable"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

const (
	storedResults        = "testdata/flinkcdc/results.tsv.gz"
	nullCell, failedCell = `\N`, `\E`
)

var recording = flag.String("flink-cdc", storedResults, "what testdata/flinkcdc/Record.java has recorded")

// recordedTable is the source of the recorded expressions.
type recordedTable struct {
	mirrortable.Source
	fields []types.Field
	cells  [][]string // by column and row
	rows   vector.Batch
}

func (r *recordedTable) Columns(*dblog.Definition) ([]types.Field, mirrortable.Parser, error) {
	return r.fields, nil, nil
}

func checked[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (r *recordedTable) addColumn(s expr.Settings, declaration string, cells []string) {
	name, kind, _ := strings.Cut(declaration, " ")
	t := checked(syntax.ParseExpr(&syntax.Source{Text: "CAST(NULL AS " + kind + ")"})).Type
	column := vector.NewBatch([]types.Type{t}).Columns[0]
	for _, cell := range cells {
		text := expr.Literal(types.String(), vector.Value{Str: strings.ReplaceAll(cell, `\t`, "\t"), Null: cell == nullCell})
		column.Append(expr.Fold(s, checked(expr.Cast(s, text, t))).Value)
	}
	r.fields, r.cells = append(r.fields, types.Field{Name: name, Type: t}), append(r.cells, cells)
	r.rows.Columns, r.rows.Len = append(r.rows.Columns, column), len(cells)
}

func (r *recordedTable) evaluate(s expr.Settings, e *expr.Expr, row int) string {
	var one vector.Batch
	one.Slice(&r.rows, row, row+1)
	values, err := expr.Compile(checked(expr.Cast(s, e, types.String())), &expr.Runtime{Settings: s}).Eval(&one)
	if err != nil {
		return failedCell + err.Error()
	} else if values.Get(0).Null {
		return nullCell
	}
	return strings.ReplaceAll(values.Get(0).Str, "\t", `\t`)
}

// canonical removes the differences in the spelling of a value.
func canonical(t types.Type, cell string) string {
	number, isNumber := new(big.Rat).SetString(cell)
	switch {
	case isNumber && t.Kind == types.Float:
		single, _ := number.Float32()
		return fmt.Sprint(single)
	case isNumber && t.Kind == types.Double:
		double, _ := number.Float64()
		return fmt.Sprint(double)
	case isNumber && t.IsNumeric():
		return number.String()
	case t.Kind == types.Boolean && cell[0] != '\\':
		return strings.ToLower(cell)
	case t.IsTimestamp() && strings.Contains(cell, "."):
		return strings.TrimSuffix(strings.TrimRight(cell, "0"), ".")
	}
	return cell
}

// explains reports whether a warning can be the reason why a row differs. Some are only about certain values.
func explains(warning, expression, inputs string) bool {
	switch warning {
	case negationWarning, unknownWarning, concatWarning:
		lacksElse := strings.Count(expression, "CASE") > strings.Count(expression, "ELSE")
		return strings.Contains(inputs, nullCell) || lacksElse || strings.Contains(expression, "NULLIF") ||
			strings.Contains(expression, "<> NULL")
	case lengthWarning:
		return strings.Contains(inputs, "😀")
	case trimWarning:
		return strings.Contains(inputs, `\t`) || strings.Contains(expression, "LEADING")
	}
	return true
}

func TestExpressionsAreEqualToFlinkCDCsOrReported(t *testing.T) {
	file := checked(os.Open(*recording))
	defer file.Close()
	p := parse(t, fromMySQL+toIceberg+"pipeline: {local-time-zone: Europe/Berlin}")
	table := &recordedTable{Source: p.source}
	p.source = table
	verdicts, onlyReasons := map[string]int{}, map[string]int{}
	for line := range strings.Lines(string(checked(io.ReadAll(checked(gzip.NewReader(file)))))) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if cells[0] == "column" {
			table.addColumn(p.settings, cells[1], cells[2:])
			continue
		}
		verdict, warnings := table.compare(t, p, cells[0], cells[1], cells[2:])
		verdicts[verdict]++
		if verdict == "warned" && len(warnings) == 1 {
			onlyReasons[warnings[0]]++
		}
	}
	t.Log(verdicts)
	const reasons = 15 // Each warning but those of the zone and the namespace is the only one for some difference.
	want := map[string]int{
		"equal": 1430, "equal despite a warning": 785, "warned": 995, "an overflow fails the table": 79, "refused": 44,
		"refused by Flink CDC": 667,
	}
	if *recording == storedResults && (!maps.Equal(verdicts, want) || len(onlyReasons) != reasons) {
		t.Errorf("got %v, want %v; the reasons are %v", verdicts, want, onlyReasons)
	}
}

// compare fails the test for a row that differs without a warning that explains it.
func (r *recordedTable) compare(t *testing.T, p *Pipeline, key, text string, want []string) (string, []string) {
	if len(want) == 0 {
		return "refused by Flink CDC", nil
	}
	rule := &section{options: map[string]string{"source-table": "app.t", key: text}, errs: new([]error)}
	if key == "projection" {
		rule.options[key] += " AS x"
	}
	p.transforms = []*transform{readTransform(rule)}
	in, err := p.bind(&dblog.Definition{Schema: "app", Table: "t", WholeRows: true})
	if err != nil || *rule.errs != nil {
		return "refused", nil
	}
	e, warnings := in.columns["x"], p.deviationsOf(in)
	if key == "filter" {
		e = checked(expr.Call(p.settings, "IS TRUE", in.filter))
	}
	verdict := []string{"equal", "equal despite a warning"}[min(len(warnings), 1)]
	for row, cell := range want {
		got := r.evaluate(p.settings, e, row)
		var inputs []string
		for _, column := range inputsOf(nil, e) {
			inputs = append(inputs, r.cells[column][row])
		}
		switch {
		case cell == failedCell || canonical(e.Type, got) == canonical(e.Type, cell):
		case slices.ContainsFunc(warnings, func(w string) bool { return explains(w, text, strings.Join(inputs, " ")) }):
			verdict = "warned"
		case strings.HasPrefix(got, failedCell) && strings.Contains(got, "overflow"):
			verdict = "an overflow fails the table"
		default:
			t.Errorf("%s %s of %q: got %q, Flink CDC has %q; warnings: %.20q", key, text, inputs, got, cell, warnings)
			return "silent", nil
		}
	}
	return verdict, warnings
}
