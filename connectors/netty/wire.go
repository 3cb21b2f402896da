package netty

import (
	"bufio"
	"encoding/json"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// Both sides start a connection with the preface of package frame. The client then sends a hello in an Open frame, and
// the server replies with a welcome in an Answer frame. After that, these frames are exchanged:
//
//	server  Data, Watermark,  Journal entries. Gate is the stream, Channel the share, and Seq the first record's number.
//	        Idle, End
//	        Line              All records for this client up to Seq have been sent. Arg is the final line.
//	                          It is also the heartbeat. Channel may be acknowledgeSoon.
//	        Latency           A latency marker (docs/design/latency.md).
//	        Barrier           The payload is an epoch.Announcement, for a client that reads in epochs or has asked.
//	        Credit            Begins or prolongs a rest (see pulse.go). Only for a client whose hello has Rests.
//	        Close             Confirms the client's goodbye.
//	client  Credit            Allows Arg more bytes. It is also the heartbeat. Seq may be one of the requests below.
//	        Acknowledge       The payload has the positions up to which records are no longer needed.
//	        Hold              The payload has the positions of a checkpoint that is complete but not yet final.
//	        Close             The goodbye: the client has finished reading.
const (
	helloTimeout      = 5 * time.Second // limit for connecting and for the client's hello
	heartbeatInterval = time.Second
	heartbeatTimeout  = 10 * time.Second // the peer is considered dead after this long without a frame
	writeTimeout      = heartbeatTimeout

	maxFrame = 256 << 20 // maximum payload size, which also limits a record
	window   = 4 << 20   // the most credit of a client in bytes, and the most that one Credit frame gives
)

// These values request a checkpoint from the other job. They use header fields that earlier releases ignore.
const (
	acknowledgeSoon = 1 // the publisher's buffer is filling
	checkpointSoon  = 1 // the subscriber cannot acknowledge until the records are final
	epochsSoon      = 2 // see epoch.Message.Demand
	endsSoon        = 3 // the subscriber asks where the streams end, and Epoch numbers the question
	hasSettled      = 4 // no request, but news; see settled.go
)

// These bits in the Epoch of an epochsSoon say who waits. Earlier releases set none, which counts as a table.
const (
	demandOfReader = 1 << iota
	demandOfTable
)

const greeting = "pipeline/1" // body of the preface

// hello is the client's handshake message.
type hello struct {
	Topic       string             `json:"topic"`
	Name        string             `json:"name"` // subscriber name
	Job         core.JobID         `json:"job"`
	JobName     string             `json:"jobName"`
	Subtask     int                `json:"subtask"`
	Parallelism int                `json:"parallelism"`
	Attempt     int64              `json:"attempt"`
	Operator    core.OperatorID    `json:"operator"` // ID of the source operator
	Delivery    Delivery           `json:"delivery"`
	Start       start              `json:"start"`
	OnMissing   Missing            `json:"onMissing,omitempty"`
	OnSlow      Slow               `json:"onSlow,omitempty"`   // policy that the subscriber accepts for itself
	Streams     []topicwire.Shares `json:"streams,omitempty"`  // positions received so far
	Restored    bool               `json:"restored,omitempty"` // the source was restored from a checkpoint or savepoint
	Over        bool               `json:"over,omitempty"`     // the source has finished and connects only to say goodbye
	Met         int64              `json:"met,omitempty"`      // the publisher's era when the source first subscribed
	Snapshot    bool               `json:"snapshot,omitempty"` // requests the current rows if the topic is a table
	Pins        bool               `json:"pins,omitempty"`     // while the source is connected, the records that it got are kept
	Epochs      bool               `json:"epochs,omitempty"`   // the source reads a materialized table in whole epochs
	Window      int64              `json:"window,omitempty"`   // the first credit; 0 means the most
	Rests       bool               `json:"rests,omitempty"`    // the connection may rest
	Reading     *contract.Reading  `json:"reading,omitempty"`  // nil if it is unknown
	Remote      bool               `json:"remote,omitempty"`   // see contract.Subscriber
	// Publisher and PublisherSubtask identify the intended server, because another one may have reused the port.
	Publisher        core.JobID `json:"publisher"`
	PublisherSubtask int        `json:"publisherSubtask"`
}

// protocol returns the rules that the sender of the hello follows.
func (h *hello) protocol() subscription.Config {
	return subscription.Config{Guarantee: guarantees[h.Delivery], FailOnMissing: h.OnMissing == FailOnMissing}
}

// start says where a subscriber without a position starts reading.
type start struct {
	Earliest   bool  `json:"earliest,omitempty"`
	Checkpoint int64 `json:"checkpoint,omitempty"` // a publisher checkpoint, or 0
}

// refusedError is a refusal as seen by the client.
type refusedError struct {
	why    topicwire.Refusal
	reason string
}

func (e *refusedError) Error() string { return "the publisher refused: " + e.reason }

// readFirst reads the preface and the first frame of the other side.
func readFirst(r *bufio.Reader, want frame.Kind, what string, into any) error {
	body, err := frame.ReadPreface(r)
	if err != nil {
		return err
	}
	if string(body) == tablewire.Greeting {
		return errReader
	}
	if string(body) != greeting {
		return fmt.Errorf("%w: it greets with %.40q, not %q", frame.ErrForeign, body, greeting)
	}
	var head [frame.HeaderSize]byte
	f, payload, err := frame.Read(r, &head, frame.MaxControl, func(h *frame.Header) []byte { return make([]byte, h.Length) })
	if err != nil {
		return fmt.Errorf("read %s: %w", what, err)
	}
	if f.Kind != want {
		return fmt.Errorf("the first frame is %s, not %s", f.Kind, want)
	}
	if err := json.Unmarshal(payload, into); err != nil {
		return fmt.Errorf("read %s: %w", what, err)
	}
	return nil
}

func appendJSON(dst []byte, k frame.Kind, v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return dst, fmt.Errorf("encode %s: %w", k, err)
	}
	if len(b) > frame.MaxControl {
		return dst, fmt.Errorf("encode %s: %w: %d bytes", k, frame.ErrTooLong, len(b))
	}
	return frame.Append(dst, frame.Header{Kind: k}, b), nil
}
