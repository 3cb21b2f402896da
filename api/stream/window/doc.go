// Package window divides a stream into windows and computes a result for each. A keyed stream is windowed per key, and
// a non-keyed stream as a whole, in one subtask.
//
//	minutes := window.Tumbling(time.Minute).Lateness(30 * time.Second)
//	means := window.Aggregate(stream.KeyBy(timed, Reading.Key), minutes, mean)
//
// A Spec defines the windows and when they fire. A transformation, such as Aggregate, Reduce, Counts, Sums or Process,
// defines the result. Windows are aligned to the Unix epoch or to the calendar of a time zone.
//
// A window includes its start and excludes its end. It uses event time unless Spec.ProcessingTime is set, and fires
// when the watermark reaches its last millisecond, End-1, which is also the timestamp of its results. An operator emits
// results in the order of their windows' ends. An empty window has no result.
//
// A record is late for a window when the watermark has reached End-1 plus the allowed lateness. A record that is late
// for all its windows is dropped and reported (numLateRecordsDropped), or goes to the side output that Late returns.
// Within the allowed lateness, each further record fires its window again.
//
// Processing-time windows fire when the clock reaches their end, and also at the end of bounded input, so that no
// record is left without a result.
//
// # Records are values
//
// Windows store deep copies of records and pass copies to functions, except where a function takes read-only pointers.
// An accumulator belongs to its window. Add and Merge may change it in place and keep any part of their other argument,
// but must not store a buffer in it that they reuse. Result must not change it.
package window
