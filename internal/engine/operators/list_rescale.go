package operators

import (
	"reflect"
	"slices"

	"github.com/flink-go/flink-go/internal/engine/operatorstate"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

// This file keeps each key in order when a function that buffers records in operator state is rescaled.

// isReliedOn reports whether results depend on the subtask that has a record.
func (in Input) isReliedOn() bool { return in.Route.Sticky && (in.Route.Ordered || in.Route.Placed) }

// keyedInput returns the input whose key applies to the records of a type, or nil unless there is exactly one.
func keyedInput(inputs []Input, isOfType func(Input) bool) *Input {
	i := slices.IndexFunc(inputs, isOfType)
	if i < 0 || inputs[i].Route.Key == nil || slices.ContainsFunc(inputs[i+1:], isOfType) {
		return nil
	}
	return &inputs[i]
}

// RouteOperatorState lets input records in an operator list follow their key, where something relies on their route.
func (b *Base) RouteOperatorState() {
	if !slices.ContainsFunc(b.Inputs, Input.isReliedOn) {
		return
	}
	blocks := map[reflect.Type]func(any) int{}
	for _, in := range b.Inputs {
		if keyedInput(b.Inputs, func(other Input) bool { return other.Go == in.Go }) != nil {
			blocks[in.Go], _ = b.blockNumbers(in.Route.Key) // KeyBy has checked the type of the key.
		}
	}
	operatorstate.Route(b.Runtime.OperatorState(), operatorstate.Routing{
		MaxParallelism: b.Op.MaxParallelism,
		Matters:        func(s operatorstate.OperatorState) bool { return mayHoldRecords(s, b.Inputs, b.Output) },
		Block: func(element any) int {
			block := blocks[reflect.TypeOf(element).Elem()]
			if block == nil {
				return 0
			}
			defer func() { _ = recover() }() // An element that the key function rejects is no input record.
			return block(element)
		},
	})
}

// ScattersRecords reports whether a state seems to hold records that cannot follow their key in a rescale.
func ScattersRecords(s operatorstate.OperatorState, inputs []Input, output *Type) bool {
	isElement := func(in Input) bool { return reflect.DeepEqual(s.Value, schemaOf(in.Type)) }
	return slices.ContainsFunc(inputs, Input.isReliedOn) && mayHoldRecords(s, inputs, output) &&
		keyedInput(inputs, isElement) == nil
}

// mayHoldRecords tells buffers from counters, and from the bookkeeping of a sink, whose output is nil.
func mayHoldRecords(s operatorstate.OperatorState, inputs []Input, output *Type) bool {
	holds := func(in Input) bool { return includes(s.Value, schemaOf(in.Type)) }
	isNumber := s.Value.Size > 0 || s.Value.Kind == "time"
	return s.Redistribution == operatorstate.Split &&
		(slices.ContainsFunc(inputs, holds) || output != nil && (!isNumber || includes(s.Value, schemaOf(output))))
}

func includes(whole, part *serde.Schema) bool {
	return whole != nil && (serde.SameLayout(whole, part) || includes(whole.Elem, part) ||
		slices.ContainsFunc(whole.Fields, func(f serde.Field) bool { return includes(f.Type, part) }))
}

// schemaOf returns nil for a type that cannot be serialized.
func schemaOf(t *Type) *serde.Schema {
	codec, err := serde.Of(t.Go)
	if err != nil {
		return nil
	}
	return codec.Schema()
}
