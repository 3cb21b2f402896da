package state

import (
	"fmt"

	"github.com/flink-go/flink-go/graph/keyed"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// binding is a keyed state in one subtask. It holds all the logic of the generic handles, so that a program compiles
// only their few lines. Values are passed as a *V in an interface.
type binding struct {
	owner *handle
	scope *keyed.Scope

	// One of these, by the kind of the handle. With a time to live it holds a timed[V] for each V.
	value   *backend.Value
	list    *backend.List
	entries *backend.Map

	valueType *backend.Type
	inputType *backend.Type // of the argument of Add, if the state has an accumulator

	// Arguments and copied results pass through these variables, because locals would escape to the heap.
	scratch any // *V
	stored  any // scratch, or the *timed[V] around it
	key     any // *K of a Map
	input   any // of inputType

	sweeper
	valueField, timeField rawmem.Field // of timed[V]
	sweepSome             func() (done bool)
	loops                 int // running loops over the state; a sweep would remove their elements
}

func newBinding(h *handle, sc *keyed.Scope) (b *binding, err error) {
	b = &binding{owner: h, scope: sc, valueType: backend.TypeOf(h.value), ttl: h.ttl}
	stored := h.value
	if h.ttl != nil {
		stored = h.timed
		b.valueField, b.timeField = rawmem.FieldOf(stored, "V"), rawmem.FieldOf(stored, "At")
	}
	b.stored = rawmem.NewScratch(stored)
	b.scratch = b.unwrap(b.stored)
	if h.input != nil {
		b.inputType = backend.TypeOf(h.input)
		b.input = b.inputType.New()
	}
	drop := func(t any) bool { return b.seen(*b.timeOf(t), sc.Now()) }
	var column interface{ ReadsChangeNothing() }
	switch h.kind {
	case keyed.KindList:
		b.list, err = backend.NewList(sc, h.name, stored)
		column = b.list
		b.sweepSome = func() bool { return b.list.Sweep(b.ttl.entries, drop) }
	case keyed.KindMap:
		b.key = rawmem.NewScratch(h.key)
		b.entries, err = backend.NewMap(sc, h.name, h.key, stored)
		column = b.entries
		dropEntry := func(_, t any) bool { return drop(t) }
		b.sweepSome = func() bool { return b.entries.Sweep(b.ttl.entries, dropEntry) }
	default:
		b.value, err = backend.NewValue(sc, h.name, stored)
		column = b.value
		b.sweepSome = func() bool { return b.value.Sweep(b.ttl.entries, drop) }
	}
	if err == nil && h.input == nil { // User code gets copies of everything but accumulators.
		column.ReadsChangeNothing()
	}
	return b, err
}

// bindingOf finds the state of a handle in the scope of a call.
func bindingOf(h *handle, ctx Context) *binding {
	sc := ctx.Scope()
	if b, ok := sc.Attached(int(h.hint.Load())).(*binding); ok && b.owner == h {
		return b
	}
	if sc == nil {
		panic(fmt.Errorf("state %q: the stream has no key: state belongs to a key, so use KeyBy first", h.name))
	}
	for i := 0; sc.Attached(i) != nil; i++ {
		if b, ok := sc.Attached(i).(*binding); ok && b.owner == h {
			h.hint.Store(int32(i))
			return b
		}
	}
	panic(fmt.Errorf("state %q is not declared: list it in what the State method of the processor returns", h.name))
}

// copyOut returns a value that user code may copy by assignment: v itself if it is nil or flat, else a deep copy in
// scratch.
func copyOut(t *backend.Type, scratch, v any) any {
	if v == nil || !t.Mutable() {
		return v
	}
	t.Assign(scratch, v)
	t.Unshare(scratch)
	return scratch
}

func (b *binding) copyOut(v any) any { return copyOut(b.valueType, b.scratch, v) }

// unwrap returns the V of a stored value.
func (b *binding) unwrap(stored any) any {
	if b.ttl == nil {
		return stored
	}
	return b.valueField.Of(stored)
}

func (b *binding) timeOf(t any) *int64 { return b.timeField.Of(t).(*int64) }

func (b *binding) isExpired(t any) bool { return b.expired(*b.timeOf(t), b.scope.Now()) }

// hidesExpired reports whether reads skip expired values.
func (b *binding) hidesExpired() bool { return b.ttl != nil && !b.returnExpired }

func (b *binding) visible(stored any) bool { return !b.hidesExpired() || !b.isExpired(stored) }

// renew restarts the time to live of t and returns its V.
func (b *binding) renew(t any) any {
	*b.timeOf(t) = b.scope.Now()
	return b.valueField.Of(t)
}

// renewRef turns the result of Ref for a timed value into that for its V. An expired value counts as new.
func (b *binding) renewRef(t any, isNew bool) (any, bool) {
	if !isNew && b.isExpired(t) {
		b.valueType.Zero(b.valueField.Of(t))
		isNew = true
	}
	return b.renew(t), isNew
}

// lastRead returns the result of reading an expired value that is about to be removed.
func (b *binding) lastRead(t any) any {
	if !b.returnExpired {
		return nil
	}
	b.valueType.Assign(b.scratch, b.valueField.Of(t))
	return b.scratch
}

// toStore returns scratch in its stored form.
func (b *binding) toStore() any {
	if b.ttl != nil {
		b.sweep()
		b.renew(b.stored)
	}
	return b.stored
}

// sweep looks for a few expired values, of any key.
func (b *binding) sweep() {
	if b.loops == 0 && b.due(b.scope.Now()) && b.sweepSome() {
		b.done()
	}
}
