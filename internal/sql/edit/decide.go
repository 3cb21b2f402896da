// Package edit decides what an edit does to a SQL job: Decide whether a refill is safe and how it gets each target to
// the new version, and Replace whether a materialized table is kept, migrated or refilled. Its functions are pure. What
// only a checkpoint or an outside system knows, they return as a Question.
package edit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/exec"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Edit is a request for a refill.
type Edit struct {
	ID  string // differs from those of the job's earlier refills
	Was exec.Outline
	// Guessed says that Was may have other columns than the job. No statement then counts as unchanged.
	Guessed bool
	// Next outlines the new script with a value of change.PlannerSetting.
	Next func(version string) (exec.Outline, error)
	Condition
	Consent bool // to a history that is incomplete, to repeats and to hazards
}

// Kind is the kind of a Question.
type Kind int

// The kinds.
const (
	Checkpoint Kind = iota // from which the job would continue
	History                // what that of a source lacks
	Rows                   // whether a table has any
	Keys                   // the connect.KeyHazard of a table
)

// Key identifies a Question among those about one Edit.
type Key struct {
	Kind  Kind
	Index int
}

// Question asks for a fact.
type Question struct {
	Key
	Source Source         // of a History
	Table  *connect.Table // of Rows and Keys
}

// Answer has the field for the kind of its Question, or says why that is unknown.
type Answer struct {
	Checkpoint *pb.CheckpointMetadata
	HasRows    bool
	Text       string // of a History or Keys; "" if all is well
	Err        error
}

// Verdict says whether and how a job can be refilled. Its JSON is that of flink-go check.
type Verdict struct {
	OK       bool     `json:"ok"`
	Complete bool     `json:"historyComplete"`
	Sources  []Source `json:"sources"`
	Targets  []Target `json:"targets"`
	Refusals []string `json:"refusals"`

	Plan        *refill.Plan `json:"-"` // nil if there are Refusals
	Planner     int          `json:"-"` // the version by which the job must be planned
	Repeats     bool         `json:"-"` // a new append-only target may have rows
	Hazards     bool         `json:"-"` // a keyed target may lose what the query does not write
	Appends     bool         `json:"-"` // an append-only target keeps the rows of the running version
	Inexact     bool         `json:"-"` // a statement keeps state that earlier edits have left inexact
	LacksColumn bool         `json:"-"` // the Refusals are about the columns of targets
	Leftovers   []string     `json:"-"` // what a failed switch may leave behind, each with its remedy
}

// Safe reports whether the refill needs no consent.
func (v *Verdict) Safe() bool { return v.Complete && !v.Repeats && !v.Hazards }

// Decide judges a refill. As long as it returns questions, the verdict is empty, and the caller adds their answers to
// known and calls again. What cannot be found out counts as unsafe.
func Decide(e Edit, known map[Key]Answer) (Verdict, []Question) {
	var open []Question
	ask := func(q Question) Answer {
		a, answered := known[q.Key]
		if !answered {
			open = append(open, q)
		}
		return a
	}
	meta := ask(Question{Kind: Checkpoint}).Checkpoint // A History that needs it reports a failure.
	if open != nil {
		return Verdict{}, open
	}
	v, refusal := e.plan(meta)
	if refusal != nil {
		lines := slices.Compact(strings.Split(refusal.Error(), "\n")) // The statements of one table may fail alike.
		return Verdict{Sources: []Source{}, Targets: []Target{}, Refusals: lines}, nil
	}
	v.judgeSources(ask)
	v.judgeTargets(ask)
	switch {
	case open != nil:
		return Verdict{}, open
	case v.LacksColumn:
		v.Plan = nil
		return *v, nil
	case !e.Consent:
		v.requireHistory()
	case !v.Complete: // The checkpoints of the new version remember that.
		for sink := range v.Plan.Targets {
			v.Plan.Verdicts[sink] = sqlstate.Incomplete
		}
	}
	v.OK = v.Safe() || e.Consent
	return *v, nil
}

func (v *Verdict) judgeSources(ask func(Question) Answer) {
	v.Complete = true
	for i := range v.Sources {
		s := &v.Sources[i]
		if s.Missing == "" {
			a := ask(Question{Key: Key{History, i}, Source: *s})
			if s.Missing = a.Text; a.Err != nil {
				s.Missing = "this machine cannot find out: " + a.Err.Error()
			}
		}
		v.Complete = v.Complete && s.Missing == ""
	}
}

func (v *Verdict) judgeTargets(ask func(Question) Answer) {
	fit := []Target{}
	for i, t := range v.Targets {
		var rows, keys Answer
		if t.empty != nil {
			rows = ask(Question{Key: Key{Rows, i}, Table: t.empty})
		} else if t.compared != nil {
			keys = ask(Question{Key: Key{Keys, i}, Table: t.compared})
		}
		switch {
		case rows.Err != nil:
			t.Gets, v.Repeats = "gets all rows, but this machine cannot find out whether it is empty: "+rows.Err.Error(), true
		case rows.HasRows:
			t.Gets, v.Repeats = "gets all rows, but it already has some", true
		case errors.Is(keys.Err, connect.ErrLacksColumn):
			v.Refusals, v.LacksColumn = append(v.Refusals, fmt.Sprintf("table %s: %v", t.Table, keys.Err)), true
			continue
		case keys.Err != nil:
			t.Gets += "; this machine cannot find out whether it stores keys as they are written: " + keys.Err.Error()
			v.Hazards = true
		case keys.Text != "":
			t.Gets, v.Hazards = t.Gets+"; "+keys.Text, true
		}
		fit = append(fit, t)
	}
	v.Targets = fit
}

// requireHistory makes the filling job fail if it finds that input is gone. A publisher keeps its rows for that job.
func (v *Verdict) requireHistory() {
	v.Plan.Complete = map[string]string{}
	for _, s := range v.Sources {
		if s.next != "" && !s.History.Subscribed {
			v.Plan.Complete[s.next] = s.UID
		}
	}
}
