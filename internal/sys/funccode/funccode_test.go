package funccode

import (
	"bytes"
	"os"
	"reflect"
	"strings"
	"testing"
)

type record struct{ a, b string }

var calls int

func TestFunctions(t *testing.T) {
	x, y := os.Args[0], t.Name()
	all := []struct {
		class    string // equal for equal functions
		harmless bool
		f        func(record) string
	}{
		{"a", true, func(r record) string { return r.a }},
		{"a", true, func(other record) string {
			return other.a
		}},
		{"b", true, func(r record) string { return r.b }},
		{"lower", true, func(r record) string { return strings.ToLower(r.a) }},
		{"lower", true, func(r record) string { return strings.ToLower(r.a) }},
		{"upper", true, func(r record) string { return strings.ToUpper(r.a) }},
		{"slash", false, func(r record) string { return r.a + "/" + r.b }},
		{"slash", false, func(r record) string { return r.a + "/" + r.b }},
		{"colon", false, func(r record) string { return r.a + ":" + r.b }},
		{"x", false, func(record) string { return x }},
		{"y", false, func(record) string { return y }},
		{"counts", false, func(r record) string { calls++; return r.a }},
		{"calls", false, func(r record) string { return os.Getenv(r.a) }},
		{"loops", false, func(r record) string {
			for r.a[0] != 'x' {
				r.a, r.b = r.b, r.a
			}
			return r.a
		}},
	}
	for _, a := range all {
		if IsHarmless(a.f) != a.harmless {
			t.Errorf("%s: want harmless = %v", a.class, a.harmless)
		}
		for _, b := range all {
			sameShape := bytes.Equal(Shape(reflect.ValueOf(a.f)), Shape(reflect.ValueOf(b.f)))
			if Equal(a.f, b.f) != (a.class == b.class) || a.class == b.class && !sameShape {
				t.Errorf("%s and %s: equal = %v, same shape = %v", a.class, b.class, Equal(a.f, b.f), sameShape)
			}
		}
	}
}

func TestClosuresOfOneLiteralDiffer(t *testing.T) {
	column := func(i int) func([]int) int { return func(row []int) int { return row[i] } }
	first, text := column(0), new(bytes.Buffer)
	if Equal(first, column(1)) || !Equal(first, first) || !Equal(text.Len, text.Len) {
		t.Error("want two closures to differ, and a closure and a method to equal themselves")
	}
}
