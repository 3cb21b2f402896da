package serde

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestSuspectedRenames(t *testing.T) {
	type stats struct{ Orders int32 }
	type node struct {
		Next *node
		Text string
	}
	containers := []func(reflect.Type) reflect.Type{
		func(t reflect.Type) reflect.Type { return t }, reflect.SliceOf, reflect.PointerTo,
		func(t reflect.Type) reflect.Type { return reflect.MapOf(reflect.TypeFor[string](), t) },
		func(t reflect.Type) reflect.Type {
			return reflect.StructOf([]reflect.StructField{{Name: "In", Type: t}})
		},
	}
	field := func(name string, v any, tag reflect.StructTag) reflect.Type {
		return reflect.StructOf([]reflect.StructField{
			{Name: "Kept", Type: reflect.TypeFor[bool]()}, {Name: name, Type: reflect.TypeOf(v), Tag: tag},
		})
	}
	orders, tagged := field("Orders", int32(0), ""), field("Count", int32(0), `state:"was=Orders"`)
	reused := reflect.TypeFor[struct {
		Kept   bool
		Count  int32 `state:"was=Orders"`
		Orders int32
	}]()
	widened := reflect.TypeFor[struct {
		Kept   bool
		Count  int64 `state:"was=Orders"`
		Orders int32
	}]()
	for _, c := range []struct {
		was, now reflect.Type
		dropped  int
		want     string
	}{
		{orders, field("Count", int32(0), ""), 1, "renamed to Count"},
		{orders, field("Count", int64(0), ""), 1, "renamed to Count"},
		{orders, field("Count", new(int32), ""), 1, "renamed to Count"},
		{orders, field("Count", int32(0), `state:"was=Order"`), 1, "renamed to Count"},
		{field("A", node{}, ""), field("B", node{}, ""), 1, "renamed to B"},
		{orders, field("Stats", stats{}, ""), 1, "moved to"},
		{field("Stats", stats{}, ""), orders, 1, "moved to"},
		{orders, field("Note", "", ""), 1, "[]"},
		{orders, field("List", node{}, ""), 1, "[]"},
		{orders, tagged, 0, "[]"},
		{tagged, orders, 0, "[]"},
		{orders, reused, 0, "has no effect"},
		{tagged, reused, 0, "[]"},
		{reused, widened, 0, "[]"},
	} {
		for _, outer := range containers {
			for _, inner := range containers {
				got := Compatible(schemaOf(outer(inner(c.was)), nil), schemaOf(outer(inner(c.now)), nil))
				if got.Err() != nil || len(got.Dropped) != c.dropped || (got.Suspected == nil) != (c.want == "[]") ||
					!strings.Contains(fmt.Sprint(got.Suspected), c.want) {
					t.Errorf("%v to %v: %+v", outer(inner(c.was)), c.now, got)
				}
			}
		}
	}
	stored := schemaOf(tagged, nil)
	ForgetFormerNames(stored)
	if Compatible(stored, schemaOf(orders, nil)).Suspected == nil {
		t.Error("a rollback to an earlier release loses the field unnoticed")
	}
}
