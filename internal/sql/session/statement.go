package session

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/locations"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/exec"
	"github.com/flink-go/flink-go/internal/sql/identity"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sys/secret"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// bind calls use with the binder of one statement. In automatic mode that is one for batch mode, unless the statement
// turns out to read an unbounded table.
func (p *planner) bind(use func(*binder.Binder, exec.Settings) error) (err error) {
	defer func() { err = p.visitor.failure(err) }()
	settings, err := p.parseSettings()
	if err != nil {
		return err
	}
	if strings.EqualFold(p.settings[keyMode], "automatic") {
		batch := settings
		batch.Batch = true
		if err := use(p.binder(batch), batch); !errors.Is(err, logical.ErrUnbounded) {
			return err
		}
	}
	return use(p.binder(settings), settings)
}

func (p *planner) statement(s syntax.Statement) error {
	switch body := s.Body.(type) {
	case *syntax.Query, *syntax.Insert, *syntax.StatementSet, *syntax.CreateTable:
		job, err := p.createTables(body)
		if err != nil || job == nil {
			return err
		}
		return p.bind(func(b *binder.Binder, settings exec.Settings) error { return p.job(b, settings, s.Pos, job) })
	case *syntax.Explain:
		return p.explain(s.Pos, body)
	default:
		return p.bind(func(b *binder.Binder, _ exec.Settings) error { return p.statementWithoutJob(b, s) })
	}
}

// createTables creates the tables that a statement defines, and returns what remains of it to run as a job, or nil.
// That is bound apart, because automatic mode may bind it twice.
func (p *planner) createTables(statement any) (job any, err error) {
	var parts []syntax.Statement
	switch body := statement.(type) {
	case *syntax.CreateTable:
		parts = []syntax.Statement{{Pos: body.Pos, Body: body}}
	case *syntax.StatementSet:
		parts = body.Statements
	default:
		return statement, nil
	}
	var inserts []*syntax.Insert
	for _, s := range parts {
		insert, _ := s.Body.(*syntax.Insert)
		if t, creates := s.Body.(*syntax.CreateTable); creates {
			if insert, err = p.createTable(t); err != nil {
				return nil, err
			}
		}
		if insert != nil {
			inserts = append(inserts, insert)
		}
	}
	if inserts == nil {
		return nil, nil
	}
	return inserts, nil
}

// createTable returns the statement that fills the table, if there is one.
func (p *planner) createTable(t *syntax.CreateTable) (fill *syntax.Insert, err error) {
	err = p.bind(func(b *binder.Binder, _ exec.Settings) (err error) {
		if t.As == nil {
			_, err = b.CreateTable(t)
		} else {
			fill, err = b.CreateTableAs(t)
		}
		return err
	})
	return fill, err
}

func (p *planner) statementWithoutJob(b *binder.Binder, s syntax.Statement) error {
	switch body := s.Body.(type) {
	case *syntax.CreateView:
		return b.CreateView(body)
	case *syntax.CreateDatabase:
		return p.catalog.CreateDatabase(body)
	case *syntax.CreateCatalog:
		return b.CreateCatalog(body)
	case *syntax.CreateFunction:
		return b.CreateFunction(body)
	case *syntax.CreateModel:
		return p.catalog.CreateModel(body, nil)
	case *syntax.DescribeModel:
		return p.describeModel(body.Name)
	case *syntax.ShowCreateModel:
		return p.showCreateModel(body)
	case *syntax.AlterTable:
		return b.AlterTable(s.Pos, body)
	case *syntax.AlterView:
		return b.AlterView(s.Pos, body)
	case *syntax.NoEffect:
		p.warnAt(s.Pos, body.What+" has no effect: "+body.Why)
		return nil
	case *syntax.Drop:
		if body.Object == "FUNCTION" {
			return b.DropFunction(body)
		}
		return p.catalog.Drop(body)
	case *syntax.Use:
		if !p.replays {
			if err := p.catalog.CheckUse(body); err != nil {
				return err
			}
		}
		return p.catalog.Use(body)
	case *syntax.Set:
		return p.set(body)
	case *syntax.Show:
		return p.show(body)
	case *syntax.ShowCreateTable:
		text, err := b.ShowCreateTable(s.Pos, body)
		if err != nil {
			return err
		}
		p.table([]string{"result"}, slices.Collect(slices.Chunk(strings.Split(text, "\n"), 1)))
		return nil
	case *syntax.Flush:
		p.actions = append(p.actions, action{command: &sqljob.Command{Kind: sqljob.Flush, Tables: body.Names}})
		return nil
	case *syntax.StopJob:
		p.stopJob(body)
		return nil
	case *syntax.Describe:
		return p.describe(b, s.Pos, body)
	default:
		return fmt.Errorf("the planner does not know the statement %T", body)
	}
}

// outputs plans a statement that runs as a job. Only a query has a result.
func outputs(b *binder.Binder, s exec.Settings, statement any) (all []physical.Output, r *result, err error) {
	var inserts []*syntax.Insert
	switch body := statement.(type) {
	case *syntax.Query:
		n, err := b.Result(body)
		if err != nil {
			return nil, nil, err
		}
		r = &result{header: Header{Updating: n.Updating, Zone: s.Zone}}
		table := &connect.Table{Name: "result", Zone: s.Zone}
		for _, c := range n.Columns {
			r.header.Columns = append(r.header.Columns, types.Field{Name: c.Name, Type: c.Type})
			table.Columns = append(table.Columns, connect.Column{Name: c.Name, Type: c.Type.WithNotNull(false)})
		}
		r.sink = &connect.Sink{Open: r.open, Changes: connect.Retract}
		all = append(all, physical.Output{Plan: n, Table: table, Sink: r.sink})
	case *syntax.Insert:
		inserts = append(inserts, body)
	case []*syntax.Insert:
		inserts = body
	default:
		return nil, nil, errors.New("EXPLAIN needs a query, an INSERT, CREATE TABLE AS or a statement set")
	}
	bound, err := b.Inserts(inserts...)
	if err != nil {
		return nil, nil, err
	}
	for _, insert := range bound {
		o := physical.Output(insert)
		for _, earlier := range all {
			if err := o.Sink.CheckBeside(earlier.Sink); err != nil {
				return nil, nil, err
			}
		}
		all = append(all, o)
	}
	for i, o := range all {
		if all[i], err = o.Fitted(); err != nil {
			return nil, nil, err
		}
	}
	return all, r, nil
}

// warnOfStreaming reports what the user may not expect of the outputs in streaming mode.
func (p *planner) warnOfStreaming(s exec.Settings, isQuery bool, all ...physical.Output) {
	for i := 0; i < len(all) && !s.Batch; i++ {
		physical.WarnOfGrowth(all[i].Plan, p.warnAt)
		physical.WarnOfStaleKeys(all[i], p.warnAt)
		p.warnOfEndlessLimit(all[i], isQuery)
	}
}

func (p *planner) job(b *binder.Binder, s exec.Settings, at syntax.Pos, statement any) error {
	all, r, err := outputs(b, s, statement)
	if err = cmp.Or(err, p.checkRestore(all)); err != nil {
		return err
	}
	p.warnOfStreaming(s, r != nil, all...)
	s.AdHoc, s.Script = r != nil, p.script(s.Script.Planner)
	if s.Batch {
		s.QueryStart = p.queryStart()
	}
	if s.DeadLetters, err = p.deadLetters(b, at); err != nil {
		return err
	}
	if p.attach != nil {
		p.attach(s, all)
		return nil
	}
	name := "query"
	if r == nil {
		name = identity.Name("insert-into_" + all[0].Table.Name)
	}
	j := &Job{Name: cmp.Or(p.settings["pipeline.name"], name), Index: p.jobs, Settings: forJob(p.settings),
		Query: r != nil, result: r, target: all[0].Table, planned: jobPlan{p.askedVersion(), s, all},
		snapshotSet: p.snapshotSet}
	j.Build = func(env *stream.Env) {
		planned, err := j.plannedBy((*plan.Plan)(env).Settings()[change.PlannerSetting])
		if err != nil {
			(*plan.Plan)(env).FaultAt(j.Script.Name, err.Error())
			return
		}
		s := planned.settings
		(*plan.Plan)(env).Apply(simplified(j.Settings))
		if !s.Batch {
			env.RuntimeMode(stream.Streaming) // as planned, whatever the configuration says
		}
		if j.Query {
			env.RestartStrategy(stream.NoRestart()) // a restart would repeat rows that are already shown
		}
		s.Connectors, s.Refill = j.Connectors, j.Script.Refill
		exec.Build(env, s, planned.outputs)
	}
	j.Inline = p.inline(j, statement)
	p.jobs, p.actions = p.jobs+1, append(p.actions, action{job: j, result: r})
	return nil
}

func (p *planner) set(s *syntax.Set) error {
	s = new(*s)
	s.Key = locations.CurrentKey(s.Key)
	if isSnapshotKey(s.Key) { // The latest SET counts, whichever name it has used.
		s.Key = conf.ExecutionStateRecoveryPath.Key
	}
	initial, hasInitial := p.initial[s.Key]
	switch {
	case s.Key == "" && s.Reset:
		clear(p.settings)
		maps.Copy(p.settings, p.initial)
	case s.Key == "":
		var rows [][]string
		for _, key := range slices.Sorted(maps.Keys(p.settings)) {
			rows = append(rows, []string{key, secret.Mask(key, p.settings[key])})
		}
		p.table([]string{"key", "value"}, rows)
	case s.Reset && hasInitial:
		p.settings[s.Key] = initial
	case s.Reset:
		delete(p.settings, s.Key)
	default:
		p.settings[s.Key] = s.Value
		p.warnOfSetting(s.Pos, s.Key, s.Value)
		if p.setAt != nil {
			p.setAt[s.Key] = s.Pos
		}
		if s.Key == conf.ExecutionStateRecoveryPath.Key {
			p.snapshotSets++
			p.snapshotSet = p.snapshotSets
		}
	}
	if s.Reset && (s.Key == "" || s.Key == conf.ExecutionStateRecoveryPath.Key) {
		p.snapshotSet = 0
	}
	_, err := p.parseSettings()
	return syntax.At(s.Pos, err)
}

// coreModule is Flink's name for the built-in functions.
const coreModule = "core"

func (p *planner) show(s *syntax.Show) (err error) {
	var names []string
	switch s.What {
	case "TABLES", "VIEWS":
		names, err = p.catalog.Objects(s.In, s.What == "VIEWS")
	case "MODELS":
		names, err = p.catalog.Models(s.In)
	case "JOBS":
		p.actions = append(p.actions, action{command: &sqljob.Command{Kind: sqljob.ShowJobs}})
		return nil
	case "MATERIALIZED TABLES":
		p.actions = append(p.actions, action{command: &sqljob.Command{Kind: sqljob.ShowMaterialized}})
		return nil
	case "TOPICS":
		p.actions = append(p.actions, action{command: &sqljob.Command{Kind: sqljob.ShowTopics}})
		return nil
	case "DATABASES":
		names, err = p.catalog.Databases(append(s.In, p.catalog.CurrentCatalog())[0])
	case "CURRENT DATABASE":
		names = []string{p.catalog.CurrentDatabase()}
	case "FUNCTIONS":
		_, err = p.catalog.Models(s.In) // all databases have the same
		names = append(functionNames(), p.userFunctions()...)
	case "USER FUNCTIONS": // a program with Go functions cannot run SHOW
		_, err = p.catalog.Models(s.In)
		names = p.userFunctions()
	case "CATALOGS":
		if names = append(p.catalog.Externals(), binder.CatalogName); p.onCluster {
			names = append(names, binder.ClusterCatalog)
		}
		slices.Sort(names)
	case "CURRENT CATALOG":
		names = []string{p.catalog.CurrentCatalog()}
	case "MODULES":
		names = []string{coreModule}
	case "FULL MODULES":
		p.table([]string{"module name", "used"}, [][]string{{coreModule, "TRUE"}})
		return nil
	case "JARS": // ADD JAR has no effect
		p.table([]string{"jars"}, nil)
		return nil
	default:
		err = fmt.Errorf("the planner does not know SHOW %s", s.What)
	}
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !matches(s.Like, name) })
	p.table([]string{strings.ToLower(strings.TrimSuffix(s.What, "S")) + " name"}, slices.Collect(slices.Chunk(names, 1)))
	return nil
}

func (p *planner) stopJob(s *syntax.StopJob) {
	p.actions = append(p.actions, action{command: &sqljob.Command{
		Kind: sqljob.StopJob, Job: s.Job, Savepoint: s.Savepoint, Drain: s.Drain,
		SavepointDir: cmp.Or(p.settings["execution.checkpointing.savepoint-dir"], p.settings["state.savepoints.dir"]),
	}})
}

// matches reports whether SHOW lists a name.
func matches(like *syntax.NamePattern, name string) bool {
	if like == nil {
		return true
	}
	flags := "(?s)"
	if like.IgnoreCase {
		flags = "(?si)"
	}
	pattern := strings.NewReplacer("%", ".*", "_", ".").Replace(regexp.QuoteMeta(like.Pattern))
	found, _ := regexp.MatchString(flags+"^"+pattern+"$", name) // all else is quoted
	return found != like.Not
}

func (p *planner) describe(b *binder.Binder, at syntax.Pos, s *syntax.Describe) error {
	describe := func() ([]binder.Description, error) { return b.Describe(at, s.Name) }
	if s.File != nil {
		describe = func() ([]binder.Description, error) { return b.DescribeFile(s.File) }
	}
	columns, err := describe()
	if err != nil {
		return err
	}
	var rows [][]string
	for _, c := range columns {
		if !matches(s.Like, c.Name) {
			continue
		}
		nullable := strings.ToUpper(fmt.Sprint(!c.Type.NotNull))
		rows = append(rows, []string{c.Name, c.Type.WithNotNull(false).String(), nullable, c.Key, c.Extras, c.Watermark})
	}
	p.table([]string{"name", "type", "null", "key", "extras", "watermark"}, rows)
	return nil
}

func (p *planner) explain(at syntax.Pos, e *syntax.Explain) (err error) {
	for _, detail := range e.Details {
		if detail != "CHANGELOG_MODE" { // each plan marks the streams that update
			p.warnAt(at, detail+" has no effect: EXPLAIN prints only operators, their changes and their state")
		}
	}
	s := e.Statement
	if len(tablesFilledBy(s)) > 0 {
		defer func(c *binder.Catalog, v visitor) { p.catalog, *p.visitor = c, v }(p.catalog, *p.visitor)
		if err := p.budget.Spend(p.catalog.Size()); err != nil {
			return err
		}
		p.catalog = p.catalog.Clone()
	}
	if t, creates := s.Body.(*syntax.CreateTable); !creates || t.As != nil {
		if s.Body, err = p.createTables(s.Body); err != nil || s.Body == nil {
			return cmp.Or(err, sqlerr.Errorf("42P07", "the table exists already, so the statement has no plan"))
		}
	}
	return p.bind(func(b *binder.Binder, settings exec.Settings) error { return p.explainJob(b, settings, s) })
}

// tablesFilledBy returns each CREATE TABLE AS that a statement is or has.
func tablesFilledBy(s syntax.Statement) []syntax.Statement {
	parts := []syntax.Statement{s}
	if set, ok := s.Body.(*syntax.StatementSet); ok {
		parts = slices.Clone(set.Statements)
	}
	return slices.DeleteFunc(parts, func(s syntax.Statement) bool {
		_, creates := s.Body.(*syntax.CreateTable)
		return !creates || !s.Writes()
	})
}

func (p *planner) explainJob(b *binder.Binder, settings exec.Settings, s syntax.Statement) error {
	all, r, err := outputs(b, settings, s.Body)
	if err != nil {
		return err
	}
	p.warnOfStreaming(settings, r != nil, all...)
	settings.AdHoc = r != nil
	text, err := exec.Explain(plan.New("", forPlan(p.settings)).Config(), settings, all)
	if err != nil {
		return err
	}
	p.table([]string{"plan"}, slices.Collect(slices.Chunk(strings.Split(strings.TrimSuffix(text, "\n"), "\n"), 1)))
	return nil
}
