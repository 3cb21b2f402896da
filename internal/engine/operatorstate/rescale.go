package operatorstate

import (
	"fmt"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// Routing keeps the records that a function buffers in a list with their key when the parallelism changes. The block of
// such an element has its key group plus one, so that all subtasks agree on its owner without decoding it.
type Routing struct {
	MaxParallelism int
	// Block returns that number for a pointer to an element, or 0 if its key is unknown. It may be nil.
	Block func(element any) int
	// Matters reports whether results can depend on the subtask that gets the elements of a state. It may be nil.
	Matters func(OperatorState) bool
}

// Route sets the Routing, before any state is used.
func Route(o *Operator, r Routing) { o.routing = r }

// ScatterWarning is about a list whose elements cannot follow a key.
func (s OperatorState) ScatterWarning() string {
	return fmt.Sprintf("a rescale deals out the elements of operator state %q without regard to their key, so records "+
		"that wait there can get out of order: keep them in keyed state, keep them as they come directly after a "+
		"KeyBy, or give the operator Parallelism(1)", s.Name)
}

// Elements is a Bound that gives access to what it encodes.
type Elements interface {
	// Element returns a pointer to the one of the i-th block.
	Element(i int) any
}

func (o *Operator) blockOf(s *operatorState, i int) int {
	list, isList := s.bound.(Elements)
	if !isList || s.Redistribution != Split || o.routing.Block == nil {
		return 0
	}
	return o.routing.Block(list.Element(i))
}

// deal takes this subtask's elements of a split list: its own, or after a rescale those of its keys and a share of the
// ones without a key.
func (o *Operator) deal(s *restoredState) error {
	own, groups := o.from.Own(o.subtask, o.parallelism), o.routing.MaxParallelism
	return o.from.Find(snapshot.Split, s.name, func(p *snapshot.Part, section int) error {
		if own != nil && p != own {
			return nil
		}
		return p.Read(section, core.KeyGroupRange{}, func(block int, payload []byte) error {
			heir := o.subtask
			if own == nil && block > 0 && groups > 0 {
				heir = core.SubtaskOfKeyGroup((block-1)%groups, groups, o.parallelism)
			} else if own == nil {
				heir = s.scattered % o.parallelism
				s.scattered++
			}
			if heir == o.subtask {
				s.keep(&p.Sections[section], restoredElement{payload: payload, block: block})
			}
			return nil
		})
	})
}

func (o *Operator) warnIfScattered(s *operatorState, r *restoredState) {
	if r.scattered > 0 && o.parallelism > 1 && o.log != nil && o.routing.Matters != nil &&
		o.routing.Matters(s.OperatorState) {
		o.log.Warn(s.ScatterWarning())
	}
}
