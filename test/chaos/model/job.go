// Package model describes generated jobs, and computes sequentially what they must commit. It imports only the standard
// library, and its functions are pure.
//
// Each key belongs to one partition of the input, and every stage keeps the order of a key. So the output of a key is
// one known sequence, whatever the parallelism and the faults.
package model

// The input has at least as many partitions as a job has subtasks.
const (
	Partitions = 3
	Keys       = 4 * Partitions
)

// Record is what flows through jobs and topics. Seq is its offset in its partition, and its event time in milliseconds.
type Record struct{ K, Seq, Val int64 }

// Input returns the record at an offset of a partition.
func Input(partition, seq int64) Record {
	return Record{K: (seq*Partitions + partition) % Keys, Seq: seq, Val: Mix(seq, partition)}
}

// Mix combines two values, so that a fold with it depends on the order. Sums of its results do not overflow.
func Mix(a, b int64) int64 { return (a*48271 + b + 1) % (1<<31 - 1) }

// Outside is the state of the world around the jobs, which they read from a file.
type Outside struct {
	Head    int64 // offset up to which each partition has records
	Slow    bool  // the service that every job calls answers slowly
	Failing bool  // it refuses calls
}

// Job describes a graph: a source, a chain of stages, an operator that numbers the records of each key, and a sink.
type Job struct {
	Name    string
	Version int64  // appears in the output
	Outside string // path of the file with the Outside
	Output  string // folder

	First     int64  // offset at which it begins to read the input
	Subscribe string `json:",omitzero"` // topic that it reads instead
	Delivery  string `json:",omitzero"`
	Publish   bool   `json:",omitzero"` // also writes to the topic of its name

	Stages       []Stage
	Layout       Layout `json:",omitzero"`
	FlakyCommits bool   `json:",omitzero"`
	Broken       bool   `json:",omitzero"` // fails when it opens
}

// Stage is one operator.
type Stage struct {
	Kind        Kind
	UID         string
	Reinterpret bool `json:",omitzero"` // takes its input as partitioned, in place of a KeyBy
	NewChain    bool `json:",omitzero"`
}

// Kind is what a stage does.
type Kind string

// These kinds change the value of a record.
const (
	Fold   Kind = "fold"   // mixes in all earlier values, from value state
	Recent Kind = "recent" // mixes in the last RecentValues values, from list state
	Bucket Kind = "bucket" // mixes in the last value of the same of Buckets buckets, from map state
	Async  Kind = "async"  // mixes in the offset, in an ordered asynchronous call
)

// These kinds only delay a record.
const (
	Sleep           Kind = "sleep"
	Window          Kind = "window"
	EventTimer      Kind = "event-timer"
	ProcessingTimer Kind = "processing-timer"
)

// The sizes of the states of Recent and Bucket.
const (
	RecentValues = 3
	Buckets      = 5
)

// Layout is the Go type of the state with which a job numbers its records.
type Layout int

// The first two layouts can restore each other's state.
const (
	Original Layout = iota
	Reordered
	Renamed // has another name for a field, and no tag that says so
	Tagged  // has that name, and the tag
)
