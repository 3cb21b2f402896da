package graph

import (
	"encoding/json"

	"github.com/flink-go/flink-go/core"
)

// TopicUse describes a sink or a source of a job pipeline, so that the two can be compared before a job starts.
type TopicUse struct {
	Topic    string          `json:"topic"`
	Operator core.OperatorID `json:"operator"`
	// Type describes the records of a sink, and is nil for a source.
	Type json.RawMessage `json:"type,omitempty"`
	// Reading describes the fields that a source reads, and is nil if they are unknown.
	Reading json.RawMessage `json:"reading,omitempty"`
	// Subscriber is the name that the program has chosen for a source, or "".
	Subscriber string `json:"subscriber,omitempty"`
	// CustomRegistry says that only the program can reach the registry that has the topic.
	CustomRegistry bool `json:"customRegistry,omitempty"`
}

func (t *translation) topics() (all []TopicUse) {
	for i, n := range t.sg.Nodes {
		if n.TopicUse != nil {
			use := *n.TopicUse
			use.Operator = t.ids[i]
			all = append(all, use)
		}
	}
	return all
}
