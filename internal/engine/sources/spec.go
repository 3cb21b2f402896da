package sources

import "github.com/flink-go/flink-go/internal/engine/function"

// Spec describes a source. Most fields are those of stream.Source, which documents them.
type Spec struct {
	Name                               string
	Bounded, Redistribute, Provisional bool
	Interleaved, FullListings          bool
	FreshRecords, ResolvesStart        bool

	Open        func(*function.RuntimeContext) (Reader, error)
	Enumerate   func(ctx *function.RuntimeContext, found func(...Split)) error // nil for a source without splits
	OpenSplit   func(*function.RuntimeContext, Split) (Reader, error)
	OpenSubtask func(*function.RuntimeContext) (Subtask, error) // may be nil
	Owner       func(s Split, parallelism int) int              // may be nil

	// Enough, if it is set, reports that a subtask's further records are not needed. Its readers then end.
	Enough func(subtask int) bool

	Strategy *Strategy // nil: the source assigns no event time
	Link     *Link
	// Watermarks is that of the stream.Source, whose type depends on the records.
	Watermarks any
}

// Split is a part of a source's input that one subtask reads.
type Split struct {
	ID   string // unique within the source, the same at every discovery
	Data []byte // for OpenSplit; the runtime does not look inside
	// Position is where to resume, or nil for the beginning.
	Position []byte
}

// Status says what a reader's Next found. A positive one is the time, in Unix nanoseconds, before which there is no
// record.
type Status int64

// The statuses, which package stream documents.
const (
	Record  Status = 0
	End     Status = -1
	Idle    Status = -2
	Mark    Status = -3
	Rest    Status = -4
	Waiting Status = -5
)

// Reader is an open reader. It also has the method Next of a recordReader.
type Reader interface{ Close() error }

// Subtask opens the splits of one subtask.
type Subtask struct {
	Object    interface{ Close() error } // has the optional methods
	OpenSplit func(Split) (Reader, error)
}

// BadRecord is the error of a Reader that could not decode a record but can continue after it. It is the only Reader
// error to which the source's error policy applies.
type BadRecord struct {
	Raw []byte // what was read, for the dead letter; may be nil
	Err error  // what is wrong with it, and where it is
	// Record points to what was read, in the type that stream.WithBadRecords has declared; may be nil.
	Record any
}

func (e *BadRecord) Error() string { return e.Err.Error() }

func (e *BadRecord) Unwrap() error { return e.Err }
