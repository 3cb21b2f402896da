// Package jobmaster (jobs do not need it) is the endpoint that runs one job, around the pure state machines
// scheduler and slots.Pool. It declares the job's requirements to the ResourceManager, accepts slot offers, deploys
// subtasks, tracks their states, assigns source splits and restarts failed regions.
//
// Only the main goroutine of its rpc.Endpoint accesses the state. Calls to a TaskManager are sent in order, one at a
// time, through that TaskManager's outbox, so that a cancellation cannot overtake its deployment.
//
// Life cycle: New checks the job, Start serves the endpoint and requests slots, Done is closed when the job has ended
// and its slots are released, and Close stops the endpoint. Snapshot and Wait also work after the job has ended.
//
// Read jobmaster.go first, then effects.go. checkpoints.go drives the checkpoint coordinator, restore.go reads the
// checkpoint to restore from, deletion.go removes files, and checkpoint_requests.go serves clients.
//
// In a move (docs/design/moves.md), seat.go drives the move.Seat. reservation.go, handover.go, preload.go and
// succession.go do the work of the steps, and legacy.go has what the successor inherits. takeover.go adopts the tasks
// of a lost JobMaster, and handoff.go takes a checkpoint for a TaskManager that shuts down.
package jobmaster
