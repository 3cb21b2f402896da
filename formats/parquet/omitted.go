package parquet

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"

	"github.com/parquet-go/parquet-go"

	"github.com/flink-go/flink-go/internal/format/parquetfile"
)

// A file that leaves columns to the name of its directory also has them in its metadata, as a Parquet file of one row
// in Base64. So they are read with their types, and also through a link or a relative path, or after a move.
const omittedKey = "flink-go.partition-columns"

// encodeOmitted returns the value of omittedKey.
func encodeOmitted(record reflect.Value, omitted []omission) (string, error) {
	fields := make([]reflect.StructField, len(omitted))
	for i, o := range omitted {
		tag := reflect.StructTag(fmt.Sprintf("parquet:%q", o.Column+","+o.Option))
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: o.Type, Tag: tag}
	}
	row := reflect.New(reflect.StructOf(fields)).Elem()
	for i, o := range omitted {
		row.Field(i).Set(record.FieldByIndex(o.Index))
	}
	schema, s, err := schemaOf(row.Type())
	if err != nil {
		return "", err
	}
	var data bytes.Buffer
	w := newWriter(&data, schema, s)
	if err := w.write(row); err != nil {
		return "", err
	}
	w.pageBytes = partitionPageBytes
	err = w.Close()
	return base64.StdEncoding.EncodeToString(data.Bytes()), err
}

// omittedColumns is the file in omittedKey. Its zero value has no columns.
type omittedColumns struct {
	file    *parquetfile.File
	columns []*parquet.Column
}

func openOmitted(outer *parquet.File) (omittedColumns, error) {
	text, ok := outer.Lookup(omittedKey)
	if !ok {
		return omittedColumns{}, nil
	}
	data, err := base64.StdEncoding.DecodeString(text)
	var o omittedColumns
	if err == nil {
		o.file, err = parquetfile.Open(bytes.NewReader(data), int64(len(data)))
	}
	if err != nil { // an io.EOF must not end the file
		return o, fmt.Errorf("damaged Parquet file: metadata %s: %s", omittedKey, err.Error())
	}
	// pyarrow copies the metadata of one file into those that it makes of a whole data set.
	if o.file.Metadata().CreatedBy == outer.Metadata().CreatedBy {
		o.columns = o.file.Root().Columns()
	}
	return o, nil
}

// newAssembler returns an assembler that yields the column's value for every row.
func (o omittedColumns) newAssembler(t reflect.Type, column *parquet.Column) (*assembler, error) {
	groups := o.file.Metadata().RowGroups
	if !column.Leaf() || column.Repeated() || len(groups) != 1 {
		return nil, errors.New("damaged Parquet file: metadata " + omittedKey + " is not one flat row")
	}
	m := matcher{durationUnits: durationUnits(o.file.File)}
	a, err := m.newAssembler(t, column, false)
	if err != nil {
		return nil, err
	}
	c := a.cursors[0]
	if err := c.Begin(o.file, &groups[0]); err != nil {
		return nil, err
	}
	a.constant = []parquet.Value{c.Take().Clone()}
	if c.Err != nil {
		return nil, c.Failure(c.Err)
	}
	return a, nil
}
