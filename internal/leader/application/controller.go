package application

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/internal/control/shipped"
	"github.com/flink-go/flink-go/internal/leader/entry"
	"github.com/flink-go/flink-go/internal/leader/rollout"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/blob"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

const (
	pendingPoll, idlePoll = 200 * time.Millisecond, 2 * time.Second
	maxReason             = 4 << 10
)

// Config is what a Controller needs. All fields must be set.
type Config struct {
	Manifest     *Manifest
	Dispatcher   rpc.DispatcherGateway
	TaskManagers rollout.TaskManagers
	OnDemand     bool // the cluster starts the TaskManagers that a job needs
	Registry     registry.Registry
	Epoch        int64
	Agreed       func(context.Context) (bool, error) // most JobManagers have the manifest
	Blobs        *blob.Store
	Storage      *storage.Registry
	Dir          string   // for the Controller alone
	Environ      []string // of the program
	REST         string   // where it submits its job
	Log          *slog.Logger
}

// Controller carries out what the machine decides, for one leader session.
type Controller struct {
	Config
	machine machine
	stored  []byte // the record in the registry; nil: it has to be read

	running *graph.JobGraph // as it was last observed
	next    *graph.JobGraph // of the machine's plan
	binary  string          // of next
	models  []byte          // that follow that binary

	shown     atomic.Pointer[shown]
	submitted chan struct{}
}

type shown struct {
	rest.Application
	moving bool
}

// New returns a Controller that acts once it runs.
func New(cfg Config) *Controller {
	settings := cfg.Manifest.conf
	c := &Controller{Config: cfg, submitted: make(chan struct{}), machine: machine{
		manifest: cfg.Manifest.identity, stateless: conf.ApplicationUpgradeMode.Get(settings) == "stateless",
		patience: conf.ClusterRolloutTimeout.Get(settings), newID: core.NewJobID,
	}}
	c.shown.Store(&shown{Starting(settings), true})
	return c
}

// Starting is the status of a JobManager that has not looked at the job yet.
func Starting(c *conf.Config) rest.Application {
	return rest.Application{
		State: rest.ApplicationPending, Message: "the leader is starting", Revision: conf.ApplicationRevision.Get(c),
	}
}

// Status tells whether the job matches the manifest.
func (c *Controller) Status() rest.Application { return c.shown.Load().Application }

// Moving tells whether the job is about to be upgraded or replaced.
func (c *Controller) Moving() bool { return c.shown.Load().moving }

// Submitted is closed when the cluster has, or has had, its job.
func (c *Controller) Submitted() <-chan struct{} { return c.submitted }

// Run returns nil when ctx ends, and an error if the very first job cannot be submitted.
func (c *Controller) Run(ctx context.Context) error {
	defer func() { _ = os.RemoveAll(c.Dir) }() // the blob store has its own copy
	var cause error                            // why the latest submission has failed
	for {
		d, err := c.decide(ctx)
		pause := pendingPoll
		switch {
		case ctx.Err() != nil:
			return nil
		case core.KindOf(err) == core.Unavailable, core.KindOf(err) == core.Fenced: // the job or the leader changes
		case err != nil:
			c.show(decision{state: rest.ApplicationFailed, message: err.Error()})
			pause = idlePoll
		case d.action == submitJob && c.machine.record.Job == core.JobID{} && cause != nil:
			return cause
		default:
			c.show(d)
			if d.state != rest.ApplicationPending {
				pause = idlePoll
			}
			if cause = c.act(ctx, d.action); cause != nil && ctx.Err() == nil {
				c.machine.failed(time.Now(), errors.New(clip.Text(cause.Error(), maxReason)))
			}
		}
		if retry.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// decide returns the next step once the record that leads to it is stored.
func (c *Controller) decide(ctx context.Context) (d decision, err error) {
	r := &c.machine.record
	if c.stored == nil {
		if *r, err = loadRecord(ctx, c.Registry); err != nil {
			return d, err
		}
		c.stored = []byte{}
	}
	f, err := c.observe(ctx)
	if err != nil {
		return d, err
	}
	d = c.machine.step(time.Now(), f)
	values, err := r.entries()
	if err != nil {
		return d, err
	}
	if text := values[entryPrefix+recordEntry]; !bytes.Equal(text, c.stored) {
		if err := entry.Put(ctx, c.Registry, c.Epoch, values); err != nil {
			return d, err
		}
		c.stored = text
	}
	select {
	case <-c.submitted:
	default:
		if r.Job != (core.JobID{}) {
			close(c.submitted)
		}
	}
	return d, nil
}

func (c *Controller) show(d decision) {
	next := *c.shown.Load()
	next.State, next.Message, next.Job, next.moving = d.state, d.message, c.machine.record.Job, d.moving
	if before := c.shown.Swap(&next); before.Application == next.Application {
		return
	}
	log := c.Log.Info
	if d.state == rest.ApplicationFailed {
		log = c.Log.Warn
	}
	if next.Job == (core.JobID{}) {
		log("application "+d.state, "status", d.message)
		return
	}
	log("application "+d.state, "job", next.Job, "status", d.message)
}

func (c *Controller) act(ctx context.Context, a action) (err error) {
	ctx, cancel := context.WithTimeout(ctx, conf.ClusterLaunchTimeout.Get(c.Manifest.conf))
	defer cancel()
	switch a {
	case wait:
		return nil
	case cancelJob:
		// The next observation tells whether it has ended.
		_, _ = c.Dispatcher.CancelJob(ctx, &pb.CancelJobRequest{JobId: c.machine.record.Job.Bytes()})
		return nil
	case upgradeJob:
		return c.upgrade(ctx)
	case planJob:
		err = c.plan(ctx)
	case submitJob:
		err = c.submit(ctx, c.machine.record.Start)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", conf.ApplicationProgram.Key, err)
	}
	return nil
}

func (c *Controller) plan(ctx context.Context) error {
	p, err := c.open(ctx)
	if err != nil {
		return err
	}
	next, asked, err := p.planAfter(ctx, c.running, c.machine.record.Applied.Parallelism,
		conf.ApplicationEnv.Get(c.Manifest.conf))
	if err != nil {
		return err
	}
	if c.models, err = shipped.AttachToFile(&next.Program, p.path); err != nil {
		return err
	}
	c.next, c.binary = next, p.path
	c.machine.planned(plan{
		graph: graphID(c.running), same: sameJob(c.running, next), parallelism: asked,
		slots: scheduler.SlotsOf(rescale.Carry(c.running, next)),
	})
	return nil
}

func (c *Controller) upgrade(ctx context.Context) (err error) {
	in := &pb.UpgradeJobRequest{
		JobId: c.next.ID.Bytes(), TriggerId: c.machine.record.Upgrade.Trigger,
		AllowNonRestored: conf.ApplicationAllowNonRestoredState.Get(c.Manifest.conf),
	}
	key, err := c.storeNext(ctx)
	if err == nil && key != c.next.Program.Blob {
		err = errors.New("it has changed since it was planned")
	}
	if err != nil {
		c.machine.plan = nil
		return fmt.Errorf("store the program: %w", err)
	}
	if in.JobGraph, err = json.Marshal(c.next); err == nil {
		_, err = c.Dispatcher.UpgradeJob(ctx, in)
	}
	return err
}

func (c *Controller) storeNext(ctx context.Context) (core.BlobKey, error) {
	f, err := os.Open(c.binary)
	if err != nil {
		return core.BlobKey{}, err
	}
	defer f.Close()
	key, _, err := c.Blobs.Put(ctx, io.MultiReader(f, bytes.NewReader(c.models)), blob.MaxBlob)
	return key, err
}

func (c *Controller) submit(ctx context.Context, s *start) error {
	if s.From != "" {
		if _, err := checkpoint.Read(ctx, c.Storage, s.From); err != nil {
			return fmt.Errorf("the state of the last job cannot be read: %w; %s", err, consent)
		}
	}
	p, err := c.open(ctx)
	if err == nil && c.Manifest.isScript() { // flink-go may be too large for an upload
		_, _, err = c.Blobs.PutFile(ctx, p.path)
	}
	if err == nil {
		err = p.submit(ctx, c.REST, s.Job, s.From, conf.ApplicationAllowNonRestoredState.Get(c.Manifest.conf))
	}
	if err != nil {
		return err
	}
	if j, err := c.picture(ctx, s.Job); err == nil && j == nil {
		return errors.New("it ended without submitting a job")
	}
	return nil
}
