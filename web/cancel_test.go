package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

// endedJobDispatcher refuses to cancel a job because it has ended. Reading the job then gives status or readErr.
type endedJobDispatcher struct {
	rpc.DispatcherGateway
	status  core.JobStatus
	readErr error
}

func (endedJobDispatcher) CancelJob(context.Context, *pb.CancelJobRequest) (*pb.CancelJobResponse, error) {
	return nil, core.E("cancel job", core.Conflict, "", errors.New("the job has ended already"))
}

func (d endedJobDispatcher) RequestJob(context.Context, *pb.RequestJobRequest) (*pb.RequestJobResponse, error) {
	if d.readErr != nil {
		return nil, d.readErr
	}
	return &pb.RequestJobResponse{Job: must(json.Marshal(scheduler.ArchivedJob{ID: runningID, Status: d.status}))}, nil
}

// Status 409 says that the job has ended in another way than by a cancellation, so it needs the job's state.
func TestCancelOfAnEndedJob(t *testing.T) {
	lostLeadership := core.E("request job", core.Unavailable, "", errors.New("this JobManager lost leadership"))
	for name, c := range map[string]struct {
		dispatcher endedJobDispatcher
		want       int
	}{
		"canceled":   {endedJobDispatcher{status: core.JobCanceled}, http.StatusAccepted},
		"finished":   {endedJobDispatcher{status: core.JobFinished}, http.StatusConflict},
		"failed":     {endedJobDispatcher{status: core.JobFailed}, http.StatusConflict},
		"unreadable": {endedJobDispatcher{readErr: lostLeadership}, http.StatusServiceUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixtureWith(t, func(cfg *Config) {
				c.dispatcher.DispatcherGateway = cfg.Dispatcher
				cfg.Dispatcher = c.dispatcher
			})
			r := f.send("PATCH", "/jobs/"+runningID.String()+"?mode=cancel", "")
			if r.StatusCode != c.want {
				t.Errorf("status %d, want %d: %s", r.StatusCode, c.want, r.body)
			}
		})
	}
}
