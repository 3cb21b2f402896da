package parquet

import (
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/parquet-go/parquet-go"
)

// shredder splits the values of one Go type into column values with repetition and definition levels.
type shredder struct {
	path       string
	first, end int  // the columns below it
	nullable   bool // nil is null
	repetition int  // the level of its own repeats, for a slice or map

	encode   encodeFunc  // of a leaf
	children []*shredder // the fields of a struct, the element of a slice, or the key and value of a map
	index    []int       // in its struct
}

// schemaBuilder numbers the columns while it walks a type.
type schemaBuilder struct {
	columns int
	open    []reflect.Type
}

func schemaOf(record reflect.Type) (*parquet.Schema, *shredder, error) {
	if record.Kind() != reflect.Struct || isLeaf(record) {
		return nil, nil, fmt.Errorf("records must be structs, not %s", record)
	}
	node, s, err := new(schemaBuilder).build(record, record.Name(), "", 0)
	if err != nil {
		return nil, nil, err
	}
	return parquet.NewSchema("record", node), s, nil
}

func (b *schemaBuilder) build(
	t reflect.Type, path, option string, repetition int,
) (node parquet.Node, s *shredder, err error) {
	if slices.Contains(b.open, t) {
		return nil, nil, fmt.Errorf("field %s: Parquet has no recursive types", path)
	}
	b.open = append(b.open, t)
	defer func() { b.open = b.open[:len(b.open)-1] }()
	s = &shredder{path: path, first: b.columns, nullable: isNullable(t), repetition: repetition + 1}
	if t.Kind() == reflect.Pointer && !isNullable(t.Elem()) {
		t = t.Elem()
	}
	child := func(t reflect.Type, path, option string, repetition int) parquet.Node {
		node, c, childErr := b.build(t, path, option, repetition)
		if childErr != nil {
			err = childErr
			return parquet.String()
		}
		s.children = append(s.children, c)
		return node
	}
	switch {
	case isLeaf(t):
		b.columns++
		if node, s.encode, err = leafOf(t, option); err != nil {
			err = fmt.Errorf("field %s: %w", path, err)
		}
	case t.Kind() == reflect.Slice:
		node = parquet.List(child(t.Elem(), path, option, s.repetition))
	case t.Kind() == reflect.Map && !isNullable(t.Key()):
		node = parquet.Map(child(t.Key(), path, "", s.repetition), child(t.Elem(), path, option, s.repetition))
	case t.Kind() == reflect.Map || len(fieldsOf(t)) == 0:
		err = fmt.Errorf("field %s: type %s is not supported", path, t)
	default:
		group := orderedGroup{Group: parquet.Group{}}
		for _, f := range fieldsOf(t) {
			if group.Group[f.column] != nil {
				return nil, nil, fmt.Errorf("%s has two fields for column %q", t, f.column)
			}
			if group.Group[f.column] = child(f.Type, path+"."+f.Name, f.option, repetition); err != nil {
				break
			}
			s.children[len(s.children)-1].index, group.order = f.Index, append(group.order, f.column)
		}
		node = group
	}
	if s.end = b.columns; err == nil && s.nullable {
		node = parquet.Optional(node)
	}
	return node, s, err
}

// orderedGroup has its fields in the order of the struct. A Group sorts them by name.
type orderedGroup struct {
	parquet.Group
	order []string
}

func (g orderedGroup) Fields() []parquet.Field {
	return slices.SortedFunc(slices.Values(g.Group.Fields()), func(a, b parquet.Field) int {
		return slices.Index(g.order, a.Name()) - slices.Index(g.order, b.Name())
	})
}

const (
	rowGroupBytes = 32 << 20 // uncompressed; a writer holds one row group in memory
	batchRows     = 64
)

type writer struct {
	file     *parquet.GenericWriter[any]
	shredder *shredder
	columns  [][]parquet.Value // of the current row
	batch    []parquet.Row
	bytes    int // in the row group
}

func newWriter(w io.Writer, schema *parquet.Schema, s *shredder) *writer {
	// All readers know this page version and encoding.
	file := parquet.NewGenericWriter[any](w, schema, parquet.Compression(&parquet.Snappy), parquet.DataPageVersion(1),
		parquet.DefaultEncoding(&parquet.Plain))
	return &writer{file: file, shredder: s, columns: make([][]parquet.Value, s.end),
		batch: make([]parquet.Row, 0, batchRows)}
}

func (w *writer) write(record reflect.Value) error {
	for i := range w.columns {
		w.columns[i] = w.columns[i][:0]
	}
	if err := w.shred(w.shredder, record, 0, 0); err != nil {
		return err
	}
	w.batch = w.batch[:len(w.batch)+1]
	row := &w.batch[len(w.batch)-1]
	*row = (*row)[:0]
	for _, values := range w.columns {
		*row = append(*row, values...)
	}
	if len(w.batch) < batchRows && w.bytes < rowGroupBytes {
		return nil
	}
	if err := w.flush(); err != nil || w.bytes < rowGroupBytes {
		return err
	}
	w.bytes = 0
	return w.file.Flush()
}

func (w *writer) flush() error {
	_, err := w.file.WriteRows(w.batch)
	w.batch = w.batch[:0]
	return err
}

// Close implements file.BulkWriter.
func (w *writer) Close() error {
	if err := w.flush(); err != nil {
		return err
	}
	return w.file.Close()
}

func (w *writer) shred(s *shredder, v reflect.Value, repetition, definition int) error {
	if s.nullable {
		if v.IsNil() {
			return w.absent(s, repetition, definition)
		}
		v, definition = reflect.Indirect(v), definition+1
	}
	switch {
	case s.encode != nil:
		value, err := s.encode(v)
		if err != nil {
			return fmt.Errorf("field %s: %w", s.path, err)
		}
		w.add(value.Level(repetition, definition, s.first))
	case v.Kind() == reflect.Struct:
		for _, c := range s.children {
			if err := w.shred(c, v.FieldByIndex(c.index), repetition, definition); err != nil {
				return err
			}
		}
	case v.Len() == 0:
		return w.absent(s, repetition, definition)
	default:
		for key, element := range v.Seq2() {
			if v.Kind() == reflect.Map {
				if err := w.shred(s.children[0], key, repetition, definition+1); err != nil {
					return err
				}
			}
			if err := w.shred(s.children[len(s.children)-1], element, repetition, definition+1); err != nil {
				return err
			}
			repetition = s.repetition
		}
	}
	return nil
}

// absent records a null or an empty collection in all columns below s.
func (w *writer) absent(s *shredder, repetition, definition int) error {
	for column := s.first; column < s.end; column++ {
		w.add(parquet.Value{}.Level(repetition, definition, column))
	}
	return nil
}

func (w *writer) add(v parquet.Value) {
	w.columns[v.Column()] = append(w.columns[v.Column()], v)
	if w.bytes += 8; v.Kind() == parquet.ByteArray || v.Kind() == parquet.FixedLenByteArray {
		w.bytes += len(v.ByteArray())
	}
}
