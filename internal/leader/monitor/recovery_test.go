package monitor

import (
	"testing"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/scheduler"
)

// The errors of one failing disk differ in their transaction and file names.
func TestFailuresWithDifferentMessagesAreASeries(t *testing.T) {
	job := &scheduler.ArchivedJob{
		Status: core.JobRestarting, Graph: &graph.JobGraph{}, Exceptions: make([]scheduler.ExceptionEntry, 2),
	}
	job.Exceptions[0].Message, job.Exceptions[0].At = "sync transaction B: input/output error", 22_000
	job.Exceptions[1].Message, job.Exceptions[1].At = "sync transaction A: input/output error", 10_000
	f := New(Config{Conf: &conf.Config{}, Now: time.Now, Dispatcher: restartingJob{}}).Facts(t.Context(), job)
	if f.PreviousFailureAt != 10_000 || f.FailedBefore != 0 {
		t.Errorf("the previous failure was at %d, and the same one at %d, want 10000 and 0",
			f.PreviousFailureAt, f.FailedBefore)
	}
}
