package job

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/captures"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/jobbinary"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/worker"
)

// Environment variables by which flink-go and TaskManagers select the role of a program.
const (
	EnvRole     = "FLINKGO_ROLE"     // "", "submit", "plan" or "worker"
	EnvREST     = "FLINKGO_REST"     // submit: http://host:port of a JobManager, or several with commas between
	EnvDetached = "FLINKGO_DETACHED" // submit: "1" does not wait for the job
	EnvPerJob   = "FLINKGO_PER_JOB"  // submit: "1" says that the cluster is this job's alone and ends with this process
	EnvJobID    = "FLINKGO_JOB_ID"   // submit: the id of the job, so that who starts the program knows it; unset: any
	EnvSettings = "FLINKGO_SETTINGS" // JSON object of configuration keys of this job

	// EnvExecuteFD is a file descriptor that Execute writes to, so that flink-go can tell a program that is no job.
	EnvExecuteFD = "FLINKGO_EXECUTE_FD"

	envForward = jobbinary.EnvForward // submit: names of the variables that workers get, separated by commas
	envBinary  = jobbinary.EnvBinary  // submit: this program built for the cluster; unset: this binary
)

// role is what this process is to its job.
type role struct {
	name       string
	rest       string
	detached   bool
	perJob     bool
	job        core.JobID // zero: any
	settings   map[string]string
	restore    graph.Restore
	options    options
	build      func() (*graph.StreamGraph, error) // runs the program with settings
	conf       *conf.Config                       // in force for an embedded cluster
	configured graph.Restore                      // restore before resume replaced it
	plan       *plan.Plan                         // of the latest build
	resume     *resume.Run                        // nil unless an embedded job resumes from its checkpoint directory
	local      *servicewire.Local                 // the views and inputs of an embedded job; nil in other roles

	usesAllCores bool // as its parallelism, since the user has set none
}

func roleFromEnvironment(options ...Option) (role, error) {
	r := role{
		name:     os.Getenv(EnvRole),
		rest:     os.Getenv(EnvREST),
		detached: os.Getenv(EnvDetached) == "1",
		perJob:   os.Getenv(EnvPerJob) == "1",
		settings: map[string]string{},
		options:  newOptions(options),
	}
	if s := os.Getenv(EnvSettings); s != "" {
		if err := json.Unmarshal([]byte(s), &r.settings); err != nil {
			return r, core.E("read settings", core.Invalid, "", fmt.Errorf("%s is not a JSON object of strings: %w", EnvSettings, err))
		}
	}
	switch r.name {
	case "", "plan", "worker":
		return r, r.settle()
	case "submit":
		if r.rest == "" {
			return r, core.E("read environment", core.Invalid, "", fmt.Errorf("%s=submit needs the address of a JobManager in %s", EnvRole, EnvREST))
		}
		if s := os.Getenv(EnvJobID); s != "" {
			id, err := core.ParseJobID(s)
			if err != nil {
				return r, core.E("read environment", core.Invalid, "", fmt.Errorf("%s: %w", EnvJobID, err))
			}
			r.job = id
		}
		return r, r.settle()
	default:
		return r, core.E("read environment", core.Invalid, "", fmt.Errorf("unknown %s %q: want submit, plan or worker, or none for an embedded cluster", EnvRole, r.name))
	}
}

// began says that this process called Execute. It is a fact about the process, as its environment is: a submitted
// program is one job, whichever package of it asks.
var began atomic.Bool

var errTwice = errors.New("this program calls Execute a second time, but a submitted program is one job: put both parts into one graph, or make two programs")

// begin refuses a second job of a submitted program.
func (r *role) begin() error {
	if began.Swap(true) {
		if r.name != "" {
			return core.E("execute", core.Invalid, "", errTwice)
		}
		return nil // the descriptor below is for the first one, which may be at it
	}
	if fd, err := strconv.Atoi(os.Getenv(EnvExecuteFD)); err == nil && fd > 2 {
		_ = os.Unsetenv(EnvExecuteFD) // not for children; the name is valid
		f := os.NewFile(uintptr(fd), "execute")
		_, _ = f.WriteString("execute\n") // whoever started the program may be gone
		_ = f.Close()
	}
	return nil
}

func (r *role) execute(ctx context.Context, sg *graph.StreamGraph) (*Result, error) {
	if r.name == "worker" {
		c, err := r.translate(sg)
		if err != nil {
			return nil, r.refuse(err)
		}
		fingerprint(sg, c.Job)
		os.Exit(runWorker(c, r.options)) //nolint:contextcheck // the TaskManager ends a worker, not its program
	}
	registry := r.options.resources().Storage
	defer func() { _ = registry.Close() }() // nothing is written any more
	if resumes := conf.ExecutionStateRecoveryResume.Get(r.conf); resumes && r.name == "" {
		if err := r.openResume(ctx, registry, sg); err != nil {
			return nil, r.refuse(err)
		}
		defer r.resume.Close()
	} else if resumes && r.name == "submit" {
		_, _ = fmt.Fprintf(os.Stderr, "warning: %s has no effect on a cluster: restore with flink-go run -s\n",
			conf.ExecutionStateRecoveryResume.Key)
	}
	c, err := r.translate(sg)
	if err == nil {
		c, err = r.restored(ctx, registry, sg, c)
	}
	if err != nil {
		return nil, r.refuse(err)
	}
	switch r.name {
	case "plan":
		fingerprint(sg, c.Job)
		c.Job.Program.Files = sideFiles.all() // an upgrade ships them
		os.Exit(writePlan(c.Job))
	case "submit":
		fingerprint(sg, c.Job)
		return submit(ctx, c.Job, r)
	}
	defer sideFiles.forget()
	return runEmbedded(ctx, c, r, registry)
}

// translate makes the job of this process from what the program built.
func (r *role) translate(sg *graph.StreamGraph) (*graph.Compiled, error) {
	if r.resume != nil {
		sg.Config.Checkpointing.Retention = string(checkpoint.RetainOnCancellation)
	}
	c, err := change.Translate(sg, r.settings)
	if err == nil {
		c, err = rescale.Override(c, sg.ParallelismOverrides)
	}
	if err != nil {
		return nil, err
	}
	c.Job.ID, c.Job.Restore, c.Job.Program.Settings = cmp.Or(r.job, core.NewJobID()), r.restore, r.settings
	c.Job.Schemes = r.options.linked()
	c.Job.EncryptsS3 = slices.Contains(c.Job.Schemes, "s3")
	return c, nil
}

// fingerprint records in job what its operators captured, which client and workers must agree on.
func fingerprint(sg *graph.StreamGraph, job *graph.JobGraph) {
	if filepath.Base(os.Args[0]) == sqljob.ProgramName { // The SQL planner creates its operators, in a fixed order.
		return
	}
	var err error
	if job.Program.Captures, err = captures.Fingerprint(sg); err != nil {
		job.Warnings = append(job.Warnings, err.Error())
	}
}

// refuse is the end of a program whose graph has faults. Where Execute does not return it does not return now: a
// program that ignores errors would go on as something that it is not.
func (r *role) refuse(err error) error {
	switch r.name {
	case "plan":
		report(os.Stderr, err)
		os.Exit(ExitFailure)
	case "worker":
		os.Exit(worker.RefuseChild(err))
	}
	return &InvocationError{err}
}
