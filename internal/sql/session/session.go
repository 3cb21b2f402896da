// Package session runs SQL scripts. It plans all statements first, so that a mistake in a later one is reported before
// an earlier one writes anything, and then runs their jobs one after the other.
package session

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/connect"
	_ "github.com/flink-go/flink-go/internal/sql/connect/builtin" // Tables name these connectors.
	"github.com/flink-go/flink-go/internal/sql/edit"
	"github.com/flink-go/flink-go/internal/sql/exec"
	"github.com/flink-go/flink-go/internal/sql/pgdialect"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// Script is the text of a script, in any encoding that syntax.Decode accepts, and the session that it continues.
type Script = sqljob.Script

// Options say how a script runs.
type Options struct {
	// Settings apply until the script sets others.
	Settings map[string]string
	// Execute runs a job to its end. If it is nil, jobs run in embedded mode.
	Execute func(ctx context.Context, j *Job) error
	// Command has a cluster answer a statement such as SHOW JOBS. If it is nil, these fail.
	Command func(ctx context.Context, c sqljob.Command) (columns []string, rows [][]string, err error)
	// Change has a cluster change its catalog. It must be set for a script with a Catalog.
	Change func(ctx context.Context, r catalog.Request) error
	// Settle, if not nil, waits for what Change has left open. It is called before anything else runs, and at the end.
	Settle func(ctx context.Context) error
	// Results opens the output of a statement that has rows.
	Results func(Header) ResultWriter
	// Warn, if not nil, gets each warning once.
	Warn func(string)
}

// Job is a query, an INSERT or a statement set.
type Job struct {
	Name     string
	Index    int    // among the jobs of its script
	Script   Script // with the facts that another process needs to plan the same job
	Settings map[string]string
	// Build adds the job to env, and applies Settings.
	Build func(env *stream.Env)
	// Query says that the job writes to Options.Results. To run in another process, it needs Collect and Deliver.
	Query bool
	// Connectors, if it is set before Build, takes the place of those of the tables.
	Connectors exec.Connectors
	// Inline, if not nil, gives the rows of the query without a job. It is only planned for a sqljob.Question.
	Inline *exec.Inline

	planned jobPlan
	result  *result
	target  *connect.Table    // of its first INSERT
	readAs  string            // the statement that declares that table, if it is materialized
	initial map[string]string // the settings before the first statement
	text    string            // of the definitions and the script
	source  string            // of its own statement
	at      syntax.Pos        // of that

	snapshotSet int // see sqljob.Setting.Number
}

// Spec returns what another process needs to build the job.
func (j *Job) Spec() sqljob.Spec {
	spec := j.BareSpec()
	spec.Query = j.Query
	if !j.Query {
		outline, _ := j.Outline() // The job reports that error when it is built.
		spec.Subscribes = edit.Subscriptions(outline)
	}
	return spec
}

// BareSpec is Spec without the subscriptions to topics, for which the job has to be planned.
func (j *Job) BareSpec() sqljob.Spec {
	return sqljob.Spec{Script: j.Script, Settings: j.initial, Index: j.Index, Shown: syntax.MaskSecrets(j.text)}
}

// HoldsSecret reports whether the script of the job seems to have a password or a token.
func (j *Job) HoldsSecret() bool { return syntax.MaskSecrets(j.text) != j.text }

// Header describes the rows of a result.
type Header struct {
	Columns  []types.Field
	Updating bool
	Zone     *time.Location
	// Listing says that the rows are the text of a statement such as SHOW or EXPLAIN, and not those of a query.
	Listing bool
}

// ResultWriter receives the rows of one statement. Calls do not overlap, and batches are borrowed.
type ResultWriter interface {
	Write(b *vector.Batch) error
	// Flush is called when no more rows are ready.
	Flush() error
	Close() error
}

// action is what a statement does when it runs: a job, a result, both, or a command. Changes come first.
type action struct {
	visits  []sqljob.Visit
	job     *Job
	result  *result
	command *sqljob.Command
	change  *catalog.Request
}

// planner holds the state of a script between its statements.
type planner struct {
	catalog   *binder.Catalog
	budget    *binder.Budget    // nil for a Go program
	checked   map[string]string // the settings when they were last found valid
	initial   map[string]string
	settings  map[string]string
	functions binder.Functions
	warnAt    func(at syntax.Pos, text string)
	lineOf    func(at syntax.Pos) int // nil for a Go program
	setAt     map[string]syntax.Pos   // the latest SET of each key in a script
	// attach, if not nil, takes the outputs of a statement in place of a job of their own.
	attach  func(s exec.Settings, all []physical.Output)
	actions []action
	jobs    int
	imposed imposedVersion
	facts   map[string]string
	topics  func(name string) (schema string, err error) // see Script.Topic
	storage *storage.Registry
	store   *store                // nil in a test of a Go program
	uses    func(name, by string) // see binder.Settings

	shipped bool // a client has planned the script before, and has made its changes
	// snapshotSets counts the SETs of a snapshot. snapshotSet is the number of the one in effect, or else 0.
	snapshotSets, snapshotSet int

	maintained binder.Maintained
	isTaken    func(resource string) bool // by another materialized table; nil where facts say so
	described  int                        // how many tables have got their columns from a database
	// once is plan.Plan.Once in a Go program, and else nil.
	once func(key string, work func() (string, error)) (string, error)
	// undescribed has the options of a table whose columns the gateway must look up.
	undescribed map[string]string
	compared    map[string]string            // see sqljob.Question
	uncompared  map[string]map[string]string // see sqljob.Answer

	visitor   *visitor
	outer     *visitor      // of the script for which this one plans a stored table, or nil
	unvisited *sqljob.Visit // a question that the gateway must ask
	offline   bool          // no external catalog is asked

	client *pgdialect.Env // nil unless the query of a PostgreSQL client is being planned

	liveTopics func() ([]string, error) // nil unless names are looked up in a cluster
	tableRows  map[string]int64         // see sqljob.Question

	inlines      bool // see Job.Inline
	forGateway   bool
	onCluster    bool
	replays      bool // the definitions of the session are being applied
	materializes bool // the job of a materialized table is being planned
}

// Run runs a script until its end or its first error.
func Run(ctx context.Context, script Script, o Options) error {
	plan, err := NewPlan(script, o.Settings, o.Warn)
	if err != nil {
		return err
	}
	return plan.Run(ctx, o)
}

// Run runs the statements until their end or the first error. o.Settings and o.Warn have no effect any more.
func (p *Plan) Run(ctx context.Context, o Options) error {
	if o.Execute == nil {
		o.Execute = func(ctx context.Context, j *Job) error {
			_, err := job.Execute(ctx, j.Name, j.Build)
			return err
		}
	}
	if o.Settle == nil {
		o.Settle = func(context.Context) error { return nil }
	}
	for _, a := range p.actions {
		if a.change == nil || a.job != nil || a.visits != nil {
			if err := o.Settle(ctx); err != nil {
				return err
			}
		}
		p.warnOfNewJob(ctx, a.job)
		if err := a.run(ctx, o); err != nil {
			return err
		}
	}
	return o.Settle(ctx)
}

func (a action) onlyVisits() bool { return a.visits != nil && a.job == nil }

func (a action) run(ctx context.Context, o Options) (err error) {
	if _, err := Visit(ctx, a.visits...); err != nil || a.onlyVisits() {
		return err
	}
	if a.change != nil {
		if err := o.Change(ctx, *a.change); err != nil || a.job == nil {
			return err
		}
	}
	if a.command != nil {
		if o.Command == nil {
			return fmt.Errorf("%s needs a cluster: add -m or -t", a.command.Kind)
		}
		columns, rows, err := o.Command(ctx, *a.command)
		if err != nil || columns == nil {
			return err
		}
		a.result = textResult(columns, rows)
	}
	if a.result != nil {
		a.result.writer = o.Results(a.result.header)
		defer func() { err = cmp.Or(err, a.result.writer.Close()) }()
	}
	switch {
	case a.job != nil:
		if rows := a.job.endsAfter(); rows != nil {
			ctx, a.result.cancel = context.WithCancel(ctx)
			defer a.result.cancel()
			a.result.missing = *rows
			a.result.count(0)
		}
		if err := o.Execute(ctx, a.job); !a.job.HasAllRows() {
			return err
		}
		return nil
	case a.result.rows.Len > 0:
		return a.result.writer.Write(a.result.rows)
	default:
		return nil
	}
}

// JobAt returns a job of a script without running any, for a process that must build the same graph as its client.
func JobAt(script Script, settings map[string]string, index int) (*Job, error) {
	return jobAt(script, settings, imposedVersion{job: index})
}

func jobAt(script Script, settings map[string]string, imposed imposedVersion) (*Job, error) {
	script.Catalog = nil
	return newPlan(script, settings).shippedJob(script, imposed)
}

func (p *Plan) shippedJob(script Script, imposed imposedVersion) (*Job, error) {
	index := imposed.job
	p.shipped, p.imposed = true, imposed
	if err := p.planWarning(script, nil); err != nil {
		return nil, err
	}
	if jobs := p.Jobs(); index >= 0 && index < len(jobs) {
		return jobs[index], nil
	}
	return nil, fmt.Errorf("%s has no job %d", script.Name, index)
}
