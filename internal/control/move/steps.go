package move

import "time"

// Step is where a Move is.
type Step int

// The steps, with the work that Run asks for.
const (
	Inspecting    Step = iota // look at the job and the cluster's slots
	Checkpointing             // take a checkpoint, which must be final unless the move Halts
	Verifying                 // compare the new graph with the checkpoint From
	Filling                   // run the job that fills the state of a refill, until it has caught up
	Reserving                 // get the additional slots
	Preparing                 // start the new workers
	Preloading                // let them load their state from the latest checkpoint
	Halting                   // stop the tasks exactly at another checkpoint
	Suspending                // cancel the tasks, and kill those that do not follow
	Closing                   // close the old JobMaster
	Joining                   // make one checkpoint of From and one of the filling job
	Starting                  // start a JobMaster with the new graph
	OnTrial                   // wait until that has passed its Trial
	Storing                   // store the new graph together with the outcome
	Reconciling               // wait until the sinks of a refill have got their differences
	Discarding                // close the JobMaster that has failed its Trial
	Reverting                 // start a JobMaster with the old graph
	TakingOver                // replace the JobMaster by one that starts from the registry
	Over
)

// stage is what a step means for the job.
type stage uint8

const (
	before  stage = iota + 1 // the old graph runs, and giving up costs nothing
	pausing                  // its output pauses, but its tasks can still continue
	between                  // the job is between two JobMasters
	after                    // the new graph runs
)

// steps has the name that users see, the stage and the time limit of each step.
var steps = [...]struct {
	name  string
	stage stage
	limit func(Limits) time.Duration
}{
	Inspecting:    {"inspecting the job", before, Limits.plain},
	Checkpointing: {"taking a checkpoint", before, Limits.plain},
	Verifying:     {"verifying the state", before, Limits.plain},
	Filling:       {"reading the history", before, func(Limits) time.Duration { return endless }},
	Reserving:     {"reserving slots", before, func(l Limits) time.Duration { return l.Slots + slack }},
	Preparing:     {"starting workers", before, func(l Limits) time.Duration { return l.Step + slack }},
	Preloading:    {"preloading the state", before, Limits.plain},
	Halting:       {"stopping at a checkpoint", pausing, Limits.plain},
	Suspending:    {"canceling the tasks", between, Limits.patient},
	Closing:       {"closing the JobMaster", between, Limits.patient},
	Joining:       {"taking over the new state", between, Limits.plain},
	Starting:      {"starting the new tasks", between, Limits.patient},
	OnTrial:       {"checking that the new tasks work", after, Limits.trial},
	Storing:       {"saving the change", after, Limits.patient},
	Reconciling:   {"writing the differences", after, Limits.plain},
	Discarding:    {"stopping the new tasks", between, Limits.patient},
	Reverting:     {"resuming the job as it was", between, Limits.patient},
	TakingOver:    {"recovering the job", between, Limits.patient},
	Over:          {name: "over"},
}

func (s Step) String() string { return steps[s].name }

// LeavesJobRunning tells whether the step comes before the old tasks are asked to stop.
func (s Step) LeavesJobRunning() bool { return steps[s].stage == before }

// setting names the key that limits a step.
func (s Step) setting() string {
	if s == Reserving {
		return "slot.request.timeout"
	}
	return "execution.rescale.timeout"
}

// Limits are the settings from which deadlines follow.
type Limits struct {
	Step  time.Duration // execution.rescale.timeout
	Slots time.Duration // slot.request.timeout
}

const (
	// slack lets work that has the same limit report its own, more exact cause first.
	slack = time.Second
	// lastResort is added where the only remedy is TakingOver. It outlasts the default heartbeat timeout.
	lastResort = time.Minute
	// endless is the limit of a step whose time depends on the size of the input.
	endless = 365 * 24 * time.Hour
	// observeEvery is the pause between two looks at a job whose checkpoint is awaited.
	observeEvery = time.Second
)

// of returns how long a step may take.
func (l Limits) of(s Step) time.Duration { return steps[s].limit(l) }

func (l Limits) plain() time.Duration   { return l.Step }
func (l Limits) patient() time.Duration { return l.Step + lastResort }
func (l Limits) trial() time.Duration   { return l.Slots + l.firstCheckpoint() + l.patient() }

// firstCheckpoint is how long an upgraded job may run without a completed checkpoint.
func (l Limits) firstCheckpoint() time.Duration { return max(l.Step, 2*trialCheckpoint) }
