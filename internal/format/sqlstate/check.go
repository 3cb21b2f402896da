package sqlstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Outcome is what becomes of a part of an operator's state. The values are those of package compat.
type Outcome string

// The outcomes.
const (
	Kept     Outcome = "kept"
	Migrated Outcome = "migrated" // computed from the state of another operator
	Added    Outcome = "added"
	Empty    Outcome = "empty" // lacks the rows that were read before the edit
	Removed  Outcome = "removed"
	Refused  Outcome = "refused"
)

// Finding is what becomes of an operator's groups, rows or position, or of one of its aggregates or columns.
type Finding struct {
	State   string
	Outcome Outcome
	Details []string
}

// Stored is an operator as a checkpoint has it.
type Stored struct {
	*Operator      // nil if it had finished, and so stored nothing
	Ended     bool // some subtask will not run again
}

// Job is a checkpoint and a job that is to restore it. Both hold operators by UID.
type Job struct {
	Was map[string]Stored
	Now map[string]*Operator
}

// Edited reports whether the query has changed.
func (j Job) Edited() bool {
	for uid, now := range j.Now {
		if was := j.Was[uid]; was.Operator != nil && was.Plan != now.Plan {
			return true
		}
	}
	return false
}

// Check says what becomes of the state of one operator of the job.
func (j Job) Check(uid string) []Finding {
	was, stored := j.Was[uid]
	switch now := j.Now[uid]; {
	case now.Role == Relay || stored && was.Operator == nil:
		return nil
	case stored && was.Family != now.Family && now.Role != Sink:
		return []Finding{{subject(now), Refused, []string{otherFamily(was.Operator, now)}}}
	case now.Role == Source:
		return checkSource(was.Operator, now)
	case now.Role == Sink:
		return checkSink(cmp.Or(was.Operator, j.Was[now.Replaces].Operator), now)
	case !stored:
		return append(j.checkNew(uid, now), checkSink(j.formerWriter(now), now)...)
	default:
		if reason := j.refusal(uid, was.Operator, now); reason != "" {
			return []Finding{{subject(now), Refused, []string{reason}}}
		}
		return j.checkKept(was.Operator, now)
	}
}

// formerWriter returns the operator that described the rows of the sink of a new materializer, or nil.
func (j Job) formerWriter(now *Operator) *Operator {
	for _, uid := range slices.Sorted(maps.Keys(j.Was)) {
		was := j.Was[uid].Operator
		if was != nil && now.Replaces != "" && j.Now[uid] == nil && was.Replaces == now.Replaces {
			return was
		}
	}
	return j.Was[now.Replaces].Operator
}

func subject(o *Operator) string {
	switch o.Role {
	case Groups:
		return "groups"
	case Source:
		return Position
	default:
		return "rows"
	}
}

// otherFamily explains why two operators with one UID are not the same. A UID leaves out the database of a table, and
// some details of constants and of the time zone.
func otherFamily(was, now *Operator) string {
	if was.Title == now.Title {
		return "it was computed with another type, time zone, function, constant or table: undo that " +
			"edit, or start without state"
	}
	return fmt.Sprintf("it is the state of %q: keep the order of tables whose names differ only in their database, "+
		"and give a new table a name of its own", was.Title)
}

// Replaced returns the UIDs of the materializers that the job no longer needs. A sink has got all their rows.
func (j Job) Replaced() map[string]bool {
	replaced := map[string]bool{}
	for _, now := range j.Now {
		if now.Role == Sink && now.Replaces != "" {
			replaced[now.Replaces] = true
		}
	}
	return replaced
}

// plainConnector returns one spelling of a name. A description has the script's, from which only a prefix in lower case
// was removed.
func plainConnector(name string) string { return strings.TrimPrefix(strings.ToLower(name), "upsert-") }

func checkSource(was, now *Operator) []Finding {
	state := subject(now)
	switch {
	case was == nil:
		return []Finding{{state, Added, []string{"the table is read as by a new job"}}}
	case plainConnector(was.Connector) != plainConnector(now.Connector):
		return []Finding{{state, Refused, []string{fmt.Sprintf("it is one of the connector %s, and the table has %s now: "+
			"give the table another name", was.Connector, now.Connector)}}}
	case was.ReadWith != now.ReadWith && was.ReadWith == "":
		return []Finding{{state, Refused, []string{fmt.Sprintf("it is the table's own, and the table would share that of "+
			"%s now: declare this table first, or for PostgreSQL keep the former 'slot.name' of each",
			now.ReadWith)}}}
	case was.ReadWith != now.ReadWith:
		return []Finding{{state, Refused, []string{fmt.Sprintf("it is stored with table %s: keep reading that table "+
			"with the same connection options, and declare it before the others", was.ReadWith)}}}
	default:
		return []Finding{{state, Kept, nil}}
	}
}

// checkSink points out an edit that rows in a table outside the job do not follow.
func checkSink(was, now *Operator) []Finding {
	if was == nil || len(was.Inputs) != 1 || len(now.Inputs) != 1 {
		return nil
	}
	outcome, details := Kept, changes(was.Inputs[0], now.Inputs[0])
	if was.Role == Sink && now.Role == Sink && was.Family != now.Family {
		details = append(details, "the rows so far were written to "+was.Title)
	}
	if len(was.Keys) > 0 && !sameTerms(was.Keys, now.Keys) {
		details = append(details, "the primary key is computed in another way")
	}
	if reason := mixUp(was, now); reason != "" {
		details = append(details, reason)
	}
	if details != nil {
		outcome, details = Empty, append(details, "a row that was written stays even if the query would not write it "+
			"now: delete such rows, or write to a new table")
	}
	if !sameTerms(was.Inputs[0].Columns, now.Inputs[0].Columns) {
		details = append(details, oldColumnsStay)
	}
	if details == nil {
		return nil
	}
	return []Finding{{WrittenRows, outcome, details}}
}

// Position is the State of a Finding about a Source.
const Position = "position"

// WrittenRows is the State of a Finding about the target of a statement.
const WrittenRows = "written rows"

// StartsEmpty reports whether the Details of a Finding say that its state has none of the earlier rows.
func StartsEmpty(details []string) bool {
	return slices.Contains(details, onlyLaterRows) || slices.Contains(details, nullSoFar)
}

const (
	nullSoFar      = "NULL in the rows that are in state"
	onlyLaterRows  = "covers only the rows that are read from now on"
	oldColumnsStay = "a row that was written keeps its old columns until its next update, whose retraction has " +
		"the new ones"
	appliesLater = "that applies to the rows that are read from now on"
)

func (j Job) checkNew(uid string, now *Operator) []Finding {
	outcome, detail := Empty, onlyLaterRows
	in := now.Inputs[0]
	continues := slices.ContainsFunc(in.Origins, func(origin string) bool { return j.Was[origin].Operator != nil })
	switch {
	case j.complete(uid):
		outcome, detail = Migrated, j.computedFrom(now.Inputs...)
	case j.fromSnapshots(uid) && !j.losesSource():
		outcome, detail = Added, "computed from a snapshot"
	case now.Role == Groups && in.Retracts && continues && (!in.Replayable || j.ended(in)):
		outcome, detail = Refused, "it would get retractions of rows that it never saw: read the changelog from its "+
			"start, as a table with another name"
	}
	findings := []Finding{{subject(now), outcome, []string{detail}}}
	for _, c := range now.Calls {
		if outcome != Refused && !c.Stateless {
			findings = append(findings, Finding{c.Text, outcome, nil})
		}
	}
	return findings
}

// fromSnapshots reports whether an operator and all upstream of it are new, and begin with all rows of their tables.
func (j Job) fromSnapshots(uid string) bool {
	now := j.Now[uid]
	if _, stored := j.Was[uid]; stored || now == nil {
		return false
	}
	if len(now.Inputs) == 0 {
		return now.Snapshots
	}
	lacksRows := func(origin string) bool { return !j.fromSnapshots(origin) }
	return !slices.ContainsFunc(now.Inputs, func(in Input) bool {
		return len(in.Origins) == 0 || slices.ContainsFunc(in.Origins, lacksRows)
	})
}

// losesSource reports whether a table may have been renamed. In a shared slot, it then goes on without a snapshot.
func (j Job) losesSource() bool {
	for uid, was := range j.Was {
		if was.Operator != nil && was.Role == Source && j.Now[uid] == nil {
			return true
		}
	}
	return false
}

// complete reports whether an operator will cover the rows that were read before the edit.
func (j Job) complete(uid string) bool {
	now := j.Now[uid]
	if now == nil || len(now.Inputs) == 0 {
		return false
	}
	if was, stored := j.Was[uid]; stored {
		return !was.Ended
	}
	return !slices.ContainsFunc(now.Inputs, func(in Input) bool { return !j.replays(in) })
}

func (j Job) replays(in Input) bool {
	return in.Replayable && !slices.ContainsFunc(in.Origins, func(uid string) bool { return !j.complete(uid) })
}

func (j Job) ended(in Input) bool {
	return slices.ContainsFunc(in.Origins, func(uid string) bool { return j.Was[uid].Ended })
}

func (j Job) computedFrom(inputs ...Input) string {
	var titles []string
	for _, in := range inputs {
		for _, uid := range in.Origins {
			titles = append(titles, j.Now[uid].Title)
		}
	}
	return "computed from the state of " + strings.Join(titles, " and ")
}

// refusal says why an operator cannot take over its state, or returns "".
func (j Job) refusal(uid string, was, now *Operator) string {
	const unseen = ", so retractions would not match the rows in state: "
	switch {
	case len(was.Inputs) != len(now.Inputs) || was.Role != now.Role:
		return "it is the state of another kind of operator"
	case was.SliceBounds != nil && now.SliceBounds == nil:
		return "its windows are stored as slices, which cannot serve a user-defined aggregate function, a " +
			"non-deterministic expression, or a bound of the window in a condition or an argument: undo that edit, or " +
			"write to another table"
	case was.Plan == now.Plan:
		return ""
	case j.tookPlace(uid, was, now), j.hasMoved(was, now):
		return "it may have changed places with a similar part of the script: keep the order of such parts, add new " +
			"ones after them, and edit one of them per upgrade"
	}
	e := Compare(was, now)
	for i, in := range now.Inputs {
		addsCalls := in.Retracts && len(e.Calls.Added()) > 0
		narrower := cmp.Or(narrowed(was.Inputs[i].Columns, in.Columns), narrowed(was.callTerms(), now.callTerms()))
		switch {
		case narrower != "":
			return narrower + " has a narrower type now, to which the values in state cannot be converted"
		case now.Role == Rigid && (e.Columns[i].Changed || e.Calls.Changed):
			return "its columns cannot change"
		case in.Replayable && j.ended(in) && (e.Rebuild[i] || addsCalls):
			return "the operator upstream has finished, so its result cannot be computed again"
		case in.Replayable || !in.Retracts:
		case otherRows(was.Inputs[i], in):
			return strings.Join(changes(was.Inputs[i], in), "; ") + ". The input is a changelog of which the job has " +
				"no copy" + unseen + "filter after this operator, or start without state"
		case finer(was, now, e.Calls) != "":
			return "the argument of " + finer(was, now, e.Calls) + " has more digits now. The input is a changelog of " +
				"which the job has no copy" + unseen + "undo that edit, or start without state"
		case addsCalls:
			added := now.Calls[e.Calls.Added()[0]].Text
			if hasText(was.callTerms(), added) {
				return added + " " + otherMeaning + ". The input is a changelog of which the job has no copy" + unseen +
					"undo that edit, or start without state"
			}
			return added + " is new. The input is a changelog of which the job has no copy" +
				unseen + "add it in another statement that reads the changelog as a table with another name"
		}
	}
	return mixUp(was, now)
}

// narrowed returns the text of a term whose stored values are lost although it has its ID, or "". It cannot start
// empty, because operators downstream would keep what they have made of these values.
func narrowed(was, now []Term) string {
	for _, i := range mappingOf(was, now).Added() {
		if len(missing(now[i:i+1], was)) == 0 {
			return now[i].Text
		}
	}
	return ""
}

// finer returns the text of an aggregate whose arguments the source rounds less than it did, or "".
func finer(was, now *Operator, calls Mapping) string {
	for i, from := range calls.From {
		if from != New && was.Calls[from].Digits < now.Calls[i].Digits {
			return now.Calls[i].Text
		}
	}
	return ""
}

// tookPlace reports whether an operator would get the state of another of its family, or a join that of its other side.
func (j Job) tookPlace(uid string, was, now *Operator) bool {
	if was.History == now.History {
		return false
	}
	// Where two of a family were both edited, only their likeness tells which is which.
	for other, o := range j.Now {
		if other == uid || o.Family != now.Family {
			continue
		}
		before := j.Was[other].Operator
		edited := before == nil || before.History != o.History
		if o.History == was.History || edited && likeness(was, o) > likeness(was, now) {
			return true
		}
	}
	for other, o := range j.Was {
		if other == uid || o.Operator == nil || o.Family != now.Family {
			continue
		}
		after := j.Now[other]
		edited := after == nil || after.History != o.History
		if o.History == now.History || edited && likeness(o.Operator, now) >= likeness(was, now) {
			return true
		}
	}
	return len(now.Inputs) == 2 && otherRows(was.Inputs[0], now.Inputs[0]) &&
		!otherRows(was.Inputs[0], now.Inputs[1]) && !otherRows(was.Inputs[1], now.Inputs[0])
}

// likeness counts the aggregates, columns, conditions and origins that two operators have in common.
func likeness(a, b *Operator) int {
	shared := func(x, y []Term) int { return len(x) - len(missing(x, y)) }
	n := shared(a.callTerms(), b.callTerms())
	for i := range min(len(a.Inputs), len(b.Inputs)) {
		x, y := a.Inputs[i], b.Inputs[i]
		n += shared(x.Columns, y.Columns) + shared(x.Conditions, y.Conditions)
		if slices.Equal(x.Origins, y.Origins) {
			n++
		}
	}
	return n
}

func (j Job) checkKept(was, now *Operator) (findings []Finding) {
	e := Compare(was, now)
	for i, key := range now.Keys {
		if now.Role == Groups && i < len(was.Keys) { // which has no columns
			findings = append(findings, retyped("key "+key.Text, was.Keys[i], key, was.Keys[i].Type, key.Type)...)
		}
	}
	first := len(findings)
	for i, in := range now.Inputs {
		f := Finding{subject(now), Kept, changes(was.Inputs[i], in)}
		if len(now.Inputs) == 2 {
			f.State = [...]string{"left rows", "right rows"}[i]
		}
		added := Finding{Outcome: Empty, Details: []string{nullSoFar}}
		switch {
		case e.Rebuild[i] && j.replays(in):
			f.Outcome, f.Details = Migrated, append(f.Details, j.computedFrom(in))
			added = Finding{Outcome: Migrated}
		case e.Rebuild[i]:
			f.Outcome, f.Details = Empty, append(f.Details, onlyLaterRows)
			added = Finding{Outcome: Empty}
		case f.Details != nil:
			f.Details = append(f.Details, appliesLater)
		}
		findings = append(findings, f)
		for column, from := range e.Columns[i].From {
			c := in.Columns[column]
			added.State = "column " + c.Text
			if slices.Contains(e.Columns[i].Derived, column) {
				findings = append(findings, Finding{added.State, Migrated, []string{"computed from the other columns"}})
			} else if from == New {
				findings = append(findings, explained(added, c, was.Inputs[i].Columns))
			} else if old := was.Inputs[i].Columns[from]; !e.Rebuild[i] {
				findings = append(findings, retyped(added.State, old, c, old.Type, c.Type)...)
			}
		}
		for _, c := range removed(was.Inputs[i].Columns, in.Columns) {
			findings = append(findings, Finding{"column " + c.Text, Removed, nil})
		}
	}
	if now.Replaces != "" && !e.Rebuild[0] && e.Columns[0].Changed { // it is a materializer
		findings = append(findings, Finding{WrittenRows, Kept, []string{oldColumnsStay}})
	}
	for i, c := range now.Calls {
		f := Finding{c.Text, Kept, nil}
		switch {
		case c.Stateless:
			continue
		case e.Rebuild[0]:
			f.Outcome = findings[first].Outcome
		case e.Calls.From[i] != New:
			old := was.Calls[e.Calls.From[i]]
			from, to := strings.Join(old.Arguments, ", "), strings.Join(c.Arguments, ", ")
			if changed := retyped(c.Text, old.Term, c.Term, from, to); changed != nil {
				f = changed[0]
			}
		case now.Inputs[0].Replayable:
			f.Outcome, f.Details = Migrated, []string{j.computedFrom(now.Inputs[0])}
		default:
			f.Outcome, f.Details = Empty, []string{onlyLaterRows}
			f = explained(f, c.Term, was.callTerms())
		}
		findings = append(findings, f)
	}
	for _, c := range was.Calls {
		if !c.Stateless && len(removed([]Term{c.Term}, now.callTerms())) > 0 {
			findings = append(findings, Finding{c.Text, Removed, nil})
		}
	}
	return findings
}

// retyped says what becomes of stored values whose type has changed.
func retyped(state string, was, now Term, from, to string) []Finding {
	change := fmt.Sprintf("%s becomes %s", from, to)
	switch {
	case !Fits(was.Sizes, now.Sizes):
		return []Finding{{state, Empty, []string{change, "values in state stay as they are, even if they do not fit"}}}
	case was.Layout != now.Layout:
		return []Finding{{state, Migrated, []string{change}}}
	case !slices.Equal(was.Sizes, now.Sizes):
		return []Finding{{state, Kept, []string{change}}}
	default:
		return nil
	}
}

const otherMeaning = "is computed with another type, time zone or function"

func hasText(terms []Term, text string) bool {
	return slices.ContainsFunc(terms, func(t Term) bool { return t.Text == text })
}

// explained adds to the finding about a new term why it is not the earlier one that is written alike.
func explained(f Finding, t Term, earlier []Term) Finding {
	if hasText(earlier, t.Text) {
		f.Details = append([]string{"it " + otherMeaning}, f.Details...)
	}
	return f
}

// removed returns the terms of which nothing is left, not even one that is written alike.
func removed(was, now []Term) []Term {
	return slices.DeleteFunc(missing(was, now), func(t Term) bool { return hasText(now, t.Text) })
}

// BranchOn begins the Text of the condition that stands for a branch of a union.
const BranchOn = "a branch of UNION on "

// changes describes why an input gets other rows than it did.
func changes(was, now Input) (details []string) {
	if !slices.Equal(was.Origins, now.Origins) {
		details = append(details, "the input comes from other operators or tables")
	}
	before, after := conditionsOf(was, now)
	for _, c := range missing(after, before) {
		switch {
		case !hasText(before, c.Text):
			details = append(details, "new: "+c.Text)
		case strings.HasPrefix(c.Text, BranchOn):
			details = append(details, c.Text+" is new or has other conditions")
		default:
			details = append(details, c.Text+" "+otherMeaning)
		}
	}
	for _, c := range removed(before, after) {
		details = append(details, "no longer: "+c.Text)
	}
	return details
}

// missing returns the terms that are not among some others.
func missing(terms, among []Term) []Term {
	return slices.DeleteFunc(slices.Clone(terms), func(t Term) bool {
		return slices.ContainsFunc(among, func(other Term) bool { return other.ID == t.ID })
	})
}
