// Package task (jobs do not need it) runs one attempt of a subtask. It creates the operators of a chain, connects
// them to the network, and drives them from one goroutine until the input ends, an operator fails or the attempt is
// canceled.
//
// That goroutine makes every call into the chain: Open and Close, records, timers and mailbox actions. It blocks only
// on its gate when it is idle, and when an output has no credit. Cancellation ends both waits at once. The methods of
// Task may be called from any goroutine.
//
// Start with task.go (life cycle), loop.go (work between records) and chain.go. The other subjects have their own types:
//
//   - Checkpoints: barriers decides when a snapshot is taken, with the aligner or by overtaking records, and snapshots
//     writes and uploads it. checkpoint.go is the task's side of both, and restore.go restores an attempt.
//   - Metrics: meter and registry count, and reporter reads them from other goroutines.
//   - Processing time: timers.
package task
