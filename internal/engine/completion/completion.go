// Package completion tells operators of a completed checkpoint at once. The usual notification waits in the task's
// mailbox, and so never reaches an operator that is blocked until its own transaction is committed.
//
// A task owns one Listeners for its whole life. They travel in the context, which a wrapper of the task cannot lose.
package completion

import (
	"context"
	"sync"
)

// Listeners are those of one task. The zero value is ready, and safe to use from any goroutine.
type Listeners struct {
	mu  sync.Mutex
	all []func(checkpoint int64)
}

// Notify calls each listener.
func (l *Listeners) Notify(checkpoint int64) {
	l.mu.Lock()
	all := l.all
	l.mu.Unlock()
	for _, listener := range all {
		listener(checkpoint)
	}
}

type key struct{}

// With returns the context for the operators of a task.
func With(ctx context.Context, l *Listeners) context.Context { return context.WithValue(ctx, key{}, l) }

// Listen adds a listener, which is called on any goroutine and must not block. A test harness has no mailbox and no
// Listeners, so an operator must also act on the usual notification.
func Listen(ctx context.Context, listener func(checkpoint int64)) {
	if l, ok := ctx.Value(key{}).(*Listeners); ok {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.all = append(l.all, listener)
	}
}
