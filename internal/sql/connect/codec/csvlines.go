package codec

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/csvscan"
	"github.com/flink-go/flink-go/internal/format/swar"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// linesAtOnce are split, and then converted column by column. They fit the first cache, and a bad one wastes little.
const linesAtOnce = 64

// csvLines is the memory of DecodeLines.
type csvLines struct {
	dialect csvscan.Dialect
	ends    []int // of lines, after their lineEnd
	limits  []int // of the cells of each line
	minutes []lastMinute
}

func (d *csvDecoder) DecodeLines(text string, lineEnd byte, b *vector.Batch, maxRows int) (length int) {
	if len(d.Delimiter) > 1 {
		return 0
	}
	if d.limits == nil {
		d.limits, d.minutes = make([]int, linesAtOnce*(len(d.fields)+1)), make([]lastMinute, len(d.fields))
	}
	for rows := linesAtOnce; rows == linesAtOnce; {
		rest := text[length:]
		rows = d.splitLines(rest, lineEnd, min(linesAtOnce, maxRows-b.Len))
		for k := 0; k < len(d.fields) && rows > 0; k++ {
			if c := d.fields[k].Column; c != Unused {
				rows = d.appendColumn(rest, k, rows, &b.Columns[c])
			}
		}
		for range rows {
			b.EndRow(vector.Insert)
		}
		truncate(b, d.fields, b.Len)
		if rows > 0 {
			length += d.ends[rows-1]
		}
	}
	return length
}

// splitLines finds the cells of up to n lines, and returns how many of those are usual records.
func (d *csvDecoder) splitLines(text string, lineEnd byte, n int) int {
	end := 0
	for d.ends = d.ends[:0]; len(d.ends) < n; d.ends = append(d.ends, end) {
		length := strings.IndexByte(text[end:], lineEnd)
		if length < 0 {
			break
		}
		end += length + 1
	}
	plain := func(s string) bool {
		return utf8.ValidString(s) && (d.Escape == 0 || strings.IndexByte(s, d.Escape) < 0)
	}
	d.dialect = (csvscan.Dialect{Delimiter: d.Delimiter[0]})
	if strings.IndexByte(text[:end], d.Quote) >= 0 {
		d.dialect.Quote = d.Quote
	}
	allPlain, from, width := plain(text[:end]), 0, len(d.fields)+1
	for row, next := range d.ends {
		to := next - 1
		if to > from && text[to-1] == '\r' {
			to--
		}
		if !allPlain && !plain(text[from:to]) || d.AllowComments && d.IsComment(text[from:to]) ||
			!d.dialect.Split(text, from, to, d.limits[row*width:][:width]) {
			return row
		}
		from = next
	}
	return len(d.ends)
}

// appendColumn converts the cells of a field, and returns the rows before the first that fails.
func (d *csvDecoder) appendColumn(text string, field, rows int, v *vector.Vector) int {
	t, x, width := &d.fields[field].Type, &d.values[field], len(d.fields)+1
	for row := 0; row < rows; row++ {
		if d.NullLiteral == nil || !startsLikeNumber(*d.NullLiteral) {
			limits := d.limits[row*width+field : rows*width]
			if row += d.appendUsual(text, limits, field, v); row == rows {
				break
			}
		}
		from, to := d.dialect.Unquote(text, d.limits[row*width+field], d.limits[row*width+field+1])
		quoted := to != d.limits[row*width+field+1]
		if d.convertCell(t, text[from:to], quoted, x) != nil || x.Null && t.NotNull {
			return row
		}
		v.Append(*x)
	}
	return rows
}

func startsLikeNumber(s string) bool { return s != "" && (s[0] == '-' || s[0]-'0' <= 9) }

// appendUsual appends cells until one has no usual form, and returns their number. limits begins with those of the
// first.
func (d *csvDecoder) appendUsual(text string, limits []int, field int, v *vector.Vector) (n int) {
	t, width := &d.fields[field].Type, len(d.fields)+1
	rows := (len(limits) + width - 1) / width
	if d.DecimalComma && t.IsNumeric() {
		return 0
	}
	if d.Strict && t.IsNumeric() {
		for i := range rows {
			if Alters(t, text[limits[i*width]+1:limits[i*width+1]]) {
				rows = i
				break
			}
		}
	}
	switch v.Class {
	case vector.Strings:
		for ; n < rows && t.IsText(); n++ {
			from, to := d.dialect.Unquote(text, limits[n*width], limits[n*width+1])
			if d.isNullLiteral(text[from:to]) || from == to && d.Exact {
				break
			}
			v.Strs = append(v.Strs, text[from:to])
		}
	case vector.Floats:
		for ; n < rows && t.Kind == types.Double; n++ {
			from, to := limits[n*width]+1, limits[n*width+1]
			f, end := swar.Float(text, from)
			if end != to || to == from {
				break
			}
			v.Floats = append(v.Floats, f)
		}
	case vector.Ints:
		v.Ints = slices.Grow(v.Ints, rows)
		n = d.parseInts(v.Ints[len(v.Ints):][:rows], text, limits, field)
		v.Ints = v.Ints[:len(v.Ints)+n]
	default:
	}
	if len(v.Nulls) > 0 {
		v.Nulls = append(v.Nulls, make([]bool, n)...)
	}
	return n
}

func (d *csvDecoder) parseInts(out []int64, text string, limits []int, field int) int {
	t, width := &d.fields[field].Type, len(d.fields)+1
	switch t.Kind {
	case types.TinyInt, types.SmallInt, types.Int, types.BigInt:
		return parseNaturals(out, text, limits, width, t.Kind)
	case types.Decimal:
		return parseShortDecimals(out, text, limits, width, t)
	case types.Date:
		for i := range out {
			days, ok := parseDate(text[limits[i*width]+1 : limits[i*width+1]])
			out[i] = days
			if !ok {
				return i
			}
		}
	case types.Timestamp:
		for i := range out {
			from, to := limits[i*width]+1, limits[i*width+1]
			micros, end := d.minutes[field].timestamp(text, from, t.Precision)
			out[i] = micros
			if end != to || to == from {
				return i
			}
		}
	default:
		return 0
	}
	return len(out)
}

var largestIntegers = [...]uint64{
	types.TinyInt: 1<<7 - 1, types.SmallInt: 1<<15 - 1, types.Int: 1<<31 - 1, types.BigInt: 1<<63 - 1,
}

func parseNaturals(out []int64, text string, limits []int, width int, kind types.Kind) int {
	largest := largestIntegers[kind]
	for i := range out {
		from, to := limits[i*width]+1, limits[i*width+1]
		if from+8 > len(text) || uint(to-from-1) >= types.MaxShortDecimal {
			return i
		}
		n, length := swar.LeadingDigits(swar.Load(text, from))
		end := from + length
		if end < to {
			n, end = swar.Digits(text, from)
		}
		out[i] = int64(n)
		if end != to || n > largest {
			return i
		}
	}
	return len(out)
}

// parseShortDecimals reads cells of up to eight bytes that have all fractional digits.
func parseShortDecimals(out []int64, text string, limits []int, width int, t *types.Type) int {
	scale, longest := t.Scale, min(t.Precision+1, 8)
	for i := range out {
		from, to := limits[i*width]+1, limits[i*width+1]
		whole := to - from - 1 - scale
		if from+8 > len(text) || whole <= 0 || to-from > longest || text[from+whole] != '.' {
			return i
		}
		w, beforePoint := swar.Load(text, from), uint64(1)<<(8*whole&63)-1
		n, length := swar.LeadingDigits(w&beforePoint | w>>8&^beforePoint)
		out[i] = int64(n)
		if length != to-from-1 {
			return i
		}
	}
	return len(out)
}
