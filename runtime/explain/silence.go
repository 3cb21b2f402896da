package explain

import (
	"fmt"
	"time"
)

// Silence is a process that has tasks of the job, and does not answer.
type Silence struct {
	TaskManager string
	Worker      bool // the TaskManager itself answers, but the job's worker process on it does not
	Since       int64
}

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
			Cause: Unresponsive, Vertex: -1, Subtask: -1, Metric: "milliseconds without an answer",
			Value: float64(f.Now - s.Since), Since: s.Since,
			Sentence: fmt.Sprintf(sentence, s.TaskManager, f.ago(s.Since)),
		})
	}
	return all
}
