package window

import (
	"time"

	"github.com/flink-go/flink-go/internal/windowing"
)

// Evictor removes records from a window when it fires. The window then keeps all of its records until it is over, also
// for an aggregate. One object serves all keys, windows and subtasks.
type Evictor interface {
	// EvictBefore removes what the function shall not see.
	EvictBefore(r *Records)
	// EvictAfter removes what the next firing of the window shall not see.
	EvictAfter(r *Records)
}

// Records is the contents of a window in the order in which they came, as an Evictor sees them during a call.
type Records windowing.Records

func (r *Records) impl() *windowing.Records { return (*windowing.Records)(r) }

// Len is the number of records, those included that the call has removed.
func (r *Records) Len() int { return r.impl().Len() }

// At is record i, from 0: a *T of the stream's record type T, which must not be changed.
func (r *Records) At(i int) any { return r.impl().At(i) }

// Timestamp is the event time of record i, stream.NoTimestamp if it has none; in windows of processing time it is when
// the record came.
func (r *Records) Timestamp(i int) int64 { return r.impl().Timestamp(i) }

// Remove removes record i.
func (r *Records) Remove(i int) { r.impl().Remove(i) }

// Window is the window that fires.
func (r *Records) Window() Window { return Window(r.impl().Window()) }

// Watermark is the event time up to which the input is complete.
func (r *Records) Watermark() int64 { return r.impl().Watermark() }

// Now is the processing time in milliseconds since 1970.
func (r *Records) Now() int64 { return r.impl().Now() }

// CountEvictor leaves the last n records.
func CountEvictor(n int) Evictor { return builtinEvictor{windowing.CountEvictor(n)} }

// TimeEvictor leaves the records that are less than d older than the newest one. Records without a timestamp stay.
func TimeEvictor(d time.Duration) Evictor { return builtinEvictor{windowing.TimeEvictor(d)} }

// DeltaEvictor leaves the records that are less than threshold away from the last one.
func DeltaEvictor[T any](threshold float64, delta func(v, last T) float64) Evictor {
	return builtinEvictor{windowing.DeltaEvictor(deltaOf(threshold, delta))}
}

// EvictAfter makes an Evictor of this package remove records after the function has seen them.
func EvictAfter(e Evictor) Evictor { return builtinEvictor{windowing.EvictAfter(importEvictor(e))} }
