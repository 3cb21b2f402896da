package simtest

import "time"

// Clock is the wall clock of a simulated machine. The zero value shows the time of the bubble. Timers and the monotonic
// reading of time.Now ignore it. It has an effect only with the seeded runtime, because Go's own has one clock.
type Clock struct{ offset int64 }

// Jump sets the clock forward, or back if d is negative. All goroutines that use it must be blocked.
func (c *Clock) Jump(d time.Duration) { c.offset += int64(d) }

// Use makes time.Now read the clock until restore is called. Goroutines that start meanwhile keep it.
func (c *Clock) Use() (restore func()) {
	before := swapWallOffset(&c.offset)
	return func() { swapWallOffset(before) }
}
