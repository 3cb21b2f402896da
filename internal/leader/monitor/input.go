package monitor

import (
	"cmp"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/explain"
)

// cutOffAfter is how long a job may miss its input, as while its publisher moves, before it counts as cut off.
const cutOffAfter = 10 * time.Second

// failsAgainWithin is how long a source may seem idle while it waits for the timeout that has failed it before.
const failsAgainWithin = time.Minute

// missedHeartbeat tells a silent TaskManager from one of which only the metrics are out of reach.
const missedHeartbeat = 15 * time.Second

// Input says whether the results of a job follow its input.
type Input struct {
	// Known is false until the samples show either that they do, or that they have long failed to.
	Known bool
	// Lost completes a sentence about a job whose results do not, or is "".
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
	measured, hasRead, lost := len(f.Vertices) > 0, false, ""
	for _, v := range f.Vertices {
		for _, t := range v.Subtasks {
			measured = measured && (t.Finished || t.Measured > 0)
			hasRead = hasRead || t.Finished || t.InputAt > 0
		}
		for _, op := range v.Operators {
			lost = cmp.Or(lost, lostInput(&op))
		}
	}
	silent := slices.IndexFunc(f.Silences, func(s explain.Silence) bool {
		return s.Worker || f.Now-s.Since >= missedHeartbeat.Milliseconds()
	})
	switch {
	case lost != "":
	case silent >= 0:
		lost = "waits for a process on TaskManager " + f.Silences[silent].TaskManager + " that does not answer"
	case len(f.Outages) > 0 || f.FailedInARow > 1: // Readers see only what a checkpoint has.
		lost = "cannot complete its checkpoints"
	case !hasRead && f.FailedBefore > 0 && f.Now-f.FailedAt < failsAgainWithin.Milliseconds():
		lost = "keeps failing"
	default:
		return Input{Known: measured}
	}
	since := cmp.Or(in.Since, f.Now)
	return Input{Known: f.Now-since >= cutOffAfter.Milliseconds(), Lost: lost, Since: since}
}

func lostInput(op *explain.Operator) string {
	switch {
	case op.Subscription != nil && !op.Subscription.Connected:
		return "is cut off from the publisher of topic " + op.Subscription.Topic
	case op.Unreachable > 0 || op.FailingListings > 1:
		return "is cut off from the input of " + op.Name
	default:
		return ""
	}
}
