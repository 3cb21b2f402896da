package rest

import (
	"context"

	"github.com/flink-go/flink-go/core"
)

// Warning is the records that an operator has dropped for one reason, or a warning that it has logged. One with the
// reason plan is about the job's graph, and has no Operator.
type Warning struct {
	Operator string `json:"operator"`
	UID      string `json:"uid,omitempty"`
	Reason   string `json:"reason"`         // such as late, failed or overflow; otherwise logged, plan or snapshot
	Count    int64  `json:"count"`          // of all subtasks
	Last     int64  `json:"last,omitempty"` // when it was last logged, in ms since 1970
	Text     string `json:"text"`           // one line for people, with the operator and the count
}

// JobWarnings is GET /jobs/:jobid/warnings.
type JobWarnings struct {
	Warnings []Warning `json:"warnings"`
}

// Warnings returns those of a job that runs or has ended.
func (c *Client) Warnings(ctx context.Context, job core.JobID) ([]Warning, error) {
	all, err := get[JobWarnings](ctx, c, "get warnings of job", job.String(), jobPath(job, "/warnings"), nil)
	return all.Warnings, err
}

// callAndWarn sends a request, and passes the warnings in its answer to Options.Warn.
func (c *Client) callAndWarn(ctx context.Context, r request) error {
	answer, err := call[struct{ Warnings []string }](ctx, c, r)
	if c.warn != nil {
		for _, text := range answer.Warnings {
			c.warn(text)
		}
	}
	return err
}
