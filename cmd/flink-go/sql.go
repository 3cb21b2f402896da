package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/locations"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sql/shell"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/all"
)

// maxScriptSize bounds what is read as a script.
const maxScriptSize = 16 << 20

// planningStorage reads the schemas and statistics of files. It lasts as long as the process.
var planningStorage = sync.OnceValue(all.Registry)

type sqlFlags struct {
	runFlags
	file, text, init, history string
	format                    string
	asJSON                    bool
	needsCluster              bool // so it looks for one also without -m or -t
}

func newSQL(a *app) *cobra.Command {
	var f sqlFlags
	c := &cobra.Command{
		Use:   "sql [options]",
		Short: "Run Flink SQL in a shell, or from a file, the command line or standard input",
		Example: "  flink-go sql\n" +
			"  flink-go sql -e \"SELECT * FROM 'orders.csv'\"\n" +
			"  flink-go sql -f job.sql -m jobmanager:8081 -p 4 -d",
		Long: `Statements run in order, each to its end. They run in this process, with parallelism 1 unless set.
With -m or -t, each query, INSERT or statement set is submitted as a job whose binary is flink-go.
Configured Raft peers, or a JobManager address other than localhost, count as -m unless you give -t local.

-D sets what SET does. Ctrl-C cancels a query, and any statement that runs in this process.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usage("flink-go sql takes no arguments: give a file with -f, or statements with -e")
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error { return a.sql(c.Context(), f) },
	}
	fl := c.Flags()
	fl.StringVarP(&f.file, "file", "f", "", "`path` of the script; - is standard input")
	fl.StringVarP(&f.text, "execute", "e", "", "`statements` to run")
	fl.StringVarP(&f.init, "init", "i", "", "`path` of a script of definitions and settings, which runs first")
	fl.StringVar(&f.history, "history", "", "`path` of the shell's history (default: ~/.flink-go-sql-history)")
	fl.StringVar(&f.format, "format", "",
		"table (default on a terminal, and fitted to it), full, changelog, csv (default elsewhere) or jsonl")
	fl.BoolVar(&f.asJSON, "json", false, `print each row as a line such as {"op":"+I","row":["1.50",null]}`)
	fl.StringVarP(&f.parallelism, "parallelism", "p", "", "default parallelism of operators")
	fl.StringArrayVar(&f.env, "env", nil, "forward the environment variable `NAME[=value]` to workers; repeatable")
	fl.BoolVarP(&f.detached, "detached", "d", false, "on a cluster, do not wait for an INSERT to finish")
	f.addRestore(fl)
	c.AddCommand(newSQLApply(a))
	return c
}

// sqlClient runs the scripts of one command, each with the definitions of those before it.
type sqlClient struct {
	*app
	flags    sqlFlags
	settings map[string]string // before the first statement
	cluster  *sqlCluster       // nil: jobs run in this process
	last     *session.Plan     // the latest script that was planned
	inShell  bool
	starts   sqljob.Starts // of the jobs of the shell
}

func (a *app) sql(ctx context.Context, f sqlFlags) error {
	s, err := a.newSQLClient(f)
	if err != nil {
		return err
	}
	switch err = s.cluster.close(ctx, s.runAll(ctx)); {
	case errors.Is(err, job.ErrStopped):
		return codeError(exitOK)
	case job.ExitCode(err) == job.ExitInterrupted, errors.Is(err, shell.ErrTerminated):
		return codeError(exitInterrupted)
	case errors.Is(err, syscall.EPIPE):
		return codeError(128 + int(syscall.SIGPIPE))
	}
	return err
}

func (a *app) newSQLClient(f sqlFlags) (*sqlClient, error) {
	defines, err := a.settings(f.runFlags)
	if err != nil {
		return nil, err
	}
	c, err := a.config(defines...)
	if err != nil {
		return nil, err
	}
	target, err := a.targetOf(c)
	if err != nil {
		return nil, err
	}
	s := &sqlClient{app: a, flags: f, settings: sqlSettings(c, defines)}
	embedded := target == "local" || a.jobmanager == "" && a.target == "" && !namesCluster(c) && !f.needsCluster
	switch {
	case f.format != "" && !slices.Contains(sqlFormats, f.format):
		return nil, usage("unknown --format %q: want one of %s", f.format, strings.Join(sqlFormats, ", "))
	case f.format != "" && f.asJSON:
		return nil, usage("--json does not go with --format")
	case embedded && f.detached:
		return nil, usage("-d needs a cluster: add -m or -t")
	case !embedded:
		s.cluster = &sqlCluster{app: *a, conf: c, target: target}
	}
	return s, nil
}

// namesCluster tells whether a configuration says where jobs run. A local address does not, since Flink's default
// configuration has one.
func namesCluster(c *conf.Config) bool {
	_, hasTarget := conf.ExecutionTarget.Lookup(c)
	host, hasHost := conf.RestAddress.Lookup(c)
	return hasTarget || len(c.Peers()) > 0 || hasHost && !conf.IsLoopback(host) && !net.ParseIP(host).IsUnspecified()
}

func (s *sqlClient) runAll(ctx context.Context) error {
	if err := s.define(ctx); err != nil {
		return err
	}
	if s.flags.file == "" && s.flags.text == "" && isTerminal(s.in) {
		return s.shell(ctx)
	}
	script, err := s.readScript(ctx, s.flags)
	if err != nil {
		return err
	}
	return s.runScript(ctx, script)
}

// define plans the script of -i, which may be empty.
func (s *sqlClient) define(ctx context.Context) (err error) {
	var script session.Script
	if s.flags.init != "" {
		if script, err = s.readScript(ctx, sqlFlags{file: s.flags.init}); err != nil {
			return err
		}
	}
	script.Topic, script.Catalog, script.Storage = s.cluster.topics(ctx), s.cluster.catalog(ctx), planningStorage()
	script.Topics = s.cluster.liveTopics(ctx)
	if s.last, err = session.NewPlan(script, s.settings, s.warn); err != nil {
		return err
	}
	if len(s.last.Jobs()) > 0 {
		return usage("%s has a query or an INSERT, but -i takes only definitions and settings: use -f", script.Name)
	}
	if s.last.ChangesCatalog() {
		return usage("%s changes the catalog of the cluster, but -i only prepares the session: use -f", script.Name)
	}
	for _, warning := range conf.SQLWarnings(s.settings) {
		s.warn(warning)
	}
	_, err = session.Visit(ctx, s.last.ExternalChanges()...)
	return err
}

func (s *sqlClient) warn(text string) { _, _ = fmt.Fprintln(&tame{Writer: s.err}, "warning:", text) }

// runScript runs a script in the session. Its definitions are kept unless it has a mistake.
func (s *sqlClient) runScript(ctx context.Context, script session.Script) error {
	earlier := s.last.Next()
	script.Definitions, script.Facts = earlier.Definitions, earlier.Facts
	script.Topic, script.Catalog, script.Storage = s.cluster.topics(ctx), s.cluster.catalog(ctx), planningStorage()
	script.Topics, script.Around = s.cluster.liveTopics(ctx), s.cluster.around(ctx)
	plan, err := session.NewPlan(script, s.settings, s.warn)
	if err == nil && s.inShell { // There, a SET is later than the command.
		err = plan.Admit(ctx, s.starts)
	} else if err == nil {
		err = plan.CheckSnapshots(ctx, s.cluster == nil)
	}
	if err == nil {
		err = s.check(ctx, plan)
	}
	if err != nil {
		return err
	}
	s.last = plan
	var output sqlOutput // of the latest statement that has rows
	var written []string // the names of the INSERTs that have started or finished
	var failed string    // the name of an INSERT that has returned an error
	o := session.Options{
		Results: func(h session.Header) session.ResultWriter {
			output = s.output(h)
			return output
		},
		Execute: func(ctx context.Context, j *session.Job) error {
			err := s.runJob(ctx, j)
			if err != nil && j.Query && !j.HasAllRows() {
				output.Incomplete()
			}
			if err == nil && !j.Query {
				written = append(written, j.Name)
			} else if !j.Query {
				failed = j.Name
			}
			return err
		},
	}
	if s.cluster != nil {
		o.Command, o.Change, o.Settle = s.cluster.command, s.change, s.settle
	}
	err = plan.Run(ctx, o)
	if err != nil && written != nil {
		s.warn(earlyEnd(written, failed))
	}
	return err
}

// earlyEnd says what a rerun of an unfinished script would write twice. failed is "" if no INSERT has ended it.
func earlyEnd(written []string, failed string) string {
	text := fmt.Sprintf("the script has not reached its end, but its jobs %q run or have finished. Remove their "+
		"INSERTs before you run it again, or they write their rows twice", written)
	if failed != "" {
		text += fmt.Sprintf(". If the job %q has started, it may have written rows too", failed)
	}
	return text
}

// check finds what would keep a script from running on a cluster. That is only a warning if it runs in this process.
func (s *sqlClient) check(ctx context.Context, plan *session.Plan) error {
	if s.cluster != nil {
		return s.cluster.check(ctx, plan, s.warn)
	}
	if jobs := plan.Jobs(); len(jobs) > 0 { // Each is shipped with the whole script.
		if _, err := withZone(jobs[0].BareSpec()).Encode(); err != nil {
			s.warn(err.Error())
		}
	}
	return nil
}

func (s *sqlClient) change(ctx context.Context, r catalog.Request) error {
	if err := s.cluster.connect(ctx); err != nil {
		return err
	}
	return s.changed(ctx, s.cluster.changes.Apply(ctx, s.cluster.client, r, s.warn))
}

func (s *sqlClient) settle(ctx context.Context) error {
	return s.changed(ctx, s.cluster.changes.Settle(ctx, s.cluster.client, s.warn))
}

// changed turns the error of a change that continues without this client into a warning.
func (s *sqlClient) changed(ctx context.Context, err error) error {
	if _, continues := errors.AsType[*sqlcluster.UnfinishedError](err); continues {
		s.warn(err.Error())
		return ctx.Err()
	}
	return err
}

func (s *sqlClient) runJob(ctx context.Context, j *session.Job) error {
	switch {
	case s.cluster == nil:
		return s.executeEmbedded(ctx, j)
	case j.Query:
		return s.cluster.query(ctx, s.flags, j)
	default:
		f := s.flags
		f.detached = (f.detached || s.inShell) && !conf.TableDMLSync.In(j.Settings) // as in Flink's client
		return s.submitSQL(ctx, f, j)
	}
}

func (s *sqlClient) shell(ctx context.Context) error {
	if !isTerminal(s.out) {
		return usage("The shell needs a terminal for its output. Give a script with -f, with -e or on standard input.")
	}
	history := s.flags.history
	if home, _ := lookupEnv(s.environ, "HOME"); history == "" && home != "" {
		history = filepath.Join(home, ".flink-go-sql-history")
	}
	s.inShell, s.starts = true, sqljob.Starts{}
	return (&shell.Shell{
		Execute: func(ctx context.Context, statement string) error {
			err := s.runScript(ctx, session.Script{Name: "<input>", Text: []byte(statement)})
			if failed, ok := errors.AsType[*job.ExecutionError](err); job.ExitCode(err) == job.ExitInterrupted ||
				ok && failed.Status == core.JobCanceled {
				return context.Canceled
			}
			if _, said := errors.AsType[codeError](err); said {
				return errors.New("the statement has failed, for the reason above")
			}
			return err
		},
		Vocabulary: func() sqljob.Vocabulary { return s.last.Vocabulary() },
		Topics:     s.cluster.topicNames, SetFormat: s.setFormat,
		HistoryFile: history, Out: s.out, Err: &tame{Writer: s.err},
	}).Run(ctx)
}

func isTerminal(stream any) bool {
	f, isFile := stream.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}

func (a *app) readScript(ctx context.Context, f sqlFlags) (session.Script, error) {
	script, in := session.Script{Name: "<stdin>"}, a.in
	switch {
	case f.text != "" && f.file != "":
		return script, usage("-e does not go with -f")
	case f.text != "":
		return session.Script{Name: "<command line>", Text: []byte(f.text)}, nil
	case f.file != "" && f.file != "-":
		file, err := os.Open(f.file)
		if err != nil {
			return script, usage("The script cannot be read: %v", err)
		}
		defer file.Close()
		script.Name, in = f.file, file
	}
	var text []byte
	read := make(chan error, 1)
	go func() { // a pipe may never end, and then this ends with the process
		var err error
		text, err = io.ReadAll(io.LimitReader(in, maxScriptSize+1))
		read <- err
	}()
	select {
	case <-ctx.Done():
		return script, ctx.Err()
	case err := <-read:
		script.Text = text
		if err != nil {
			return script, usage("The script cannot be read: %v", err)
		} else if len(text) > maxScriptSize {
			return script, usage("%s is larger than %d MiB: is it a script?", script.Name, maxScriptSize>>20)
		}
		return script, nil
	}
}

// sqlSettings are those with which a script begins: what the configuration says about plans and encryption, and the
// command line.
func sqlSettings(c *conf.Config, defines []string) map[string]string {
	settings := map[string]string{conf.ParallelismDefault.Key: "1"}
	for key, value := range c.Settings() {
		if conf.IsSQLKey(key) || conf.IsPlannerKey(key) || conf.IsEncryptionKey(key) && c.S3Encryption() != "" {
			settings[key] = value
		}
	}
	for _, define := range defines {
		key, value, _ := strings.Cut(define, "=")
		settings[locations.CurrentKey(strings.TrimSpace(key))] = strings.TrimSpace(value)
	}
	return settings
}

// executeEmbedded runs a job in this process. Package job takes its configuration from the environment.
func (a *app) executeEmbedded(ctx context.Context, j *session.Job) error {
	settings, err := json.Marshal(j.RuntimeSettings())
	if err != nil {
		return err
	}
	err = errors.Join(os.Setenv(job.EnvSettings, string(settings)), os.Unsetenv(job.EnvRole))
	if a.configDir != "" {
		err = errors.Join(err, os.Setenv(conf.EnvConfDir, a.configDir))
	}
	if err != nil {
		return err
	}
	return executeSQL(ctx, j)
}

func executeSQL(ctx context.Context, j *session.Job) error {
	var options []job.Option
	for name, scheme := range all.Schemes() {
		options = append(options, job.Storage(name, scheme))
	}
	_, err := job.Execute(ctx, j.Name, j.Build, options...)
	return err
}
