package jobmaster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
)

func TestTrialEndsWhenItsTasksHang(t *testing.T) {
	for hang, want := range map[bool]core.JobStatus{true: core.JobFailing, false: core.JobRunning} {
		inBubble(t, func(t *testing.T, c *cluster) {
			a := c.addTM("a", 2)
			_, j, configure := c.withJournal(nil)
			m := c.newJob(configure, "source*2", "sink*2")
			time.Sleep(time.Minute)
			if err := errors.Join(m.Suspend(t.Context()), m.Close()); err != nil {
				t.Fatal(err)
			}
			trial, err := m.Successor(c.graph, true)
			if err != nil {
				t.Fatal(err)
			}
			c.masters = append(c.masters, trial)
			c.set(func() { c.rm.declared, a.mute = nil, hang })
			if err := trial.Start(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(trial.cfg.RescaleTimeout - time.Second)
			if s := status(t, trial); s != core.JobRunning {
				t.Errorf("before the timeout the job is %s", s)
			}
			time.Sleep(2 * time.Second)
			synctest.Wait()
			job, err := trial.Snapshot(t.Context())
			if err != nil || job.Status != want || j.failing != nil {
				t.Fatalf("the job is %s (%v), want %s; the next leader is told %v", job.Status, err, want, j.failing)
			}
			const cause = "(execution.rescale.timeout): source (1/2) is DEPLOYING"
			if hang && !strings.Contains(job.Failure.Message, cause) {
				t.Errorf("failure %q", job.Failure.Message)
			}
		})
	}
}
