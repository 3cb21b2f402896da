package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

// visitor is the binder.Visitor of a session. Planning changes no external catalog: it asks how the catalog was
// before the script, and applies the script's changes to the answer. The answers are facts, so each worker gets the
// same, whatever has become of the catalog, and only the client runs the changes.
type visitor struct {
	// lookUp returns the answer to a question, without the planned changes.
	lookUp func(sqljob.Visit) (string, error)
	// apply, if not nil, gets each change at once, with its number.
	apply   func(int, sqljob.Visit) error
	planned []sqljob.Visit
	asked   int
	err     error // which a binder may have taken for an unknown name
}

// Change implements binder.Visitor.
func (x *visitor) Change(v sqljob.Visit) error {
	if x.err != nil {
		return x.err
	}
	if x.apply != nil {
		if err := x.apply(len(x.planned), v); err != nil {
			return err
		}
	}
	x.planned = append(x.planned, v)
	return nil
}

// Ask implements binder.Visitor.
func (x *visitor) Ask(q sqljob.Visit) (answer string, err error) {
	x.asked++
	for _, v := range slices.Backward(x.planned) {
		if q.Action == sqljob.FindTable && v.Catalog == q.Catalog && v.Database == q.Database && v.Table == q.Table {
			return v.Definition, nil
		}
	}
	if x.err == nil { // One failure is enough for a statement, and each may take long.
		answer, x.err = x.lookUp(q)
	}
	if x.err != nil || q.Action == sqljob.FindTable {
		return answer, x.err
	}
	var names []string
	if err := json.Unmarshal([]byte(answer), &names); err != nil {
		return "", err
	}
	for _, v := range x.planned {
		name, listed := v.Database, v.Table == ""
		if q.Action == sqljob.ListTables {
			name, listed = v.Table, v.Table != "" && v.Database == q.Database
		}
		if !listed || v.Catalog != q.Catalog {
			continue
		}
		names = slices.DeleteFunc(names, func(other string) bool { return other == name })
		if !v.Drops() {
			names = append(names, name)
		}
	}
	return nameList(names, nil)
}

// failure returns the error that a statement has really met, given the one that it has reported.
func (x *visitor) failure(reported error) error {
	err := x.err
	if x.err = nil; err == nil {
		return reported
	}
	if mistake, ok := errors.AsType[*syntax.Error](reported); ok {
		return syntax.At(mistake.Pos, err)
	}
	return err
}

func nameList(names []string, err error) (string, error) {
	slices.Sort(names)
	text, _ := json.Marshal(names) // Strings always encode.
	return string(text), err
}

// askCatalog is the lookUp of a script.
func (p *planner) askCatalog(q sqljob.Visit) (string, error) {
	return p.fact(q.Fact(), func() (string, error) {
		switch {
		case p.outer != nil:
			return p.outer.Ask(q)
		case p.forGateway || p.offline:
			p.unvisited = &q
			return "", errors.New("an external catalog is asked only when the statement runs")
		default:
			return Visit(context.Background(), q)
		}
	})
}

// planChanges makes the changes of external catalogs that a statement has planned precede its job, or an action of
// their own. It gets the numbers of actions and of changes before the statement.
func (p *planner) planChanges(actions, changes int) {
	if len(p.visitor.planned) == changes {
		return
	}
	if len(p.actions) == actions {
		p.actions = append(p.actions, action{})
	}
	p.actions[actions].visits = slices.Clone(p.visitor.planned[changes:])
}

// checkRestore refuses a job that restores its state after the script has dropped one of its targets.
// A shipped script may be of a release that has accepted it, and its job must stay able to restart.
func (p *planner) checkRestore(all []physical.Output) error {
	if p.shipped {
		return nil
	}
	for _, v := range p.visitor.planned {
		writes := func(o physical.Output) bool {
			_, database, _ := connect.SplitDatabase(o.Table.Database)
			return database == v.Database && o.Table.Name == v.Table
		}
		if !v.Destroys() || conf.ExecutionStateRecoveryPath.In(p.settings) == "" || !slices.ContainsFunc(all, writes) {
			continue
		}
		if v.DropsColumns {
			return fmt.Errorf("the script drops a column of table %s, which would then lack the values that the "+
				"restored job has written: run that statement on its own", v.Table)
		}
		return fmt.Errorf("the script drops table %s, which would then lack the rows that the restored job has "+
			"written: leave out DROP TABLE, and write CREATE TABLE IF NOT EXISTS", v.Table)
	}
	return nil
}

// ExternalChanges returns what the script does to external catalogs, in order.
func (p *Plan) ExternalChanges() []sqljob.Visit { return p.visitor.planned }

// Visit has external catalogs answer or change, until one fails. It returns the last answer.
func Visit(ctx context.Context, visits ...sqljob.Visit) (answer string, _ error) {
	for _, v := range visits {
		var err error
		answer, err = visit(ctx, v)
		if err != nil && (!v.Lenient || !errors.Is(err, connect.ErrExists) && !errors.Is(err, connect.ErrMissing)) {
			return "", err
		}
	}
	return answer, nil
}

func visit(ctx context.Context, v sqljob.Visit) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, inferTimeout)
	defer cancel()
	c, _, err := connect.OpenCatalog(v.Options)
	var tables [2]*syntax.CreateTable
	for i, statement := range []string{v.Previous, v.Definition} {
		if statement != "" && err == nil {
			tables[i], err = binder.ParseTable(statement)
		}
	}
	if err != nil {
		return "", err
	}
	switch v.Action {
	case sqljob.ListDatabases:
		return nameList(c.Databases(ctx))
	case sqljob.ListTables:
		names, err := c.Tables(ctx, v.Database)
		return nameList(names, unlessMissing(err))
	case sqljob.FindTable:
		t, err := c.Table(ctx, v.Database, v.Table)
		if err != nil {
			return "", unlessMissing(err)
		}
		statement := binder.TableDefinition(t, syntax.MaskSecrets)
		_, err = binder.ParseTable(statement)
		return statement, err
	case sqljob.CreateDatabase:
		return "", c.CreateDatabase(ctx, v.Database)
	case sqljob.DropDatabase:
		return "", c.DropDatabase(ctx, v.Database)
	case sqljob.CreateTable:
		return "", c.CreateTable(ctx, v.Database, tables[1])
	case sqljob.AlterTable:
		return "", c.AlterTable(ctx, v.Database, tables[0], tables[1])
	case sqljob.DropTable:
		return "", c.DropTable(ctx, v.Database, v.Table)
	default:
		return "", errors.New("this release cannot do that")
	}
}

func unlessMissing(err error) error {
	if errors.Is(err, connect.ErrMissing) {
		return nil
	}
	return err
}
