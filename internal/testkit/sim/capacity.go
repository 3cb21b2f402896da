package sim

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/dispatcher"
	"github.com/flink-go/flink-go/scheduler"
)

// replaceKilled starts a TaskManager, now or after Plan.Absence.
func (c *cluster) replaceKilled() error {
	if c.plan.Absence == 0 {
		return c.addTaskManager()
	}
	c.absent = append(c.absent, time.Now().Add(c.absence()))
	return nil
}

// absence is mostly short, since a simulated job is.
func (c *cluster) absence() time.Duration {
	return 1 + time.Duration(c.rng.Int64N(int64(c.plan.Absence)))>>c.rng.IntN(8)
}

// replaceAbsent starts the TaskManagers whose time has come, and all once the faults have ended.
func (c *cluster) replaceAbsent() error {
	waiting := c.absent
	c.absent = nil
	for _, at := range waiting {
		if c.faults && time.Now().Before(at) {
			c.absent = append(c.absent, at)
		} else if err := c.addTaskManager(); err != nil {
			return err
		}
	}
	return nil
}

// drainForAWhile drains a TaskManager and undoes that. A late copy of the first request may drain it for good, which
// jobs must bear as well.
func (c *cluster) drainForAWhile(tm *taskManager) {
	_, _ = fmt.Fprintf(c.trace, "drain %s\n", tm.name)
	c.drains++
	operator, length := c.client(fmt.Sprint("operator", c.drains)), c.absence()
	c.wg.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), length+clientTimeout)
		defer cancel()
		operator.drain(ctx, tm.name, false)
		<-time.After(length)
		operator.drain(ctx, tm.name, true)
	})
}

// drain begins or undoes a drain. It fails if the TaskManager or the simulation has ended, which changes nothing.
func (c *Client) drain(ctx context.Context, tm string, undo bool) {
	_, _ = ask(ctx, func(ctx context.Context) (*pb.DrainTaskManagerResponse, error) {
		rm := c.node.ResourceManager(c.view.resourceManagers()[0])
		return rm.DrainTaskManager(ctx, &pb.DrainTaskManagerRequest{ResourceId: tm, Undo: undo})
	})
}

// successor counts the moves of jobs.
func (c *cluster) successor(old dispatcher.JobMaster, job *graph.JobGraph, trial bool) (dispatcher.JobMaster, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if trial {
		c.report.Moved++
	} else {
		c.report.Recovered++
	}
	return dispatcher.Successor(old, job, trial)
}

// successors is how often a job has moved so far.
func (c *cluster) successors() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report.Moved + c.report.Recovered
}

func (c *cluster) adaptivity(job *graph.JobGraph) scheduler.Adaptivity {
	return cmp.Or(c.plan.AdaptivityOf[job.ID], c.plan.Adaptivity)
}
