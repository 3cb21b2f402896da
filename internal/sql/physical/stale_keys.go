package physical

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

// WarnOfStaleKeys reports a streaming output whose sink may keep a key that only a failed attempt has produced. The
// next attempt deletes such a key only if it produces it too, which may depend on the order in which rows arrive.
func WarnOfStaleKeys(o Output, warn func(at syntax.Pos, text string)) {
	if o.Sink.Changes != connect.Upsert || o.Sink.ExactlyOnce || o.Sink.Snapshots != nil {
		return
	}
	if _, cause := vanishing(o.Plan, o.PrimaryKey()); cause != nil {
		name := "Top-N"
		if _, joins := cause.Op.(logical.Join); joins {
			name = "join"
		}
		warn(cause.Pos, fmt.Sprintf("after a failure, table %s can keep a key or a value that this %s no longer has, "+
			"because it is written at least once: for Kafka or PostgreSQL, set 'sink.delivery-guarantee' = "+
			"'exactly-once', or else refill the job after a failure", o.Table.Name, name))
	}
}

// vanishing reports whether a plan can emit values in some columns that none of its rows has later. cause is a join or
// a Top-N whose order of arrival decides whether they are emitted at all, or nil.
func vanishing(n *logical.Node, columns []int) (vanishes bool, cause *logical.Node) {
	if !n.Updating {
		return false, nil
	}
	switch op := n.Op.(type) {
	case logical.Project:
		var read []int
		for _, c := range columns {
			read = append(read, logical.ColumnsOf(op.Exprs[c])...)
		}
		return vanishing(n.Inputs[0], read)
	case logical.Filter:
		return vanishing(n.Inputs[0], slices.Concat(columns, logical.ColumnsOf(op.Condition)))
	case logical.Aggregate:
		if !slices.ContainsFunc(columns, func(c int) bool { return c >= len(op.Keys) }) {
			return vanishing(n.Inputs[0], mapped(columns, func(c int) int { return op.Keys[c] }))
		}
	case logical.Rank:
		// The first row of a partition, and each number, stays for as long as the partition has enough rows.
		picksRows := slices.ContainsFunc(columns, func(c int) bool {
			return c < len(n.Inputs[0].Columns) && !slices.Contains(op.Keys, c)
		})
		if picksRows {
			return true, n
		}
		return vanishing(n.Inputs[0], op.Keys)
	case logical.Join:
		if !op.Temporal {
			return vanishingInJoin(n, op, columns)
		}
	}
	for _, in := range n.Inputs {
		if _, cause := vanishing(in, logical.Range(0, len(in.Columns))); cause != nil {
			return true, cause
		}
	}
	return true, nil
}

func vanishingInJoin(n *logical.Node, op logical.Join, columns []int) (vanishes bool, cause *logical.Node) {
	bySide := func(columns []int) (sides [2][]int) {
		for _, c := range columns {
			if width := len(n.Inputs[0].Columns); c < width {
				sides[0] = append(sides[0], c)
			} else {
				sides[1] = append(sides[1], c-width)
			}
		}
		return sides
	}
	own, compared := bySide(columns), bySide(logical.ColumnsOf(op.Condition))
	for i, in := range n.Inputs {
		switch {
		case !op.Kind.Pads(i):
		case op.Kind != logical.Anti && op.Kind != logical.Full && own[1-i] == nil: // Each row is emitted in any case.
			return vanishing(in, own[i])
		default:
			return true, n
		}
	}
	for i, in := range n.Inputs {
		if vanishes, _ := vanishing(in, slices.Concat(own[i], compared[i], op.Keys[i])); vanishes {
			return true, n
		}
	}
	return false, nil
}
