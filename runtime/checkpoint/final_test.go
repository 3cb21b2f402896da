package checkpoint

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/flink-go/flink-go/core"
)

// TestFinalScripts runs testdata/final/*.txt on a job source*2 -> map*2 -> sink*1 with a Provisional source. The output
// of each command is the resulting effects.
func TestFinalScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/final", func(t *testing.T, path string) {
		var x *fixture
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "job" {
				x = newProvisionalFixture(t, d)
				return ""
			}
			out := x.run(t, d)
			restores, shown := x.c.Latest(), x.c.stats.latest.completed
			if restores != nil && !restores.Kind.Savepoint() && (shown == nil || shown.ID != restores.ID) {
				d.Fatalf(t, "tasks restore checkpoint %d, but the latest in the statistics is %+v", restores.ID, shown)
			}
			return out
		})
	})
}

// newProvisionalFixture handles the command: job [pointers] [restored=folder] [unsettled=n] [retained=n].
func newProvisionalFixture(t *testing.T, d *datadriven.TestData) *fixture {
	x := newFixture(t, settings(func(s *Settings) { s.Interval = time.Hour }))
	cfg := x.c.cfg
	x.job.ID, x.job.Vertices[0].Operators[0].Provisional = core.JobID{1}, true
	for _, a := range d.CmdArgs {
		var n int
		switch a.Key {
		case "pointers":
			cfg.Reserved = ReservedAtFirst
		case "restored":
			x.job.Restore.Path = a.Vals[0]
		case "unsettled":
			a.Scan(t, 0, &n)
			cfg.Settings.MaxUnsettled = n
		case "retained":
			a.Scan(t, 0, &n)
			cfg.Settings.Retained = n
		default:
			d.Fatalf(t, "unknown argument %s", a.Key)
		}
	}
	x.c = New(cfg)
	if from := x.job.Restore.Path; from != "" {
		x.c.Restored(x.now, Completed{ID: 41, Kind: Savepoint, Folder: from, Foreign: true}, nil)
	}
	x.c.Follow(x.now, true, nil)
	return x
}

func (x *fixture) run(t *testing.T, d *datadriven.TestData) string {
	var id int64
	var vertex, subtask int
	args := func() (Task, int64) { // parses arguments like "source/0 5"
		if _, err := fmt.Sscanf(d.CmdArgs[0].Key+" "+d.CmdArgs[1].Key, "source/%d %d", &subtask, &id); err != nil {
			d.Fatalf(t, "%v", err)
		}
		return Task{vertex, subtask, x.subs[vertex][subtask].Attempt}, id
	}
	switch d.Cmd {
	case "settled":
		task, upTo := args()
		return x.show(x.c.Settled(x.now, task, upTo))
	case "void":
		task, after := args()
		return x.show(x.c.Void(x.now, task, after))
	case "request": // request id kind [full] [cancel]
		r := Request{ID: d.CmdArgs[0].Key, Kind: Kind(d.CmdArgs[1].Key), Full: d.HasArg("full"), Cancel: d.HasArg("cancel")}
		if r.Kind.Savepoint() {
			r.Folder = "mem://x/" + r.ID
		}
		effects, err := x.c.Request(x.now, r)
		if err != nil {
			return err.Error()
		}
		return x.show(effects)
	case "write": // all tasks acknowledge, and the metadata is written
		if _, err := fmt.Sscan(d.CmdArgs[0].Key, &id); err != nil {
			d.Fatalf(t, "%v", err)
		}
		return x.show(x.write(id))
	case "stored":
		return x.show(x.c.Stored(x.now))
	case "tick":
		by, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		x.now = x.now.Add(by)
		return x.show(x.c.Tick(x.now))
	case "waits":
		return x.show(x.c.Waits(x.now, Task{2, 0, x.subs[2][0].Attempt}))
	case "finish": // source/0
		if _, err := fmt.Sscanf(d.CmdArgs[0].Key, "source/%d", &subtask); err != nil {
			d.Fatalf(t, "%v", err)
		}
		x.state(0, subtask, core.ExecutionFinished)
		return x.show(x.c.Follow(x.now, true, nil))
	case "restart": // all tasks fail, and run again
		for v := range x.subs {
			for s := range x.subs[v] {
				x.subs[v][s].Attempt++
			}
		}
		return x.show(append(x.c.Follow(x.now, false, errors.New("boom")), x.c.Follow(x.now, true, nil)...))
	case "taken-over": // a new JobMaster starts from the stored pointers
		return x.takenOver()
	case "state":
		return x.describe()
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
		return ""
	}
}

func (x *fixture) show(effects []Effect) string {
	got := x.texts(effects)
	if len(got) == 0 {
		return "nothing to do"
	}
	return strings.Join(got, "\n")
}

// takenOver replaces the coordinator with one that is built from the stored pointers.
func (x *fixture) takenOver() string {
	stored, highest := x.pointers, x.c.nextID-1
	cfg := x.c.cfg
	cfg.Reserved = stored.GetNext()
	x.c = New(cfg)
	x.c.Final(stored.GetFinal())
	for _, p := range stored.GetCompleted() {
		done, err := CompletedOf(p)
		if err != nil {
			return err.Error()
		}
		x.c.Kept(done, nil)
	}
	effects := x.c.TakenOver(x.now, highest, false)
	return x.show(append(effects, x.c.Follow(x.now, true, nil)...))
}

// describe renders the statistics, the restore point and the status of the requests.
func (x *fixture) describe() string {
	var b strings.Builder
	s := x.c.Statistics(x.now)
	for _, c := range s.History {
		fmt.Fprintf(&b, "%d %s %s", c.ID, c.Kind, c.Status)
		if c.Final {
			b.WriteString(" final")
		}
		if c.Discarded {
			b.WriteString(" discarded")
		}
		if len(c.WaitsFor) > 0 {
			b.WriteString(", waits for " + strings.Join(c.WaitsFor, ", "))
		}
		if c.Failure != "" {
			b.WriteString(": " + c.Failure)
		}
		b.WriteString("\n")
	}
	if l := x.c.Latest(); l == nil {
		b.WriteString("tasks start from nothing\n")
	} else {
		fmt.Fprintf(&b, "tasks start from %d, effects from %d on wait\n", l.ID, x.c.Unsettled())
	}
	if s.Waits != "" {
		b.WriteString("no checkpoint begins: " + s.Waits + "\n")
	}
	for _, id := range []string{"a", "b"} {
		if o, err := x.c.Operation(id); err == nil {
			fmt.Fprintf(&b, "request %s: done %t, %s, %v\n", id, o.Done, o.Location, o.Failure)
		}
	}
	return b.String()
}
