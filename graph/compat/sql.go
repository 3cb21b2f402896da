package compat

import (
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/format/sqlstate"
)

// sqlJob holds the SQL operators of a checkpoint and a job. Their state is packed rows, so Go types cannot be compared.
type sqlJob struct {
	sqlstate.Job
	unreadable map[string]error // by UID
	misplanned error            // by another version than that of the state
	edited     bool
	replaced   map[string]bool   // by UID
	ids        map[string]string // the job's operator IDs, by UID
	was, now   map[string]sqlstate.Table
}

func describesSQL(kind snapshot.Kind, name string) bool {
	return kind == snapshot.Raw && name == sqlstate.Section
}

func newSQLJob(was []Operator, job *graph.JobGraph) *sqlJob {
	j := &sqlJob{unreadable: map[string]error{}, ids: map[string]string{}}
	j.Was, j.Now = map[string]sqlstate.Stored{}, map[string]*sqlstate.Operator{}
	parse := func(uid string, meta []byte) *sqlstate.Operator {
		o, err := sqlstate.Parse(meta)
		if err != nil {
			j.unreadable[uid] = err
		}
		return o
	}
	for _, op := range was {
		stored := sqlstate.Stored{Ended: op.Ended}
		i := slices.IndexFunc(op.Sections, func(s snapshot.Section) bool { return describesSQL(s.Kind, s.Name) })
		if i >= 0 {
			stored.Operator = parse(op.UID, op.Sections[i].Meta)
		}
		j.Was[op.UID] = stored
	}
	for _, v := range job.Vertices {
		for _, op := range v.Operators {
			j.ids[op.UID] = op.ID.String()
			for _, s := range op.States {
				if !describesSQL(snapshot.Kind(s.Kind), s.Name) {
					continue
				}
				if o := parse(op.UID, s.Meta); o != nil {
					j.Now[op.UID] = o
				}
			}
		}
	}
	j.Job, j.misplanned = sqlstate.NewJob(j.Was, j.Now), sqlstate.CheckPlanner(j.Was, j.Now)
	j.edited, j.replaced = j.Edited(), j.Replaced()
	j.was, j.now = j.Tables()
	return j
}

// explain restates the results for one operator in terms of the SQL query.
func (j *sqlJob) explain(uid string, c *comparison, found []State, sections []snapshot.Section) []State {
	inFlight := slices.ContainsFunc(sections, func(s snapshot.Section) bool { return s.Kind == snapshot.Channel })
	was, now := j.Was[uid].Operator, j.Now[uid]
	for i := range found {
		if s := &found[i]; j.edited && s.Kind == string(snapshot.Channel) {
			s.Outcome, s.Details = Refused, []string{"the query was edited: begin with a savepoint, which has none"}
		}
	}
	switch {
	case j.unreadable[uid] != nil:
		return []State{{Operator: c.name, ID: c.id, Outcome: Refused, Details: []string{j.unreadable[uid].Error()}}}
	case was == nil && now == nil:
		return j.nameAfterTable(uid, found)
	case now == nil && j.replaced[uid] && !inFlight:
		return nil
	case now == nil && j.replaced[uid]:
		return []State{{
			Operator: was.Title, ID: c.id, Name: "records in flight", Kind: string(snapshot.Channel), Outcome: Refused,
			Details: []string{"only a job with unaligned checkpoints still has this materializer: SET " +
				"'execution.checkpointing.unaligned.enabled' = 'true', or begin with a savepoint"},
		}}
	case now == nil:
		for i := range found {
			found[i].Operator = was.Title
		}
		return found
	}
	var all []State
	for _, f := range j.Check(uid) {
		all = append(all, State{
			Operator: now.Title, ID: c.id, Name: f.State, Outcome: Outcome(f.Outcome), Details: f.Details, Line: now.Line,
		})
	}
	for _, s := range found {
		s.Operator, s.Line = now.Title, now.Line
		if s.Outcome != Kept && s.Outcome != Added && s.Outcome != Migrated { // a release may change its own types
			all = append(all, s)
		}
	}
	return all
}

// nameAfterTable labels the states of a source or sink with the title of its table.
func (j *sqlJob) nameAfterTable(uid string, found []State) []State {
	uid = strings.TrimPrefix(uid, function.CommitterPrefix)
	name, isSource := strings.CutPrefix(uid, "source ")
	if isSource {
		uid = "table " + name
	}
	table, isKnown := j.now[uid]
	if !isKnown {
		table, isKnown = j.was[uid]
		table.Line = 0
	}
	for i := 0; i < len(found) && isKnown; i++ {
		found[i].Operator, found[i].Line = table.Title, table.Line
	}
	return found
}

// withTables adds the results for edited tables. They replace the generic results for the tables' read positions.
func (j *sqlJob) withTables(states []State) []State {
	var added []State
	for _, f := range j.CheckTables() {
		id := j.ids[f.UID]
		states = slices.DeleteFunc(states, func(s State) bool {
			return f.Role == sqlstate.Source && s.ID == id && (s.Outcome == Kept || f.Outcome == sqlstate.Refused)
		})
		added = append(added, State{
			Operator: f.Title, ID: id, Name: f.State, Outcome: Outcome(f.Outcome), Details: f.Details, Line: f.Line,
		})
	}
	return append(states, added...)
}

// Result is the verdict on an edit of a SQL job.
type Result string

// The results.
const (
	Same       Result = "same"        // as if the new query had always run
	FromNowOn  Result = "from-now-on" // the new query applies to later rows, and earlier ones stay as they are
	Incomplete Result = "incomplete"  // some of it lacks earlier rows
)

// judge adds the verdict to a report, with the reasons that its states do not give.
func (j *sqlJob) judge(r *Report) {
	if len(j.Now) == 0 || r.Count(Refused) > 0 {
		return
	}
	g := j.Judge()
	r.Result = Result(g.Verdict.String())
	// The judgment does not know state without a description, such as rows that wait for a model.
	isGone := func(s State) bool { return s.Outcome == Dropped && s.Name == "" }
	if slices.ContainsFunc(r.States, isGone) && !g.Loses && len(j.was) == len(j.now) {
		r.Result = Incomplete
	}
	for _, f := range g.Notes {
		r.States = append(r.States, State{
			Operator: f.Title, Name: f.State, Outcome: Outcome(f.Outcome), Details: f.Details, Line: f.Line,
		})
	}
}

// Rereads returns an error if the checkpoint has no read position for one of the job's SQL tables. In a rollback, this
// means that an upgrade dropped the position, so the table would be read twice.
func (r *Report) Rereads() error {
	for _, s := range r.States {
		if s.Outcome == Added && s.Name == sqlstate.Position && s.Kind == "" {
			return fmt.Errorf("%s would be read from its start again, because the running version has dropped its "+
				"position: if that is meant, upgrade to the earlier script", s.Operator)
		}
	}
	return nil
}

// Disposable reports whether an operator with these sections can be removed from a job without losing state.
func Disposable(sections []snapshot.Section) bool {
	disposable := len(sections) > 0 &&
		!slices.ContainsFunc(sections, func(s snapshot.Section) bool { return s.Name != "state:"+sqlstate.KeySpelling })
	for _, s := range sections {
		if s.Kind == snapshot.Channel {
			return false
		}
		if describesSQL(s.Kind, s.Name) && !disposable {
			o, err := sqlstate.Parse(s.Meta)
			if disposable = err == nil && o.Disposable(); !disposable {
				return false
			}
		}
	}
	return disposable
}
