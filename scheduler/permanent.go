package scheduler

import (
	"math"
	"time"

	"github.com/flink-go/flink-go/core"
)

// restartable is the one place that decides whether a failure is left to the restart strategy. A failure is transient
// unless its kind says otherwise.
func (x *ExecutionGraph) restartable(f failed) bool {
	switch core.ParseKind(f.info.Kind) {
	case core.Invalid: // a retry would fail in the same way
		return f.rpcFailure
	case core.PermissionDenied: // credentials that have never worked are a wrong configuration
		return f.rpcFailure || x.checkpointed && !x.failFast
	case core.UserCode, core.TooLarge:
		return !x.failFast
	case core.NoResource: // a region that has never had slots fails instead of waiting forever
		return f.task == nil || f.task.region.ran || x.stages != nil && x.finished > 0 && len(f.task.region.slots) == 1
	default:
		return true
	}
}

// LastTry reports whether the restart strategy would let the next failure end the job.
func (x *ExecutionGraph) LastTry() bool { return x.restart.spent(x.now) }

// Patience returns how long the restart strategy would keep restarting if every attempt failed immediately.
func (x *ExecutionGraph) Patience() time.Duration {
	const endless = 10_000 // restarts
	// New has checked the strategy.
	strategy, _ := newRestarter(x.strategy, func() float64 { return 0.5 })
	var waited time.Duration
	for range endless {
		delay, again := strategy.failed(x.now.Add(waited))
		if !again {
			return waited
		}
		if waited += delay; waited < 0 {
			break
		}
	}
	return math.MaxInt64
}
