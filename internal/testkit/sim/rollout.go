package sim

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/internal/leader/rollout"
)

// rolloutTimeout is cluster.rollout-timeout.
const rolloutTimeout = 8*time.Second + 59

// revisions holds the cluster.revision with which processes start.
type revisions struct {
	jobManagers, taskManagers string
	agreed                    atomic.Value // the revision of most JobManagers
}

// Rollout replaces all processes by those of another revision, as Kubernetes does for the Helm chart.
type Rollout struct {
	Revision     string
	TaskManagers int           // start beside the old ones
	LeaderAfter  int           // so many of them start before a new JobManager leads
	Pause        time.Duration // after each start
}

// leadRollout runs the rollout of a leader's revision, until the returned function is called.
func (c *cluster) leadRollout(jm *jobManager) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	revision := c.revisions.jobManagers
	cfg := rollout.Config{
		Revision: revision, Patience: rolloutTimeout, Dispatcher: jm.disp, TaskManagers: jm.rm,
		Registry: reached{c.registry, c.network, jm.name, c.inOutage}, Epoch: jm.leader.GetEpoch(),
		Agreed:    func(context.Context) (bool, error) { return c.revisions.agreed.Load() == revision, nil },
		Upgrading: func() bool { return false }, Log: c.log.With("node", jm.name),
	}
	if revision != "" {
		c.wg.Go(func() { rollout.Run(ctx, cfg) })
	}
	return stop
}

// operate lets the driver do something to the cluster's processes, which belong to it, and waits for that.
func (c *Client) operate(what string, do func() error) error {
	done := make(chan error, 1)
	c.cluster.network.add(&item{
		what: what, deliver: func() { done <- do() }, abandon: func() { done <- context.Canceled },
	})
	return <-done
}

// RollOut starts the new processes, and returns when the TaskManagers among them are ready.
func (c *Client) RollOut(ctx context.Context, r Rollout) error {
	revisions := &c.cluster.revisions
	for i := range r.TaskManagers + 1 {
		err := c.operate("a process of revision "+r.Revision+" starts", func() error {
			revisions.taskManagers = r.Revision
			if i != r.LeaderAfter {
				return c.cluster.addTaskManager()
			}
			revisions.jobManagers = r.Revision
			return c.cluster.replace("dies")
		})
		if err != nil {
			return err
		}
		time.Sleep(r.Pause)
		if i == r.LeaderAfter {
			revisions.agreed.Store(r.Revision)
		}
	}
	for ctx.Err() == nil {
		if complete, err := rollout.Complete(ctx, c.cluster.registry, r.Revision); complete || err != nil {
			return err
		}
		time.Sleep(50*time.Millisecond + 1)
	}
	return context.Cause(ctx)
}

// StopOutdated stops the TaskManagers of earlier revisions, and starts new ones until there are as many as planned.
func (c *Client) StopOutdated() error {
	return c.operate("the outdated TaskManagers stop", c.cluster.stopOutdated)
}

func (c *cluster) stopOutdated() error {
	c.tms = slices.DeleteFunc(c.tms, func(tm *taskManager) bool {
		outdated := tm.revision != c.revisions.taskManagers
		if outdated {
			c.drain(tm)
		}
		return outdated
	})
	for len(c.tms) < c.plan.TaskManagers {
		if err := c.addTaskManager(); err != nil {
			return err
		}
	}
	return nil
}
