package rest

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/compat"
)

// JobVersions is the answer to GET /jobs/:jobid/versions.
type JobVersions struct {
	Current  JobVersion      `json:"current"`
	Previous *JobVersion     `json:"previous,omitempty"` // what a rollback returns to
	Pending  *JobVersion     `json:"pending,omitempty"`  // an upgrade to it is in progress
	Refill   *RefillProgress `json:"refill,omitempty"`   // nil unless one is in progress
}

// RefillProgress is how far the refill of a SQL job is.
type RefillProgress struct {
	Job  core.JobID `json:"job"`  // reads the history; canceling it ends the refill
	Step string     `json:"step"` // for people
	Rows uint64     `json:"rows"` // that its sources have read
	// Sources counts the subtasks of its sources, and CaughtUp those that have read their history.
	Sources  int `json:"sources"`
	CaughtUp int `json:"caughtUp"`
}

// JobVersion is one program of a job. Number 1 is the submitted one.
type JobVersion struct {
	Number  int          `json:"number"`
	Program string       `json:"program"` // file name
	Blob    core.BlobKey `json:"sha256"`
	Since   int64        `json:"since"` // ms since 1970
	// Script is the SHA-256 of the script of a SQL job, whose versions usually have the same binary.
	Script string `json:"scriptSha256,omitempty"`
}

// JobProgram is the answer to GET /jobs/:jobid/program: what an upgrade inherits, except for secrets.
type JobProgram struct {
	Args     []string          `json:"programArgsList"`
	Settings map[string]string `json:"flinkConfiguration"`
	Env      []string          `json:"environmentNames"`
	// Zone is the variable TZ that workers get unless Env names it, or "" if they have their TaskManager's.
	Zone string `json:"timeZone,omitempty"`
	// Dir is the working directory of the client, at which relative paths start.
	Dir string `json:"workingDirectory,omitempty"`
	// Withheld names the settings that may be secret. The cluster adds those that the new program does not set.
	Withheld []string `json:"withheldKeys"`
	// StoredTables are the definitions that a SQL job has looked up, as in catalogs. The content is opaque.
	StoredTables map[string]string `json:"storedTables,omitempty"`
	// Subscribes has the columns that a SQL job reads, by topic, as far as they are known.
	Subscribes map[string][]string `json:"subscribes,omitempty"`
	// HasDefinitions says that a SQL job was planned with statements from before its script, as from an init script.
	HasDefinitions bool `json:"hasDefinitions,omitempty"`
	// Query says that the job runs a SELECT, whose rows only its client gets.
	Query bool `json:"query,omitempty"`
}

// UpgradeOptions adjust an upgrade or a rollback.
type UpgradeOptions struct {
	TriggerID        string // "": a new one
	AllowNonRestored bool   // drop state that the program does not have
}

// request returns a request that may be repeated, and its trigger ID.
func (o UpgradeOptions) request(op string, job core.JobID, path string) (request, string) {
	if o.TriggerID == "" {
		o.TriggerID = NewTriggerID()
	}
	q := url.Values{"triggerId": {o.TriggerID}, "allowNonRestoredState": {strconv.FormatBool(o.AllowNonRestored)}}
	return request{op: op, id: job.String(), method: http.MethodPost, path: jobPath(job, path), query: q}, o.TriggerID
}

// TriggerUpgrade switches the job with the ID of next to that graph and to the binary at program, which is sent as by
// Submit. It returns the ID of the operation, of which Upgrade tells.
func (c *Client) TriggerUpgrade(ctx context.Context, next *graph.JobGraph, program string, o UpgradeOptions) (string, error) {
	r, trigger := o.request("upgrade job", next.ID, "/upgrades")
	return trigger, c.sendJob(ctx, r, next, program)
}

// TriggerRollback switches a job to its previous version. It returns the ID of the operation, of which Upgrade tells.
func (c *Client) TriggerRollback(ctx context.Context, job core.JobID, o UpgradeOptions) (string, error) {
	r, trigger := o.request("roll back job", job, "/rollback")
	return trigger, c.callAndWarn(ctx, r)
}

// StateReport says what a switch to another version would do with the state of a job.
type StateReport struct {
	States       []compat.State `json:"states"`
	Result       compat.Result  `json:"result,omitempty"`
	NeedsConsent bool           `json:"needsConsent"`      // the switch needs UpgradeOptions.AllowNonRestored
	Refusal      string         `json:"refusal,omitempty"` // why it is impossible even with that
}

// CheckRollback says what TriggerRollback would do. A job without a checkpoint takes one.
func (c *Client) CheckRollback(ctx context.Context, job core.JobID) (StateReport, error) {
	return call[StateReport](ctx, c, request{
		op: "check rollback of job", id: job.String(), method: http.MethodPost, path: jobPath(job, "/rollback/check"),
	})
}

// Upgrade tells the outcome of an upgrade or a rollback.
func (c *Client) Upgrade(ctx context.Context, job core.JobID, trigger string) (Operation, error) {
	return get[Operation](ctx, c, "get upgrade", trigger, jobPath(job, "/upgrades/", url.PathEscape(trigger)), nil)
}

// Script returns the SQL script of a job, with its secrets masked, or "" if the job has none.
func (c *Client) Script(ctx context.Context, job core.JobID) (string, error) {
	type body struct {
		Script string `json:"script"`
	}
	b, err := get[body](ctx, c, "get script of job", job.String(), jobPath(job, "/script"), nil)
	return b.Script, err
}

// Versions returns the versions of a job.
func (c *Client) Versions(ctx context.Context, job core.JobID) (JobVersions, error) {
	return get[JobVersions](ctx, c, "get versions of job", job.String(), jobPath(job, "/versions"), nil)
}

// Program returns how the program of a running job was started.
func (c *Client) Program(ctx context.Context, job core.JobID) (JobProgram, error) {
	return get[JobProgram](ctx, c, "get program of job", job.String(), jobPath(job, "/program"), nil)
}
