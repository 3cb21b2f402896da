package parquet

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/flink-go/flink-go/internal/format/hive"
	"github.com/flink-go/flink-go/internal/format/parquetfile"
)

// assembler builds the values of one Go type from the columns below a node of the file's schema.
type assembler struct {
	path     string
	cursors  []*parquetfile.Cursor
	nullable bool // the node is optional
	defined  int  // the definition level of a value that is not null

	decode    parquetfile.Decoder // of a leaf
	repeated  *parquet.Column     // of a slice or map
	children  []*assembler        // the fields of a struct, the element of a slice, or the key and value of a map
	index     []int               // in its struct
	partition *hive.Column        // of a field that the file's path gives
	constant  []parquet.Value     // what the cursor of an omitted column has for each row
}

// matcher matches Go types with the columns of one file.
type matcher struct {
	root          *parquet.Column
	durationUnits []time.Duration // by column; nil: unknown
	partition     hive.Partition
	omitted       omittedColumns
	someFields    bool // the record has only some of the caller's fields, so it may match no column
}

// newAssembler matches a type with a node. asElement says that the caller handles the repetition of the node.
func (m *matcher) newAssembler(t reflect.Type, node *parquet.Column, asElement bool) (a *assembler, err error) {
	a = &assembler{path: strings.Join(node.Path(), "."), nullable: node.Optional(), defined: node.MaxDefinitionLevel()}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	child := func(t reflect.Type, node *parquet.Column, asElement bool) *assembler {
		c, childErr := m.newAssembler(t, node, asElement)
		if childErr != nil {
			err = childErr
			return a
		}
		a.children, a.cursors = append(a.children, c), append(a.cursors, c.cursors...)
		return c
	}
	repeats, children := node.Repeated() && !asElement, node.Columns()
	wraps := !repeats && len(children) == 1 && children[0].Repeated()
	switch {
	case node.Leaf() && !repeats && parquetfile.TypeOf(node).Logical == parquetfile.Null: // it fits every type
		a.decode = func(parquet.Value, reflect.Value) error { return nil }
		a.cursors = []*parquetfile.Cursor{parquetfile.NewCursor(node)}
	case parquetfile.IsLeaf(t):
		if node.Leaf() && !repeats {
			a.decode = parquetfile.DecoderOf(node.Type(), t)
			a.cursors = []*parquetfile.Cursor{parquetfile.NewCursor(node)}
		}
		if a.decode != nil && t == parquetfile.DurationType {
			if m.durationUnits == nil {
				return nil, fmt.Errorf("column %q has an unknown unit, as the file's Arrow schema does not match its "+
					"columns: read it as an int64", a.path)
			}
			a.decode = parquetfile.InUnits(a.decode, m.durationUnits[node.Index()])
		}
	case t.Kind() == reflect.Slice && repeats:
		a.repeated = node
		child(t.Elem(), node, true)
	case t.Kind() == reflect.Slice && wraps:
		a.repeated = children[0]
		element := parquetfile.Element(node, a.repeated)
		child(t.Elem(), element, element == a.repeated)
	case t.Kind() == reflect.Map && wraps && len(children[0].Columns()) == 2:
		a.repeated = children[0]
		child(t.Key(), a.repeated.Columns()[0], false)
		child(t.Elem(), a.repeated.Columns()[1], false)
	case t.Kind() == reflect.Struct && !repeats && !node.Leaf():
		for _, f := range fieldsOf(t) {
			if column := find(f, children); column != nil {
				child(f.Type, column, false).index = f.Index
			} else if column := find(f, m.omitted.columns); column != nil && node == m.root {
				c, err := m.omitted.newAssembler(f.Type, column)
				if err != nil {
					return nil, err
				}
				c.index, a.children = f.Index, append(a.children, c)
			} else if value, ok := m.partition.Find(fitsPartition(f)); ok && node == m.root {
				a.children = append(a.children, &assembler{index: f.Index, partition: &value})
			} else if f.Type.Kind() != reflect.Pointer && (!m.someFields || !parquetfile.IsNullable(f.Type)) {
				return nil, fmt.Errorf("there is no column for field %s.%s among %q: correct its parquet tag, "+
					"or make it a pointer", t, f.Name, names(children))
			}
		}
	}
	if err == nil && a.decode == nil && len(a.children) == 0 && (node != m.root || !m.someFields) {
		err = fmt.Errorf("column %q (%s, repeated: %t) cannot be read as %s", a.path, node.Type(), repeats || wraps, t)
	}
	return a, err
}

func names(columns []*parquet.Column) (all []string) {
	for _, c := range columns {
		all = append(all, c.Name())
	}
	return all
}

// fitsPartition ignores case even for a tagged field, as Hive writes the names of partition columns in lower case.
func fitsPartition(f parquetfile.Field) func(column string) bool {
	return func(column string) bool {
		return strings.EqualFold(column, f.Column) || !f.Tagged && f.Resembles(column)
	}
}

func find(f parquetfile.Field, columns []*parquet.Column) *parquet.Column {
	if i := f.Find(names(columns)); i >= 0 {
		return columns[i]
	}
	return nil
}

// assemble consumes one value from the cursors and stores it in to, which is zero. It consumes all of the value even if
// a part does not fit, so that the next row can be read, and keeps the first such error in bad.
func (a *assembler) assemble(to reflect.Value, bad *error) {
	if a.partition != nil {
		if err := a.partition.Store(to, &isoTimes); err != nil && *bad == nil {
			*bad = err
		}
		return
	}
	if a.constant != nil {
		a.cursors[0].Yield(a.constant)
	}
	if a.nullable && a.cursors[0].Peek().DefinitionLevel() < a.defined {
		a.skip()
		if !parquetfile.IsNullable(to.Type()) && *bad == nil {
			*bad = fmt.Errorf("column %q is null: make its field a pointer", a.path)
		}
		return
	}
	if to.Kind() == reflect.Pointer {
		to.Set(reflect.New(to.Type().Elem()))
		to = to.Elem()
	}
	switch {
	case a.decode != nil:
		if err := a.decode(a.cursors[0].Take(), to); err != nil && *bad == nil {
			*bad = fmt.Errorf("column %q: %w", a.path, err)
		}
	case a.repeated == nil:
		for _, c := range a.children {
			c.assemble(to.FieldByIndex(c.index), bad)
		}
	default:
		a.assembleCollection(to, bad)
	}
}

func (a *assembler) assembleCollection(to reflect.Value, bad *error) {
	t, lead := to.Type(), a.cursors[0]
	if t.Kind() == reflect.Map {
		to.Set(reflect.MakeMap(t))
	} else {
		to.Set(reflect.MakeSlice(t, 0, 0))
	}
	if lead.Peek().DefinitionLevel() < a.repeated.MaxDefinitionLevel() {
		a.skip()
		return
	}
	for more := true; more; more = lead.Peek().RepetitionLevel() == a.repeated.MaxRepetitionLevel() {
		if t.Kind() == reflect.Map {
			key, element := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			a.children[0].assemble(key, bad)
			a.children[1].assemble(element, bad)
			to.SetMapIndex(key, element)
		} else {
			to.Grow(1)
			to.SetLen(to.Len() + 1)
			a.children[0].assemble(to.Index(to.Len()-1), bad)
		}
	}
}

// skip consumes a null or an empty collection, which has one entry in each column.
func (a *assembler) skip() {
	for _, c := range a.cursors {
		c.Take()
	}
}
