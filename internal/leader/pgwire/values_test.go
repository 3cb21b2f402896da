package pgwire

import (
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/flink-go/flink-go/internal/sql/pgtext"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Each value is encoded by pgx, read as the planner reads it, and returned as a result in the text format.
func TestParametersComeBackAsResults(t *testing.T) {
	c := &values{types: pgtype.NewMap(), zone: time.FixedZone("", 5*3600+1800)}
	at := time.Date(2024, 2, 29, 13, 0, 0, 1000, time.UTC)
	precise := func(k types.Kind) types.Type { return types.Type{Kind: k, Precision: 6} }
	wide, _ := new(big.Int).SetString("-1234567890123456789050", 10)
	for _, test := range []struct {
		oid   uint32
		value any
		t     types.Type
		want  string
	}{
		{pgtype.BoolOID, true, types.Of(types.Boolean), "t"},
		{pgtype.Int2OID, -7, types.Of(types.Int), "-7"},
		{pgtype.Int8OID, math.MinInt64, types.Of(types.BigInt), "-9223372036854775808"},
		{pgtype.Float4OID, float32(0.1), types.Of(types.Float), "0.1"},
		{pgtype.Float8OID, math.Inf(-1), types.Of(types.Double), "-Infinity"},
		{pgtype.NumericOID, pgtype.Numeric{Int: wide, Exp: -2, Valid: true}, types.DecimalOf(22, 2),
			"-12345678901234567890.50"},
		{pgtype.BPCharOID, "é ", types.String(), "é "},
		{pgtype.TextOID, "", types.String(), ""},
		{pgtype.UUIDOID, [16]byte{15: 1}, types.String(), "00000000-0000-0000-0000-000000000001"},
		{pgtype.JSONBOID, `{"b":1.0,"a":2}`, types.String(), `{"b":1.0,"a":2}`},
		{pgtype.ByteaOID, []byte{0, 255}, types.Bytes(), `\x00ff`},
		{pgtype.DateOID, at, types.Of(types.Date), "2024-02-29"},
		{pgtype.TimeOID, at, precise(types.Time), "13:00:00.000001"},
		{pgtype.TimestampOID, at, precise(types.Timestamp), "2024-02-29 13:00:00.000001"},
		{pgtype.TimestamptzOID, at, precise(types.TimestampLTZ), "2024-02-29 18:30:00.000001+05:30"},
		{pgtype.IntervalOID, pgtype.Interval{Days: -1, Microseconds: 1e6, Valid: true}, types.Of(types.IntervalDayTime),
			"-23:59:59"},
		{pgtype.IntervalOID, pgtype.Interval{Months: 14, Valid: true}, types.Of(types.IntervalMonths), "14 mon 00:00:00"},
		{pgtype.TextArrayOID, []any{`a,"b`, nil, "NULL"}, types.ArrayOf(types.String()), `["a,\"b",null,"NULL"]`},
		{pgtype.Int4ArrayOID, []int{}, types.ArrayOf(types.Of(types.Int)), "[]"},
		{pgtype.NumericArrayOID, []float64{100, 0.25}, types.ArrayOf(types.DecimalOf(5, 2)), "[100.00,0.25]"},
		{pgtype.Float8ArrayOID, []float64{math.NaN(), 1}, types.ArrayOf(types.Of(types.Double)), `["NaN",1]`},
		{pgtype.DateArrayOID, []time.Time{at}, types.ArrayOf(types.Of(types.Date)), `["2024-02-29"]`},
	} {
		for _, format := range []int16{pgtype.TextFormatCode, pgtype.BinaryFormatCode} {
			p, err := c.parameter(test.oid, format, must(c.types.Encode(test.oid, format, test.value, []byte{})))
			if err != nil || p.Type != test.t.String() {
				t.Errorf("%v in format %d is a %s: %v", test.value, format, p.Type, err)
				continue
			}
			packed := string(vector.Pack(nil, vector.ClassOf(test.t), must(pgtext.Parse(test.t, string(p.Value), nil))))
			described := describedAs(test.t)
			got, err := c.encode(nil, described.oid(), pgtype.TextFormatCode, c.unpack(described, &packed))
			if err != nil || got == nil || string(got) != test.want {
				t.Errorf("%v in format %d: got %q, %v; want %s", test.value, format, got, err, test.want)
			}
		}
	}
}

func describedAs(t types.Type) *dataType {
	d := &dataType{Type: t.Kind.String(), Precision: t.Precision, Scale: int32(t.Scale)}
	if name, differs := map[types.Kind]string{
		types.Int: "INTEGER", types.Time: "TIME_WITHOUT_TIME_ZONE", types.Timestamp: "TIMESTAMP_WITHOUT_TIME_ZONE",
		types.TimestampLTZ: "TIMESTAMP_WITH_LOCAL_TIME_ZONE", types.IntervalMonths: "INTERVAL_YEAR_MONTH",
		types.IntervalDayTime: "INTERVAL_DAY_TIME",
	}[t.Kind]; differs {
		d.Type = name
	}
	if t.Elem != nil {
		d.ElementType = describedAs(*t.Elem)
	}
	return d
}

func TestParametersLoseNothing(t *testing.T) {
	c := &values{types: pgtype.NewMap()}
	for text, want := range map[string]string{
		"1E-7": "DECIMAL(7, 7)", "-1.5E+3": "DECIMAL(4, 0)", "0": "DECIMAL(1, 0)", "0.050": "DECIMAL(3, 3)",
	} {
		if p, err := c.parameter(pgtype.NumericOID, pgtype.TextFormatCode, []byte(text)); err != nil || p.Type != want {
			t.Errorf("%s is a %s: %v", text, p.Type, err)
		}
	}
	square := must(c.types.Encode(pgtype.Int4ArrayOID, pgtype.BinaryFormatCode, [][]int{{1}, {2}}, nil))
	for _, bad := range []struct {
		oid    uint32
		format int16
		raw    string
	}{
		{pgtype.NumericOID, 0, "1e-40"}, {pgtype.Int4OID, 0, "1.5"}, {pgtype.Int8OID, 1, "\x01"}, {0, 1, "a"},
		{0, 0, "\x00"}, {pgtype.TextOID, 1, "\xff"}, {pgtype.PointOID, 0, "(1,1)"}, {pgtype.Int4ArrayOID, 1, string(square)},
	} {
		if p, err := c.parameter(bad.oid, bad.format, []byte(bad.raw)); err == nil {
			t.Errorf("%+v became %q", bad, p.Value)
		}
	}
}
