package application

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/leader/planner"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	maxTail   = 2 << 10
	maxPlan   = 2 * shipped.MaxModels
	maxScript = 1 << 20
)

// program is the manifest's binary, or flink-go for a script, ready to run. The administrator has chosen it, so unlike
// an uploaded one it runs unconfined, with the JobManager's environment.
type program struct {
	path, name string
	args       []string
	environ    []string
	settings   map[string]string // that a script sets
}

// open fetches the program into the Controller's directory, where it stays until the next call.
func (c *Controller) open(ctx context.Context) (*program, error) {
	settings := c.Manifest.conf
	p := &program{
		path: conf.ApplicationProgram.Get(settings), name: c.Manifest.fileName(),
		args: conf.ApplicationArgs.Get(settings),
		environ: append(slices.Clone(c.Environ),
			jobbinary.EnvForward+"="+strings.Join(conf.ApplicationEnv.Get(settings), ",")),
	}
	if err := errors.Join(os.RemoveAll(c.Dir), os.MkdirAll(c.Dir, 0o700)); err != nil {
		return nil, err
	}
	if location := p.path; conf.IsURL(location) {
		p.path = filepath.Join(c.Dir, p.name) // jobs are named after their binary
		if err := download(ctx, c.Storage, location, p.path); err != nil {
			return nil, err
		}
	}
	if c.Manifest.isScript() {
		return p, p.compile(ctx, settings, filepath.Join(c.Dir, "job.json"), c.Log)
	}
	return p, nil
}

// compile turns a script into the program that runs its job.
func (p *program) compile(ctx context.Context, c *conf.Config, sideFile string, log *slog.Logger) error {
	if len(p.args) > 0 {
		return fmt.Errorf("a script takes no arguments: remove %s", conf.ApplicationArgs.Key)
	}
	text, err := readScript(p.path)
	if err != nil {
		return err
	}
	q := sqljob.Question{Script: sqljob.Script{Name: p.name, Text: text}, Settings: c.Settings()}
	maps.DeleteFunc(q.Settings, func(key, _ string) bool { return !conf.IsPlannerKey(key) })
	q.Settings[conf.ParallelismDefault.Key] = strconv.Itoa(conf.ParallelismDefault.Get(c))
	question, err := json.Marshal(q)
	if err == nil {
		err = os.WriteFile(sideFile, question, 0o600)
	}
	if err == nil {
		p.path, err = planner.SQLBinary(c)
	}
	if err != nil {
		return err
	}
	p.name, p.args = sqljob.ProgramName, []string{sqljob.Verb, sqljob.AnswerFlag, sideFile}
	var a sqljob.Answer
	switch err := p.ask(ctx, nil, &a); {
	case err != nil:
		return err
	case a.Error != "":
		return errors.New(a.Error)
	case a.Job == nil || a.Columns != nil:
		return errors.New("the script needs one INSERT or statement set")
	}
	for _, warning := range a.Warnings() {
		log.Warn("SQL script", "warning", warning)
	}
	spec, err := a.Job.Encode()
	if err != nil {
		return err
	}
	p.args, p.settings = []string{sqljob.Verb, sideFile}, a.JobSettings
	return os.WriteFile(sideFile, spec, 0o600)
}

func readScript(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxScript+1))
	if len(text) > maxScript {
		return nil, fmt.Errorf("%s is larger than %d MiB: is it a script?", path, maxScript>>20)
	}
	return text, err
}

// run starts the program in a role, with settings that override all others.
func (p *program) run(
	ctx context.Context, role jobbinary.Role, overrides map[string]string, do func(*exec.Cmd) error,
) error {
	settings := map[string]string{}
	maps.Copy(settings, p.settings)
	maps.Copy(settings, overrides)
	launch := jobbinary.Launch{
		Path: p.path, Args: p.args, Environ: append(slices.Clone(p.environ), jobbinary.Settings(settings)), Role: role,
	}
	for {
		cmd, last := launch.Command(ctx), &jobbinary.Tail{Max: maxTail}
		cmd.Stdout, cmd.Stderr = os.Stdout, io.MultiWriter(os.Stderr, last)
		cmd.WaitDelay = time.Second // a child of the program may keep its output open
		switch err := do(cmd); {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("it submitted no job within %s", conf.ClusterLaunchTimeout.Key)
		case !errors.Is(err, syscall.ETXTBSY):
			if output := strings.TrimSpace(last.String()); output != "" {
				err = fmt.Errorf("%w %s", err, output)
			}
			return err
		}
		// A process that was forked during the download has the file open until it execs.
		_ = retry.Sleep(ctx, 10*time.Millisecond) // the next try reports the end of the context
	}
}

// ask reads what the program writes in the role plan.
func (p *program) ask(ctx context.Context, overrides map[string]string, answer any) error {
	return p.run(ctx, jobbinary.Plan(), overrides, func(cmd *exec.Cmd) error {
		text, err := jobbinary.ReadPlan(ctx, cmd, jobbinary.PlanOptions{MaxBytes: maxPlan})
		if err != nil {
			return err
		}
		return json.Unmarshal(text, answer)
	})
}

// planAfter returns the graph that follows a running one, and the parallelism that the manifest asks for. While that
// is what it asked for before, the job keeps the parallelism that a user or the autoscaler has given it.
func (p *program) planAfter(
	ctx context.Context, running *graph.JobGraph, askedBefore int, forward []string,
) (next *graph.JobGraph, asked int, err error) {
	overrides := map[string]string{}
	change.PinPlanner(overrides, running)
	plan := func(from *graph.JobGraph, s change.Setting) (*graph.JobGraph, error) {
		if from != nil && from.Program.Settings[change.PlannerSetting] != "" { // It may not be the last one tried.
			overrides[change.PlannerSetting] = from.Program.Settings[change.PlannerSetting]
		}
		overrides[s.Key] = s.Value
		g := new(graph.JobGraph)
		return g, p.ask(ctx, overrides, g)
	}
	// The manifest's savepoint is only for the first start.
	if next, err = plan(nil, change.Setting{Key: conf.ExecutionStateRecoveryPath.Key}); err != nil {
		return nil, 0, err
	}
	asked = next.Config.Parallelism
	if has := running.Config.Parallelism; asked == cmp.Or(askedBefore, 1) && asked != has {
		next, err = plan(next, change.Setting{Key: conf.ParallelismDefault.Key, Value: strconv.Itoa(has)})
	}
	if err == nil {
		next, err = change.Prepare(change.Request{Entry: change.Application, Running: running, Plan: plan}, next)
	}
	if err != nil {
		return nil, 0, err
	}
	next.ID, next.Restore = running.ID, graph.Restore{}
	own := &next.Program
	own.Name, own.Args, own.Env = p.name, p.args, map[string][]byte{}
	if running.Program.Zone != "" {
		own.Zone = os.Getenv("TZ") // with which it was planned
	}
	for _, name := range forward {
		if value, set := os.LookupEnv(name); set {
			own.Env[name] = []byte(value)
		}
	}
	own.Dir, _ = os.Getwd() // without it relative paths do not work here either
	own.Blob, _, err = rest.HashFile(p.path)
	return next, asked, err
}

// sameJob tells whether an upgrade from one graph to the other would change nothing. A changed model file alone is
// no reason for one.
func sameJob(a, b *graph.JobGraph) bool {
	p, q := shipped.Bare(a.Program), shipped.Bare(b.Program)
	if rescale.Planned(a).Hash != rescale.Planned(b).Hash || p.Blob != q.Blob ||
		!maps.EqualFunc(p.Env, q.Env, bytes.Equal) || !maps.Equal(unhashedSettings(p), unhashedSettings(q)) {
		return false
	}
	if spec, ok := sqljob.Of(p); ok { // each JobManager has another path for its side file
		other, _ := sqljob.Of(q)
		return reflect.DeepEqual(spec, other)
	}
	return slices.Equal(p.Args, q.Args) && maps.EqualFunc(p.Files, q.Files, bytes.Equal)
}

// unhashedSettings leaves out those that a rescale or a restore adds, whose effect is part of the graph's hash.
func unhashedSettings(p *graph.Program) map[string]string {
	settings := maps.Clone(p.Settings)
	delete(settings, conf.ParallelismDefault.Key)
	maps.DeleteFunc(settings, func(key, _ string) bool { return slices.Contains(change.InheritedSettings, key) })
	return settings
}

// submit has the program submit its job. from is the state to resume from; "" leaves that to the configuration.
func (p *program) submit(ctx context.Context, address string, id core.JobID, from string, allowNonRestored bool) error {
	overrides := map[string]string{}
	if from != "" {
		overrides[conf.ExecutionStateRecoveryPath.Key] = from
		overrides[conf.ExecutionStateRecoveryClaimMode.Key] = "NO_CLAIM"
	}
	if allowNonRestored || from != "" {
		overrides[conf.ExecutionStateRecoveryIgnoreUnclaimed.Key] = strconv.FormatBool(allowNonRestored)
	}
	return p.run(ctx, jobbinary.Submit(address, id, true), overrides, (*exec.Cmd).Run)
}
