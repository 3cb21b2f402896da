package plan

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/sources"
)

// This file has what a job needs so that its pushed inputs and its views keep their promises; see
// docs/design/services.md.

// KeyedOperator takes the place of the Writer of a sink that has keyed state.
type KeyedOperator struct {
	Key *operators.Key
	// Add is called with the sink's node, and returns what makes the operator of a subtask.
	Add func(n *Node) func(*operators.Base) operators.Operator
}

func (f *Stream) toOperator(sink Sink) *Node {
	key := sink.Operator.Key
	var create func(*operators.Base) operators.Operator
	n := f.ShipByKey(key).WithKey(key).Consume(graph.Sink, "To", nil, func(b *operators.Base) (operator.Instance, error) {
		return operators.Instance(b, create(b)), nil
	})
	n.Name, n.Emission = cleanName(sink.Name, "Sink"), operator.EmissionOne
	n.needsKeyOrder, n.sinkKey, f.plan.staging.excluded = true, key, true
	create = sink.Operator.Add(n)
	return n
}

// services are the nodes that clients reach, by name.
type services struct {
	inputs, views map[*Node]string
	checks        map[string]func(record any) error // by the name of their input
	host          any
	intake        *sources.Intake
}

// SetHost says that the job is embedded. host is its *servicewire.Local.
func (p *Plan) SetHost(host any) { p.services.host = host }

// Host is nil unless the job is embedded.
func (p *Plan) Host() any { return p.services.host }

// Intake returns that of the job, which has sources only if the job resumes.
func (p *Plan) Intake() *sources.Intake {
	if p.services.intake == nil {
		p.services.intake = sources.NewIntake()
	}
	return p.services.intake
}

// ReadsOnlyIntake reports whether all sources are those of the Intake.
func (p *Plan) ReadsOnlyIntake() bool {
	others := -p.Intake().Sources()
	for _, n := range p.nodes {
		if n.source != nil {
			others++
		}
	}
	return others == 0
}

// ServeInput says that clients push the records of a source.
func (n *Node) ServeInput(name string) {
	n.InputName = name
	n.serve(&n.plan.services.inputs, "input", name)
}

// SetInputCheck notes what an input refuses, for tests that replace it.
func (p *Plan) SetInputCheck(name string, check func(record any) error) {
	if p.services.checks == nil {
		p.services.checks = map[string]func(any) error{}
	}
	p.services.checks[name] = check
}

// InputCheck returns the function of SetInputCheck, or nil.
func (p *Plan) InputCheck(name string) func(record any) error { return p.services.checks[name] }

// TimestampFunctions returns those of the program's functions that give the records of n their event time, with no
// operator before them. Even a filter may need a record that has no time, and only its own task may call it. The
// program must be complete.
func (n *Node) TimestampFunctions() (functions []any) {
	if n.strategy != nil {
		return []any{n.strategy.Function}
	}
	for _, next := range n.plan.nodes {
		reads := slices.ContainsFunc(next.Inputs, func(e graph.StreamEdge) bool { return e.Source.Index == n.Index })
		if reads && next.Verb == eventTimeVerb {
			functions = append(functions, next.TimestampFunctions()...)
		}
	}
	return functions
}

// ServeView says that clients read the state of a sink.
func (n *Node) ServeView(name string) {
	n.ViewName = name
	n.serve(&n.plan.services.views, "view", name)
}

func (n *Node) serve(all *map[*Node]string, kind, name string) {
	if *all == nil {
		*all = map[*Node]string{}
	}
	for other, taken := range *all {
		if taken == name {
			n.Fault("the job has another %s %q, at %s", kind, name, other.Position)
			return
		}
	}
	(*all)[n], n.UID = name, kind+":"+name
}

// prepareServices adapts the job to its inputs and views, once the program is complete.
func (p *Plan) prepareServices() {
	s := &p.services
	pushed, endless := make([]bool, len(p.nodes)), make([]bool, len(p.nodes)) // by what is upstream
	for i, n := range p.nodes {
		pushed[i], endless[i] = s.inputs[n] != "", n.unbounded
		for _, e := range n.Inputs {
			pushed[i], endless[i] = pushed[i] || pushed[e.Source.Index], endless[i] || endless[e.Source.Index]
		}
		if n.strategy != nil && n.strategy.NewGenerator == nil && !n.embedded {
			n.strategy.Pushed = pushed[i]
		}
		switch {
		case s.inputs[n] != "" && p.IsBatch():
			n.Fault("input %q has no end, so the job must run in Streaming mode", s.inputs[n])
		case s.inputs[n] != "" && s.host != nil && !p.Resumes:
			n.Fault("input %q: the next start of this embedded job would lose the records that it has acknowledged: "+
				"pass job.Resume(dir), or set execution.state-recovery.resume", s.inputs[n])
		case s.views[n] != "" && !endless[i]:
			p.Warn(fmt.Sprintf("%s: view %q has only bounded sources, and cannot be read once they have ended",
				n.Position, s.views[n]))
		}
	}
	viewed := make([]bool, len(p.nodes))
	for i, n := range slices.Backward(p.nodes) {
		viewed[i] = viewed[i] || s.views[n] != ""
		for _, e := range n.Inputs {
			viewed[e.Source.Index] = viewed[e.Source.Index] || viewed[i]
			n.inputs[e.Input].Route.Awaited = viewed[i] && pushed[i]
		}
	}
	if len(s.views) > 0 {
		p.alignCheckpoints()
	}
	if len(s.inputs) > 0 {
		p.keepCheckpoints()
		p.keepPushedOrder(pushed)
		p.nameEventTimes()
	}
}

// nameEventTimes names each EventTime after its input. With a name of its own, it keeps its watermark in an upgrade
// that changes the operators between the two.
func (p *Plan) nameEventTimes() {
	for _, n := range p.nodes {
		if n.Verb != eventTimeVerb || n.Named || n.embedded {
			continue
		}
		from := &n.StreamNode
		for len(from.Inputs) == 1 {
			from = from.Inputs[0].Source
		}
		if from.InputName != "" {
			n.Name, n.Named = cleanName(eventTimeVerb+" of "+from.InputName, eventTimeVerb), n.UID == ""
		}
	}
}

// keepPushedOrder leaves pushed records in one subtask up to their EventTime and KeyBy, unless the program distributes
// them. Otherwise a subtask that has not got the latest record would hold back the watermark, and the records of a key
// could overtake each other.
func (p *Plan) keepPushedOrder(pushed []bool) {
	leadsThere := make([]bool, len(p.nodes))
	for i, n := range slices.Backward(p.nodes) {
		leadsThere[i] = leadsThere[i] || n.Verb == eventTimeVerb
		for _, e := range n.Inputs {
			if e.Strategy == graph.Hash || leadsThere[i] && isOpen(e) {
				leadsThere[e.Source.Index] = true
			}
		}
	}
	distributes := func(e graph.StreamEdge) bool { return !isOpen(e) || e.Source.Parallelism != 1 }
	for i, n := range p.nodes {
		if !pushed[i] || !leadsThere[i] {
			continue
		}
		if n.Parallelism == 0 && !slices.ContainsFunc(n.Inputs, distributes) {
			n.Parallelism = 1
		} else if n.Verb == eventTimeVerb && p.parallelismOf(&n.StreamNode) > 1 {
			p.Warn(fmt.Sprintf("%s: EventTime has several subtasks, so a window stays open until each has got a later "+
				"record or is idle: call it directly after the input", n.Position))
		}
	}
}

// alignCheckpoints makes each checkpoint of a view reflect exactly the input before its barrier.
func (p *Plan) alignCheckpoints() {
	c := &p.config.Checkpointing
	if c.Unaligned != nil && *c.Unaligned || c.Mode == "AT_LEAST_ONCE" {
		p.Warn("the job has a view, so its checkpoints are aligned and exactly once, whatever its settings say")
	}
	c.Unaligned, c.AlignedTimeout, c.Mode = new(false), 0, "EXACTLY_ONCE"
}

// keepCheckpoints protects the only copy of pushed records.
func (p *Plan) keepCheckpoints() {
	const always = "RETAIN_ON_CANCELLATION"
	c := &p.config.Checkpointing
	if c.Retention == "" {
		c.Retention = always
	} else if c.Retention != always && !p.Resumes {
		p.Warn("checkpoints are the only copy of pushed records, and the retention " + c.Retention + " deletes them " +
			"when the job is canceled: leave it unset")
	}
	if c.MinPause > 0 {
		p.Warn(fmt.Sprintf("each Send waits for a checkpoint, and so for the minimum pause of %v between two", c.MinPause))
	} else {
		c.MinPause = -1 // The cluster's default does not apply.
	}
}
