package logical

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// samples returns different values of a type, each with one part set. It sets every part, however deep. A
// type that contains itself is nested once. outer has the types around t.
func samples(t reflect.Type, outer ...reflect.Type) (all []reflect.Value) {
	if first := slices.Index(outer, t); first >= 0 && slices.Contains(outer[first+1:], t) {
		return nil
	}
	integer := types.Of(types.Int)
	if leaves, ok := map[reflect.Type][]any{
		reflect.TypeFor[*expr.Expr]():     {expr.Column(0, integer), expr.Column(1, integer)},
		reflect.TypeFor[aggregate.Call](): {aggregate.Call{Name: "MIN"}, aggregate.Call{Name: "MAX"}},
		reflect.TypeFor[*time.Location](): {time.UTC, time.FixedZone("other", 1)},
		reflect.TypeFor[*Node]():          {new(Node), new(Node)},
		reflect.TypeFor[*Source]():        {new(Source), new(Source)},
		reflect.TypeFor[*connect.Table](): {
			&connect.Table{Name: "t"}, &connect.Table{Name: "t", Database: "prod"},
			&connect.Table{Name: "t", Options: map[string]string{"a": "b=c"}},
			&connect.Table{Name: "t", Options: map[string]string{"a=b": "c"}},
		},
	}[t]; ok {
		return mapped(leaves, reflect.ValueOf)
	}
	add := func(set func(v reflect.Value)) {
		all = append(all, reflect.New(t).Elem())
		set(all[len(all)-1])
	}
	within := func(part reflect.Type, set func(v, part reflect.Value)) {
		for _, sample := range samples(part, append(slices.Clip(outer), t)...) {
			add(func(v reflect.Value) { set(v, sample) })
		}
	}
	switch t.Kind() {
	case reflect.Bool:
		add(func(v reflect.Value) { v.SetBool(true) })
	case reflect.String:
		add(func(v reflect.Value) { v.SetString("a") })
		add(func(v reflect.Value) { v.SetString("b") })
	case reflect.Pointer:
		within(t.Elem(), func(v, part reflect.Value) { v.Set(reflect.New(t.Elem())); v.Elem().Set(part) })
	case reflect.Slice:
		within(t.Elem(), func(v, part reflect.Value) { v.Set(reflect.Append(v, part)) })
		within(t.Elem(), func(v, part reflect.Value) { v.Set(reflect.Append(v, reflect.Zero(t.Elem()), part)) })
	case reflect.Map:
		within(t.Elem(), func(v, part reflect.Value) { v.Set(reflect.MakeMap(t)); v.SetMapIndex(reflect.ValueOf("a"), part) })
	case reflect.Array:
		for i := range t.Len() {
			within(t.Elem(), func(v, part reflect.Value) { v.Index(i).Set(part) })
		}
	case reflect.Struct:
		for i := range t.NumField() {
			within(t.Field(i).Type, func(v, part reflect.Value) { v.Field(i).Set(part) })
		}
	default:
		add(func(v reflect.Value) { v.Set(reflect.ValueOf(1).Convert(t)) })
		add(func(v reflect.Value) { v.Set(reflect.ValueOf(2).Convert(t)) })
	}
	return all
}

func TestEveryFieldOfAnOperatorIsInItsKey(t *testing.T) {
	numbers, seen := map[any]int{}, map[string]string{}
	number := func(to any) int {
		if numbers[to] == 0 {
			numbers[to] = len(numbers) + 1
		}
		return numbers[to]
	}
	for _, op := range []Operator{
		Scan{}, OneRow{}, Filter{}, RuntimeFilter{}, Project{}, Expand{}, Union{}, Unnest{}, Normalize{}, Versions{},
		Window{}, Aggregate{}, Partial{}, Rank{}, Over{}, Join{}, Lookup{}, Match{},
	} {
		for _, v := range append(samples(reflect.TypeOf(op)), reflect.ValueOf(op)) {
			key, text := string(AppendKey(nil, v.Interface(), number)), fmt.Sprintf("%#v", v)
			if other, taken := seen[key]; taken {
				t.Errorf("%s has the key of %s", text, other)
			}
			seen[key] = text
		}
	}
}

func TestExpressionsFindsThoseOfAllFields(t *testing.T) {
	e := expr.Column(0, types.Of(types.Int))
	for want, op := range []Operator{
		Join{}, Join{Condition: e}, Match{Define: map[string]*expr.Expr{"A": e}, Measures: []*expr.Expr{e}},
		Expand{Rows: [][]*expr.Expr{{e, e}, {e}}},
	} {
		if got := Expressions(op); len(got) != want {
			t.Errorf("%#v has %d expressions, want %d", op, len(got), want)
		}
	}
}
