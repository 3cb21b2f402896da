package plan

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sys/funccode"
)

// recordVerbs are those whose functions get only a record, and no accumulator.
var recordVerbs = []string{"Process", "Map", "TryMap", "FlatMap", "Filter", "CoMap", "CoFlatMap"}

// warnOfVariables finds functions that seem to keep their state in a captured variable or a package variable.
func (n *Node) warnOfVariables() {
	if n.plan.IsBatch() || !slices.Contains(recordVerbs, n.Verb) {
		return
	}
	bringsMap := func(in operators.Input) bool { return mayHaveMap(in.Go, maxSampleDepth) }
	warn := func(what string) {
		n.plan.Warn(fmt.Sprintf("%s: %q seems to write to a Go %s that outlives the call. No checkpoint has such a "+
			"%[3]s, so a restart, rescale or upgrade resets it: keep totals in state, and a cache in a processor's "+
			`field with the tag state:"transient"`, n.Position, n.Name, what))
	}
	for _, call := range n.calls {
		switch {
		case !isOfProgram(call):
		case !slices.ContainsFunc(n.inputs, bringsMap) && funccode.FillsMap(reflect.ValueOf(call)):
			warn("map")
		case funccode.WritesVariable(reflect.ValueOf(call)):
			warn("variable")
		}
	}
}

// isOfProgram reports whether a value is a function that the user has written.
func isOfProgram(call any) bool {
	f := reflect.ValueOf(call)
	return f.Kind() == reflect.Func && !f.IsNil() && !function.IsBuiltIn(funccode.Name(f))
}

func mayHaveMap(t reflect.Type, depth int) bool {
	within := func(part reflect.Type) bool { return depth > 0 && mayHaveMap(part, depth-1) }
	switch t.Kind() {
	case reflect.Map, reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return within(t.Elem())
	case reflect.Struct:
		return slices.ContainsFunc(fieldTypes(t), within)
	default:
		return false
	}
}
