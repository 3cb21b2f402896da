package subscription

import (
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// Conn is a connection that a publisher subtask has accepted. It does not change afterwards.
type Conn struct {
	topicwire.Welcome
	Job     core.JobID // the publisher
	Handler any        // the caller's own end of the connection
}

// stream identifies the stream that the connection's subtask writes now. Its other streams predate a rescale.
func (c *Conn) stream() topicwire.StreamID { return c.Streams[0].ID }

// Kind says what an Item is.
type Kind uint8

// The kinds of items.
const (
	Frame         Kind = iota // Head and Payload arrived on From
	Latency                   // Marker arrived
	Connected                 // From is new
	SubtasksEnded             // publisher subtasks have finished
	start                     // From begins to send the stream Head.Gate
	recheck                   // the watermark may have changed
)

// Item is something that the Receiver has queued for the Reader.
type Item struct {
	Kind    Kind
	Head    frame.Header
	Payload []byte
	From    *Conn
	Marker  *operator.LatencyMarker
	ended   map[topicwire.StreamID]bool
}

// IsChange reports whether the item must be passed to Reader.Apply before it is read.
func (i *Item) IsChange() bool { return i.Kind == Connected || i.Kind == SubtasksEnded }

// invalidatedBy reports whether the item's frame contains or refers to records that stream s has rolled back.
func (i *Item) invalidatedBy(s *topicwire.StreamWelcome) bool {
	if i.Kind != Frame || i.From.Streams[i.Head.Gate].ID != s.ID {
		return false
	}
	last := topicwire.Share{Generation: i.From.Generation, Number: i.Head.Seq + uint64(max(i.Head.Records, 1)) - 1}
	return topicwire.ValidUpTo(s.Generations, &last) < last.Number
}
