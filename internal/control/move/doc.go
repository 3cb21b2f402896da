// Package move decides how a running job changes to another graph or to other TaskManagers. docs/design/moves.md
// describes each step. The package is pure: events and the time go in, effects come out, and one goroutine calls each
// value.
//
// A JobMaster runs one graph, so a move ends the job's JobMaster and starts a successor. It has two halves:
//
//   - A Move belongs to the Dispatcher, and leads through the steps. routes.go has their order, and steps.go their work
//     and deadlines. move.go says what follows when a step succeeds, fails or is overdue, and inspect.go chooses the
//     checkpoint to resume from.
//   - A Seat belongs to each JobMaster. It knows how that came by the job, whether its graph is on Trial, and whether
//     the end of its tasks is the end of the job. Only it knows when a checkpoint of the new graph begins to count,
//     after which there is no way back.
//
// The scripts in testdata tell whole stories.
package move
