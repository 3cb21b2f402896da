package sources

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
)

const (
	noTimestamp  = operator.NoTimestamp
	maxWatermark = operator.MaxWatermark
)

// Strategy is a stream.WatermarkStrategy without its record type. Spans of event time are in milliseconds.
type Strategy struct {
	Millis       any              // the func(P) int64 that gives timestamps, see records.Output
	Function     any              // the function of the program that Millis is or calls; may be nil
	SourceTime   bool             // timestamps come from the reader
	Delay        int64            // by which records may be out of order
	MaxAhead     int64            // 0: no bound
	Pushed       bool             // clients send the records, so the job cannot read them again
	NewGenerator func() Generator // nil: the watermark follows the latest record
	Idle         time.Duration    // 0: never
	Group        string           // of alignment, "": none
	Drift        int64
	Divider      Divider // zero unless records hold many rows
}

// guarded reports whether a record's timestamp may be too far ahead to move the watermark.
func (s *Strategy) guarded() bool { return s.MaxAhead > 0 || s.Pushed }

// Generator is the custom watermark generator of one split.
type Generator struct {
	Typed    any                    // the stream.WatermarkGenerator, for the per-record loop
	Periodic func(*GeneratorOutput) // nil: it has nothing to do periodically
}

// GeneratorOutput receives the watermarks of a Generator.
type GeneratorOutput struct {
	mark int64
	idle bool
}

// Emit advances the split's watermark.
func (o *GeneratorOutput) Emit(watermark int64) { o.mark = max(o.mark, min(watermark, maxWatermark-1)) }

// Idle marks the split as idle until its next record.
func (o *GeneratorOutput) Idle() { o.idle = true }

// Pace says how often watermarks are sent.
type Pace struct {
	Busy    time.Duration // least time between two watermarks while there is more to read
	Waiting time.Duration // the same while there is not
	Poll    time.Duration // time between two periodic calls of a generator while no record arrives
	Off     bool          // no periodic watermarks
	Exact   bool          // a watermark is not put off past a record that is late for it
	Batch   bool          // timestamps only
	Prompt  bool          // a watermark is not put off past a barrier
}

// The default pace. While a source has more to read its records wait for each other anyway, and a watermark costs each
// consumer something; when it has not, results wait for the watermark.
const (
	busyWatermarks    = 5 * time.Millisecond
	waitingWatermarks = time.Millisecond
	quietWatermarks   = 200 * time.Millisecond
)

// PaceOf returns the pace for an auto-watermark interval, which is negative if the job sets none.
func PaceOf(interval time.Duration, batch bool) Pace {
	if interval < 0 {
		return Pace{Busy: busyWatermarks, Waiting: waitingWatermarks, Poll: quietWatermarks, Exact: true, Batch: batch}
	}
	return Pace{Busy: interval, Waiting: interval, Poll: interval, Off: interval == 0, Batch: batch}
}

// untimed is the error of a record without event time.
func (s *Strategy) untimed() error {
	if s.SourceTime {
		return errors.New(
			"a record has no event time: its source gives none, take it from the record with stream.Timestamps")
	}
	return fmt.Errorf("the timestamp of a record is %d, which stands for none: want milliseconds since 1970", noTimestamp)
}

// plus adds a span that is not negative, and saturates.
func plus(ts, span int64) int64 {
	if ts > math.MaxInt64-span {
		return math.MaxInt64
	}
	return ts + span
}

// earlier is the earlier of two instants, of which zero is none.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
