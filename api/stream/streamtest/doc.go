// Package streamtest runs programs in tests. All subtasks run on one goroutine, without a cluster or ports. Their order
// is deterministic, except for Shuffle and the program's own goroutines.
//
// # A program
//
// A Harness replaces each source and sink that has a UID:
//
//	func TestSilenceRaisesAnAlert(t *testing.T) {
//		h := streamtest.New(t, build)
//		h.Send("beats", Beat{"pump", start})
//		h.Watermark("beats", start.Add(11*time.Minute))
//		h.Want("alerts", Alert{"pump", start})
//	}
//
// Everything in between runs unchanged, including the sources' watermark strategies. So do sources and sinks without a
// UID.
//
// Each call returns when the program has processed all its input. Only Advance moves processing time, which fires
// timers, timeouts and processing-time windows in order. The program's goroutines, such as the calls of Async, run in
// real time, and Want waits for them: up to 10 s if the program is known to have some, and otherwise 0.5 s.
// StateEntries and Timers show whether an operator releases its state.
//
// # A single operator
//
// Operator wraps a fragment in a program and has typed methods:
//
//	h := streamtest.Operator(t, func(in *stream.Stream[int]) *stream.Stream[int] {
//		return stream.Filter(in, func(v int) bool { return v > 0 })
//	})
//	h.Send(-1, 1)
//	h.Want(1)
//
// # Conformance
//
// Conform checks that a program's output does not depend on batching, backpressure, chaining, parallelism or crashes.
//
// # Crashes
//
// Checkpoint takes a checkpoint, and Crash restores it with any parallelism. The input since then is replayed, so the
// output is unaffected unless an operator keeps data outside its state:
//
//	h.Send("orders", first)
//	h.Checkpoint()
//	h.Send("orders", second)
//	h.Crash(3)
//	h.Want("totals", totalOfBoth)
//
// Accumulators and counters restart from zero. Drain ends event time before it restores.
//
// # Bounded programs
//
// Run executes a bounded program in real time, with its own sources and sinks. To test failures and restarts, use
// api/job.
package streamtest
