// Package tablejobs stores the catalog in the registry, and keeps the jobs of its materialized tables in line with it.
// Each decision is stored before its step begins, and each step may be repeated, so any leader can continue.
package tablejobs

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/leader/monitor"
)

// step is something that is done to the job of a table.
type step string

const (
	none       step = ""
	submit     step = "submit"
	checkpoint step = "checkpoint"
	upgrade    step = "upgrade" // with a check and a refill if the edit needs them
	stop       step = "stop"    // with a savepoint
	cancel     step = "cancel"  // The job keeps its latest checkpoint.
	cleanUp    step = "clean up"
	release    step = "release" // the resources that an edit has left
)

// job is what is known of the job of a table.
type job struct {
	exists    bool
	status    core.JobStatus
	runs      bool // all its tasks do
	version   int
	switching bool   // an upgrade is in progress
	failure   string // why it has failed or last restarted
	repeats   bool   // its operators have failed twice in a row in the same way
	failing   bool   // it has failed twice since its latest checkpoint, and has not run for long since
	down      bool   // it has not come to run in the usual time, after a failure or a restart of the cluster
	stranded  bool   // the leader could not recover it, so it has failed but keeps its topic
	waiting   string // what it or its upgrade waits for

	input monitor.Input

	latest      string // its newest checkpoint or savepoint, or ""
	isSavepoint bool
	provisional bool   // that is not final
	asOf        int64  // its time, or that of the job's start, in milliseconds
	checkpoint  string // its newest one that is no savepoint, if its statistics have it
	directory   string // of its checkpoints, or "" if it has none
	unseen      bool   // it does not run, and has had checkpoints, but the leader finds none

	graph     *graph.JobGraph   // nil if it is not known
	settings  map[string]string // of its program
	overrides map[string]string // the setting for the parallelism of its vertices

	neighbors
}

// neighbors is what the tables around a table mean for it.
type neighbors struct {
	inputsChange  bool   // a table that it reads is being altered
	readersChange bool   // so is one that reads it
	staleInput    bool   // a table that it depends on does not follow its input
	stalledInput  string // a sentence about a table that it depends on, which will not continue by itself
}

func neighborsOf(c *catalog.Catalog, name string) (n neighbors) {
	for _, name := range c.Upstream(name) {
		input := c.Find(name)
		n.staleInput = n.staleInput || input != nil && input.Run.Trouble() != ""
		switch {
		case input == nil:
		case input.Run.Edit != nil:
			n.inputsChange = true
		case input.Topic != "" && input.Run.Trouble() != "" && (input.Run.Ended != "" || input.Run.Failing != ""):
			n.stalledInput = name + " " + input.Run.Trouble()
		}
	}
	n.readersChange = slices.ContainsFunc(c.Downstream(name), func(name string) bool {
		return c.Find(name).Run.Edit != nil
	})
	return n
}

// outcome is how the latest step of a table has ended. A step that may work at the next try has none,
// unless users should see why it waits.
type outcome struct {
	step    step
	failure string // "" if it has succeeded
}

// diskFull is the failure of a submission that is repeated, because the table is not to blame.
const diskFull = "the disk of the leading JobManager is full, so its job cannot be stored: it starts when there is room"

func (o outcome) failed(s step) bool { return o.step == s && o.failure != "" }

// decide returns the table as it is to be stored, or nil if it is to be removed. If that changes nothing, it may return
// a step instead. fresh is an unused job ID.
func decide(t catalog.Table, j job, last outcome, fresh core.JobID) (*catalog.Table, step) {
	r := &t.Run
	alive := j.exists && !j.status.Terminal()
	j.unseen = j.unseen && !lostDuringEdit(r, j)
	switch {
	case (alive || j.stranded) && r.Want == catalog.Dropped:
		return &t, cancel
	case r.Want == catalog.Dropped && last == outcome{step: cleanUp}:
		return nil, none
	case r.Want == catalog.Dropped:
		return &t, cleanUp
	case r.Failing == diskFull && (j.exists || r.Ended != ""):
		r.Failing = ""
	case r.Edit != nil && !j.switching && concludeEdit(&t, j, last):
	case t.Former != nil && r.Edit == nil && last.step == release:
		t.Former = nil
	case t.Former != nil && r.Edit == nil:
		return &t, release
	case j.unseen:
		return &t, awaitStorage(r, j)
	case j.stranded && r.Directory == "" && j.directory != "" && !r.Dormant: // The job is forgotten when it is canceled.
		r.Directory = j.directory
	case j.stranded:
		return &t, cancel
	case alive:
		return &t, follow(&t, j, last)
	case r.Edit != nil && j.inputsChange && !j.exists && r.Directory == "":
	case r.Ended != "" || r.Job == core.JobID{}:
		begin(&t, fresh)
	case r.Dormant && r.Edit != nil && !j.exists:
		return &t, upgrade
	case r.Dormant:
		r.Job, r.Dormant = core.JobID{}, false
	case j.exists || r.Directory != "":
		end(&t, j)
	case last.failure == diskFull && r.Failing != diskFull:
		r.Failing = diskFull
	case last.failed(submit) && last.failure != diskFull:
		r.Ended, r.Reason = catalog.Failed, last.failure
	case r.Want == catalog.Suspended:
		r.Ended = catalog.Stopped
	case j.inputsChange && !r.HasState(): // It may be planned for their next definitions.
	default:
		return &t, submit
	}
	return &t, none
}

// concludeEdit applies or refuses the edit of a table if the time has come, and reports whether it has changed t.
func concludeEdit(t *catalog.Table, j job, last outcome) bool {
	r := &t.Run
	switch failed := last.failed(upgrade); {
	case j.version > r.Version:
		t.Definition = r.Edit.To
		*r = catalog.Run{Want: r.Want, Job: r.Job, Version: j.version, From: r.From, Borrowed: r.Borrowed,
			Directory: cmp.Or(j.directory, r.Directory)}
	case j.stalledInput != "" && (r.HasState() || j.runs):
		r.Edit, r.Refusal = nil, j.stalledInput+": resume or repair that table first"
	case j.unseen && r.Edit.Refills && r.Edit.Consent:
		return false
	case j.unseen:
		r.Edit, r.Refusal = nil, unseenReason(cmp.Or(j.directory, r.Directory))
	case j.stranded && !r.Dormant: // Once it is canceled, nothing says which version has written its checkpoint.
		r.Edit, r.Refusal = nil, j.failure
	case !r.Dormant && (j.status.Terminal() || j.failing): // The edit gets another chance, without this job.
		return false
	case failed && r.Dormant && !r.HasState():
		r.Edit = &catalog.Edit{To: r.Edit.To} // It starts anew after all.
		r.Job, r.Dormant = core.JobID{}, false
	case failed && r.Dormant && !r.Edit.Refills: // The state may be what is broken.
		r.Edit = &catalog.Edit{To: r.Edit.To, Refills: true, Consent: r.Edit.Consent}
	case failed && r.Dormant && j.status == core.JobFailed:
		r.Edit, r.Refusal = nil, j.failure
	case failed, last.failed(checkpoint) && j.failure == "":
		r.Edit, r.Refusal = nil, last.failure
	default:
		return false
	}
	return true
}

const unseenPrefix = "the leading JobManager finds none of its checkpoints in "

func unseenReason(directory string) string {
	return unseenPrefix + directory + ": it continues when that storage is back; if they are lost, " +
		"REFRESH WITH INCOMPLETE HISTORY computes it again from what its sources still have"
}

// awaitsStorage reports whether a leader has noted that it does not find the checkpoints of a table.
func awaitsStorage(r *catalog.Run) bool { return strings.HasPrefix(r.Failing, unseenPrefix) }

// lostDuringEdit reports whether it is unknown which definition has written the checkpoints of a job that is gone.
func lostDuringEdit(r *catalog.Run, j job) bool {
	return !j.exists && r.Edit != nil && !awaitsStorage(r)
}

// awaitStorage keeps all that is known of checkpoints that cannot be seen. Only a user can give them up, by an edit
// that concludeEdit has let pass.
func awaitStorage(r *catalog.Run, j job) step {
	switch {
	case !awaitsStorage(r):
		r.Directory, r.Since = cmp.Or(j.directory, r.Directory), cmp.Or(r.Since, j.asOf)
		r.Failing = unseenReason(r.Directory)
	case r.Edit == nil || j.switching:
	case j.stranded || j.exists && !j.status.Terminal():
		return cancel
	default:
		*r = catalog.Run{Want: r.Want, Edit: r.Edit, Settings: r.Settings, Since: r.Since}
	}
	return none
}

// begin gives a table without a job a new one, if it is to have one.
func begin(t *catalog.Table, fresh core.JobID) {
	r := &t.Run
	keyedTarget := t.Topic == "" && t.PrimaryKey != nil // It may have got rows before the first checkpoint.
	switch {
	case r.Edit != nil && r.Ended == catalog.Finished:
		r.Edit, r.Refusal = nil, "its input has ended, and so has its job"
	case r.Edit != nil && r.StateLost && !r.Edit.Consent:
		r.Edit, r.Refusal = nil, "its state is lost, so it is not known whether its sources still have all rows: "+
			"add WITH INCOMPLETE HISTORY"
	case r.Edit != nil && (r.HasState() || keyedTarget && r.Edit.Refills):
		r.Job, r.Version, r.Dormant, r.Ended, r.Reason = fresh, 1, true, "", ""
	case r.Edit != nil: // No row depends on the earlier definition.
		t.Definition, *r = r.Edit.To, catalog.Run{Want: r.Want}
	case r.Ended != "":
	case r.Outdated != "":
		r.Ended, r.Reason = catalog.Failed, r.Outdated
	case r.Want == catalog.Suspended:
		r.Ended = catalog.Stopped
	default:
		r.Job, r.Version = fresh, 1
	}
}

// end notes that a job has ended or is gone, and where the next one continues.
func end(t *catalog.Table, j job) {
	r := &t.Run
	if j.latest != "" {
		r.From, r.Borrowed, r.Provisional = j.latest, isBorrowed(*r, j), j.provisional
	}
	if j.settings != nil {
		r.Settings = maps.Clone(j.settings)
		maps.Copy(r.Settings, j.overrides)
		maps.DeleteFunc(r.Settings, func(key, value string) bool {
			return value == t.Job.Runtime[key] || value == conf.Masked
		})
	}
	lost, storageIsBack := lostDuringEdit(r, j), awaitsStorage(r)
	r.Directory, r.Failing, r.Since = "", "", cmp.Or(r.CutOffSince, r.Since, j.asOf)
	r.CutOff, r.CutOffSince = "", 0
	switch {
	case lost:
		r.Edit, r.From, r.Ended, r.Outdated = nil, "", catalog.Failed, "its job was lost during an edit"
		r.Reason = r.Outdated + ": REFRESH computes the table again from its sources"
	case j.exists && j.status == core.JobFailed && r.Edit == nil && !storageIsBack:
		r.Ended, r.Reason = catalog.Failed, j.failure
	case j.exists && j.status == core.JobFinished && !j.isSavepoint:
		r.From, r.Ended = "", catalog.Finished
	case j.isSavepoint && j.status == core.JobFinished, r.Want == catalog.Suspended: // also by flink-go stop
		r.Want, r.Ended = catalog.Suspended, catalog.Stopped
	default:
		r.Job = core.JobID{}
	}
}

const ownSavepoints = "/" + catalog.SavepointFolder

// isBorrowed reports whether the newest snapshot of a job is a savepoint that a user has made.
func isBorrowed(r catalog.Run, j job) bool {
	folder := folderOf(j.latest)
	return j.isSavepoint && (folder == "" || folder != r.Directory && !strings.HasSuffix(folder, ownSavepoints))
}

func folderOf(snapshot string) string { return snapshot[:max(strings.LastIndexByte(snapshot, '/'), 0)] }

// lastOwned returns the checkpoint or savepoint that is deleted with a table, or "".
func lastOwned(r catalog.Run, j job) string {
	switch {
	case j.latest != "" && !isBorrowed(r, j):
		return j.latest
	case r.Borrowed:
		return j.checkpoint
	default:
		return cmp.Or(j.checkpoint, r.From)
	}
}

// ownDirectories returns those of a table's last jobs, whose checkpoints are deleted with it.
func ownDirectories(r catalog.Run, j job) []string {
	all := []string{r.Directory, j.directory, folderOf(lastOwned(r, j))}
	if !r.Borrowed {
		all = append(all, folderOf(r.From))
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(d string) bool {
		return d == "" || strings.HasSuffix(d, ownSavepoints)
	})
}

// follow decides for a job that has not ended.
func follow(t *catalog.Table, j job, last outcome) step {
	r := &t.Run
	switch {
	case r.Directory == "" && j.directory != "" && !r.Dormant:
		r.Directory = j.directory
	case j.switching:
	case r.Dormant || r.Outdated != "":
		return cancel
	case r.Edit != nil:
		return alter(r, j)
	case r.Want != catalog.Suspended || j.readersChange:
		noteHealth(r, j)
	case !j.runs || last.failure != "" || j.stalledInput != "": // A savepoint would wait for that input.
		return cancel
	case r.Directory == "":
		return checkpoint
	default:
		return stop
	}
	return none
}

func alter(r *catalog.Run, j job) step {
	switch {
	case j.inputsChange:
	case j.failing, r.Directory == "" && (j.failure != "" || !j.runs && j.waiting != ""):
		return cancel
	case r.Directory != "" && (j.runs || j.failure != ""):
		return upgrade
	case j.runs:
		return checkpoint
	}
	return none
}

// noteHealth stores whether a job follows its input, for the tables that depend on it.
func noteHealth(r *catalog.Run, j job) {
	switch {
	case j.failing:
		if r.Since = cmp.Or(r.Since, j.asOf); r.Failing == "" || j.repeats {
			r.Failing = j.failure
		}
	case j.runs:
		r.Since, r.Failing = 0, ""
		noteInput(r, j)
	case j.down:
		r.Since = cmp.Or(r.Since, j.asOf)
	}
}

// noteInput stores that a running job is cut off, unless a table that it depends on already explains that.
func noteInput(r *catalog.Run, j job) {
	switch {
	case !j.input.Known:
	case j.input.Lost == "" || j.staleInput:
		r.CutOff, r.CutOffSince = "", 0
	default:
		r.CutOff, r.CutOffSince = j.input.Lost, cmp.Or(r.CutOffSince, j.input.Since)
	}
}

// interrupts reports whether a step in progress must give way, because it may wait for ever.
func interrupts(s step, r catalog.Run, n neighbors) bool {
	switch s {
	case stop, checkpoint:
		return r.Want == catalog.Dropped || n.stalledInput != ""
	case upgrade:
		return r.Want == catalog.Dropped
	default:
		return false
	}
}

// statusOf returns the status of a materialized table as REST shows it.
func statusOf(r catalog.Run, j job) (status, reason string) {
	switch {
	case r.Want == catalog.Dropped:
		return "DROPPING", ""
	case r.Edit != nil || r.Dormant:
		return "ALTERING", j.waiting
	case r.Ended == catalog.Failed:
		status, reason = "FAILED", r.Reason
		// A connector's remedy may be one for plain jobs.
		if strings.Contains(reason, "without state") && !strings.Contains(reason, "REFRESH") {
			reason += "; for this table, ALTER MATERIALIZED TABLE with REFRESH or a corrected query does that"
		}
	case r.Ended == catalog.Finished:
		status = "FINISHED"
	case r.Ended == catalog.Stopped:
		status = "SUSPENDED"
	case j.unseen:
		status, reason = "RESTARTING", sentences(unseenReason(cmp.Or(j.directory, r.Directory)), j.waiting)
	case r.Want == catalog.Suspended:
		return "SUSPENDING", j.waiting
	case j.runs && !j.failing:
		status = "RUNNING"
	case j.failure != "" && j.waiting != "":
		status, reason = "RESTARTING", j.failure+"; it waits for "+j.waiting
	case j.failure != "":
		status, reason = "RESTARTING", j.failure
	case r.Failing == diskFull:
		status, reason = "STARTING", diskFull
	default:
		status, reason = "STARTING", j.waiting
	}
	if r.Refusal != "" { // The earlier definition may fail just as the edit did.
		rest := strings.TrimPrefix(reason+"; ", r.Refusal+"; ")
		reason = sentences("the edit was not applied: "+r.Refusal, strings.TrimSuffix(rest, "; "))
	}
	return status, reason
}

func sentences(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}
