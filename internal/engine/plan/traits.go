package plan

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/keysample"
	"github.com/flink-go/flink-go/internal/sys/funccode"
)

// maxTraitDepth is how many levels of a function object tell it from others.
const maxTraitDepth = 4

// NextCalls names functions or function objects of the program that the next operator to be added calls.
func (p *Plan) NextCalls(functions ...any) { p.nextCalls = append(p.nextCalls, functions...) }

// traits collects graph.Origin.Traits.
type traits struct {
	// layouts are those of the input records. Code knows fields by their offsets, so with another layout the same
	// instructions mean something else.
	layouts []uint64
	digests []string
}

func digest(parts ...any) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendln(nil, parts...)))
}

func (t *traits) add(parts ...any) { t.digests = append(t.digests, digest(parts...)) }

// addNumber adds a setting as "name=value", by which package lineage tells new numbers from exchanged ones.
func (t *traits) addNumber(path string, value any) {
	t.digests = append(t.digests, digest(path)+"="+digest(value))
}

// describe sets the Traits of an operator that calls functions of the program.
func (n *Node) describe() {
	var t traits
	for _, e := range n.Inputs {
		if e.Output < len(e.Source.Outputs) { // Otherwise the type cannot be serialized, which is a fault.
			t.layouts = append(t.layouts, e.Source.Outputs[e.Output].Fingerprint())
		}
	}
	for _, f := range n.calls {
		t.addValue("function", reflect.ValueOf(f), maxTraitDepth)
	}
	for i, key := range n.edgeKeys {
		if key != nil {
			t.addValue(fmt.Sprint("key ", i), reflect.ValueOf(key.Function), 1)
		}
	}
	if len(t.digests) > 0 && len(n.outputs) > 0 {
		t.add("output", n.outputs[0].Go)
	}
	slices.Sort(t.digests)
	n.Traits = strings.Join(slices.Compact(t.digests), " ")
	samples, input := n.sampleKeys(), n.sampleInput()
	aggregate := n.aggregateTrait()
	if samples != nil || aggregate != "" {
		n.Traits += " " + keysample.Trait(samples) + aggregate
	} else if input != (keysample.Input{}) && !n.plan.IsBatch() {
		n.Traits += " " + input.Trait()
	}
}

// aggregateTrait is empty unless the operator keeps the state of a built-in aggregate.
func (n *Node) aggregateTrait() string {
	builtIn := slices.Contains([]string{"Count", "Sum", "MinBy", "MaxBy"}, strings.TrimPrefix(n.Verb, "Window"))
	if !builtIn || !n.Stateful || len(n.Inputs) == 0 || n.plan.IsBatch() {
		return ""
	}
	a := keysample.Aggregate{Verb: n.Verb}
	calls, before := n.calls, n.plan.nodes[n.Inputs[0].Source.Index]
	if before.Verb == n.Verb+"Combine" {
		calls = before.calls
	}
	for _, f := range calls {
		if isOfProgram(f) && reflect.TypeOf(f).NumIn() == 1 && !funccode.WritesVariable(reflect.ValueOf(f)) {
			a.Value = new(keysample.Of(f))
		}
	}
	return a.Trait()
}

func (n *Node) sampleInput() (in keysample.Input) {
	if n.source != nil && n.source.Enumerate != nil {
		in.Watches = n.source.FullListings && !n.source.Bounded
		if n.source.Bounded {
			in.Bounded = digest(n.source.Name)
		}
	}
	in.Timed = n.strategy != nil
	if in.Timed && isOfProgram(n.strategy.Function) && !funccode.WritesVariable(reflect.ValueOf(n.strategy.Function)) {
		in.Timestamps = keysample.OfTimestamps(n.strategy.Function)
	}
	return in
}

// sampleKeys describes the functions by which the operator finds its keyed state.
func (n *Node) sampleKeys() (samples []keysample.Sample) {
	for _, in := range n.inputs {
		switch {
		case in.Key == nil || !n.Stateful || n.plan.IsBatch():
		case !function.IsNil(in.Key.Function):
			samples = append(samples, keysample.Of(in.Key.Function))
		case !function.IsNil(in.Key.Upstream):
			samples = append(samples, keysample.Of(in.Key.Upstream))
		}
	}
	return samples
}

// addValue adds a function, or the type and the settings of an object. It follows no pointer within an object, because
// other goroutines may use what that points to.
func (t *traits) addValue(path string, v reflect.Value, depth int) {
	kind := v.Kind()
	switch {
	case depth == 0 || !v.IsValid():
	case kind == reflect.Func && !v.IsNil():
		t.add(path, funccode.Name(v), v.Type())
		t.add(path, t.layouts, string(funccode.Shape(v)))
	case kind == reflect.Interface, kind == reflect.Pointer && depth == maxTraitDepth:
		t.addValue(path, v.Elem(), depth-1)
	case kind == reflect.Struct && !strings.HasPrefix(v.Type().PkgPath()+"/", "sync/"):
		t.add(path, v.Type())
		for field, value := range v.Fields() {
			t.addValue(path+"."+field.Name, value, depth-1)
		}
	case kind == reflect.String: // It may be a password, of which two bytes of a digest confirm no guess.
		sum := sha256.Sum256([]byte(v.String()))
		t.add(path, sum[:2])
	case kind == reflect.Bool:
		t.add(path, v.Bool())
	case v.CanInt():
		t.addNumber(path, v.Int())
	case v.CanUint():
		t.addNumber(path, v.Uint())
	case v.CanFloat():
		t.addNumber(path, v.Float())
	}
}
