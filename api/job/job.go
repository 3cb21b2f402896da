package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// Main runs the program that build describes and ends the process with the job's exit code. It is all of main for
// most programs:
//
//	func main() { job.Main("word-count", build) }
//
// build must be deterministic: it runs in the client and again in each worker, and all of them must arrive at the
// same graph. Workers see only the environment variables that flink-go run --env forwards; use ReadFile for side
// files. A client runs it again if SQL state needs an earlier version of the planner. All validation errors are
// reported together on stderr.
func Main(name string, build func(env *stream.Env), options ...Option) {
	_, err := Execute(context.Background(), name, build, options...)
	if err != nil {
		report(os.Stderr, err)
	}
	os.Exit(ExitCode(err))
}

// Execute runs the program that build describes and returns its result when the job has ended, for programs that
// continue after their job. See Main for what build must be.
//
// In a worker and in plan mode Execute does not return. A submitted program may call it once; an embedded one may
// run several jobs.
//
// While a job runs Execute takes SIGINT and SIGTERM. In an embedded cluster the first cancels the job and the second
// ends the process. A client that is attached to a cluster asks whether to cancel the job if it can, else leaves it
// running, and ends. The end of ctx cancels an embedded job, and leaves a submitted one running. With
// execution.state-recovery.resume an embedded job stops with a savepoint instead, and the error is ErrStopped. With the
// option Guest, signals are left to the program.
//
// The error is an *InvocationError if the job did not start, and an *ExecutionError if it failed or was canceled.
func Execute(ctx context.Context, name string, build func(env *stream.Env), options ...Option) (*Result, error) {
	r, err := roleFromEnvironment(options...)
	if err != nil {
		return nil, &InvocationError{err}
	}
	if err := r.begin(); err != nil {
		return nil, &InvocationError{err}
	}
	storedTables := r.storedTables(ctx)
	r.build = func() (*graph.StreamGraph, error) {
		env := stream.NewEnv(name, r.settings)
		if r.usesAllCores {
			(*plan.Plan)(env).ParallelismIsCores()
		}
		(*plan.Plan)(env).Resumes = r.name == "" && conf.ExecutionStateRecoveryResume.Get(r.conf)
		(*plan.Plan)(env).StoredTable, (*plan.Plan)(env).Once = storedTables, sideFiles.once
		if r.local != nil {
			(*plan.Plan)(env).SetHost(r.local)
		}
		r.plan = (*plan.Plan)(env)
		build(env)
		return env.StreamGraph()
	}
	sg, err := r.build()
	if err != nil {
		return nil, r.refuse(err)
	}
	return r.execute(ctx, sg)
}

// report prints err as sentences: one line per fault, then the stack of the user code that failed.
func report(w io.Writer, err error) {
	if errors.Is(err, errInterrupted) {
		return // the user knows
	}
	for line := range strings.SplitSeq(strings.TrimRight(err.Error(), "\n"), "\n") {
		_, _ = fmt.Fprintln(w, line)
	}
	if failed, ok := errors.AsType[*ExecutionError](err); ok && failed.Stack != "" {
		_, _ = fmt.Fprintln(w, strings.TrimRight(failed.Stack, "\n"))
	}
}
