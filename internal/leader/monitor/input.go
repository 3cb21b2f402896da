package monitor

import (
	"cmp"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/explain"
)

// cutOffAfter is how long a job may miss its input, as while its publisher moves, before it counts as cut off.
const cutOffAfter = 10 * time.Second

// Input says whether the sources of a job reach what they read.
type Input struct {
	// Known is false until the samples show either that they do, or that they have long failed to.
	Known bool
	// Lost names what they do not reach, or is "".
	Lost string
	// Since is the time of the first sample that has shown the loss, in Unix milliseconds.
	Since int64
}

// Input returns that of a job as of its latest sample.
func (m *Monitor) Input(job core.JobID) Input {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.jobs[job], &observed{}).input
}

// after returns what is known after another sample.
func (in Input) after(f *explain.Facts) Input {
	measured := len(f.Vertices) > 0
	for _, v := range f.Vertices {
		for _, t := range v.Subtasks {
			measured = measured && (t.Finished || t.Measured > 0)
		}
		for _, op := range v.Operators {
			lost := lostInput(&op)
			if lost != "" {
				since := cmp.Or(in.Since, f.Now)
				return Input{Known: f.Now-since >= cutOffAfter.Milliseconds(), Lost: lost, Since: since}
			}
		}
	}
	return Input{Known: measured}
}

func lostInput(op *explain.Operator) string {
	switch {
	case op.Subscription != nil && !op.Subscription.Connected:
		return "the publisher of topic " + op.Subscription.Topic
	case op.Unreachable > 0 || op.FailingListings > 1:
		return "the input of " + op.Name
	default:
		return ""
	}
}
