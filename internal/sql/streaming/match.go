package streaming

import (
	"errors"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/pattern"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/ordered"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// matching is the state of one key of MATCH_RECOGNIZE. Release 98e56cd stored only Rows and Alarm, which is valid: the
// automaton then looks at those rows again.
type matching struct {
	Rows  []entry // sorted, from the one at Run.First on
	Tree  *entryTree
	Alarm alarm
	Run   pattern.Run
	Hold  alarm // among the holds of the operator
}

// matcher is MATCH_RECOGNIZE. It implements pattern.Rows for the rows that the watermark has passed.
type matcher struct {
	*keyed
	sorter
	*conditions
	op        logical.Match
	state     valueState[matching]
	store     *ordered.Store[entry]
	automaton *pattern.Automaton
	measures  []termExpr

	// While the automaton advances:
	first, arrived int64                 // the positions of the first stored row, and after the last that has passed
	upTo           int64                 // the watermark by which it goes
	latest, older  ordered.Cursor[entry] // for the row that it looks at, and for any other
}

// Match returns the operator of a logical.Match.
func Match(n *logical.Node, op logical.Match) Keyed {
	state := State{"the rows of partial matches", "until they match or fail"}
	if op.Within > 0 {
		state.Until = "for " + logical.Span(op.Within)
	}
	return newKeyed(n, [2][]int{op.Keys}, state, newMatcher)
}

func newMatcher(k *keyed) *matcher {
	op := k.node.Op.(logical.Match)
	m := &matcher{
		keyed: k, order: op.Order, op: op,
		state: newValue[matching](k, "partial matches"), store: newEntryStore(k, 0),
	}
	if op.AtEnd {
		k.watch(m.state.Value, sortedPartition)
	} else {
		k.watch(m.state.Value, partialMatches)
	}
	m.conditions = newConditions(k, op, func(row int64) string { return m.latest.At(int(row - m.first)).row() })
	m.measures = mapped(op.Measures, m.compile)
	// An attempt that has not begun must hold back the watermark, even if it will fail.
	m.automaton = pattern.New(logical.Steps(op.Pattern), m, pattern.Options{
		Eager: k.timed || op.Skip == "NEXT", Disjoint: op.Skip == "PAST" && op.Within == 0,
	})
	if k.timed {
		holds, err := backend.NewTimers(&k.rows.Scope, "holds")
		k.holds, k.err = holds, errors.Join(k.err, err)
	}
	return m
}

func (m *matcher) rowsOf(s *matching) entryList { return m.store.List(&s.Rows, &s.Tree) }

func (m *matcher) row(_ int, r *keyedRow) {
	key, t := m.keyOf(r.payload())
	if t.Null || !m.op.AtEnd && m.dropsLate(millis(t.Int)) {
		return
	}
	s, _ := m.state.ref()
	e := newEntry(t.Int, key, r.payload())
	if m.op.AtEnd {
		m.addForEnd(m.rowsOf(s), &s.Rows, e, bySortKey)
		m.arm(&s.Alarm, operator.MaxWatermark)
		return
	}
	place := m.rowsOf(s).Add(e, func(other entry) bool { return bySortKey(other, e) > 0 })
	if int64(place) < s.Run.Next-s.Run.First { // the watermark starts anew after a restore
		s.Run = pattern.Run{}
	}
	m.arm(&s.Alarm, millis(t.Int))
}

func (m *matcher) timer(at int64) {
	s, _ := m.state.ref()
	s.Alarm = alarm{}
	rows := m.rowsOf(s)
	if m.upTo = m.watermark; m.op.AtEnd {
		slices.SortStableFunc(s.Rows, bySortKey)
	} else {
		m.upTo = m.nextWatermark(rows, at)
	}
	passed, next, waits := firstWaiting(rows, m.upTo)
	m.first, m.arrived, m.latest, m.older = s.Run.First, s.Run.First+int64(passed), rows.Cursor(), rows.Cursor()
	m.forgetRow()
	switch err := m.automaton.Advance(&s.Run, m.arrived); {
	case errors.Is(err, pattern.ErrTooManyThreads):
		m.Op.Task.Fail(stream.Permanent(fmt.Errorf("MATCH_RECOGNIZE: %w: add WITHIN or limits to its quantifiers, "+
			"or define the variables so that fewer of them fit one row", err)))
	case err != nil:
		m.Fail(err)
	}
	m.holdWatermark(s)
	decided := int(s.Run.First - m.first)
	if decided == rows.Len() {
		rows.Clear()
		m.state.Clear()
		return
	}
	due := m.deadline(s.Run.First)
	if waits {
		due = min(due, millis(next.At))
	}
	rows.Delete(0, decided)
	m.arm(&s.Alarm, due)
}

func (m *matcher) at(row int64) entry { return m.older.At(int(row - m.first)) }

// deadline returns the watermark from which no further row can belong to a match that starts at a row.
func (m *matcher) deadline(start int64) int64 {
	if m.op.Within == 0 {
		return operator.MaxWatermark
	}
	return millis(plus(m.at(start).At, m.op.Within))
}

// holdWatermark keeps the watermark before the matches of a key that wait, for earlier attempts or to become longer. An
// attempt that still needs rows holds nothing back, because its match will be later.
func (m *matcher) holdWatermark(s *matching) {
	if m.holds == nil {
		return
	}
	if s.Hold.Set {
		m.holds.Cancel(s.Hold.At)
	}
	s.Hold = alarm{}
	if row, waits := m.automaton.EarliestEnd(&s.Run); waits {
		s.Hold = alarm{millis(m.at(row).At), true}
		m.holds.Set(s.Hold.At)
	}
}

// Reaches implements pattern.Rows.
func (m *matcher) Reaches(start, row int64) bool {
	if row >= m.arrived {
		return m.upTo < m.deadline(start)
	}
	return m.op.Within == 0 || m.latest.At(int(row-m.first)).At < plus(m.at(start).At, m.op.Within)
}

// Matched implements pattern.Rows.
func (m *matcher) Matched(spans []pattern.Span) (next int64) {
	keys := len(m.op.Keys)
	vector.UnpackInto(m.out.Columns[:keys], m.keyed.key)
	for i, e := range m.measures {
		v, err := m.evaluate(e, func(t *term) (vector.Value, error) { return m.measure(t, spans), nil })
		if err != nil {
			m.Fail(err)
		}
		m.out.Columns[keys+i].Append(v.Get(0))
	}
	m.endRow(vector.Insert)
	switch m.op.Skip {
	case "NEXT":
		return spans[0].From + 1
	case "PAST":
		return spans[len(spans)-1].To
	}
	to := m.newTerm(logical.Term{Variable: m.op.SkipTo, First: m.op.Skip == "FIRST"})
	next, found := to.find(spans)
	if !found || next == spans[0].From {
		m.Fail(fmt.Errorf("AFTER MATCH SKIP TO %s %s: that variable matched no row, or the first row of the match",
			m.op.Skip, m.op.SkipTo))
	}
	return next
}

func (m *matcher) measure(t *term, spans []pattern.Span) vector.Value {
	if t.Aggregate == nil {
		if row, found := t.find(spans); found {
			return valueAt(m.at(row).row(), t.Column)
		}
		return vector.Value{Null: true}
	}
	var a aggregate.Accumulator
	for _, s := range spans {
		for row := s.From; row < s.To && t.covers(s.Variable); row++ {
			m.fields = split(m.fields, m.at(row).row())
			t.Aggregate.Add(&a, m.fields, 1)
		}
	}
	return m.result(t.Aggregate, &a)
}

func (m *matcher) dropDerived() {
	m.state.each(m.keyed, func(s *matching) {
		s.Run = pattern.Run{}
		if !m.op.AtEnd {
			m.arm(&s.Alarm, millis(m.rowsOf(s).At(0).At))
		}
	})
}

func (m *matcher) migrate(migration *identity.Migration) {
	m.state.each(m.keyed, func(s *matching) { m.migrateList(migration, m.rowsOf(s), nil) })
}
