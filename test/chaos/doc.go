// Command chaos plays the operator and the outside world of a cluster of real processes, by a seeded history. It knows
// the cluster only by its CLI and REST, and compares what jobs commit with a model. See docs/design/chaos.md.
//
//	go run ./test/chaos -seed 7 -duration 10m
//
// The command starts itself again in a sandbox for each run. There one goroutine is the operator, and owns the jobs and
// tables. Each fault has a goroutine too, which touches only hosts. Start reading at run.go, and at the tables in
// operations.go and faults.go.
//
// The folders machine, audit and ledger have the simpler cluster and job of handwritten tests and benchmarks.
package main
