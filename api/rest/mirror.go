package rest

import (
	"context"
	"net/http"

	"github.com/flink-go/flink-go/core"
)

// Mirror is GET /jobs/:jobid/mirror: the tables of a job that mirrors a database.
type Mirror struct {
	Tables []MirroredTable `json:"tables"`
}

// MirroredTable is a table of the target.
type MirroredTable struct {
	Target  string   `json:"target"`
	Sources []string `json:"sources"`
	// Phase is waiting, copying, comparing, live, failed, left-out or dropped.
	Phase string `json:"phase"`
	// RowsRead is the progress of copying or comparing, and RowsExpected the database's estimate of its end.
	RowsRead     int64 `json:"rows-read"`
	RowsExpected int64 `json:"rows-expected"`
	RowsWritten  int64 `json:"rows-written"` // since the job last started, with deletions
	// Lag is the time in milliseconds since the oldest change that the target may lack.
	Lag int64 `json:"lag"`
	// Error stays until the table has recovered. ErrorTime is in milliseconds since 1970.
	Error     string `json:"error,omitempty"`
	ErrorTime int64  `json:"error-time,omitempty"`
	// Note says why the table is read again, or in what it is meant to differ from its source.
	Note         string        `json:"note,omitempty"`
	Verification *Verification `json:"verification,omitempty"` // the latest
}

// Verification is a comparison of a mirrored table with its source.
type Verification struct {
	Done     bool   `json:"done"`
	Error    string `json:"error,omitempty"` // why it has no result
	Rows     int64  `json:"rows"`            // of the source, after its filter
	Differ   int64  `json:"differ"`
	Repaired bool   `json:"repaired"`
	// Keys has the first that differ, each after the word missing, extra or changed.
	Keys []string `json:"keys,omitempty"`
	// TargetRows is counted before a repair. It is nil if the job's release does not count them.
	TargetRows *int64 `json:"target-rows,omitempty"`

	// The rest is what was not compared. Kept counts the rows that the target keeps after the source has removed them,
	// as by TRUNCATE. They are Unexplained instead if deleted rows may be among them.
	Kept        int64 `json:"kept,omitempty"`
	Unexplained int64 `json:"unexplained,omitempty"`
	Changing    int64 `json:"changing,omitempty"` // keys that differed, but that the log has written meanwhile
	Filtered    int64 `json:"filtered,omitempty"` // rows of the source that its filter rejects
	// SkippedColumns are those that the target lacks, or that are computed from the clock or by chance.
	SkippedColumns []string `json:"skipped-columns,omitempty"`
}

// MirrorRequest is POST /jobs/:jobid/mirror.
type MirrorRequest struct {
	Action string   `json:"action"`           // resync, verify or repair
	Tables []string `json:"tables,omitempty"` // of the source or the target; none: all
}

// Mirror returns the tables of a mirror.
func (c *Client) Mirror(ctx context.Context, job core.JobID) (Mirror, error) {
	return get[Mirror](ctx, c, "get the tables of job", job.String(), jobPath(job, "/mirror"), nil)
}

// AskMirror begins an action, and returns the tables that it concerns. Mirror shows its progress.
func (c *Client) AskMirror(ctx context.Context, job core.JobID, r MirrorRequest) (Mirror, error) {
	return call[Mirror](ctx, c, request{
		op: r.Action + " tables of job", id: job.String(), method: http.MethodPost, path: jobPath(job, "/mirror"),
		kind: "application/json", body: jsonOf(r),
	})
}
