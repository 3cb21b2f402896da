package session

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/exec"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/streaming"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

// Program is the session of a Go program. Its statements become part of the program's job at once.
type Program struct {
	*planner
	env     *stream.Env
	build   exec.Job
	sources []*syntax.Source // named after the line of Go that they come from
}

// NewProgram returns a session that adds to env.
func NewProgram(env *stream.Env) *Program {
	p := &Program{env: env, planner: &planner{
		catalog: binder.NewCatalog(), functions: binder.Functions{}, settings: map[string]string{},
	}}
	p.imposed.version, p.once = p.plan().Settings()[change.PlannerSetting], p.plan().Once
	p.attach = func(s exec.Settings, all []physical.Output) {
		p.plan().AssumeBatch(s.Batch)
		p.warnOfErrorPolicy(s)
		p.build.Write(env, s, all)
	}
	if lookUp := p.plan().StoredTable; lookUp != nil {
		p.store = &store{reference: lookUp, source: p.Source, parsed: map[string]*binder.Stored{}}
		p.catalog.Store = p.store
	}
	p.visitor = &visitor{
		lookUp: func(q sqljob.Visit) (string, error) { return p.visitOnce(q.Fact(), q) },
		apply: func(n int, change sqljob.Visit) error {
			_, err := p.visitOnce(fmt.Sprint(change.Fact(), " ", n), change)
			return err
		},
	}
	p.catalog.Visitor = p.visitor
	p.warnAt = func(at syntax.Pos, text string) { p.plan().Warn(p.sourceAt(at).Name + ": " + text) }
	for key, value := range p.plan().Settings() {
		if conf.IsSQLKey(key) {
			p.settings[key] = value
		}
	}
	for _, warning := range conf.SQLWarnings(p.settings) {
		p.plan().Warn(warning)
	}
	if n := conf.TableParallelism.In(p.settings); n > 0 {
		p.plan().Config().Parallelism = n
	}
	return p
}

func (p *Program) plan() *plan.Plan { return (*plan.Plan)(p.env) }

// warnOfErrorPolicy tells a program that skips failed records of a statement that does not.
func (p *Program) warnOfErrorPolicy(s exec.Settings) {
	if !s.SkipFailedRows && s.DeadLetters == nil {
		p.plan().WarnIfSkipping(p.sources[len(p.sources)-1].Name + ": OnError does not apply to SQL operators, so a " +
			"failed row fails the job: to skip it, SET 'table.exec.on-error' = 'skip' before this line")
	}
}

// visitOnce makes a visit only in the first process that builds the job. The others get its answer.
func (p *Program) visitOnce(key string, v sqljob.Visit) (string, error) {
	visit := func() (string, error) {
		if v.Destroys() && os.Getenv(job.EnvRole) == "plan" {
			return "", fmt.Errorf("the program is only being planned, as for a check or an upgrade, so it cannot %s: do "+
				"that with flink-go sql", v)
		}
		return Visit(context.Background(), v)
	}
	if p.once != nil {
		return p.once(key, visit)
	}
	return visit()
}

// Catalog returns the tables and views.
func (p *Program) Catalog() *binder.Catalog { return p.catalog }

// Functions returns the user-defined functions.
func (p *Program) Functions() binder.Functions { return p.functions }

// Source gives positions to SQL text that a line of Go passes. A line that builds syntax nodes has no text.
func (p *Program) Source(line, text string) (*syntax.Source, error) {
	s, err := syntax.Decode("SQL", []byte(text))
	if err != nil {
		return nil, err
	}
	s.Name = line
	if len(p.sources) > 0 {
		last := p.sources[len(p.sources)-1]
		s.Start = last.Start + syntax.Pos(len(last.Text)) + 1
	}
	p.sources = append(p.sources, s)
	syntax.WarnOfHints(s, p.warnAt)
	return s, nil
}

func (p *Program) sourceAt(at syntax.Pos) *syntax.Source { return sourceAt(p.sources, at) }

// sourceAt returns the one of some ascending sources that has a position.
func sourceAt(all []*syntax.Source, at syntax.Pos) *syntax.Source {
	i, _ := slices.BinarySearchFunc(all, at+1, func(s *syntax.Source, at syntax.Pos) int { return int(s.Start - at) })
	return all[i-1]
}

// Report makes err a validation error: at the line of Go where its SQL was written, or else at line.
func (p *Program) Report(line, verb string, err error) {
	if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		s := *p.sourceAt(mistake.Pos)
		if s.Name != line {
			verb = fmt.Sprintf("for %s at %s", verb, line)
		}
		line, s.Name = s.Name, "SQL"
		if s.Text != "" {
			err = s.Explain(err)
		}
	}
	if p.store != nil {
		err = errors.Join(err, p.store.failure(nil))
	}
	p.plan().FaultAt(line, verb+": "+err.Error())
}

// sync takes over the runtime mode, which the program sets on its stream.Env.
func (p *Program) sync() {
	p.settings[keyMode] = p.plan().Config().RuntimeMode
	if !p.plan().IsBatch() {
		p.settings[keyMode] = plan.Streaming // also if it is automatic, and the job has an unbounded source
	}
}

const onlyReadsCatalog = "a program cannot change the catalog of the cluster, because each worker repeats its " +
	"statements: use flink-go sql"

// Exec runs a statement that has no result.
func (p *Program) Exec(s syntax.Statement) error {
	p.sync()
	for _, part := range append(tablesFilledBy(s), s) {
		if p.catalog.Persists(part.Body) != nil {
			return syntax.Errorf(part.Pos, onlyReadsCatalog)
		}
	}
	switch body := s.Body.(type) {
	case *syntax.Query, *syntax.Show, *syntax.ShowCreateTable, *syntax.Describe, *syntax.Explain,
		*syntax.ShowCreateModel, *syntax.DescribeModel, *syntax.ShowCreateMaterializedTable:
		return syntax.Errorf(s.Pos, "this statement has a result, which Exec would drop: use Query, or Table.Explain")
	case *syntax.CreateMaterializedTable, *syntax.AlterMaterializedTable, *syntax.DropMaterializedTable:
		return syntax.Errorf(s.Pos, onlyReadsCatalog)
	case *syntax.Flush:
		return syntax.Errorf(s.Pos, "a program cannot FLUSH: send that to the SQL gateway or the PostgreSQL port")
	case *syntax.StopJob:
		return syntax.Errorf(s.Pos, "a program cannot STOP JOB")
	case *syntax.Set:
		if body.Key == "" || body.Reset {
			return syntax.Errorf(s.Pos, "a program can only SET 'key' = 'value'")
		}
		if isSnapshotKey(body.Key) {
			return syntax.Errorf(s.Pos, "a program cannot SET %s: pass it with -D, or use flink-go run -s", body.Key)
		}
		if conf.IsEncryptionKey(body.Key) {
			return syntax.Errorf(s.Pos, "a program cannot SET %s: put it into the configuration", body.Key)
		}
		if err := p.set(body); err != nil {
			delete(p.settings, body.Key) // else each later statement would fail too
			return err
		}
		if !conf.IsSQLKey(body.Key) || body.Key == conf.TableParallelism.Key {
			p.plan().Apply(forPlan(p.settings))
		}
		if warning, _ := conf.CheckSetting(body.Key, body.Value); warning == "" && !programsCanSet(body.Key) {
			p.warnAt(s.Pos, "the setting "+body.Key+" has no effect within a program: pass it with -D")
		}
		return nil
	default:
		return syntax.At(s.Pos, p.statement(s))
	}
}

// programsCanSet tells whether a key can still apply while the graph is built. The others were read before.
func programsCanSet(key string) bool {
	has := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return (shipped.ShapesGraph(key) || has("state.") || has("restart-strategy") || has("metrics.latency.interval")) &&
		!has("execution.state-recovery.") && !has("execution.savepoint")
}

// Check reports the mistakes of a query.
func (p *Program) Check(q *syntax.Query) error {
	return p.bindSynced(func(b *binder.Binder, _ exec.Settings) error { return b.Check(q) })
}

func (p *Program) bindSynced(use func(*binder.Binder, exec.Settings) error) error {
	p.sync()
	return p.bind(use)
}

// Explain returns the plan of a query.
func (p *Program) Explain(q *syntax.Query) (text string, err error) {
	err = p.bindSynced(func(b *binder.Binder, s exec.Settings) error {
		all, _, err := outputs(b, s, q)
		if err == nil {
			s.AdHoc = true
			text, err = exec.Explain(p.plan().Config(), s, all)
		}
		return err
	})
	return text, err
}

// Target says how the rows of a query become a stream.
type Target struct {
	streaming.Records
	Name       string // for the UIDs of the operators
	EventTime  string
	PrimaryKey []string
}

// Stream adds a query to the job, and returns its rows.
func (p *Program) Stream(at syntax.Pos, q *syntax.Query, t Target) (_ *plan.Stream, err error) {
	var settings exec.Settings
	o := physical.Output{Sink: &connect.Sink{Changes: connect.Retract}}
	err = p.bindSynced(func(b *binder.Binder, s exec.Settings) (err error) {
		settings = s
		o.Plan, o.Table, err = b.Records(at, q, t.Fields, t.EventTime)
		return err
	})
	if err != nil {
		return nil, err
	}
	p.plan().AssumeBatch(settings.Batch)
	if o.Plan.Updating && !t.Changelog {
		return nil, errors.New("the table also updates or deletes rows (Explain shows where): use ToChangelog, group " +
			"by a window, or use batch mode")
	}
	o.Table.Name, o.Table.PrimaryKey = t.Name, t.PrimaryKey
	if len(t.PrimaryKey) > 0 {
		o.Sink.Changes = connect.Upsert
	}
	for _, key := range t.PrimaryKey {
		if !slices.ContainsFunc(o.Table.Columns, func(c connect.Column) bool { return c.Name == key }) {
			return nil, fmt.Errorf("the primary key %s is no column that the records hold", key)
		}
	}
	if o, err = o.Fitted(); err != nil {
		return nil, err
	}
	if settings.DeadLetters, err = p.deadLetters(p.binder(settings), at); err != nil {
		return nil, err
	}
	o.Sink.ExactlyOnce = true // The guarantee is that of the program's own sink.
	p.warnOfStreaming(settings, false, o)
	p.warnOfErrorPolicy(settings)
	return p.build.Stream(p.env, settings, o, t.Records)
}
