package rest

import (
	"context"
	"encoding/json"
	"net/url"
	"strconv"
	"time"

	"github.com/flink-go/flink-go/core"
)

// FlameGraph is GET /jobs/:jobid/vertices/:vertexid/flamegraph.
type FlameGraph struct {
	Data *FlameNode `json:"data"`
	End  int64      `json:"endTimestamp"` // -1: the tasks have ended, -2: flame graphs are switched off
}

// FlameNode is a function within those that called it. Value is the time in it, in milliseconds, what it called included.
type FlameNode struct {
	Name     string       `json:"name"`
	Value    int64        `json:"value"`
	Children []*FlameNode `json:"children"`
}

// TappedRecords is GET /jobs/:jobid/vertices/:vertexid/records.
type TappedRecords struct {
	Records []TappedRecord `json:"records"`
}

// TappedRecord is a record on its way from one vertex to another. Within a vertex, From and To are the same.
type TappedRecord struct {
	From      core.VertexID   `json:"from"`
	To        core.VertexID   `json:"to"`
	Subtask   int             `json:"subtask"`              // that sent it
	Time      int64           `json:"timestamp"`            // when it was seen
	EventTime *int64          `json:"event-time,omitempty"` // nil: it has none
	Record    json.RawMessage `json:"record"`
}

// Explanation is GET /jobs/:jobid/explain: why the job is slow, behind or not firing, with the proof.
type Explanation struct {
	Cause    string         `json:"cause"`    // none, slow-function, hot-key, ...; see docs/operations.md
	Sentence string         `json:"sentence"` // for people
	Vertex   *core.VertexID `json:"vertex"`   // null: it is about the whole job
	Name     string         `json:"vertex-name"`
	Subtask  *int           `json:"subtask"` // null: it is about all of the vertex
	Metric   string         `json:"metric"`
	Value    float64        `json:"value"` // of that metric
	Since    int64          `json:"since"` // ms since 1970, 0: not known
	Now      int64          `json:"now"`
	// Health sums the cause up: healthy, starting, idle, slow, dropping, stalled, failing, unknown or ended.
	Health string `json:"health"`
	// Also has further findings, the more important first. It is a pointer so that explanations stay comparable.
	Also *[]Explanation `json:"also,omitempty"`
	// ResumeFrom is the checkpoint or savepoint with the last state of an ended job, if that was kept.
	ResumeFrom string `json:"resume-from,omitempty"`
	// ResumeProgram tells how such a job was started. It is nil for a client that may not submit jobs.
	ResumeProgram *JobProgram `json:"resume-program,omitempty"`
	// Autoscaler is nil unless it is enabled for the job.
	Autoscaler *Autoscaling `json:"autoscaler,omitempty"`
	// Application is nil unless this is the job of an application cluster.
	Application *Application `json:"application,omitempty"`
	// Memory lists what the operators of a running job keep in memory, the largest first. It is nil if that is nothing.
	Memory *[]MemoryHolder `json:"memory,omitempty"`
	// Changes are the job's latest rescales, moves and upgrades, newest first. It is nil if there were none.
	Changes *[]Change `json:"changes,omitempty"`
	// Mirror is nil unless the job is a running mirror of a database.
	Mirror *Mirror `json:"mirror,omitempty"`
	// Warnings is nil if the job has none.
	Warnings *[]Warning `json:"warnings,omitempty"`
}

// MemoryHolder is something that an operator keeps in memory, summed over its subtasks.
type MemoryHolder struct {
	Operator string `json:"operator"`
	Holder   string `json:"holder"` // such as "keyed state on the heap"
	Bytes    int64  `json:"bytes"`
}

// Findings returns e and its further findings.
func (e Explanation) Findings() []Explanation {
	if e.Also == nil {
		return []Explanation{e}
	}
	return append([]Explanation{e}, *e.Also...)
}

// Explain asks why a job is slow, behind or not firing. The answer may take a second or two, in which its tasks are watched.
func (c *Client) Explain(ctx context.Context, job core.JobID) (Explanation, error) {
	return get[Explanation](ctx, c, "explain job", job.String(), jobPath(job, "/explain"), nil)
}

// Records returns a sample of at most limit records that pass the edges out of a vertex, or only that to another one, as soon as there
// are so many or the time is over.
func (c *Client) Records(ctx context.Context, job core.JobID, from core.VertexID, to *core.VertexID, limit int, wait time.Duration) ([]TappedRecord, error) {
	q := url.Values{}
	if to != nil {
		q.Set("to", to.String())
	}
	return c.tap(ctx, job, from, q, limit, wait)
}

// OperatorRecords is Records for the output of an operator, or the input of a sink.
func (c *Client) OperatorRecords(
	ctx context.Context, job core.JobID, op Operator, limit int, wait time.Duration,
) ([]TappedRecord, error) {
	return c.tap(ctx, job, op.Vertex, url.Values{"operator": {op.ID.String()}}, limit, wait)
}

func (c *Client) tap(
	ctx context.Context, job core.JobID, from core.VertexID, q url.Values, limit int, wait time.Duration,
) ([]TappedRecord, error) {
	q.Set("limit", strconv.Itoa(limit))
	q.Set("wait", wait.String())
	r, err := get[TappedRecords](ctx, c, "tap job", job.String(), jobPath(job, "/vertices/", from.String(), "/records"), q)
	return r.Records, err
}
