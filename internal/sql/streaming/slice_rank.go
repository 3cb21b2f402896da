package streaming

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

const rankedSlicesState = "rows of slices"

// RankSlices returns the operator of a Top-N over HOP or CUMULATE that gets each row once, in its slice. The Bounds are
// by column of its input. Like AggregateSlices, it continues as Rank if the restored state is keyed by window.
func RankSlices(n *logical.Node, op logical.Rank, w Windows) Keyed {
	o := Rank(n, op)
	perWindow := o.create
	o.State.What += " and slice"
	o.create = func(k *keyed) logic {
		// Both states are registered, because a job declares its states before it knows its checkpoint.
		windows, sliced := perWindow(k), newValue[rankedSlices](k, rankedSlicesState)
		storesSlices, err := identity.StoresSlices(k.Op.Restored)
		if k.err = errors.Join(k.err, err); !storesSlices {
			k.Op.Log.Info("the restored state has rows per window, so the operator does not store slices")
			return windows
		}
		r := &sliceRank{keyed: k, rank: windows.(*rank), windows: slidingWindows{k, w, false}, state: sliced}
		r.end = op.Keys[op.Closing.Key]
		isBound := func(k logical.SortKey) bool { return w.Bounds[k.Column] != NoBound }
		r.order = slices.DeleteFunc(slices.Clone(op.Order), isBound)
		return r
	}
	return o
}

// ForSlices returns an operator upstream of RankSlices, whose UID it gets. It is sliced, unless that one continues as
// Rank. Both must be steps.
func ForSlices(uid string, sliced, perWindow Chained) Chained {
	c := sliced
	c.Step, c.New = nil, func(u *Unit) operators.Operator {
		return &sliceSwitch{Unit: u, uid: uid, sliced: sliced, perWindow: perWindow}
	}
	return c
}

type sliceSwitch struct {
	stateless
	uid               string
	sliced, perWindow Chained
}

// Open implements operator.Lifecycle.
func (s *sliceSwitch) Open() error {
	sliced, err := identity.StoresSlices(s.Op.RestoredOf(s.uid))
	if s.step = s.perWindow.Step(s.Unit); sliced {
		s.step = s.sliced.Step(s.Unit)
	}
	return err
}

// PackRankedSlices returns the sender of RankSlices. keys are those of the Rank without the bounds.
func PackRankedSlices(uid string, in *logical.Node, keys []int, perWindow Chained) Chained {
	sliced := Pack(in, keys, logical.Range(0, len(in.Columns)))
	sender := ForSlices(uid, sliced, perWindow)
	sender.Preview = func(zone *time.Location) Preview {
		ofSlice, ofWindow := sliced.Preview(zone), perWindow.Preview(zone)
		return func(record any) iter.Seq[json.RawMessage] {
			if len(split(nil, record.(*keyedRow).key())) == len(keys) {
				return ofSlice(record)
			}
			return ofWindow(record)
		}
	}
	return sender
}

// rankedSlices is the state of one key of a sliceRank. The sort key of an entry is the end of its last window, then the
// keys of ORDER BY, and then its number by arrival.
type rankedSlices struct {
	// Waiting has the best rows of each slice, until its first window is emitted. At is the end of that window.
	Waiting     []entry
	WaitingTree *entryTree
	// Current has the rows that have been in a window, by rank. At is the end of their last one. A row that has left
	// its windows stays until it is in the way, or until the list has doubled since it had Swept rows.
	Current     []entry
	CurrentTree *entryTree
	Swept       int

	Next     int64 // the end of the window that the key's timer is set for
	Arrivals uint64
}

const numberSize = 8

// sliceRank emits the windows of a key one by one, at a cost that does not depend on how many of them a row is in.
type sliceRank struct {
	*keyed
	sorter  // without the bounds, which are the same within a window
	rank    *rank
	windows slidingWindows
	state   valueState[rankedSlices]
	end     int // the column window_end

	buf, values []byte
}

func (r *sliceRank) lists(s *rankedSlices) (waiting, current entryList) {
	return r.rank.store.List(&s.Waiting, &s.WaitingTree), r.rank.store.List(&s.Current, &s.CurrentTree)
}

func (r *sliceRank) row(_ int, in *keyedRow) {
	row, op, next := in.payload(), &r.rank.op, int64(math.MinInt64)
	if s := r.state.get(); s != nil && (len(s.Current) > 0 || s.CurrentTree != nil) {
		next = s.Next
	}
	first, last := r.windows.open(valueAt(row, r.end).Int, next, 1)
	if first > last || op.Last < op.First {
		return
	}
	s, isNew := r.state.ref()
	arrival := s.Arrivals
	if s.Arrivals++; r.rank.latestWins {
		arrival = ^arrival
	}
	key, _ := r.keyOf(row)
	r.buf = binary.BigEndian.AppendUint64(r.buf[:0], uint64(last))
	r.buf = binary.BigEndian.AppendUint64(append(r.buf, key...), arrival)
	waiting, _ := r.lists(s)
	r.keepIfBest(waiting, first, row)
	if !isNew && first < s.Next {
		r.timers.Cancel(r.windows.closes(s.Next))
	}
	if isNew || first < s.Next {
		s.Next = first
		r.timers.Set(r.windows.closes(first))
	}
}

// keepIfBest adds a row with the sort key in buf, if it is among the best of those that have the same windows.
func (r *sliceRank) keepIfBest(waiting entryList, first int64, row string) {
	key := rawmem.String(r.buf)
	position := func(key string) int {
		return waiting.Search(func(e entry) bool { return e.At > first || e.At == first && e.Packed >= key })
	}
	start, place, limit := position(key[:numberSize]), position(key), r.rank.op.Last
	if int64(place-start) >= limit {
		return
	}
	if waiting.Insert(place, newEntry(first, r.buf, row)); int64(waiting.Len()-start) > limit {
		surplus := start + int(limit)
		if e := waiting.At(surplus); e.At == first && strings.HasPrefix(e.Packed, key[:numberSize]) {
			waiting.Delete(surplus, surplus+1)
		}
	}
}

func (r *sliceRank) timer(int64) {
	s, _ := r.state.ref()
	waiting, current := r.lists(s)
	end := s.Next
	starting := waiting.Search(func(e entry) bool { return e.At > end })
	for cursor, i := waiting.Cursor(), 0; i < starting; i++ {
		e := cursor.At(i)
		e.At = int64(binary.BigEndian.Uint64(rawmem.Bytes(e.Packed)))
		current.Add(e, func(other entry) bool { return other.Packed[numberSize:] > e.Packed[numberSize:] })
	}
	waiting.Delete(0, starting)
	if current.Len() > 2*s.Swept+fewRows {
		rows, tree := s.Current, s.CurrentTree
		s.Current, s.CurrentTree = nil, nil
		unswept := r.rank.store.List(&rows, &tree)
		for e := range unswept.All() {
			if e.At >= end {
				current.Append(e)
			}
		}
		unswept.Clear()
		s.Swept = current.Len()
	}
	best := r.rank.now[:0]
	r.loaded.set(0)
	for i := 0; i < current.Len() && int64(i) < r.rank.op.Last; {
		if e := current.At(i); e.At < end {
			current.Delete(i, i+1)
		} else {
			best, i = append(best, e), i+1
			r.loaded.load(len(e.Packed))
		}
	}
	switch r.rank.now = best; {
	case len(best) > 0:
		s.Next += r.windows.Window.Step
		r.timers.Set(r.windows.closes(s.Next))
	case waiting.Len() > 0:
		s.Next = waiting.At(0).At
		r.timers.Set(r.windows.closes(s.Next))
	default:
		r.state.Clear()
	}
	for i, e := range best[min(r.rank.op.First-1, int64(len(best))):] {
		r.rank.emitRanked(vector.Insert, r.inWindow(e.row(), end), i)
	}
}

// inWindow returns a row with the bounds of a window in place of those of its slice.
func (r *sliceRank) inWindow(row string, end int64) string {
	r.fields, r.values = split(r.fields, row), r.values[:0]
	for i, field := range r.fields {
		if r.windows.Bounds[i] == NoBound {
			r.values = append(r.values, field...)
		}
	}
	r.buf = r.windows.appendKey(r.buf[:0], rawmem.String(r.values), end)
	return string(r.buf)
}

func (r *sliceRank) migrate(m *identity.Migration) {
	migrated := func(e entry) entry {
		row, was := m.Row(0, e.row()), e.sortKey()
		key, _ := r.keyOf(row)
		r.buf = append(append(append(r.buf[:0], was[:numberSize]...), key...), was[len(was)-numberSize:]...)
		return newEntry(e.At, r.buf, row)
	}
	r.state.each(r.keyed, func(s *rankedSlices) {
		waiting, current := r.lists(s)
		waiting.Rewrite(migrated)
		current.Rewrite(migrated)
	})
}
