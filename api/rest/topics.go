package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
)

// Topic is what a job publishes to others, or what others wait for.
type Topic struct {
	Name        string          `json:"name"`
	Job         core.JobID      `json:"job,omitzero"` // who publishes it, zero: nobody does
	JobName     string          `json:"job-name"`
	Parallelism int             `json:"parallelism"` // of the sink
	Registered  int             `json:"registered"`  // subtasks of it that subscribers find
	Delivery    string          `json:"delivery"`    // the strongest that subscribers can have
	Reads       []string        `json:"reads"`       // topics that the job itself reads
	OnSlow      string          `json:"on-slow"`     // what the publisher does about slow subscribers: block, spill or drop
	Dropped     int64           `json:"dropped"`     // subscribers that it has given up since it runs
	Epoch       int64           `json:"epoch"`       // the publisher's latest checkpoint
	FinalEpoch  int64           `json:"final-epoch"` // the latest of which nothing will be taken back
	Subscribers []Subscriber    `json:"subscribers"`
	Schema      json.RawMessage `json:"schema,omitempty"` // this and the subtasks: of a single topic only
	Subtasks    []TopicSubtask  `json:"subtasks,omitempty"`
	Type        string          `json:"type,omitempty"`   // the name of the records' type; "" if it is unknown
	Fields      []TopicField    `json:"fields,omitempty"` // of a single topic only
}

// TopicField is a field of a topic's records.
type TopicField struct {
	Path string `json:"path"` // such as Lines.Price
	Type string `json:"type"`
}

// SubscriberReading says what a subscriber gets of each record.
type SubscriberReading struct {
	Fields   []string `json:"fields"`             // the paths of those that it reads
	Problems []string `json:"problems,omitempty"` // with those that the topic lacks, or has with another type
}

// Subscriber is a job that reads a topic, or one that was away when the publisher last heard of it. Its numbers are from the publisher, at most
// metrics.fetcher.update-interval old.
type Subscriber struct {
	Name           string     `json:"name"` // "" until the publisher knows it
	Job            core.JobID `json:"job"`
	JobName        string     `json:"job-name"`       // "" if the cluster has forgotten the job
	Connected      int        `json:"connected"`      // subtasks that are connected to all of the publisher's
	Lag            int64      `json:"lag"`            // records that it has yet to get
	Unacknowledged int64      `json:"unacknowledged"` // records that are not in a final checkpoint of its job: the publisher keeps them for it
	Epoch          int64      `json:"epoch"`          // the publisher's latest checkpoint up to which it has acknowledged everything
	Credit         int64      `json:"credit"`         // bytes that the publisher may send to its slowest subtask
	// Reading is nil if it is unknown: the subscriber has not connected yet, or either job is of an earlier release.
	Reading *SubscriberReading `json:"reading,omitempty"`
}

// TopicSubtask is where a subtask of a sink is reached.
type TopicSubtask struct {
	Subtask    int    `json:"subtask"`
	Host       string `json:"host"`
	Port       int    `json:"port"`
	Attempt    int64  `json:"attempt"`
	Generation int64  `json:"generation"` // rises with each attempt
}

// Topics are all topics.
type Topics struct {
	Topics []Topic `json:"topics"`
}

// Topics lists what jobs publish.
func (c *Client) Topics(ctx context.Context) ([]Topic, error) {
	a, err := get[Topics](ctx, c, "list topics", "", "/topics", nil)
	return a.Topics, err
}

// TopicNames lists the topics that jobs publish. It costs the cluster much less than Topics.
func (c *Client) TopicNames(ctx context.Context) (names []string, _ error) {
	a, err := get[Topics](ctx, c, "list topics", "", "/topics", url.Values{"registered": {"true"}})
	for _, t := range a.Topics {
		if t.Job != (core.JobID{}) { // An earlier release also lists those that jobs wait for.
			names = append(names, t.Name)
		}
	}
	return names, err
}

// Topic returns one topic with its subtasks.
func (c *Client) Topic(ctx context.Context, name string) (Topic, error) {
	return get[Topic](ctx, c, "show topic", name, "/topics/"+url.PathEscape(name), nil)
}

// ForgetSubscriber has the publisher of a topic drop what it keeps for a subscriber whose job will not come back.
func (c *Client) ForgetSubscriber(ctx context.Context, topic, subscriber string) error {
	_, err := call[struct{}](ctx, c, request{op: "forget subscriber", id: subscriber, method: http.MethodDelete, path: "/topics/" + url.PathEscape(topic) + "/subscribers/" + url.PathEscape(subscriber)})
	return err
}

// TopicQuestion describes a job that is about to start or switch.
type TopicQuestion struct {
	Topics   []graph.TopicUse `json:"topics"`
	Restores bool             `json:"restores"` // it continues some state, which has the stopped subscribers
}

// TopicFindings say what such a job lacks of the topics that it reads, and takes from the subscribers of its own.
type TopicFindings struct {
	Breaks   []TopicBreak `json:"breaks,omitempty"`
	Warnings []string     `json:"warnings,omitempty"`
}

// TopicBreak is a reason for which a job is refused without allowNonRestoredState.
type TopicBreak struct {
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
}

// CheckTopics compares the sinks and sources of a job with the topics in the cluster's registry.
func (c *Client) CheckTopics(ctx context.Context, q TopicQuestion) (TopicFindings, error) {
	b, err := json.Marshal(q)
	if err != nil {
		return TopicFindings{}, err
	}
	return call[TopicFindings](ctx, c, request{
		op: "check topics", method: http.MethodPost, path: "/registry/topics/check", kind: "application/json",
		body: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil },
	})
}
