package streaming

import (
	"encoding/json"
	"iter"
	"slices"
	"sort"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Bound says which column of a window table function a column is.
type Bound uint8

// The bounds.
const (
	NoBound Bound = iota
	WindowStart
	WindowEnd
	WindowTime
)

// Windows are those that an aggregation or a Top-N forms itself.
type Windows struct {
	Window logical.Window
	Bounds []Bound // by key of an aggregation, or by input column of a Top-N
}

// Slicing describes HOP or CUMULATE and its GROUP BY as one operator. In its input, the rows are in tumbling windows so
// short that no window begins or ends inside one.
type Slicing struct {
	Windows
	Partial bool // the rows are combined before their exchange
}

// SliceSize returns the length of those tumbling windows.
func SliceSize(w logical.Window) int64 { return CommonGrain(w.Size, w.Step) }

// CommonGrain returns the longest span that divides two others, of which 0 stands for none.
func CommonGrain(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return max(a, -a)
}

// Grain returns a number of milliseconds that divides the times at which all windows end.
func Grain(w logical.Window) int64 {
	grain := CommonGrain(SliceSize(w), w.Offset)
	if w.Zone != nil {
		grain = CommonGrain(grain, (15 * time.Minute).Microseconds()) // which divides the offsets of today's zones
	}
	if w.Kind == logical.Session || grain%millisecond != 0 {
		return 1
	}
	return grain / millisecond
}

// Keys returns the keys of an aggregation without the bounds.
func (w *Windows) Keys(op logical.Aggregate) (columns []int) {
	for i, column := range op.Keys {
		if w.Bounds[i] == NoBound {
			columns = append(columns, column)
		}
	}
	return columns
}

// sliceKeys are Keys, and then the end of the slice.
func (w *Windows) sliceKeys(op logical.Aggregate) []int {
	return append(w.Keys(op), op.Keys[slices.Index(w.Bounds, WindowEnd)])
}

// appendKey appends the key of a window, of which key has all but the bounds.
func (w *Windows) appendKey(dst []byte, key string, end int64) []byte {
	for _, b := range w.Bounds {
		switch b {
		case NoBound:
			var field string
			field, key = vector.Cut(key)
			dst = append(dst, field...)
		case WindowStart:
			dst = vector.PackInt(dst, windowStart(&w.Window, end))
		case WindowEnd:
			dst = vector.PackInt(dst, end)
		case WindowTime:
			dst = vector.PackInt(dst, lastInstant(end, w.Window.Zone))
		}
	}
	return dst
}

// slidingWindows are the Windows of a running operator that reads slices.
type slidingWindows struct {
	keyed *keyed
	Windows
	atEnd bool // of the input, and not before, all windows close
}

// closes returns the watermark at which a window is final.
func (w *slidingWindows) closes(end int64) int64 {
	if w.atEnd {
		return operator.MaxWatermark
	}
	last := &w.keyed.lastWindow
	if end != last.end || !last.known {
		*last = closingTime{true, end, closesInOrder(end, w.Window.Zone)}
	}
	return last.closes
}

// open returns the ends of the first and the last window that some rows of a slice are in time for, and counts the rows
// as late for each earlier one. The windows before next are closed in any case: a rescale can set the watermark back.
func (w *slidingWindows) open(sliceEnd, next, rows int64) (open, last int64) {
	first, last := windowEnds(&w.Window, sliceEnd-1)
	if first > last {
		return first, last
	}
	step, open, watermark := w.Window.Step, first, w.keyed.rowWatermark()
	if w.closes(first) <= watermark {
		isOpen := func(i int) bool { return w.closes(first+int64(i)*step) > watermark }
		open += step * int64(sort.Search(int((last-first)/step)+1, isOpen))
	}
	if open = max(open, min(next, last+step)); open > first {
		w.keyed.late.Late((open-first)/step*rows, w.closes(first), max(watermark, w.closes(open-step)))
	}
	return open, last
}

// PackSlices returns the operator that makes the records for RouteSlices.
func PackSlices(n *logical.Node, op logical.Aggregate, s Slicing) Chained {
	op.Keys = s.sliceKeys(op)
	op.Closing.Key = len(op.Keys) - 1
	if s.Partial {
		return combining(n, op.Keys, func(u *Unit) operators.Operator { return newCombiner(u, op, &s.Window) })
	}
	rows := Pack(n.Inputs[0], op.Keys, Arguments(n))
	rows.Name, rows.PassesKeepAlives = "Pack", false
	return rows
}

// RouteSlices returns the sender of AggregateSlices, whose UID it needs only when the job runs.
func RouteSlices(n *logical.Node, op logical.Aggregate, s Slicing, uid func() string) Chained {
	payload := Arguments(n)
	if s.Partial {
		payload = nil
	}
	preview := func(zone *time.Location) Preview {
		ofSlice := previewRows(n.Inputs[0], s.sliceKeys(op), payload, s.Partial)(zone)
		ofWindow := previewRows(n.Inputs[0], op.Keys, payload, s.Partial)(zone)
		return func(record any) iter.Seq[json.RawMessage] {
			if len(split(nil, record.(*keyedRow).key())) == len(op.Keys) {
				return ofWindow(record)
			}
			return ofSlice(record)
		}
	}
	return Chained{Name: "Exchange", Output: rowType, Preview: preview, New: func(u *Unit) operators.Operator {
		return &sliceRouter{Unit: u, Windows: s.Windows, aggregation: uid()}
	}}
}

// sliceRouter sends a slice to the subtask of its key. If the aggregation has restored state that is keyed by window,
// it repeats the slice for each window instead.
type sliceRouter struct {
	*Unit
	Windows
	aggregation string // its UID
	sliced      bool

	buf  []byte
	slab rawmem.Slab
	out  keyedRow
}

// Open implements operator.Lifecycle.
func (r *sliceRouter) Open() (err error) {
	r.sliced, err = identity.StoresSlices(r.Op.RestoredOf(r.aggregation))
	return err
}

// Record implements operators.Receiver.
func (r *sliceRouter) Record(v any, _ int64) {
	r.Enter()
	in := v.(*keyedRow)
	r.out = keyedRow{Packed: in.Packed, KeyLength: in.KeyLength - vector.PackedIntSize}
	if r.sliced {
		r.Emit(&r.out, operator.NoTimestamp)
		return
	}
	key := r.out.key()
	sliceEnd, payload := vector.UnpackInt(r.out.payload())
	for end, last := windowEnds(&r.Window, sliceEnd-1); end <= last; end += r.Window.Step {
		r.buf = r.appendKey(r.buf[:0], key, end)
		length := len(r.buf)
		r.buf = append(r.buf, payload...)
		r.out = keyedRow{Packed: r.slab.Clone(rawmem.String(r.buf)), KeyLength: int32(length)}
		r.Emit(&r.out, operator.NoTimestamp)
	}
}
