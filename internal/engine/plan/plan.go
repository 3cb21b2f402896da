// Package plan builds a job's StreamGraph, without type parameters. It wires sources, sinks, event time, side outputs
// and error policies, and collects validation errors. The front ends, api/stream and SQL, describe record types with an
// operators.Type and supply the operators.
//
// A Plan, with its streams and nodes, belongs to one goroutine until StreamGraph returns, and is read-only afterwards.
// Plan and Stream have no exported fields, because stream.Env and stream.Stream are defined by them.
package plan

import (
	"fmt"
	"time"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/operators"
)

// DefaultBufferTimeout is the longest wait of a record in a partly filled buffer, unless the job sets another.
const DefaultBufferTimeout = 150 * time.Microsecond

// Values of graph.JobConfig.RuntimeMode.
const (
	Streaming = "STREAMING"
	Batch     = "BATCH"
	Automatic = "AUTOMATIC" // never in a StreamGraph
)

// Plan is a job while it is built.
type Plan struct {
	// Generated says that a SQL script has made all operators. Their UIDs mean nothing to a user, and are no labels.
	Generated bool
	// Resumes says that the job is embedded, and continues from its checkpoints each time that its program starts.
	Resumes bool
	// StoredTable, unless it is nil, returns what the SQL catalog of the cluster has under a name, or "".
	StoredTable func(name string) (string, error)
	// Once, unless it is nil, calls work only in the first process that builds the job, and ships the result.
	Once func(key string, work func() (string, error)) (string, error)

	name     string
	settings map[string]string
	config   graph.JobConfig
	nodes    []*Node
	faults   graph.Faults
	warnings []string
	claims   []string // see Sink.Claim
	staging  staging
	services services

	nextCalls []any // see NextCalls

	restartSettings map[string]string // of all calls of Apply
	overrides       map[string]string // see graph.StreamGraph.ParallelismOverrides

	watermarkInterval time.Duration // negative: not set
	skips             bool          // failed records
	skipWarning       string        // see WarnIfSkipping
	assumesBatch      bool
}

// New returns an empty plan. settings holds defaults as configuration keys; unrelated keys are ignored.
func New(name string, settings map[string]string) *Plan {
	p := &Plan{name: name, settings: settings, watermarkInterval: -1, config: graph.JobConfig{
		Parallelism:   1,
		BufferTimeout: DefaultBufferTimeout,
		RuntimeMode:   Streaming,
		Failover:      "region",
		Chaining:      true,
	}}
	p.restartSettings = map[string]string{}
	p.Apply(settings)
	return p
}

// Settings returns those that New was given. They must not be changed.
func (p *Plan) Settings() map[string]string { return p.settings }

// Name is the name of the job.
func (p *Plan) Name() string { return p.name }

// SetName names the job.
func (p *Plan) SetName(name string) {
	if err := graph.CheckName(name); err != nil {
		p.Fault("job name: %v", err)
	}
	p.name = name
}

// Config returns the settings of the job, for the caller to read and change.
func (p *Plan) Config() *graph.JobConfig { return &p.config }

// Fault reports a validation error at the line of the program that called the front end.
func (p *Plan) Fault(format string, args ...any) {
	p.faults = append(p.faults, graph.Fault{Position: position(), Text: fmt.Sprintf(format, args...)})
}

// add appends a node for the verb that the program called.
func (p *Plan) add(kind graph.NodeKind, verb, name string) *Node {
	n := &Node{plan: p, Order: operators.AnyOrder}
	n.StreamNode = graph.StreamNode{Index: len(p.nodes), Kind: kind, Verb: verb, Name: name, Position: position()}
	n.calls, p.nextCalls = p.nextCalls, nil
	p.nodes = append(p.nodes, n)
	return n
}

// Last returns the node that was added last.
func (p *Plan) Last() *Node { return p.nodes[len(p.nodes)-1] }

// StreamGraph returns the program's graph, or all its validation errors as a graph.Faults. Call it once, when the
// program is complete.
func (p *Plan) StreamGraph() (*graph.StreamGraph, error) {
	p.resolveMode()
	p.prepareServices()
	if p.skips && p.skipWarning != "" {
		p.Warn(p.skipWarning)
	}
	sg := &graph.StreamGraph{Name: p.name, Config: p.config, ParallelismOverrides: p.overrides}
	p.exemptUntimed()
	sorted := p.sortedInputs()
	faults := p.faults
	for i, n := range p.nodes {
		p.inheritSingle(n)
		n.complete(sorted[i])
		n.describe()
		n.warnOfVariables()
		if !p.Generated {
			n.Label = n.label()
		}
		n.FixedParallelism = n.only > 0
		sg.Nodes = append(sg.Nodes, &n.StreamNode)
		if n.only > 0 && n.Parallelism != n.only {
			faults = append(faults, graph.Fault{Position: n.Position,
				Text: fmt.Sprintf("%s %q runs at parallelism %d only, not %d", n.noun(), n.Name, n.only, n.Parallelism)})
		}
	}
	p.keepKeyOrder()
	p.deriveRoutes()
	p.warnOfOvertaking()
	sg.Warnings = p.warnings
	p.stage(sg)
	faults = append(faults, sg.Faults()...)
	if len(faults) > 0 {
		return nil, faults
	}
	return sg, nil
}
