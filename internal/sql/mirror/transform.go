package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/sql/binder"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// transform is a rule of the file.
type transform struct {
	from            pattern
	items           []syntax.Item // nil: all columns
	filter          *syntax.Expr  // nil: all rows
	key, partitions []string
	properties      map[string]string
}

func readTransform(s *section) *transform {
	t := &transform{
		from: s.pattern("source-table", s.require("source-table")), properties: map[string]string{},
		key: splitList(s.take("primary-keys"), ","), partitions: splitList(s.take("partition-keys"), ","),
	}
	var err error
	if text := strings.TrimSpace(s.take("projection")); text != "" {
		if t.items, err = parseProjection(text); err != nil {
			s.failf("projection", "the option projection: %w", err)
		}
	}
	if text := s.take("filter"); strings.TrimSpace(text) != "" {
		if t.filter, err = syntax.ParseExpr(&syntax.Source{Text: text}); err != nil {
			s.failf("filter", "the option filter: %w", err)
		}
	}
	for _, pair := range splitList(s.take("table-options"), cmp.Or(s.take("table-options.delimiter"), ",")) {
		key, value, ok := strings.Cut(pair, "=")
		if t.properties[strings.TrimSpace(key)] = strings.TrimSpace(value); !ok {
			s.failf("table-options", "the option table-options must be a list of KEY=VALUE")
		}
	}
	s.take("description")
	s.finish()
	return t
}

func parseProjection(text string) ([]syntax.Item, error) {
	items := cut(text, ',')
	if slices.Contains(items, `\*`) { // YAML needs the backslash at the start, where it is no part of a string.
		text = strings.Replace(text, `\*`, "*", 1)
	}
	const end = "\nFROM t"
	all, err := syntax.Parse(&syntax.Source{Text: "SELECT " + text + end})
	if err != nil {
		return nil, err
	}
	q, ok := all[0].Body.(*syntax.Query)
	if !ok || len(all) > 1 || q.Select == nil || q.Select.Distinct {
		return nil, errors.New("it must be a list of expressions")
	}
	for _, item := range q.Select.Items {
		if item.Alias == "" && item.Expr.Kind != syntax.Name && item.Expr.Kind != syntax.Star {
			return nil, errors.New("a computed column needs a name: add AS")
		}
	}
	return q.Select.Items, nil
}

// input is a table of the source with its rule. Its expressions refer to its fields.
type input struct {
	*dblog.Definition
	rule    *transform
	fields  []types.Field
	visible map[string]*expr.Expr // the fields and the metadata, by name
	names   []string              // of its result
	columns map[string]*expr.Expr
	filter  *expr.Expr // nil: all rows
	key     []string
}

// bind applies the first rule that matches a table.
func (p *Pipeline) bind(t *dblog.Definition) (_ *input, err error) {
	in := &input{Definition: t, rule: new(transform), columns: map[string]*expr.Expr{}}
	if i := slices.IndexFunc(p.transforms, func(r *transform) bool { return p.match(r.from, t.Name) != nil }); i >= 0 {
		in.rule = p.transforms[i]
	}
	if in.fields, _, err = p.source.Columns(t); err != nil {
		return nil, err
	}
	visible := map[string]*expr.Expr{}
	for name, value := range map[string]string{
		"__namespace_name__": p.source.Namespace(), "__schema_name__": t.Schema, "__table_name__": t.Table,
	} {
		visible[name] = expr.Literal(types.String(), vector.Value{Str: value})
	}
	for i, f := range in.fields {
		if p.match(p.stringColumns, dblog.Name{Schema: t.Schema, Table: t.Table + "." + f.Name}) != nil {
			in.fields[i].Type = types.String()
		}
		visible[f.Name] = expr.Column(i, in.fields[i].Type)
	}
	in.visible = maps.Clone(visible)
	if err := in.project(p.settings, visible); err != nil {
		return nil, fmt.Errorf("its projection: %w", err)
	}
	if in.rule.filter != nil {
		maps.Copy(visible, in.columns)
		if in.filter, err = bindOver(p.settings, visible, in.rule.filter); err != nil {
			return nil, fmt.Errorf("its filter: %w", err)
		}
		if in.filter.Type.Kind != types.Boolean || !in.filter.Deterministic() {
			return nil, errors.New("its filter must be a condition that depends only on the row")
		}
	}
	return in, in.findKey()
}

// project lets a computed column take the place of one that * has given.
func (in *input) project(s expr.Settings, visible map[string]*expr.Expr) error {
	add := func(name string, e *expr.Expr, replaces bool) {
		if in.columns[name] == nil {
			in.names, replaces = append(in.names, name), true
		}
		if replaces {
			in.columns[name] = e
		}
	}
	items := in.rule.items
	if items == nil {
		items = []syntax.Item{{Expr: &syntax.Expr{Kind: syntax.Star}}}
	}
	for _, item := range items {
		if item.Expr.Kind == syntax.Star {
			for _, f := range in.fields {
				add(f.Name, visible[f.Name], false)
			}
			continue
		}
		e, err := bindOver(s, visible, item.Expr)
		if err != nil {
			return err
		}
		if item.Alias == "" {
			item.Alias = item.Expr.Path[len(item.Expr.Path)-1]
		}
		add(item.Alias, e, true)
	}
	return nil
}

// findKey also makes sure that the log tells the old key of each row.
func (in *input) findKey() error {
	if in.key = in.rule.key; in.key == nil {
		for _, column := range in.Key {
			i := slices.IndexFunc(in.names, func(name string) bool {
				e := in.columns[name]
				return e.Kind == expr.KindColumn && in.fields[e.Index].Name == column
			})
			if in.columns[column] == nil && i >= 0 { // The projection has renamed it.
				column = in.names[i]
			}
			in.key = append(in.key, column)
		}
	}
	for _, name := range in.key {
		e := in.columns[name]
		if e == nil || !e.Deterministic() {
			return fmt.Errorf("its key has %s, which must be in its projection, and depend only on the row", name)
		}
		isOutside := func(i int) bool { return !slices.Contains(in.Key, in.fields[i].Name) }
		if !in.WholeRows && slices.ContainsFunc(inputsOf(nil, e), isOutside) {
			return fmt.Errorf("the log lacks the old values of its key column %s: set REPLICA IDENTITY FULL", name)
		}
	}
	if in.filter != nil && !in.WholeRows && !in.keepsItsKey() {
		return errors.New("its rows may share a key, and the log does not tell whether an old row has passed the " +
			"filter: set REPLICA IDENTITY FULL")
	}
	return nil
}

// bindOver binds an expression whose names stand for other expressions.
func bindOver(s expr.Settings, visible map[string]*expr.Expr, e *syntax.Expr) (*expr.Expr, error) {
	var fields []types.Field
	for _, name := range slices.Sorted(maps.Keys(visible)) {
		fields = append(fields, types.Field{Name: name, Type: visible[name].Type})
	}
	var substitute func(e *expr.Expr) *expr.Expr
	substitute = func(e *expr.Expr) *expr.Expr {
		if e.Kind == expr.KindColumn {
			return visible[fields[e.Index].Name]
		}
		copied := *e
		copied.Args = nil
		for _, arg := range e.Args {
			copied.Args = append(copied.Args, substitute(arg))
		}
		return &copied
	}
	bound, err := binder.Scalar(s, fields, e)
	if err != nil {
		return nil, err
	}
	return substitute(bound), nil
}

// inputsOf appends the columns that an expression reads.
func inputsOf(all []int, e *expr.Expr) []int {
	if e.Kind == expr.KindColumn && !slices.Contains(all, e.Index) {
		all = append(all, e.Index)
	}
	for _, arg := range e.Args {
		all = inputsOf(all, arg)
	}
	return all
}
