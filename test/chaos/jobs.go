package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/test/chaos/model"
)

// job is what the operator knows of a Go job, across its stops and upgrades.
type job struct {
	model.Job
	previous    *model.Job // that a rollback returns to
	parallelism int
	settings    []string
	publisher   *job // nil unless it subscribes
	late        bool // its publisher has not waited for it

	id            string   // empty while it is stopped
	formerIDs     []string // whose snapshots are not deleted yet
	resumeFrom    string
	stoppedInCalm bool // all its subscribers were connected at the stop
	proven        bool // it has passed a check since it started

	files     map[string]outputFile // all that were ever seen, by their paths
	committed int
}

func (j *job) String() string { return j.Name }
func (j *job) runs() bool     { return j.id != "" }

func (r *run) newName(prefix string, rng *rand.Rand) string {
	for {
		name := fmt.Sprint(prefix, rng.IntN(10_000))
		if !r.names[name] {
			r.names[name] = true
			return name
		}
	}
}

func (r *run) drawJob(prefix string, publisher *job, rng *rand.Rand) *job {
	name := r.newName(prefix, rng)
	j := &job{
		parallelism: 1 + rng.IntN(maxParallelism), publisher: publisher,
		Name: name, Outside: filepath.Join(r.dir, outsideFile), Output: filepath.Join(r.dir, "shared/output", name),
		First: r.outside.head(), FlakyCommits: rng.IntN(4) == 0,
	}
	j.settings, j.files = drawSettings(rng), map[string]outputFile{}
	if publisher != nil {
		j.Subscribe, j.Delivery = publisher.Name, oneOf(rng, "exactly-once", "exactly-once", "exactly-once-committed")
	}
	for i := range 1 + rng.IntN(4) {
		kind := oneOf(rng, model.Fold, model.Recent, model.Bucket, model.Async, model.Async, model.Sleep,
			model.EventTimer, model.ProcessingTimer)
		partitioned := i > 0 || publisher != nil
		if !partitioned && rng.IntN(4) == 0 { // Further down, timers have replaced the records' timestamps.
			kind = model.Window
		}
		j.Stages = append(j.Stages, model.Stage{
			Kind: kind, UID: fmt.Sprint(kind, i),
			Reinterpret: partitioned && rng.IntN(3) == 0, NewChain: rng.IntN(2) == 0,
		})
	}
	return j
}

func drawSettings(rng *rand.Rand) []string {
	const prefix = "execution.checkpointing."
	return []string{
		"jobmanager.scheduler=" + oneOf(rng, "Default", "Default", "Adaptive"),
		"state.backend.type=" + oneOf(rng, "hashmap", "pebble"),
		prefix + "interval=" + oneOf(rng, "500ms", "1s", "2s"),
		prefix + oneOf(rng, "unaligned.enabled=false", "unaligned.enabled=true", "aligned-checkpoint-timeout=20ms"),
		// The states are so small that they would otherwise never have files.
		prefix + "data-inline-threshold=" + oneOf(rng, "0", "0", "20kb"),
		prefix + oneOf(rng, "num-retained=1", "num-retained=3", "incremental=false", "max-concurrent-checkpoints=2"),
	}
}

func (r *run) submitSingle(rng *rand.Rand) error { return r.submit(r.drawJob("job", nil, rng)) }

func (r *run) submitPipeline(rng *rand.Rand) error {
	publisher := r.drawJob("pub", nil, rng)
	publisher.Publish = true
	return r.submit(publisher, r.drawJob("sub", publisher, rng))
}

func (r *run) joinLate(rng *rand.Rand) error {
	publisher, err := r.pickPublisher(rng)
	if err != nil {
		return err
	}
	j := r.drawJob("late", publisher, rng)
	j.late = true
	return r.submit(j)
}

// pickPublisher chooses one that no longer waits for its first subscriber.
func (r *run) pickPublisher(rng *rand.Rand) (*job, error) {
	return r.pickJob(rng, func(j *job) bool { return j.Publish && j.committed > 0 })
}

func (r *run) submit(jobs ...*job) error {
	if len(r.jobs)+len(jobs) > maxJobs {
		return errSkipped
	}
	r.jobs = append(r.jobs, jobs...)
	return r.resume(jobs...)
}

func (r *run) resumeAny(rng *rand.Rand) error {
	j, err := pick(rng, r.jobs, func(j *job) bool { return !j.runs() })
	if err != nil {
		return err
	}
	return r.resume(j)
}

// resume starts those of the jobs that do not run.
func (r *run) resume(jobs ...*job) error {
	for _, j := range jobs {
		if !j.runs() {
			if err := r.start(j); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *run) start(j *job) error {
	args := []string{
		"run", "-d", "--json", "-p", fmt.Sprint(j.parallelism),
		"-Dexecution.checkpointing.externalized-checkpoint-retention=RETAIN_ON_CANCELLATION",
	}
	for _, setting := range j.settings {
		args = append(args, "-D"+setting)
	}
	if j.resumeFrom != "" {
		args = append(args, "-s", j.resumeFrom)
	}
	j.previous, j.proven, j.stoppedInCalm = nil, false, false
	return r.insist(func() error {
		out, err := r.command(append(args, r.programs+"/generated", argument(j.Job))...)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(out), &struct{ Job *string }{&j.id})
	}, func() (bool, error) {
		listed, err := r.listJobs()
		for _, l := range listed {
			if l.Name == j.Name && !l.ended() {
				j.id = l.ID
			}
		}
		return j.runs(), err
	})
}

func argument(j model.Job) string {
	text, _ := json.Marshal(j) // It has only plain fields.
	return string(text)
}

// end runs a command until the job has ended in a state.
func (r *run) end(j *job, state string, try func() error) error {
	return r.insist(try, func() (bool, error) {
		var listed listedJob
		err := r.get("/jobs/"+j.id, &listed)
		if listed.ended() && listed.State != state {
			return false, model.Violated("jobs", "%s is %s, want %s", j, listed.State, state)
		}
		return listed.ended(), err
	})
}

// setAside notes that a job has ended, and will resume from the snapshot that explain advises.
func (r *run) setAside(j *job, rng *rand.Rand) error {
	advice, err := r.awaitAdvice("run -s", "explain", j.id)
	if err != nil {
		return err
	}
	j.resumeFrom = strings.Trim(advice[2], "'") // The job's settings follow.
	j.id, j.formerIDs, j.parallelism = "", append(j.formerIDs, j.id), 1+rng.IntN(maxParallelism)
	return nil
}

func (r *run) savepoints(id string) string {
	return filepath.Join(r.dir, "shared/state/savepoints", id)
}

func (r *run) stop(j *job, rng *rand.Rand) error {
	if err := r.end(j, "FINISHED", r.trying("stop", "-p", r.savepoints(j.id), j.id)); err != nil {
		return err
	}
	j.stoppedInCalm = r.checked && !r.faulty.Load()
	if err := r.setAside(j, rng); err != nil {
		return err
	}
	j.settings = drawSettings(rng) // A canonical savepoint suits all.
	return r.await("savepoint", func() error { return r.checkSavepoint(j) })
}

// cancelForNow spares subscribers, because a publisher may roll back what their last checkpoint has read.
func (r *run) cancelForNow(rng *rand.Rand) error {
	j, err := r.pickJob(rng, func(j *job) bool { return j.proven && j.publisher == nil })
	if err != nil {
		return err
	}
	if err := r.end(j, "CANCELED", r.trying("cancel", j.id)); err != nil {
		return err
	}
	return r.setAside(j, rng)
}

func (r *run) savepoint(j *job, rng *rand.Rand) error {
	return r.insist(r.trying("savepoint", "--type", oneOf(rng, "canonical", "native"), j.id, r.savepoints(j.id)), nil)
}

// removeAny spares the first pipeline, so that something grows old.
func (r *run) removeAny(rng *rand.Rand) error {
	j, err := pick(rng, r.jobs, r.removable)
	if err != nil {
		return err
	}
	return r.remove(j)
}

func (r *run) removable(j *job) bool { return j != r.jobs[0] && (j.publisher == nil || j.late) }

// remove ends a job for good, with all that read its topic.
func (r *run) remove(j *job) error {
	if err := r.dropTables(func(t *table) bool { return t.publisher == j }); err != nil {
		return err
	}
	for _, reader := range slices.Clone(r.jobs) {
		if reader.publisher == j {
			if err := r.remove(reader); err != nil {
				return err
			}
		}
	}
	if j.runs() {
		if err := r.end(j, "CANCELED", r.trying("cancel", j.id)); err != nil {
			return err
		}
		j.formerIDs = append(j.formerIDs, j.id)
	}
	r.jobs = slices.DeleteFunc(r.jobs, func(other *job) bool { return other == j })
	r.removed = append(r.removed, j)
	return nil
}

// deleteSnapshots deletes what the operator owns, and no job may still need: the snapshots of ended jobs.
func (r *run) deleteSnapshots() (err error) {
	for _, j := range slices.Concat(r.jobs, r.removed) {
		for _, id := range j.formerIDs {
			err = errors.Join(err, os.RemoveAll(r.savepoints(id)), os.RemoveAll("shared/state/checkpoints/"+id))
		}
		j.formerIDs = nil
	}
	return err
}
