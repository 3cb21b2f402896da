package batch

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func (r *trial) order(most int) (order []logical.SortKey) {
	for _, column := range r.Perm(len(columnTypes))[:r.IntN(most+1)] {
		order = append(order, logical.SortKey{Column: column, Descending: r.IntN(2) == 0, NullsLast: r.IntN(2) == 0})
	}
	return order
}

// sortKey is that of the keyed operators.
func sortKey(values row, order []logical.SortKey) string {
	var key []byte
	for _, k := range order {
		key = vector.AppendSortKey(key, vector.ClassOf(columnTypes[k.Column]), values[k.Column], k.Descending, k.NullsLast)
	}
	return string(key)
}

// sortedPartitions returns the rows of each key after a stable sort.
func sortedPartitions(rows []row, keys []int, order []logical.SortKey) map[string][]row {
	partitions := map[string][]row{}
	for _, values := range rows {
		partitions[text(at(values, keys))] = append(partitions[text(at(values, keys))], values)
	}
	for _, p := range partitions {
		slices.SortStableFunc(p, func(a, b row) int { return cmp.Compare(sortKey(a, order), sortKey(b, order)) })
	}
	return partitions
}

// calls returns aggregate functions whose results are exact.
func (r *trial) calls(most int) (calls []aggregate.Call) {
	names := []string{
		"COUNT", "SUM", "AVG", "MIN", "MAX", "FIRST_VALUE", "LAST_VALUE", "PERCENTILE", "PERCENTILE", "LISTAGG", "ARRAY_AGG",
	}
	for range r.IntN(most + 1) {
		name, args := names[r.IntN(len(names))], []int{r.IntN(len(columnTypes))}
		if name == "PERCENTILE" && r.IntN(3) == 0 {
			args = append(args, smallColumn)
		}
		if c, err := aggregate.New(name, args, typesAt(columnTypes, args)); err == nil {
			c.Filter, c.Constant = []int{-1, -1, smallColumn}[r.IntN(3)], vector.Value{Str: ";", Float: r.Float64()}
			c.Distinct = name == "COUNT" && r.IntN(3) == 0
			c.KeepNulls = aggregate.SyntaxOf(name).NullTreatment && r.IntN(2) == 0
			calls = append(calls, c)
		}
	}
	return calls
}

func TestRankAgreesWithAStableSort(t *testing.T) {
	spilled := trials(t, 100, func(r *trial) {
		op := logical.Rank{
			Keys: r.keys(), Order: r.order(3), First: 1 + r.Int64N(2), Numbered: true,
			Last: []int64{0, 1, 5, 100, logical.Unlimited}[r.IntN(5)],
		}
		op.ByTime = len(op.Order) == 1 && r.IntN(2) == 0
		n, rows := logical.New(0, op, nil, input()), r.table(1500, []int{5, 500}[r.IntN(2)])
		var got, want []row
		global, task := NewRank(r.task(&got), n), r.task(nil)
		task.Emit = global.Add
		if RanksLocally(op) {
			local := NewLocalRank(task, n)
			r.feed(rows, local.Add)
			local.Finish()
		} else {
			r.feed(rows, global.Add)
		}
		global.Finish()
		if latestFirst(op) {
			slices.Reverse(rows)
		}
		for _, p := range sortedPartitions(rows, op.Keys, op.Order) {
			for i := op.First; i <= min(op.Last, int64(len(p))); i++ {
				want = append(want, slices.Concat(p[i-1], row{{Int: i}}))
			}
		}
		r.sameRows(got, want)
		if len(op.Keys) == 0 && !slices.EqualFunc(got, want, func(a, b row) bool { return text(a) == text(b) }) {
			r.t.Error("the order of the rows differs")
		}
	})
	if spilled == 0 {
		t.Error("nothing was spilled")
	}
}

func TestSortOfManyRowsAgreesWithSortKeys(t *testing.T) {
	of := append(slices.Clone(columnTypes), types.ArrayOf(types.Of(types.Int)))
	trials(t, 8, func(r *trial) {
		s, b := newSegments(of), vector.NewBatch(of)
		for range 2*segmentRows + 100 {
			x := r.Int64() >> r.IntN(64) * (1 - 2*r.Int64N(2))
			v := vector.Value{Null: r.IntN(9) == 0, Int: x, High: x % 3, Float: float64(x) / 3}
			v.Str = string(vector.PackInt(vector.PackInt(nil, x%5), x))
			b.Columns[len(columnTypes)].Append(v)
			v.Str = v.Str[:r.IntN(len(v.Str))]
			for c := range columnTypes {
				b.Columns[c].Append(v)
			}
			b.Len++
		}
		s.addAll(b)
		for column := range of {
			k := logical.SortKey{Column: column, Descending: r.IntN(2) == 0, NullsLast: r.IntN(2) == 0}
			p, v, before := sortRows(s, []logical.SortKey{k}), &b.Columns[column], ""
			for _, entry := range p.entries {
				key := vector.AppendSortKey(nil, v.Class, v.Get(int(p.row(entry))), k.Descending, k.NullsLast)
				key = vector.AppendSortKey(key, vector.Ints, vector.Value{Int: int64(p.row(entry))}, false, false)
				if string(key) <= before {
					r.t.Fatalf("by %+v, row %d comes too late", k, p.row(entry))
				}
				before = string(key)
			}
		}
	})
}

func (r *trial) over() logical.Over {
	op := logical.Over{Keys: r.keys(), Order: r.order(2), Frame: logical.Frame{Rows: r.IntN(2) == 0}}
	distances := []int64{0}
	if r.IntN(6) == 0 {
		op.Order, op.Frame = nil, logical.Frame{Start: math.MinInt64}
		for _, c := range r.calls(2) {
			op.Calls = append(op.Calls, logical.OverCall{Call: c})
		}
		return op
	}
	if !op.Frame.Rows && r.IntN(2) == 0 {
		op.Order = []logical.SortKey{{Column: 2 * r.IntN(3), Descending: r.IntN(2) == 0, NullsLast: r.IntN(2) == 0}}
		op.Frame.Floats = columnTypes[op.Order[0].Column].IsFloat()
		distances = []int64{-30, -2, -1, 0, 1, 3, 40}
	} else if op.Frame.Rows {
		distances = []int64{-70, -9, -1, 0, 1, 3, 20}
	}
	a, b := distances[r.IntN(len(distances))], distances[r.IntN(len(distances))]
	if op.Frame.Floats {
		a, b = logical.FloatOrdinal(float64(a)), logical.FloatOrdinal(float64(b))
	}
	op.Frame.Start = []int64{min(a, b), min(a, b), math.MinInt64}[r.IntN(3)]
	op.Frame.End = []int64{max(a, b), max(a, b), math.MaxInt64}[r.IntN(3)]
	for _, c := range r.calls(4) {
		c.Retractable = op.Frame.Start != math.MinInt64
		op.Calls = append(op.Calls, logical.OverCall{Call: c})
	}
	for range r.IntN(3) {
		name := []string{"ROW_NUMBER", "RANK", "DENSE_RANK", "PERCENT_RANK", "CUME_DIST", "NTILE", "LAG"}[r.IntN(7)]
		c := logical.OverCall{Name: name, Type: types.Of(types.BigInt), N: 1 + r.Int64N(20)}
		switch column := r.IntN(len(columnTypes)); name {
		case "LAG":
			c.Args, c.Type, c.N = []int{column, column}, columnTypes[column], c.N-10
		case "PERCENT_RANK", "CUME_DIST":
			c.Type = types.Of(types.Double)
		}
		op.Calls = append(op.Calls, c)
	}
	return op
}

// against compares row j with the bound at a distance from row i. keys are their sort keys.
func against(op logical.Over, p []row, keys []string, i, j int, distance int64) int {
	switch {
	case distance == math.MinInt64 || distance == math.MaxInt64:
		return -cmp.Compare(distance, 0)
	case op.Frame.Rows:
		return cmp.Compare(j, i+int(distance))
	case distance == 0:
		return cmp.Compare(keys[j], keys[i])
	}
	bound, k := slices.Clone(p[i]), op.Order[0]
	if k.Descending {
		distance = -distance
	}
	bound[k.Column].Int += distance
	bound[k.Column].Float += logical.OrdinalFloat(distance)
	return cmp.Compare(keys[j], sortKey(bound, op.Order))
}

// windowModel computes each row of a sorted partition from scratch.
func windowModel(op logical.Over, p []row) (results []row) {
	var keys []string
	for _, values := range p {
		keys = append(keys, sortKey(values, op.Order))
	}
	for i, values := range p {
		var frame []row
		var before, through int
		for j := range p {
			if against(op, p, keys, i, j, op.Frame.Start) >= 0 && against(op, p, keys, i, j, op.Frame.End) <= 0 {
				frame = append(frame, p[j])
			}
			before, through = before+bit(keys[j] < keys[i]), through+bit(keys[j] <= keys[i])
		}
		result := slices.Clone(values)
		for _, c := range op.Calls {
			var v vector.Value
			switch c.Name {
			case "ROW_NUMBER":
				v.Int = int64(i + 1)
			case "RANK":
				v.Int = int64(before + 1)
			case "DENSE_RANK":
				v.Int = int64(len(slices.Compact(slices.Clone(keys[:i+1]))))
			case "PERCENT_RANK":
				v.Float = float64(before) / float64(max(len(p)-1, 1))
			case "CUME_DIST":
				v.Float = float64(through) / float64(len(p))
			case "NTILE":
				for end := 0; end <= i; v.Int++ {
					end += len(p)/int(c.N) + bit(v.Int < int64(len(p))%c.N)
				}
			case "LAG":
				v = values[c.Args[1]]
				if j := i - int(c.N); j >= 0 && j < len(p) {
					v = p[j][c.Args[0]]
				}
			default:
				c.Retractable = false
				v = aggregateModel(logical.Aggregate{Calls: []aggregate.Call{c.Call}}, frame)[0][0]
			}
			result = append(result, v)
		}
		results = append(results, result)
	}
	return results
}

func TestWindowAgreesWithComputingEachFrame(t *testing.T) {
	spilled := trials(t, 200, func(r *trial) {
		op, rows, columns := r.over(), r.table(120, []int{3, 60}[r.IntN(2)]), input().Columns
		for _, c := range op.Calls {
			columns = append(columns, logical.Column{Type: c.Type})
		}
		r.rows = []int{1, 7, 7, 64}[r.IntN(4)]
		var got, want []row
		w := NewWindow(r.task(&got), logical.New(0, op, columns, input()))
		r.feed(rows, w.Add)
		w.Finish()
		for _, p := range sortedPartitions(rows, op.Keys, op.Order) {
			want = append(want, windowModel(op, p)...)
		}
		r.t.Logf("%+v", op)
		r.sameRows(got, want)
	})
	if spilled == 0 {
		t.Error("nothing was spilled")
	}
}
