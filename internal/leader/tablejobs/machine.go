// Package tablejobs stores the catalog in the registry, and keeps the jobs of its materialized tables in line with it.
// Each decision is stored before its step begins, and each step may be repeated, so any leader can continue.
package tablejobs

import (
	"cmp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/catalog"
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
	waiting   string // what it or its upgrade waits for

	latest      string // its newest checkpoint or savepoint, or ""
	isSavepoint bool
	checkpoint  string // its newest one that is no savepoint, if its statistics have it
	directory   string // of its checkpoints, or "" if it has none

	inputsChange bool // a table that it reads is being altered
}

// outcome is how the latest step of a table has ended. A step that may work at the next try has none.
type outcome struct {
	step    step
	failure string // "" if it has succeeded
}

func (o outcome) failed(s step) bool { return o.step == s && o.failure != "" }

// decide returns the table as it is to be stored, or nil if it is to be removed. If that changes nothing, it may return
// a step instead. fresh is an unused job ID.
func decide(t catalog.Table, j job, last outcome, fresh core.JobID) (*catalog.Table, step) {
	r := &t.Run
	alive := j.exists && !j.status.Terminal()
	switch {
	case alive && r.Want == catalog.Dropped:
		return &t, cancel
	case r.Want == catalog.Dropped && last.step == cleanUp:
		return nil, none
	case r.Want == catalog.Dropped:
		return &t, cleanUp
	case alive:
		return &t, follow(&t, j, last)
	case r.Ended != "" || r.Job == core.JobID{}:
		begin(&t, fresh)
	case j.exists || r.Directory != "":
		end(&t, j)
	case last.failed(submit):
		r.Ended, r.Reason = catalog.Failed, last.failure
	case r.Want == catalog.Suspended:
		r.Ended = catalog.Stopped
	default:
		return &t, submit
	}
	return &t, none
}

// begin gives a table without a job a new one, if it is to have one.
func begin(t *catalog.Table, fresh core.JobID) {
	r := &t.Run
	switch {
	case r.Edit != nil && r.HasState():
		refuse(r, "its job has ended")
	case r.Edit != nil: // No row depends on the earlier definition.
		t.Definition, *r = r.Edit.To, catalog.Run{Want: r.Want}
	case r.Ended != "":
	case r.Want == catalog.Suspended:
		r.Ended = catalog.Stopped
	default:
		r.Job, r.Version = fresh, 1
	}
}

// end notes that a job has ended or is gone, and where the next one continues.
func end(t *catalog.Table, j job) {
	r := &t.Run
	if hasSwitched(r, j) {
		t.Definition, r.Edit = r.Edit.To, nil
	}
	if j.latest != "" {
		r.From, r.Borrowed = j.latest, isBorrowed(*r, j)
	}
	r.Directory = ""
	switch {
	case !j.exists && r.Edit != nil:
		r.Edit, r.From, r.Ended = nil, "", catalog.Failed
		r.Reason = "its job was lost during an edit: RESUME computes the table again from its sources"
	case !j.exists && j.latest == "":
		r.From, r.Ended = "", catalog.Failed
		r.Reason = "its job and its checkpoints are gone: RESUME computes the table again from its sources"
	case j.exists && j.status == core.JobFailed:
		r.Ended, r.Reason = catalog.Failed, j.failure
	case j.exists && j.status == core.JobFinished && !j.isSavepoint:
		r.From, r.Ended = "", catalog.Finished
	case j.isSavepoint && j.status == core.JobFinished, r.Want == catalog.Suspended: // also by flink-go stop
		r.Want, r.Ended = catalog.Suspended, catalog.Stopped
	default:
		r.Job = core.JobID{}
	}
}

// ownSavepoints is the folder, within the configured one, that tells the leader's savepoints from those of users.
const ownSavepoints = "/materialized-tables"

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

func hasSwitched(r *catalog.Run, j job) bool {
	return r.Edit != nil && !j.switching && j.version > r.Version
}

func refuse(r *catalog.Run, why string) {
	r.Edit, r.Reason = nil, "the edit was not applied: "+why
}

// follow decides for a job that has not ended.
func follow(t *catalog.Table, j job, last outcome) step {
	r := &t.Run
	switch {
	case r.Directory == "" && j.directory != "":
		r.Directory = j.directory
	case r.Edit != nil:
		return alter(t, j, last)
	case r.Want != catalog.Suspended:
	case !j.runs || last.failure != "":
		return cancel
	case r.Directory == "":
		return checkpoint
	default:
		return stop
	}
	return none
}

func alter(t *catalog.Table, j job, last outcome) step {
	r := &t.Run
	switch {
	case hasSwitched(r, j):
		t.Definition, r.Edit, r.Version = r.Edit.To, nil, j.version
	case j.switching || j.inputsChange:
	case j.failure != "" && !r.HasState() && j.latest == "": // It has never worked, so the edit starts anew.
		return cancel
	case last.failed(upgrade) || last.failed(checkpoint):
		refuse(r, last.failure)
	case j.status == core.JobRestarting:
		refuse(r, "repeat the statement when its job runs, or drop the table and create it again: the job is "+
			"restarting after "+j.failure)
	case !j.runs:
	case r.Directory == "":
		return checkpoint
	default:
		return upgrade
	}
	return none
}

// statusOf returns the status of a materialized table as REST shows it.
func statusOf(r catalog.Run, j job) (status, reason string) {
	switch {
	case r.Want == catalog.Dropped:
		return "DROPPING", ""
	case r.Edit != nil:
		return "ALTERING", j.waiting
	case r.Ended == catalog.Failed:
		return "FAILED", r.Reason
	case r.Ended == catalog.Finished:
		return "FINISHED", ""
	case r.Ended == catalog.Stopped:
		return "SUSPENDED", r.Reason
	case r.Want == catalog.Suspended:
		return "SUSPENDING", j.waiting
	case j.runs:
		return "RUNNING", r.Reason
	case j.failure != "":
		return "RESTARTING", restartReason(r, j)
	default:
		return "STARTING", cmp.Or(j.waiting, r.Reason)
	}
}

// restartReason names the failure of a job before what the job waits for, which is mostly the restart itself.
func restartReason(r catalog.Run, j job) string {
	parts := []string{r.Reason}
	if !strings.Contains(r.Reason, j.failure) { // The refusal of an edit may have named it.
		parts = append(parts, j.failure)
	}
	if j.waiting != "" {
		parts = append(parts, "it waits for "+j.waiting)
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}
