package streaming

import (
	"errors"
	"fmt"
	"reflect"

	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/ordered"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// intervalRows is the state of one key of an interval join: the rows of each input, by time.
type intervalRows struct {
	Left, Right         []entry
	LeftTree, RightTree *entryTree
	Alarm               alarm
}

// partnered is the sort key of a stored row that has had a partner, and so is not padded when it expires.
var partnered = []byte{1}

// intervalJoin compares a row only with those of the other input whose times are within its reach.
type intervalJoin struct {
	pairing
	state  valueState[intervalRows]
	stores [2]*ordered.Store[entry]
	// unindexed has occurrences by row, as earlier releases stored them. They move to state when their key is next used.
	unindexed [2]*backend.Map

	candidates []entry
}

// IntervalJoin returns the operator of a logical.Join with an Interval.
func IntervalJoin(n *logical.Node, op logical.Join) Keyed {
	until := fmt.Sprintf("left ones for %s and right ones for %s", logical.Span(max(op.Reach[0], 0)),
		logical.Span(max(op.Reach[1], 0)))
	return newKeyed(n, op.Keys, State{"rows", until}, newIntervalJoin)
}

func newIntervalJoin(k *keyed) *intervalJoin {
	j := &intervalJoin{pairing: newPairing(k), state: newValue[intervalRows](k, "rows by time")}
	k.holdBack = millis(j.op.Delay) + 1
	for i, name := range sideNames {
		m, err := backend.NewMap(&k.rows.Scope, name, reflect.TypeFor[string](), reflect.TypeFor[occurrences]())
		k.err = errors.Join(k.err, err)
		j.unindexed[i], j.stores[i] = m, newEntryStore(k, i)
	}
	return j
}

func (j *intervalJoin) list(s *intervalRows, input int) entryList {
	if input == 0 {
		return j.stores[0].List(&s.Left, &s.LeftTree)
	}
	return j.stores[1].List(&s.Right, &s.RightTree)
}

// current returns the state of the current key.
func (j *intervalJoin) current() *intervalRows {
	s, isNew := j.state.ref()
	for input := 0; isNew && input < len(j.unindexed); input++ {
		if j.unindexed[input].Len() > 0 {
			j.index(s, input)
		}
	}
	return s
}

func (j *intervalJoin) index(s *intervalRows, input int) {
	var all []storedRow
	j.unindexed[input].Each(func(row, o any) bool {
		all = append(all, storedRow{*row.(*string), *o.(*occurrences)})
		return true
	})
	for _, r := range all {
		for range r.Count {
			j.store(s, input, r.row, r.Partners > 0)
		}
	}
	j.unindexed[input].Clear()
}

// closes returns the watermark from which a row with some time can find no partner.
func (j *intervalJoin) closes(input int, at int64) int64 { return millis(plus(at, j.op.Reach[input])) }

// isSettled reports whether a row that has a partner needs no further ones.
func (j *intervalJoin) isSettled(input int) bool { return input == 0 && !j.op.Kind.Pairs() }

func (j *intervalJoin) store(s *intervalRows, input int, row string, hasPartner bool) {
	var mark []byte
	switch {
	case hasPartner && j.isSettled(input):
		return
	case hasPartner && j.op.Kind.Pads(input):
		mark = partnered
	}
	at := valueAt(row, j.op.Time[input]).Int
	j.list(s, input).Add(newEntry(at, mark, row), func(e entry) bool { return e.At > at })
	j.arm(&s.Alarm, j.closes(input, at))
}

func (j *intervalJoin) row(input int, r *keyedRow) {
	row := r.payload()
	if j.hasNullKey() {
		j.emitAlone(vector.Insert, input, row, false)
		return
	}
	s, at := j.current(), valueAt(row, j.op.Time[input]).Int
	hasPartner := j.meetPartners(j.list(s, 1-input), input, row, at)
	closes := j.closes(input, at)
	expired := closes <= j.watermark
	if hasPartner || expired {
		j.emitAlone(vector.Insert, input, row, hasPartner)
	}
	if !expired {
		j.store(s, input, row, hasPartner)
	} else if !hasPartner && !j.op.Kind.Pads(input) && j.op.Reach[input] >= 0 {
		j.dropsLate(closes)
	}
	if !s.Alarm.Set { // the key has no rows
		j.state.Clear()
	}
}

// meetPartners joins a row with those of the other input, and reports whether it has a partner.
func (j *intervalJoin) meetPartners(others entryList, input int, row string, at int64) (found bool) {
	first := others.Search(func(e entry) bool { return plus(e.At, j.op.Reach[1-input]) >= at })
	latest := plus(at, j.op.Reach[input])
	// The steps start small, because the first partner may be all that the row needs.
	for step := 8; ; step = min(2*step, vector.MaxRows) {
		j.candidates = j.candidates[:0]
		for cursor, i, end := others.Cursor(), first, min(first+step, others.Len()); i < end; i++ {
			e := cursor.At(i)
			if e.At > latest {
				break
			}
			j.candidates = append(j.candidates, e)
		}
		if len(j.candidates) == 0 {
			return found
		}
		holds := j.test(input, row)
		for i, e := range j.candidates {
			switch {
			case holds != nil && !holds.IsTrue(i):
				first++
				continue
			case j.isSettled(input):
				return true
			case j.isSettled(1 - input):
				j.emitAlone(vector.Insert, 1-input, e.row(), true)
				others.Delete(first, first+1)
			default:
				j.emitPair(vector.Insert, input, row, e.row())
				if e.SortLength == 0 && j.op.Kind.Pads(1-input) {
					others.Set(first, newEntry(e.At, partnered, e.row()))
				}
				first++
			}
			found = true
		}
		if len(j.candidates) < step {
			return found
		}
	}
}

// test returns the condition for a row with each candidate, or nil if there is none.
func (j *intervalJoin) test(input int, row string) *vector.Vector {
	if j.condition == nil {
		return nil
	}
	j.pairs.Reset()
	for _, e := range j.candidates {
		j.appendPair(j.pairs, input, row, e.row())
	}
	j.pairs.Len = len(j.candidates)
	return j.condition(j.pairs)
}

func (j *intervalJoin) timer(at int64) {
	s := j.current()
	if s.Alarm.Set && s.Alarm.At > at { // earlier releases set a timer for each row
		return
	}
	if s.Alarm.Set {
		j.timers.Cancel(s.Alarm.At) // current may have set it again
	}
	s.Alarm = alarm{}
	for input := range j.stores {
		rows := j.list(s, input)
		expired, next, remains := rows.Find(func(e entry) bool { return j.closes(input, e.At) > j.watermark })
		for cursor, i := rows.Cursor(), 0; i < expired && j.op.Kind.Pads(input); i++ {
			if e := cursor.At(i); e.SortLength == 0 {
				j.emitAlone(vector.Insert, input, e.row(), false)
			}
		}
		rows.Delete(0, expired)
		if remains {
			j.arm(&s.Alarm, j.closes(input, next.At))
		} else {
			rows.Clear()
		}
	}
	if !s.Alarm.Set {
		j.state.Clear()
	}
}

func (j *intervalJoin) migrate(m *identity.Migration) {
	j.state.each(j.keyed, func(s *intervalRows) {
		for input := range j.stores {
			migrateRowsOf(m, input, j.list(s, input))
		}
	})
	for input, rows := range j.unindexed {
		j.eachKey(sideNames[input], func() {
			migrated := map[string]occurrences{} // rows that differed only in a removed column become equal
			rows.Each(func(row, value any) bool {
				now, o := m.Row(input, *row.(*string)), *value.(*occurrences)
				migrated[now] = occurrences{
					migrated[now].Count + o.Count, max(migrated[now].Partners, o.Partners), o.Expires,
				}
				return true
			})
			rows.Clear()
			for row, o := range migrated {
				rows.Set(&row, &o)
			}
		})
	}
}
