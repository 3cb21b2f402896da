package netty

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/contract"
)

// This file has a source's side of the topic's contract.

// describedDecoder is a BatchDecoder that knows which fields it reads.
type describedDecoder interface{ Reading() *contract.Reading }

// sourceUse describes a source for the graph of its job.
func (o *options) sourceUse(topic string) *graph.TopicUse {
	use := &graph.TopicUse{Topic: topic, Subscriber: o.name, CustomRegistry: o.handler != nil}
	if o.reading != nil {
		use.Reading, _ = json.Marshal(o.reading) // It has only strings, numbers and flags.
	}
	return use
}

// checkFields warns of the fields that a stream lacks, or fails if the source requires them. earlier says that the
// publisher has changed its type since.
func (in *inbox) checkFields(published *contract.Type, earlier bool) error {
	h := &in.hello
	if h.Reading == nil {
		return nil
	}
	records, value := fmt.Sprintf("topic %q", h.Topic), "zero values"
	if earlier {
		records = "the records of " + records + " from before its type changed"
	}
	if h.Reading.Record == nil {
		value = "NULL"
	}
	_, missing := contract.Compare(published, h.Reading)
	if len(missing) > 0 && h.Reading.Strict {
		return permanent("%s: %s: correct the source's type, change the publisher first, or leave out "+
			"netty.RequireFields", records, missing)
	}
	for _, m := range missing {
		text := fmt.Sprintf("%s: %s, so this job reads %s", records, m, value)
		if h.Subtask == 0 && !slices.Contains(in.warned, text) {
			in.warned = append(in.warned, text)
			notice(in.log, text)
		}
	}
	return nil
}
