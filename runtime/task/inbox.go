package task

import (
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/runtime/network"
)

// inbox holds the messages that the task has taken from its gate.
type inbox struct {
	gate     *network.Gate
	messages []operator.Message
	at       int               // index of the first unread message
	begun    *operator.Message // the message that is being read, or nil
}

func (in *inbox) empty() bool                { return in.at == len(in.messages) }
func (in *inbox) unread() []operator.Message { return in.messages[in.at:] }

func (in *inbox) next() *operator.Message {
	in.at++
	return &in.messages[in.at-1]
}

// take replaces the messages with those in the gate, and returns the gate's actions.
func (in *inbox) take() (actions []func()) {
	in.messages, actions = in.gate.Take(in.messages)
	in.at = 0
	return actions
}

// takeMore appends the gate's messages to the unread ones.
func (in *inbox) takeMore() { in.messages, in.at = in.gate.TakeMore(in.unread()), 0 }

// replay inserts messages at the front.
func (in *inbox) replay(messages []operator.Message) {
	if len(messages) > 0 {
		in.messages, in.at = append(messages, in.unread()...), 0
	}
}
