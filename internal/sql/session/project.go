package session

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/syntax"
)

// Project is some scripts that declare tables of a cluster. Each is a session of its own in the cluster's catalog.
type Project struct {
	Name     string
	Dir      string   // of the scripts, or ""
	Scripts  []Script // with their Topic and Storage
	Settings map[string]string
	Warn     func(string) // may be nil
}

// ReadProject returns the scripts of a folder, by name.
func ReadProject(dir string) (scripts []Script, _ error) {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if file.IsDir() || !strings.EqualFold(filepath.Ext(file.Name()), ".sql") || strings.HasPrefix(file.Name(), ".") {
			continue
		}
		script := Script{Name: filepath.Join(dir, file.Name())}
		f, err := os.Open(script.Name)
		if err != nil {
			return nil, err
		}
		script.Text, err = io.ReadAll(io.LimitReader(f, syntax.MaxScriptSize+1)) // Planning refuses more.
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		scripts = append(scripts, script)
	}
	return scripts, err
}

// Plan returns the requests, in the order in which they bring a catalog in line with the project.
func (project Project) Plan(stored *catalog.Catalog) (steps []catalog.Request, _ error) {
	names, err := project.names()
	if err != nil {
		return nil, err
	}
	gone, err := project.claim(stored, names)
	if err != nil {
		return nil, err
	}
	if project.Dir != "" && gone != nil {
		if err := checkSubfolders(project.Dir, gone); err != nil {
			return nil, err
		}
	}
	wanted := stored.Clone()
	for _, name := range slices.Concat(names, gone) {
		wanted.Remove(name)
	}
	p, err := project.declare(stored, wanted, slices.Concat(names, gone))
	if err != nil {
		return nil, err
	}
	changes, err := project.compare(stored, wanted, names)
	if err != nil {
		return nil, err
	}
	c := stored.Clone()
	for _, change := range changes { // A table of another kind is another table.
		if change.Action == catalog.Create && c.Find(change.Name) != nil {
			gone = append(gone, change.Name)
		}
	}
	// What nobody needs goes first, because a new table may take its topic or its replication slot.
	var first, last []catalog.Change
	for _, t := range slices.Backward(stored.Tables) {
		if !slices.Contains(gone, t.Name) {
			continue
		}
		needed := slices.ContainsFunc(c.Downstream(t.Name), func(name string) bool { return !slices.Contains(gone, name) })
		drop := catalog.Change{Action: catalog.Drop, Name: t.Name}
		if needed && !slices.Contains(names, t.Name) {
			last = append(last, drop)
		} else {
			first = append(first, drop)
		}
	}
	// The tables of others that read the project's follow it.
	for _, drop := range first {
		c.Remove(drop.Name)
	}
	for _, change := range changes {
		c.Set(*change.To)
	}
	if changes, err = p.withDependents(stored, c, changes); err != nil {
		return nil, err
	}
	return requests(stored, slices.Concat(first, changes, last))
}

// requests returns one for each change, except that an edit shares its request with the readers that it breaks. A table
// that has failed, and is not edited, is resumed.
func requests(stored *catalog.Catalog, changes []catalog.Change) (steps []catalog.Request, err error) {
	for c := stored.Clone(); len(changes) > 0; {
		step := catalog.Request{Changes: changes[:1:1]}
		for n := 1; n <= len(changes) && !stored.Fulfills(changes[0]); n++ {
			if step, err = c.Plan(changes[:n]...); !errors.As(err, new(catalog.BrokenReader)) {
				break
			}
		}
		if err != nil {
			return nil, err
		}
		steps, changes = append(steps, step), changes[len(step.Changes):]
		for _, change := range step.Changes {
			if t := c.Find(change.Name); t != nil && t.Run.Ended == catalog.Failed && t.Run.Want == "" {
				changes = append([]catalog.Change{{Action: catalog.Resume, Name: t.Name}}, changes...)
			}
		}
	}
	return steps, nil
}

// TableJob returns the job of the one materialized table of a script in a project's folder, or nil if it has none.
func TableJob(script Script, settings map[string]string) (*Job, error) {
	_, statements, err := parse(script)
	statements = slices.DeleteFunc(statements, func(s syntax.Statement) bool {
		_, materializes := s.Body.(*syntax.CreateMaterializedTable)
		return !materializes
	})
	if err != nil || len(statements) == 0 {
		return nil, err
	} else if len(statements) > 1 {
		return nil, fmt.Errorf("%s has several materialized tables: give each its own file", script.Name)
	}
	project, c := Project{Settings: settings}, new(catalog.Catalog)
	if project.Scripts, err = ReadProject(filepath.Dir(script.Name)); err != nil {
		return nil, err
	}
	if _, err = project.names(); err != nil {
		return nil, err
	}
	if _, err = project.declare(c, c, nil); err != nil {
		return nil, err
	}
	t := c.Find(statements[0].Body.(*syntax.CreateMaterializedTable).Table.Name[0])
	if t == nil {
		return nil, fmt.Errorf("%s is not one of the .sql files of its folder", script.Name)
	}
	spec := sqljob.Maintaining(&t.Definition)
	return JobAt(spec.Script, spec.Settings, 0)
}

func parse(script Script) (*syntax.Source, []syntax.Statement, error) {
	source, err := syntax.Decode(script.Name, script.Text)
	if err != nil {
		return nil, nil, err
	}
	statements, err := syntax.Parse(source)
	return source, statements, source.Explain(err)
}

// names returns those that the project declares.
func (project Project) names() (names []string, _ error) {
	for _, script := range project.Scripts {
		declared, err := declaredBy(script)
		if err != nil {
			return nil, err
		}
		for _, name := range declared {
			if slices.Contains(names, name) {
				return nil, fmt.Errorf("%s: the project defines %s twice", script.Name, name)
			}
			names = append(names, name)
		}
	}
	if names == nil {
		return nil, errors.New("the project defines no table")
	}
	return names, nil
}

// declaredBy returns the names of what a script of a project stores in the catalog.
func declaredBy(script Script) (names []string, _ error) {
	source, statements, err := parse(script)
	if err != nil {
		return nil, err
	}
	c := binder.NewCatalog()
	_ = c.Use(&syntax.Use{Catalog: true, Name: []string{binder.ClusterCatalog}}) // It always exists.
	for _, s := range statements {
		if s.Consents {
			return nil, source.Explain(syntax.Errorf(s.End, "this would hold for all later edits: give sql apply "+
				"--allow-incomplete-history instead"))
		}
		switch body := s.Body.(type) {
		case *syntax.CreateMaterializedTable:
			names = append(names, body.Table.Name[0])
			continue
		case *syntax.CreateTable, *syntax.CreateView, *syntax.CreateFunction:
			names = append(names, c.Persists(body)...)
			if !s.Writes() {
				continue
			}
		case *syntax.Set, *syntax.CreateModel, *syntax.CreateCatalog:
			continue
		}
		remedy := ""
		if s.Writes() {
			remedy = ". To fill a table elsewhere, write CREATE MATERIALIZED TABLE ... WITH ('connector' = ...) AS"
		}
		return nil, source.Explain(syntax.Errorf(s.Pos, "a project runs no job and changes nothing by hand: it has only "+
			"SET, and CREATE of catalogs, tables, views, functions, models and materialized tables%s", remedy))
	}
	return names, nil
}

// claim returns the tables that the project owns but no longer declares.
func (project Project) claim(stored *catalog.Catalog, names []string) (gone []string, _ error) {
	known := false
	for _, t := range stored.Tables {
		switch declared := slices.Contains(names, t.Name); {
		case t.Project == project.Name && declared:
			known = true
		case t.Project == project.Name:
			gone = append(gone, t.Name)
		case declared && t.Project != "":
			return nil, fmt.Errorf("%s belongs to the project %s: use another name, or drop it", &t, t.Project)
		}
	}
	if gone != nil && !known { // Two folders may well have the same name.
		return nil, fmt.Errorf("the cluster has a project %s with only other tables, such as %s: choose another name "+
			"with --project, or drop those first", project.Name, gone[0])
	}
	return gone, nil
}

// declare adds the project's definitions to c. The next script is always the first that has all that it refers to.
// It returns the plan of the last one. stored has the tables that they replace.
func (project Project) declare(stored, c *catalog.Catalog, own []string) (p *Plan, _ error) {
	// A script that has failed is tried again when a name in its text is declared, or when no other one is left.
	failed := map[string]bool{}
	for scripts := slices.Clone(project.Scripts); len(scripts) > 0; {
		var mistakes error
		triesAll, known := len(failed) == 0, len(c.Tables)
		i := slices.IndexFunc(scripts, func(script Script) bool {
			if failed[script.Name] {
				return false
			}
			topic := script.Topic
			script.Topic = func(name string) (string, error) {
				if topic == nil || slices.Contains(own, name) {
					return "", nil // The project's definition counts, not the running one.
				}
				return topic(name)
			}
			script.Definitions = sqljob.UseCluster
			script.Catalog = func() (*catalog.Catalog, error) { return c, nil }
			p = newPlan(script, project.Settings)
			p.inProject, p.replaced = true, *stored
			var warnings []string
			err := p.planWarning(script, func(text string) { warnings = append(warnings, text) })
			if changes := p.ExternalChanges(); err == nil && len(changes) > 0 {
				err = fmt.Errorf("%s: a project does not change an external catalog: %s with flink-go sql", script.Name,
					changes[len(changes)-1])
			}
			if mistakes = errors.Join(mistakes, err); err != nil {
				failed[script.Name] = true
				return false
			}
			for _, text := range warnings {
				if project.Warn != nil {
					project.Warn(text)
				}
			}
			return true
		})
		if i < 0 && triesAll {
			return nil, mistakes
		} else if i < 0 {
			clear(failed)
			continue
		}
		planned, _ := p.cluster() // It is a copy of c.
		*c, scripts = *planned, slices.Delete(scripts, i, i+1)
		for _, t := range c.Tables[known:] {
			for _, script := range scripts {
				if failed[script.Name] && bytes.Contains(script.Text, []byte(t.Name)) {
					delete(failed, script.Name)
				}
			}
		}
	}
	return p, c.Sort()
}

// compare returns the change of each declared table, after those of its inputs.
func (project Project) compare(stored, wanted *catalog.Catalog, names []string) (changes []catalog.Change, _ error) {
	for _, t := range wanted.Tables {
		if !slices.Contains(names, t.Name) {
			continue
		}
		old := stored.Find(t.Name)
		if old != nil && old.Project == "" && old.Kind != t.Kind {
			return nil, errNotOwned(old)
		}
		change := plainChange(nil, t.Definition)
		switch {
		case old == nil || old.Kind != t.Kind:
		case t.Kind != catalog.Materialized:
			change = plainChange(old, t.Definition)
		default:
			m, err := storedTable(&t.Definition)
			if err == nil {
				change, err = m.replacing(old)
			}
			if err != nil {
				return nil, err
			}
		}
		if old != nil && old.Project == "" && change.Action != catalog.Keep {
			return nil, errNotOwned(old)
		}
		change.To.Project = project.Name
		changes = append(changes, change)
	}
	return changes, nil
}

func errNotOwned(t *catalog.Table) error {
	return fmt.Errorf("%s was created outside the project, with another definition: drop it, or declare it as it is", t)
}
