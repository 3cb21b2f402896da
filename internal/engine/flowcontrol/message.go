package flowcontrol

import (
	"encoding/binary"
	"time"
)

// Task is flow control as the operators of a task use it.
type Task interface {
	// PauseSources registers a function that reports a full buffer. The task calls it between batches and after actions.
	PauseSources(full func() bool)
	// RequestCheckpoint asks for a checkpoint with an ID above after. Any goroutine.
	RequestCheckpoint(after int64)
	// OnSettleRequest registers a function that is called when a requested checkpoint waits for upstream jobs.
	OnSettleRequest(fn func())
}

const (
	// Heartbeat is the interval at which a blocked task repeats Full.
	Heartbeat = time.Second
	// PauseLease is how long a Pause lasts unless it is renewed.
	PauseLease = 10 * time.Second
	// DrainLease is how long a Drain lasts. It ends before the pauses that it relies on.
	DrainLease = PauseLease / 2

	renewAfter = PauseLease / 4
)

// Kind is the type of a Message.
type Kind uint8

// Messages from a task to the JobMaster.
const (
	Full       Kind = iota + 1 // a buffer of the task is full
	Free                       // it no longer is
	Paused                     // confirms the Pause with the same Arg
	Checkpoint                 // requests a checkpoint with an ID above Arg
	IsCurrent                  // asks whether the attempt is the current one; a replaced one gets no answer
	Unchanged                  // the task is equal to the final checkpoint Arg, and will report its first change
	Changed                    // it no longer is
	Still                      // barrier Arg has found the task unchanged; it will report Unchanged or Changed
)

// Messages from the JobMaster to a task.
const (
	Pause   Kind = iota + 16 // poll no source and fire no timer
	Resume                   // ends a Pause
	Drain                    // all upstream tasks are paused: read the remaining input despite the full buffer
	Settle                   // a requested checkpoint is complete and waits for upstream jobs
	Current                  // answers the IsCurrent with the same Arg
)

// Message is the payload of an operator event that is addressed to a task as a whole.
type Message struct {
	Kind Kind
	Arg  int64
}

const messageSize = 1 + 1 + 8

// Encode returns the payload. It starts with a zero byte, which tells it from the protobuf events of sources.
func (m Message) Encode() []byte {
	return binary.LittleEndian.AppendUint64([]byte{0, byte(m.Kind)}, uint64(m.Arg))
}

// Decode reads a payload; ok is false if it is no Message.
func Decode(payload []byte) (m Message, ok bool) {
	if len(payload) != messageSize || payload[0] != 0 {
		return m, false
	}
	return Message{Kind(payload[1]), int64(binary.LittleEndian.Uint64(payload[2:]))}, true
}
