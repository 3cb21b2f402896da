package stream

import "time"

// SetTimer registers an event-time timer for the current key. OnTimer is called when the watermark reaches at, or at
// the end of bounded input. Times are rounded up to milliseconds, and a key has at most one timer per time.
//
// At the end of bounded input the watermark is MaxWatermark and new timers fire at once, so a timer that sets its
// successor must check Watermark first.
func (c *Context[K, U]) SetTimer(at time.Time) { c.process.SetTimer(at) }

// CancelTimer removes the key's timer at that event time, if there is one.
func (c *Context[K, U]) CancelTimer(at time.Time) { c.process.CancelTimer(at) }

// SetProcessingTimer registers a processing-time timer for the current key. OnProcessingTimer is called when Now
// reaches at. As in Flink, timers that are pending at the end of bounded input never fire.
func (c *Context[K, U]) SetProcessingTimer(at time.Time) { c.process.SetProcessingTimer(at) }

// CancelProcessingTimer removes the key's timer at that processing time, if there is one.
func (c *Context[K, U]) CancelProcessingTimer(at time.Time) { c.process.CancelProcessingTimer(at) }
