package epoch

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/flink-go/flink-go/internal/engine/services"
)

// Port connects the operators of a task with the JobMaster.
type Port struct {
	send func(payload []byte)

	mu        sync.Mutex
	listeners []func(*Message)
	reporters []func() Part
}

// NewPort returns the Port of a task. send must not block.
func NewPort(send func(payload []byte)) *Port { return &Port{send: send} }

// PortOf returns the Port among the services of a task, or nil if it has no JobMaster.
func PortOf(s *services.Set) *Port {
	p, _ := s.Epochs.(*Port)
	return p
}

// Send sends a message to the JobMaster. It may be lost if the leader changes.
func (p *Port) Send(m Message) { p.send(m.Encode()) }

// Listen has each message of the JobMaster passed to a function, which runs outside the task and must not block.
func (p *Port) Listen(listener func(*Message)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listeners = append(p.listeners, listener)
}

// Deliver takes a message of the JobMaster.
func (p *Port) Deliver(m *Message) {
	p.mu.Lock()
	listeners := p.listeners
	p.mu.Unlock()
	for _, listen := range listeners {
		listen(m)
	}
}

// Report has the task call a function after each snapshot of its operators.
func (p *Port) Report(reporter func() Part) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reporters = append(p.reporters, reporter)
}

// Part returns the task's Part for its snapshot, or nil if it has none.
func (p *Port) Part() []byte {
	p.mu.Lock()
	reporters := p.reporters
	p.mu.Unlock()
	if len(reporters) == 0 {
		return nil
	}
	var parts []Part
	for _, report := range reporters {
		parts = append(parts, report())
	}
	text, _ := json.Marshal(Combine(parts)) // It cannot fail for this type.
	return text
}

// Choose returns the answer of the JobMaster's Chooser. An empty proposal only asks.
func (p *Port) Choose(ctx context.Context, proposal string) (string, error) {
	answer := make(chan string, 1) // Only the first one counts.
	p.Listen(func(m *Message) {
		if m.Choice != nil {
			select {
			case answer <- *m.Choice:
			default:
			}
		}
	})
	p.Send(Message{Choice: &proposal})
	select {
	case choice := <-answer:
		return choice, nil
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}
