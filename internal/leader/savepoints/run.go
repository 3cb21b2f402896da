package savepoints

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"time"

	"github.com/reugn/go-quartz/quartz"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/leader/entry"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/registry"
)

const (
	poll        = time.Second
	stepTimeout = 30 * time.Second
	entryPrefix = "savepoints/" // and a job's ID
)

// Config is what Run needs. All fields must be set.
type Config struct {
	Conf       *conf.Config
	Dispatcher rpc.DispatcherGateway
	Registry   registry.Registry
	Epoch      int64
	Log        *slog.Logger
}

type runner struct {
	Config
	jobs   map[string]*job // by the name of their entry
	listed int64           // the registry's revision when they were read
	swept  bool            // the registry has no history of a job that has ended
}

type job struct {
	schedule
	id       core.JobID
	revision int64  // of the entry from which the settings were read
	stored   []byte // the history in the registry; nil: it has not been read
	deleting *pb.DisposeSavepointRequest
	problem  string // that was logged last
}

// Run follows the schedules of all jobs until ctx ends.
func Run(ctx context.Context, cfg Config) {
	r := &runner{Config: cfg, jobs: map[string]*job{}}
	for retry.Sleep(ctx, poll) == nil {
		if r.list(ctx) != nil { // the leader is changing
			continue
		}
		idle := true
		for name, j := range r.jobs {
			if j.interval > 0 || j.history.Pending != "" {
				idle = false
				r.report(j, r.step(ctx, name, j))
			}
		}
		if idle { // whatever the answer, the jobs are listed again
			_, _ = r.Registry.Watch(ctx, &pb.WatchEntriesRequest{
				Kind: pb.RegistryKind_REGISTRY_KIND_JOB, After: r.listed, WaitMillis: time.Minute.Milliseconds(),
			})
		}
	}
}

// report logs a problem once.
func (r *runner) report(j *job, err error) {
	switch kind := core.KindOf(err); {
	case err == nil:
		j.problem = ""
	case kind != core.Unavailable && kind != core.Fenced && kind != core.Canceled && err.Error() != j.problem:
		j.problem = err.Error()
		r.Log.Warn("scheduled savepoints are not taken", "job", j.id, "error", err)
	}
}

// list follows the jobs in the registry, and forgets the histories of those that have ended.
func (r *runner) list(ctx context.Context) error {
	entries, revision, err := r.Registry.Read(ctx,
		&pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_JOB, Stale: true})
	if err != nil {
		return err
	}
	r.listed = revision
	running := map[string]*job{}
	for _, e := range entries {
		name := e.GetKey().GetName()
		j := r.jobs[name]
		if j == nil {
			j = &job{kept: map[string]time.Time{}}
		}
		running[name] = j
		if j.revision != e.GetRevision() {
			j.revision, j.settings = e.GetRevision(), settings{}
			if err := r.configure(j, e); err != nil {
				r.report(j, err)
			}
		}
	}
	for name, j := range r.jobs {
		r.swept = r.swept && (running[name] != nil || j.stored == nil)
	}
	r.jobs = running
	if r.swept {
		return nil
	}
	histories, err := entry.Below(ctx, r.Registry, entryPrefix)
	ended := map[string][]byte{}
	for name := range histories {
		if running[name] == nil {
			ended[entryPrefix+name] = nil
		}
	}
	if err == nil && len(ended) > 0 {
		err = entry.Put(ctx, r.Registry, r.Epoch, ended)
	}
	r.swept = err == nil
	return err
}

func (r *runner) configure(j *job, e *pb.RegistryEntry) error {
	var (
		stored pb.RegisteredJob
		g      graph.JobGraph
	)
	if registry.Decode(e, &stored) != nil || json.Unmarshal(stored.GetJobGraph(), &g) != nil || g.Config.Staged() ||
		g.RefillOf != (core.JobID{}) {
		return nil //nolint:nilerr // the Dispatcher reports a job that cannot be read
	}
	c, own := r.Conf, maps.Clone(g.Program.Settings)
	maps.DeleteFunc(own, func(key, _ string) bool { return !strings.HasPrefix(key, "kubernetes.operator.") })
	j.id = g.ID
	if len(own) > 0 {
		var err error
		if c, err = c.With(own, "the job's settings"); err != nil {
			return err
		}
	}
	if j.stored == nil {
		j.history = history{Version: historyVersion, Last: stored.GetSubmittedMillis()}
	}
	j.settings = settings{
		interval: conf.PeriodicSavepointInterval.Get(c), format: strings.ToLower(conf.SavepointFormatType.Get(c)),
		count: conf.SavepointHistoryMaxCount.Get(c), age: conf.SavepointHistoryMaxAge.Get(c),
		cleanup: conf.SavepointCleanupEnabled.Get(c) &&
			(conf.SavepointDisposeOnDelete.Get(c) || !conf.SavepointResourcesEnabled.Get(c)),
	}
	if j.interval < 0 {
		key := conf.PeriodicSavepointInterval.Key
		cron, err := quartz.NewCronTriggerWithLoc(c.Settings()[key], time.Local)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		j.cron, j.interval = cron, retryPause
	}
	_, chosen := conf.SavepointDisposeOnDelete.Lookup(c)
	if j.interval > 0 && !j.cleanup && !chosen && conf.SavepointCleanupEnabled.Get(c) {
		r.Log.Warn("scheduled savepoints are never deleted", "job", j.id, "unset", conf.SavepointDisposeOnDelete.Key)
	}
	return nil
}

func (r *runner) step(ctx context.Context, name string, j *job) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := r.load(ctx, name, j); err != nil {
		return err
	}
	if err := r.begin(ctx, j); err != nil {
		return err
	}
	if err := r.store(ctx, name, j); err != nil { // so that the next leader finds the savepoint under its trigger ID
		return err
	}
	return errors.Join(r.follow(ctx, j), r.expire(ctx, j), r.store(ctx, name, j))
}

func (r *runner) load(ctx context.Context, name string, j *job) error {
	if j.stored != nil {
		return nil
	}
	text, err := entry.Get(ctx, r.Registry, entryPrefix+name)
	if err == nil && text != nil {
		if err = json.Unmarshal(text, &j.history); err == nil && j.history.Version > historyVersion {
			err = errors.New("a later release has written it")
		}
	}
	if err != nil {
		return fmt.Errorf("read the history of savepoints: %w", err)
	}
	j.stored = append([]byte{}, text...)
	return nil
}

func (r *runner) store(ctx context.Context, name string, j *job) error {
	text, err := json.Marshal(j.history)
	if err != nil || bytes.Equal(text, j.stored) {
		return err
	}
	if err := entry.Put(ctx, r.Registry, r.Epoch, map[string][]byte{entryPrefix + name: text}); err != nil {
		return fmt.Errorf("store the history of savepoints: %w", err)
	}
	j.stored = text
	return nil
}

// begin chooses the trigger ID of a savepoint that is due. It leaves the trial of an upgrade alone, which a savepoint
// would end.
func (r *runner) begin(ctx context.Context, j *job) error {
	if !j.due(time.Now()) {
		return nil
	}
	picture, err := monitor.ReadJob(ctx, r.Dispatcher, j.id)
	if err == nil && picture.Status == core.JobRunning && (picture.Versions == nil || picture.Versions.Pending == nil) {
		j.triggered(time.Now(), core.NewJobID().String())
	}
	return err
}

// follow requests the pending savepoint if the Dispatcher does not know it, and notes its outcome.
func (r *runner) follow(ctx context.Context, j *job) error {
	trigger := j.history.Pending
	if trigger == "" {
		return nil
	}
	op, err := r.Dispatcher.RequestCheckpointOperation(ctx,
		&pb.RequestCheckpointOperationRequest{JobId: j.id.Bytes(), TriggerId: trigger})
	if core.KindOf(err) == core.NotFound {
		_, err = r.Dispatcher.TriggerCheckpoint(ctx, &pb.TriggerCheckpointRequest{
			JobId: j.id.Bytes(), TriggerId: trigger, Kind: string(checkpoint.Savepoint), Format: j.format,
		})
		if kind := core.KindOf(err); kind == core.Invalid || kind == core.Conflict { // otherwise it may have begun
			r.Log.Warn("scheduled savepoint failed", "job", j.id, "error", err)
			j.ended("")
			return nil
		}
		return err
	}
	switch {
	case err != nil || !op.GetDone():
		return err
	case op.GetFailure() != nil:
		r.Log.Warn("scheduled savepoint failed", "job", j.id, "error", op.GetFailure().GetMessage())
		j.ended("")
	default:
		r.Log.Info("scheduled savepoint completed", "job", j.id, "path", op.GetLocation())
		j.ended(op.GetLocation())
	}
	return nil
}

// expire deletes one savepoint at a time. A new leader begins again, and finds it gone.
func (r *runner) expire(ctx context.Context, j *job) error {
	if in := j.deleting; in != nil {
		op, err := r.Dispatcher.RequestCheckpointOperation(ctx,
			&pb.RequestCheckpointOperationRequest{TriggerId: in.GetTriggerId()})
		if core.KindOf(err) != core.NotFound && (err != nil || !op.GetDone()) {
			return err
		}
		failure := op.GetFailure()
		notFound := core.ParseKind(failure.GetKind()) == core.NotFound
		if !j.deleted(time.Now(), in.GetPath(), err == nil && failure == nil, notFound) {
			r.Log.Warn("an expired savepoint is kept for now", "job", j.id, "path", in.GetPath(),
				"cause", failure.GetMessage())
		}
		j.deleting = nil
	}
	path := j.expired(time.Now())
	if path == "" {
		return nil
	}
	j.deleting = &pb.DisposeSavepointRequest{Path: path, TriggerId: core.NewJobID().String()}
	_, err := r.Dispatcher.DisposeSavepoint(ctx, j.deleting)
	return err
}
