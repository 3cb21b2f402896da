package windowing

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/overtake"
	backend "github.com/flink-go/flink-go/internal/engine/state"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// sliceOperator keeps one accumulator per key and slice. A record touches that of its slice only; a window is merged
// of its slices when the watermark passes its end. Nothing is kept per key besides, no timers: what is due follows
// from the slices, of which there are few.
type sliceOperator struct {
	subtask
	layout  layout
	partial *partialFields // nil unless the input comes from combiners

	current slice // that of the last record, empty at first
	store   *accStore
	open    []openSlice // by time
	free    []*accStore
	stores  []*accStore // all that were made, by number
	merged  *accStore
	totals  totals
	passed  int64
	oneKey  bool  // see BeginKeys
	began   int64 // processing time is not before that, whatever the clock says

	restored []restoredSlices // of the subtasks that the checkpoint has
	ahead    []aheadGroups    // whose subtasks had fired more than passed

	due     []dueWindow      // by end
	task    overtake.Task    // nil unless it can take a snapshot during a firing
	barrier *overtake.Signal // of that task
	merging *mergeMemory     // nil unless windows overlap and state is on disk

	// Made once: function values are allocations.
	emitEach, mergeEach, emitJoined, emitBehind func(k, acc any) bool

	// Scratch.
	batch  backend.KeyBatch
	firing Window
	acc    any
	into   *accStore // where mergeEach merges
	first  *accStore
}

// accStore holds the accumulators of one slice. Stores are used again for other slices.
type accStore struct {
	*backend.Store
	number int // of one in keyed state
}

type openSlice struct {
	slice
	store *accStore
}

func newSliceOperator(s subtask) operators.Operator {
	n := &sliceOperator{subtask: s, layout: layoutOf(s.def.Spec), passed: operator.NoTimestamp, acc: s.fold.acc.New()}
	if s.def.Spec.Combine {
		n.partial = partialFieldsOf(s.def.Partial.Go)
		n.fold = newFolder(s.def.Fold.overPartials(), s.fold.Acc)
	}
	n.emitEach, n.mergeEach, n.emitJoined, n.emitBehind = n.emitOnce, n.mergeInto, n.joined, n.onlyBehind
	return n
}

// Open implements operator.Lifecycle.
func (n *sliceOperator) Open() error {
	if n.inputs[0].late != nil && n.partial != nil {
		return errors.New("late records cannot be read behind Combine, which sends sums of them: " +
			"leave Combine or Late out")
	}
	if n.def.Spec.overlaps() {
		if n.merged = n.scratch(); n.Op.Disk != nil {
			n.merging = n.newMergeMemory()
		}
	}
	n.task = n.Op.Services.Overtake
	if n.task != nil {
		n.barrier = n.task.Barrier()
	}
	if err := n.restore(); err != nil {
		return err
	}
	return n.subtask.open(func() {
		n.advance(n.clock() - 1)
		n.arm()
	})
}

// Close implements operator.Lifecycle.
func (n *sliceOperator) Close() error {
	n.open, n.free, n.stores, n.store, n.merged, n.current, n.totals = nil, nil, nil, nil, nil, slice{}, totals{}
	n.due, n.batch = nil, backend.KeyBatch{}
	return n.close()
}

// Preview implements records.Previewer. The records of a batch mostly belong to one slice.
func (n *sliceOperator) Preview(batch operators.Batch) {
	_, ts := batch.At(batch.Len() / 2)
	if n.byClock {
		ts = n.current.start
	}
	if i := sort.Search(len(n.open), func(i int) bool { return n.open[i].end > ts }); i < len(n.open) {
		n.Begin(n.Timestamp) // the key selector is user code
		n.batch.LookupStore(n.open[i].store.Store, batch, n.inputs[0].selectKey)
	}
}

// Record adds a record to the accumulator of its key and slice.
func (n *sliceOperator) Record(v any, ts int64) {
	if len(n.due) > 0 { // The first record after a restore has come before a watermark.
		n.emitDue(false)
	}
	n.Begin(ts)
	hash, batched := uint64(0), false
	if !n.batch.Empty() {
		hash, batched = n.batch.Next(v, rawmem.Address(n.key))
	}
	if n.byClock {
		ts = n.clock()
	}
	if (ts < n.current.start || ts >= n.current.end) && !n.enter(v, ts) {
		return
	}
	if !batched {
		n.inputs[0].selectKey(n.key, v)
		hash = n.HashOwn(n.key)
	}
	n.About(n.key)
	passed := n.passed
	if n.ahead != nil {
		passed = max(passed, n.passedBefore(hash))
	}
	if at := n.lateAt(passed); at >= ts && n.gone(&n.current, at) {
		n.dropLate(&n.inputs[0], v, n.weight(v), ts, at)
		return
	}
	if n.partial != nil {
		v = n.partial.acc.Of(v)
	}
	acc, isNew := any(nil), false
	if batched {
		acc, isNew = n.batch.Ref(n.store.Store, n.key, hash)
	} else {
		acc, isNew = n.store.Ref(n.key, hash)
	}
	if isNew {
		n.fold.startStored(acc, v, func() { n.store.Delete(n.key, hash) })
	} else {
		n.fold.add(acc, v)
	}
	if n.current.firstEnd-1 <= passed {
		n.totals.changed()
		n.refire(hash, passed)
	}
}

// enter makes the slice of ts the current one. It returns false if it has dropped the record.
func (n *sliceOperator) enter(v any, ts int64) bool {
	s := sliceOf(n.Base, &n.def.Spec, &n.layout, ts)
	switch {
	case !s.held() && addTime(ts, n.lateness) > n.passed: // between two windows, and its own time has not passed
		n.dropUnassigned(n.weight(v))
		return false
	case !s.held() || n.gone(&s, n.passed):
		n.dropLate(&n.inputs[0], v, n.weight(v), ts, n.passed)
		return false
	}
	i := sort.Search(len(n.open), func(i int) bool { return n.open[i].start >= s.start })
	if i == len(n.open) || n.open[i].start != s.start {
		store, err := n.take()
		if err != nil {
			n.Fail(err)
		}
		n.open = slices.Insert(n.open, i, openSlice{s, store})
		n.arm()
	}
	n.current, n.store = s, n.open[i].store
	return true
}

// sliceOf returns the slice of a record. It fails the attempt if the event time is missing or out of range.
func sliceOf(b *operators.Base, spec *Spec, l *layout, ts int64) slice {
	if ts == operator.NoTimestamp {
		b.Fail(spec.noTimestamp())
	}
	if err := l.check(ts); err != nil {
		b.Fail(err)
	}
	return l.at(ts)
}

// gone tells whether all windows of a slice are over at a time, lateness included.
func (n *sliceOperator) gone(s *slice, at int64) bool { return addTime(s.lastEnd-1, n.lateness) <= at }

// weight is the number of records that an input record stands for.
func (n *sliceOperator) weight(v any) int64 {
	if n.partial == nil {
		return 1
	}
	return *n.partial.records.Of(v).(*int64)
}

// take returns an empty store.
func (n *sliceOperator) take() (*accStore, error) {
	if last := len(n.free) - 1; last >= 0 {
		s := n.free[last]
		n.free[last] = nil
		n.free = n.free[:last]
		return s, nil
	}
	if n.oneKey {
		return n.scratch(), nil
	}
	return n.make()
}

// make makes another store.
func (n *sliceOperator) make() (*accStore, error) {
	k, err := n.register(strconv.Itoa(len(n.stores)))
	if err != nil {
		return nil, fmt.Errorf("%v windows: %w", n.def.Spec, err)
	}
	s := &accStore{k, len(n.stores)}
	n.stores = append(n.stores, s)
	return s, nil
}

func (n *sliceOperator) register(number string) (*backend.Store, error) {
	return backend.NewStore(n.Op.KeyedState(), "slice-"+number, n.def.Inputs[0].Key().Type, n.fold.Acc)
}

// Watermark implements operators.Operator.
func (n *sliceOperator) Watermark(ts int64) {
	n.watermark = max(n.watermark, ts)
	if !n.byClock || ts == operator.MaxWatermark {
		n.advance(ts)
	}
	n.Pass(ts)
}

// advance fires the windows whose last millisecond is at or before t and forgets the slices that no window needs.
func (n *sliceOperator) advance(t int64) {
	if n.emitDue(true); t <= n.passed {
		return
	}
	for {
		end, ok := n.next()
		if !ok || end-1 > t {
			break
		}
		n.passed = end - 1 // so far, as a snapshot in emitDue needs it
		n.fire(end)
		n.emitDue(true)
	}
	n.passed = t
	n.caughtUp()
	over := 0
	for over < len(n.open) && n.gone(&n.open[over].slice, t) {
		n.release(n.open[over].store)
		over++
	}
	if over > 0 {
		n.open = slices.Delete(n.open, 0, over)
		n.current, n.store = slice{}, nil
	}
	if len(n.open) == 0 {
		n.totals = totals{}
		n.merging.reset()
	}
}

// next returns the end of the first window that has not fired.
func (n *sliceOperator) next() (int64, bool) {
	for i := range n.open {
		if end, ok := n.layout.next(&n.open[i].slice, n.passed); ok {
			return end, true // slices that begin later have no earlier one
		}
	}
	return 0, false
}

// release empties a store for the next slice.
func (n *sliceOperator) release(s *accStore) {
	n.batch.End()
	s.Clear()
	if len(n.free) > 1 {
		s.Clear() // not needed again soon: the second time its memory goes too
	}
	n.free = append(n.free, s)
}

// fire emits the results of the window that ends at end.
func (n *sliceOperator) fire(end int64) {
	n.firing = n.layout.window(end)
	from, to := n.span(n.firing)
	switch {
	case from == to:
		return
	case to-from == 1:
		n.open[from].store.Each(n.emitEach)
		return
	}
	calm := n.totals.calm
	n.totals.calm = true
	if calm && to-from >= manySlices {
		n.fireMany(from, to)
		return
	}
	n.totals.valid = false
	n.fireMerged(n.open[from:to])
}

// fireMerged emits the window of several slices. On the heap it finishes one key group after the other, so that the
// merged accumulators take little memory and stay in the CPU's cache.
func (n *sliceOperator) fireMerged(parts []openSlice) {
	n.into = n.merged
	if parts[0].store.OnDisk() {
		n.totals = totals{calm: n.totals.calm}
		n.merging.reset()
		for _, part := range parts {
			part.store.Each(n.mergeEach)
		}
		if n.merging.exceeded() {
			n.fireByKey(parts)
			return
		}
		n.merged.Each(n.emitEach)
		n.merged.Clear()
		n.merging.reset()
		return
	}
	owned := n.merged.KeyGroups()
	for g := owned.From; g < owned.To; g++ {
		group := core.KeyGroupRange{From: g, To: g + 1}
		for _, part := range parts {
			part.store.EachOnHeap(group, n.mergeEach)
		}
		n.merged.EachOnHeap(group, n.emitEach)
		n.merged.ClearAndPassOn(g)
	}
}

// span returns which open slices a window holds.
func (n *sliceOperator) span(w Window) (from, to int) {
	from = sort.Search(len(n.open), func(i int) bool { return n.open[i].start >= w.Start })
	to = from
	for to < len(n.open) && n.open[to].end <= w.End {
		to++
	}
	return from, to
}

// mergeInto merges the accumulator of a key into n.into, and reports whether there is memory for more.
func (n *sliceOperator) mergeInto(k, acc any) bool {
	into, isNew := n.into.Ref(k, n.HashOwn(k))
	if isNew {
		n.fold.copy(into, acc)
	} else {
		n.fold.mergeCopy(into, acc)
	}
	return n.merging == nil || n.merging.count(k, acc, isNew)
}

// emitOnce emits the firing window of a key, unless it had fired for that key before a restore.
func (n *sliceOperator) emitOnce(k, acc any) bool {
	switch at := n.firing.MaxTimestamp(); {
	case n.ahead != nil && at <= n.passedBefore(n.Hash(k)):
	case len(n.due) > 0 || n.barrierWaits():
		n.keepDue(n.dueStore(n.firing.End, n.take), k, acc)
	default:
		n.emitAggregate(k, n.firing, acc, at)
	}
	return true
}

// refire emits again, for the key of the record, the windows of its slice that have fired and are not yet over.
func (n *sliceOperator) refire(hash uint64, passed int64) {
	for end := n.current.firstEnd; end <= n.current.lastEnd && end-1 <= passed; end += n.layout.slide {
		if addTime(end-1, n.lateness) > passed {
			w := n.layout.window(end)
			n.emitAggregate(n.key, w, n.accumulated(w, hash), end-1)
		}
	}
}

// accumulated returns the accumulator of the current key for a window that has its current record.
func (n *sliceOperator) accumulated(w Window, hash uint64) any {
	from, to := n.span(w)
	if to-from == 1 { // a copy would make each late record cost as much as the accumulator is large
		return n.store.Get(n.key, hash)
	}
	empty := true
	for _, o := range n.open[from:to] {
		switch acc := o.store.Get(n.key, hash); {
		case acc == nil:
		case empty:
			n.fold.copy(n.acc, acc)
			empty = false
		default:
			n.fold.mergeCopy(n.acc, acc)
		}
	}
	return n.acc
}

// clock is the processing time, but not before that of a restored checkpoint: the clock of another machine may be
// behind, and then windows that have fired would get records.
func (n *sliceOperator) clock() int64 { return max(n.now(), n.began) }

// arm sets the alarm for the end of the next window in processing time.
func (n *sliceOperator) arm() {
	if !n.byClock {
		return
	}
	if len(n.due) > 0 {
		n.alarm.Set(n.due[0].end)
	} else if end, ok := n.next(); ok {
		n.alarm.Set(end)
	}
}
