package graph

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
)

// FormatVersion is the version of the JSON form of a JobGraph. It rises when an older reader would misread a newer
// graph.
const FormatVersion = 1

// JobGraph is the unit of submission. Its JSON form is the wire contract between clients and
// JobManagers.
type JobGraph struct {
	Version  int         `json:"version"`
	ID       core.JobID  `json:"id"`
	Name     string      `json:"name"`
	Hash     string      `json:"hash"` // covers vertices and config, not the ID; workers compare it
	Config   JobConfig   `json:"config"`
	Vertices []JobVertex `json:"vertices"` // upstream before downstream
	Program  Program     `json:"program"`
	Restore  Restore     `json:"restore,omitzero"` // not part of the hash
	// Fallbacks are older checkpoints, newest first, for a resuming embedded job whose upstream job has rolled back
	// records that Restore includes. An entry without a path allows a start without state. Not part of the hash.
	Fallbacks []Restore `json:"fallbacks,omitempty"`
	// ClientTimeout cancels an attached job if its client sends no heartbeat for this long. Not part of the hash.
	ClientTimeout time.Duration `json:"clientTimeout,omitempty"`
	// RefillOf is set by the JobManager in a helper job that rebuilds state for the given job. Not part of the hash.
	RefillOf core.JobID `json:"refillOf,omitzero"`
	// Dormant is set by the JobManager in a job that stands in for an ended one. It starts no task, and only holds the
	// checkpoint from which an upgrade continues. Not part of the hash.
	Dormant bool `json:"dormant,omitempty"`
	// Settles lists the sinks that end their transactions when the job fails or is canceled. Programs of releases that
	// cannot do so list none. Not part of the hash, so that a stored graph of such a release still matches.
	Settles []core.OperatorID `json:"settles,omitempty"`
	// Scaling has an entry for each vertex if the program's workers follow a parallelism that the JobManager gives to
	// single vertices. Not part of the hash, which covers the parallelism that the vertices run with.
	Scaling []VertexScaling `json:"scaling,omitempty"`
	// Schemes lists the storage URL schemes linked into the program, or is empty if unknown. Not part of the hash.
	Schemes []string `json:"schemes,omitempty"`
	// EncryptsS3 says that the program has an S3 client that follows the options for encryption. Not part of the hash.
	EncryptsS3 bool `json:"encryptsS3,omitempty"`
	// UndoesRenames says that the program finds a field of its state by a former name too, as a rollback needs. Not
	// part of the hash.
	UndoesRenames bool `json:"undoesRenames,omitempty"`
	// Lineage has the operators in the order of the program, or none in earlier releases. Not part of the hash.
	Lineage []Origin `json:"lineage,omitempty"`
	// Topics has the sinks and sources of job pipelines, or none in earlier releases. Not part of the hash.
	Topics []TopicUse `json:"topics,omitempty"`
	// Warnings are findings that do not stop the job, such as a stateful operator without a uid.
	Warnings []string `json:"warnings,omitempty"`
}

// Program is the binary, identified by its content hash, that a worker runs to rebuild the operators, with its
// arguments. A zero Blob means that the submitting process runs the job itself (embedded mode).
type Program struct {
	Blob core.BlobKey `json:"blob"`
	Name string       `json:"name"` // file name, for display
	Args []string     `json:"args,omitempty"`
	// Dir is the client's working directory. If it exists on a worker's machine, the worker starts there, so that
	// relative paths mean the same as in the client. Otherwise the worker starts in a directory of its own.
	Dir string `json:"dir,omitempty"`
	// Zone is the variable TZ of the client that has submitted the job. Unless it is "", workers get it in place of
	// their TaskManager's. An upgrade keeps it.
	Zone string `json:"zone,omitempty"`
	// Settings are the configuration keys that the client gave for this job (-p, -D): a worker needs the same ones
	// to build the same graph.
	Settings map[string]string `json:"settings,omitempty"`
	// Env are the environment variables that the client forwards, and Files its side files by name. Both may be
	// secret: they must not appear in logs, REST answers or archives.
	Env   map[string][]byte `json:"env,omitempty"`
	Files map[string][]byte `json:"files,omitempty"`
	// EnvNames has the names in Env, in a graph whose secrets are removed.
	EnvNames []string `json:"envNames,omitempty"`
	// Captures let a worker detect that it created operators in another order than the client.
	Captures []Capture `json:"captures,omitempty"`
}

// Capture is the fingerprint of a value that differs between the functions of operators with one call site.
type Capture struct {
	Position string `json:"position"`
	Set      string `json:"set"`   // digest of the values in any order
	Order    string `json:"order"` // digest of the values in the order of the operators
}

// JobConfig holds the job-wide settings from the program or the client.
type JobConfig struct {
	Parallelism    int               `json:"parallelism"`    // default for all operators
	MaxParallelism int               `json:"maxParallelism"` // 0: derived per vertex
	BufferTimeout  time.Duration     `json:"bufferTimeout"`  // longest wait of a record in a part-filled buffer; 0: flush whenever idle
	Restart        RestartStrategy   `json:"restart"`
	RuntimeMode    string            `json:"runtimeMode"`      // STREAMING or BATCH
	ObjectReuse    bool              `json:"objectReuse"`      // no deep copies between chained operators
	Failover       string            `json:"failover"`         // "region" or "full"
	Params         map[string]string `json:"params,omitempty"` // global job parameters, shown by REST
	Chaining       bool              `json:"chaining"`
	StateBackend   string            `json:"stateBackend,omitempty"` // hashmap or pebble; "" leaves the choice to the cluster
	Checkpointing  Checkpointing     `json:"checkpointing,omitzero"`
	// LatencyInterval is the time between a source's latency markers. Negative disables them; 0 uses the cluster's.
	LatencyInterval time.Duration `json:"latencyInterval,omitempty"`
	// BatchShuffleMode is set in a batch job that runs in stages; see Staged.
	BatchShuffleMode string `json:"batchShuffleMode,omitempty"`
	// StagedByDefault means that staging was not requested, so checkpointing turns it off; see JobGraph.Unstaged.
	StagedByDefault bool            `json:"stagedByDefault,omitempty"`
	AutoParallelism AutoParallelism `json:"autoParallelism,omitzero"`
}

// Checkpointing configures a job's checkpoints. Zero fields take their values from the cluster's
// execution.checkpointing.* options.
type Checkpointing struct {
	Interval          time.Duration `json:"interval,omitempty"` // negative disables periodic checkpoints
	Mode              string        `json:"mode,omitempty"`     // EXACTLY_ONCE or AT_LEAST_ONCE
	Timeout           time.Duration `json:"timeout,omitempty"`
	MinPause          time.Duration `json:"minPause,omitempty"` // from completion to the next trigger; negative: none
	MaxConcurrent     int           `json:"maxConcurrent,omitempty"`
	TolerableFailures *int          `json:"tolerableFailures,omitempty"` // consecutive; nil: the cluster's setting
	Retention         string        `json:"retention,omitempty"`         // DELETE_ON_CANCELLATION, RETAIN_ON_CANCELLATION or NO_EXTERNALIZED_CHECKPOINTS
	Retained          int           `json:"retained,omitempty"`          // number of completed checkpoints to keep
	// MaxUnsettled is how many completed checkpoints may wait for upstream jobs before no new ones are triggered.
	MaxUnsettled   int           `json:"maxUnsettled,omitempty"`
	Unaligned      *bool         `json:"unaligned,omitempty"`
	AlignedTimeout time.Duration `json:"alignedTimeout,omitempty"` // time until it is unaligned; negative: at once
	Incremental    *bool         `json:"incremental,omitempty"`
	Directory      string        `json:"directory,omitempty"` // URL or path
	SavepointDir   string        `json:"savepointDir,omitempty"`
	// IdleInterval replaces a shorter Interval while the job does not change. Negative means that it never does.
	IdleInterval time.Duration `json:"idleInterval,omitempty"`
}

// Restore is the checkpoint or savepoint from which a job starts.
type Restore struct {
	Path             string `json:"path,omitempty"` // URL or path of its folder, or of its _metadata
	AllowNonRestored bool   `json:"allowNonRestored,omitempty"`
	Claim            bool   `json:"claim,omitempty"` // the job takes ownership and deletes it when no longer needed
}

// RestartStrategy says whether and when a failed job runs again; unused fields are zero. The zero value leaves the
// choice to the cluster's configuration.
type RestartStrategy struct {
	Type string `json:"type,omitempty"` // "none", "fixed-delay", "failure-rate", "exponential-delay"

	Attempts int           `json:"attempts,omitempty"` // fixed-delay: restarts before the job fails; exponential-delay: 0 is no limit
	Delay    time.Duration `json:"delay,omitempty"`    // fixed-delay, failure-rate: wait before a restart

	MaxFailures int           `json:"maxFailures,omitempty"` // failure-rate: failures allowed per interval
	Interval    time.Duration `json:"interval,omitempty"`

	InitialBackoff time.Duration `json:"initialBackoff,omitempty"` // exponential-delay
	MaxBackoff     time.Duration `json:"maxBackoff,omitempty"`
	Multiplier     float64       `json:"multiplier,omitempty"`
	ResetThreshold time.Duration `json:"resetThreshold,omitempty"` // failure-free time that resets the backoff
	Jitter         float64       `json:"jitter,omitempty"`         // share of the backoff that is random, 0 to 1
}

// JobVertex is a chain of operators that one task runs; its parallelism is the number of its subtasks.
type JobVertex struct {
	ID               core.VertexID `json:"id"`
	Name             string        `json:"name"`        // "Source: lines -> words"
	Description      string        `json:"description"` // the chain as a tree, "A<br/>+- B<br/>", for plans
	Parallelism      int           `json:"parallelism"`
	MaxParallelism   int           `json:"maxParallelism"`
	SlotSharingGroup string        `json:"slotSharingGroup"`
	Operators        []Operator    `json:"operators"` // the head first, upstream before downstream
	Inputs           []JobEdge     `json:"inputs,omitempty"`
	Source           bool          `json:"source,omitempty"`
	// Adaptive means that the input size decides how many subtasks run. That number divides Parallelism.
	Adaptive bool `json:"adaptive,omitempty"`
}

// Operator is one transformation of the program, inside a chain.
type Operator struct {
	ID          core.OperatorID `json:"id"`
	UID         string          `json:"uid,omitempty"`
	Name        string          `json:"name"`
	Stateful    bool            `json:"stateful,omitempty"`
	States      []State         `json:"states,omitzero"`       // nil if they are not declared in advance
	Coordinated bool            `json:"coordinated,omitempty"` // source with split assignment or watermark alignment
	Provisional bool            `json:"provisional,omitempty"` // source whose input an upstream job may roll back
	Topic       string          `json:"topic,omitempty"`       // job pipeline topic that the source reads
	Input       string          `json:"input,omitempty"`       // name under which clients push records to the source
	View        string          `json:"view,omitempty"`        // name under which clients read the state of the sink
	// CleansUp marks a sink of a staged job that removes the leftovers of earlier attempts when it opens.
	CleansUp bool `json:"cleansUp,omitempty"`
}

// State is a state section that an operator declares. A checkpoint must be compatible with it; see snapshot.Section.
type State struct {
	Kind string          `json:"kind"`
	Name string          `json:"name"`
	Meta json.RawMessage `json:"meta,omitempty"`
}

// JobEdge carries records of one operator of an upstream vertex to the head operator of this one.
type JobEdge struct {
	Source   core.VertexID `json:"source"`
	Output   int           `json:"output"` // which output edge of the source vertex; numbered over all its consumers
	Input    int           `json:"input"`  // 0, or 1 for the second of a Connect; see Chain.Port
	Strategy ShipStrategy  `json:"strategy"`
	Type     string        `json:"type"`          // record type name, for display and errors
	Schema   uint64        `json:"schema,string"` // fingerprint of the record type's layout
	// Early means that the consumer is fastest if it receives all of this edge's records before any others.
	Early bool `json:"early,omitempty"`
	// Blocking means that the consumer starts after its producers have finished, and reads their stored output.
	Blocking bool `json:"blocking,omitempty"`
	// Untimed means that a channel of this edge does not hold back the consumer's watermark unless it has sent one.
	Untimed bool `json:"untimed,omitempty"`
}

// ShipStrategy is how an edge assigns records to downstream subtasks. The values are the names in Flink's plans.
type ShipStrategy string

// The ship strategies.
const (
	Forward   ShipStrategy = "FORWARD"   // subtask i to subtask i
	Hash      ShipStrategy = "HASH"      // by key group of the key
	Rebalance ShipStrategy = "REBALANCE" // round robin over all
	Rescale   ShipStrategy = "RESCALE"   // round robin over a local subset
	Shuffle   ShipStrategy = "SHUFFLE"   // at random
	Broadcast ShipStrategy = "BROADCAST" // to every subtask
	Global    ShipStrategy = "GLOBAL"    // all to subtask 0
	Custom    ShipStrategy = "CUSTOM"    // the program's own partitioner
)

// Vertex returns the vertex with this id, nil if there is none.
func (g *JobGraph) Vertex(id core.VertexID) *JobVertex {
	for i := range g.Vertices {
		if g.Vertices[i].ID == id {
			return &g.Vertices[i]
		}
	}
	return nil
}

// Reads returns the sorted topics that the job reads from other jobs.
func (g *JobGraph) Reads() []string {
	var topics []string
	for _, v := range g.Vertices {
		for _, o := range v.Operators {
			if o.Topic != "" {
				topics = append(topics, o.Topic)
			}
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// Targets returns the half-open range [from, to) of downstream subtasks that upstream subtask `subtask` sends to.
// Every strategy but Forward and Rescale reaches all of them. SourcesOf is its inverse.
func (s ShipStrategy) Targets(subtask, upstream, downstream int) (from, to int) {
	switch s {
	case Forward:
		return subtask, subtask + 1
	case Rescale:
		// Flink's pointwise pattern: each side is cut into as many groups as the smaller side has subtasks.
		if upstream <= downstream {
			return (subtask*downstream + upstream - 1) / upstream, ((subtask+1)*downstream + upstream - 1) / upstream
		}
		t := subtask * downstream / upstream
		return t, t + 1
	default:
		return 0, downstream
	}
}

// SourcesOf returns the half-open range [from, to) of upstream subtasks that send to downstream subtask `subtask`.
func (s ShipStrategy) SourcesOf(subtask, upstream, downstream int) (from, to int) {
	switch s {
	case Forward:
		return subtask, subtask + 1
	case Rescale:
		if upstream <= downstream {
			u := subtask * upstream / downstream
			return u, u + 1
		}
		return (subtask*upstream + downstream - 1) / downstream, ((subtask+1)*upstream + downstream - 1) / downstream
	default:
		return 0, upstream
	}
}
