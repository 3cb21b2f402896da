package codec

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

var errNullKey = errors.New("a map has a NULL key: set the format's option map-null-key.mode to DROP or LITERAL")

type jsonEncoder struct {
	JSON
	row       *object
	separator byte // of date and time
	err       error
}

// NewEncoder implements Format.
func (f JSON) NewEncoder(fields []Field) Encoder {
	e := &jsonEncoder{JSON: f, row: newObject(fields), separator: ' '}
	if f.ISO8601 {
		e.separator = 'T'
	}
	return e
}

func (e *jsonEncoder) Append(dst []byte, b *vector.Batch, row int) ([]byte, error) {
	start := len(dst)
	dst = append(dst, '{')
	for k := range e.row.members {
		m := &e.row.members[k]
		switch v := &b.Columns[m.column]; {
		case v.IsNull(row):
			dst = e.member(dst, m, null)
		case m.integer:
			dst = append(appendInt(m.appendPrefix(dst), v.Ints[row]), ',')
		case m.typ.Kind == types.Varchar:
			dst = append(AppendJSONString(m.appendPrefix(dst), v.Strs[row]), ',')
		case m.typ.Kind == types.Double && isFinite(v.Floats[row]):
			dst = append(appendDouble(m.appendPrefix(dst), v.Floats[row]), ',')
		case m.typ.Kind == types.Timestamp && !e.PadFractions:
			dst = append(m.second.append(append(m.appendPrefix(dst), '"'), v.Ints[row], e.separator), '"', ',')
		case m.typ.Kind == types.Decimal && !e.ShortDecimals && isSmallDecimal(v, row, m.typ.Scale):
			dst = append(appendSmallDecimal(m.appendPrefix(dst), uint64(v.Ints[row]), m.typ.Scale), ',')
		default:
			dst = e.member(dst, m, v.Get(row))
			if e.err != nil {
				err := fmt.Errorf("column `%s`: %w", e.row.fields[k].Name, e.err)
				e.err = nil
				return dst, err
			}
		}
	}
	if e.EscapePairs {
		dst = escapePairs(dst, start)
	}
	return closeList(dst, '}'), nil
}

// appendPrefix copies a short prefix as two words, which saves a call.
func (m *member) appendPrefix(dst []byte) []byte {
	if end := len(dst) + len(m.short); len(m.prefix) <= len(m.short) && end <= cap(dst) {
		*(*[len(m.short)]byte)(dst[len(dst):end]) = m.short
		return dst[:len(dst)+len(m.prefix)]
	}
	return append(dst, m.prefix...)
}

// closeList ends a list in which a comma follows each element.
func closeList(dst []byte, closing byte) []byte {
	if dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, closing)
}

func (e *jsonEncoder) member(dst []byte, m *member, x vector.Value) []byte {
	if x.Null && e.OmitNulls {
		return dst
	}
	return append(e.value(m.appendPrefix(dst), m.node, x), ',')
}

func (e *jsonEncoder) value(dst []byte, n *node, x vector.Value) []byte {
	switch t := &n.typ; {
	case x.Null:
		return append(dst, "null"...)
	case t.Kind == types.Varchar || t.Kind == types.Char:
		return AppendJSONString(dst, x.Str)
	case n.elem != nil || n.object != nil:
		return e.nested(dst, n, x.Str)
	case e.PadFractions && t.IsTimestamp():
		return append(e.appendPadded(append(dst, '"'), t, x), '"')
	case t.IsFloat() && !isFinite(x.Float), t.Kind >= types.Binary && t.Kind <= types.TimestampLTZ:
		return append(appendScalar(append(dst, '"'), t, x, e.separator), '"')
	case t.Kind == types.Decimal && e.ShortDecimals:
		return appendShortDecimal(dst, t, x)
	default:
		return appendScalar(dst, t, x, e.separator)
	}
}

// appendPadded appends a timestamp whose fraction has 0, 3 or 6 digits, as far as its type has those.
func (e *jsonEncoder) appendPadded(dst []byte, t *types.Type, x vector.Value) []byte {
	start := len(dst)
	dst = appendTimestamp(dst, x.Int, e.separator)
	_, fraction, _ := bytes.Cut(dst[start:], []byte("."))
	for n := len(fraction); n%3 != 0 && n < t.Precision; n++ {
		dst = append(dst, '0')
	}
	if t.Kind == types.TimestampLTZ {
		dst = append(dst, 'Z')
	}
	return dst
}

func (e *jsonEncoder) nested(dst []byte, n *node, packed string) []byte {
	var x vector.Value
	if n.typ.Kind == types.Array {
		for dst = append(dst, '['); packed != ""; {
			x, packed = vector.Unpack(packed)
			dst = append(e.value(dst, n.elem, x), ',')
		}
		return closeList(dst, ']')
	}
	dst = append(dst, '{')
	for k := 0; packed != ""; k++ {
		x, packed = vector.Unpack(packed)
		if n.object != nil {
			dst = e.member(dst, &n.object.members[k], x)
			continue
		}
		key := x
		x, packed = vector.Unpack(packed)
		switch {
		case key.Null && e.NullKeys == DropNullKey:
			continue
		case key.Null && e.NullKeys == LiteralNullKey:
			key.Str = e.NullKeyLiteral
		case key.Null:
			e.err = errNullKey
		}
		dst = append(e.value(append(AppendJSONString(dst, key.Str), ':'), n.elem, x), ',')
	}
	return closeList(dst, '}')
}

// AppendJSONString appends s in quotes. Bytes that are not UTF-8 become U+FFFD.
func AppendJSONString(dst []byte, s string) []byte {
	if quoted, ok := jsonscan.AppendShort(dst, s); ok {
		return quoted
	}
	dst = append(dst, '"')
	for {
		end := jsonscan.VerbatimEnd(s)
		dst = append(dst, s[:end]...)
		if end == len(s) {
			return append(dst, '"')
		}
		r, size := utf8.DecodeRuneInString(s[end:])
		s = s[end+size:]
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r < ' ':
			dst = appendControl(dst, byte(r))
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
}

func appendControl(dst []byte, c byte) []byte {
	if c >= '\b' && c <= '\r' && c != '\v' {
		return append(dst, '\\', "btn fr"[c-'\b'])
	}
	return appendCodeUnit(dst, rune(c))
}

func appendCodeUnit(dst []byte, r rune) []byte {
	const hex = "0123456789ABCDEF"
	return append(dst, '\\', 'u', hex[r>>12], hex[r>>8&15], hex[r>>4&15], hex[r&15])
}

// escapePairs replaces the characters of four bytes in the JSON text dst[start:].
func escapePairs(dst []byte, start int) []byte {
	var escapes [len(`\uD83D\uDE00`)]byte
	for i := start; i < len(dst); i++ {
		if dst[i] >= 0xf0 {
			r, size := utf8.DecodeRune(dst[i:])
			high, low := utf16.EncodeRune(r)
			dst = slices.Replace(dst, i, i+size, appendCodeUnit(appendCodeUnit(escapes[:0], high), low)...)
		}
	}
	return dst
}
