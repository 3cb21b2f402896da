package json

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// inspection compares a valid JSON document with a shape.
type inspection struct {
	jsonscan.Scanner
	rewritten []byte // the document up to offset copied, with integers such as 3.0 in their plain form
	copied    int
	supplied  []string // keys that the top-level object may lack

	absent           string // what is first null or missing, and must not be in strict mode
	absentAt         string // its path
	matched, unknown int    // keys of the top-level object
}

func inspect(data []byte, s *shape, supplied ...string) inspection {
	in := inspection{Text: rawmem.String(data), Lenient: true, supplied: supplied}
	in.visit(s, in.Space(0), true)
	if in.rewritten != nil {
		in.rewritten = append(in.rewritten, data[in.copied:]...)
	}
	return in
}

func (in *inspection) strictError() error {
	if in.absent == "" {
		return nil
	}
	return fmt.Errorf("json: %s is %s: make its field a pointer if that is valid",
		cmp.Or(strings.TrimPrefix(in.absentAt, "."), "the record"), in.absent)
}

// visit returns the offset after the value at offset i.
func (in *inspection) visit(s *shape, i int, top bool) int {
	const anyDepth = math.MinInt32
	switch c := in.At(i); {
	case c == '{' && (s.kind == reflect.Struct || s.kind == reflect.Map):
		return in.object(s, i, top)
	case c == '[' && (s.kind == reflect.Slice || s.kind == reflect.Array):
		i, more := in.Enter(i, ']')
		for ; more; i, more = in.Step(i, ']') {
			i = in.child(s.element, i, "*")
		}
		return i
	case c == 'n' && !s.nullable && in.absent == "":
		in.absent = "null"
	case (c == '-' || c-'0' <= 9) && s.kind >= reflect.Int && s.kind <= reflect.Uintptr:
		if plain, ok := plainInteger(in.Text[i:min(in.Number(i), len(in.Text))]); ok {
			in.rewritten = append(append(in.rewritten, in.Text[in.copied:i]...), plain...)
			in.copied = in.Number(i)
		}
	}
	return in.Skip(i, anyDepth)
}

// child visits a member or element, and adds its name to the path of what is absent in it.
func (in *inspection) child(s *shape, i int, name string) int {
	before := in.absent
	i = in.visit(s, i, false)
	if in.absent != before {
		in.absentAt = "." + name + in.absentAt
	}
	return i
}

var anyShape = &shape{nullable: true}

func (in *inspection) object(s *shape, i int, top bool) int {
	var few [64]bool
	seen := few[:]
	if len(s.keys) > len(few) {
		seen = make([]bool, len(s.keys))
	}
	i, more := in.Enter(i, '}')
	for ; more; i, more = in.Step(i, '}') {
		key, value, _ := in.Name(i)
		member, name := cmp.Or(s.element, anyShape), "*"
		k := s.find(key)
		if k >= 0 {
			member, name, seen[k] = s.keys[k].shape, s.keys[k].name, true
		}
		if top && (k >= 0 || s.element != nil) {
			in.matched++
		} else if top {
			in.unknown++
		}
		i = in.child(member, value, name)
	}
	for k, key := range s.keys {
		if !seen[k] && !key.optional && in.absent == "" && (!top || !slices.Contains(in.supplied, key.name)) {
			in.absent, in.absentAt = "missing", "."+key.name
		}
	}
	return i
}

// plainInteger returns the digits of an integer that is written with a fraction or an exponent.
func plainInteger(number string) (string, bool) {
	const longest, longestExponent = 64, len("e+000") // bound the work
	exponent := strings.IndexAny(number, "eE")
	if exponent < 0 && !strings.Contains(number, ".") || len(number) > longest ||
		exponent >= 0 && len(number)-exponent > longestExponent {
		return "", false
	}
	r, ok := new(big.Rat).SetString(number)
	if !ok || !r.IsInt() || r.Num().BitLen() > 64 {
		return "", false
	}
	return r.Num().String(), true
}
