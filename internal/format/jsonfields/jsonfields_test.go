package jsonfields

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// generate returns a struct of integers, maps and such structs, whose keys often collide. It may repeat one that it has
// made for the same depth.
func generate(r *rand.Rand, depth int, made map[int][]reflect.Type) reflect.Type {
	if len(made[depth]) > 0 && r.IntN(2) == 0 {
		return made[depth][r.IntN(len(made[depth]))]
	}
	own := fmt.Sprintf("Own%d_%d", depth, len(made[depth]))
	fields := []reflect.StructField{{Name: own, Type: reflect.TypeFor[int]()}}
	names := []string{"A", "Ab", "AB", "C"}
	for _, i := range r.Perm(len(names))[:r.IntN(len(names))] {
		f := reflect.StructField{Name: names[i], Type: reflect.TypeFor[int]()}
		tags := []string{"", "", "-", "A", "ab", "Ab,case:strict", ",embed", "C,embed", ",omitempty", "A'b", "1'"}
		kind := r.IntN(5)
		switch {
		case kind == 0:
			f.Type, tags = reflect.TypeFor[map[string]int](), []string{"", ",embed", ",embed", "A,embed"}
		case kind < 3 && depth > 0:
			f.Type, f.Anonymous = generate(r, depth-1, made), kind == 1
			tags = []string{"", ",embed", ",embed,omitzero", "ab", "C,embed", "-", "'c'"}
			if r.IntN(2) == 0 {
				f.Type = reflect.PointerTo(f.Type)
			}
		}
		f.Tag = reflect.StructTag(fmt.Sprintf("json:%q", tags[r.IntN(len(tags))]))
		fields = append(fields, f)
	}
	t := reflect.StructOf(fields)
	made[depth] = append(made[depth], t)
	return t
}

// fill gives each integer another value. Maps get the key "rest".
func fill(v reflect.Value, next *int64) {
	*next++
	switch v.Kind() {
	case reflect.Int:
		v.SetInt(*next)
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string]int{"rest": 1}))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), next)
	default:
		for _, field := range v.Fields() {
			fill(field, next)
		}
	}
}

func encode(t *testing.T, v reflect.Value) string {
	t.Helper()
	text, err := json.Marshal(v.Interface())
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestFieldsAreThoseOfEncodingJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		record := reflect.New(generate(r, 3, map[int][]reflect.Type{})).Elem()
		fill(record, new(int64))
		s := Of(record.Type())
		var members []string
		for _, f := range s.Fields {
			members = append(members, fmt.Sprintf("%q:%s", f.Key, encode(t, record.FieldByIndex(f.Index))))
		}
		if s.Rest != nil {
			members = append(members, `"rest":1`)
		}
		got, want := "{"+strings.Join(members, ",")+"}", encode(t, record)
		if got != want {
			t.Fatalf("%s:\n got %s\nwant %s", record.Type(), got, want)
		}
		for _, key := range []string{"A", "a", "ab", "aB", "AB", "c"} {
			fill(record, new(int64))
			// A field that is no integer refuses this value, and the error then tells that there is such a field.
			err := json.Unmarshal(fmt.Appendf(nil, `{%q:-1}`, key), record.Addr().Interface())
			set := slices.IndexFunc(s.Fields, func(f Field) bool {
				v := record.FieldByIndex(f.Index)
				return v.CanInt() && v.Int() == -1
			})
			found := s.Find(key)
			isOther := found >= 0 && s.Fields[found].Type.Kind() != reflect.Int
			if isOther != (err != nil) || !isOther && found != set {
				t.Fatalf("%s: found field %d for %q, but decoding has set %d: %v", record.Type(), found, key, set, err)
			}
		}
	}
}

func TestLostFields(t *testing.T) {
	type inner struct{ ID, Kept int }
	type record struct {
		inner
		ID      int
		private int
		Skipped int `json:"-"`
	}
	var lost []string
	for _, f := range Of(reflect.TypeOf(record{inner: inner{}, private: 1})).Lost {
		lost = append(lost, fmt.Sprint(f.Name, f.Index))
	}
	want := []string{"private[2]", "ID[0 0]"}
	if !slices.Equal(lost, want) {
		t.Errorf("got %v, want %v", lost, want)
	}
}
