package explain

import (
	"fmt"
	"slices"
	"time"
)

// Silence is a process that has tasks of the job, and does not answer.
type Silence struct {
	TaskManager string
	Worker      bool // the TaskManager itself answers, but the job's worker process on it does not
	Since       int64
}

const silenceMetric = "milliseconds without an answer"

// silences explains the processes that have not answered for long, but are not yet given up.
func silences(f *Facts) (all []Finding) {
	const long, most = 15 * time.Second, 5
	for _, s := range f.Silences {
		if f.ago(s.Since) < long || len(all) == most {
			continue
		}
		sentence := "TaskManager %s does not answer, and has sent no heartbeat for %s. It is frozen, or its machine " +
			"is down or unreachable. Its tasks fail over when heartbeat.timeout has passed."
		if s.Worker {
			sentence = "The job's worker process on TaskManager %s has not answered for %s. It is frozen, or " +
				"gets too little CPU time. The TaskManager kills it if it stays frozen."
		}
		all = append(all, Finding{
			Cause: Unresponsive, Vertex: -1, Subtask: -1, Metric: silenceMetric,
			Value: float64(f.Now - s.Since), Since: s.Since,
			Sentence: fmt.Sprintf(sentence, s.TaskManager, f.ago(s.Since)),
		})
	}
	return all
}

// withoutGuesses drops what was concluded from rates, if a worker has just stopped answering. It is too early to call
// that worker frozen, but its rates are outdated.
func withoutGuesses(f *Facts, all []Finding) []Finding {
	const brief = 3 * time.Second
	i := slices.IndexFunc(f.Silences, func(s Silence) bool { return s.Worker && f.ago(s.Since) >= brief })
	if i < 0 {
		return all
	}
	all = slices.DeleteFunc(all, func(found Finding) bool {
		c := found.Cause
		return c == None || c == CheckpointStuck || c == CheckpointStorage || c.Health() == "slow"
	})
	if len(all) > 0 {
		return all
	}
	s := f.Silences[i]
	return []Finding{{
		Cause: Unknown, Vertex: -1, Subtask: -1, Metric: silenceMetric, Value: float64(f.Now - s.Since), Since: s.Since,
		Sentence: fmt.Sprintf("It is unknown whether the job makes progress: its worker process on TaskManager %s has "+
			"not answered for %s.", s.TaskManager, f.ago(s.Since)),
	}}
}
