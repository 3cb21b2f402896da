package staging

import (
	"testing"
	"time"

	"github.com/flink-go/flink-go/graph"
)

func TestResolve(t *testing.T) {
	batch := func(byDefault bool, interval time.Duration) *graph.JobGraph {
		job := &graph.JobGraph{}
		job.Config.BatchShuffleMode, job.Config.StagedByDefault = graph.AllExchangesBlocking, byDefault
		job.Config.Checkpointing.Interval = interval
		return job
	}
	for name, c := range map[string]struct {
		job    *graph.JobGraph
		how    Submission
		staged bool
	}{
		"a new job":                     {batch(true, 0), Submission{}, true},
		"the cluster takes checkpoints": {batch(true, 0), Submission{ClusterCheckpoints: true}, false},
		"the job turns them off":        {batch(true, -1), Submission{ClusterCheckpoints: true}, true},
		"the user asked for stages":     {batch(false, 0), Submission{ClusterCheckpoints: true}, true},
		"from a savepoint":              {batch(true, 0), Submission{Restores: true}, false},
		"after a staged job":            {batch(true, 0), Submission{Replaces: batch(true, 0)}, true},
		"after a job without stages":    {batch(true, 0), Submission{Replaces: &graph.JobGraph{}}, false},
	} {
		resolved := Resolve(c.job, c.how)
		worker := Follow(&graph.Compiled{Job: c.job}, resolved).Job
		if resolved.Config.Staged() != c.staged || worker.Config.Staged() != c.staged {
			t.Errorf("%s: staged is %v, and %v in the worker", name, resolved.Config.Staged(), worker.Config.Staged())
		}
	}
}
