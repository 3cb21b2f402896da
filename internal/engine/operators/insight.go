package operators

import (
	"time"

	"github.com/flink-go/flink-go/graph/operator"
)

// Insight is what only a task knows about itself.
type Insight interface {
	// ExactlyOnce reports whether no checkpoint includes records that follow its barrier.
	ExactlyOnce() bool
	// IdleTime returns how long the task has waited for work in all.
	IdleTime() time.Duration
}

// InsightOf assumes the worst of a task that does not tell: it is neither exactly-once nor ever idle.
func InsightOf(task operator.Task) Insight {
	switch t := task.(type) {
	case *guarding:
		return InsightOf(t.Task)
	case Insight:
		return t
	default:
		return noInsight{}
	}
}

type noInsight struct{}

func (noInsight) ExactlyOnce() bool       { return false }
func (noInsight) IdleTime() time.Duration { return 0 }
