package pgwire

import (
	"bytes"
	"encoding/json"
	"math"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// values converts between the values of SQL and those of a connection.
type values struct {
	types *pgtype.Map
	zone  *time.Location // in which instants are spelled
}

type column struct {
	Name string
	Type *dataType `json:"fieldType"`
}

// dataType is a type as the gateway describes it.
type dataType struct {
	Type                            string
	Precision                       int
	Scale                           int32
	ElementType, KeyType, ValueType *dataType
	Fields                          []column
}

var oids = map[string]uint32{
	"BOOLEAN": pgtype.BoolOID, "TINYINT": pgtype.Int2OID, "SMALLINT": pgtype.Int2OID, "INTEGER": pgtype.Int4OID,
	"BIGINT": pgtype.Int8OID, "DECIMAL": pgtype.NumericOID, "FLOAT": pgtype.Float4OID, "DOUBLE": pgtype.Float8OID,
	"CHAR": pgtype.TextOID, "VARCHAR": pgtype.TextOID, "NULL": pgtype.TextOID, "BINARY": pgtype.ByteaOID,
	"VARBINARY": pgtype.ByteaOID, "DATE": pgtype.DateOID, "TIME_WITHOUT_TIME_ZONE": pgtype.TimeOID,
	"TIMESTAMP_WITHOUT_TIME_ZONE": pgtype.TimestampOID, "TIMESTAMP_WITH_LOCAL_TIME_ZONE": pgtype.TimestamptzOID,
	"INTERVAL_YEAR_MONTH": pgtype.IntervalOID, "INTERVAL_DAY_TIME": pgtype.IntervalOID, "ARRAY": pgtype.JSONOID,
	"MAP": pgtype.JSONOID, "MULTISET": pgtype.JSONOID, "ROW": pgtype.JSONOID, "VARIANT": pgtype.JSONOID,
}

func (t *dataType) oid() uint32 { return oids[t.Type] }

// unpack takes a packed value from src, and returns it as pgtype can encode it.
func (c *values) unpack(t *dataType, src *string) any {
	v, rest := vector.Unpack(*src)
	if *src = rest; v.Null {
		return nil
	}
	switch t.oid() {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID:
		return v.Int
	case pgtype.BoolOID:
		return v.Int != 0
	case pgtype.Float4OID:
		return float32(v.Float)
	case pgtype.Float8OID:
		return v.Float
	case pgtype.NumericOID:
		class := vector.ClassOf(types.DecimalOf(t.Precision, int(t.Scale)))
		return pgtype.Numeric{Int: decimal.Of(class, v).Big(), Exp: -t.Scale, Valid: true}
	case pgtype.DateOID:
		return time.Unix(v.Int*24*60*60, 0).UTC()
	case pgtype.TimeOID:
		return pgtype.Time{Microseconds: v.Int, Valid: true}
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		return time.UnixMicro(v.Int).UTC()
	case pgtype.IntervalOID:
		if t.Type == "INTERVAL_YEAR_MONTH" {
			return pgtype.Interval{Months: int32(v.Int), Valid: true}
		}
		return pgtype.Interval{Microseconds: v.Int, Valid: true}
	default:
		return c.ofString(t, v.Str)
	}
}

// ofString returns a nested value as JSON would hold it. A map is a list of pairs, since its keys have any type.
func (c *values) ofString(t *dataType, s string) any {
	items := []any{}
	switch t.Type {
	case "BINARY", "VARBINARY":
		return []byte(s)
	case "VARIANT":
		return json.RawMessage(s)
	case "ROW":
		fields := map[string]any{}
		for _, f := range t.Fields {
			fields[f.Name] = c.unpackJSON(f.Type, &s)
		}
		return fields
	case "ARRAY":
		for s != "" {
			items = append(items, c.unpackJSON(t.ElementType, &s))
		}
	case "MAP":
		for s != "" {
			items = append(items, []any{c.unpackJSON(t.KeyType, &s), c.unpackJSON(t.ValueType, &s)})
		}
	case "MULTISET":
		for s != "" {
			items = append(items, []any{c.unpackJSON(t.ElementType, &s), c.unpack(&dataType{Type: "INTEGER"}, &s)})
		}
	default:
		return s
	}
	return items
}

// unpackJSON is unpack for a part of a nested value. What JSON has no form for becomes its text.
func (c *values) unpackJSON(t *dataType, src *string) any {
	value, fits := c.unpack(t, src), true
	switch v := value.(type) {
	case float32:
		fits = math.Abs(float64(v)) <= math.MaxFloat64
	case float64:
		fits = math.Abs(v) <= math.MaxFloat64
	case time.Time, pgtype.Time, pgtype.Interval, []byte:
		fits = false
	}
	if fits {
		return value
	}
	text, _ := c.encode(nil, t.oid(), pgtype.TextFormatCode, value) // These types always have a text.
	return string(text)
}

// encode appends a value to an empty buffer. It returns nil only for NULL.
func (c *values) encode(buffer []byte, oid uint32, format int16, value any) ([]byte, error) {
	if buffer == nil {
		buffer = []byte{}
	}
	if at, ok := value.(time.Time); ok && oid == pgtype.TimestamptzOID && format == pgtype.TextFormatCode {
		return appendInstant(buffer, at.In(c.zone)), nil
	}
	encoded, err := c.types.Encode(oid, format, value, buffer)
	isFloat := oid == pgtype.Float4OID || oid == pgtype.Float8OID
	if isFloat && format == pgtype.TextFormatCode && bytes.HasSuffix(encoded, []byte("Inf")) { // as Go spells it
		encoded = append(bytes.TrimPrefix(encoded, []byte("+")), "inity"...)
	}
	return encoded, err
}

// appendInstant replaces the text of pgtype, which is in UTC, and has a Z that not all clients read.
func appendInstant(buffer []byte, at time.Time) []byte {
	layout := "2006-01-02 15:04:05.999999-07"
	if _, offset := at.Zone(); offset%60 != 0 {
		layout += ":00:00"
	} else if offset%3600 != 0 {
		layout += ":00"
	}
	return at.AppendFormat(buffer, layout)
}
