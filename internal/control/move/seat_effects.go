package move

// SeatEffect is what the owner of a Seat must do after an event: one of the types of this file, or nothing if it is
// nil.
type SeatEffect interface{ seatEffect() }

// Establish tells the Dispatcher that the graph is Established, which ends the step OnTrial. It comes at most once.
type Establish struct{}

// FailTrial fails the graph, whatever its restart strategy.
type FailTrial struct{ Cause error }

// RequestCheckpoint asks for the checkpoint that ends the trial of an upgrade.
type RequestCheckpoint struct{ Trigger string }

// StopWorkers stops the workers that were prepared for a move.
type StopWorkers struct{ ID string }

// WithdrawHalt fails the halting checkpoint of a move, so that the tasks continue or restart.
type WithdrawHalt struct {
	ID    string
	Cause error
}

// CancelTasks cancels all tasks, which ends the JobMaster.
type CancelTasks struct{}

func (Establish) seatEffect()         {}
func (FailTrial) seatEffect()         {}
func (RequestCheckpoint) seatEffect() {}
func (StopWorkers) seatEffect()       {}
func (WithdrawHalt) seatEffect()      {}
func (CancelTasks) seatEffect()       {}
