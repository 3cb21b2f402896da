package tablejobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/control/history"
	"github.com/flink-go/flink-go/internal/control/rescale"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/control/standin"
	"github.com/flink-go/flink-go/internal/leader/monitor"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/scheduler"
)

const (
	stepPoll  = 50 * time.Millisecond
	maxReason = 2000 // bytes
	// cancelTimeout is for the job of a check that is no longer needed.
	cancelTimeout = 5 * time.Second
	// stopTimeout is how long SUSPEND waits for a savepoint, before it does with the latest checkpoint.
	stopTimeout = time.Minute
	// recoveryTime is how long a job that was failing must run to count as healthy without a checkpoint. A
	// restart may take as long before its table is stale.
	recoveryTime = 10 * time.Second
)

// allRun reports whether a job runs with all its tasks, given how many of these there are.
func allRun(status core.JobStatus, running, finished, total int) bool {
	return status == core.JobRunning && running > 0 && running+finished == total
}

// observe asks for the checkpoints of a job only if a decision or the status may depend on them.
func (s *Service) observe(ctx context.Context, r catalog.Run) (j job, _ error) {
	if r.Job == (core.JobID{}) || r.Ended != "" {
		return j, nil
	}
	details, err := monitor.ReadJob(ctx, s.cfg.Dispatcher, r.Job)
	if err != nil && core.KindOf(err) == core.NotFound {
		s.observeStorage(ctx, r, &j)
		return j, nil
	} else if err != nil {
		return j, err
	}
	tasks, total := details.Summary().Tasks, 0
	for _, n := range tasks {
		total += n
	}
	j.exists, j.status, j.stranded = true, details.Status, details.Unrecoverable
	j.runs = allRun(j.status, tasks[core.ExecutionRunning], tasks[core.ExecutionFinished], total)
	if j.runs && r.Directory != "" && r.Edit == nil && r.Since == 0 {
		return j, nil
	}
	j.waiting = details.Waiting
	if f := details.Failure; f != nil {
		j.failure = reasonOf(f)
		j.down = !j.runs && time.Since(time.UnixMilli(f.At)) > recoveryTime
	} else if began := s.began.Load(); began != nil && r.Directory != "" { // Without rows, it is only starting.
		j.down = !j.runs && min(time.Since(*began), time.Since(time.UnixMilli(details.Start))) > recoveryTime
	}
	if all := details.Exceptions; len(all) > 1 {
		j.repeats = all[0].Kind == core.UserCode.String() && all[0].Message == all[1].Message
	}
	if v := details.Versions; v != nil {
		j.version, j.switching = v.Current.Number, v.Pending != nil || v.Refill != nil
		if v.Refill != nil {
			j.waiting = fmt.Sprintf("refill: %s; %d rows read by job %s", v.Refill.Step, v.Refill.Rows, v.Refill.Job)
		}
	}
	if details.Graph != nil {
		j.graph = details.Graph
		j.settings, j.overrides = details.Graph.Program.Settings, rescale.AsOverrides(details.Graph)
	}
	// A job has no statistics until it has read its checkpoint, for which it may wait for ever.
	if j.status == core.JobReconciling {
		if _, err := monitor.ReadCheckpoints[core.CheckpointStatistics](ctx, s.cfg.Dispatcher, r.Job, 0); err != nil {
			s.observeStorage(ctx, r, &j)
			if j.unseen || r.Want == catalog.Dropped {
				err = nil
			}
			return j, err
		}
	}
	j.asOf = details.Start
	err = s.observeCheckpoints(ctx, r, &j)
	// The loss of a machine, or a rollback for a publisher, says nothing about the job itself.
	if all := details.Exceptions; len(all) > 1 && all[1].At > j.asOf && all[0].Kind != core.Unavailable.String() {
		j.failing = !j.runs || time.Since(time.UnixMilli(details.Timestamps[core.JobRunning])) < recoveryTime
		j.failure = cmp.Or(j.failure, clip.Text(all[0].Message, maxReason))
	}
	return j, err
}

// reasonOf describes the failure of a table's job. The remedies for other jobs name checkpoints, which a table cannot
// be started from.
func reasonOf(f *scheduler.FailureInfo) string {
	if f.Type == history.RolledBack {
		return "its checkpoints have records that a publisher has rolled back. If the publisher has restarted " +
			"without its state, restore that and RESUME the table. Otherwise REFRESH the table if its topics have " +
			"primary keys, or else drop it and create it again"
	}
	return clip.Text(f.Message, maxReason)
}

func (s *Service) observeCheckpoints(ctx context.Context, r catalog.Run, j *job) error {
	all, err := s.cfg.Client.Checkpoints(ctx, r.Job)
	dispensable := core.KindOf(err) == core.NotFound || r.Want == catalog.Dropped && !passes(err)
	if err != nil && (!j.status.Terminal() || !dispensable) {
		return err
	}
	var newest int64
	for _, c := range []*rest.Checkpoint{all.Latest.Completed, all.Latest.Savepoint} {
		if c == nil || c.Path == nil {
			continue
		}
		// After a rollback it may be one of an earlier job, whose directory will not have the next ones.
		if !c.Savepoint && (j.status.Terminal() || r.From == "" || isOf(r.Job, *c.Path)) {
			j.checkpoint, j.directory = *c.Path, folderOf(*c.Path)
		}
		if c.ID > newest {
			newest, j.latest, j.isSavepoint = c.ID, *c.Path, c.Savepoint
			j.asOf, j.provisional = c.Trigger, c.Final != nil && !*c.Final
		}
	}
	c := all.Latest.Restored
	switch {
	case newest > 0 || c == nil:
	case isOf(r.Job, c.Path):
		j.directory = folderOf(c.Path)
		if j.status.Terminal() && !c.Savepoint { // The directory may also have one that was never completed.
			j.latest = c.Path
		}
	case j.status.Terminal() && j.status != core.JobFinished && r.From != "" && path.Base(c.Path) != path.Base(r.From):
		// A rollback has taken the job to before its start, and has deleted that checkpoint.
		j.latest, j.isSavepoint, j.provisional = c.Path, c.Savepoint, !c.Savepoint
		if !c.Savepoint {
			j.checkpoint, j.directory = c.Path, folderOf(c.Path)
		}
	}
	if j.status.Terminal() {
		s.observeStorage(ctx, r, j)
	}
	return nil
}

// isOf reports whether a snapshot lies in the directory of a job.
func isOf(job core.JobID, snapshot string) bool { return path.Base(folderOf(snapshot)) == job.String() }

// observeStorage looks for the checkpoints of a job that does not run. Its statistics may lack them, since those begin
// again with a leader or a version.
func (s *Service) observeStorage(ctx context.Context, r catalog.Run, j *job) {
	directory := cmp.Or(j.directory, r.Directory)
	if directory == "" || j.isSavepoint {
		return
	}
	found, err := s.cfg.LatestCheckpoint(ctx, directory)
	if err != nil && j.latest != "" { // The next job waits for a storage that fails.
		return
	} else if err != nil {
		j.waiting = clip.Text(err.Error(), maxReason)
	}
	j.latest = cmp.Or(j.latest, found)
	j.unseen = found == "" && j.status != core.JobFinished // A job that has finished deletes them.
}

func (s *Service) do(ctx context.Context, t catalog.Table, j job, what step) error {
	switch what {
	case submit:
		g, err := s.cfg.Plan(ctx, sqljob.Maintaining(&t.Definition), graph.Program{Settings: settingsOf(t)})
		if err != nil {
			return err
		}
		g.Restore = restoreOf(t.Run)
		return s.submit(ctx, t.Run.Job, g)
	case checkpoint:
		return s.trigger(ctx, t, &pb.TriggerCheckpointRequest{JobId: t.Run.Job.Bytes(), Kind: "checkpoint"})
	case stop:
		in := &pb.TriggerCheckpointRequest{JobId: t.Run.Job.Bytes(), Kind: "stop"}
		key := conf.ExecutionCheckpointingSavepointDir
		if in.Directory = cmp.Or(t.Job.Runtime[key.Key], key.Get(s.cfg.Conf)); in.GetDirectory() == "" {
			in.Directory = t.Run.Directory
		} else {
			in.Directory = strings.TrimRight(in.GetDirectory(), "/") + ownSavepoints
		}
		if err := s.trigger(ctx, t, in); err != nil {
			return err
		}
		_, err := s.cfg.Client.Result(ctx, t.Run.Job)
		return err
	case cancel:
		err := s.cfg.Client.Cancel(ctx, t.Run.Job)
		if err == nil {
			_, err = s.cfg.Client.Result(ctx, t.Run.Job)
		}
		return err
	case upgrade:
		return s.upgrade(ctx, t, j)
	case release:
		return s.release(ctx, t)
	case cleanUp:
		return s.cleanUp(ctx, t, j)
	case none:
	}
	return nil
}

// settingsOf returns those with which the next job of a table continues.
func settingsOf(t catalog.Table) map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, t.Job.Runtime)
	maps.Copy(settings, t.Run.Settings)
	return settings
}

func restoreOf(r catalog.Run) graph.Restore {
	return graph.Restore{Path: r.From, Claim: r.From != "" && !r.Borrowed}
}

func (s *Service) submit(ctx context.Context, id core.JobID, g *graph.JobGraph) error {
	g.ID = id
	encoded, err := json.Marshal(g)
	if err == nil {
		_, err = s.cfg.Dispatcher.SubmitJob(ctx, &pb.SubmitJobRequest{JobGraph: encoded})
	}
	return err
}

func (s *Service) trigger(ctx context.Context, t catalog.Table, in *pb.TriggerCheckpointRequest) (err error) {
	if t.Run.Want == catalog.Suspended && t.Run.Edit == nil {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, stopTimeout)
		defer stop()
		defer func() {
			if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) { // This must not count as a passing error.
				err = fmt.Errorf("it took more than %s", stopTimeout)
			}
		}()
	}
	in.TriggerId = rest.NewTriggerID()
	if _, err := s.cfg.Dispatcher.TriggerCheckpoint(ctx, in); err != nil {
		return err
	}
	return s.await(ctx, in.GetJobId(), in.GetTriggerId())
}

// await returns the outcome of an operation.
func (s *Service) await(ctx context.Context, job []byte, trigger string) error {
	for {
		o, err := s.cfg.Dispatcher.RequestCheckpointOperation(ctx,
			&pb.RequestCheckpointOperationRequest{JobId: job, TriggerId: trigger})
		switch {
		case err != nil && !passes(err):
			return err
		case o.GetFailure() != nil:
			return errors.New(clip.Text(o.GetFailure().GetMessage(), maxReason))
		case o.GetDone():
			return nil
		}
		if err := retry.Sleep(ctx, stepPoll); err != nil {
			return err
		}
	}
}

func (s *Service) upgrade(ctx context.Context, t catalog.Table, j job) error {
	to := &t.Run.Edit.To
	spec := sqljob.Maintaining(to)
	if t.Run.Edit.Refills {
		verdict, err := s.check(ctx, t)
		if err != nil {
			return err
		}
		if verdict.Refill == nil {
			return errors.New(clip.Text(verdict.Refusal, maxReason))
		}
		spec.Script.Refill = verdict.Refill
	}
	settings := settingsOf(t)
	maps.Copy(settings, j.settings)
	settings = change.EditedSettings(settings, t.Job.Runtime, to.Job.Runtime)
	g, err := s.cfg.Plan(ctx, spec, graph.Program{Settings: settings})
	if err == nil && j.graph != nil {
		plan := func(from *graph.JobGraph, setting change.Setting) (*graph.JobGraph, error) {
			return s.cfg.Plan(ctx, spec, graph.Program{Settings: setting.In(from)})
		}
		g, err = change.Prepare(change.Request{Entry: change.Table, Running: j.graph, Plan: plan}, g)
	}
	if err != nil {
		return err
	}
	g.ID = t.Run.Job
	in := &pb.UpgradeJobRequest{JobId: g.ID.Bytes(), TriggerId: rest.NewTriggerID()}
	if in.JobGraph, err = json.Marshal(g); err != nil {
		return err
	}
	if t.Run.Dormant { // The earlier definition need not be planned for that, which may be impossible by now.
		err = standin.Upgrade(ctx, s.cfg.Dispatcher, standin.For(g, restoreOf(t.Run)), in)
	} else {
		_, err = s.cfg.Dispatcher.UpgradeJob(ctx, in)
	}
	if err == nil {
		err = s.await(ctx, in.GetJobId(), in.GetTriggerId())
	}
	return err
}

// check has a job find out whether a refill would be exact. Only a worker has the secrets and the network for that.
func (s *Service) check(ctx context.Context, t catalog.Table) (v sqljob.Verdict, err error) {
	spec := sqljob.Maintaining(&t.Run.Edit.To)
	spec.Check = &sqljob.Check{
		Running: sqljob.Maintaining(&t.Definition), Directory: t.Run.Directory, From: t.Run.From, Ended: t.Run.Dormant,
		Consent: t.Run.Edit.Consent,
	}
	all, err := s.runToEnd(ctx, spec)
	if err != nil {
		return v, fmt.Errorf("check the refill: %w", err)
	}
	return sqljob.VerdictOf(all)
}

// cleanUp lets the publishers of a dropped table forget what they keep for it, and deletes its checkpoints. What is not
// known to be gone is left to removeLeftovers, because it must not keep the table's name in use.
func (s *Service) cleanUp(ctx context.Context, t catalog.Table, j job) error {
	c, err := s.Read(ctx)
	if err != nil {
		return err
	}
	left, state := subscriptionsOf(c, &t, nil), stateOf(&t, j)
	for i := range left {
		_, _ = s.unsubscribe(ctx, &left[i]) // removeLeftovers repeats it, and reports its errors.
	}
	if s.deleteState(ctx, &state) != nil {
		left = append(left, state)
	}
	if err := s.leave(ctx, left); err != nil {
		return err
	}
	if err := s.release(ctx, t); err != nil { // DROP names these. A later try could hit those of a new table.
		s.cfg.Log.Warn("not all was cleaned up after a dropped table", "table", t.Name, "error", err)
	}
	return ctx.Err()
}
