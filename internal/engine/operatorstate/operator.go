// Package operatorstate holds the state of an operator that belongs to no key, and writes it into checkpoints. The
// typed handles are in api/stream/state. An Operator belongs to its subtask's goroutine.
package operatorstate

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/snapshot"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/engine/tally"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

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
	task   func() context.Context // nil outside a task
	log    *slog.Logger           // nil outside a task

	from                 *snapshot.Restored // nil: nothing
	subtask, parallelism int
	routing              Routing
	kept                 []restoredState // that were not used in Open, and may yet be
}

// New returns an empty Operator, whose states are tracked in the memory of the task that has a context.
func New(task func() context.Context, log *slog.Logger) *Operator {
	return &Operator{task: task, log: log}
}

// Track returns the Tally for the elements of a state.
func Track(o *Operator, name string) tally.Tally {
	if o.task == nil {
		return tally.Tally{}
	}
	return tally.Tally{Account: memory.Track(o.task(), fmt.Sprintf("operator state %q", name),
		"keep less in it, or use keyed state, which can be on disk")}
}

type operatorState struct {
	OperatorState
	handle *string // the name in the handle, whose address identifies it
	bound  Bound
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

// Descriptor is a handle of operator state.
type Descriptor interface {
	backend.Descriptor
	// BindOperator creates the state in a subtask if it does not exist.
	BindOperator(o *Operator) error
}

// List creates a state that an object's State method declares. If a later program no longer declares it, it counts as
// non-restored state. Undeclared states can be used too.
func (o *Operator) List(d Descriptor) error {
	if err := d.BindOperator(o); err != nil {
		return err
	}
	i := slices.IndexFunc(o.states, func(s operatorState) bool { return s.Name == d.Name() })
	o.states[i].listed = true
	return nil
}

// Use returns the state of d, whose name is at h, and binds it at the first use.
func Use(o *Operator, h *string, d Descriptor) Bound {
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

// Add makes the state unless it is there, with what a checkpoint has of it. Its name must be new.
func Add(o *Operator, h *string, r Redistribution, key, value *codec.Schema, bound Bound) error {
	if *h == "" {
		return backend.ErrNoName
	}
	for _, s := range o.states {
		if s.Name == *h {
			return fmt.Errorf("state %q is declared twice, as %s and as %s: names are unique within an operator",
				*h, s.Redistribution, r)
		}
	}
	s := operatorState{OperatorState: OperatorState{*h, r, key, value}, handle: h, bound: bound}
	s.late = o.opened || o.usedLate(*h)
	if err := o.take(&s); err != nil {
		return err
	}
	o.states = append(o.states, s)
	return nil
}
