package physical

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

// manyWindows is the most windows for which a row is repeated without a warning.
const manyWindows = 64

// WarnOfGrowth reports the operators of a streaming plan in which the cost of a row can grow with the rows before it.
func WarnOfGrowth(plan *logical.Node, warn func(at syntax.Pos, text string)) {
	var visit func(n *logical.Node, readers []*logical.Node)
	visit = func(n *logical.Node, readers []*logical.Node) {
		for _, in := range n.Inputs {
			visit(in, append(readers, n))
		}
		if cause, remedy := growthOf(n, readers); cause != "" {
			warn(n.Pos, cause+", so its time can grow quadratically: "+remedy)
		}
	}
	visit(plan, nil)
}

// growthOf returns "" for an operator that is not quadratic. readers are the nodes above it, the nearest last.
func growthOf(n *logical.Node, readers []*logical.Node) (cause, remedy string) {
	switch op := n.Op.(type) {
	case logical.Join:
		return growthOfJoin(n, op)
	case logical.Over:
		if _, bounded := op.Reach(n.Inputs[0]); op.Revised && !bounded && !hasRankLimit(n, readers) {
			return "this OVER computes a partition again when a row changes, or arrives out of its order",
				"order a table without updates by its time attribute, filter on a rank, or bound the frame and use " +
					"exact numbers"
		}
	case logical.Window:
		if op.Kind == logical.Session || op.Size/op.Step <= manyWindows {
			break
		}
		// Without a stateful reader, the repeated rows are the result that was asked for.
		for _, reader := range slices.Backward(readers) {
			if slicesOf(reader) != nil || rankedWindows(reader) != nil {
				break
			}
			if logical.Stateful(reader) {
				return fmt.Sprintf("this %s repeats each row for up to %d windows", op.Kind, op.Size/op.Step),
					"use a longer step, or aggregate or rank a table without updates directly by window_start and " +
						"window_end"
			}
		}
	case logical.Match:
		if op.Within == 0 && repeatsFreely(op.Pattern) && remembersStart(op) {
			return "this pattern follows an attempt from each row, because DEFINE reads an aggregate or a first row",
				"add WITHIN, or bound its quantifiers"
		}
	}
	return "", ""
}

func growthOfJoin(n *logical.Node, op logical.Join) (cause, remedy string) {
	if op.Condition == nil || op.Temporal || op.Interval {
		return "", ""
	}
	for i, in := range n.Inputs {
		if hasFewRows(in, op.Keys[i]) {
			return "", ""
		}
	}
	parts := []*expr.Expr{op.Condition}
	if op.Condition.Name == "AND" {
		parts = op.Condition.Args
	}
	parts = slices.DeleteFunc(slices.Clone(parts), func(c *expr.Expr) bool { return !n.RelatesInputs(c) })
	// The keys find equal values, and nearly any row is a partner by <>.
	needsSearch := slices.ContainsFunc(parts, func(c *expr.Expr) bool {
		return c.Name != "<>" && (c.Name != "=" || slices.ContainsFunc(c.Args, n.RelatesInputs))
	})
	hasKey := len(op.Keys[0]) > 0
	const narrow = "add an equality, or a lower and an upper bound, between the two sides"
	switch _, selectivity := logical.Alternatives(n, op); {
	case len(parts) == 0 || selectivity >= logical.Narrow:
	case n.Correlates && (needsSearch || op.Condition.Name == "<>"):
		return "this subquery pairs each outer value with all rows that satisfy its correlated condition",
			"use OVER, or an EXISTS or IN that only filters"
	case !hasKey && (op.Kind.Pairs() || needsSearch && selectivity == 0):
		return "this join compares each row with most rows of its other input", narrow
	case needsSearch && selectivity == 0:
		return "this join compares each row with all rows of its other input that have the same key", narrow
	}
	return "", ""
}

// hasFewRows reports whether a plan has one row for each value of some columns, or only constants.
func hasFewRows(n *logical.Node, keys []int) bool {
	var readsTable func(n *logical.Node) bool
	readsTable = func(n *logical.Node) bool {
		_, scans := n.Op.(logical.Scan)
		return scans || slices.ContainsFunc(n.Inputs, readsTable)
	}
	isOther := func(column int) bool { return !slices.Contains(keys, column) }
	return n.Unique != nil && !slices.ContainsFunc(n.Unique, isOther) || !readsTable(n)
}

// hasRankLimit reports whether limitRanks finds a limit for an OVER.
func hasRankLimit(n *logical.Node, readers []*logical.Node) bool {
	columns := n.Refs()
	for _, reader := range slices.Backward(readers) {
		switch op := reader.Op.(type) {
		case logical.Filter:
			return logical.RankLimitOf(n, columns, op.Condition).Last > 0
		case logical.Project:
			columns = mapped(op.Exprs, func(e *expr.Expr) *expr.Expr {
				return logical.Substitute(e, func(c *expr.Expr) *expr.Expr { return columns[c.Index] })
			})
		default:
			return false
		}
	}
	return false
}

func repeatsFreely(pattern []syntax.PatternStep) bool {
	return slices.ContainsFunc(pattern, func(s syntax.PatternStep) bool {
		return s.Max < 0 || slices.ContainsFunc(s.Group, repeatsFreely)
	})
}

// remembersStart reports whether a condition of a pattern depends on the row at which an attempt has begun.
func remembersStart(op logical.Match) bool {
	for _, condition := range op.Define {
		for _, i := range logical.ColumnsOf(condition) {
			if op.Terms[i].Aggregate != nil || op.Terms[i].First {
				return true
			}
		}
	}
	return false
}
