package keysample

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/engine/serde"
	"github.com/flink-go/flink-go/internal/sys/funccode"
)

// Limits of a made-up record.
const (
	maxDepth    = 6
	maxFields   = 256
	maxElements = 16 // of a slice or an array
)

// The String methods of this package only format their fields.
const windowPackage = "github.com/flink-go/flink-go/api/stream/window"

// rounds are the values of the made-up records. Each field has a variant of them, which replaces # by a digit.
var rounds = []struct {
	text   string
	number int64
}{
	{" #Ann-Marie_Ö#@Ex#.com/a#, b:#|c;#=d Lee # ", 1_234_567},
	{"https://www.Shop#.example/Items#/7#?page=#", 98_765_431},
	{"0#42#", 37},
	{"ann#", 2},
	{"#" + strings.Repeat("Zy#", 50), -4321},
	{"", 0},
}

// Of returns the sample of a function from a record to its key. It calls only one that has no outside effect.
func Of(function any) Sample { return (&probe{function: reflect.ValueOf(function)}).sample() }

// OfTimestamps is like Of for a function that returns a time.Time or Unix milliseconds.
func OfTimestamps(function any) *Sample {
	s := (&probe{function: reflect.ValueOf(function), timestamps: true}).sample()
	s.UsesVariables = false // Nearly all use a time zone, which is a variable.
	return &s
}

func (p *probe) sample() Sample {
	p.record = reflect.New(p.function.Type().In(0)).Elem()
	p.collect(p.record, "", maxDepth)
	effects := funccode.EffectsOf(p.function, p.hasMethods)
	s := Sample{
		Code: digest(effects.Shape), UsesVariables: effects.UsesVariables,
		Layout: digest(runtime.Version(), runtime.GOARCH, p.record.Type().Size()),
	}
	for _, f := range p.fields {
		s.Fields, s.Layout = append(s.Fields, digest(f.path)), digest(s.Layout, f.path, f.Kind())
	}
	var err error
	p.hasher, err = serde.HasherOf(p.function.Type().Out(0))
	if !effects.OnlyComputes || !p.timestamps && (err != nil || effects.UsesLocalZone) {
		return s
	}
	return p.try(s)
}

func digest(parts ...any) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendln(nil, parts...)))
}

type probe struct {
	function, record reflect.Value
	hasher           *serde.Hasher
	fields           []field
	timestamps       bool // the results are event times
	partial          bool // some parts of the record get no values
	hasMethods       bool // some parts have methods that fmt would call
}

type field struct {
	reflect.Value
	path string
}

// collect finds the fields in v, and allocates the pointers and slices on the way.
func (p *probe) collect(v reflect.Value, path string, depth int) {
	switch v.Addr().Interface().(type) {
	case *time.Time, *time.Duration:
	case fmt.Stringer, fmt.Formatter, fmt.GoStringer, error:
		p.hasMethods = p.hasMethods || v.Type().PkgPath() != windowPackage
	}
	switch {
	case depth == 0 || len(p.fields) == maxFields:
		p.partial = true
	case fill(v, 0, 0):
		p.fields = append(p.fields, field{v, cmp.Or(strings.TrimPrefix(path, "."), "the record")})
	case v.Kind() == reflect.Struct:
		for f, value := range v.Fields() { // Records may have unexported fields.
			p.collect(reflect.NewAt(f.Type, value.Addr().UnsafePointer()).Elem(), path+"."+f.Name, depth-1)
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		p.collect(v.Elem(), path, depth-1)
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Array:
		if v.Kind() == reflect.Slice && path == "" { // The record is a row.
			v.Set(reflect.MakeSlice(v.Type(), maxElements, maxElements))
		} else if v.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		for i := range min(v.Len(), maxElements) {
			p.collect(v.Index(i), fmt.Sprintf("%s[%d]", path, i), depth-1)
		}
	default:
		p.partial = true
	}
}

// fill gives v a variant of a round's value. It reports false for a type that has none.
func fill(v reflect.Value, round, variant int) bool {
	n := rounds[round].number*int64(1+variant%16) + int64(variant*2)
	text := strings.ReplaceAll(rounds[round].text, "#", strconv.Itoa(variant))
	switch {
	case v.CanInt(), v.CanUint():
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	case v.CanFloat():
		v.SetFloat(float64(n) / 8)
	case v.Kind() == reflect.Bool:
		v.SetBool((round+variant)%2 == 1)
	case v.Kind() == reflect.String:
		v.SetString(text)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		v.SetBytes([]byte(text))
	case v.Kind() == reflect.Struct && reflect.TypeFor[time.Time]().ConvertibleTo(v.Type()):
		const midnight = 1_704_067_200 // Near it, another zone gives another day.
		v.Set(reflect.ValueOf(time.Unix(midnight+n, 0).UTC()).Convert(v.Type()))
	default:
		return false
	}
	return true
}

// try adds to s what the function gives, unless that is nothing or changes from call to call.
func (p *probe) try(s Sample) Sample {
	plain := p.keys(nil)
	read := slices.DeleteFunc(slices.Clone(p.fields), func(f field) bool { return !differ(plain, p.keys([]field{f})) })
	byName := slices.SortedFunc(slices.Values(read), func(a, b field) int { return cmp.Compare(a.path, b.path) })
	if slices.Max(plain) == "" || len(read) == 0 && p.partial || !slices.Equal(plain, p.keys(nil)) {
		return s
	}
	for _, f := range byName {
		s.Reads, s.Kinds = append(s.Reads, f.path), append(s.Kinds, f.Kind().String())
	}
	slices.Sort(s.Kinds)
	s.Keys = [2][]string{slices.Concat(plain, p.keys(byName)), slices.Concat(plain, p.keys(read))}
	return s
}

// keys returns that of each round. All fields have the same variant, except for the distinct ones.
func (p *probe) keys(distinct []field) (all []string) {
	for round := range rounds {
		for _, f := range p.fields {
			fill(f.Value, round, 0)
		}
		for i, f := range distinct {
			fill(f.Value, round, i+1)
		}
		all = append(all, p.key())
	}
	return all
}

func (p *probe) key() string {
	defer func() { _ = recover() }() // A function that rejects the record shows nothing.
	key := reflect.New(p.function.Type().Out(0))
	key.Elem().Set(p.function.Call([]reflect.Value{p.record})[0])
	if p.timestamps {
		at, isTime := reflect.TypeAssert[*time.Time](key)
		if isTime {
			return digest(at.UnixMilli())
		}
		return digest(key.Elem().Int())
	}
	return digest(p.hasher.Hash(key.Interface()))
}
