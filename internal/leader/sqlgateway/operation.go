package sqlgateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/healthwatch"
	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/client/tablereader"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/leader/sqlpool"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// Status is that of an Operation, in Flink's words.
type Status string

// A query is Finished when its job is submitted, and may still fail or be canceled.
const (
	Running  Status = "RUNNING"
	Finished Status = "FINISHED"
	Failed   Status = "ERROR"
	Canceled Status = "CANCELED"
	Closed   Status = "CLOSED"
)

// Statement is what a client wants executed.
type Statement struct {
	Text     string
	Settings map[string]string // for this statement only
	// OnlyDefine refuses a statement that has a result or a job.
	OnlyDefine bool
	// At and Explain are those of a sqljob.Question.
	At      *int
	Explain bool

	// Parameters and Client are those of a sqljob.Script.
	Parameters []sqljob.Parameter
	Client     *sqljob.Client
	// Planned takes the place of Text. If it needs a job, its result is no query, and its client submits that.
	Planned *sqljob.Spec
}

// Operation is a statement, and its result.
type Operation struct {
	Handle string

	s      *Session
	ctx    context.Context // ends with the operation's work
	cancel context.CancelFunc
	ready  chan struct{} // closed when result is set, or never will be
	result Result        // without rows
	// A query has one of these.
	query  *sqlcluster.Query
	inline *sqlpool.Result
	// These are for the warnings of those two, and belong to the fetch in progress.
	watch      healthwatch.Warnings
	toldInline bool

	fetching sync.Mutex // one fetch at a time

	status Status
	err    error
	rows   []byte // that no page has had yet
	held   int    // the bytes of such rows in inline
	next   int64  // the token of the next page
	last   Result // the page before it
}

// Result is a page of the result of an operation.
type Result struct {
	Columns    []sqljob.ResultColumn // nil: the result is not ready
	HasContent bool
	Query      bool
	Updating   bool       // the query also retracts rows
	Job        core.JobID // zero: there is none
	Warnings   []string   // all so far
	News       []string   // those that the page before did not have, or whose counts are worth telling again
	Client     *sqljob.ClientAnswer
	Waiting    string // in one page, what that job waits for
	Format     string
	Rows       []byte // a JSON array, without its brackets
	End        bool   // then it has no rows
}

// Execute begins a statement, after the earlier ones of the session.
func (s *Session) Execute(statement Statement) (*Operation, error) {
	g := s.g
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := s.makeRoom(); err != nil {
		return nil, err
	}
	held := len(s.script.Definitions) + len(s.openSet) + sizeOf(s.settings)
	if held+len(statement.Text)+sizeOf(statement.Settings) > maxText {
		return nil, errTooLong
	}
	o := &Operation{Handle: uuid.NewString(), s: s, status: Running, ready: make(chan struct{})}
	o.ctx, o.cancel = context.WithCancel(g.ctx)
	turn := s.planned
	s.operations, s.planned = append(s.operations, o), o.ready
	g.running.Go(func() {
		<-turn
		o.run(statement)
	})
	return o, nil
}

func (s *Session) makeRoom() error {
	active := 0
	for _, o := range s.operations {
		if o.ctx.Err() == nil {
			active++
		}
	}
	switch {
	case s.g.sessions[s.Handle] != s:
		return refuse(core.NotFound, "the session was closed")
	case active >= maxActive:
		return refuse(core.NoResource, "the session has %d operations that have not ended: close one", active)
	case len(s.operations) >= maxOperations:
		i := slices.IndexFunc(s.operations, func(o *Operation) bool { return o.ctx.Err() != nil })
		s.operations = slices.Delete(s.operations, i, i+1)
	}
	return s.g.checkBuffered()
}

func (g *Gateway) checkBuffered() error {
	buffered := 0
	for _, s := range g.sessions {
		for _, o := range s.operations {
			buffered += len(o.rows) + o.held + len(o.last.Rows)
		}
	}
	if buffered > maxBuffered {
		return refuse(core.NoResource, "the results of open operations exceed %d MiB: fetch or close them",
			maxBuffered>>20)
	}
	return nil
}

// Operation finds an operation of the session.
func (s *Session) Operation(handle string) (*Operation, error) {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	i := slices.IndexFunc(s.operations, func(o *Operation) bool { return o.Handle == handle })
	if i < 0 {
		return nil, refuse(core.NotFound, "the session has no operation '%.40s'", handle)
	}
	return s.operations[i], nil
}

func (o *Operation) run(statement Statement) {
	g := o.s.g
	rows, err := o.start(statement)
	g.mu.Lock()
	if _, continues := errors.AsType[*sqlcluster.UnfinishedError](err); continues && o.err != nil {
		o.err = fmt.Errorf("%w, but %w", o.err, err)
	} else if err != nil {
		o.end(Failed, err)
	} else if o.status == Running {
		o.status, o.rows = Finished, rows
	}
	if o.query == nil && o.inline == nil {
		o.cancel()
	}
	close(o.ready)
	g.mu.Unlock()
	if o.inline != nil {
		<-o.ctx.Done()
		o.inline.Close()
	}
	if o.query == nil {
		return
	}
	o.query.KeepAlive(o.ctx, g.cfg.HeartbeatInterval, g.cfg.HeartbeatTimeout)
	if g.ctx.Err() == nil {
		if err := o.query.Cancel(g.ctx); err != nil {
			g.cfg.Log.Warn("the job of a closed query was not canceled", "job", o.query.Job, "error", err)
		}
	}
}

// showWarnings is for Flink's clients, which have no place for the warnings of a query or an INSERT.
var showWarnings = regexp.MustCompile(`(?i)^(\s|--.*\n)*SHOW\s+WARNINGS[\s;]*$`)

// start plans a statement, submits its job if it has one, and returns the rows that are known then.
func (o *Operation) start(statement Statement) (rows []byte, err error) {
	if showWarnings.MatchString(statement.Text) {
		o.result = Result{Columns: sqljob.TextColumns("warning"), HasContent: true}
		return encodeRows(slices.Collect(slices.Chunk(o.latestWarnings(), 1))), nil
	}
	g := o.s.g
	a, err := o.plan(statement)
	if err != nil {
		return nil, err
	}
	o.result = Result{Columns: a.Columns, HasContent: true, Query: o.inline != nil || a.Job != nil && a.Columns != nil}
	o.result.Updating, o.result.Client = a.Updating, a.Client
	o.warn(append(o.s.unreported, a.Warnings()...))
	o.s.unreported = nil
	if a.Exceeded != "" {
		o.warn([]string{"the query runs as a job, because " + a.Exceeded})
	}
	if len(a.Visits) > 0 {
		if _, err := g.cfg.RunErrand(o.ctx, &sqljob.Spec{Errand: errandFor(a.Visits...)}); err != nil {
			return nil, cmp.Or(o.ctx.Err(), mistake(err))
		}
	}
	warn := func(text string) { o.warn([]string{text}) }
	if a.Change != nil {
		err := sqlcluster.Change(o.ctx, g.cfg.Client, *a.Change, warn)
		if err != nil && o.ctx.Err() != nil {
			return nil, err
		} else if err != nil {
			return nil, mistake(err)
		}
	}
	switch {
	case o.inline != nil:
	case a.Command != nil:
		var columns []string
		if columns, a.Rows, err = sqlcluster.Run(o.ctx, g.cfg.Client, *a.Command, warn); columns == nil {
			o.result.HasContent, columns, a.Rows = false, []string{"result"}, [][]string{{"OK"}}
		}
		o.result.Columns = sqljob.TextColumns(columns...)
	case o.result.Query:
		err = o.submit(a, g.cfg.HeartbeatTimeout)
		o.query = &sqlcluster.Query{Client: g.cfg.Client, Job: o.result.Job, MaxRows: a.MaxRows}
	case a.Job != nil:
		if err = o.submit(a, 0); err == nil && conf.TableDMLSync.In(a.Settings) {
			err = o.awaitJob()
		}
		o.result.Columns, a.Rows = sqljob.TextColumns("job id"), [][]string{{o.result.Job.String()}}
	case a.Columns == nil:
		// Flink's clients show rows only if there is content.
		o.result.HasContent, o.result.Columns = o.result.Warnings != nil, sqljob.TextColumns("result")
		a.Rows = [][]string{{"OK"}}
		for _, warning := range o.result.Warnings {
			a.Rows = append(a.Rows, []string{"warning: " + warning})
		}
	}
	return encodeRows(a.Rows), err
}

func encodeRows(all [][]string) (rows []byte) {
	for _, cells := range all {
		row, _ := json.Marshal(map[string]any{"kind": "INSERT", "fields": cells}) // strings always encode
		rows = append(append(rows, row...), ',')
	}
	return rows
}

// warn adds warnings to the result, the log and SHOW WARNINGS.
func (o *Operation) warn(warnings []string) {
	for _, warning := range warnings {
		o.s.g.cfg.Log.Warn("SQL statement", "operation", o.Handle, "warning", warning)
		o.result.Warnings = append(o.result.Warnings, warning)
	}
	o.s.warnings, o.s.warningJob = o.result.Warnings, o.result.Job
}

// latestWarnings returns those of the session's latest statement, and those that its job has by now.
func (o *Operation) latestWarnings() []string {
	if o.s.warningJob == (core.JobID{}) {
		return o.s.warnings
	}
	return slices.Concat(o.s.warnings, new(healthwatch.Warnings).Last(o.ctx, o.s.g.cfg.Client, o.s.warningJob))
}

func (o *Operation) submit(a *sqljob.Answer, clientTimeout time.Duration) error {
	o.result.Job = core.NewJobID()
	warnings, err := o.s.g.cfg.Submit(o.ctx, o.result.Job, a, clientTimeout)
	o.warn(warnings)
	return err
}

// awaitJob waits for the end of an INSERT. If the operation ends first, the job keeps running.
func (o *Operation) awaitJob() error {
	r, err := o.s.g.cfg.Client.Result(o.ctx, o.result.Job)
	if err != nil {
		return err
	}
	for _, w := range drops.Warnings(r.Accumulators) { // not by warn, since SHOW WARNINGS asks the job
		o.result.Warnings = append(slices.Clip(o.result.Warnings), w.Text)
	}
	if err := sqlcluster.Failure(r); err != nil {
		return mistake(err)
	}
	return nil
}

// Plan says what a statement would do, and neither runs it nor changes the session.
func (s *Session) Plan(ctx context.Context, statement Statement) (*sqljob.Answer, error) {
	q, _ := s.question(statement)
	return s.g.describing(ctx, q, false, s.g.cfg.Ask)
}

func (s *Session) question(statement Statement) (sqljob.Question, *tablereader.Snapshot) {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	script := s.script
	script.Name, script.Text, script.Parameters = "statement", []byte(statement.Text), statement.Parameters
	script.Client = statement.Client
	return sqljob.Question{
		Script: script, Settings: s.settings, Overrides: statement.Settings, At: statement.At, Explain: statement.Explain,
		OpenSet: s.openSet, ReadOnly: s.readOnly, Planned: statement.Planned,
	}, s.snapshot
}

// plan also adds what a statement defines to its session, and begins a query that needs no job.
func (o *Operation) plan(statement Statement) (a *sqljob.Answer, err error) {
	s, g := o.s, o.s.g
	q, snapshot := s.question(statement)
	ask := g.cfg.Ask
	if q.Run = g.cfg.Run != nil && !statement.OnlyDefine; q.Run {
		ask = func(ctx context.Context, q sqljob.Question) (a *sqljob.Answer, err error) {
			a, o.inline, err = g.cfg.Run(ctx, q, snapshot)
			return a, err
		}
	}
	if a, err = g.describing(o.ctx, q, true, ask); err != nil {
		return nil, asMistake(err)
	}
	if a.Job != nil && !q.ReadOnly && !statement.OnlyDefine { // A refused statement must define nothing.
		if err := s.starts.Admit(o.ctx, a.Start, a.JobSettings, g.cfg.ReadSnapshot); err != nil {
			a.Error = err.Error()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if o.inline != nil && o.status == Running {
		var warning string
		if o.held, warning = o.inline.Held(); warning != "" {
			s.unreported, o.toldInline = append(s.unreported, warning), true
		}
	}
	switch {
	case a.Error != "":
		s.openSet = a.OpenSet // A set that cannot be planned is over.
		return nil, &Mistake{a.Error, a.SQLState}
	case statement.OnlyDefine && (a.Job != nil || a.Command != nil || a.Columns != nil):
		return nil, &Mistake{Text: "a session is configured with CREATE, DROP, USE, SET and RESET: execute other " +
			"statements"}
	case a.Exceeded != "" && (s.readOnly || snapshot != nil):
		return nil, refuse(core.NoResource, "the query was stopped, because %s; a job cannot take it over for the role "+
			"query, or in REPEATABLE READ", a.Exceeded)
	case s.readOnly && !onlyReads(a):
		return nil, ErrReadOnly
	case snapshot != nil && a.Job != nil:
		return nil, &Mistake{Text: "REPEATABLE READ covers only materialized tables, and this statement needs a " +
			"job: use READ COMMITTED"}
	}
	if o.status == Running && statement.At == nil {
		s.script, s.vocabulary, s.openSet = a.Next, nil, a.OpenSet
		if len(statement.Settings) == 0 {
			s.current = a.Settings
		}
	}
	return a, o.ctx.Err()
}

func onlyReads(a *sqljob.Answer) bool {
	return a.Job == nil && a.Change == nil && len(a.Visits) == 0 &&
		(a.Command == nil || a.Command.Kind == sqljob.Flush || strings.HasPrefix(string(a.Command.Kind), "SHOW "))
}

// Mistake is an error in a statement.
type Mistake struct{ Text, SQLState string }

func mistake(err error) error { return &Mistake{err.Error(), sqlerr.State(err)} }

func (m *Mistake) Error() string { return m.Text }

// end stops the work of an operation and drops its rows. The first reason stays. The caller holds the lock.
func (o *Operation) end(status Status, reason error) {
	if o.err == nil {
		o.status, o.err = status, reason
	}
	o.rows, o.held, o.last = nil, 0, Result{}
	o.cancel()
}

// Status returns the current one.
func (o *Operation) Status() Status {
	o.s.g.mu.Lock()
	defer o.s.g.mu.Unlock()
	return o.status
}

// Wait returns the outcome of a statement that is no query.
func (o *Operation) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-o.ready:
	}
	o.s.g.mu.Lock()
	defer o.s.g.mu.Unlock()
	return o.err
}

// Cancel stops an operation that has not ended, and the job of a query. It returns the status after that.
func (o *Operation) Cancel() Status {
	o.s.g.mu.Lock()
	defer o.s.g.mu.Unlock()
	if o.ctx.Err() == nil {
		o.end(Canceled, refuse(core.Canceled, "the operation was canceled"))
	}
	return o.status
}

// Close cancels an operation and forgets it.
func (o *Operation) Close() {
	o.s.g.mu.Lock()
	defer o.s.g.mu.Unlock()
	o.end(Closed, refuse(core.Canceled, "the operation was closed"))
	o.s.operations = slices.DeleteFunc(o.s.operations, func(other *Operation) bool { return other == o })
}

// Fetch returns the page of a token. Tokens count from 0, and the latest may be repeated. The page of a query may be
// empty, after a wait of about a second.
func (o *Operation) Fetch(token int64, format string) (Result, error) {
	o.fetching.Lock()
	defer o.fetching.Unlock()
	mu := &o.s.g.mu
	mu.Lock()
	defer mu.Unlock()
	switch {
	case o.err != nil:
		return Result{}, o.err
	case o.status == Running:
		return Result{}, nil
	case o.next > 0 && token == o.next-1 || o.last.End && token == o.next:
		return o.last, nil
	case token != o.next:
		return Result{}, refuse(core.Invalid, "the next token is %d, not %d; only the latest may be repeated",
			o.next, token)
	}
	page := o.result
	page.Format, page.Rows, page.End = format, o.rows, !page.Query && len(o.rows) == 0
	o.rows, o.held, o.last = nil, 0, Result{}
	if token == 0 {
		page.News = slices.Clip(page.Warnings)
	}
	if page.Query {
		err := o.s.g.checkBuffered()
		if err != nil {
			return Result{}, err
		}
		// Not under the request's context: rows that were taken must reach last, even if the client has gone.
		mu.Unlock()
		err = o.fill(&page)
		mu.Lock()
		if page.End = err == io.EOF; page.End { //nolint:errorlint // That of a broken connection is no end of the rows.
			o.cancel()
		} else if err = cmp.Or(o.err, err); err != nil {
			o.end(Failed, err)
			return Result{}, o.err
		}
	}
	if !page.Query || format != sqljob.FormatPacked {
		page.Rows = bytes.TrimSuffix(page.Rows, []byte(","))
	}
	o.last, o.next = page, o.next+1
	return page, nil
}

// fill gives a page the next rows of a query, and the warnings that have come with them.
func (o *Operation) fill(page *Result) (err error) {
	if o.inline != nil {
		page.Rows, err = o.inline.Next(page.Format)
		if _, warning := o.inline.Held(); warning != "" && !o.toldInline && errors.Is(err, io.EOF) {
			page.Warnings, page.News = append(slices.Clip(page.Warnings), warning), append(page.News, warning)
		}
		return asMistake(err)
	}
	page.Waiting = o.query.Waiting(o.ctx)
	look := o.watch.Poll
	if page.Rows, err = o.query.Next(o.ctx, page.Format); errors.Is(err, io.EOF) {
		look, err = o.watch.Last, io.EOF
	} else if err != nil {
		return mistake(err)
	}
	page.News = append(page.News, look(o.ctx, o.query.Client, o.query.Job)...)
	page.Warnings = slices.Concat(page.Warnings, o.watch.Current())
	return err
}

func asMistake(err error) error {
	if failure, ok := errors.AsType[*sqlpool.QueryError](err); ok {
		return &Mistake{failure.Text, failure.SQLState}
	}
	return err
}
