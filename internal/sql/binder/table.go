package binder

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/expr"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
)

var processingTime = types.Type{Kind: types.TimestampLTZ, Precision: 3, NotNull: true}

// CreateTable runs CREATE TABLE. For CREATE TABLE AS it returns the statement that fills a new table. Options are
// checked when the table is used, because they differ for reading and writing.
func (b *Binder) CreateTable(written *syntax.CreateTable) (_ *syntax.Insert, err error) {
	defer recovered(&err)
	var fill *syntax.Insert
	t := *written
	if t.Like != nil {
		b.mergeLike(&t)
	}
	if t.As != nil {
		fill = &syntax.Insert{Target: &syntax.From{Pos: t.Pos, Table: t.Name}, Query: t.As}
		selected := mapped(b.query(t.As, nil, false).Columns, func(c logical.Column) syntax.Column {
			fill.Columns = append(fill.Columns, &syntax.Expr{Pos: t.Pos, Path: []string{c.Name}})
			c.Type.Origin = nil // The table may get other rows too.
			return syntax.Column{Pos: t.Pos, Name: c.Name, Type: c.Type}
		})
		b.spendOnMerge(t.Pos, &t, &syntax.CreateTable{Columns: selected})
		t.Columns = b.withSelected(&t, selected)
	}
	b.includeSchemas(&t)
	b.completeByTopic(&t)
	b.completeByConnector(&t)
	if len(t.Columns) == 0 {
		fail(t.Pos, "a table needs at least one column")
	}
	b.checkTable(&t)
	if b.catalog.ChangesExternal(&t) && !b.settings.Materializes {
		if !b.createExternal(b.catalog.externalAt(t.Name[:len(t.Name)-1]), &t) {
			fill = nil
		}
		return fill, nil
	}
	if t.Replace { // as in Flink, the data of the old table stays
		check(t.Pos, b.catalog.Drop(&syntax.Drop{Object: "TABLE", Name: t.Name, IfExists: true}))
	}
	if !must(b.catalog.add(t.Name, t.Temporary, t.IfNotExists, &object{table: &t}))(t.Pos) {
		return nil, nil
	}
	return fill, nil
}

// checkTable finds the mistakes in a definition. When that is replayed, the functions that it calls may be gone.
func (b *Binder) checkTable(t *syntax.CreateTable) {
	computes := slices.ContainsFunc(t.Columns, func(c syntax.Column) bool { return c.Computed != nil })
	if !b.settings.Replays || !computes && t.Watermark == nil {
		b.rows(t, &logical.Source{Table: b.connectorTable(t, nil, true)})
	}
}

// includeSchemas replaces the options that name a schema's file by its content, so that no later use needs the file.
func (b *Binder) includeSchemas(t *syntax.CreateTable) {
	if b.settings.Schema == nil {
		return
	}
	for _, file := range connect.SchemaFiles(OptionsOf(t)) {
		at := t.Options[slices.IndexFunc(t.Options, func(o syntax.Option) bool { return o.Key == file.Key })].Pos
		schema, err := b.settings.Schema(file)
		if err != nil {
			fail(at, "option '%s': %w", file.Key, err)
		}
		t.Options = append(slices.DeleteFunc(slices.Clone(t.Options), func(o syntax.Option) bool {
			return o.Key == file.Key || o.Key == file.SchemaKey
		}), syntax.Option{Pos: at, Key: file.SchemaKey, Value: schema})
	}
}

// completeByConnector gives a table without physical columns those that it has in its database, and its key there.
func (b *Binder) completeByConnector(t *syntax.CreateTable) {
	if b.settings.Columns == nil ||
		slices.ContainsFunc(t.Columns, func(c syntax.Column) bool { return c.Computed == nil && c.Metadata == "" }) {
		return
	}
	options := OptionsOf(t)
	if d, err := connect.DescriberOf(options); d == nil {
		checkOptions(t.Pos, t, nil, err)
		return
	}
	found, err := b.settings.Columns(options)
	if err != nil {
		fail(t.Pos, "the columns of table %s are not declared, and cannot be looked up: %w", t.Name[len(t.Name)-1], err)
	}
	t.Columns = append(mapped(found.Columns, func(c syntax.Column) syntax.Column {
		if types.ParseOrigin(c.Name, c.Remarks).Type == types.UnscaledOrigin {
			b.settings.Warn(t.Pos, fmt.Sprintf("column %s has any number of decimals in the database, and is rounded to "+
				"the %d of a %s here: to keep all, declare it as STRING", c.Name, c.Type.Scale, c.Type))
		}
		return syntax.Column{Pos: t.Pos, Name: c.Name, Type: c.Type, Inferred: true}
	}), t.Columns...)
	if found.PrimaryKey != nil && t.PrimaryKey == nil {
		follow(t, mapped(found.PrimaryKey, func(c *syntax.Expr) string { return c.Path[0] }), "")
		t.InferredKey = t.PrimaryKey[0]
	}
}

// OptionsOf returns those of a table by their keys.
func OptionsOf(t *syntax.CreateTable) map[string]string {
	options := map[string]string{}
	for _, o := range t.Options {
		options[o.Key] = o.Value
	}
	return options
}

// Retyped returns the stored definition of a table whose inferred columns and key are those that were found now. It
// adds only the columns that the key needs, because any other may have been dropped on purpose.
func Retyped(t syntax.CreateTable, found *syntax.CreateTable) string {
	if t.Columns = slices.Clone(t.Columns); t.InferredKey != nil {
		if t.PrimaryKey = found.PrimaryKey; t.PrimaryKey != nil {
			t.InferredKey = t.PrimaryKey[0]
		}
	}
	for _, c := range found.Columns {
		i := slices.IndexFunc(t.Columns, func(own syntax.Column) bool { return own.Name == c.Name })
		if i >= 0 && t.Columns[i].Inferred {
			t.Columns[i].Type = c.Type
		} else if i < 0 && slices.ContainsFunc(t.PrimaryKey, func(key *syntax.Expr) bool { return key.Path[0] == c.Name }) {
			t.Columns = append(t.Columns, syntax.Column{Name: c.Name, Type: c.Type, Inferred: true})
		}
	}
	return (&object{table: &t}).storedDefinition(t.Name)
}

// withSelected returns the columns of CREATE TABLE AS, given those of its query.
func (b *Binder) withSelected(t *syntax.CreateTable, selected []syntax.Column) []syntax.Column {
	names := func(all []syntax.Column) []string { return mapped(all, func(c syntax.Column) string { return c.Name }) }
	ofQuery, declared := names(selected), names(t.Columns)
	if t.Order != nil {
		if len(t.Order) != len(selected) {
			fail(t.Pos, "%d names are given for the %d columns of the query", len(t.Order), len(selected))
		}
		b.spend(t.Pos, len(selected)*len(selected)/namesPerStep)
		return mapped(t.Order, func(name string) syntax.Column {
			if !slices.Contains(ofQuery, name) {
				check(t.Pos, unknown("column", name, ofQuery))
			}
			return selected[slices.Index(ofQuery, name)]
		})
	}
	columns := slices.Concat(t.Columns, slices.DeleteFunc(selected, func(c syntax.Column) bool {
		return slices.Contains(declared, c.Name)
	}))
	// The files of earlier releases have this order, so it cannot become Flink's.
	stored := names(slices.DeleteFunc(slices.Clone(columns), func(c syntax.Column) bool { return c.Computed != nil }))
	if len(stored) >= len(ofQuery) && !slices.Equal(stored[len(stored)-len(ofQuery):], ofQuery) {
		b.settings.Warn(t.Pos, "the declared columns come first in this table; Flink keeps them where the query has them")
	}
	return columns
}

func (b *Binder) mergeLike(t *syntax.CreateTable) {
	at, o := t.Like.Pos, b.find(t.Like.Pos, t.Like.Path)
	like := o.table
	if o.kept != nil && b.catalog.ChangesExternal(t) { // The new table gets its properties, and a place of its own.
		like = o.kept
	}
	if like == nil {
		fail(at, "LIKE needs a table, not a view")
	}
	b.spendOnMerge(at, t, like)
	how := func(feature, otherwise string) string {
		return cmp.Or(t.LikeOptions[feature], t.LikeOptions["ALL"], otherwise)
	}
	// inherits tells whether a feature comes from the other table. conflict says that this one has it too.
	inherits := func(feature, otherwise string, conflict bool) bool {
		if conflict && how(feature, otherwise) == "INCLUDING" {
			fail(at, "both tables have the same %s: add (OVERWRITING %s) or (EXCLUDING %[2]s)", strings.ToLower(feature),
				feature)
		}
		return !conflict && how(feature, otherwise) != "EXCLUDING"
	}
	var columns []syntax.Column
	for _, c := range like.Columns {
		conflict := slices.ContainsFunc(t.Columns, func(own syntax.Column) bool { return own.Name == c.Name })
		if how("OPTIONS", "") == "EXCLUDING" { // The rows are elsewhere.
			c.Type.Origin, c.Inferred = nil, false
		}
		if c.Computed != nil && inherits("GENERATED", "INCLUDING", conflict) ||
			c.Metadata != "" && inherits("METADATA", "INCLUDING", conflict) || c.Computed == nil && c.Metadata == "" {
			columns = append(columns, c)
		}
	}
	t.Columns = append(columns, t.Columns...)
	if like.Watermark != nil && inherits("WATERMARKS", "INCLUDING", t.Watermark != nil) {
		t.Watermark = like.Watermark
	}
	if like.PrimaryKey != nil && inherits("CONSTRAINTS", "INCLUDING", t.PrimaryKey != nil) {
		t.PrimaryKey = like.PrimaryKey
	}
	if like.PartitionedBy != nil && inherits("PARTITIONS", "INCLUDING", t.PartitionedBy != nil) {
		t.PartitionedBy = like.PartitionedBy
	}
	t.Options = slices.Clone(t.Options)
	for _, o := range like.Options {
		conflict := slices.ContainsFunc(t.Options, func(own syntax.Option) bool { return own.Key == o.Key })
		if inherits("OPTIONS", "OVERWRITING", conflict) {
			t.Options = append(t.Options, o)
		}
	}
}

// connectorTable returns the table as its connector sees it. Virtual columns exist only for reading.
func (b *Binder) connectorTable(t *syntax.CreateTable, hints []syntax.Option, reading bool) *connect.Table {
	b.checkHintAllowed(hints)
	keys := len(t.PrimaryKey) + len(t.PartitionedBy)
	b.spend(t.Pos, len(b.catalog.databases)+len(t.Options)*stepsPerPart+keys*len(t.Columns)/namesPerStep)
	table := &connect.Table{
		Name: t.Name[len(t.Name)-1], Options: map[string]string{}, Zone: b.settings.Zone, BatchRows: b.settings.BatchRows,
		Database: b.catalog.holderOf(t), Customs: b.catalog.Connectors, At: t.Pos, OptionsAt: map[string]syntax.Pos{},
	}
	for _, o := range slices.Concat(t.Options, hints) {
		table.Options[o.Key], table.OptionsAt[o.Key] = o.Value, o.Pos
	}
	for _, c := range t.Columns {
		if c.Computed == nil && (reading || !c.Virtual) {
			c.Type.NotNull = c.Type.NotNull || b.trusts && c.Type.Source().NotNull
			table.Columns = append(table.Columns, connect.Column{Name: c.Name, Type: c.Type, Metadata: c.Metadata})
		}
		if c.Inferred {
			table.Inferred = append(table.Inferred, c.Name)
		}
	}
	if len(t.PrimaryKey) == 1 && t.PrimaryKey[0].Path[0] == connect.RowKey && isTopic(t) {
		table.Columns = append(table.Columns, connect.RowKeyColumn())
	}
	names := mapped(table.Columns, func(c connect.Column) string { return c.Name })
	stored := func(column *syntax.Expr) string {
		if !slices.Contains(names, column.Path[0]) {
			check(column.Pos, unknown("stored column", column.Path[0], names))
		}
		return column.Path[0]
	}
	table.PrimaryKey, table.Partitions = mapped(t.PrimaryKey, stored), connect.PartitionsOf(t)
	for _, e := range t.PartitionedBy {
		if name := stored(e); e.Text == "" {
			table.PartitionKeys = append(table.PartitionKeys, name)
		}
	}
	for _, name := range table.PrimaryKey {
		// A source does not check its key, so only writing relies on this.
		key := &table.Columns[slices.Index(names, name)].Type
		key.NotNull = !reading || b.trusts && (key.NotNull || !isTopic(t))
	}
	return table
}

// checkOptions fails at the option that a connector refuses.
func checkOptions(at syntax.Pos, t *syntax.CreateTable, hints []syntax.Option, err error) {
	if err == nil {
		return
	}
	if mistake, ok := errors.AsType[*option.Error](err); ok {
		at = t.Pos
		for _, o := range slices.Concat(t.Options, hints) {
			if o.Key == mistake.Key {
				at = o.Pos
			}
		}
	}
	fail(at, "table %s: %w", t.Name[len(t.Name)-1], err)
}

func (b *Binder) warn(at syntax.Pos, warnings []string) {
	for _, text := range warnings {
		b.settings.Warn(at, text)
	}
}

type sourceKey struct {
	table *syntax.CreateTable
	hints string
	retry syntax.Retry
}

// scan returns the rows of a table.
func (b *Binder) scan(f *syntax.From, t *syntax.CreateTable) *logical.Node {
	var hints []byte
	for _, o := range f.Options {
		hints = types.AppendKeyString(types.AppendKeyString(hints, o.Key), o.Value)
	}
	key := sourceKey{t, string(hints), f.Retry}
	if b.sources[key] == nil {
		table := b.connectorTable(t, f.Options, true)
		t, table.Retry = b.chooseScan(f.Pos, t, table), f.Retry
		if claims := &b.settings.Maintained.Claims; claims.Owner != "" {
			if warning := claims.Assign(table); warning != "" {
				b.settings.Warn(f.Pos, warning)
			}
		}
		opened, err := connect.OpenSource(table, logical.Range(0, len(table.Columns)))
		checkOptions(f.Pos, t, f.Options, err)
		b.warn(t.Pos, opened.Warnings)
		repeats := b.repeatsChanges(f.Pos, table, opened.Changes)
		if repeats { // An upsert has the same effect if it is repeated.
			opened.Changes = connect.Upsert
		}
		if followsSource(t) && !opened.HasWatermarks {
			fail(t.Watermark.Expr.Pos, "only the connector netty has a SOURCE_WATERMARK: compute one from the column")
		}
		b.sources[key] = b.rows(t, &logical.Source{
			Table: table, Changes: opened.Changes, Bounded: opened.Bounded, Parallelism: opened.Parallelism,
			Repeats: repeats,
		})
	}
	return b.sources[key]
}

// rows returns a scan with the computed columns of a table, and completes its source.
func (b *Binder) rows(t *syntax.CreateTable, source *logical.Source) *logical.Node {
	if t.InStore {
		defer b.enterStored(source.Table.Name)()
	}
	columns := mapped(source.Table.Columns, func(c connect.Column) logical.Column {
		return logical.Column{Name: c.Name, Type: c.Type}
	})
	stored := b.scopeOf(logical.New(t.Pos, nil, columns), "")
	requireDistinctNames(t.Pos, stored.node)
	stored.clause = "a computed column"
	exprs := mapped(t.Columns, func(c syntax.Column) *expr.Expr {
		switch {
		case c.Computed == nil:
			return stored.name(&syntax.Expr{Pos: c.Pos, Path: []string{c.Name}})
		case c.Computed.Kind == syntax.Call && c.Computed.Text == "PROCTIME" && len(c.Computed.Args) == 0:
			return expr.Column(source.ProcessingTimeColumn(), processingTime)
		default:
			return stored.plainExpr(c.Computed)
		}
	})
	names := mapped(t.Columns, func(c syntax.Column) string { return c.Name })
	source.ProcessingClock.Processing = true
	columns = append(columns, logical.Column{Name: "rowtime", Type: processingTime}, logical.Column{
		Name: "proctime", Type: processingTime,
	})
	if w := t.Watermark; w != nil {
		i := slices.Index(names, w.Column.Path[0])
		if i < 0 {
			check(w.Column.Pos, unknown("column", w.Column.Path[0], names))
		}
		if !exprs[i].Type.IsTimestamp() || slices.Contains(logical.ColumnsOf(exprs[i]), source.ProcessingTimeColumn()) {
			fail(w.Column.Pos, "a WATERMARK needs an event time of type TIMESTAMP or TIMESTAMP_LTZ, and %s is %s",
				names[i], exprs[i].Type)
		}
		source.EventTime, exprs[i] = exprs[i], expr.Column(source.EventTimeColumn(), exprs[i].Type)
		columns[source.EventTimeColumn()] = logical.Column{Name: names[i], Type: exprs[i].Type}
	}
	n := logical.New(t.Pos, logical.Scan{Source: source, Columns: logical.Range(0, len(columns))}, columns)
	if source.Changes == connect.Upsert {
		keys := mapped(source.Table.PrimaryKey, func(name string) int {
			return slices.IndexFunc(columns, func(c logical.Column) bool { return c.Name == name })
		})
		n = logical.New(t.Pos, logical.Normalize{Keys: keys, Halves: source.Repeats}, columns, n)
	}
	n = renamed(t.Pos, n.Project(exprs), 0, names)
	requireDistinctNames(t.Pos, n)
	if w := t.Watermark; w != nil {
		all := b.scopeOf(n, "")
		all.clause = "a WATERMARK"
		definition := w.Expr
		if source.OwnWatermarks = followsSource(t); source.OwnWatermarks {
			definition = w.Column
		}
		watermark := all.plainExpr(definition)
		if !watermark.Type.IsTimestamp() {
			fail(w.Expr.Pos, "a watermark must be a TIMESTAMP or TIMESTAMP_LTZ, not %s", watermark.Type)
		}
		source.Watermark = logical.Substitute(watermark, func(c *expr.Expr) *expr.Expr { return exprs[c.Index] })
		b.spendOnExpr(w.Expr.Pos, source.Watermark, b.parts)
	}
	return n
}

// Description is a row of DESCRIBE.
type Description struct {
	types.Field
	Key, Extras, Watermark string
}

// Describe returns the columns of a table or view.
func (b *Binder) Describe(at syntax.Pos, path []string) (rows []Description, err error) {
	defer recovered(&err)
	o := b.find(at, path)
	t := o.table
	if t == nil {
		return mapped(b.namedTable(&syntax.From{Pos: at, Table: path}).Columns, describeColumn), nil
	}
	table := b.connectorTable(t, nil, true)
	rows = mapped(b.rows(t, &logical.Source{Table: table}).Columns, describeColumn)
	for i, c := range t.Columns {
		row := &rows[i]
		if slices.Contains(table.PrimaryKey, c.Name) {
			row.Key, row.Type.NotNull = "PRI("+strings.Join(table.PrimaryKey, ", ")+")", c.Type.NotNull || !o.materialized
		}
		switch {
		case c.Computed != nil:
			row.Extras = "AS " + c.Text
		case c.Virtual:
			row.Extras = "METADATA FROM '" + c.Metadata + "' VIRTUAL"
		case c.Metadata != "":
			row.Extras = "METADATA FROM '" + c.Metadata + "'"
		}
		if t.Watermark != nil && t.Watermark.Column.Path[0] == c.Name {
			row.Watermark = t.Watermark.Text
		}
	}
	return rows, nil
}

func describeColumn(c logical.Column) Description {
	return Description{Name: c.Name, Type: c.Type}
}
