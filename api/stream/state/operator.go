package state

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// OperatorContext is where a handle of operator state finds it: any context of package stream.
type OperatorContext interface {
	// OperatorState returns the operator state of this subtask.
	OperatorState() *Operator
}

// Redistribution says what becomes of operator state when it is restored with another number of subtasks.
type Redistribution string

// The redistributions.
const (
	Split Redistribution = "split" // the elements of all subtasks are dealt out, each to one of them
	Union Redistribution = "union" // every subtask gets the elements of all
	Same  Redistribution = "same"  // every subtask has the same, and gets it again
)

// Operator is the state of one operator in one subtask that belongs to no key, by name. It is kept in memory. It
// belongs to the goroutine of the subtask. The zero value is an empty one.
type Operator struct {
	states []operatorState
	opened bool

	from                 *snapshot.Restored // nil: nothing
	subtask, parallelism int
	kept                 []restoredState // that were not used in Open, and may yet be
}

type operatorState struct {
	OperatorState
	handle *operatorHandle
	bound  boundState
	listed bool // among those that State of the object returns
	late   bool // subtasks may use it later than in Open
}

// OperatorState describes a state that an operator uses.
type OperatorState struct {
	Name           string
	Redistribution Redistribution
	Key            *codec.Schema // of the keys of a Broadcast, else nil
	Value          *codec.Schema
}

// States returns what the operator uses, in the order of first use.
func (o *Operator) States() []OperatorState {
	all := make([]OperatorState, len(o.states))
	for i, s := range o.states {
		all[i] = s.OperatorState
	}
	return all
}

// OperatorDescriptor is a handle of operator state.
type OperatorDescriptor interface {
	Descriptor
	// BindOperator makes the state in a subtask, unless it is there.
	BindOperator(o *Operator) error
}

// List makes a state that State of an object returns: a program that does not list it any more is taken to have it no more, while any
// other may be used without having been listed.
func (o *Operator) List(d OperatorDescriptor) error {
	if err := d.BindOperator(o); err != nil {
		return err
	}
	i := slices.IndexFunc(o.states, func(s operatorState) bool { return s.Name == d.Name() })
	o.states[i].listed = true
	return nil
}

// operatorHandle is what the handles of operator state share.
type operatorHandle struct{ name string }

// Name implements Descriptor.
func (h *operatorHandle) Name() string { return h.name }

// Bind implements Descriptor: the state has nothing to do with keys.
func (h *operatorHandle) Bind(*keyed.Scope) error { return nil }

func (h *operatorHandle) sealed() {}

// use returns the state of d, whose handle is h, and binds it at the first use.
func (o *Operator) use(h *operatorHandle, d OperatorDescriptor) boundState {
	for i := range o.states {
		if o.states[i].handle == h {
			return o.states[i].bound
		}
	}
	if err := d.BindOperator(o); err != nil {
		panic(err)
	}
	return o.states[len(o.states)-1].bound
}

// add makes the state unless it is there, with what a checkpoint has of it. Its name must be new.
func (o *Operator) add(h *operatorHandle, r Redistribution, key, value *codec.Schema, bound boundState) error {
	if h.name == "" {
		return errNoName
	}
	for _, s := range o.states {
		if s.Name == h.name {
			return fmt.Errorf("state %q is declared twice, as %s and as %s: names are unique within an operator", h.name, s.Redistribution, r)
		}
	}
	s := operatorState{OperatorState: OperatorState{h.name, r, key, value}, handle: h, bound: bound, late: o.opened || o.usedLate(h.name)}
	if err := o.take(&s); err != nil {
		return err
	}
	o.states = append(o.states, s)
	return nil
}
