// Package window divides streams into windows and computes a result for each: of a keyed stream per key, of a plain
// stream for all records together, in one subtask.
//
//	minutes := window.Tumbling(time.Minute).Lateness(30 * time.Second)
//	means := window.Aggregate(stream.KeyBy(timed, Reading.Key), minutes, mean)
//
// A Spec says which windows there are and when they fire; a verb (Aggregate, Reduce, Count, Sum, Process and others)
// says what is computed. Windows are aligned to 1970 in UTC or to the calendar of a time zone.
//
// Windows hold their start and not their end, and are in event time unless ProcessingTime says otherwise. A window
// fires when the watermark reaches its last millisecond, End-1, which is also the event time of its results; results of
// one operator leave in the order of their windows' ends. A window without records has no result.
//
// A record is late for a window when End-1 plus the allowed lateness is not after the watermark. One that is late for
// all of its windows is dropped and reported (numLateRecordsDropped), or goes to the side output that Late returns.
// Within the allowed lateness each further record makes its window fire at once, once more.
//
// Windows in processing time fire when the clock reaches their end, and at the end of a bounded input, so that
// nothing that came in is without a result.
//
// # Records are values
//
// Windows store deep copies of records and pass copies to functions, except where a function takes read-only pointers.
// An accumulator belongs to its window: Add and Merge may change it in place and keep any part of their other argument,
// but must not put memory into it that they use again, such as a buffer of their own. Result must not change it.
package window
