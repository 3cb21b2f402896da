package streamtest

import (
	"reflect"
	"slices"
	"time"
)

var timeType = reflect.TypeFor[time.Time]()

// inUTC returns a copy of a record in which all times are in UTC and have no monotonic reading. reflect.DeepEqual then
// agrees with Time.Equal. The copy is for comparing only: values such as netip.Addr rely on addresses.
func inUTC(record any) any {
	utcCopier{}.replace(reflect.ValueOf(&record).Elem())
	return record
}

// equal is reflect.DeepEqual, except that times at any depth are compared as by Time.Equal.
func equal(a, b any) bool { return reflect.DeepEqual(a, b) || reflect.DeepEqual(inUTC(a), inUTC(b)) }

// unmatched pairs equal records of got and want, in any order, and returns the rest of each.
func unmatched(got, want []any) (extra, missing []any) {
	extra, missing = slices.Clone(got), slices.Clone(want)
	for _, form := range []func(any) any{func(v any) any { return v }, inUTC} {
		forms := make([]any, len(missing))
		for i, w := range missing {
			forms[i] = form(w)
		}
		extra = slices.DeleteFunc(extra, func(v any) bool {
			v = form(v)
			i := slices.IndexFunc(forms, func(w any) bool { return reflect.DeepEqual(v, w) })
			if i >= 0 {
				missing, forms = slices.Delete(missing, i, i+1), slices.Delete(forms, i, i+1)
			}
			return i >= 0
		})
	}
	return extra, missing
}

// utcCopier maps the pointers that it has followed to their copies, so that it ends on cycles.
type utcCopier map[any]reflect.Value

func (c utcCopier) copy(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	c.replace(out)
	return out
}

// replace converts the times in v, which is addressable, and replaces what v refers to by converted copies.
func (c utcCopier) replace(v reflect.Value) {
	if v.IsZero() {
		return
	}
	t := v.Type()
	v = reflect.NewAt(t, v.Addr().UnsafePointer()).Elem() // makes an unexported field settable
	switch t.Kind() {
	case reflect.Struct:
		if t.ConvertibleTo(timeType) {
			v.Set(reflect.ValueOf(v.Convert(timeType).Interface().(time.Time).UTC()).Convert(t))
			return
		}
		for _, field := range v.Fields() {
			c.replace(field)
		}
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Slice {
			v.Set(reflect.AppendSlice(reflect.MakeSlice(t, 0, v.Len()), v))
		}
		for i := range v.Len() {
			c.replace(v.Index(i))
		}
	case reflect.Map:
		out := reflect.MakeMapWithSize(t, v.Len())
		for key, value := range v.Seq2() {
			out.SetMapIndex(utcCopier(nil).copy(key), c.copy(value))
		}
		if out.Len() == v.Len() { // otherwise two keys are one instant, and the map is compared as it is
			v.Set(out)
		}
	case reflect.Interface:
		v.Set(c.copy(v.Elem()))
	case reflect.Pointer:
		if c == nil { // in a map key, where the address counts
			return
		}
		out, seen := c[v.Interface()]
		if !seen {
			out = reflect.New(t.Elem())
			c[v.Interface()] = out
			out.Elem().Set(v.Elem())
			c.replace(out.Elem())
		}
		v.Set(out)
	}
}
