package tablejobs

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/catalog"
)

// What a leader may see of a job.
var (
	missing  = job{}
	starting = job{exists: true, status: core.JobRunning, version: 1}
	fresh    = job{exists: true, status: core.JobRunning, version: 1, runs: true}
	steady   = job{exists: true, status: core.JobRunning, version: 1, runs: true, directory: "d", latest: "d/chk-1"}
)

func (j job) with(change func(*job)) job {
	change(&j)
	return j
}

func (j job) is(status core.JobStatus) job {
	j.status, j.runs = status, false
	if status == core.JobFailed || status == core.JobRestarting {
		j.failure = "boom"
	}
	return j
}

// event is a request of a user, or what the leader sees and must make of it.
type event struct {
	request func(*catalog.Run)
	seen    job
	last    outcome
	want    string // status, definition, number of the job, checkpoint to start from, and step
}

var (
	suspend = event{request: func(r *catalog.Run) { r.Want = catalog.Suspended }}
	resume  = event{request: func(r *catalog.Run) { *r = catalog.Run{From: r.From} }}
	drop    = event{request: func(r *catalog.Run) { r.Want = catalog.Dropped }}
	edit    = event{request: func(r *catalog.Run) { r.Edit = &catalog.Edit{To: catalog.Definition{DDL: "new"}} }}
	runs    = event{seen: steady, want: "RUNNING old 1"}
)

// Each event comes to a new leader, as it were: only the stored table is carried from one to the next.
func TestDecisions(t *testing.T) {
	switched, saved := steady.with(func(j *job) { j.version = 2 }), steady.is(core.JobFinished)
	saved.latest, saved.isSavepoint = "s", true
	failing := steady.with(func(j *job) { j.failing = true })
	stalled := steady.with(func(j *job) { j.stalledInput = "a is suspended" })
	stranded := steady.is(core.JobFailed).with(func(j *job) { j.stranded = true })
	unseen, waiting := job{unseen: true}, starting.is(core.JobReconciling).with(func(j *job) { j.unseen = true })
	giveUp := event{request: func(r *catalog.Run) {
		r.Edit = &catalog.Edit{To: catalog.Definition{DDL: "new"}, Refills: true, Consent: true}
	}}
	for name, script := range map[string][]event{
		"a submission is repeated under its ID": {
			{seen: missing, want: "STARTING old 1 submit"}, {seen: starting, want: "STARTING old 1"}, runs,
		},
		"a refused submission waits for RESUME": {
			{last: outcome{submit, "no"}, want: "FAILED old 1"}, {want: "FAILED old 1"},
			resume, {want: "STARTING old 2 submit"},
		},
		"a canceled job continues": {runs, {seen: steady.is(core.JobCanceled), want: "STARTING old 2 d/chk-1 submit"}},
		"a job that the leader cannot recover makes way for the next": {
			runs, {seen: stranded, want: "RESTARTING old 1 cancel"},
			{seen: job{latest: "d/chk-7"}, want: "STARTING old 2 d/chk-7 submit"},
		},
		"a lost job continues": {runs, {seen: job{latest: "d/chk-7"}, want: "STARTING old 2 d/chk-7 submit"}},
		"lost state is not computed again unasked": {
			runs, {seen: unseen, want: "RESTARTING old 1"}, edit, {seen: unseen, want: "RESTARTING old 1"},
			giveUp, {seen: unseen, want: "STARTING new 2 submit"},
		},
		"a job that waits for lost state ends only with consent": {
			runs, edit, {seen: waiting, want: "RESTARTING old 1"}, giveUp, {seen: waiting, want: "ALTERING old 1 cancel"},
			{seen: waiting.is(core.JobCanceled), want: "STARTING new 2 submit"},
		},
		"state that is back in time is not given up": {
			runs, {seen: unseen, want: "RESTARTING old 1"},
			giveUp, {seen: job{latest: "d/chk-7"}, want: "ALTERING old 2 d/chk-7 upgrade"},
		},
		"a job that cannot be recovered stays while its checkpoints cannot be seen": {
			runs, {seen: stranded.with(func(j *job) { j.unseen = true }), want: "RESTARTING old 1"}, runs,
		},
		"a job that cannot be recovered during an edit keeps its state": {
			edit, {seen: stranded, want: "RESTARTING old 1 cancel"},
			{seen: job{latest: "d/chk-7"}, want: "STARTING old 2 d/chk-7 submit"},
		},
		"a failed job resumes from its checkpoint": {
			runs, {seen: steady.is(core.JobRestarting), want: "RESTARTING old 1"},
			{seen: steady.is(core.JobFailed), want: "FAILED old 1 d/chk-1"},
			resume, {want: "STARTING old 2 d/chk-1 submit"},
			{seen: starting.is(core.JobCanceled), want: "STARTING old 3 d/chk-1 submit"},
		},
		"a finished job stays so": {runs, {seen: steady.is(core.JobFinished), want: "FINISHED old 1"}},
		"suspend and resume": {
			suspend, {seen: fresh, want: "SUSPENDING old 1 checkpoint"}, {seen: steady, want: "SUSPENDING old 1 stop"},
			{seen: saved, want: "SUSPENDED old 1 s"}, resume, {want: "STARTING old 2 s submit"},
		},
		"suspend without a savepoint": {
			runs, suspend, {seen: steady, last: outcome{stop, "no"}, want: "SUSPENDING old 1 cancel"},
			{seen: steady.is(core.JobCanceled), want: "SUSPENDED old 1 d/chk-1"},
		},
		"suspend before the submission": {suspend, {want: "SUSPENDED old 1"}},
		"a stop by hand suspends":       {runs, {seen: saved, want: "SUSPENDED old 1 s"}},
		"an edit": {
			edit, {seen: starting, want: "ALTERING old 1"}, {seen: fresh, want: "ALTERING old 1 checkpoint"},
			{seen: steady.with(func(j *job) { j.inputsChange = true }), want: "ALTERING old 1"},
			{seen: steady, want: "ALTERING old 1 upgrade"},
			{seen: switched.with(func(j *job) { j.switching = true }), want: "ALTERING old 1"},
			{seen: steady, want: "ALTERING old 1 upgrade"}, // A change of leader has ended the refill.
			{seen: switched, last: outcome{upgrade, "the answer was lost"}, want: "RUNNING new 1"},
			edit, {seen: switched, want: "ALTERING new 1 upgrade"},
		},
		"a refused edit": {runs, edit, {seen: steady, last: outcome{upgrade, "no"}, want: "RUNNING old 1"}},
		"a job that restarts once is upgraded": {
			runs, edit, {seen: steady.is(core.JobRestarting), want: "ALTERING old 1 upgrade"},
		},
		"a dormant job takes the place of a failing one": {
			runs, edit, {seen: failing, want: "ALTERING old 1 cancel"},
			{seen: steady.is(core.JobCanceled), want: "ALTERING old 2 d/chk-1 upgrade"},
			{seen: starting.is(core.JobCanceled), want: "ALTERING old 3 d/chk-1 upgrade"}, // The leader has changed.
			{seen: switched, want: "RUNNING new 3 d/chk-1"},
		},
		"a refill follows a migration that does not cure, and the state outlasts both": {
			runs, {seen: steady.is(core.JobFailed), want: "FAILED old 1 d/chk-1"},
			edit, {want: "ALTERING old 2 d/chk-1 upgrade"},
			{seen: starting, last: outcome{upgrade, "no"}, want: "ALTERING old 2 d/chk-1 cancel"},
			{seen: starting.is(core.JobCanceled), want: "ALTERING old 3 d/chk-1 upgrade"},
			{last: outcome{upgrade, "no"}, want: "STARTING old 4 d/chk-1 submit"},
		},
		"a suspended table runs for its edit and those of its readers": {
			runs, {seen: saved, want: "SUSPENDED old 1 s"}, edit, {want: "ALTERING old 2 s upgrade"},
			{seen: switched.with(func(j *job) { j.readersChange = true }), want: "SUSPENDING new 2 s"},
			{seen: switched, want: "SUSPENDING new 2 s stop"},
		},
		"nothing waits for a stalled input": {
			runs, edit, {seen: stalled, want: "RUNNING old 1"}, suspend, {seen: stalled, want: "SUSPENDING old 1 cancel"},
		},
		"a reader does not continue without what its input has lost": {
			runs, {request: func(r *catalog.Run) { r.Outdated = "gone" }}, {seen: steady, want: "RUNNING old 1 cancel"},
			{seen: steady.is(core.JobCanceled), want: "FAILED old 1 d/chk-1"},
		},
		"an edit replaces a job that has never worked": {
			edit, {seen: starting.is(core.JobRestarting), want: "ALTERING old 1 cancel"},
			{seen: starting.is(core.JobCanceled), want: "STARTING new 2 submit"},
		},
		"a job ends before the switch": {
			runs, edit, {seen: steady.is(core.JobCanceled), want: "ALTERING old 2 d/chk-1 upgrade"},
		},
		"a job ends after the switch": {
			runs, edit, {seen: switched.is(core.JobCanceled), want: "STARTING new 2 d/chk-1 submit"},
		},
		"a checkpoint of an unknown version is not used": {runs, edit, {seen: job{latest: "x"}, want: "FAILED old 1"}},
		"a drop": {
			runs, edit, drop, {seen: steady, want: "DROPPING old 1 cancel"},
			{seen: steady.is(core.JobCanceled), last: outcome{step: cancel}, want: "DROPPING old 1 clean up"},
			{last: outcome{cleanUp, "its leftovers are not stored"}, want: "DROPPING old 1 clean up"},
			{last: outcome{step: cleanUp}, want: "gone"},
		},
	} {
		table := &catalog.Table{DDL: "old", Run: catalog.Run{Job: core.JobID{1}, Version: 1}}
		jobs := byte(1)
		for i, e := range script {
			if e.request != nil {
				e.request(&table.Run)
				continue
			}
			got := ""
			for seen, last := e.seen, e.last; got == ""; last = (outcome{}) {
				next, step := decide(*table, seen, last, core.JobID{jobs + 1})
				switch {
				case next == nil:
					got = "gone"
				case reflect.DeepEqual(next.Run, table.Run):
					status, _ := statusOf(next.Run, seen)
					got = strings.Join(strings.Fields(fmt.Sprintln(status, next.DDL, jobs, next.Run.From, step)), " ")
				case step != none:
					t.Fatalf("%s, event %d: the step %s comes before its decision is stored", name, i, step)
				case next.Run.Job != table.Run.Job:
					seen, jobs = missing, cmp.Or(next.Run.Job[0], jobs)
				}
				table = next
			}
			if got != e.want {
				t.Errorf("%s, event %d: got %q, want %q", name, i, got, e.want)
				break
			}
		}
	}
}

func TestTableWaitsForRoomOnTheLeadersDisk(t *testing.T) {
	full, created := outcome{submit, diskFull}, catalog.Table{Run: catalog.Run{Job: core.JobID{1}, Version: 1}}
	waiting, _ := decide(created, job{}, full, core.JobID{2})
	status, reason := statusOf(waiting.Run, job{})
	if status != "STARTING" || reason != diskFull {
		t.Errorf("it is %s: %q", status, reason)
	}
	for _, last := range []outcome{{}, full} {
		next, s := decide(*waiting, job{}, last, core.JobID{2})
		if s != submit || !reflect.DeepEqual(next, waiting) {
			t.Errorf("after %+v: the step %q with %+v", last, s, next.Run)
		}
	}
	started, _ := decide(*waiting, job{exists: true, status: core.JobCreated}, outcome{step: submit}, core.JobID{2})
	if !reflect.DeepEqual(started.Run, created.Run) {
		t.Errorf("with a job: %+v", started.Run)
	}
	waiting.Run.Want = catalog.Suspended
	for range 2 {
		waiting, _ = decide(*waiting, job{}, full, core.JobID{2})
	}
	if r := waiting.Run; r.Ended != catalog.Stopped || r.Failing != "" {
		t.Errorf("after SUSPEND: %+v", r)
	}
}

func TestSavepointsOfUsersAreNeitherClaimedNorDeleted(t *testing.T) {
	for savepoint, want := range map[string]string{
		"d/savepoint-1": "d/savepoint-1", "s" + ownSavepoints + "/savepoint-1": "s" + ownSavepoints + "/savepoint-1",
		"s/savepoint-1": "",
	} {
		table := catalog.Table{Run: catalog.Run{Job: core.JobID{1}, Directory: "d"}}
		stopped := steady.is(core.JobFinished).with(func(j *job) { j.latest, j.isSavepoint = savepoint, true })
		if got := lastOwned(table.Run, stopped); got != want {
			t.Errorf("a drop right after %s deletes %q", savepoint, got)
		}
		suspended, _ := decide(table, stopped, outcome{}, core.JobID{2})
		suspended.Name, suspended.Kind = "t", catalog.Materialized
		c := catalog.Catalog{Tables: []catalog.Table{*suspended}}
		if _, err := c.Plan(catalog.Change{Action: catalog.Resume, Name: "t"}); err != nil {
			t.Fatal(err)
		}
		r := c.Find("t").Run
		if r.From != savepoint || r.Borrowed != (want == "") || lastOwned(r, missing) != want {
			t.Errorf("after %s, it resumes as %+v", savepoint, r)
		}
		if got := lastOwned(r, steady); got != steady.latest {
			t.Errorf("a later drop deletes %q", got)
		}
		if got := ownDirectories(r, steady); !reflect.DeepEqual(got, []string{"d"}) {
			t.Errorf("after %s, a drop clears %q", savepoint, got)
		}
	}
}

func TestARestartNamesItsFailure(t *testing.T) {
	j := steady.is(core.JobRestarting).with(func(j *job) { j.waiting = "the restart" })
	if _, got := statusOf(catalog.Run{}, j); got != "boom; it waits for the restart" {
		t.Errorf("the reason is %q", got)
	}
	lost := catalog.Run{Ended: catalog.Failed, Reason: "drop the slot and start without state"}
	if _, got := statusOf(lost, missing); !strings.Contains(got, "REFRESH") {
		t.Errorf("after lost changes, the reason is %q", got)
	}
	edited := catalog.Table{Run: catalog.Run{Version: 1, From: "x", Dormant: true, Edit: &catalog.Edit{Refills: true}}}
	refused, _ := decide(edited, steady.is(core.JobFailed), outcome{upgrade, "no"}, core.JobID{})
	refused.Run.Dormant = false
	for _, later := range []job{j, steady.is(core.JobRestarting), steady} {
		_, got := statusOf(refused.Run, later)
		if strings.Count(got, "boom") != 1 || !strings.HasPrefix(got, "the edit was not applied: boom") {
			t.Errorf("after an edit, the reason is %q", got)
		}
	}
	if _, got := statusOf(catalog.Run{Refusal: "bo"}, j); !strings.Contains(got, "not applied: bo; boom; it waits") {
		t.Errorf("after an edit that has failed otherwise, the reason is %q", got)
	}
}
