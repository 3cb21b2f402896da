package heapguard

import (
	"fmt"

	"github.com/flink-go/flink-go/internal/sys/memory"
)

// survey names the largest holder while the heap grows. On a busy machine, a worker can cross the few percent between
// the guard's threshold and its kill before the guard gets the processor.
type survey struct {
	announce  func(holder string)
	answered  chan struct{} // capacity 1; a task has brought its holdings up to date
	live      int64         // bytes at the latest survey
	announced string
}

func (g *Guard) surveyIfChanged(live int64) {
	s := &g.survey
	if max(live-s.live, s.live-live) < g.percent(surveyEvery) || g.resting.Load() {
		return
	}
	s.live = live
	for _, t := range g.tasks() {
		t.Estimate(func() {
			select {
			case s.answered <- struct{}{}:
			default:
			}
		})
	}
}

func (g *Guard) announceHolder() {
	s := &g.survey
	holder := g.largestHolder(g.tasks(), s.live, announcedFrom)
	if holder != s.announced {
		s.announced = holder
		s.announce(holder)
	}
}

// largestHolder describes the tracked holder that takes the most in all its subtasks together. It returns "" if that is
// less than minPercent of the limit.
func (g *Guard) largestHolder(tasks []Task, used, minPercent int64) string {
	sums := map[memory.Holding]int64{} // by holding without its bytes
	var largest memory.Holding
	var known int64
	for _, t := range tasks {
		for _, h := range t.Holdings() {
			bytes := h.Bytes
			known, h.Bytes = known+bytes, 0
			if sums[h] += bytes; h.Remedy != "" && sums[h] > sums[largest] {
				largest = h
			}
		}
	}
	if sums[largest] < g.percent(minPercent) {
		return ""
	}
	others := ""
	if unknown := used - known; unknown > used/2 {
		others = fmt.Sprintf(". About %s are not in any operator's state or buffers: check the program's own variables",
			memory.Format(unknown))
	}
	return fmt.Sprintf("operator %q holds about %s of the worker's %s in %s: %s%s", largest.Operator,
		memory.Format(min(sums[largest], g.limit)), memory.Format(g.limit), largest.What, largest.Remedy, others)
}
