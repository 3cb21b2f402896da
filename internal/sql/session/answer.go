package session

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/results"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// answer plans a script as it is, and also returns its plan.
func answer(q sqljob.Question) (a sqljob.Answer, j *Job, p *Plan) {
	script := q.Script
	if q.Catalog != nil {
		script.Catalog = func() (*catalog.Catalog, error) { return q.Catalog, nil }
	}
	if q.At != nil {
		script = pick(script, sqljob.ByteOffset(string(script.Text), *q.At), q.Explain)
	}
	for _, key := range slices.Sorted(maps.Keys(q.Overrides)) {
		script.Definitions += "\nSET " + quoted(key) + " = " + quoted(q.Overrides[key]) + ";"
	}
	p = newPlan(script, q.Settings)
	p.forGateway, p.inlines, p.tableRows = true, q.Warm && !q.Check, q.TableRows
	a.Uncompared = map[string]map[string]string{}
	p.compared, p.uncompared = q.Compared, a.Uncompared
	mark := func(at syntax.Pos, severity, text string) {
		if at >= definitionsStart {
			at = 0
		}
		units := len(utf16.Encode([]rune(p.source.Text[:min(int(at), len(p.source.Text))])))
		if m := (sqljob.Mark{At: units, Severity: severity, Message: text}); !slices.Contains(a.Marks, m) {
			a.Marks = append(a.Marks, m)
		}
	}
	p.warn = func(at syntax.Pos, text string) { mark(at, "warning", text) }
	err := p.plan(script)
	for _, key := range slices.Sorted(maps.Keys(q.Overrides)) {
		p.warnOfSetting(0, key, q.Overrides[key])
	}
	if err == nil && !q.Check {
		j, err = p.describeAction(&a, q.Run)
	}
	if conf.ExecutionStateRecoveryPath.In(q.Overrides) != "" { // The statement has named its own snapshot.
		a.Start = nil
	}
	if err != nil {
		explained := p.explained(err)
		a.Error, a.SQLState = explained.Error(), sqlerr.State(explained)
		a.Undescribed, a.Unvisited = p.undescribed, p.unvisited
		if mistake, ok := errors.AsType[*syntax.Error](err); ok && mistake.Pos < definitionsStart {
			severity := "error"
			if p.unvisited != nil { // The statement may well be right.
				severity = "warning"
			}
			mark(mistake.Pos, severity, syntax.MaskSecrets(err.Error()))
			// A script that does not parse has defined nothing yet.
			before, _ := statementAt(p.source.Text, int(mistake.Pos)+1)
			script.Text = []byte(p.source.Text[:before])
			p = newPlan(script, q.Settings)
			p.forGateway = true
			_ = p.plan(script) // as far as it goes
		}
	}
	if a.Settings = p.settings; q.Check || !q.Warm {
		a.Vocabulary = p.Vocabulary()
	}
	a.Next = Script{Definitions: q.Script.Definitions + strings.Join(p.defined[p.replayed:], ""), Facts: p.definedFacts}
	return a, j, p
}

func quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// statementAt returns the extent of the statement that an offset is in or on the last line of, or else of the last.
func statementAt(text string, at int) (from, to int) {
	for {
		statement, rest := syntax.Cut(text[to:])
		switch {
		case statement == "" && rest == "":
			return from, to
		case statement == "":
			return to, len(text)
		}
		from, to = to, to+len(statement)
		if at <= to || strings.Trim(text[to:min(at, len(text))], " \t") == "" || at <= to+len(trailingComment(rest)) {
			return from, to
		}
	}
}

// trailingComment returns the first line of a text if it has only comments.
func trailingComment(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	if statement, rest := syntax.Cut(line); statement != "" || rest != "" {
		return ""
	}
	return line
}

// pick leaves one statement of a script, on its lines.
func pick(script Script, at int, explain bool) Script {
	text := string(script.Text)
	from, to := statementAt(text, at)
	lines := strings.Repeat("\n", strings.Count(text[:from], "\n"))
	if explain {
		lines = "EXPLAIN " + lines
	}
	script.Definitions, script.Text = script.Definitions+text[:from], []byte(lines+text[from:to])
	return script
}

func (p *Plan) describeAction(a *sqljob.Answer, runs bool) (*Job, error) {
	a.Visits = p.visitor.planned
	for len(p.actions) > 0 && p.actions[0].onlyVisits() {
		p.actions = p.actions[1:]
	}
	switch {
	case len(p.statements) == 0:
		return nil, errors.New("there is no statement")
	case len(p.actions) == 0:
		return nil, nil
	case len(p.actions) > 1:
		return nil, errors.New("only one statement may have a result or a job: send the others separately, or put " +
			"INSERT statements into a statement set")
	}
	if p.client != nil {
		a.Client = &p.client.Outcome
	}
	only := p.actions[0]
	if j := only.job; a.Client != nil && j != nil {
		if a.Read = p.plainRead(j); !j.planned.settings.Batch {
			a.Client.MaxRows = maxRows(j.planned.outputs[0].Plan)
		}
	}
	a.Command, a.Change = only.command, only.change
	p.warnOfNewJob(context.Background(), only.job)
	if only.job != nil && (!runs || only.job.Inline == nil) {
		spec := only.job.Spec()
		a.Job, a.MaxRows, a.Start = &spec, only.job.endsAfter(), only.job.start()
	}
	if only.result == nil {
		return only.job, nil
	}
	a.Updating, a.Columns = only.result.header.Updating, only.result.header.Described()
	if rows := only.result.rows; rows != nil {
		a.Rows = make([][]string, rows.Len)
		for i := range a.Rows {
			for _, column := range rows.Columns {
				a.Rows[i] = append(a.Rows[i], column.Get(i).Str)
			}
		}
	}
	switch p.statements[len(p.statements)-1].Body.(type) {
	case *syntax.Explain, *syntax.ShowCreateTable, *syntax.ShowCreateModel, *syntax.ShowCreateMaterializedTable:
		// Flink's clients expect the whole text in one value
		a.Columns, a.Rows = sqljob.TextColumns("result"), [][]string{{strings.Join(slices.Concat(a.Rows...), "\n")}}
	}
	return only.job, nil
}

// Described returns the columns as the SQL gateway describes them.
func (h Header) Described() (all []sqljob.ResultColumn) {
	for _, c := range h.Columns {
		logical, _ := json.Marshal(results.LogicalType(c.Type)) // It has only strings, numbers and flags.
		all = append(all, sqljob.ResultColumn{Name: c.Name, Type: logical})
	}
	return all
}
