package session

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/aggregate"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// The positions of the session's definitions are beyond those of any script, and those of the cluster's beyond these.
const (
	definitionsStart = 4 * syntax.MaxScriptSize
	storedStart      = 2 * definitionsStart
)

// Plan is a script whose statements are checked and ready to run, once.
type Plan struct {
	*planner
	source, definitions *syntax.Source
	statements          []syntax.Statement // of source
	defined             []string           // the statements that later scripts of the session need
	replayed            int                // how many of them were definitions already
	replayedSets        int                // how many of those have set a snapshot
	definedFacts        map[string]string  // that these have looked up
	warn                func(at syntax.Pos, text string)
	silent              bool // nobody gets the warnings, so nothing is looked up for them

	around  func(name string) (*catalog.Catalog, error) // see Script.Around; nil once cluster has been called
	lookUps int                                         // how often it was needed

	// cluster returns the catalog as the script sees it, whose tables only change may touch. It is nil without a cluster.
	cluster   func() (*catalog.Catalog, error)
	stored    []*syntax.Source // of the definitions that were read from that
	changes   int              // how many statements have changed it
	inProject bool
	exports   bool            // the definitions must neither run a job nor look anything up
	replaced  catalog.Catalog // has the running tables of a project, which cluster lacks
}

// NewPlan plans all statements of a script. warn, if not nil, gets each warning once.
func NewPlan(script Script, settings map[string]string, warn func(string)) (*Plan, error) {
	p := newPlan(script, settings)
	if err := p.planWarning(script, warn); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Plan) planWarning(script Script, warn func(string)) error {
	warned := map[string]bool{}
	p.silent = warn == nil
	p.warn = func(at syntax.Pos, text string) {
		line, _ := p.sourceAt(at).Locate(at)
		if text = fmt.Sprintf("%s:%d: %s", p.sourceAt(at).Name, line, text); warn != nil && !warned[text] {
			warned[text] = true
			warn(text)
		}
	}
	return p.explained(p.plan(script))
}

func newPlan(script Script, settings map[string]string) *Plan {
	p := &Plan{
		planner: &planner{
			catalog: binder.NewCatalog(), initial: settings, settings: map[string]string{}, facts: map[string]string{},
			warnAt: func(syntax.Pos, string) {}, topics: script.Topic, storage: script.Storage, budget: new(binder.Budget),
		},
		definitions:  &syntax.Source{Name: "<earlier statements>", Text: script.Definitions, Start: definitionsStart},
		definedFacts: map[string]string{},
	}
	p.lineOf, p.setAt = p.lineInScript, map[string]syntax.Pos{}
	p.visitor = &visitor{lookUp: p.askCatalog}
	p.catalog.Visitor = p.visitor
	maps.Copy(p.settings, settings)
	maps.Copy(p.facts, script.Facts)
	if script.Catalog != nil {
		maps.DeleteFunc(p.facts, func(key, _ string) bool { return sqljob.IsStoredFact(key) })
		p.around = script.Around
		p.cluster = sync.OnceValues(func() (*catalog.Catalog, error) {
			p.around = nil
			c, err := script.Catalog()
			if err != nil {
				return nil, err
			}
			return new(*c), nil
		})
		p.liveTopics = sync.OnceValues(func() ([]string, error) { return topicsOf(script) })
	}
	p.connect()
	return p
}

func (p *Plan) sourceAt(at syntax.Pos) *syntax.Source {
	if at >= storedStart {
		return sourceAt(p.stored, at)
	}
	if at >= definitionsStart {
		return p.definitions
	}
	return p.source
}

func (p *Plan) textOf(s syntax.Statement) string {
	source := p.sourceAt(s.Pos)
	return source.Text[s.Pos-source.Start : s.End-source.Start]
}

// lineInScript returns 0 for a position in the definitions.
func (p *Plan) lineInScript(at syntax.Pos) (line int) {
	if at < definitionsStart {
		line, _ = p.source.Locate(at)
	}
	return line
}

func (p *Plan) explained(err error) error {
	if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		return p.sourceAt(mistake.Pos).Explain(err)
	}
	return err
}

func (p *Plan) plan(script Script) (err error) {
	if p.source, err = syntax.Decode(script.Name, script.Text); err != nil {
		return err
	}
	for _, given := range script.Parameters {
		if err := p.source.AddParameter(given.Type, given.Value); err != nil {
			return err
		}
	}
	if _, err := p.parseSettings(); err != nil {
		return err
	}
	if err := p.replay(); err != nil {
		return err
	}
	script.Definitions, p.warnAt = p.Next().Definitions, p.warn
	if script.Client != nil {
		err = p.clientQuery(script)
	} else {
		err = p.planSource()
	}
	if err != nil {
		return err
	}
	script.Facts = p.facts
	for _, j := range p.Jobs() {
		j.Script, j.initial, j.text = script, p.initial, script.Definitions+p.source.Text
	}
	return nil
}

func (p *Plan) planSource() (err error) {
	if p.statements, err = syntax.Parse(p.source); err != nil {
		return err
	}
	syntax.WarnOfHints(p.source, p.warnAt)
	for _, s := range p.statements {
		if err := p.record(s); err != nil {
			return err
		}
	}
	return nil
}

// replay applies the definitions of the session.
func (p *Plan) replay() error {
	if len(p.definitions.Text) > syntax.MaxScriptSize {
		return fmt.Errorf("the definitions of the session exceed %d MiB: begin another one", syntax.MaxScriptSize>>20)
	}
	maps.Copy(p.definedFacts, p.facts)
	maps.DeleteFunc(p.definedFacts, func(key, _ string) bool { return isFleeting(key) })
	statements, err := syntax.Parse(p.definitions)
	p.replays = true
	defer func() { p.replays = false }()
	for _, s := range statements {
		switch s.Body.(type) {
		case *syntax.Query, *syntax.Insert, *syntax.StatementSet, *syntax.Explain, *syntax.CreateMaterializedTable,
			*syntax.AlterMaterializedTable, *syntax.DropMaterializedTable, *syntax.ShowCreateMaterializedTable:
		default:
			if p.catalog.Persists(s.Body) != nil || p.catalog.ChangesExternal(s.Body) { // It has its effect there.
				continue
			}
			if err := p.record(s); err != nil {
				return err
			}
		}
	}
	p.actions, p.jobs, p.replayed, p.replayedSets = nil, 0, len(p.defined), p.snapshotSets
	return err
}

// record plans a statement, and keeps it for the next script of the session if it defines something.
func (p *Plan) record(s syntax.Statement) error {
	actions, known, found, changes := len(p.actions), maps.Clone(p.facts), p.copied(), p.changes
	visits, external := len(p.visitor.planned), p.catalog.ChangesExternal(s.Body)
	if err := p.visitor.failure(p.store.failure(p.scriptStatement(s))); err != nil {
		return syntax.At(s.Pos, err)
	}
	p.planChanges(actions, visits)
	const partsPerSetting, factsPerPart = 4, 8
	// Each statement reads all settings and facts, and its answer is held until the script runs.
	parts := len(p.settings)*partsPerSetting + len(p.facts)/factsPerPart
	for _, a := range p.actions[actions:] {
		parts += a.result.parts()
		if a.job != nil {
			a.job.source, a.job.at = p.textOf(s), s.Pos
		}
		if a.change != nil {
			a.change.Consent = s.Consents
		}
	}
	if err := p.budget.Spend(parts); err != nil {
		return syntax.At(s.Pos, err)
	}
	if p.changes > changes || external {
		return nil
	}
	definitions := slices.DeleteFunc(tablesFilledBy(s), func(part syntax.Statement) bool {
		return p.catalog.ChangesExternal(part.Body)
	})
	if _, isSet := s.Body.(*syntax.StatementSet); !isSet && len(p.actions) == actions {
		definitions = []syntax.Statement{s}
	}
	for _, s := range definitions {
		text := p.textOf(s) + ";\n"
		if t, ok := s.Body.(*syntax.CreateTable); ok && (p.exports || p.copied() > found) {
			text = p.catalog.Repeat(t) // What it has copied may change.
		}
		p.defined = append(p.defined, text)
		for key, value := range p.facts {
			if _, old := known[key]; !old && key != startFact && !sqljob.IsStoredFact(key) && !isFleeting(key) {
				p.definedFacts[key] = value
			}
		}
	}
	return nil
}

// copied counts how often a statement has used a definition that may change outside the session.
func (p *Plan) copied() int { return p.store.found + p.described + p.visitor.asked }

// isFleeting reports whether each script looks up a fact again.
func isFleeting(key string) bool {
	return strings.HasPrefix(key, sqljob.ColumnsPrefix) || sqljob.IsExternalFact(key)
}

// scriptStatement also plans the statements that need their text, which a Go program lacks.
func (p *Plan) scriptStatement(s syntax.Statement) error {
	switch body := s.Body.(type) {
	case *syntax.CreateMaterializedTable:
		return p.createMaterialized(s, body)
	case *syntax.AlterMaterializedTable:
		return p.alterMaterialized(s, body)
	case *syntax.DropMaterializedTable:
		return p.dropMaterialized(body)
	case *syntax.ShowCreateMaterializedTable:
		return p.showCreateMaterialized(body.Name)
	case *syntax.ResetSession:
		p.catalog, p.defined, p.replayed = binder.NewCatalog(), nil, 0
		p.catalog.Store, p.catalog.Visitor = p.store, p.visitor
		return p.set(&syntax.Set{Reset: true})
	}
	if names := p.catalog.Persists(s.Body); names != nil {
		f, _ := s.Body.(*syntax.CreateFunction)
		if d, drops := s.Body.(*syntax.Drop); f != nil || drops && d.Object == "FUNCTION" {
			return p.persistFunction(names[0], f)
		}
		return p.persist(s, names)
	}
	for _, part := range tablesFilledBy(s) {
		if p.catalog.Persists(part.Body) != nil {
			return syntax.Errorf(part.Pos, "a statement set cannot change the cluster's catalog: create this first")
		}
	}
	return p.statement(s)
}

// fact returns what was looked up under a key, here or by the client of this process, or else looks it up.
func (p *planner) fact(key string, lookUp func() (string, error)) (string, error) {
	if value, ok := p.facts[key]; ok {
		return value, nil
	}
	value, err := lookUp()
	if err == nil && p.facts != nil {
		p.facts[key] = value
	}
	return value, err
}

// readingFiles returns the context in which planning looks at files.
func (p *planner) readingFiles(timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(storage.WithRegistry(context.Background(), p.storage), timeout)
}

// topic returns the schema of a topic.
func (p *planner) topic(name string) (string, error) {
	return p.fact(sqljob.TopicFact(name), func() (schema string, err error) {
		if p.topics != nil {
			schema, err = p.topics(name)
		}
		if schema == "" && err == nil {
			err = binder.ErrNoTopic
		}
		return schema, err
	})
}

const startFact = "start"

// queryStart returns when the client planned the script, so that all workers and attempts agree on the time.
func (p *planner) queryStart() time.Time {
	text, _ := p.fact(startFact, func() (string, error) { return time.Now().Format(time.RFC3339Nano), nil })
	start, _ := time.Parse(time.RFC3339Nano, text)
	return start
}

// Jobs returns the jobs of the script, in order.
func (p *Plan) Jobs() (jobs []*Job) {
	for _, a := range p.actions {
		if a.job != nil {
			jobs = append(jobs, a.job)
		}
	}
	return jobs
}

// ChangesCatalog reports whether a statement of the script changes the cluster's catalog.
func (p *Plan) ChangesCatalog() bool { return p.changes > 0 }

// Sets reports whether the session has a value for a key at each job of the script, or else at the script's end.
func (p *Plan) Sets(key string) bool {
	jobs := p.Jobs()
	if len(jobs) == 0 || key == conf.TableParallelism.Key { // A job has that one under another key.
		return p.settings[key] != ""
	}
	return !slices.ContainsFunc(jobs, func(j *Job) bool { return j.Settings[key] == "" })
}

// Next returns a script without text, with which the session continues after this one.
func (p *Plan) Next() Script {
	return Script{Definitions: strings.Join(p.defined, ""), Facts: p.definedFacts}
}

// Vocabulary returns the words that are known after the script.
func (p *Plan) Vocabulary() sqljob.Vocabulary {
	p.facts = maps.Clone(p.facts) // The jobs do not need what is looked up here.
	v := sqljob.Vocabulary{Keywords: syntax.Keywords(), Functions: functionNames(), Tables: []sqljob.Table{}}
	v.Functions = append(v.Functions, p.userFunctions()...)
	settings, _ := p.parseSettings()
	p.offline = true
	names, _ := p.catalog.Objects(nil, false) // the current database exists
	p.warnAt, p.budget, p.liveTopics = func(syntax.Pos, string) {}, new(binder.Budget), nil
	for _, name := range names {
		t := sqljob.Table{Name: name, Columns: []sqljob.Column{}}
		p.visitor.err = nil
		columns, _ := p.binder(settings).Describe(0, []string{name}) // a view may have lost its table
		for _, c := range columns {
			t.Columns = append(t.Columns, sqljob.Column{Name: c.Name, Type: c.Type.String()})
		}
		v.Tables = append(v.Tables, t)
	}
	return v
}

func functionNames() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(expr.Names(), aggregate.Names()))))
}
