package batch

import (
	"slices"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// maxLocalGroups bounds the table of a local aggregation, beyond which cache misses cost more than the exchange.
const maxLocalGroups = 1 << 17

// Hashes reports whether an aggregation has accumulators of a fixed size that can be merged. It then runs as a
// LocalAggregate and a GlobalAggregate, and otherwise sorts its input.
func Hashes(op logical.Aggregate) bool {
	return !slices.ContainsFunc(op.Calls, func(c aggregate.Call) bool { return !c.HasColumn() })
}

// PartialTypes returns the columns that a LocalAggregate emits: the keys, and then the accumulators.
func PartialTypes(n *logical.Node) []types.Type {
	op := n.Op.(logical.Aggregate)
	all := n.Types()[:len(op.Keys)]
	for i := range op.Calls {
		all = append(all, op.Calls[i].NewColumn().Types()...)
	}
	return all
}

// accumulators are those of one call for many groups.
type accumulators struct {
	aggregate.Column
	call     *aggregate.Call
	selected []int32
}

func newAccumulators(c *aggregate.Call) *accumulators {
	return &accumulators{Column: c.NewColumn(), call: c}
}

// add adds each row to its group. A row that the call ignores goes to the spare group after the others.
func (a *accumulators) add(b *vector.Batch, groups []int32, spare int) {
	var arg *vector.Vector
	whole := spare == 1 && a.call.Filter < 0 // all rows go to one group
	for _, column := range slices.Backward(a.call.Args) {
		arg = &b.Columns[column]
		if len(arg.Nulls) > 0 && !a.call.KeepNulls {
			groups, whole = a.ignore(groups, arg.Nulls, int32(spare)), false
		}
	}
	if a.call.Filter >= 0 {
		filter := &b.Columns[a.call.Filter]
		a.selected = sized(a.selected, len(groups))
		for i, holds := range filter.Ints[:len(groups)] {
			a.selected[i] = choose(holds == 0, int32(spare), groups[i])
		}
		groups = a.ignore(a.selected, filter.Nulls, int32(spare))
	}
	if total, ok := a.Column.(aggregate.Totaler); !ok || !whole || !total.AddAll(b.Len, arg) {
		a.Add(groups, arg)
	}
}

func (a *accumulators) ignore(groups []int32, nulls []bool, spare int32) []int32 {
	if len(nulls) == 0 {
		return groups
	}
	a.selected = sized(a.selected, len(groups))
	for i, isNull := range nulls {
		a.selected[i] = choose(isNull, spare, groups[i])
	}
	return a.selected
}

// choose needs no branch, which could not be predicted.
func choose(first bool, a, b int32) int32 { return b ^ (a^b)&-int32(bit(first)) }

// groups is a hash table of keys and their accumulators.
type groups struct {
	hasher
	keys         *table
	index        *index
	accumulators []*accumulators
	memory       reservation
	store        func(rows []int32)
}

// newGroups returns the groups of rows that have some types.
func newGroups(task *Task, of []types.Type, keys []int, calls []aggregate.Call) *groups {
	g := &groups{columns: keys, keys: newTable(typesAt(of, keys))}
	g.index, g.memory.account = newIndex(g.keys, logical.Range(0, len(keys))), task.Memory
	for i := range calls {
		g.accumulators = append(g.accumulators, newAccumulators(&calls[i]))
	}
	g.store = func(rows []int32) {
		for k, v := range g.hasher.keys {
			c := &g.keys.columns[k]
			c.add(v, rows)
			for i := g.keys.len; i < len(c.Floats); i++ {
				if c.Floats[i] == 0 {
					c.Floats[i] = 0 // not -0.0
				}
			}
		}
		g.keys.len += len(rows)
	}
	return g
}

// hasRoom reports whether the budget allows the groups of another batch. It always allows those of the first.
func (g *groups) hasRoom(rows int) bool {
	bytes := g.keys.size()
	for _, a := range g.accumulators {
		bytes += a.Size()
	}
	bytes = 2*bytes + 8*int64(slotsFor(g.keys.len+rows))
	return g.keys.len < maxTableRows && g.memory.resize(bytes) || g.keys.len == 0
}

// insert returns the group of each row.
func (g *groups) insert(b *vector.Batch) []int32 {
	if len(g.columns) == 0 && g.keys.len == 1 {
		g.index.rows = sized(g.index.rows, b.Len)
		clear(g.index.rows)
		return g.index.rows
	}
	g.hash(b)
	rows := g.index.insert(&g.hasher, 0, g.store)
	for _, a := range g.accumulators {
		a.Grow(g.keys.len)
	}
	return rows
}

// reset removes all groups and keeps the memory, which overwrites the strings of the keys.
func (g *groups) reset() {
	g.keys.reset()
	clear(g.index.slots)
	g.index.count = 0
	for _, a := range g.accumulators {
		a.Reset()
	}
}

// bypass lets rows pass the table of a step before an exchange, for longer each time that it did not reduce its input.
type bypass struct {
	seen       int // rows in the table
	left, next int // rows that pass
}

// judge is called when the table is full, and emits so many rows.
func (p *bypass) judge(emitted int) {
	if p.seen < emitted*3/2 {
		p.next = 2*p.next + 4*p.seen
		p.left = p.next
	}
	p.seen = 0
}

// passes counts some rows, and reports whether they pass.
func (p *bypass) passes(rows int) bool {
	if p.left > 0 {
		p.left -= rows
		return true
	}
	p.seen += rows
	return false
}

// LocalAggregate aggregates the rows of one subtask before their exchange. It emits its table whenever that is full.
type LocalAggregate struct {
	task   *Task
	node   *logical.Node
	op     logical.Aggregate
	groups *groups
	bypass bypass // rows pass as groups of their own
	// chained says that its consumer may keep the strings of the keys, which an exchange would copy.
	chained bool

	all       counting
	merged    []vector.Vector
	out, view vector.Batch
}

// NewLocalAggregate returns the first step of an aggregation that Hashes.
func NewLocalAggregate(task *Task, n *logical.Node) *LocalAggregate {
	op := n.Op.(logical.Aggregate)
	return &LocalAggregate{
		task: task, node: n, op: op, groups: newGroups(task, n.Inputs[0].Types(), op.Keys, op.Calls),
		out: *vector.NewBatch(PartialTypes(n)),
	}
}

// NewPartialAggregate returns the operator of a logical.Partial.
func NewPartialAggregate(task *Task, n *logical.Node) *LocalAggregate {
	op := n.Op.(logical.Partial)
	a := NewLocalAggregate(task, n.Inputs[0].Aggregate(op.Keys, op.Calls...))
	a.chained = true
	return a
}

// Add implements Operator.
func (a *LocalAggregate) Add(b *vector.Batch) {
	if len(a.op.Keys) > 0 && (a.groups.keys.len >= maxLocalGroups || !a.groups.hasRoom(b.Len)) {
		a.bypass.judge(a.groups.keys.len)
		a.flush()
	}
	if !a.bypass.passes(b.Len) {
		groups := a.groups.insert(b)
		a.accumulate(b, groups, a.groups.keys.len)
		return
	}
	for _, accumulators := range a.groups.accumulators {
		accumulators.Grow(b.Len)
	}
	a.accumulate(b, a.all.upTo(b.Len), b.Len)
	a.partials(0, b.Len)
	a.view.Len, a.view.Columns = b.Len, append(a.view.Columns[:0], a.out.Columns...)
	for i, key := range a.op.Keys {
		a.view.Columns[i] = b.Columns[key]
	}
	a.task.Emit(&a.view)
	for _, accumulators := range a.groups.accumulators {
		accumulators.Reset()
	}
}

func (a *LocalAggregate) accumulate(b *vector.Batch, groups []int32, spare int) {
	for _, accumulators := range a.groups.accumulators {
		if a.op.Merges {
			a.merged = a.merged[:0]
			for _, arg := range accumulators.call.Args {
				a.merged = append(a.merged, b.Columns[arg])
			}
			accumulators.Merge(groups, a.merged)
		} else {
			accumulators.add(b, groups, spare)
		}
	}
}

// partials sets the accumulators of out to those of some groups.
func (a *LocalAggregate) partials(from, to int) {
	rest := a.out.Columns[len(a.op.Keys):]
	for _, accumulators := range a.groups.accumulators {
		rest = accumulators.Partials(rest, from, to)
	}
}

func (a *LocalAggregate) flush() {
	g := a.groups
	g.keys.ranges(a.task.BatchRows, func(rows []int32) {
		g.keys.gather(&a.out, rows)
		a.partials(int(rows[0]), int(rows[0])+len(rows))
		a.task.Emit(&a.out)
	})
	for i := 0; i < len(g.keys.columns) && a.chained; i++ {
		g.keys.columns[i].text = nil
	}
	g.reset()
}

// Finish implements Operator.
func (a *LocalAggregate) Finish() { a.flush() }

// GlobalAggregate merges what the LocalAggregates emit. When its table cannot grow, it goes on with the groups that it
// has, and spills the rows of other keys. Each partition of those is aggregated afterwards in the same way.
type GlobalAggregate struct {
	task    *Task
	node    *logical.Node
	op      logical.Aggregate
	level   int
	groups  *groups
	spilled *spilled // nil while the table can grow

	missing []int32
	others  vector.Batch
}

// NewGlobalAggregate returns the second step of an aggregation that Hashes.
func NewGlobalAggregate(task *Task, n *logical.Node) *GlobalAggregate {
	op := n.Op.(logical.Aggregate)
	groups := newGroups(task, n.Types(), logical.Range(0, len(op.Keys)), op.Calls)
	return &GlobalAggregate{task: task, node: n, op: op, groups: groups}
}

// Add implements Operator.
func (a *GlobalAggregate) Add(b *vector.Batch) {
	g := a.groups
	if a.spilled == nil && len(a.op.Keys) > 0 && !g.hasRoom(b.Len) {
		a.spilled = newSpilled(a.task, PartialTypes(a.node), g.columns, fanOut, a.level)
	}
	var groups []int32
	if a.spilled == nil {
		groups = g.insert(b)
	} else {
		groups = a.spillMissing(b)
	}
	rest := b.Columns[len(a.op.Keys):]
	for _, accumulators := range g.accumulators {
		rest = accumulators.Merge(groups, rest)
	}
}

// spillMissing returns the group of each row, which is the spare one for the rows that it has spilled.
func (a *GlobalAggregate) spillMissing(b *vector.Batch) []int32 {
	g := a.groups
	g.hash(b)
	groups := g.index.find(&g.hasher)
	a.missing = a.missing[:0]
	for i, group := range groups {
		if group < 0 {
			a.missing, groups[i] = append(a.missing, int32(i)), int32(g.keys.len)
		}
	}
	a.others.Gather(b, a.missing)
	a.spilled.Add(&a.others)
	return groups
}

// Finish implements Operator.
func (a *GlobalAggregate) Finish() {
	g, out := a.groups, vector.NewBatch(a.node.Types())
	if len(a.op.Keys) == 0 {
		g.insert(&vector.Batch{Len: 1}) // there is a result even for no rows
	}
	g.index = nil
	g.keys.ranges(a.task.BatchRows, func(rows []int32) {
		out.Reset()
		g.keys.gather(out, rows)
		for i, accumulators := range g.accumulators {
			results := &out.Columns[len(a.op.Keys)+i]
			for _, row := range rows {
				v, err := accumulators.Result(int(row))
				if err != nil {
					v = a.task.Result(&a.op.Calls[i], v, err)
				}
				results.Append(v)
			}
		}
		a.task.Emit(out)
	})
	g.memory.resize(0)
	a.groups = nil
	if a.spilled == nil {
		return
	}
	a.spilled.Finish()
	for i := range a.spilled.partitions {
		if p := &a.spilled.partitions[i]; p.rows > 0 {
			next := NewGlobalAggregate(a.task, a.node)
			next.level = a.level + 1
			p.each(next.Add)
			next.Finish()
		}
	}
	a.spilled.close()
}
