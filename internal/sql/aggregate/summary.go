package aggregate

import (
	"strings"

	"github.com/flink-go/flink-go/internal/sql/vector"
)

// A summary is an accumulator as a string, so that it can be compared and shared. It is "" for no rows. It has the
// fields of the accumulator until that needs collections, and then the later rows themselves.

// Summarize returns a summary with one more row.
func (c *Call) Summarize(summary string, row []string) string {
	a, rows := unpackSummary(summary)
	if next := a; rows == "" {
		if c.Add(&next, row, 1); next.More == nil {
			return string(next.packFields())
		}
	}
	packed := append(a.packFields(), rows...)
	return string(vector.Pack(packed, vector.Strings, vector.Value{Str: strings.Join(row, "")}))
}

// Summarized returns the accumulator of a summary.
func (c *Call) Summarized(summary string) Accumulator {
	a, rows := unpackSummary(summary)
	var fields []string
	for rows != "" {
		var row vector.Value
		row, rows = vector.Unpack(rows)
		for fields = fields[:0]; row.Str != ""; {
			var field string
			field, row.Str = vector.Cut(row.Str)
			fields = append(fields, field)
		}
		c.Add(&a, fields, 1)
	}
	return a
}

func (a *Accumulator) packFields() []byte {
	numbers := vector.PackInt(vector.PackInt(vector.PackInt(make([]byte, 0, 64), a.N), a.A), a.B)
	return vector.Pack(numbers, vector.Strings, vector.Value{Str: a.S})
}

func unpackSummary(summary string) (_ Accumulator, rows string) {
	if summary == "" {
		return Accumulator{}, ""
	}
	n, rest := vector.UnpackInt(summary)
	a, rest := vector.UnpackInt(rest)
	b, rest := vector.UnpackInt(rest)
	s, rows := vector.Unpack(rest)
	return Accumulator{n, a, b, s.Str, nil}, rows // without names, so that a new field cannot be forgotten
}
