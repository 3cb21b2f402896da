package stream

import "time"

// SetTimer sets a timer of the key in event time: OnTimer is called when the watermark is at or after at, at the
// latest at the end of a bounded input. A key has at most one timer per time, however often it is set. Times are
// counted in milliseconds; a part of one counts as a whole.
//
// At the end of a bounded input the watermark is MaxWatermark, and a timer that is set then fires at once: a timer that
// sets itself again looks at Watermark first.
func (c *Context[K, U]) SetTimer(at time.Time) { c.process.SetTimer(at) }

// CancelTimer removes the key's timer at that event time, if there is one.
func (c *Context[K, U]) CancelTimer(at time.Time) { c.process.CancelTimer(at) }

// SetProcessingTimer sets a timer of the key in processing time: OnProcessingTimer is called when Now is at or after
// at. Those that are not due when a bounded input ends never fire, as in Flink.
func (c *Context[K, U]) SetProcessingTimer(at time.Time) { c.process.SetProcessingTimer(at) }

// CancelProcessingTimer removes the key's timer at that processing time, if there is one.
func (c *Context[K, U]) CancelProcessingTimer(at time.Time) { c.process.CancelProcessingTimer(at) }
