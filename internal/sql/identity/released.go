package identity

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/format/sqlstate"
	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// This file has all that version 1 of the descriptions computed in its own way. It serves two purposes:
//
//   - UIDs are still those of version 1, because checkpoints, files and transactions hold them. Two operators that
//     version 1 confuses get numbered UIDs, and their descriptions tell them apart.
//   - A job also describes itself as version 1 would have, so that it can be compared with such a checkpoint.

// released is the scheme of version 1. It knows tables by their bare names, and constants and types by their text.
type released struct{}

func (released) table(t *connect.Table) term { return term{id: t.Name, text: t.Name} }

func (released) tableColumn(column term, _ *connect.Table, _ connect.Column, _ connect.Changes) term {
	return column
}

func (released) widens(from, to types.Type) bool {
	return from.IsInteger() && to.IsInteger() && from.Kind <= to.Kind ||
		from.IsText() && to.Kind == types.Varchar && from.Precision <= to.Precision
}

func (released) signature(*expr.Expr, bool) string { return "" }

func (released) definition(aggregate.Call) string { return "" }

func (released) knowsPatterns() bool { return false }

func (released) result(value term, _ aggregate.Call, _ bool) term { return value }

func (released) stored(t term, c logical.Column) sqlstate.Term { return keyTerm(t, c) }

func (released) accumulator(t term, c aggregate.Call, args []types.Type) sqlstate.Term {
	described := keyTerm(t, logical.Column{Name: c.Name, Type: c.Type})
	for _, arg := range args {
		described.ID = hashOf(described.ID, storage(arg))
	}
	return described
}

func (released) literal(e *expr.Expr) string {
	value := string(display.Append(nil, e.Type, e.Value, time.UTC))
	return hashOf("literal", storage(e.Type), fmt.Sprint(e.Value.Null), value)
}

func (released) typeName(t types.Type) string { return t.String() }

// Version 1 looked only for conversions between an instant and a local time.
func (released) usesZone(e *expr.Expr) bool {
	isInstant := func(e *expr.Expr) bool { return e.Type.Kind == types.TimestampLTZ }
	return slices.ContainsFunc(e.Args, isInstant) != isInstant(e) && e.Type.Kind != types.Boolean &&
		(!isInstant(e) || len(e.Args) > 0 && !e.Args[0].Type.IsNumeric()) && e.Name != "FIELD"
}

// SourceUID returns the UID of the connector that reads a table.
func (u *UIDs) SourceUID(t *connect.Table) string { return u.Next("source " + t.Name) }

// SinkUID returns the UID of the connector that writes a table.
func (u *UIDs) SinkUID(t *connect.Table) string { return u.Next("sink " + t.Name) }

// InStableOrder sorts the statements of a set, so that similar operators keep their numbers when it is reordered.
// Statements for one table usually differ in a constant that labels their rows.
func InStableOrder[T any](statements []T, of func(T) (*connect.Table, *logical.Node)) []T {
	var constants func(n *logical.Node) string
	constants = func(n *logical.Node) (text string) {
		if p, ok := n.Op.(logical.Project); ok {
			for _, e := range p.Exprs {
				if len(logical.ColumnsOf(e)) == 0 && !e.Value.Null {
					text += e.Format(nil)
				}
			}
			return text + constants(n.Inputs[0])
		}
		return ""
	}
	return slices.SortedStableFunc(slices.Values(statements), func(a, b T) int {
		tableA, planA := of(a)
		tableB, planB := of(b)
		return cmp.Or(strings.Compare(tableA.Name, tableB.Name), strings.Compare(constants(planA), constants(planB)))
	})
}

// NoteReleased adds a plan to the digest of version 1. If that matches a checkpoint's, its in-flight rows still fit.
// inputs returns the plans that feed the operator of a node, and the window that it applies itself, if any.
func (j *Job) NoteReleased(plan *logical.Node, inputs func(*logical.Node) ([]*logical.Node, *logical.Window)) {
	spelling := logical.Spelling{
		Column: func(i int, _ logical.Column) string { return "$" + strconv.Itoa(i) },
		Table:  func(t *connect.Table) string { return t.Name },
	}
	seen := map[*logical.Node]bool{}
	var visit func(n *logical.Node)
	visit = func(n *logical.Node) {
		if seen[n] {
			return
		}
		seen[n] = true
		feeding, w := inputs(n)
		for _, in := range feeding {
			visit(in)
		}
		layouts := mapped(n.Inputs, func(in *logical.Node) string { return fmt.Sprint(in.Types(), in.Updating) })
		digest := fmt.Sprint(logical.Kind(n), spelling.Details(n), layouts, n.Types(), n.Updating)
		if w != nil {
			digest += fmt.Sprintf("{%s %d %d %d %d %v %v}", w.Kind, w.Time, w.Size, w.Step, w.Offset, w.Keys, w.Zone)
		}
		j.released.plan = append(j.released.plan, digest)
		if f, ok := n.Op.(logical.RuntimeFilter); ok {
			visit(f.Build)
		}
	}
	visit(plan)
}

// HadMaterializer reports whether version 1 put a materializer between an updating plan and a sink with some keys. It
// derived no keys through joins or casts.
func HadMaterializer(n *logical.Node, keys []int) bool {
	return n.Unique == nil || slices.ContainsFunc(n.Unique, func(c int) bool { return !slices.Contains(keys, c) })
}

// ReplacedMaterializer is Changes where version 1 had a materializer. The sink has got all rows that this holds, so a
// restore may drop them.
func (j *Job) ReplacedMaterializer(materializer Stateful) *Identity {
	former := j.described(materializer.Node.Pos, func(d *describer) *sqlstate.Operator { return d.stateful(materializer) })
	j.name(former)
	j.released.add(former, materializer.Inputs)

	id := j.described(materializer.Node.Pos, func(d *describer) *sqlstate.Operator {
		changes := d.changes(materializer.Inputs[0], materializer.Keys)
		changes.Replaces = former.UID
		return changes
	})
	j.exact.add(id, nil)
	j.successors = append(j.successors, id) // it is named last, so that it takes no UID that version 1 gave another
	return id
}
