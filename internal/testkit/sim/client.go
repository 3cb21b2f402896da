package sim

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// Client is what the user of a simulated cluster does. Each call is made again until there is an answer: those that lose
// their answer must do no harm when they are repeated.
type Client struct {
	cluster *cluster
	node    *Node
	view    *view
}

func (c *cluster) client(name string) *Client {
	return &Client{c, c.network.node(name), c.view(name)}
}

// gateway is the Dispatcher that leads, as far as this user knows.
func (c *Client) gateway() rpc.DispatcherGateway {
	at, _ := c.view.leader()
	return c.node.Dispatcher(at)
}

// ask makes a call until it is answered; what says that nobody was reached is no answer.
func ask[T any](ctx context.Context, call func(ctx context.Context) (T, error)) (T, error) {
	for {
		once, cancel := context.WithTimeout(ctx, clientTimeout)
		out, err := call(once)
		cancel()
		switch {
		case ctx.Err() != nil:
			return out, context.Cause(ctx)
		case err == nil:
			return out, nil
		case core.KindOf(err) != core.Unavailable && core.KindOf(err) != core.Canceled && core.KindOf(err) != core.Fenced && !errors.Is(err, context.DeadlineExceeded):
			return out, err
		}
		time.Sleep(time.Millisecond + 1)
	}
}

// Submit hands a job in.
func (c *Client) Submit(ctx context.Context, job *graph.Compiled) error {
	c.cluster.programs.Store(keyOf(job.Job), job)
	b, err := json.Marshal(job.Job)
	if err != nil {
		return err
	}
	_, err = ask(ctx, func(ctx context.Context) (*pb.SubmitJobResponse, error) {
		return c.gateway().SubmitJob(ctx, &pb.SubmitJobRequest{JobGraph: b})
	})
	return err
}

// Result waits for the end of a job.
func (c *Client) Result(ctx context.Context, job core.JobID) (*pb.RequestJobResultResponse, error) {
	for {
		r, err := ask(ctx, func(ctx context.Context) (*pb.RequestJobResultResponse, error) {
			return c.gateway().RequestJobResult(ctx, &pb.RequestJobResultRequest{JobId: job.Bytes(), WaitMillis: 1000})
		})
		if err != nil || r.GetDone() {
			return r, err
		}
	}
}

// Cancel asks for the end of a job.
func (c *Client) Cancel(ctx context.Context, job core.JobID) error {
	_, err := ask(ctx, func(ctx context.Context) (*pb.CancelJobResponse, error) {
		return c.gateway().CancelJob(ctx, &pb.CancelJobRequest{JobId: job.Bytes()})
	})
	return err
}

// Checkpoint asks for a checkpoint or savepoint and waits until it is there or has failed. One of which the JobManager that leads
// knows nothing was lost with another, unless that was long ago: it is asked for again.
func (c *Client) Checkpoint(ctx context.Context, in *pb.TriggerCheckpointRequest) (*pb.RequestCheckpointOperationResponse, error) {
	for {
		_, err := ask(ctx, func(ctx context.Context) (*pb.TriggerCheckpointResponse, error) {
			return c.gateway().TriggerCheckpoint(ctx, in)
		})
		if err != nil {
			return nil, err
		}
		if r, err := c.operation(ctx, in); core.KindOf(err) != core.NotFound {
			return r, err
		}
	}
}

// Rescale asks for another graph of a job and waits until that runs, or the job goes on as it was.
func (c *Client) Rescale(ctx context.Context, job *graph.Compiled, trigger string) (*pb.RequestCheckpointOperationResponse, error) {
	c.cluster.programs.Store(keyOf(job.Job), job)
	b, err := json.Marshal(job.Job)
	if err != nil {
		return nil, err
	}
	id := job.Job.ID.Bytes()
	for {
		_, err := ask(ctx, func(ctx context.Context) (*pb.RescaleJobResponse, error) {
			return c.gateway().RescaleJob(ctx, &pb.RescaleJobRequest{JobId: id, TriggerId: trigger, JobGraph: b})
		})
		if err != nil {
			return nil, err
		}
		r, err := c.operation(ctx, &pb.TriggerCheckpointRequest{JobId: id, TriggerId: trigger})
		if core.KindOf(err) == core.NotFound {
			continue
		}
		if err == nil && r.GetFailure() == nil {
			c.cluster.mu.Lock()
			defer c.cluster.mu.Unlock()
			c.cluster.report.Rescaled++
		}
		return r, err
	}
}

// Upgrade switches a job to another program or, if that is nil, to its previous one, and waits for the outcome.
func (c *Client) Upgrade(ctx context.Context, id core.JobID, to *graph.Compiled, trigger string) (*pb.RequestCheckpointOperationResponse, error) {
	in := &pb.UpgradeJobRequest{JobId: id.Bytes(), TriggerId: trigger}
	if to != nil {
		c.cluster.programs.Store(keyOf(to.Job), to)
		var err error
		if in.JobGraph, err = json.Marshal(to.Job); err != nil {
			return nil, err
		}
	}
	for {
		_, err := ask(ctx, func(ctx context.Context) (*pb.UpgradeJobResponse, error) { return c.gateway().UpgradeJob(ctx, in) })
		if err != nil {
			return nil, err
		}
		r, err := c.operation(ctx, &pb.TriggerCheckpointRequest{JobId: id.Bytes(), TriggerId: trigger})
		if core.KindOf(err) != core.NotFound {
			return r, err
		}
	}
}

// Job returns the status of a job.
func (c *Client) Job(ctx context.Context, id core.JobID) (*scheduler.ArchivedJob, error) {
	r, err := ask(ctx, func(ctx context.Context) (*pb.RequestJobResponse, error) {
		return c.gateway().RequestJob(ctx, &pb.RequestJobRequest{JobId: id.Bytes()})
	})
	if err != nil {
		return nil, err
	}
	var job scheduler.ArchivedJob
	return &job, json.Unmarshal(r.GetJob(), &job)
}

// operation waits until it is known what became of a request.
func (c *Client) operation(ctx context.Context, in *pb.TriggerCheckpointRequest) (*pb.RequestCheckpointOperationResponse, error) {
	for {
		r, err := ask(ctx, func(ctx context.Context) (*pb.RequestCheckpointOperationResponse, error) {
			return c.gateway().RequestCheckpointOperation(ctx, &pb.RequestCheckpointOperationRequest{JobId: in.GetJobId(), TriggerId: in.GetTriggerId()})
		})
		if err != nil || r.GetDone() {
			return r, err
		}
		time.Sleep(max(c.cluster.plan.ClientPause, 2*time.Millisecond) + 1)
	}
}

// Checkpoints tells about the checkpoints of a job.
func (c *Client) Checkpoints(ctx context.Context, job core.JobID) (*core.CheckpointStatistics, error) {
	r, err := ask(ctx, func(ctx context.Context) (*pb.RequestCheckpointsResponse, error) {
		return c.gateway().RequestCheckpoints(ctx, &pb.RequestCheckpointsRequest{JobId: job.Bytes()})
	})
	if err != nil {
		return nil, err
	}
	var s core.CheckpointStatistics
	return &s, json.Unmarshal(r.GetStatistics(), &s)
}
