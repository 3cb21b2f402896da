// Package resume lets an embedded job continue where its previous process ended. With [Inputs], it makes any job
// do so whose snapshots are the only copy of its input.
//
// The job's ID derives from its name, so every run uses the same directory below the checkpoint directory. A run
// restores from the newest valid snapshot there, and stops with a savepoint into it. One goroutine owns a Run, except that
// Stop may be called from another one before End.
package resume

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

const (
	lockName  = "_lock"
	ownerName = "_owner" // by which a JobMaster marks the directory as in use

	// stopTimeout stays below the 90 s after which systemd kills a service.
	stopTimeout = time.Minute
	stopPoll    = 10 * time.Millisecond
)

// Run is one process's use of a job's directory.
type Run struct {
	Job  core.JobID
	Dir  string   // URL
	From Snapshot // zero: there is nothing to resume from
	// Number is greater than that of earlier runs. It orders the attempts of all runs, by which sinks tell what a
	// killed run has left from what a successor is writing.
	Number int64

	storage *storage.Registry
	lock    *os.File // nil on remote storage, where only the JobMaster's mark excludes other instances
	// inputLocks exclude a job of another name, which has another directory.
	inputLocks []*os.File
}

// Open finds the snapshot that the named job resumes from. It fails if another process runs the job.
func Open(ctx context.Context, r *storage.Registry, checkpointDir, name string) (*Run, error) {
	root, err := r.Clean(checkpointDir)
	if err == nil {
		err = CheckDirectory(root)
	}
	if err != nil {
		return nil, err
	}
	run := &Run{storage: r, Number: time.Now().Unix()}
	sum := sha256.Sum256([]byte(name))
	copy(run.Job[:], sum[:])
	run.Dir = checkpoint.Below(root, run.Job.String())
	if u, err := url.Parse(run.Dir); err == nil && u.Scheme == "file" {
		if run.lock, err = lock(u.Path); err != nil {
			return nil, err
		}
	}
	if run.From, err = Latest(ctx, r, run.Dir); err == nil && run.lock != nil {
		err = run.storeNumber()
	}
	if err != nil {
		run.Close()
		return nil, err
	}
	return run, nil
}

// lock takes a lock on dir that ends with the process.
func lock(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, fmt.Errorf("%w: a part of that path is a file, or a link that leads nowhere. Mount or restore "+
			"what belongs there, or delete it to give that up", err)
	} else if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = core.E("", core.Conflict, "", fmt.Errorf("another instance is already running with the checkpoint "+
			"directory %s: stop it, or use another directory or job name", dir))
	} else if err == nil {
		// The mark of a killed process names a process ID that may be in use again, after a reboot or in a container.
		if err = os.Remove(filepath.Join(dir, ownerName)); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// storeNumber keeps Number in the lock file, so that it also rises within a second, and when the clock is set back.
func (r *Run) storeNumber() error {
	var last int64
	_, _ = fmt.Fscan(r.lock, &last) // the file of the first run is empty
	r.Number = max(r.Number, last+1)
	if _, err := r.lock.WriteAt(fmt.Appendln(nil, r.Number), 0); err != nil {
		return err
	}
	return r.lock.Sync()
}

// Inputs returns the pushed inputs of the job that runs.
func (r *Run) Inputs(job *graph.JobGraph) Inputs {
	return Inputs{Storage: r.storage, Root: checkpoint.Below(r.Dir, ".."), Job: job}
}

// LockInputs fails if another process serves one of the job's pushed inputs. Both would acknowledge records, and the
// next start could continue only one of them.
func (r *Run) LockInputs(job *graph.JobGraph) error {
	if r.lock == nil {
		return nil
	}
	root := filepath.Dir(filepath.Dir(r.lock.Name()))
	for _, name := range InputsOf(job) {
		f, err := lock(filepath.Join(root, inputFolderPrefix+name))
		if core.KindOf(err) == core.Conflict {
			return core.E("", core.Conflict, "", fmt.Errorf("another running job has the input %q and the checkpoint "+
				"directory %s: stop it. With another directory or input name, this job starts without the records "+
				"of that input", name, root))
		} else if err != nil {
			return fmt.Errorf("lock input %q: %w", name, err)
		}
		r.inputLocks = append(r.inputLocks, f)
	}
	return nil
}

// Close releases the directory and the inputs.
func (r *Run) Close() {
	for _, f := range r.inputLocks {
		_ = f.Close() // It is empty.
	}
	if r.lock != nil {
		_ = r.lock.Close() // what was written is synced
	}
}

// Restore returns how the job restores from From. It claims a checkpoint, which keeps later ones incremental. It does
// not claim a savepoint: later checkpoints would share the files in its folder.
func (r *Run) Restore(allowNonRestored bool) graph.Restore {
	return r.From.restore(allowNonRestored)
}

func (s Snapshot) restore(allowNonRestored bool) graph.Restore {
	return graph.Restore{Path: s.URL, AllowNonRestored: allowNonRestored, Claim: !s.Savepoint}
}

// Fallbacks returns where a job may go back to if an upstream job has rolled back what From has read: the earlier
// snapshots, down to the latest final one. first is what the job is configured to start from the first time.
func (r *Run) Fallbacks(ctx context.Context, job *graph.JobGraph, first graph.Restore) ([]graph.Restore, error) {
	provisional, pipelinesOnly := provisionalSources(job)
	if !provisional || r.From.URL == "" || r.From.Savepoint { // savepoints are final
		return nil, nil
	}
	all, err := list(ctx, r.storage, r.Dir)
	if err != nil {
		return nil, err
	}
	var fallbacks []graph.Restore
	for _, s := range all {
		if !s.complete || s.ID > r.From.ID {
			continue
		}
		if s.ID < r.From.ID {
			fallbacks = append(fallbacks, s.restore(job.Restore.AllowNonRestored))
		}
		if final, err := r.isFinal(ctx, s); err != nil || final {
			return fallbacks, err
		}
	}
	// Only a pipeline source is known to remember, across processes, whether any checkpoint was final.
	if first.Path != "" {
		fallbacks = append(fallbacks, first)
	} else if pipelinesOnly {
		fallbacks = append(fallbacks, graph.Restore{})
	}
	return fallbacks, nil
}

// isFinal reports whether the output of a snapshot may have been committed.
func (r *Run) isFinal(ctx context.Context, s Snapshot) (bool, error) {
	folder, err := r.storage.Open(ctx, s.URL)
	if err != nil || s.Savepoint {
		return s.Savepoint, err
	}
	return hasFile(ctx, folder, checkpoint.FinalName)
}

func provisionalSources(job *graph.JobGraph) (some, pipelinesOnly bool) {
	pipelinesOnly = true
	for i := range job.Vertices {
		for _, op := range job.Vertices[i].Operators {
			if op.Provisional {
				some, pipelinesOnly = true, pipelinesOnly && op.Topic != ""
			}
		}
	}
	return some, pipelinesOnly
}

// Prune deletes what killed runs have left behind, apart from the newest keep snapshots.
func (r *Run) Prune(ctx context.Context, keep int) error {
	if r.lock == nil {
		return nil // another instance may be running
	}
	return prune(ctx, r.storage, r.Dir, keep)
}

// Stop stops the job with a savepoint. After an error the job may still be running.
func (r *Run) Stop(ctx context.Context, d rpc.DispatcherGateway) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stopTimeout, fmt.Errorf("it took longer than %v", stopTimeout))
	defer cancel()
	trigger := core.NewJobID().String()
	request := &pb.TriggerCheckpointRequest{
		JobId: r.Job.Bytes(), TriggerId: trigger, Kind: string(checkpoint.Stop), Directory: r.Dir, Format: "native",
	}
	_, err := d.TriggerCheckpoint(ctx, request)
	for core.KindOf(err) == core.Unavailable && retry.Sleep(ctx, stopPoll) == nil { // The job is still starting.
		_, err = d.TriggerCheckpoint(ctx, request)
	}
	if err != nil {
		return err
	}
	poll := time.NewTicker(stopPoll)
	defer poll.Stop()
	for {
		o, err := d.RequestCheckpointOperation(ctx,
			&pb.RequestCheckpointOperationRequest{JobId: r.Job.Bytes(), TriggerId: trigger})
		switch {
		case err != nil:
			return err
		case o.GetFailure() != nil:
			return errors.New(o.GetFailure().GetMessage())
		case o.GetDone():
			return nil
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// CheckInSight fails if the directory has gone away since Open, as with its mount. It would look empty then.
func (r *Run) CheckInSight() error {
	if r.lock == nil {
		return nil
	}
	if _, err := os.Stat(r.lock.Name()); err != nil {
		return fmt.Errorf("the directory is no longer there, so check its mount before the next start: %w", err)
	}
	return nil
}

// End cleans up after a job in state FINISHED. If it finished by stopping, only that savepoint remains. If it reached
// the end of its input, nothing remains, so the next run starts without state.
func (r *Run) End(ctx context.Context) (stopped bool, err error) {
	before := r.CheckInSight()
	latest, err := Latest(ctx, r.storage, r.Dir)
	if err := cmp.Or(before, err, r.CheckInSight()); err != nil {
		return false, err
	}
	keep := 0
	if stopped = latest.Savepoint && latest.ID > r.From.ID; stopped {
		keep = 1
	}
	if err := prune(ctx, r.storage, r.Dir, keep); err != nil {
		return stopped, err
	}
	return stopped, remove(ctx, r.storage, checkpoint.Below(r.Dir, storage.SharedDir))
}
