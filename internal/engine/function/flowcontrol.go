package function

import "context"

// PauseSources is Throttle for a sink whose buffer is freed by checkpoints, where Throttle would keep aligned barriers
// from reaching the sink. While full is true, the upstream sources and timers pause, and the sink still receives the
// records that are in flight. It is called when the sink opens, and whoever frees the buffer calls Run.
func (c *RuntimeContext) PauseSources(full func() bool) {
	if c.op.Services.Flow != nil {
		c.op.Services.Flow.PauseSources(full)
		return
	}
	c.Throttle(full)
}

// RequestCheckpoint asks for a checkpoint ahead of the interval. after is the last checkpoint that the operator took
// part in, or 0; a later one that is in progress satisfies the request. A request may be lost, and has no effect in a
// job without periodic checkpoints. Any goroutine.
func (c *RuntimeContext) RequestCheckpoint(after int64) {
	if c.op.Services.Flow != nil {
		c.op.Services.Flow.RequestCheckpoint(after)
	}
}

// OnSettleRequest registers a function of a Provisional source. It is called when a requested checkpoint waits for
// Settle, so that the source can pass the request on to the upstream job.
func (c *RuntimeContext) OnSettleRequest(fn func()) {
	if c.op.Services.Flow != nil {
		c.op.Services.Flow.OnSettleRequest(fn)
	}
}

// ConfirmAttempt reports whether the attempt was still the current one of its subtask at some time during the call. It
// returns false if the task has no JobMaster, or if ctx ends before that has answered.
func ConfirmAttempt(ctx context.Context, c *RuntimeContext) bool {
	return c.op.Services.ConfirmAttempt != nil && c.op.Services.ConfirmAttempt(ctx)
}
