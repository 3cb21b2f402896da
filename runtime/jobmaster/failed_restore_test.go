package jobmaster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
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
