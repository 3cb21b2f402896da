package epoch

import (
	"encoding/json"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/internal/engine/flush"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Message goes between a task and its JobMaster. It is of one kind, or of none if a later release sends it.
type Message struct {
	// From a task.
	Status *Status `json:"status,omitempty"`
	Hold   *Hold   `json:"hold,omitempty"`

	// To a task.
	Goal      int64      `json:"goal,omitempty"` // the checkpoint of its publisher up to which a subscriber reads
	Completed *Completed `json:"completed,omitempty"`

	// Demand says that a reader or a table waits for a matching epoch. It goes from a sink to the JobMaster, from there
	// to the job's subscribers, and so on upstream.
	Demand bool `json:"demand,omitempty"`
	// ByReader accompanies the Demand of a reader. Unlike a table, that has no use for new marks with the same stamp.
	ByReader bool `json:"byReader,omitempty"`
	// Choice is proposed by the sources of snapshots. The JobMaster answers each as its Chooser says.
	Choice *string `json:"choice,omitempty"`
	// Flush is the request of a sink, or the answer to it.
	Flush *flush.Message `json:"flush,omitempty"`
}

// Status is where one subtask of a subscriber is.
type Status struct {
	Parallelism int `json:"parallelism"`
	// Marks are those at which it can stop, oldest first. They include its Goal.
	Marks    []Mark   `json:"marks,omitempty"`
	Goal     int64    `json:"goal,omitempty"`
	Reached  bool     `json:"reached,omitempty"`
	Pressure Pressure `json:"pressure,omitempty"`
}

// Pressure says how much a publisher needs a subscriber to read on.
type Pressure uint8

// The pressures.
const (
	Relaxed Pressure = iota
	Filling          // the subscriber should not wait for its period
	Full             // it must read on even if that tears its checkpoints
)

// Announcement is what a publisher subtask tells a subscriber that reads in epochs.
type Announcement struct {
	Offers   []Offer  `json:"offers,omitempty"` // the new ones
	Pressure Pressure `json:"pressure,omitempty"`

	// The answer to a question of any subscriber has only its number, and that of the last record in each stream.
	Answers uint64   `json:"answers,omitempty"`
	Ends    []uint64 `json:"ends,omitempty"`
}

// Hold says that the reader of a log waits for a barrier at the end of an epoch.
type Hold struct {
	After int64 `json:"after"` // its last barrier
	Tick  Tick  `json:"tick"`
	Stamp Stamp `json:"stamp"`
	// Lasts says that the reader goes on waiting after a barrier, until it is told the outcome of that checkpoint.
	Lasts bool `json:"lasts,omitempty"`
}

// Completed precedes the notification of a complete checkpoint.
type Completed struct {
	Mark   Mark `json:"mark"`
	Period Tick `json:"period"`
	// KeepsHold says that this checkpoint had begun before the task's Hold was known, and that another will serve that.
	KeepsHold bool `json:"keepsHold,omitempty"`
}

// Encode returns the payload of an operator event.
func (m *Message) Encode() []byte {
	text, _ := json.Marshal(m) // Neither can fail for these types.
	payload, _ := proto.Marshal(&pb.SourceEvent{Event: &pb.SourceEvent_Epoch{Epoch: text}})
	return payload
}

// Decode reads the payload of an operator event. It returns nil if that is no Message.
func Decode(payload []byte) *Message {
	event, m := new(pb.SourceEvent), new(Message)
	if proto.Unmarshal(payload, event) != nil || json.Unmarshal(event.GetEpoch(), m) != nil {
		return nil
	}
	return m
}

// PartOf returns what a task has reported with its snapshot.
func PartOf(snapshot *pb.TaskSnapshot) (p Part) {
	if text := snapshot.GetEpoch(); len(text) > 0 && json.Unmarshal(text, &p) != nil {
		return Part{Torn: true}
	}
	return p
}
