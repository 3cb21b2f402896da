// Package parquetfile reads the footers and pages of Parquet files, for the readers of structs and of SQL columns.
//
// Its functions may panic on a damaged file, as the library's decoders do; callers defer Recover. A File and its Pages
// belong to one goroutine.
package parquetfile

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// Column is a node of a file's schema.
type Column = parquet.Column

// RowGroup is the metadata of a row group.
type RowGroup = format.RowGroup

// File has the metadata of a file, and reads its column chunks.
type File struct {
	*parquet.File // without pages; other Files may share it, so it must not be changed
	input
	footer *sharedFooter // keeps it available to them
}

// Open reads the footer.
func Open(f io.ReaderAt, size int64) (_ *File, err error) {
	file := &File{file: f, size: size}
	if counted, ok := f.(Counted); ok {
		file.memory = counted.Memory()
	}
	stored, err := readFooter(&file.input)
	if err == nil {
		file.footer = shareFooter(stored)
		file.File, err = file.footer.decode()
	}
	if err != nil {
		return nil, fmt.Errorf("not a complete Parquet file: %s", err.Error()) // an io.EOF must not end the file
	}
	const decodedFooter = 5 // times the stored size
	file.count(decodedFooter * int64(len(stored)))
	if groups := file.Metadata().RowGroups; len(groups) > 0 {
		file.columns = len(groups[0].Columns)
	}
	return file, nil
}

// Recover turns a panic into an error.
func Recover(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("damaged Parquet file: %v", p)
	}
}

// Expect announces the chunks that will be read, so that nearby ones are fetched together.
func (f *File) Expect(groups []RowGroup, columns []*Column) {
	var chunks []span
	for _, group := range groups {
		for _, c := range columns {
			chunks = append(chunks, chunkSpan(&group.Columns[c.Index()].MetaData))
		}
	}
	f.columns = len(columns)
	f.expect(chunks)
}

// Start returns the offset of a row group, within the file even if the footer is wrong.
func (f *File) Start(group *RowGroup) int64 {
	return min(max(chunkSpan(&group.Columns[0].MetaData).from, 0), f.size-1)
}

// Physical is the way in which values are stored.
type Physical = parquet.Kind

// The physical types.
const (
	Boolean    = parquet.Boolean
	Int32      = parquet.Int32
	Int64      = parquet.Int64
	Int96      = parquet.Int96
	Float      = parquet.Float
	Double     = parquet.Double
	Bytes      = parquet.ByteArray
	FixedBytes = parquet.FixedLenByteArray
)

// Logical is what values mean.
type Logical uint8

// The logical types. Plain also stands for integers.
const (
	Plain Logical = iota
	Text
	UUID
	Decimal
	Date
	Timestamp
	Time
	Null // there are no values
	Other
)

// Type is the type of a leaf column.
type Type struct {
	Physical         Physical
	Logical          Logical
	Width            int // in bytes, of a value; 0 for Boolean and Bytes
	Bits             int // of an integer
	Unsigned         bool
	Precision, Scale int           // of a Decimal
	Unit             time.Duration // of a Timestamp or Time
	UTC              bool          // a Timestamp is an instant
}

// TypeOf describes a leaf.
func TypeOf(c *Column) Type {
	t := Type{Physical: c.Type().Kind()}
	if t.Physical < 0 { // the library does not tell how a column of only nulls is stored
		return Type{Physical: Int32, Logical: Null, Width: 4}
	}
	t.Width = [...]int{Int32: 4, Float: 4, Int64: 8, Double: 8, Int96: 12, FixedBytes: c.Type().Length()}[t.Physical]
	t.Bits = 8 * t.Width
	if t.Physical == Int96 {
		t.Logical, t.Unit = Timestamp, time.Nanosecond
	}
	if c.Type().LogicalType() == nil {
		return t
	}
	switch l := c.Type().LogicalType().Value.(type) {
	case nil:
	case *format.IntType:
		t.Bits, t.Unsigned = int(l.BitWidth), !l.IsSigned
	case *format.StringType, *format.EnumType, *format.JsonType:
		t.Logical = Text
	case *format.UUIDType:
		t.Logical = UUID
	case *format.DecimalType:
		t.Logical, t.Precision, t.Scale = Decimal, int(l.Precision), int(l.Scale)
	case *format.DateType:
		t.Logical = Date
	case *format.TimestampType:
		t.Logical, t.Unit, t.UTC = Timestamp, l.Unit.Value.Duration(), l.IsAdjustedToUTC
	case *format.TimeType:
		t.Logical, t.Unit = Time, l.Unit.Value.Duration()
	default:
		t.Logical = Other
	}
	return t
}

// Statistics are what a footer says about a column chunk.
type Statistics struct {
	// Limits has two values: none in the chunk is below the first or above the second. It is nil if they are unknown.
	Limits *Values
	// Exact says that both are values of the chunk.
	Exact      bool
	Nulls      int64 // a lower bound, unless NullsKnown
	NullsKnown bool
	Distinct   int64 // 0 if unknown
}

// Statistics returns those of a leaf. It leaves out the limits of types whose order writers have got wrong, and of
// floating-point numbers, which ignore NaN.
func (f *File) Statistics(group *RowGroup, c *Column) Statistics {
	stored, t := &group.Columns[c.Index()].MetaData.Statistics, TypeOf(c)
	s := Statistics{Nulls: max(stored.NullCount, 0), Distinct: stored.DistinctCount}
	low, high := stored.MinValue, stored.MaxValue
	// A chunk without any statistics has the count 0 too. In a nested column, writers differ in what they count.
	counted := stored.NullCount > 0 || stored.NullCount == 0 && len(high)+len(stored.Max) > 0
	s.NullsKnown = counted && len(c.Path()) == 1 || c.MaxDefinitionLevel() == 0
	switch t.Physical {
	case Int32, Int64:
		if low == nil && high == nil && !t.Unsigned {
			low, high = stored.Min, stored.Max
		}
	case Bytes, FixedBytes:
		if t.Logical == Decimal && strings.HasPrefix(f.Metadata().CreatedBy, "parquet-cpp version") {
			return s
		}
	default:
		return s
	}
	whole := t.Width == 0 || len(low) == t.Width && len(high) == t.Width
	if whole && len(high) > 0 && (len(low) > 0 || t.Logical != Decimal) {
		data := append(append([]byte(nil), low...), high...)
		s.Limits = &Values{Data: data, Width: t.Width, Offsets: []uint32{0, uint32(len(low)), uint32(len(data))}}
		// Writers cut long strings, and older ones do not say so. Only the order of signed integers needs no declaration.
		signed := (t.Physical == Int32 || t.Physical == Int64) && !t.Unsigned
		isExact := func(flag thrift.Null[bool]) bool { return flag.Valid && flag.V || !flag.Valid && signed }
		s.Exact = isExact(stored.IsMinValueExact) && isExact(stored.IsMaxValueExact) &&
			(signed || len(f.Metadata().ColumnOrders) > 0)
	}
	return s
}

// NameTag is the key of a struct tag with the name of a column as it is. SQL needs it for the names that the tag
// parquet cannot spell: the empty one, a dash, and those with a comma.
const NameTag = "parquetname"

// Opaque returns the fields whose type Column does not show, with the name of that type.
func (f *File) Opaque() (fields [][2]string) {
	for _, e := range f.Metadata().Schema {
		if _, isVariant := e.LogicalType.Value.(*format.VariantType); isVariant {
			fields = append(fields, [2]string{e.Name, "VARIANT"})
		} else if e.ConvertedType.Valid && e.ConvertedType.V == deprecated.Interval {
			fields = append(fields, [2]string{e.Name, "INTERVAL"})
		}
	}
	return fields
}

// IsMap reports whether a group is annotated as a map.
func IsMap(c *Column) bool {
	if c.Type().LogicalType() == nil {
		return false
	}
	_, ok := c.Type().LogicalType().Value.(*format.MapType)
	return ok
}

// Element returns the node of the elements of a list, given its repeated child. Older writers have no separate element
// below that child.
func Element(list, repeated *Column) *Column {
	name, inner := repeated.Name(), repeated.Columns()
	if len(inner) == 1 && name != "array" && name != list.Name()+"_tuple" {
		return inner[0]
	}
	return repeated
}
