package logical

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// AppendKey appends bytes that identify an operator, or any other plain data of a plan. It covers every field, so a new
// one cannot be forgotten. shared numbers the nodes and sources that the data refers to.
//
// Checkpoints store hashes of keys. Fields with their zero value are left out, so that adding one changes no key.
// A field is named by its tag stored, and an operator by storedNames, so that renaming one changes no key either. Data
// whose keys are only compared within a process needs neither, and goes by its Go names. The name "-" leaves out
// a field that changes no row, so that an operator can gain a check and keep its key.
func AppendKey(b []byte, data any, shared func(any) int) []byte {
	k := keyWriter{b, shared}
	k.text(cmp.Or(storedNames[reflect.TypeOf(data)], reflect.TypeOf(data).Name()))
	k.value(reflect.ValueOf(data))
	return k.key
}

// storedNames has all operators. Checkpoints depend on these names.
var storedNames = map[reflect.Type]string{
	reflect.TypeFor[Aggregate]():      "Aggregate",
	reflect.TypeFor[Expand]():         "Expand",
	reflect.TypeFor[Filter]():         "Filter",
	reflect.TypeFor[Join]():           "Join",
	reflect.TypeFor[KeyRows]():        "KeyRows",
	reflect.TypeFor[Lookup]():         "Lookup",
	reflect.TypeFor[Match]():          "Match",
	reflect.TypeFor[Normalize]():      "Normalize",
	reflect.TypeFor[OneRow]():         "OneRow",
	reflect.TypeFor[Over]():           "Over",
	reflect.TypeFor[Partial]():        "Partial",
	reflect.TypeFor[partitions]():     "partitions",
	reflect.TypeFor[Predict]():        "Predict",
	reflect.TypeFor[probe]():          "probe",
	reflect.TypeFor[Project]():        "Project",
	reflect.TypeFor[Rank]():           "Rank",
	reflect.TypeFor[RuntimeFilter]():  "RuntimeFilter",
	reflect.TypeFor[reuse]():          "reuse",
	reflect.TypeFor[Scan]():           "Scan",
	reflect.TypeFor[TemporalFilter](): "TemporalFilter",
	reflect.TypeFor[Train]():          "Train",
	reflect.TypeFor[Union]():          "Union",
	reflect.TypeFor[Unnest]():         "Unnest",
	reflect.TypeFor[Versions]():       "Versions",
	reflect.TypeFor[Window]():         "Window",
}

type keyWriter struct {
	key    []byte
	shared func(any) int
}

func (k *keyWriter) number(n int64) { k.key = binary.AppendVarint(k.key, n) }

func (k *keyWriter) text(s string) { k.key = types.AppendKeyString(k.key, s) }

func appendColumnKey(b []byte, index int) []byte { return types.AppendKeyInts(b, index) }

func (k *keyWriter) value(v reflect.Value) {
	if v.IsZero() {
		k.key = append(k.key, 0)
		return
	}
	k.key = append(k.key, 1)
	switch x := v.Interface().(type) {
	case *expr.Expr:
		k.key = x.AppendKey(k.key, appendColumnKey)
	case aggregate.Call:
		k.key = x.AppendKey(k.key, appendColumnKey)
	case types.Type:
		k.key = x.AppendKey(k.key)
	case *time.Location:
		k.text(x.String())
	case *Node, *Source:
		k.number(int64(k.shared(x)))
	case *connect.Table: // its other fields are the same for all tables that a job reads
		for _, part := range []any{x.Database, x.Name, x.Options, x.Columns, x.PrimaryKey} {
			k.value(reflect.ValueOf(part))
		}
		if x.Search != (connect.Search{}) {
			k.value(reflect.ValueOf(x.Search))
		}
	case *connect.OpenedModel: // The rest follows from its definition, or changes no prediction.
		m := x.Definition
		for _, part := range []any{m.Name, m.Options, m.Inputs, m.Outputs} {
			k.value(reflect.ValueOf(part))
		}
	default:
		k.parts(v)
	}
}

func (k *keyWriter) parts(v reflect.Value) {
	switch kind := v.Kind(); {
	case kind == reflect.Bool: // it is not zero
	case v.CanInt():
		k.number(v.Int())
	case v.CanUint():
		k.number(int64(v.Uint()))
	case v.CanFloat():
		k.number(int64(math.Float64bits(v.Float())))
	case kind == reflect.String:
		k.text(v.String())
	case kind == reflect.Pointer:
		k.value(v.Elem())
	case kind == reflect.Slice || kind == reflect.Array:
		k.number(int64(v.Len()))
		for i := range v.Len() {
			k.value(v.Index(i))
		}
	case kind == reflect.Map && v.Type().Key().Kind() == reflect.String:
		names := v.MapKeys()
		slices.SortFunc(names, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		k.number(int64(len(names)))
		for _, name := range names {
			k.text(name.String())
			k.value(v.MapIndex(name))
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			if field.IsZero() || field.Kind() == reflect.Slice && field.Len() == 0 {
				continue
			}
			if declared := v.Type().Field(i); declared.Tag.Get("stored") != "-" {
				k.text(cmp.Or(declared.Tag.Get("stored"), declared.Name))
				k.value(field)
			}
		}
		k.text("")
	default:
		panic(fmt.Errorf("a plan cannot hold a %s, because it cannot be compared", v.Type()))
	}
}

// Expressions returns all expressions of an operator.
func Expressions(op Operator) (all []*expr.Expr) {
	var visit func(v reflect.Value)
	visit = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer:
			if e, ok := reflect.TypeAssert[*expr.Expr](v); ok && e != nil {
				all = append(all, e)
			}
		case reflect.Slice, reflect.Array, reflect.Map:
			for _, element := range v.Seq2() {
				visit(element)
			}
		case reflect.Struct:
			for field, value := range v.Fields() {
				if field.IsExported() {
					visit(value)
				}
			}
		}
	}
	visit(reflect.ValueOf(op))
	return all
}
