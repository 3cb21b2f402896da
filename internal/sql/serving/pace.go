package serving

import "time"

const (
	// scanShare is the part of its time that a task without any to spare gives to all its scans together.
	scanShare = 0.04
	// paceWindow is the time over which a task's load is measured.
	paceWindow = 50 * time.Millisecond
	// Timers are too coarse for a shorter pause, so those add up. During a longer one, the client might give up.
	minPause, maxPause = time.Millisecond, 5 * time.Second
)

// pace spaces the slices of a subtask's scans, the further the busier its task is. It is a pure state machine.
type pace struct {
	load   float64   // the part of the last window, without its slices, in which the task had work
	resume time.Time // when the next slice may begin

	// The current window: its start, the task's idle time then, and the time of its slices.
	since        time.Time
	idle, sliced time.Duration
}

// after takes the start and end of a slice and the task's total idle time, and returns how long its scan must pause.
func (p *pace) after(began, now time.Time, idle time.Duration) time.Duration {
	took := now.Sub(began)
	p.sliced += took
	if elapsed := now.Sub(p.since); elapsed >= paceWindow {
		rest := elapsed - p.sliced // If slices have filled the window, it is too short to tell much.
		p.load = float64(max(rest-(idle-p.idle), 0)) / float64(max(rest, elapsed/10))
		p.since, p.idle, p.sliced = now, idle, 0
	}
	// Squaring the load leaves the scans of a task with little work their speed.
	earned := time.Duration(float64(took) * p.load * p.load * (1/scanShare - 1))
	pause := min(max(p.resume.Sub(began), 0)+earned, maxPause)
	if p.resume = now.Add(pause); pause < minPause {
		return 0
	}
	return pause
}
