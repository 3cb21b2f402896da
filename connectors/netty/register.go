package netty

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strconv"

	"github.com/flink-go/flink-go/core"
)

// RegisterServerHandler talks to the store in which the jobs of pipelines find each other. What it keeps is a
// tree: namespace/topic is a Topic, namespace/topic/parallel-n the RegisterRecord of subtask n of the publisher.
//
// A publisher calls all methods, a subscriber Start, Query, IsExist, Watch and Shutdown only: it has a ReadOnly handler. Each subtask has a handler
// of its own. Methods block until the store has answered or ctx ends, and may be called from any goroutine. What was
// confirmed is durable. Run in package registertest holds any handler to all of this.
type RegisterServerHandler interface {
	// Start connects to the store.
	Start(ctx context.Context, c Configuration) error
	// CreateTopicNode says that a job publishes a topic, and what it has to say of it. A topic of another job is refused with a
	// *TopicTakenError, one by which a job would read what it writes itself, perhaps through others, with an error of kind Invalid.
	CreateTopicNode(ctx context.Context, t Topic) error
	// Register says where a subtask of the publisher is reached and returns the number of its generation, which is greater than
	// that of every earlier Register of the topic. The topic must be there and belong to r.Job; an older attempt than the one that
	// is registered is refused with a *TopicTakenError.
	Register(ctx context.Context, topic string, r RegisterRecord) (generation int64, err error)
	// Unregister says that a subtask has ended, if what is registered is still that of the same attempt. A mark stays in its place, for
	// subscribers that come later: r with an End, and without an address.
	Unregister(ctx context.Context, topic string, r RegisterRecord) error
	// DeleteTopicNode deletes a topic of a job if all of its subtasks have ended, with their marks and in one step; else it does nothing.
	DeleteTopicNode(ctx context.Context, topic string, job core.JobID) error
	// Withdraw says that a job is over, though this subtask has not ended: what is registered of that attempt or an earlier one goes, and the topic
	// if nobody is left who publishes it.
	Withdraw(ctx context.Context, topic string, r RegisterRecord) error
	// Query returns a topic with its subtasks; ok is false if there is none.
	Query(ctx context.Context, topic string) (p Publisher, ok bool, err error)
	// IsExist tells whether there is something at a path below the namespace, such as "orders" or "orders/parallel-0".
	IsExist(ctx context.Context, path string) (bool, error)
	// Watch calls changed with what Query returns, at once and after every change, until ctx ends. Changes may be taken together;
	// the last one is always told. A connection that is lost is made again.
	Watch(ctx context.Context, topic string, changed func(p Publisher, ok bool)) error
	// Shutdown disconnects. It deletes nothing.
	Shutdown() error
}

// Configuration is what the configuration of the cluster says about pipelines: keys that begin with nettyconnector.
type Configuration map[string]string

// Topic is what a publisher says about all of its subtasks.
type Topic struct {
	Name    string     `json:"name"` // unique in the namespace
	Job     core.JobID `json:"job"`
	JobName string     `json:"job-name"`
	// Parallelism of the sink.
	Parallelism int `json:"parallelism"`
	// Era is the checkpoint at which the sink last changed its parallelism, 0: it never did.
	Era int64 `json:"era,omitempty"`
	// Groups is the number of groups that records have: the greatest parallelism of a subscriber.
	Groups int `json:"groups"`
	// Key describes the type of the key by which records are grouped, "" if they have none.
	Key string `json:"key,omitempty"`
	// Delivery is the strongest that the publisher offers.
	Delivery string `json:"delivery"`
	// OnSlow is what the publisher does about subscribers that are slow: block, spill or drop.
	OnSlow string `json:"on-slow,omitempty"`
	// Schema is that of the records, as graph/codec describes it, JSON.
	Schema json.RawMessage `json:"schema,omitempty"`
	// Secret opens the publisher's connections, which are encrypted then; nil: they are not. Programs of the cluster may know it.
	Secret []byte `json:"secret,omitempty"`
	// Ended are subtasks that had ended in the checkpoint that the publisher goes on from: they do not come any more.
	Ended []int `json:"ended,omitempty"`
	// Reads are the topics that the job reads itself: a job must not, through others, read what it writes.
	Reads []string `json:"reads,omitempty"`
	// Since is when the job made the topic, in µs since 1970. CreateTopicNode fills it in.
	Since int64 `json:"since,omitempty"`
	// LeaseMillis is how long the topic stays the job's without a renewal, 0: until it is deleted. See LeaseRenewer.
	LeaseMillis int64 `json:"lease-millis,omitempty"`
	// Renewals counts the renewals of the lease.
	Renewals int64 `json:"renewals,omitempty"`
	// With are the other topics that the job publishes in this store. CreateTopicNode claims them in the same step as a
	// new topic, with a Parallelism of 0, so that a job gets all of its topics or none.
	With []string `json:"-"`
}

// RegisterRecord is one subtask of a publisher.
type RegisterRecord struct {
	Job         core.JobID `json:"job"`
	Subtask     int        `json:"subtask"`
	Parallelism int        `json:"parallelism"`
	Host        string     `json:"host"`
	Port        int        `json:"port"`
	// Attempt orders the attempts of the subtask: the higher one is the newer.
	Attempt int64 `json:"attempt"`
	// Generation is what Register returned; Query and Watch fill it in.
	Generation int64 `json:"generation,omitempty"`
	// End is set when the subtask has ended: nothing listens there any more.
	End *StreamEnd `json:"end,omitempty"`
}

// StreamEnd is where the stream of a subtask has ended, in terms of docs/design/pipelines.md.
type StreamEnd struct {
	// First is the generation with which it began: nothing holds of what earlier ones have sent.
	First      int64  `json:"first,omitempty"`
	Generation int64  `json:"generation"`
	Number     uint64 `json:"number"`
}

func (r *RegisterRecord) address() string { return net.JoinHostPort(r.Host, strconv.Itoa(r.Port)) }

// Publisher is a topic with the subtasks that are registered, or have ended, by number.
type Publisher struct {
	Topic
	Subtasks []RegisterRecord
}

// TopicTakenError says that a topic belongs to somebody else.
type TopicTakenError struct {
	Topic   string
	Job     core.JobID // who has it
	JobName string
	Subtask int // -1: it is about the whole topic
}

func (e *TopicTakenError) Error() string {
	if e.Subtask >= 0 {
		return fmt.Sprintf("subtask %d of topic %q is published by a newer attempt of job %q (%s)", e.Subtask, e.Topic, e.JobName, e.Job)
	}
	return fmt.Sprintf("topic %q is published by job %q (%s): a topic has one publisher, choose another name or cancel that job", e.Topic, e.JobName, e.Job)
}
