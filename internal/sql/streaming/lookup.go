package streaming

import (
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Lookup returns the operator of a logical.Lookup whose input has no updates.
func Lookup(n *logical.Node, table *connect.Lookup) Chained {
	create := func(u *Unit) operators.Operator { return newLookup(u, n, table) }
	return keepingKinds(Chained{Name: Label(n), Output: BatchType, New: create})
}

// RememberingLookup returns the operator of a logical.Lookup whose input updates.
func RememberingLookup(n *logical.Node, table *connect.Lookup) Keyed {
	in := n.Inputs[0]
	keys := in.Unique
	if keys == nil {
		keys = logical.Range(0, len(in.Columns))
	}
	return newKeyed(n, [2][]int{keys}, State{What: "the results of each current row"}, func(k *keyed) *rememberingLookup {
		return &rememberingLookup{
			k, newLookup(k.Unit, n, table), newValue[[]joinedRow](k, joinedRowsState), vector.NewBatch(in.Types()),
		}
	})
}

// lookup joins a batch with an external table. It waits for the answer, which takes one round trip per batch.
type lookup struct {
	*Unit
	op        logical.Lookup
	finder    *connect.Finder
	exprs     []evaluator
	condition evaluator // nil if there is none

	keys          []string
	owners        []int32 // the row of the input for each of found
	found, joined *vector.Batch
	left          vector.Batch
	pairs         vector.Batch
}

func newLookup(u *Unit, n *logical.Node, table *connect.Lookup) *lookup {
	op := n.Op.(logical.Lookup)
	keys := mapped(op.Keys, func(c int) connect.Column { return connect.Column{Type: n.Inputs[0].Columns[c].Type} })
	l := &lookup{
		Unit: u, op: op, finder: table.NewFinder(keys), exprs: mapped(op.Exprs, u.Compile),
		found:  vector.NewBatch(mapped(op.Table.Columns, func(c connect.Column) types.Type { return c.Type })),
		joined: vector.NewBatch(n.Types()),
	}
	if op.Condition != nil {
		l.condition = u.Compile(op.Condition)
	}
	return l
}

// Record implements operators.Receiver.
func (l *lookup) Record(v any, _ int64) {
	l.Enter()
	l.join(v.(*vector.Batch), l.Send)
}

// Close implements operator.Lifecycle.
func (l *lookup) Close() error {
	l.finder.Close(l.Op.Task.Context())
	return nil
}

// maxFoundNeighbors bounds the rows that one query of a vector search returns.
const maxFoundNeighbors = 4096

// join emits the joined rows in the order of b.
func (l *lookup) join(b *vector.Batch, emit func(*vector.Batch)) {
	if !l.op.Searches() {
		l.joinAtOnce(b, emit)
		return
	}
	var part vector.Batch
	for from, size := 0, maxFoundNeighbors/l.op.Table.Search.Neighbors; from < b.Len; from += size {
		part.Slice(b, from, min(from+size, b.Len))
		l.joinAtOnce(&part, emit)
	}
}

func (l *lookup) joinAtOnce(b *vector.Batch, emit func(*vector.Batch)) {
	l.fetch(b)
	var holds *vector.Vector
	if l.found.Len > 0 {
		l.left.Gather(b, l.owners)
		l.pairs.Len, l.pairs.Columns = l.found.Len, append(l.pairs.Columns[:0], l.left.Columns...)
		for _, e := range l.exprs {
			l.pairs.Columns = append(l.pairs.Columns, *e(l.found))
		}
		if l.condition != nil {
			holds = l.condition(&l.pairs)
		}
	}
	add := func(from *vector.Batch, row int, op vector.Op) {
		for c := range from.Columns {
			l.joined.Columns[c].Append(from.Columns[c].Get(row))
		}
		appendNulls(l.joined.Columns[len(from.Columns):])
		l.joined.EndRow(op)
		if l.joined.Len >= l.Config.BatchRows {
			emit(l.joined)
			l.joined.Reset()
		}
	}
	for row, pair := 0, 0; row < b.Len; row++ {
		matched := false
		for ; pair < len(l.owners) && int(l.owners[pair]) == row; pair++ {
			if holds == nil || holds.IsTrue(pair) {
				matched = true
				add(&l.pairs, pair, b.Op(row))
			}
		}
		if !matched && l.op.Outer {
			add(b, row, b.Op(row))
		}
	}
	emit(l.joined)
	l.joined.Reset()
}

func (l *lookup) fetch(b *vector.Batch) {
	l.keys, l.owners = l.keys[:0], l.owners[:0]
	var key []byte
	for row := range b.Len {
		key = key[:0]
		if !slices.ContainsFunc(l.op.Keys, func(c int) bool { return b.Columns[c].IsNull(row) }) {
			for _, c := range l.op.Keys {
				key = b.Columns[c].PackKey(key, row)
			}
		}
		l.keys = append(l.keys, string(key))
	}
	matches, err := l.finder.Find(l.Op.Task.Context(), l.Op.Task.Now(), l.keys)
	if err != nil {
		l.Fail(err)
	}
	l.found.Reset()
	for row, rows := range matches {
		for _, packed := range rows {
			l.found.AppendRow(vector.Insert, packed)
			l.owners = append(l.owners, int32(row))
		}
	}
}

// rememberingLookup is the lookup join of an updating input. A retraction takes back what its row was joined with,
// which the table may no longer have.
type rememberingLookup struct {
	*keyed
	table *lookup
	state valueState[[]joinedRow]
	one   *vector.Batch
}

type joinedRow struct {
	Row     string
	Results []string
}

func (l *rememberingLookup) row(_ int, r *keyedRow) {
	rows, _ := l.state.ref()
	var joined joinedRow
	if r.Op.Retracts() {
		if i := slices.IndexFunc(*rows, func(j joinedRow) bool { return j.Row == r.payload() }); i < 0 {
			l.dropUnmatched()
		} else {
			joined = (*rows)[i]
			*rows = withoutElement(*rows, i)
		}
	} else {
		joined.Row = strings.Clone(r.payload())
		l.one.Reset()
		l.one.AppendRow(vector.Insert, joined.Row)
		l.table.join(l.one, func(b *vector.Batch) {
			for i := range b.Len {
				joined.Results = append(joined.Results, string(b.PackRow(nil, i)))
			}
		})
		*rows = append(*rows, joined)
	}
	if len(*rows) == 0 {
		l.state.Clear()
	}
	for _, packed := range joined.Results {
		l.emitRow(r.Op, packed)
	}
}

func (*rememberingLookup) timer(int64) {}

func (l *rememberingLookup) expire() bool { return l.state.clear() }

func (l *rememberingLookup) repeat(op vector.Op) {
	if rows, _ := l.state.Get().(*[]joinedRow); rows != nil {
		for _, joined := range *rows {
			for _, packed := range joined.Results {
				l.emitRow(op, packed)
			}
		}
	}
}

func (l *rememberingLookup) release() error { return l.table.Close() }
