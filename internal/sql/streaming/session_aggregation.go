package streaming

import (
	"slices"
	"sort"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Sessions describes SESSION and its GROUP BY as one operator, which keeps accumulators and no rows. In its input, the
// bounds of the window hold the time of the row.
type Sessions struct {
	Windows
	Keys []int // the columns of PARTITION BY
}

// AggregateSessions returns that operator, and the sender that must feed it.
func AggregateSessions(n *logical.Node, op logical.Aggregate, s Sessions) (Keyed, Chained) {
	state := State{"accumulators per session", "until it closes"}
	o := newKeyed(n, [2][]int{s.Keys}, state, func(k *keyed) *sessionAggregation {
		k.holdBack = 1 // see newSessions
		return &sessionAggregation{&aggregation{keyed: k, op: op}, s, newValue[sessionGroups](k, "session groups")}
	})
	o.Variant = identity.MergedSessions
	return o, combining(n, s.Keys, func(u *Unit) operators.Operator { return newSessionCombiner(u, n, op, s) })
}

// sessionCombiner groups the rows of a key by slices as long as the gap, so that each group lies within one session.
// The first two partial results are the earliest and the latest time.
type sessionCombiner struct {
	*combiner
	gap         int64
	time        int // column
	slices      vector.Vector
	sliced, row vector.Batch
}

func newSessionCombiner(u *Unit, n *logical.Node, op logical.Aggregate, s Sessions) *sessionCombiner {
	c := &sessionCombiner{gap: s.Window.Size, time: op.Keys[op.Closing.Key]}
	extremes := mapped([]string{"MIN", "MAX"}, func(name string) aggregate.Call {
		call, _ := aggregate.New(name, []int{c.time}, []types.Type{types.Of(types.BigInt)}) // they take any type
		return call
	})
	c.combiner = newCombiner(u, logical.Aggregate{
		Keys: append(slices.Clone(s.Keys), len(n.Inputs[0].Columns)), Calls: append(extremes, op.Calls...),
		Closing: logical.Closing{AtEnd: true}, // Record says when to emit
	}, nil)
	c.hiddenKey = vector.PackedIntSize
	return c
}

// Record implements operators.Receiver.
func (c *sessionCombiner) Record(v any, _ int64) {
	b := v.(*vector.Batch)
	times := b.Columns[c.time].Ints
	c.slices.Reset()
	for _, t := range times {
		c.slices.AppendInt(floorDiv(t, c.gap))
	}
	c.sliced.Len, c.sliced.Columns = b.Len, append(append(c.sliced.Columns[:0], b.Columns...), c.slices)
	earliest := slices.Min(times)
	if millis(earliest+c.gap) > c.CurrentWatermark {
		c.closes = min(c.closes, millis(earliest)) // the row may extend a session that ends at its time
		c.add(&c.sliced)
		return
	}
	// Whether a row is late depends on the rows before it.
	c.Enter()
	c.flush()
	for i := range b.Len {
		c.row.Slice(&c.sliced, i, i+1)
		c.add(&c.row)
		c.flush()
	}
}

// sessionGroup is a session that is not complete, with the times of its first and last row.
type sessionGroup struct {
	First, Last int64
	Group       group
}

// sessionGroups is the state of one key of a sessionAggregation.
type sessionGroups struct {
	Open  []sessionGroup // in the order of time
	Alarm alarm
}

// sessionAggregation emits the result of a session when it is complete.
type sessionAggregation struct {
	*aggregation
	plan     Sessions
	sessions valueState[sessionGroups]
}

// unpackExtreme reads the partial result of MIN or MAX of times.
func unpackExtreme(packed string) (t int64, rest string) {
	_, rest = vector.UnpackInt(packed)
	return vector.UnpackInt(rest)
}

func (a *sessionAggregation) row(_ int, r *keyedRow) {
	rows, rest := vector.UnpackInt(r.payload())
	first, rest := unpackExtreme(rest)
	last, rest := unpackExtreme(rest)
	s, isNew := a.sessions.ref()
	end := last + a.plan.Window.Size
	if (isNew || end < s.Open[0].First) && millis(end) <= a.watermark {
		a.late.Late(rows, millis(end), a.watermark)
		if isNew {
			a.sessions.Clear()
		}
		return
	}
	g := a.sessionOf(s, first, last)
	g.Rows += rows
	for i := range a.op.Calls {
		rest = a.op.Calls[i].AddPartial(&g.Accumulators[i], rest)
	}
	a.arm(&s.Alarm, millis(end))
}

// sessionOf returns the session that covers a range of times, for which it extends, merges or adds sessions.
func (a *sessionAggregation) sessionOf(s *sessionGroups, first, last int64) *group {
	gap := a.plan.Window.Size
	from := sort.Search(len(s.Open), func(i int) bool { return s.Open[i].Last+gap >= first })
	if from == len(s.Open) || s.Open[from].First > last+gap {
		added := sessionGroup{first, last, group{Accumulators: make([]aggregate.Accumulator, len(a.op.Calls))}}
		s.Open = slices.Insert(s.Open, from, added)
		return &s.Open[from].Group
	}
	merged, to := &s.Open[from], from+1
	for ; to < len(s.Open) && s.Open[to].First <= last+gap; to++ {
		next := &s.Open[to]
		merged.Last, merged.Group.Rows = next.Last, merged.Group.Rows+next.Group.Rows
		for i := range a.op.Calls {
			a.op.Calls[i].Merge(&merged.Group.Accumulators[i], &next.Group.Accumulators[i])
		}
	}
	merged.First, merged.Last = min(merged.First, first), max(merged.Last, last)
	s.Open = slices.Delete(s.Open, from+1, to)
	return &merged.Group
}

func (a *sessionAggregation) timer(int64) {
	s, _ := a.sessions.ref()
	s.Alarm = alarm{}
	for i := range s.Open {
		open := &s.Open[i]
		end := open.Last + a.plan.Window.Size
		if millis(end) > a.watermark {
			s.Open = slices.Delete(s.Open, 0, i)
			a.arm(&s.Alarm, millis(end))
			return
		}
		a.emitSession(open.First, end, &open.Group)
	}
	a.sessions.Clear()
}

func (a *sessionAggregation) emitSession(start, end int64, g *group) {
	zone, key := a.plan.Window.Zone, a.key
	for i, b := range a.plan.Bounds {
		column := &a.out.Columns[i]
		switch b {
		case NoBound:
			key = column.Unpack(key)
		case WindowStart:
			column.AppendInt(localTime(start, zone))
		case WindowEnd:
			column.AppendInt(localTime(end, zone))
		case WindowTime:
			column.AppendInt(end - millisecond)
		}
	}
	a.results = a.appendResults(a.results[:0], g, true)
	a.emitResults(vector.Insert, a.results)
}

func (a *sessionAggregation) migrate(m *identity.Migration) {
	a.sessions.each(a.keyed, func(s *sessionGroups) {
		for i := range s.Open {
			s.Open[i].Group.Accumulators = m.Accumulators(s.Open[i].Group.Accumulators)
		}
	})
}
