package logical

import (
	"errors"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// Lookup joins each row with those that an external table has for it now, and appends their columns.
type Lookup struct {
	Table     *connect.Table `stored:"Table"`
	Keys      []int          `stored:"Keys"`      // columns of the input
	TableKeys []int          `stored:"TableKeys"` // the columns of Table that equal them
	Exprs     []*expr.Expr   `stored:"Exprs"`     // the appended columns, computed from those of Table
	Condition *expr.Expr     `stored:"Condition"` // over the output; nil if there is none beyond Keys
	Outer     bool           `stored:"Outer"`
}

// LookupTable returns the table that n only computes columns from, if it supports lookups, and else nil.
func LookupTable(n *Node) *connect.Table {
	switch op := n.Op.(type) {
	case Project:
		return LookupTable(n.Inputs[0])
	case Scan:
		if s := op.Source; s.Stream == nil && connect.CanLookUp(s.Table) {
			return s.Table
		}
	}
	return nil
}

// overTable returns the columns of a node with a LookupTable as expressions over those of the table.
func overTable(n *Node) []*expr.Expr {
	if op, ok := n.Op.(Project); ok {
		below := overTable(n.Inputs[0])
		return mapped(op.Exprs, func(e *expr.Expr) *expr.Expr { return inline(e, below) })
	}
	op := n.Op.(Scan)
	return mapped(op.Columns, func(c int) *expr.Expr {
		switch c {
		case op.Source.EventTimeColumn():
			if op.Source.EventTime != nil {
				return op.Source.EventTime
			}
			fallthrough
		case op.Source.ProcessingTimeColumn():
			return Apply("PROCTIME")
		default:
			return expr.Column(c, op.Source.Table.Columns[c].Type)
		}
	})
}

// storedColumn returns the column that e is, apart from a cast that keeps each value.
func storedColumn(e *expr.Expr) (column int, ok bool) {
	if !isCall(e, "CAST") {
		return e.Index, e.Kind == expr.KindColumn && !e.Type.IsNested()
	}
	from, to := e.Args[0].Type, e.Type
	digits := map[types.Kind]int{
		types.TinyInt: 3, types.SmallInt: 5, types.Int: 10, types.BigInt: 19,
		types.Decimal: from.Precision - from.Scale,
	}[from.Kind]
	switch {
	case from.IsInteger() && to.IsInteger():
		ok = to.Kind >= from.Kind
	case to.Kind == types.Decimal:
		ok = (from.IsInteger() || from.Kind == types.Decimal) && to.Scale >= from.Scale &&
			to.Precision-to.Scale >= digits
	default:
		ok = (from.Kind == to.Kind || from.IsText() && to.IsText()) && to.Precision >= from.Precision
	}
	column, stored := storedColumn(e.Args[0])
	return column, ok && stored
}

// lookupJoin returns a Lookup with the columns of the join n, whose left input is now left.
func lookupJoin(n *Node, j Join, left *Node, on []*expr.Expr) *Node {
	width := len(left.Columns)
	op := Lookup{Table: LookupTable(n.Inputs[1]), Exprs: overTable(n.Inputs[1]), Outer: j.Kind == Left}
	var keys, rest []*expr.Expr
	for _, c := range on {
		if isCall(c, "=") && c.Deterministic() {
			key, other := c.Args[0], c.Args[1]
			if !within(key, 0, width) {
				key, other = other, key
			}
			if within(key, 0, width) && within(other, width, len(n.Columns)) {
				if column, ok := storedColumn(inline(Shift(other, -width), op.Exprs)); ok {
					keys, op.TableKeys = append(keys, key), append(op.TableKeys, column)
					if len(ColumnsOf(key)) > 0 || !op.Table.Traits().IgnoresCase {
						continue
					}
				}
			}
		}
		rest = append(rest, c)
	}
	left, op.Keys = left.Extend(keys...)
	place := func(i int) int {
		if i < width {
			return i
		}
		return i - width + len(left.Columns)
	}
	op.Condition = Renumber(And(rest), place)
	found := New(n.Pos, op, slices.Concat(left.Columns, nullable(n.Inputs[1].Columns, op.Outer)), left)
	exprs := mapped(Range(0, len(n.Columns)), func(i int) *expr.Expr { return found.Ref(place(i)) })
	return n.with(Project{exprs}, found)
}

func (op Lookup) kind() string {
	if op.Searches() {
		return "VectorSearch"
	}
	return "LookupJoin"
}

func (op Lookup) describe(n *Node, d describer) string {
	stored := d
	stored.column = func(i int) string { return d.Table(op.Table) + "." + op.Table.Columns[i].Name }
	width := len(n.Inputs[0].Columns)
	keys := list(Range(0, len(op.Keys)), func(i int) string {
		s := op.Table.Search
		if op.Searches() {
			return fmt.Sprintf("the %d nearest to %s in %s.%s", s.Neighbors, d.column(op.Keys[i]), d.Table(op.Table), s.Column)
		}
		return d.column(op.Keys[i]) + " = " + stored.column(op.TableKeys[i])
	})
	text := words(when(op.Outer, "LEFT")+when(!op.Outer, "INNER"), "("+stored.exprs(op.Exprs)+")", "on", keys)
	if op.Condition != nil {
		text += " AND " + op.Condition.Format(func(i int) string {
			if i < width {
				return d.column(i)
			}
			return op.Exprs[i-width].Format(stored.column)
		})
	}
	return text
}

// A retraction must take back what its row was joined with, which the table may no longer have.
func (Lookup) keepsState(n *Node) bool { return n.Inputs[0].Updating }

func (Lookup) isProcessingTime(n *Node, column int) bool { return passesProcessingTime(n, column) }

func (Lookup) pushDown(n *Node, conditions []*expr.Expr) *Node { return filterAbove(n, conditions) }

func (op Lookup) prune(n *Node, wanted []int) (*Node, []int) {
	width := len(n.Inputs[0].Columns)
	kept := selection(sortedSet(wanted, op.Keys, ColumnsOf(op.Condition)))
	passed, appended := partition(kept, func(i int) bool { return i < width })
	op.Keys, op.Condition = kept.all(op.Keys), kept.expr(op.Condition)
	exprs := mapped(appended, func(i int) *expr.Expr { return op.Exprs[i-width] })

	// Only the columns that are used are fetched.
	fetched, table := selection(sortedSet(append(mapped(exprs, ColumnsOf), op.TableKeys)...)), *op.Table
	table.Columns = pick(table.Columns, fetched)
	op.Table, op.TableKeys, op.Exprs = &table, fetched.all(op.TableKeys), mapped(exprs, fetched.expr)
	return n.pruned(op, kept, prune(n.Inputs[0], passed))
}

func (op Lookup) derive(n *Node, _ deriver) error {
	if len(op.Keys) == 0 {
		return errors.New("a lookup join must compare a stored column of the table with =, and the column's type " +
			"must need no conversion")
	}
	in := n.Inputs[0]
	n.inherit(Range(0, len(in.Columns)))
	matched := mapped(op.TableKeys, func(c int) string { return op.Table.Columns[c].Name })
	unmatched := func(name string) bool { return !slices.Contains(matched, name) }
	if len(op.Table.PrimaryKey) > 0 && !slices.ContainsFunc(op.Table.PrimaryKey, unmatched) {
		n.Unique, n.UpsertKeys = in.Unique, in.UpsertKeys
		if in.Updating { // it partitions the rows by Unique, so only that key stays in order
			n.setKey(in.Unique)
		}
	}
	return nil
}
