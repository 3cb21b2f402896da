package scheduler

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

// restarter is a restart strategy. failed is called once per failure, or group of failures with one cause, and returns
// the restart delay. Failures during that delay join the pending restart and are not counted.
//
// lost is called when TaskManagers, slots or workers are lost. If it returns true, the job restarts immediately, and a
// failure just before the loss is not counted: usually it was the same loss, noticed first by a connected task.
type restarter interface {
	failed(now time.Time) (delay time.Duration, again bool)
	lost(now time.Time) bool
	spent(now time.Time) bool // whether a failure now would end the job
}

// newRestarter creates a restart strategy, by default exponential-delay. Zero fields get Flink's defaults, except for
// Delay, where zero means an immediate restart. jitter returns a number in [0, 1).
func newRestarter(s graph.RestartStrategy, jitter func() float64) (restarter, error) {
	switch s.Type {
	case "none", "off", "disable":
		return noRestart{}, nil
	case "fixed-delay", "fixeddelay":
		return &fixedDelay{left: cmp.Or(s.Attempts, 1), delay: s.Delay}, nil
	case "failure-rate", "failurerate":
		return &failureRate{
			max:      cmp.Or(s.MaxFailures, 1),
			interval: cmp.Or(s.Interval, time.Minute),
			delay:    s.Delay,
		}, nil
	case "", "exponential-delay", "exponentialdelay":
		e := &exponentialDelay{
			initial:      cmp.Or(s.InitialBackoff, time.Second),
			max:          cmp.Or(s.MaxBackoff, time.Minute),
			multiplier:   cmp.Or(s.Multiplier, 1.5),
			reset:        cmp.Or(s.ResetThreshold, time.Hour),
			jitterFactor: s.Jitter,
			attempts:     s.Attempts,
			jitter:       jitter,
		}
		if s.Type == "" {
			e.jitterFactor = 0.1
		}
		if e.initial < 0 || e.max < e.initial || e.multiplier < 1 || e.jitterFactor < 0 || e.jitterFactor > 1 {
			return nil, fmt.Errorf("restart strategy exponential-delay: want 0 <= initial backoff <= max backoff, multiplier >= 1 and jitter in [0, 1], have %v, %v, %v and %v",
				e.initial, e.max, e.multiplier, e.jitterFactor)
		}
		return e, nil
	default:
		return nil, core.E("choose restart strategy", core.Invalid, clip.Name(s.Type),
			errors.New("unknown type, want none, fixed-delay, failure-rate or exponential-delay"))
	}
}

type noRestart struct{}

func (noRestart) failed(time.Time) (time.Duration, bool) { return 0, false }
func (noRestart) lost(time.Time) bool                    { return false }
func (noRestart) spent(time.Time) bool                   { return true }

type fixedDelay struct {
	left  int
	delay time.Duration
}

func (f *fixedDelay) failed(time.Time) (time.Duration, bool) {
	if f.left <= 0 {
		return 0, false
	}
	f.left--
	return f.delay, true
}

func (*fixedDelay) lost(time.Time) bool { return false }

func (f *fixedDelay) spent(time.Time) bool { return f.left <= 0 }

// failureRate restarts unless more than max failures fell into one interval.
type failureRate struct {
	max      int
	interval time.Duration
	delay    time.Duration
	recent   []time.Time // failures of the last interval, at most max+1
}

func (f *failureRate) failed(now time.Time) (time.Duration, bool) {
	f.recent = append(f.recent, now)
	if len(f.recent) > f.max+1 {
		f.recent = f.recent[1:]
	}
	again := len(f.recent) <= f.max || now.Sub(f.recent[0]) > f.interval
	return f.delay, again
}

func (*failureRate) lost(time.Time) bool { return false }

func (f *failureRate) spent(now time.Time) bool {
	return f.max <= 0 || len(f.recent) >= f.max && now.Sub(f.recent[len(f.recent)-f.max]) <= f.interval
}

// exponentialDelay waits longer after each failure, up to max, and starts over after a period of reset without
// failures. Unlike Flink's strategy, it does not wait after the loss of a machine: backoff helps with failures of user
// code or external systems, but here it would only delay recovery. A loss within lossPause of the previous one counts
// as an ordinary failure.
type exponentialDelay struct {
	initial, max time.Duration
	multiplier   float64
	reset        time.Duration
	jitterFactor float64 // fraction of the delay that is random
	attempts     int     // allowed failures since the last reset; 0 means unlimited
	jitter       func() float64

	current  time.Duration
	failures int
	resumed  time.Time // when the last restart was due

	failedAt time.Time // time of the last failure; before holds the backoff state that preceded it
	before   struct {
		current  time.Duration
		failures int
	}
	lostAt time.Time // time of the last loss that skipped the delay
}

// lossPause is the minimum time between two losses that both skip the restart delay.
const lossPause = 5 * time.Second

func (e *exponentialDelay) lost(now time.Time) bool {
	if !e.lostAt.IsZero() && now.Sub(e.lostAt) < lossPause {
		return false
	}
	e.lostAt = now
	if e.failures > 0 && now.Sub(e.failedAt) < lossPause {
		e.current, e.failures = e.before.current, e.before.failures
	}
	return true
}

func (e *exponentialDelay) spent(now time.Time) bool {
	return e.attempts > 0 && e.failures >= e.attempts && now.Sub(e.resumed) < e.reset
}

func (e *exponentialDelay) failed(now time.Time) (time.Duration, bool) {
	e.failedAt, e.before.current, e.before.failures = now, e.current, e.failures
	if e.failures > 0 && now.Sub(e.resumed) >= e.reset {
		e.failures = 0
	}
	e.failures++
	if e.attempts > 0 && e.failures > e.attempts {
		return 0, false
	}
	if e.failures == 1 {
		e.current = e.initial
	} else {
		e.current = time.Duration(math.Min(float64(e.max), float64(e.current)*e.multiplier))
	}
	// As in Flink, the jitter goes in both directions, and the delay stays between initial and max.
	delay := e.current + time.Duration((2*e.jitter()-1)*e.jitterFactor*float64(e.current))
	delay = min(max(delay, e.initial), e.max)
	e.resumed = now.Add(delay)
	return delay, true
}
