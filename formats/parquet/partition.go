package parquet

import (
	"reflect"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/flink-go/flink-go/internal/format/hive"
	"github.com/flink-go/flink-go/internal/format/parquetfile"
	"github.com/flink-go/flink-go/internal/format/timetext"
)

// isoTimes reads the dates and times in directory names.
var isoTimes timetext.Parser

// omission is a column that a file leaves to the name of its directory, as Hive and Spark do. pyarrow refuses a
// data set that has a column in both places.
type omission struct {
	parquetfile.Field
	encode parquetfile.Encoder
	value  parquet.Value // that readers get from the directory's name
}

// omissionsFor returns the columns whose value in a record can be read back from the partition. shadowed is a column
// for which that is not so.
func omissionsFor(record reflect.Value, partition hive.Partition) (omitted []omission, shadowed string) {
	if len(partition) == 0 {
		return nil, ""
	}
	fields := fieldsOf(record.Type())
	for _, f := range fields {
		column, ok := partition.Find(func(name string) bool { return name == f.Column })
		if !ok {
			continue
		}
		if o, ok := newOmission(f, column); ok && o.holds(record) && len(omitted) < len(fields)-1 {
			omitted = append(omitted, o)
		} else {
			shadowed = f.Column
		}
	}
	return omitted, shadowed
}

func newOmission(f parquetfile.Field, column hive.Column) (o omission, ok bool) {
	t, read := f.Type, reflect.New(f.Type).Elem()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	// The text of a decimal would lack its scale.
	if !parquetfile.IsLeaf(t) || parquetfile.IsBytes(t) || strings.HasPrefix(f.Option, "decimal") ||
		column.Store(read, &isoTimes) != nil {
		return o, false
	}
	_, o.encode, _ = parquetfile.LeafOf(t, f.Option) // schemaOf has checked it
	o.Field = f
	var err error
	o.value, err = o.valueOf(read)
	return o, err == nil
}

func (o *omission) valueOf(field reflect.Value) (parquet.Value, error) {
	if field = reflect.Indirect(field); !field.IsValid() {
		return parquet.Value{}, nil
	}
	return o.encode(field)
}

func (o *omission) holds(record reflect.Value) bool {
	value, err := o.valueOf(record.FieldByIndex(o.Index))
	return err == nil && parquet.Equal(value, o.value)
}
