package jobmaster

import (
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/scheduler"
)

type exits map[core.ResourceID]string

func (exits) StartProblem() (string, bool)          { return "", false }
func (e exits) ExitCause(id core.ResourceID) string { return e[id] }

// A neighbor may notice the loss of a TaskManager first. An earlier failure on it has another cause.
func TestLossShowsExitCause(t *testing.T) {
	entry := func(on core.ResourceID, kind core.Kind, message string) scheduler.ExceptionEntry {
		return scheduler.ExceptionEntry{Resource: on, FailureInfo: scheduler.FailureInfo{Kind: kind.String(), Message: message}}
	}
	latest := entry("a", core.Unavailable, "connection reset")
	latest.Concurrent = append(latest.Concurrent, entry("b", core.Unavailable, "lost"))
	failure := latest.FailureInfo
	job := &scheduler.ArchivedJob{Failure: &failure, Exceptions: []scheduler.ExceptionEntry{latest, entry("b", core.UserCode, "panic")}}
	(&JobMaster{cfg: config{Config: Config{Driver: exits{"b": "OOMKilled"}}}}).explainExits(job)
	if want := "TaskManager b exited (OOMKilled): connection reset"; job.Failure.Message != want {
		t.Errorf("failure %q, want %q", job.Failure.Message, want)
	}
	if got := job.Exceptions[1].Message; got != "panic" {
		t.Errorf("the earlier failure reads %q", got)
	}
}
