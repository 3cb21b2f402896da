package plan

import (
	"cmp"
	"fmt"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/operatorstate"
	"github.com/flink-go/flink-go/internal/engine/sources"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// Node is a StreamNode while the program is built.
type Node struct {
	graph.StreamNode
	plan *Plan
	// Order is the order in which the operator needs merged streams in batch mode.
	Order operators.InputOrder
	// Definition is what a transformation leaves for those that read the operator's side outputs. It may be nil.
	Definition any
	// Unordered says that results may leave in another order than their records came.
	Unordered bool
	// OperatorStates are those that its process function declares.
	OperatorStates []operatorstate.OperatorState
	// IDsOfInput names the input whose repeated records the operator drops. It is empty for all other operators.
	IDsOfInput string

	keyAtATime, emitsPerKey, wholeInput bool // see operators.Spec
	single                              bool // see Stream.Single
	needsKeyOrder                       bool // see KeyOrder
	passesOrder                         bool // results downstream depend on the order between the keys of its input

	only   int           // the only parallelism at which it can run, 0 if any
	source *sources.Spec // nil: it is no source
	sides  *[]sideTag    // side outputs that the program reads; nil if the operator has none

	strategy *sources.Strategy // nil unless it generates watermarks
	clock    *Node             // the one source or EventTime from which all its watermarks come; nil if there are several
	timing   timing            // its own; StreamGraph raises it to that of the inputs
	// afterUntimed says that records of an untimed edge reach the node.
	afterUntimed   bool
	needsEventTime bool // see operators.Spec

	calls    []any            // see Plan.NextCalls
	edgeKeys []*operators.Key // for each of Inputs; see part.key
	sinkKey  *operators.Key   // see KeyOrder

	inputs     []operators.Input
	badRecords *operators.Type // see Source.BadRecords
	outputs    []*operators.Type
	emits      operators.Ownership // of the main output
	unbounded  bool                // a source that does not end by itself

	skips    *bool // failed records; nil: as the Plan says
	embedded bool  // see Plan.Embed
	inFront  *Node // an operator of the same verb that shares the policy; nil: none

	committer *Node // of a sink; nil: none
}

// Fault reports a validation error at the line of the program that added the operator.
func (n *Node) Fault(format string, args ...any) {
	n.plan.faults = append(n.plan.faults, graph.Fault{Position: n.Position, Text: fmt.Sprintf(format, args...)})
}

func (n *Node) noun() string {
	if n.Kind == graph.Source {
		return "source"
	}
	return "operator"
}

// Plan returns the plan that the operator belongs to.
func (n *Node) Plan() *Plan { return n.plan }

// AllowSideOutputs lets the program read side outputs of the operator.
func (n *Node) AllowSideOutputs(allow bool) {
	n.sides = nil
	if allow {
		n.sides = new([]sideTag)
	}
}

// ShareErrorPolicy extends the error policy and the dead letters of n to an upstream operator of the same verb.
func (n *Node) ShareErrorPolicy(upstream *Node) { n.inFront = upstream }

// AddOutput adds an output of record type t.
func (n *Node) AddOutput(t *operators.Type) *Stream {
	n.outputs = append(n.outputs, t)
	if exchange, err := t.Exchange(); err != nil {
		n.Fault("%s: %v", n.Verb, err)
	} else {
		n.Outputs = append(n.Outputs, exchange)
	}
	return &Stream{plan: n.plan, typ: t, parts: []part{{node: n, output: len(n.outputs) - 1}}}
}

// link makes f the next input of n.
func (n *Node) link(f *Stream) {
	input := len(n.inputs)
	broadcast := !slices.ContainsFunc(f.parts, func(p part) bool { return p.strategy != graph.Broadcast })
	n.inputs = append(n.inputs, operators.Input{Type: f.typ, Key: f.key, SortKey: f.sortKey, Broadcast: broadcast})
	for _, p := range f.parts {
		if p.node.plan != n.plan {
			n.Fault("%s: the input belongs to another Env", n.Verb)
			continue
		}
		if len(n.Inputs) == 0 {
			n.clock = p.node.clock
		} else if n.clock != p.node.clock {
			n.clock = nil
		}
		n.Inputs = append(n.Inputs, graph.StreamEdge{Source: &p.node.StreamNode, Output: p.output, Input: input,
			Strategy: p.strategy, Partition: p.partition})
		n.edgeKeys = append(n.edgeKeys, p.key)
	}
}

// newBase connects the operator of one subtask to its outputs and to the contexts that functions see.
func (n *Node) newBase(op *operator.Context, outs []any) (*operators.Base, error) {
	b, err := operators.NewBase(op, n.inputs)
	if err != nil {
		return nil, err
	}
	if n.clock != nil {
		b.SetOneClock()
	}
	if len(n.outputs) > 0 {
		b.SetOutput(n.outputs[0], outs[0])
	}
	b.RouteOperatorState()
	if n.sides != nil {
		for _, s := range *n.sides {
			t := n.outputs[s.output]
			b.AddSide(s.name, t.New(), t.Receiver(outs[s.output]))
		}
	}
	return b, nil
}

// complete wraps the factory of n in what depends on the whole program.
func (n *Node) complete(sorted *operators.Sorting) {
	n.applyErrorPolicy()
	if sorted != nil {
		n.New = operators.Sorted(n.New, n.inputs, *sorted)
	}
	n.New = operators.Isolated(n.New, n.outputs, n.emits, n.plan.config.ObjectReuse)
}

// position is file:line of the call into this package or its libraries: the file with its folder, which is the same on
// every machine.
func position() string {
	var pcs [32]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		f, more := frames.Next()
		if !operators.InEngine(f.Function) {
			dir, file := path.Split(f.File)
			return path.Join(path.Base(dir), file) + ":" + strconv.Itoa(f.Line)
		}
		if !more {
			return "unknown"
		}
	}
}

// cleanName makes what a connector calls itself, perhaps after a path, fit to be a name.
func cleanName(name, otherwise string) string {
	name = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(name, "?"))
	if len(name) > graph.MaxNameLength {
		name = clip.Text(name, graph.MaxNameLength-len("..."))
	}
	return cmp.Or(name, otherwise)
}

// SetUID gives the operator a stable ID.
func (n *Node) SetUID(uid string) {
	if err := graph.CheckName(uid); err != nil {
		n.plan.Fault("UID: %v", err)
		return
	}
	input := cmp.Or(n.InputName, n.IDsOfInput)
	if input != "" && n.UID != uid {
		n.plan.Fault("UID %q: input %q already has the UID %q, by which checkpoints know it; "+
			"remove this call of UID", uid, input, n.UID)
		return
	}
	if n.source != nil && n.source.Strategy != nil && n.UID != "" && n.UID != uid {
		n.plan.Fault("UID %q: the source has uid %q, and EventTime directly after From is part of it", uid, n.UID)
		return
	}
	n.UID = uid
	if n.committer != nil {
		n.committer.SetUID(function.CommitterPrefix + uid)
	}
}

// SetName names the operator.
func (n *Node) SetName(name string) {
	if err := graph.CheckName(name); err != nil {
		n.plan.Fault("Name: %v", err)
		return
	}
	n.Name, n.Named = name, true
	if n.committer != nil {
		n.committer.Name = committerName(name)
	}
}

// SetGroup sets the slot sharing group.
func (n *Node) SetGroup(group string) {
	if err := graph.CheckName(group); err != nil {
		n.plan.Fault("SlotSharingGroup: %v", err)
		return
	}
	n.SlotSharingGroup = group
}

// SetParallelism sets the number of subtasks.
func (n *Node) SetParallelism(p int) {
	if p < 1 {
		n.plan.Fault("parallelism %d of %q: want at least 1", p, n.Name)
		return
	}
	n.Parallelism = p
}

// SetMaxParallelism sets the number of key groups.
func (n *Node) SetMaxParallelism(p int) {
	if p < 1 {
		n.plan.Fault("max parallelism %d of %q: want at least 1", p, n.Name)
		return
	}
	n.MaxParallelism = p
}
