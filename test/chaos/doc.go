// Command chaos runs the audit program on a cluster of real processes while it kills, stops and starves them by a seeded
// plan, and judges what the program committed (docs/design/failure-model.md). Rounds follow each other until the time is over: each
// with another parallelism, backend and way of checkpoints.
//
//	go run ./test/chaos -seed 7 -seconds 120
//
// The last line says what happened: faults injected, recoveries, records checked, lost, repeated. The exit code is 1 if
// anything was lost, repeated or wrong, or if a round did not end; the output then names the command that repeats the
// round's plan. What the machine does between two faults is not part of the plan, so a repetition is likely, not certain, to fail.
package main
