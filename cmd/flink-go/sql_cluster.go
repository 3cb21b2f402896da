package main

import (
	"cmp"
	"context"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/client/healthwatch"
	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
)

const sqlJobVerb = sqljob.Verb

// catalogTimeout is long enough for a change of leader.
const catalogTimeout = 15 * time.Second

// catalogPatience is how long a statement waits for a JobManager that it has reached, which may be overloaded.
const catalogPatience = time.Minute

// sqlCluster is where the jobs of a SQL client run. It connects at the first query or command.
type sqlCluster struct {
	app    app // a copy, which a cluster on Kubernetes, YARN or Mesos changes
	conf   *conf.Config
	target target
	client *rest.Client

	changes                          sqlcluster.Changes
	warned, knowsZone, knowsSettings bool
}

// check precedes the first job of a script, so that nothing is submitted if a later one cannot be.
func (c *sqlCluster) check(ctx context.Context, plan *session.Plan, warn func(string)) error {
	for _, j := range plan.Jobs() {
		if j.Query && c.target.perJob() {
			return errors.New("SELECT does not run on a per-job cluster: use a session cluster, or leave out -t")
		}
		if !c.warned && j.HoldsSecret() {
			c.warned = true
			warn("the script seems to hold a secret, which the cluster stores unencrypted with the job")
		}
		c.warnOfZone(ctx, j, warn)
	}
	c.warnOfClusterSettings(ctx, plan, warn)
	return nil
}

func (c *sqlCluster) connect(ctx context.Context) (err error) {
	switch {
	case c.client != nil:
		return nil
	case c.target.perJob():
		return errors.New("this statement needs a session cluster; to use a running per-job cluster, " +
			"give its address with -m")
	case c.target.engine() != "":
		if err := c.app.find(ctx, c.conf, c.target); err != nil {
			return err
		}
		if c.conf, err = c.app.config(); err != nil {
			return err
		}
	}
	c.client, err = c.app.connect(c.conf, c.app.address(c.conf))
	return err
}

// close returns the outcome of the command. c may be nil.
func (c *sqlCluster) close(ctx context.Context, err error) error {
	if c == nil || c.client == nil {
		return err
	}
	c.client.Close()
	return c.app.release(ctx, err)
}

func (c *sqlCluster) command(ctx context.Context, command sqljob.Command) (_ []string, _ [][]string, err error) {
	if command.SavepointDir != "" {
		command.SavepointDir, err = location(command.SavepointDir)
	}
	if err == nil {
		err = c.connect(ctx)
	}
	if err != nil {
		return nil, nil, err
	}
	return sqlcluster.Run(ctx, c.client, command, func(text string) { _, _ = fmt.Fprintln(c.app.err, printable(text)) })
}

// catalog returns the Catalog of a script. c may be nil.
func (c *sqlCluster) catalog(ctx context.Context) func() (*catalog.Catalog, error) {
	if c == nil || c.target.perJob() {
		return nil
	}
	return func() (*catalog.Catalog, error) { return c.around(ctx)("") }
}

// around returns the Around of a script, which reads the whole catalog for "".
func (c *sqlCluster) around(ctx context.Context) func(name string) (*catalog.Catalog, error) {
	return func(name string) (*catalog.Catalog, error) {
		// The shell also asks for it when the statement is over, to complete a word.
		brief, cancel := context.WithTimeout(context.WithoutCancel(ctx), catalogTimeout)
		defer cancel()
		if err := c.connect(brief); err != nil {
			return nil, err
		}
		ctx, giveUp := context.WithTimeout(ctx, catalogPatience)
		defer giveUp()
		if ctx.Err() != nil {
			ctx = brief
		}
		if name == "" {
			return sqlcluster.Catalog(ctx, c.client)
		}
		return sqlcluster.Around(ctx, c.client, name)
	}
}

// topics returns the Topic of a script. c may be nil.
func (c *sqlCluster) topics(ctx context.Context) func(string) (string, error) {
	if c == nil || c.target.perJob() {
		return nil
	}
	return func(name string) (string, error) {
		if err := c.connect(ctx); err != nil {
			return "", err
		}
		return sqlcluster.TopicSchema(ctx, c.client, name)
	}
}

// liveTopics returns the Topics of a script. c may be nil.
func (c *sqlCluster) liveTopics(ctx context.Context) func() ([]string, error) {
	if c == nil || c.target.perJob() {
		return nil
	}
	return func() ([]string, error) {
		if err := c.connect(ctx); err != nil {
			return nil, err
		}
		return c.client.TopicNames(ctx)
	}
}

// topicNames returns those that jobs publish, or none if the cluster does not answer. c may be nil.
func (c *sqlCluster) topicNames(ctx context.Context) (names []string) {
	if list := c.liveTopics(ctx); list != nil {
		names, _ = list() // The next statement reports an error.
	}
	return names
}

// query runs a SELECT and prints its rows. Its job, if it needs one, does not outlive it.
func (c *sqlCluster) query(ctx context.Context, f sqlFlags, j *session.Job) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	brokenPipe := make(chan os.Signal, 1) // a write then fails, instead of ending the process before the job
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	warn := func(text string) { _, _ = fmt.Fprintln(&tame{Writer: c.app.err}, "warning:", text) }
	if j.MayRunInline() {
		ran, err := sqlcluster.QueryInline(ctx, c.client, withZone(j.Spec()), j.Header().Described(), j.Deliver, warn)
		if ran || err != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	args, remove, err := writeSQLProgram(j.Spec())
	if err != nil {
		return err
	}
	defer remove()
	environ, err := c.app.programEnviron(jobSettings(sqlDefines(j)), f.env)
	if err != nil {
		return err
	}
	g, binary, err := c.app.planUpgrade(ctx, c.conf, c.client, &program{binary: args[0]}, args, environ)
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	q := &sqlcluster.Query{Client: c.client, Job: g.ID}
	g.ClientTimeout = conf.ClientHeartbeatTimeout.Get(c.conf)
	if err = c.client.Submit(ctx, g, binary); err == nil {
		var warnings healthwatch.Warnings
		defer func() { c.warnAll(warnings.Last(ctx, c.client, q.Job)) }()
		err = c.follow(ctx, q, j, &warnings)
	} else if ctx.Err() == nil {
		return err
	}
	if err != nil {
		if left := q.Cancel(ctx); left != nil {
			warn(left.Error())
		}
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

func (c *sqlCluster) warnAll(warnings []string) {
	for _, text := range warnings {
		_, _ = fmt.Fprintln(c.app.err, "warning:", printable(text))
	}
}

func (c *sqlCluster) follow(ctx context.Context, q *sqlcluster.Query, j *session.Job, w *healthwatch.Warnings) error {
	ctx, stop := context.WithCancel(ctx)
	var beating sync.WaitGroup
	defer beating.Wait()
	defer stop()
	beating.Go(func() {
		q.KeepAlive(ctx, conf.ClientHeartbeatInterval.Get(c.conf), conf.ClientHeartbeatTimeout.Get(c.conf))
	})
	var health healthwatch.Watch
	for {
		page, err := q.Next(ctx, sqljob.FormatPacked)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := j.Deliver(page); err != nil {
			return err
		}
		if waiting := q.Waiting(ctx); waiting != "" {
			_, _ = fmt.Fprintln(c.app.err, printable(waiting))
		}
		c.warnAll(w.Poll(ctx, c.client, q.Job))
		if len(page) > 0 {
			continue
		}
		if warning := health.Poll(ctx, c.client, q.Job); warning != "" {
			_, _ = fmt.Fprintln(c.app.err, "warning:", printable(warning))
		}
	}
}

// sqlDefines are the settings of a job, as key=value.
func sqlDefines(j *session.Job) (defines []string) {
	settings := j.RuntimeSettings()
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		defines = append(defines, key+"="+settings[key])
	}
	return defines
}

// writeSQLProgram returns the binary and the arguments that run a job of a script. remove deletes their files.
func writeSQLProgram(spec sqljob.Spec) (args []string, remove func(), err error) {
	content, err := withZone(spec).Encode()
	if err != nil {
		return nil, nil, err
	}
	dir, err := os.MkdirTemp("", "flink-go-sql-")
	if err != nil {
		return nil, nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) }
	binary, sideFile := filepath.Join(dir, sqljob.ProgramName), filepath.Join(dir, "job.json")
	if err := errors.Join(copyOwnBinary(binary), os.WriteFile(sideFile, content, 0o600)); err != nil {
		remove()
		return nil, nil, fmt.Errorf("prepare the job: %w", err)
	}
	return []string{binary, sqlJobVerb, sideFile}, remove, nil
}

// submitSQL runs a job of a script as flink-go run does a program.
func (a *app) submitSQL(ctx context.Context, f sqlFlags, j *session.Job) error {
	args, remove, err := writeSQLProgram(j.Spec())
	if err != nil {
		return err
	}
	defer remove()
	own := *a // a per-job cluster belongs to one job
	own.defines = sqlDefines(j)
	if f.asJSON {
		own.outcomes, own.out = a.out, a.err
	}
	return own.release(ctx, own.run(ctx, runFlags{detached: f.detached, env: f.env}, args))
}

// copyOwnBinary leaves out the debug information, with which the binary may exceed the upload limit.
func copyOwnBinary(to string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return copyProgram(self, to, int64(conf.RestServerMaxContentLength.Default*3/4))
}

// copyProgram cuts a 64-bit ELF file of more than maxWhole bytes after the segments that are loaded. The kernel copies
// the content, which is much cheaper than reading it into fresh memory.
func copyProgram(from, to string, maxWhole int64) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700) //nolint:gosec // it is a program
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	f, err := elf.NewFile(in)
	if err != nil || f.Class != elf.ELFCLASS64 || info.Size() <= maxWhole {
		_, err = io.Copy(out, in)
		return err
	}
	var end uint64
	for _, segment := range f.Progs {
		end = max(end, segment.Off+segment.Filesz)
	}
	_, err = io.CopyN(out, in, int64(end))
	_, offsetErr := out.WriteAt(make([]byte, 8), 0x28) // the offset of the section headers
	_, countErr := out.WriteAt(make([]byte, 4), 0x3c)  // their number, and that of their names
	return errors.Join(err, offsetErr, countErr)
}

func newSQLJob() *cobra.Command {
	var answers, responds bool
	c := &cobra.Command{
		Use: sqlJobVerb, Hidden: true,
		RunE: func(c *cobra.Command, args []string) error {
			if responds {
				return respond(c.Context())
			}
			if err := cobra.ExactArgs(1)(c, args); err != nil {
				return err
			}
			content, err := job.ReadFile(args[0])
			if err != nil {
				return err
			}
			if answers {
				return answerOnce(content)
			}
			var shipped sqljob.Spec
			if err := json.Unmarshal(content, &shipped); err != nil {
				return fmt.Errorf("read %s: %w", args[0], err)
			}
			if err := fileaccess.Enforce(shipped.Access...); err != nil {
				return err
			}
			j, err := shippedJob(shipped)
			if err != nil {
				return err
			}
			if shipped.Check != nil {
				j = checkJob(j, shipped.Check)
			}
			if j.Query {
				j.Collect()
			}
			// The client has passed the job's settings this way too, and a rescale changes them only there.
			if text := os.Getenv(job.EnvSettings); text != "" {
				if err := json.Unmarshal([]byte(text), &j.Settings); err != nil {
					return fmt.Errorf("read %s: %w", job.EnvSettings, err)
				}
			}
			// Package job takes the signals, and may ask whether to cancel.
			if err = executeSQL(context.WithoutCancel(c.Context()), j); job.ExitCode(err) == job.ExitInterrupted {
				return codeError(exitInterrupted)
			}
			return err
		},
	}
	c.Flags().BoolVar(&answers, sqljob.AnswerFlag[len("--"):], false, "plan a statement")
	c.Flags().BoolVar(&responds, sqljob.RespondFlag[len("--"):], false, "serve the SQL gateway")
	return c
}
