package move

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/flink-go/flink-go/core"
)

// TestScripts runs testdata/*/*.txt. Each line of a block is an event, and the answer lists its
// effects. Time stands still but for `wait`, which calls Tick whenever it is due. go test -rewrite regenerates the
// answers.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s := &script{t: t, start: time.UnixMilli(0), now: time.UnixMilli(0)}
			a := arguments{}
			for _, arg := range d.CmdArgs {
				a[arg.Key] = strings.Join(arg.Vals, "")
			}
			kind := Rescale
			if a.has("upgrade") {
				kind = Upgrade
			}
			limits := Limits{Step: a.duration("timeout", "5m"), Slots: a.duration("slot-timeout", "5m")}
			event := s.moveEvent
			switch d.Cmd {
			case "seat":
				event = s.seatEvent
				if a.has("taken-over") {
					s.seat = FirstSeat(TakenOver)
				}
			case "trial":
				s.trial, event = NewTrial(s.now, kind, limits), s.trialEvent
			default:
				var effects []Effect
				s.move, effects = Begin(s.now, a.plan(kind, limits))
				s.show("begin", s.describe(effects))
			}
			for line := range strings.Lines(d.Input) {
				words := strings.Fields(line)
				a := arguments{}
				for _, word := range words[1:] {
					key, value, _ := strings.Cut(word, "=")
					a[key] = value
				}
				event(strings.TrimSpace(line), words[0], a)
			}
			return strings.ReplaceAll(s.out.String(), " "+core.JobID{}.String(), "")
		})
	})
}

type arguments map[string]string

func (a arguments) has(key string) bool { _, ok := a[key]; return ok }

func (a arguments) number(key string, n int) int {
	if a.has(key) {
		if _, err := fmt.Sscan(a[key], &n); err != nil {
			panic(err)
		}
	}
	return n
}

func (a arguments) duration(key, text string) time.Duration {
	if a.has(key) {
		text = a[key]
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		panic(err)
	}
	return d
}

func (a arguments) checkpoint(key string) Checkpoint {
	if !a.has(key) {
		return Checkpoint{}
	}
	return Checkpoint{ID: int64(a.number(key, 0)), Location: "chk-" + a[key]}
}

func (a arguments) plan(kind Kind, limits Limits) Plan {
	plan := Plan{
		Kind: kind, Has: 2, Needs: a.number("needs", 2), Halts: !a.has("unaligned"), DropsState: a.has("drops"),
		Dormant: a.has("dormant"), Preloads: a.has("preloads"), Limits: limits,
	}
	for word, route := range map[string]Route{"recovers": Recover, "refill": Refill, "staged": Rerun, "keeps": Store} {
		if a.has(word) {
			plan.Route = route
		}
	}
	if a.has("relocates") {
		plan.Leaves = []core.ResourceID{"old"}
	}
	return plan
}

// job is one with a single task.
func (a arguments) job() Job {
	job := Job{
		Status: core.JobRunning, Restarts: a.number("restarts", 0), Waiting: a["waits"],
		Latest: a.checkpoint("latest"), Restores: a.checkpoint("latest"), Took: a.duration("took", "0s"),
	}
	if a["provisional"] != "" {
		job.Restores = a.checkpoint("provisional")
	}
	task := Task{Name: "map (1/1)", State: core.ExecutionRunning, IO: core.IOMetrics{
		RecordsIn: uint64(a.number("records", 0)), BusyMillis: a.duration("busy", "0s").Milliseconds(),
		BackpressuredMillis: a.duration("backpressured", "0s").Milliseconds(),
	}}
	switch {
	case a.has("waits"):
		task.State = core.ExecutionScheduled
	case a.has("restarting"):
		job.Status, task.State = core.JobRestarting, core.ExecutionCanceling
	case a.has("opening"):
		task.State = core.ExecutionInitializing
	case a.has("cancelling"):
		job.Status, task.State = core.JobCancelling, core.ExecutionCanceling
	}
	job.Tasks = []Task{task}
	return job
}

type script struct {
	t          *testing.T
	move       *Move
	trial      *Trial
	seat       Seat
	start, now time.Time
	out        strings.Builder
}

func (s *script) show(event, answer string) {
	fmt.Fprintf(&s.out, "%s\n", strings.TrimSuffix(event+": "+answer, ": "))
}

func (s *script) moveEvent(line, verb string, a arguments) {
	m := s.move
	var effects []Effect
	switch verb {
	case "ok":
		r := Result{Job: a.job(), Checkpoint: a.checkpoint("checkpoint"), Stored: a.has("stored")}
		r.Preloaded = Preloaded{int64(a.number("megabytes", 0)) << 20, a["why"]}
		if a.has("free") {
			r.Slots = &Slots{Total: 8, Free: a.number("free", 0)}
		}
		effects = m.Succeeded(s.now, r)
	case "error":
		err := errors.New(a["why"])
		if a.has("fenced") {
			err = core.E("store", core.Fenced, "", errors.New("another leader"))
		}
		if a.has("apart") {
			err = ErrApart
		}
		effects = m.Failed(s.now, err)
	case "supersede":
		effects = m.Supersede(s.now, errors.New(a["why"]))
	case "hurry":
		m.Hurry(s.now.Add(a.duration("in", "")))
	case "observed":
		effects = m.Observed(s.now, a.job())
	case "ended":
		status := map[string]core.JobStatus{"failed": core.JobFailed, "finished": core.JobFinished, "canceled": core.JobCanceled}
		effects = m.Ended(s.now, End{status[a["as"]], errors.New(a["why"]), a.has("passed"), a.has("broken")})
	case "wait":
		until := s.now.Add(a.duration("for", ""))
		for at, ok := m.NextTick(); ok && !at.After(until); at, ok = m.NextTick() {
			s.now = at
			effects = append(effects, m.Tick(at)...)
		}
		s.now = until
	default:
		s.t.Fatalf("unknown event %q", line)
	}
	s.show(line, s.describe(effects))
}

func (s *script) describe(effects []Effect) string {
	var all []string
	repeats := 1
	for i, e := range effects {
		text := strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", e), "move."))
		switch e := e.(type) {
		case Run:
			text = e.Step.String()
			if (e.Step == Verifying || e.Step == Starting) && s.move.From() != (Checkpoint{}) {
				text += " at " + s.move.From().Location
			}
			if why := s.move.Preloaded().Skipped; why != "" {
				text += " (not preloaded: " + why + ")"
			}
		case Interrupt:
			text += fmt.Sprintf(" (%v)", e.Cause)
		case Warn:
			text += fmt.Sprintf(" (%v)", e.Cause)
		case Report:
			text = "SUCCESS"
			if e.Failure != nil {
				text = fmt.Sprintf("FAILURE (%v)", e.Failure)
			}
		case Release:
			if s.move.Installed() {
				text += ", installed"
			}
		}
		switch {
		case i+1 < len(effects) && effects[i+1] == e:
			repeats++
		case repeats > 1:
			all, repeats = append(all, fmt.Sprintf("%dx %s", repeats, text)), 1
		default:
			all = append(all, text)
		}
	}
	return strings.Join(all, "; ")
}

func (s *script) trialEvent(line, verb string, a arguments) {
	var answers []string
	var err error
	switch verb {
	case "running":
		if s.trial.Running(s.now) {
			answers = append(answers, "PASSED")
		}
	case "restart":
		err = s.trial.Restarted(errors.New(a["why"]))
	case "wait":
		until := s.now.Add(a.duration("for", ""))
		for at := s.trial.NextTick(); err == nil && !at.After(until); at = s.trial.NextTick() {
			var due bool
			s.now = at
			if due, err = s.trial.Tick(at, a.has("lacks-slots"), strings.Fields(a["starting"])); due {
				answers = append(answers, fmt.Sprintf("checkpoint at %s", at.Sub(s.start)))
			}
		}
		if err == nil {
			s.now = until
		}
	default:
		s.t.Fatalf("unknown event %q", line)
	}
	if err != nil {
		answers = append(answers, fmt.Sprintf("FAILED at %s (%v)", s.now.Sub(s.start), err))
	}
	s.show(line, strings.Join(answers, "; "))
}
