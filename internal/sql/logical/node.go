// Package logical is the relational plan of a SQL query. Optimize rewrites a plan, and derives what the operators need
// to know: which streams update, which columns are time attributes, and when a key's result is final.
//
// Each Operator has a file with all that the planner asks of it. Rewrites copy nodes and never change them, so plans
// may share nodes.
package logical

import (
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// Node is an operator of a plan, with its output.
type Node struct {
	Op      Operator
	Inputs  []*Node
	Columns []Column
	Pos     syntax.Pos

	// Derived by Optimize:
	Updating bool // rows can be retracted
	Volatile bool // a retraction can differ from the row that it retracts
	// Versioned says of the root of a plan that another version of the planner might have made another.
	Versioned bool
	// LooseTies says of a root that its version of the planner has left out the sort keys of Ties.
	LooseTies bool
	// Correlates says of a join that its left input is the domain of a subquery.
	Correlates bool
	// Unique are columns that identify a row, or nil. For a table without updates that is only the user's promise.
	// Operators partition their state by it.
	Unique []int
	// UpsertKeys are sets of columns that identify a row, and by which its changes also stay in order: one subtask
	// emits them all, and retracts a row before it emits the next.
	UpsertKeys [][]int
}

// Column is a column of a node's output.
type Column struct {
	Name   string
	Type   types.Type
	Timing // derived by Optimize
}

// Timing relates a column to the watermark.
type Timing struct {
	Clocks     []*Clock // whose watermarks follow this column; nil if it is no time attribute
	WindowTime bool     // it is the last millisecond of a window
	Edge       *Edge    // nil if it is no bound of a window
	Lead       int64    // microseconds by which it can be later than the other time attributes of its row
}

// Clock is a time attribute of a Source.
type Clock struct {
	Processing bool
	Used       bool // an operator needs its watermarks
	Awaited    bool // a sink waits for its watermarks, but needs no time in each row
}

// Edge describes a column window_start or window_end.
type Edge struct {
	End  bool           `stored:"End"`
	Zone *time.Location `stored:"Zone"` // in which it is a local time; nil if the time attribute has no zone
}

// New returns a node.
func New(at syntax.Pos, op Operator, columns []Column, inputs ...*Node) *Node {
	return &Node{Op: op, Inputs: inputs, Columns: columns, Pos: at}
}

// Ref returns an expression for a column of n.
func (n *Node) Ref(i int) *expr.Expr { return expr.Column(i, n.Columns[i].Type) }

// Refs returns expressions for all columns of n.
func (n *Node) Refs() []*expr.Expr {
	refs := make([]*expr.Expr, len(n.Columns))
	for i := range refs {
		refs[i] = n.Ref(i)
	}
	return refs
}

// Types returns the types of the columns.
func (n *Node) Types() []types.Type {
	all := make([]types.Type, len(n.Columns))
	for i, c := range n.Columns {
		all[i] = c.Type
	}
	return all
}

// Name returns the name of a column.
func (n *Node) Name(i int) string { return n.Columns[i].Name }

// with returns a copy of n with another operator and inputs.
func (n *Node) with(op Operator, inputs ...*Node) *Node { return New(n.Pos, op, n.Columns, inputs...) }

// Range returns the numbers from one up to but without another.
func Range(from, to int) []int {
	all := make([]int, 0, to-from)
	for i := from; i < to; i++ {
		all = append(all, i)
	}
	return all
}

func nullable(columns []Column, padded bool) []Column {
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].Type.NotNull = columns[i].Type.NotNull && !padded
	}
	return columns
}
