package task

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/chain"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/runtime/network"
)

// operatorChain holds a task's operators, and what connects them to the network and the state store.
type operatorChain struct {
	nodes    []*node
	active   int32          // index of the node whose user code runs or ran last, -1: none yet
	disk     StateStore     // nil: keyed state is on the heap
	edgesIn  []network.Edge // in the order of vertex.Inputs
	inputs   []operator.Input
	source   operator.Source
	sinks    []sink // the outputs of the source
	outputs  []operator.Output
	ends     []sink // the operator-facing sides of the network writers
	outlets  []*network.Outlet
	blocking map[int]*network.BlockingOutlet // by output
	probes   map[port]operator.Probe
	idlers   []func()
	// Each throttle reports whether an operator that writes to an external consumer cannot accept more records.
	throttles []func() bool
}

type node struct {
	stream   *graph.StreamNode
	context  *operator.Context
	instance operator.Instance
	opened   bool
	memory   *memory.Account // of its keyed state; nil until that is first weighed
}

// sink is the part of a Node[T] that does not need T.
type sink interface {
	Watermark(ts int64)
	End()
}

// edges lists the edges into this subtask, with the numbering of their channels.
func (t *Task) edges() []network.Edge {
	var edges []network.Edge
	base := map[int]int{} // channels so far, by input
	for i := range t.vertex.Inputs {
		in := &t.vertex.Inputs[i]
		index, up := t.findVertex(in.Source)
		if up == nil || t.cfg.Locations == nil || index >= len(t.cfg.Locations.Vertices) {
			continue // build reports a missing producer as an error.
		}
		from, to := in.Strategy.SourcesOf(t.cfg.Attempt.Subtask, up.Parallelism, t.vertex.Parallelism)
		edges = append(edges, network.Edge{
			Producer: in.Source, Output: in.Output, From: from, To: to, Location: t.cfg.Locations.Vertices[index],
			Input: uint8(in.Input), Base: int32(base[in.Input]), Schema: in.Schema,
			Early: in.Early, Subpartitions: t.subpartitions(in, up),
		})
		base[in.Input] += to - from
	}
	return edges
}

func channelsOf(edges []network.Edge) []int {
	var channels []int
	for i := range edges {
		e := &edges[i]
		for int(e.Input) >= len(channels) {
			channels = append(channels, 0)
		}
		channels[e.Input] += e.To - e.From
	}
	return channels
}

func (t *Task) findVertex(id core.VertexID) (int, *graph.JobVertex) {
	for i := range t.cfg.Job.Vertices {
		if t.cfg.Job.Vertices[i].ID == id {
			return i, &t.cfg.Job.Vertices[i]
		}
	}
	return -1, nil
}

func (t *Task) wiring() chain.Subtask {
	return chain.Subtask{Job: t.cfg.Job, Vertex: t.vertex, Chain: t.cfg.Chain, Index: t.cfg.Attempt.Subtask}
}

// build creates the operators with their outputs, and connects the head operator's inputs to the gate.
func (t *Task) build() error {
	nodes := t.cfg.Chain.Nodes
	switch {
	case len(nodes) != len(t.vertex.Operators):
		return fmt.Errorf("vertex %s has %d operators, its chain %d", t.vertex.Name, len(t.vertex.Operators), len(nodes))
	case len(t.vertex.Inputs) > 0 && t.cfg.Locations == nil:
		return fmt.Errorf("input 0 of vertex %s comes from nowhere", t.vertex.Name)
	}
	if err := t.openState(); err != nil {
		return err
	}
	t.nodes, t.probes = make([]*node, len(nodes)), map[port]operator.Probe{}
	writers, err := t.addWriters()
	if err != nil {
		return err
	}
	emitted := make([][]*operator.Counter, len(nodes)) // by operator and output; nil: equal to the input count
	if err := t.wiring().Operators(writers, func(i int, consumers [][]any) (operator.Instance, error) {
		n := &node{stream: nodes[i], context: t.operatorContext(i)}
		t.nodes[i] = n
		outs := make([]any, len(consumers))
		for k, typ := range n.stream.Outputs {
			to := t.countOutput(i, k, typ.Tee(consumers[k]), len(consumers[k]), emitted)
			outs[k], t.probes[port{i, k}] = operator.Probed(typ, to)
		}
		instance, err := n.stream.New(n.context, outs)
		if err != nil {
			return instance, t.failureOf(n, err)
		}
		n.instance = instance
		if i == 0 && instance.Source != nil {
			t.source = instance.Source
			for _, o := range outs {
				t.sinks = append(t.sinks, o.(sink)) // Every Node implements sink.
			}
		}
		return instance, nil
	}); err != nil {
		return err
	}
	instances := make([]operator.Instance, len(t.nodes))
	for i, n := range t.nodes {
		instances[i] = n.instance
	}
	inputs, err := t.wiring().Readers(instances, operator.ReaderConfig{
		Local: &t.meter.local, Remote: &t.meter.remote, Interrupt: t.gate.Interrupt(),
		Preceding: t.nodes[0].context.Preceding,
	})
	if err != nil {
		return err
	}
	if len(inputs) > 0 {
		t.inputs = inputs
	}
	joint, _ := instances[0].Joint.(shownJoint)
	t.reporter.built.Store(&built{inputs: t.inputs, joint: joint, sent: t.meter.sent, flows: t.flowsOf(emitted)})
	return nil
}

// countOutput arranges the cheapest way to count the records on output k of operator i. It prefers the operator's own
// counter or the per-batch count of the network writer. Otherwise it wraps to, the output's consumer, in a counter.
func (t *Task) countOutput(i, k int, to any, consumers int, emitted [][]*operator.Counter) any {
	n, ctx := t.cfg.Chain.Nodes[i], t.nodes[i].context
	if k == 0 {
		emitted[i] = make([]*operator.Counter, len(n.Outputs))
		ctx.Emitted = new(operator.Counter)
	}
	switch {
	case k == 0 && n.Emission == operator.EmissionOne:
	case k == 0 && n.Emission == operator.EmissionCounted:
		emitted[i][k] = ctx.Emitted
		t.meter.counts = append(t.meter.counts, ctx.Emitted)
	case consumers == 0: // An output without consumers is not counted.
		emitted[i][k] = new(operator.Counter)
	default:
		if w := t.onlyWriter(i, k, consumers); w != nil {
			emitted[i][k] = &w.Records
			break
		}
		c := new(operator.Counter)
		emitted[i][k] = c
		t.meter.counts = append(t.meter.counts, c)
		return n.Outputs[k].Counted(to, c)
	}
	return to
}

// onlyWriter returns the traffic counters of an output's network writer, if that writer is the only consumer and sends
// each record once. Otherwise it returns nil.
func (t *Task) onlyWriter(i, k, consumers int) *operator.Traffic {
	for w := range t.cfg.Chain.Outs {
		if out := &t.cfg.Chain.Outs[w]; out.Node == i && out.Output == k {
			if consumers == 1 && out.Strategy != graph.Broadcast {
				return t.meter.sent[w]
			}
			return nil
		}
	}
	return nil
}

// flowsOf returns, for each operator, the counters that add up to its input and output record counts.
func (t *Task) flowsOf(emitted [][]*operator.Counter) []flow {
	nodes := t.cfg.Chain.Nodes
	flows := make([]flow, len(nodes))
	of := func(i, k int) []*operator.Counter {
		if c := emitted[i][k]; c != nil {
			return []*operator.Counter{c}
		}
		return flows[i].in
	}
	for i, n := range nodes {
		f := &flows[i]
		if i == 0 {
			f.in = []*operator.Counter{&t.meter.polled, &t.meter.local.Records, &t.meter.remote.Records}
		} else {
			for _, e := range n.Inputs {
				if up := slices.Index(nodes, e.Source); up >= 0 {
					f.in = append(f.in, of(up, e.Output)...)
				}
			}
		}
		for k := range n.Outputs {
			f.out = append(f.out, of(i, k)...)
		}
		if (len(n.Outputs) == 0 || n.Kind == graph.Sink) && n.Emission == operator.EmissionOne {
			f.out, f.sink = f.in, true // A sink's output count is its input count.
		}
	}
	return flows
}

// buildOutputs creates only the network writers, for a subtask that is restored as finished and has no operators.
func (t *Task) buildOutputs() error {
	_, err := t.addWriters()
	t.reporter.built.Store(&built{sent: t.meter.sent})
	return err
}

func (t *Task) addWriters() ([]chain.Writer, error) {
	writers, err := t.wiring().Writers(func(k, first int) operator.WriterConfig {
		out := &t.cfg.Chain.Outs[k]
		c := operator.WriterConfig{
			SegmentSize: t.cfg.SegmentSize, Traffic: new(operator.Traffic), Interrupt: t.gate.Interrupt(), Epoch: t.epoch(),
		}
		c.Memory, c.Barrier = memory.Open(t.contextOf(out.Node), "records sent downstream"), t.gate.Barrier()
		t.meter.sent = append(t.meter.sent, c.Traffic)
		if c.Stored = t.blocks(out); c.Stored {
			c.Outlet = t.newBlockingOutlet(k)
			return c
		}
		outlet := t.gate.NewOutlet(k, first, out.Type.Fingerprint())
		c.Outlet, t.outlets = outlet, append(t.outlets, outlet)
		return c
	})
	for _, w := range writers {
		t.outputs, t.ends = append(t.outputs, w.Output), append(t.ends, w.Node.(sink)) // Every Node implements sink.
	}
	return writers, err
}

func (t *Task) operatorContext(i int) *operator.Context {
	ctx := t.wiring().Context(i)
	ctx.Attempt, ctx.Log = t.cfg.Attempt, t.accumulators.warnings.Logger(t.log, ctx.Name, ctx.UID)
	h := handle{t, i, drops.WithLog(t.contextOf(i), ctx.Log)}
	ctx.Task, ctx.Services = h, h.services()
	ctx.Index, ctx.Active, ctx.Restored, ctx.Passes = int32(i), &t.active, t.restored(i), t.phase.restoredEnded
	ctx.Checkpointing, ctx.Pipelines, ctx.Memory = t.cfg.Checkpointing.Periodic, t.cfg.Pipelines, t.cfg.Memory
	ctx.Filling = t.cfg.Filling
	if t.cfg.Job.Config.Staged() {
		ctx.Parallelism, ctx.FinalCommit = t.parallelism(), new(operator.FinalCommit)
	}
	if t.disk != nil {
		ctx.Disk = t.disk
	}
	if t.from != nil {
		ctx.Checkpoint = t.from.ByUID
	}
	if ctx.Restored != nil {
		state.UsePreloaded(ctx.KeyedState(), t.from.Preloaded[t.vertex.Operators[i].ID])
		ctx.KeyedState().Restore(ctx.Restored)
	}
	return ctx
}
