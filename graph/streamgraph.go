package graph

import (
	"encoding/json"
	"iter"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
)

// StreamGraph is the program as the API built it: one node per transformation, not chained yet. Virtual steps such as
// KeyBy, Union and Rebalance are properties of the edges, not nodes.
type StreamGraph struct {
	Name   string
	Config JobConfig
	Nodes  []*StreamNode // upstream before downstream, by construction
	// RestoredIDs replaces derived operator IDs by those that the operators have in the state that the job continues.
	RestoredIDs map[core.OperatorID]core.OperatorID
	// Warnings are findings of the front end, which Translate adds to its own.
	Warnings []string
	// ParallelismOverrides has the parallelism of single vertices by their IDs, for the process that runs the job.
	ParallelismOverrides map[string]string
}

// NodeKind distinguishes sources, sinks and the transformations between them.
type NodeKind uint8

// The kinds of nodes.
const (
	Transform NodeKind = iota
	Source
	Sink
)

// StreamNode is one operator of the program.
type StreamNode struct {
	Index            int // index in StreamGraph.Nodes
	Kind             NodeKind
	Verb             string // API function, such as "Map"; operators without a uid derive their ID from it
	Name             string
	Named            bool   // the program has chosen the Name
	UID              string // "" if the program gave none
	Parallelism      int    // 0: the job's
	FixedParallelism bool   // it supports no other
	MaxParallelism   int    // 0: the job's, or derived
	SlotSharingGroup string // "": that of its inputs, "default" if they differ or there are none
	Chaining         Chaining
	Stateful         bool
	Coordinated      bool
	Provisional      bool   // see Operator
	Topic            string // see Operator
	CleansUp         bool   // see Operator
	Label            string // see Origin
	Settles          bool   // see JobGraph
	InputName        string // see Operator.Input
	ViewName         string // see Operator.View
	Unrepeatable     string // why a source cannot replay from a checkpointed position; "" if it can
	Traits           string // see Origin
	Disorder         string // see VertexScaling
	Inputs           []StreamEdge
	Outputs          []operator.Type // record type per output: 0 the main one, then side outputs; none for a sink
	New              operator.Factory
	Emission         operator.Emission // for metrics
	// Preview, if not nil, gives taps the rows of a record of the main output as JSON, in place of the record.
	Preview  func(record any) iter.Seq[json.RawMessage]
	Position string // file:line of the transformation in the program
	// EarlyInput means that the operator prefers all of input 1 before input 0, as a hash join does with its build
	// side, but accepts any order. It can be chained to input 0, and a source in that chain then waits for the end of
	// input 1. Such a job cannot take checkpoints.
	EarlyInput bool
	// TopicUse is nil unless it is a sink or a source of a job pipeline.
	TopicUse *TopicUse
}

// Chaining says with which neighbors a node may share a task.
type Chaining uint8

// The chaining policies, Flink's ALWAYS, HEAD and NEVER.
const (
	ChainAlways Chaining = iota
	ChainHead            // may have successors in its chain, no predecessor
	ChainNever
)

// StreamEdge carries the records of one output of Source to one input of the node that has the edge.
type StreamEdge struct {
	Source   *StreamNode
	Output   int          // 0 the main output, then side outputs
	Input    int          // which input of the consumer: 0, or 1 for the second of a Connect
	Strategy ShipStrategy // "" lets the translation choose: Forward if the parallelism is equal, else Rebalance
	// Partition makes the selector of one producer subtask, for Hash and Custom. An edge without a Strategy that has
	// one is Hash in place of Rebalance. A Forward edge has one if its records are known to be partitioned that way.
	// Its dynamic type is operator.Partition[T] of the edge's record type.
	Partition any
	Exchange  ExchangeMode // in a staged job
	Untimed   bool         // see JobEdge
	// Ordered says that an operator downstream relies on all records of a key taking the same way through this edge.
	Ordered bool
}

// Compiled is a translated StreamGraph: the JobGraph, and what a worker needs to make the operators of a vertex.
type Compiled struct {
	Job    *JobGraph
	Chains map[core.VertexID]*Chain
}

// Chain is the local side of a JobVertex.
type Chain struct {
	Vertex *JobVertex
	Nodes  []*StreamNode // parallel to Vertex.Operators
	// Outs are the edges that leave the chain, numbered as JobEdge.Output.
	Outs []ChainOut
}

// ChainOut is one edge that leaves a chain for another vertex.
type ChainOut struct {
	Node      int // index into Chain.Nodes of the producing operator
	Output    int // which output of that operator
	Target    core.VertexID
	Input     int // index into the target JobVertex's Inputs
	Strategy  ShipStrategy
	Type      operator.Type
	Partition any // operator.Partition[T] or nil, see StreamEdge
}
