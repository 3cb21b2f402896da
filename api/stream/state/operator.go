package state

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// OperatorContext gives a handle access to operator state. Every context of package stream implements it.
type OperatorContext interface {
	// OperatorState returns the operator state of this subtask.
	OperatorState() *Operator
}

// Redistribution defines how operator state is restored with another parallelism.
type Redistribution string

// The redistributions.
const (
	Split Redistribution = "split" // each element goes to one subtask
	Union Redistribution = "union" // every subtask gets all elements
	Same  Redistribution = "same"  // all subtasks hold equal state
)

// Operator holds the operator state of one subtask, by name and in memory. Only the subtask's goroutine may use it. The
// zero value is empty.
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

// States returns the states in order of first use.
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
	// BindOperator creates the state in a subtask if it does not exist.
	BindOperator(o *Operator) error
}

// List creates a state that an object's State method declares. If a later program no longer declares it, it counts as
// non-restored state. Undeclared states can be used too.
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
