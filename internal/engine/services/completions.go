package services

import "sync"

// Completions tells the operators of one task of a completed checkpoint at once. The usual notification waits in the
// task's mailbox, and so never reaches an operator that is blocked until its own transaction is committed.
//
// The zero value is ready, and safe to use from any goroutine.
type Completions struct {
	mu        sync.Mutex
	listeners []func(checkpoint int64)
}

// Notify calls each listener.
func (c *Completions) Notify(checkpoint int64) {
	c.mu.Lock()
	listeners := c.listeners
	c.mu.Unlock()
	for _, listener := range listeners {
		listener(checkpoint)
	}
}

// Listen adds a listener, which is called on any goroutine and must not block. In a test harness c is nil, so an
// operator must also act on the usual notification.
func (c *Completions) Listen(listener func(checkpoint int64)) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners = append(c.listeners, listener)
}
