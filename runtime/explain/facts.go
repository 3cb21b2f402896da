package explain

import "github.com/flink-go/flink-go/core"

// Facts describe a job at one moment. Times are Unix milliseconds, and shares range from 0 to 1.
type Facts struct {
	Now     int64
	Status  core.JobStatus
	Since   int64 // when the job entered Status
	Waiting string
	// Scheduling says what the scheduler waits for. An Adaptive job can run with fewer slots than it asks for.
	Scheduling string
	Adaptive   bool
	// SlotFailure is set if a TaskManager cannot start a slot for the job.
	SlotFailure  bool
	Failure      string // message of the latest failure; "" if there was none
	FailedAt     int64
	FailedBefore int64 // when the failure before it happened, if that had the same message; otherwise 0
	Restarts     int
	// PreviousFailureAt is when the failure before the latest happened, whatever its message; 0 if there was none.
	PreviousFailureAt int64
	Vertices          []Vertex // upstream before downstream

	Checkpoint *Checkpoint // the latest completed or failed checkpoint; nil if none
	Pending    *Checkpoint // the oldest checkpoint in progress; nil if none
	Blocked    string      // why no checkpoint can begin; "" if one can
	Samples    []Sample    // profile of the vertex that Bottleneck returns

	CheckpointEvery     int64 // checkpoint interval in milliseconds; 0 without periodic checkpoints
	LastCompleted       int64 // when the latest checkpoint completed, or was last known to be current; 0 if none
	Unchanged           bool  // the job is equal to that checkpoint, and so takes no periodic ones
	StateBytes          int64 // of that checkpoint
	FailedCheckpoints   int
	FailedInARow        int // checkpoints that have failed since the latest completed one
	CheckpointDirectory string
	Outages             []Outage
	Silences            []Silence
	BlockedTaskManagers []BlockedTaskManager
}

// BlockedTaskManager is a TaskManager that jobs use only as a last resort.
type BlockedTaskManager struct{ ID, Reason string }

// Vertex is one vertex with its subtasks.
type Vertex struct {
	ID       core.VertexID
	Name     string
	Inputs   []int // indexes of the upstream vertices
	Untimed  []int // those of them that it waits for only once they have sent a watermark
	Hash     bool  // the input is partitioned by key
	Consumed bool  // it has a downstream vertex
	Subtasks []Subtask

	Operators []Operator // in chain order, head first
	Holders   []Holder
}

// Operator holds an operator's metrics, summed over the running subtasks of its vertex. Rates are per second.
type Operator struct {
	Name                   string
	In, InRate, OutRate    float64
	Late, LateRate         float64 // records dropped as late
	Skipped, SkippedRate   float64 // records dropped after an error
	DropCause              string
	Pending, PendingGrowth float64 // records that a source has yet to read
	// The number of splits of an unbounded source, and how many of them wait for an open transaction.
	Splits, BehindTransactions int
	Unreachable                int // splits whose server does not answer
	FailingListings            int // of its files or table since the last good one

	DeadLetters, DeadLetterRate float64 // failed records that were sent to the dead-letter output
	NeedsCheckpoints            bool    // a sink that cannot commit, as its unbounded job takes no checkpoints

	MakesWatermarks bool // it is a source with a strategy, or an EventTime
	UsesEventTime   bool // it has windows or timers that wait for watermarks

	ModelSilence      int64 // the most milliseconds for which a subtask has waited for any answer of a remote model
	FailingModelCalls int

	TableRows *float64 // that a SQL operator keeps for the readers of its sink; nil unless it counts them

	Subscription *Subscription // nil unless it reads a topic of a Job Pipeline
	Publication  *Publication  // nil unless it publishes one
}

// Subscription is the connection of a source to the publisher of its topic.
type Subscription struct {
	Topic          string
	Connected      bool
	Publisher      string // name of the job, "" if none is registered
	PublisherState string // "" while the publisher runs
}

// Publication is the buffer of a sink that publishes a topic.
type Publication struct {
	Topic      string
	Full       bool
	Bytes      float64 // in memory and on disk
	Subscriber string  // the subscriber with the most unacknowledged records; "" if none has any
	Connected  bool    // whether Subscriber is connected
	Awaited    int     // subscribers that must still connect before publishing begins
}

// Subtask holds the metrics of a subtask. Rates are per second.
type Subtask struct {
	Starting            string  // its execution state if it is not running yet, otherwise ""
	Busy, Held, Idle    float64 // shares of time: busy, backpressured, waiting for input
	Since               int64   // when the largest of these shares became the largest, or Starting began
	RecordsIn           float64
	RecordsOut          float64
	BuffersOut          float64
	BytesOut            float64
	GC                  float64 // share of its worker's CPU time that goes into garbage collection
	GCMillis            float64 // GC time in milliseconds per second
	LiveHeap, HeapLimit float64 // of its worker process, in bytes; 0 if unknown
	Silent              int64   // milliseconds since a source last read a record
	// The input and output watermarks, or NoWatermark if there is none yet.
	InWatermark, OutWatermark int64
	Split                     string // the split that has long held back its watermark; "" if none is known
	HasActiveSplits           bool   // it makes watermarks, and is known not to be idle

	Finished bool
	Started  int64 // when it began to run
	Measured int64 // when its metrics were read; 0 if there are none
	// When it last read a record, advanced its watermark and passed a record to a sink; 0: never.
	InputAt, WatermarkAt, OutputAt int64
	Writes                         bool    // it has a sink
	Written                        float64 // records per second that its sinks receive
}

// NoWatermark is the watermark of a subtask that has not seen one yet.
const NoWatermark int64 = -1 << 63

// maxWatermark is the watermark that marks the end of the input.
const maxWatermark int64 = 1<<63 - 1

// Checkpoint holds the statistics of one checkpoint. Durations are in milliseconds.
type Checkpoint struct {
	ID       int64
	Trigger  int64
	Duration int64  // the time so far, if it is in progress
	Interval int64  // the configured checkpoint interval
	Slowest  Writer // the subtask that has taken longest
	Failed   string // why the latest attempt failed, if no checkpoint was completed since
	WaitsFor string // subtasks that have not acknowledged it, if it is in progress

	Completing int64 // the time from the last acknowledgment until it was complete
}

// Writer is a subtask's part in a checkpoint.
type Writer struct {
	Vertex  int // index in Facts.Vertices; -1 if unknown
	Subtask int
	Writing int64 // milliseconds spent writing state
	Waiting int64 // milliseconds spent waiting for barriers
	Bytes   int64
}

// Sample is a stack from a profile, with the time that a subtask spent in it.
type Sample struct {
	Subtask int
	Waiting bool     // off the CPU
	Stack   []string // functions, the outermost first
	Micros  int64
}
