package compat

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/serde"
	backend "github.com/flink-go/flink-go/internal/engine/state"
)

// Operator describes an operator in a checkpoint.
type Operator struct {
	ID             core.OperatorID
	UID, Name      string
	MaxParallelism int
	Sections       []snapshot.Section // from all subtasks, so a kind and name may appear repeatedly
	Ended          bool               // some subtask had finished, or read its input to the end
}

// Outcome says what a restore does with a state.
type Outcome string

// The outcomes.
const (
	Kept      Outcome = "kept"      // restored unchanged
	Migrated  Outcome = "migrated"  // its type has changed, and the values are converted
	Added     Outcome = "added"     // not in the checkpoint, so it starts empty
	Dropped   Outcome = "dropped"   // not in the program; the restore must allow non-restored state
	Refused   Outcome = "refused"   // it cannot be restored
	Unchecked Outcome = "unchecked" // the operator checks it when it opens
	// Only SQL operators have the next two.
	Empty   Outcome = "empty"   // lacks the rows read so far; the restore must allow non-restored state
	Removed Outcome = "removed" // an aggregate or column that the query no longer has
)

// State is the result of the check for one state.
type State struct {
	Operator string  `json:"operator"` // the operator's uid, or else its name
	ID       string  `json:"id"`       // the operator's ID
	Name     string  `json:"state"`    // "" if the result applies to the whole operator
	Kind     string  `json:"kind,omitempty"`
	Outcome  Outcome `json:"outcome"`
	// Details lists the changes of a migrated state, or the reasons why a state is refused.
	Details []string `json:"details,omitempty"`
	// Line is the related line of a SQL script, or 0.
	Line int `json:"line,omitempty"`
	// DroppedFields has the paths of the fields whose values a migration loses.
	DroppedFields []string `json:"droppedFields,omitempty"`
	// NeedsConsent says that the state can be restored, but that the edit looks like a mistake, which Details name. The
	// restore must allow non-restored state.
	NeedsConsent bool `json:"needsConsent,omitempty"`
}

func (s State) String() string {
	text := fmt.Sprintf("operator %q", s.Operator)
	if s.Name != "" {
		text += fmt.Sprintf(": state %q", s.Name)
	}
	if s.Outcome != Kept || !s.NeedsConsent { // In a refusal, "kept" would mislead.
		text += ": " + string(s.Outcome)
	}
	if len(s.Details) > 0 {
		text += ": " + strings.Join(s.Details, "; ")
	}
	return text
}

// Report lists the results for all states in checkpoint order, followed by the added states.
type Report struct {
	States []State `json:"states"`
	// Result says what a SQL job computes after the restore. It is "" for other jobs, and if state is refused.
	Result Result `json:"result,omitempty"`
}

// Err returns nil if the program can restore from the checkpoint, and otherwise up to 20 of the reasons.
// allowNonRestored permits state to be dropped or to start empty.
func (r *Report) Err(allowNonRestored bool) error {
	const most = 20
	var errs []error
	for _, s := range r.States {
		switch {
		case s.Outcome == Refused:
			errs = append(errs, errors.New(s.String()))
		case s.Outcome == Dropped && !allowNonRestored:
			errs = append(errs, fmt.Errorf("%v: the program does not have it any more; allow state that is not restored, if that is meant", s))
		case (s.Outcome == Empty || s.NeedsConsent) && !allowNonRestored:
			errs = append(errs, fmt.Errorf("%v: allow state that is not restored, if that is meant", s))
		}
	}
	return errors.Join(errs[:min(len(errs), most)]...)
}

// DroppedFields returns a warning for each state that loses fields.
func (r *Report) DroppedFields() (warnings []string) {
	for _, s := range r.States {
		if len(s.DroppedFields) > 0 {
			loss := backend.DroppedFields(s.Name, s.DroppedFields)
			warnings = append(warnings, fmt.Sprintf("operator %q: %s", s.Operator, loss))
		}
	}
	return warnings
}

// Count returns how many states have an outcome.
func (r *Report) Count(o Outcome) int {
	n := 0
	for _, s := range r.States {
		if s.Outcome == o {
			n++
		}
	}
	return n
}

// Check compares the operators of a checkpoint with those of a job.
func Check(was []Operator, job *graph.JobGraph) *Report {
	r := &Report{States: []State{}}
	seen, sql := map[core.OperatorID]bool{}, newSQLJob(was, job)
	if sql.misplanned != nil {
		r.States = append(r.States, State{Operator: "SQL", Outcome: Refused, Details: []string{sql.misplanned.Error()}})
	}
	for i := range was {
		op, first := was[i], len(r.States)
		op.Sections = slices.DeleteFunc(slices.Clone(op.Sections), isTaskSection)
		seen[op.ID] = true
		c := &comparison{report: r, name: cmp.Or(op.UID, op.Name, op.ID.String()), id: op.ID.String(), before: op.Name}
		c.undoesRenames, c.hasSQL = job.UndoesRenames, len(sql.Now) > 0
		v, now := vertexOf(job, op.ID)
		switch {
		case len(op.Sections) == 0, now == nil && Disposable(op.Sections):
		case now == nil && strings.HasPrefix(op.UID, "input:") && strings.HasSuffix(op.UID, ":ids"):
			c.add("", "", Dropped, "the input forgets its IDs, so a record that is sent again counts twice")
		case now == nil:
			c.add("", "", Dropped)
		case op.keyed() && v.MaxParallelism != op.MaxParallelism:
			c.add("", "", Refused, fmt.Sprintf("max parallelism was %d and is %d now, but keyed state is divided by it: set it to %d",
				op.MaxParallelism, v.MaxParallelism, op.MaxParallelism))
		default:
			c.compare(op.Sections, now)
			c.inFlight(op.Sections, v, now)
		}
		if now != nil && len(op.Sections) == 0 {
			c.compare(nil, now)
		}
		r.States = append(r.States[:first], sql.explain(op.UID, c, r.States[first:], op.Sections)...)
	}
	for i := range job.Vertices {
		for j := range job.Vertices[i].Operators {
			if op := &job.Vertices[i].Operators[j]; !seen[op.ID] {
				c := &comparison{report: r, name: cmp.Or(op.UID, op.Name), id: op.ID.String()}
				first := len(r.States)
				c.compare(nil, op)
				r.States = append(r.States[:first], sql.explain(op.UID, c, r.States[first:], nil)...)
			}
		}
	}
	r.States = sql.withTables(r.States)
	sql.judge(r)
	return r
}

// isTaskSection reports whether the task wrote a section for itself. Dropping such a section loses no user state.
func isTaskSection(s snapshot.Section) bool {
	return s.Kind == snapshot.Raw && strings.HasPrefix(s.Name, "task/")
}

func (o *Operator) keyed() bool {
	return slices.ContainsFunc(o.Sections, func(s snapshot.Section) bool { return s.Kind == snapshot.Keyed || s.Kind == snapshot.Disk })
}

func vertexOf(job *graph.JobGraph, id core.OperatorID) (*graph.JobVertex, *graph.Operator) {
	for i := range job.Vertices {
		v := &job.Vertices[i]
		for j := range v.Operators {
			if v.Operators[j].ID == id {
				return v, &v.Operators[j]
			}
		}
	}
	return nil, nil
}

// comparison collects the results for one operator.
type comparison struct {
	report   *Report
	name, id string
	before   string // the operator's name in the checkpoint

	undoesRenames bool // see graph.JobGraph
	hasSQL        bool // the job has operators that cannot be given a UID
	keyIsRefused  bool
}

func (c *comparison) add(state, kind string, o Outcome, details ...string) {
	c.report.States = append(c.report.States, State{Operator: c.name, ID: c.id, Name: state, Kind: kind, Outcome: o, Details: details})
}

// refuseType is for a key or state whose new type cannot hold the stored values.
func (c *comparison) refuseType(state, kind string, reasons ...string) {
	if !c.hasSQL {
		reasons = append(reasons, "keep the old type, or lose this operator's state: give it another uid, and then "+
			"allow state that is not restored (-n, or execution.state-recovery.ignore-unclaimed-state)")
	}
	c.add(state, kind, Refused, reasons...)
}

// compare compares sections with what the operator declares.
func (c *comparison) compare(sections []snapshot.Section, now *graph.Operator) {
	var declared []*stateGroup
	own := map[string]snapshot.Section{} // declared sections that describe no typed states
	for _, s := range now.States {
		section := snapshot.Section{Kind: snapshot.Kind(s.Kind), Name: s.Name, Meta: s.Meta}
		// An error here is a bug in the program, which is reported when the job starts.
		some, _ := describe(section)
		declared = append(declared, some...)
		if len(some) == 0 {
			own[s.Kind+" "+s.Name] = section
		}
	}
	done := map[string]bool{}
	for _, s := range sections {
		were, err := describe(s)
		if err != nil {
			c.add(s.Name, string(s.Kind), Refused, err.Error())
			continue
		}
		if id := string(s.Kind) + " " + s.Name; len(were) == 0 && !done[id] && now.States != nil {
			done[id] = true
			is, declares := own[id]
			c.internalSection(mostTelling(s, sections), is, declares, now)
		}
		for _, was := range were {
			if done[was.id] {
				continue // already compared for another subtask
			}
			done[was.id] = true
			is := find(declared, was.id)
			switch {
			case now.States == nil || is == nil && was.unlisted:
				c.add(was.states[0].Name, string(s.Kind), c.undeclared(now))
			default:
				c.section(was, is)
			}
		}
	}
	for _, d := range declared {
		if !d.found && !d.pattern() {
			for _, s := range d.states {
				c.add(s.Name, string(s.Kind), Added)
			}
		}
	}
}

// mostTelling returns s, or the same section of another subtask if only that has a Meta. A subtask without open
// windows, for example, does not record their size.
func mostTelling(s snapshot.Section, sections []snapshot.Section) snapshot.Section {
	for _, other := range sections {
		if other.Kind == s.Kind && other.Name == s.Name && len(other.Meta) > 0 {
			return other
		}
	}
	return s
}

// undeclared returns the outcome for state that user functions create without declaring it. An unchanged connector is
// assumed to use the same state again.
func (c *comparison) undeclared(now *graph.Operator) Outcome {
	if c.before == now.Name && slices.ContainsFunc(now.States, isConnectorState) {
		return Kept
	}
	return Unchecked
}

// isConnectorState reports whether s holds source splits or sink transactions, the only state a connector declares.
func isConnectorState(s graph.State) bool {
	return snapshot.Kind(s.Kind) == snapshot.Split && len(s.Meta) == 0
}

// internalSection compares a section in an operator's own format, such as the pending records of async calls.
func (c *comparison) internalSection(was, is snapshot.Section, declared bool, now *graph.Operator) {
	if was.Kind == snapshot.Keyed || was.Kind == snapshot.Disk || was.Kind == snapshot.Channel {
		return // it is empty, or is checked elsewhere
	}
	before, after := snapshot.SettingsOf(was), snapshot.SettingsOf(is)
	schemas, wanted := schemasOf(was), schemasOf(is)
	switch {
	case !declared && strings.HasPrefix(was.Name, attachedPrefix):
		c.add(was.Name[len(attachedPrefix):], string(was.Kind), c.undeclared(now))
	case !declared:
		c.add(was.Name, string(was.Kind), Dropped)
	case len(schemas) > 0 && len(schemas) == len(wanted):
		for i := range schemas {
			c.state(&keyed.State{Name: was.Name, Value: schemas[i]}, &keyed.State{Value: wanted[i]})
		}
	case before != "" && after != "" && before != after:
		c.add(was.Name, string(was.Kind), Refused, fmt.Sprintf("there are open %s, and they are %s now: to drop them, "+
			"give the operator another uid, and allow state that is not restored", before, after))
	case timeLimitOf(is) < timeLimitOf(was):
		c.add(was.Name, string(was.Kind), Refused, fmt.Sprintf("there are open %s, which may be older than the "+
			"shorter time limit allows: keep the limit, or give the operator another uid", before))
	case before != "" && after != "":
		c.add(was.Name, string(was.Kind), Kept)
	case was.Kind == snapshot.Split && c.before != now.Name: // only the same connector can read its splits
		c.add(was.Name, string(was.Kind), Unchecked, fmt.Sprintf("they are of %q, which is %q now", c.before, now.Name))
	}
}

// schemasOf returns the record schemas in the Meta of an operator's internal section: one, one per input, or none.
func schemasOf(s snapshot.Section) []*codec.Schema {
	var m struct {
		Schema  *codec.Schema   `json:"schema"`
		Schemas []*codec.Schema `json:"schemas"`
	}
	if json.Unmarshal(s.Meta, &m) != nil {
		return nil
	}
	if m.Schema != nil {
		return []*codec.Schema{m.Schema}
	}
	return m.Schemas
}

// timeLimitOf returns the time limit in the Meta of an internal section, which may rise but not fall, or 0.
func timeLimitOf(s snapshot.Section) int64 {
	var m struct {
		TimeLimit int64 `json:"timeLimit"`
	}
	if json.Unmarshal(s.Meta, &m) != nil {
		return 0
	}
	return m.TimeLimit
}

// inFlight checks the in-flight records of an unaligned checkpoint. They are never migrated.
func (c *comparison) inFlight(sections []snapshot.Section, v *graph.JobVertex, now *graph.Operator) {
	done := map[string]bool{}
	for i := range sections {
		s := &sections[i]
		if s.Kind != snapshot.Channel || done[s.Name] {
			continue
		}
		done[s.Name] = true
		f, err := snapshot.FlightOf(s)
		switch name := "records in flight"; {
		case err != nil:
			c.add(name, string(s.Kind), Refused, err.Error())
		case now != &v.Operators[0]:
			c.add(name, string(s.Kind), Unchecked) // the operator is now chained to its input
		case f.Edge >= len(v.Inputs):
			c.add(name, string(s.Kind), Dropped)
		case f.Schema != v.Inputs[f.Edge].Schema:
			c.add(name, string(s.Kind), Refused, fmt.Sprintf("their layout is not that of %s now: begin with a savepoint, which has none", v.Inputs[f.Edge].Type))
		default:
			c.add(name, string(s.Kind), Kept)
		}
	}
}

// section compares the states of a section; now is nil if the program does not have it.
func (c *comparison) section(was, now *stateGroup) {
	if now == nil {
		for _, s := range was.states {
			c.add(s.Name, string(s.Kind), Dropped)
		}
		return
	}
	if !codec.SameLayout(was.key, now.key) {
		if !c.keyIsRefused {
			c.refuseType("", "",
				fmt.Sprintf("its key was %v and is %v now: the key of state cannot change", was.key, now.key))
		}
		c.keyIsRefused = true
		return
	}
	if now.pattern() && now.refused { // Each slice of a window would be refused for the same reason.
		return
	}
	for _, s := range was.states {
		i := slices.IndexFunc(now.states, func(n keyed.State) bool { return n.Name == s.Name || now.pattern() })
		if i >= 0 {
			now.refused = c.state(&s, &now.states[i])
			if now.refused && now.pattern() { // The program does not know the names of its windows' slices.
				c.report.States[len(c.report.States)-1].Name = ""
			}
		} else if !strings.HasPrefix(s.Name, backend.OptionalPrefix) {
			c.add(s.Name, string(s.Kind), Dropped)
		}
	}
	for _, n := range now.states {
		if !now.pattern() && !slices.ContainsFunc(was.states, func(s keyed.State) bool { return s.Name == n.Name }) {
			c.add(n.Name, string(n.Kind), Added)
		}
	}
}

func (c *comparison) state(was, now *keyed.State) (refused bool) {
	if !c.undoesRenames {
		serde.ForgetFormerNames(was.Entry)
		serde.ForgetFormerNames(was.Value)
	}
	result := keyed.Compatible(was, now)
	kind := string(now.Kind)
	switch {
	case result.Err() != nil:
		c.refuseType(was.Name, kind, texts(result.Refused)...)
	case len(result.Changes) > 0:
		c.add(was.Name, kind, Migrated, texts(slices.Concat(result.Changes, result.Suspected))...)
		added := &c.report.States[len(c.report.States)-1]
		added.DroppedFields, added.NeedsConsent = result.Dropped, len(result.Suspected) > 0
	default:
		c.add(was.Name, kind, Kept)
	}
	return result.Err() != nil
}

func texts(changes []codec.Change) []string {
	list := make([]string, len(changes))
	for i, c := range changes {
		list[i] = c.String()
		if strings.Contains(c.What+":", " cannot become "+c.Path+":") { // The path of a whole value is its new type.
			list[i] = c.What
		}
	}
	return list
}

// stateGroup describes the states in one part of an operator's state, with their types.
type stateGroup struct {
	id     string        // lookup key, derived from the section's kind and name
	key    *codec.Schema // key schema, for keyed state
	states []keyed.State
	found  bool // matched by a part of the checkpoint
	// unlisted marks checkpointed operator state that was not declared. It may be used again, with another type.
	unlisted bool
	refused  bool // the state that was last compared with it does not fit
}

// pattern reports whether the ID ends with an asterisk, and so matches every ID with that prefix.
func (d *stateGroup) pattern() bool { return strings.HasSuffix(d.id, "*") }

// find returns the group that matches id and marks it as found. It returns nil if there is none.
func find(all []*stateGroup, id string) *stateGroup {
	for _, d := range all {
		if d.id == id || d.pattern() && strings.HasPrefix(id, d.id[:len(d.id)-1]) {
			d.found = true
			return d
		}
	}
	return nil
}

// attachedPrefix starts the names of undeclared sections that user functions attach to checkpoints.
const attachedPrefix = "attached/"

// operatorPrefix starts the section names of a program's operator state.
const operatorPrefix = "state:"

// describe parses the state descriptions of a section. It returns none if the section has no typed states.
func describe(s snapshot.Section) ([]*stateGroup, error) {
	if strings.HasPrefix(s.Name, operatorPrefix) {
		var m struct {
			Key    *codec.Schema `json:"key"`
			Value  *codec.Schema `json:"value"`
			Listed bool          `json:"listed"`
		}
		if err := json.Unmarshal(s.Meta, &m); err != nil {
			return nil, fmt.Errorf("description of operator state: %w", err)
		}
		return []*stateGroup{{id: s.Name, states: []keyed.State{
			{Name: s.Name[len(operatorPrefix):], Kind: keyed.Kind(s.Kind), Entry: m.Key, Value: m.Value},
		}, unlisted: !m.Listed}}, nil
	}
	parts, err := keyed.Describe(s)
	if err != nil {
		return nil, err
	}
	var all []*stateGroup
	for _, p := range parts {
		if len(p.States) > 0 {
			all = append(all, &stateGroup{id: string(snapshot.Keyed) + "/" + p.Name, key: p.Key, states: p.States})
		}
	}
	return all, nil
}
