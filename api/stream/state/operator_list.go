package state

import (
	"fmt"
	"iter"
	"reflect"

	"github.com/flink-go/flink-go/internal/engine/operatorstate"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/engine/tally"
)

// OperatorList is operator state: a list of V per subtask, such as a source's offsets or a sink's buffer. It needs no
// declaration, and its restored elements are available in Open. List it in State to have it validated when the program
// is built.
type OperatorList[V any] struct {
	operatorHandle
	redistribution Redistribution
}

// NewOperatorList returns the handle of a list whose elements are redistributed among the subtasks after a rescale.
// Input records that it holds directly after a KeyBy follow their key, if a keyed sink relies on their order.
func NewOperatorList[V any](name string) *OperatorList[V] {
	return &OperatorList[V]{operatorHandle{name: name}, Split}
}

// NewUnionList returns the handle of a union list: on restore, every subtask receives the elements of all. Each must
// Set its own part before the next checkpoint, or the elements are stored once per subtask.
func NewUnionList[V any](name string) *OperatorList[V] {
	return &OperatorList[V]{operatorHandle{name: name}, Union}
}

// BindOperator implements OperatorDescriptor.
func (l *OperatorList[V]) BindOperator(o *Operator) error {
	return bindList(o, &l.operatorHandle, l.redistribution, new([]V))
}

func (l *OperatorList[V]) in(ctx OperatorContext) (*boundList, *[]V) {
	b := operatorstate.Use(ctx.OperatorState(), &l.name, l).(*boundList)
	return b, b.values.(*[]V)
}

// Add appends a deep copy of v.
func (l *OperatorList[V]) Add(ctx OperatorContext, v V) {
	b, values := l.in(ctx)
	*values = append(*values, v)
	b.own(&(*values)[len(*values)-1])
}

// Set replaces the elements by deep copies of vs.
func (l *OperatorList[V]) Set(ctx OperatorContext, vs []V) {
	b, values := l.in(ctx)
	*values = append([]V(nil), vs...)
	b.held.Add(-b.held.Bytes())
	for i := range vs {
		b.own(&(*values)[i])
	}
}

// All ranges over deep copies of the elements, in order. The loop must not change the list.
func (l *OperatorList[V]) All(ctx OperatorContext) iter.Seq[V] {
	b, current := l.in(ctx)
	values := *current
	return func(yield func(V) bool) {
		for i := range values {
			if !yield(*copyOut(b.elem, b.scratch, &values[i]).(*V)) {
				return
			}
		}
	}
}

// Len returns the number of elements.
func (l *OperatorList[V]) Len(ctx OperatorContext) int {
	_, values := l.in(ctx)
	return len(*values)
}

// Clear removes all elements.
func (l *OperatorList[V]) Clear(ctx OperatorContext) { l.Set(ctx, nil) }

// boundList is an OperatorList in a subtask.
type boundList struct {
	elem    *backend.Type
	values  any // *[]V
	scratch any // *V
	scale   tally.Scale
	held    tally.Tally
}

// own makes a new element a deep copy.
func (b *boundList) own(v any) {
	b.elem.Own(v)
	b.held.Add(b.scale.Size(v))
}

func bindList(o *Operator, h *operatorHandle, r Redistribution, values any) error {
	elemType := reflect.TypeOf(values).Elem().Elem()
	elem, err := backend.ValueTypeOf(elemType)
	if err != nil {
		return fmt.Errorf("state %q: element: %w", h.name, err)
	}
	bound := &boundList{elem, values, elem.New(), tally.ScaleOf(elemType), operatorstate.Track(o, h.name)}
	return operatorstate.Add(o, &h.name, r, nil, elem.Schema(), bound)
}

func (b *boundList) Encode(block func([]byte)) {
	var buf []byte
	values := reflect.ValueOf(b.values).Elem()
	for i := range values.Len() {
		buf = b.elem.Append(buf[:0], values.Index(i).Addr().Interface())
		block(buf)
	}
}

func (b *boundList) Element(i int) any {
	return reflect.ValueOf(b.values).Elem().Index(i).Addr().Interface()
}

func (b *boundList) Decoder(was *operatorstate.Meta) (func([]byte) error, error) {
	elements, err := b.elem.Reader(was.Value)
	if err != nil {
		return nil, fmt.Errorf("element: %w", err)
	}
	values := reflect.ValueOf(b.values).Elem()
	return func(payload []byte) error {
		v, err := operatorstate.ReadWhole(elements, payload)
		if err == nil {
			values.Set(reflect.Append(values, reflect.ValueOf(v).Elem()))
			b.held.Add(b.scale.Size(v))
		}
		return err
	}, nil
}
