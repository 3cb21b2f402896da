package jobmaster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

func TestFailedRestoreKeepsTheCheckpoint(t *testing.T) {
	for name, test := range map[string]struct {
		kind  core.Kind
		heals bool
		want  string
	}{
		"the job fails":           {core.Invalid, false, "chk-1"},
		"canceled while retrying": {core.Unavailable, false, "chk-1"},
		"a later restore works":   {core.Unavailable, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, c *cluster) {
				a := c.addTM("a", 1)
				mute := func(on bool) {
					c.mu.Lock()
					defer c.mu.Unlock()
					a.mute = on
				}
				x, configure := c.withCheckpoints(nil)
				m := c.newJob(configure, "source*1")
				time.Sleep(11 * time.Second)
				mute(true)
				a.end(core.ExecutionFailed, &pb.ErrorInfo{Message: "boom"})
				time.Sleep(2 * time.Second)
				mute(false)
				cause := &pb.ErrorInfo{Message: "no such file", Kind: test.kind.String()}
				a.report(core.ExecutionFailed, cause, a.in(core.ExecutionDeploying)...)
				if test.heals {
					time.Sleep(5 * time.Second)
					c.want(m, "RUNNING 1xRUNNING")
				}
				_ = m.Cancel(t.Context())
				synctest.Wait()
				if got := x.jobFiles(); got != test.want {
					t.Errorf("%q is kept, want %q", got, test.want)
				}
			})
		})
	}
}

// The job has continued after the trial, so its end deletes its checkpoints as usual.
func TestTrialThatCannotStartRetainsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.addTM("a", 1)
		x, _, configure := c.withJournal(nil)
		var fails atomic.Bool
		x.failWhile(&fails, storage.OpOpen)
		m := c.newJob(configure, "source*1")
		time.Sleep(11 * time.Second)
		if err := m.Suspend(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, trial := range []bool{true, false} {
			fails.Store(trial)
			closed := m.Close()
			next, err := m.Successor(c.graph, trial)
			if err != nil || closed != nil {
				t.Fatal(err, closed)
			}
			m, c.masters = next, append(c.masters, next)
			c.set(func() { c.rm.declared = nil })
			if err := m.Start(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(25 * time.Second)
			c.want(m, map[bool]string{true: "FAILED 1xCANCELED", false: "RUNNING 1xRUNNING"}[trial])
		}
		c.cancelForGood(m)
		left := x.jobFiles()
		if left != "" {
			t.Errorf("files %q are left", left)
		}
	})
}
