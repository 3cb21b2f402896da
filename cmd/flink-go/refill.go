package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/change"
	"github.com/flink-go/flink-go/internal/sql/edit"
	"github.com/flink-go/flink-go/internal/sql/session"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

const (
	refillUsage = "compute the state of a SQL script from the history of its sources, while the job keeps running"
	// historyTimeout is how long a source may take to say what its history lacks.
	historyTimeout = 20 * time.Second
	refillPoll     = 100 * time.Millisecond
	// refillPatience is how long the cluster may fail to say how a refill is doing.
	refillPatience = time.Minute
	// progressInterval is the time between two lines about the same step.
	progressInterval = 5 * time.Second
)

// refillReport prints the verdict on a refill.
type refillReport struct {
	edit.Verdict
	script, job    string // as the user has named them
	consent, ended bool
}

// prepare compares a job with the running one, fills the report, and makes the job begin with a refill.
func (r *refillReport) prepare(ctx context.Context, a *app, c *conf.Config, id core.JobID, next *session.Job) error {
	e, err := a.editOf(ctx, c, id, next.Script)
	if err != nil {
		return err
	}
	e.Condition, err = withClient(a, func(c *rest.Client) (edit.Condition, error) { return a.conditionOf(ctx, c, id) })
	if err != nil {
		return err
	}
	r.ended, e.Consent = e.Ended, r.consent
	r.Verdict, err = decideRefill(ctx, e, next,
		func(read func(*checkpoint.Metadata) error) error { return a.readCheckpointOf(ctx, id.String(), read) })
	return err
}

// editOf begins an edit by planning the script of a running job, with the definitions that it was submitted with.
func (a *app) editOf(
	ctx context.Context, c *conf.Config, id core.JobID, next session.Script,
) (e edit.Edit, err error) {
	client, err := a.client()
	if err != nil {
		return e, err
	}
	defer client.Close()
	text, err := client.Script(ctx, id)
	if err != nil {
		return e, err
	}
	if text == "" {
		return e, usage("Job %s does not run a SQL script, so it cannot be refilled.", id)
	}
	script := session.Script{Name: "the running script", Text: []byte(text), Storage: next.Storage, Topic: next.Topic}
	program, err := client.Program(ctx, id)
	if err != nil {
		return e, err
	}
	script.Facts, e.Guessed = edit.RunningFacts(program.StoredTables, next.Facts)
	plan, err := session.NewPlan(script, sqlSettings(c, definesOf(program)), nil)
	if err != nil {
		return e, fmt.Errorf("a refill compares the script with the running one, which cannot be planned here: %w\n"+
			"Cancel the job, submit the new script, and refill that job with the same script", err)
	}
	jobs := slices.DeleteFunc(plan.Jobs(), func(j *session.Job) bool { return j.Query })
	if len(jobs) > 1 {
		job, err := client.Job(ctx, id)
		if err != nil {
			return e, err
		}
		jobs = slices.DeleteFunc(jobs, func(j *session.Job) bool { return j.Name != job.Name })
	}
	if len(jobs) != 1 {
		return e, errors.New("cannot tell which INSERT of its script the job runs: first upgrade the job to a script " +
			"with only that INSERT")
	}
	e.Was, err = jobs[0].OutlineBy(cmp.Or(program.Settings[change.PlannerSetting], change.Unversioned))
	return e, err
}

func (r *refillReport) print(w io.Writer) error {
	verdict := "Yes: %s can refill job %s, and the history is complete."
	switch {
	case len(r.Refusals) > 0:
		verdict = "No: %s cannot refill job %s."
	case !r.Complete:
		verdict = "Only with consent: %s can refill job %s, but the history is incomplete, so the result will cover only " +
			"what is left."
	case r.Repeats:
		verdict = "Only with consent: %s can refill job %s, but an append-only target may get rows twice."
	case r.Hazards:
		verdict = "Only with consent: %s can refill job %s, but a keyed target may lose data that the query does " +
			"not write."
	case r.Appends:
		verdict = "From now on: %s can refill job %s, and the history is complete, but an append-only target keeps " +
			"its earlier rows. A new target would get them all."
	case r.Inexact:
		verdict = "From now on: %s can refill job %s, and the history is complete, but a statement keeps the " +
			"result of an earlier edit. A second refill with the same script computes all statements again."
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	line := func(cells ...string) { // Flush reports a failure
		for i := range cells {
			cells[i] = printable(cells[i])
		}
		_, _ = fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	line(fmt.Sprintf(verdict, r.script, r.job))
	for _, refusal := range r.Refusals {
		line("  refused", refusal)
	}
	for _, s := range r.Sources {
		state := "complete"
		if s.Missing != "" {
			state = "incomplete: " + s.Missing
		}
		line("  refilled from", s.Table, s.What+"; "+state)
	}
	for _, target := range r.Targets {
		line("  written to", target.Table, "it "+target.Gets)
	}
	return t.Flush()
}

// next returns the command that applies the edit, or that checks it again. options are those of the command line.
func (r *refillReport) next(options []string) string {
	script, job := shellQuote(r.script), shellQuote(r.job)
	options = slices.DeleteFunc(slices.Clone(options), func(o string) bool { return strings.HasPrefix(o, "--refill") })
	command := func(name string, args ...string) string {
		return strings.Join(slices.Concat([]string{"flink-go", name, "--refill"}, options, args), " ")
	}
	switch {
	case r.LacksColumn:
		return "add the column, and run " + command("check", "--from", job, script)
	case len(r.Refusals) > 0:
		return "change the script, and run " + command("check", "--from", job, script)
	case r.Safe():
		return command("upgrade", job, script)
	default:
		return command("upgrade", "--allowNonRestoredState", job, script)
	}
}

// checkRefill is check with --refill.
func (a *app) checkRefill(ctx context.Context, f runFlags, args []string, id core.JobID, how checkFlags) error {
	r := &refillReport{script: how.edit.script, job: how.edit.from, consent: f.allowNonRestored}
	f.refill = r
	return a.withScript(ctx, f, args, id, func(a *app, f runFlags, program []string) (err error) {
		if len(r.Refusals) == 0 {
			job, err := a.plan(ctx, f, program)
			if err != nil {
				return err
			}
			if _, err := a.checkTopics(ctx, job, r.consent); err != nil {
				r.Refusals, r.OK = append(r.Refusals, err.Error()), false
			}
		}
		if how.asJSON {
			err = printJSON(a.out, r.Verdict)
		} else if err = r.print(a.out); err == nil {
			a.say("Next: %s", printable(r.next(how.edit.options)))
		}
		if err == nil && !r.OK {
			err = codeError(1)
		}
		return err
	})
}

// refill is upgrade with --refill. job is the name that the user has given for id.
func (a *app) refill(ctx context.Context, id core.JobID, job string, args []string, f runFlags, how switchFlags) error {
	if !isScript(args) {
		return usage("--refill needs a SQL script.")
	}
	r := &refillReport{script: args[0], job: job, consent: how.AllowNonRestored}
	f.refill, how.refillConsent, how.AllowNonRestored = r, r.consent, false
	return a.withScript(ctx, f, args, id, func(a *app, f runFlags, program []string) error {
		switch err := r.print(a.err); {
		case err != nil:
			return err
		case len(r.Refusals) > 0:
			return errors.New("the job was not refilled")
		case !r.OK:
			return errors.New("the job was not refilled: to accept the consequences above, add --allowNonRestoredState")
		}
		if r.ended {
			how.successor = core.NewJobID()
			how.TriggerID = how.successor.String()
		}
		err := a.upgrade(ctx, id, program, f, how)
		if err != nil {
			for _, leftover := range r.Leftovers {
				_, _ = fmt.Fprintln(a.err, "warning: if the refill lost a worker while switching to the new "+
					"version, it has left behind", printable(leftover))
			}
		}
		return err
	})
}

// followRefill shows the progress of a refill until it is over. An interrupt before the switch cancels it. The caller
// finds out how it has ended.
func (a *app) followRefill(ctx context.Context, client *rest.Client, id core.JobID) error {
	var last rest.RefillProgress
	var shown time.Time
	for answered := time.Now(); ; _ = retry.Sleep(ctx, refillPoll) { // the next call reports the end of the context
		versions, err := client.Versions(ctx, id)
		switch {
		case ctx.Err() != nil:
			return cmp.Or(a.cancelRefill(ctx, client, id), ctx.Err())
		case err == nil && versions.Refill == nil, err != nil && core.KindOf(err) == core.NotFound:
			return nil
		case err != nil && time.Since(answered) > refillPatience:
			return fmt.Errorf("the refill may still be running: see flink-go list: %w", err)
		case err != nil:
			continue
		}
		p := *versions.Refill
		if answered = time.Now(); p.Step != last.Step || p != last && answered.Sub(shown) >= progressInterval {
			if last.Step == "" {
				_, _ = fmt.Fprintf(a.err, "To end the refill, press Ctrl-C or run: flink-go cancel %s\n", p.Job)
			}
			_, _ = fmt.Fprintf(a.err, "Refill: %s; %s read, %d of %d source subtasks have caught up.\n",
				printable(p.Step), counted(int(p.Rows), "row"), p.CaughtUp, p.Sources)
			last, shown = p, answered
		}
	}
}

func (a *app) cancelRefill(ctx context.Context, client *rest.Client, id core.JobID) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), historyTimeout)
	defer cancel()
	versions, err := client.Versions(ctx, id)
	if err != nil || versions.Refill == nil || versions.Pending == nil {
		return err
	}
	_, _ = fmt.Fprintln(a.err, "Canceling the refill. Unless it has just switched, the job keeps its old version.")
	return client.Cancel(ctx, versions.Refill.Job)
}
