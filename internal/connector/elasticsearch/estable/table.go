// Package estable has the SQL connectors for Elasticsearch and OpenSearch, which are one sink under Flink's names. Each
// encoder and reader belongs to one task.
package estable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/elasticsearch"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func init() {
	connect.Register("elasticsearch-7", open, traits)
	connect.Register("elasticsearch-8", open, traits)
	connect.Register("opensearch", open, traits)
	connect.Register("opensearch-2", open, traits)
	connect.Register("opensearch-3", open, traits)
}

func traits(options map[string]string) connect.Traits {
	t := connect.Traits{
		IgnoresZone: !strings.Contains(options["index"], "|"), KeepsVariants: true, ExactKeys: true,
		ForUpdates: connect.DeclareKey,
	}
	if strings.Contains(options["index"], "{") {
		t.ForUpdates = "declare a PRIMARY KEY that has all that 'index' depends on"
	}
	return t
}

type table struct {
	*connect.Table
	target    elasticsearch.Target
	format    codec.JSON
	delimiter string
}

func open(declared *connect.Table, all *option.Reader) connect.Connector {
	o := all.Use(options, "")
	o.Choice("format")
	t := &table{Table: declared, format: connect.ReadJSON(all), delimiter: o.Text("document-id.key-delimiter")}
	t.format.PadFractions = true // Many indexes have a date format with .SSS, which cannot read .67.
	t.target = elasticsearch.Target{
		Config: readConfig(o), Index: o.Text("index"), Keyed: len(t.PrimaryKey) > 0,
		Remedy: "set 'table.exec.dead-letter-table'",
	}
	t.target.Dynamic = placeholder().MatchString(t.target.Index)
	if err := elasticsearch.CheckIndex(placeholder().ReplaceAllString(t.target.Index, "x")); err != nil &&
		t.target.Index != "" {
		o.Failf("index", "option 'index': %w", err)
	}
	if t.delimiter == "" && len(t.PrimaryKey) > 1 {
		o.Invalid("document-id.key-delimiter", "some text, or two keys could get one ID")
	}
	return t
}

func (t *table) Place() connect.Place {
	return connect.Place{
		Name: "the index " + t.target.Index, Address: strings.Join(slices.Sorted(slices.Values(t.target.Hosts)), ","),
		Brokers: true,
	}
}

func (*table) Source([]int) (*connect.Source, error) { return nil, connect.ErrWriteOnly }
func (t *table) History() (connect.History, error)   { return t.NoHistory() }
func (*table) Resources() connect.Resources          { return connect.Resources{} }

var reserved = []string{"_id", "_index", "_routing", "_source", "_version", "_seq_no", "_ignored", "_field_names"}

func (t *table) Sink(bool) (*connect.Sink, error) {
	fields := t.Fields(t.AllColumns(), nil)
	names, err := t.naming()
	if err = cmp.Or(err, t.CheckMetadata(nil), t.format.Check(fields)); err != nil {
		return nil, err
	}
	for _, f := range fields {
		if slices.Contains(reserved, f.Name) {
			return nil, fmt.Errorf("column `%s`: the server keeps that name for itself: rename the column. A document's "+
				"ID is made of the PRIMARY KEY, whatever its name", f.Name)
		}
	}
	target := t.target
	target.Mapping = t.objectOf(fields)
	s := &connect.Sink{RejectsRows: true, Open: elasticsearch.Sink(&target, func() elasticsearch.Encoder[vector.Batch] {
		return &encoder{names, t.format.NewEncoder(fields)}
	})}
	// Only if the key decides the index does the planner delete a row from its old index when it moves.
	if target.Keyed && names.followsKey {
		s.Changes = connect.Upsert
	}
	return s, nil
}

// sqlTimes reads timestamps as the format json writes them by default. Each S needs a digit. The server prints
// times by the first format, and would print every optional part.
const sqlTimes = "strict_date_optional_time||uuuu-MM-dd HH:mm:ss[.SSSSSS][.SSSSS][.SSSS][.SSS][.SS][.S][X]"

var kindTypes = map[types.Kind]string{
	types.Boolean: "boolean", types.TinyInt: "byte", types.SmallInt: "short", types.Int: "integer", types.BigInt: "long",
	types.Decimal: "double", types.Float: "float", types.Double: "double", types.Binary: "binary",
	types.Varbinary: "binary", types.Date: "date", types.Time: "keyword", types.Timestamp: "date",
	types.TimestampLTZ: "date", types.IntervalMonths: "integer", types.IntervalDayTime: "long",
	types.Multiset: "object",
}

func (t *table) objectOf(fields []codec.Field) elasticsearch.Field {
	object := elasticsearch.Field{Properties: map[string]elasticsearch.Field{}}
	for _, f := range fields {
		object.Properties[f.Name] = t.mappingOf(f.Type)
	}
	return object
}

func (t *table) mappingOf(typ types.Type) elasticsearch.Field {
	switch {
	case typ.IsText():
		return elasticsearch.Text
	case typ.Kind == types.Array:
		return t.mappingOf(*typ.Elem)
	case typ.Kind == types.Map && !typ.HasVariant():
		return elasticsearch.MapOf(t.mappingOf(*typ.Elem))
	case typ.Kind == types.Row:
		return t.objectOf(codec.FieldsOf(typ))
	case typ.Kind == types.Decimal && typ.Scale == 0 && typ.Precision <= types.MaxShortDecimal:
		return elasticsearch.Field{Type: "long"}
	case typ.Kind == types.Decimal && typ.Scale == 0: // Only the subfield tells all such numbers apart.
		return elasticsearch.Field{Type: "double", Fields: elasticsearch.Text.Fields}
	case typ.IsTimestamp() && !t.format.ISO8601:
		return elasticsearch.Field{Type: "date", Format: sqlTimes}
	case kindTypes[typ.Kind] == "" || typ.HasVariant():
		return elasticsearch.Unindexed
	default:
		return elasticsearch.Field{Type: kindTypes[typ.Kind]}
	}
}

type encoder struct {
	*naming
	json codec.Encoder
}

func (*encoder) Len(b *vector.Batch) int { return b.Len }

func (*encoder) Rejected(row int, cause error) error { return &connect.RowError{Row: row, Err: cause} }

func (e *encoder) Encode(b *vector.Batch, row int, d *elasticsearch.Document) (err error) {
	if b.Op(row).Retracts() {
		d.Op = elasticsearch.Remove
	}
	if d.ID, d.FlinkID, err = e.id(b, row); err == nil && e.target.Dynamic {
		d.Index, err = e.index(b, row)
	}
	if err == nil && d.Op == elasticsearch.Put {
		d.Source, err = e.json.Append(d.Source, b, row)
	}
	return err
}
