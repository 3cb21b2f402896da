package expr

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/regex"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

func textFunctions() family {
	trimmer := func(name string, t typing, trim func(s, chars string) string) function {
		return function{name: name, params: "s chars?", typing: t, eval: func(_ *call, a []value) value {
			if len(a) == 1 {
				return value{Str: trim(a[0].Str, " ")}
			}
			return value{Str: trim(a[0].Str, a[1].Str)}
		}}
	}
	test := func(name string, holds func(s, part string) bool, doc string) function {
		return function{
			name: name, params: "s:bytes part:bytes", doc: doc, typing: returns(boolean),
			eval: func(_ *call, a []value) value {
				return truth(holds(a[0].Str, a[1].Str))
			},
		}
	}
	return family{"Strings", "Lengths and positions count code points, from 1.", append([]function{
		{
			name: "||", params: "a:bytes b:bytes", usage: "a || b", flags: operator, typing: typeConcat, eval: concat,
			doc: "Concatenates. Only CONCAT_WS skips NULLs.",
		},
		{name: "CONCAT", params: "a rest*", typing: returns(text), eval: concat},
		{
			name: "CONCAT_WS", params: "separator a rest*", flags: seesNulls, typing: textUnlessFirstIsNull,
			eval: concatWith,
		},
		{
			name: "CHAR_LENGTH,CHARACTER_LENGTH", params: "s", doc: "The length.", typing: returns(integer),
			kernel: lengthKernel,
		},
		{name: "UPPER", params: "s", doc: "Changes the case.", typing: likeFirst, kernel: caseKernel},
		{name: "LOWER", params: "s", typing: likeFirst, kernel: caseKernel},
		{name: "INITCAP", params: "s", typing: likeFirst, eval: initcap},
		{
			name: "SUBSTRING,SUBSTR", params: "s start:int n:int?",
			usage: "SUBSTRING(s FROM start [FOR n]); SUBSTR(s, start[, n])",
			doc:   "A part. A negative start counts from the end.", flags: nullable, typing: partOf(0), eval: substring,
		},
		{name: "LEFT", params: "s n:int", flags: nullable, typing: partOf(0), eval: func(_ *call, a []value) value {
			return value{Str: prefix(a[0].Str, a[1].Int)}
		}},
		{name: "RIGHT", params: "s n:int", flags: nullable, typing: partOf(0), eval: func(_ *call, a []value) value {
			return value{Str: after(a[0].Str, length(a[0].Str)-max(a[1].Int, 0))}
		}},
		{
			name: "TRIM", params: "side:word chars s", usage: "TRIM([BOTH|LEADING|TRAILING] [chars FROM] s)",
			doc: "Removes characters, by default spaces, from the ends.", typing: partOf(2), eval: trim,
		},
		trimmer("LTRIM", partOf(0), strings.TrimLeft),
		trimmer("RTRIM", partOf(0), strings.TrimRight),
		trimmer("BTRIM", returns(text), strings.Trim),
		{
			name: "LPAD", params: "s n:int pad", doc: "Pads or cuts to a length.", typing: typePad, eval: pad,
			fails: mayBeHuge,
		},
		{name: "RPAD", params: "s n:int pad", typing: typePad, eval: pad, fails: mayBeHuge},
		{
			name: "REPEAT", params: "s n:int", doc: "Repeats or reverses.", typing: returns(text), eval: repeat,
			fails: mayBeHuge,
		},
		{name: "REVERSE", params: "s", flags: nullable, typing: returns(text), eval: reverse, growth: 4},
		{
			name: "POSITION,LOCATE", params: "part s start:int?",
			usage: "POSITION(part IN s [FROM start]); LOCATE(part, s[, start])",
			doc:   "The position of a part, or 0.", typing: returns(integer), eval: func(_ *call, a []value) value {
				return locate(a[1].Str, a[0].Str, max(optionalInt(a, 2, 1), 1), 1)
			},
		},
		{
			name: "INSTR", params: "s part start:int? nth:int?", typing: returns(integer),
			eval: func(_ *call, a []value) value {
				return locate(a[0].Str, a[1].Str, optionalInt(a, 2, 1), optionalInt(a, 3, 1))
			},
		},
		test("STARTSWITH", strings.HasPrefix, "Tests an end."),
		test("ENDSWITH", strings.HasSuffix, ""),
		{
			name: "REPLACE", params: "s old new", doc: "Replaces all occurrences, a range, or single characters.",
			typing: returns(text), eval: replace,
		},
		{
			name: "OVERLAY", params: "s new start:int n:int?", usage: "OVERLAY(s PLACING new FROM start [FOR n])",
			typing: typeConcat, eval: overlay,
		},
		{
			name: "TRANSLATE", params: "s from to", flags: seesNulls, typing: textUnlessFirstIsNull, eval: translate,
			growth: utf8.UTFMax,
		},
		{
			name: "SPLIT", params: "s separator", doc: "An array of the pieces.", typing: returns(types.ArrayOf(text)),
			eval: split,
		},
		{
			name: "SPLIT_INDEX", params: "s separator:any index:int", doc: "One piece, counted from 0, or NULL.",
			flags:  nullable,
			typing: typeSplitIndex, eval: splitIndex,
		},
		{
			name: "STR_TO_MAP", params: "s pairRegex? keyRegex?", doc: "Splits text such as `a=1,b=2`.",
			flags:  nullable,
			typing: compiling(1, regex.Compile, compiling(2, regex.Compile, typeStrToMap)), bind: bindStrToMap,
			fails: uncheckedOptions,
		},
		{
			name: "ELT", params: "n:int a:bytes rest:bytes*", doc: "The nth string.", flags: nullable | seesNulls,
			typing: typeElt, eval: elt,
		},
		{
			name: "PRINTF", params: "format rest:any*", doc: "Formats as Java does, or gives NULL.",
			flags:  nullable | seesNulls,
			typing: compiling(0, compileFormat, returns(text)), bind: bindPrintf, depends: onZoneOfInstants,
			fails: func(e *Expr) bool { return !isLiteral(e.Args[0]) },
		},
		{
			name: "ASCII", params: "s", doc: "The first code point, and a character from its code modulo 256.",
			typing: returns(integer), eval: ascii,
		},
		{name: "CHR", params: "n:int", flags: nullable, typing: returns(text), eval: chr},
	}, encodingFunctions()...)}
}

func isASCII(s string) bool {
	var all uint64
	for ; len(s) >= 8; s = s[8:] {
		all |= binary.LittleEndian.Uint64(rawmem.Bytes(s))
	}
	for i := range len(s) {
		all |= uint64(s[i])
	}
	return all&0x8080808080808080 == 0
}

func length(s string) int64 {
	if isASCII(s) {
		return int64(len(s))
	}
	return int64(utf8.RuneCountInString(s))
}

// prefix returns the first n characters of s, and after the others.
func prefix(s string, n int64) string { return display.Prefix(s, int(min(max(n, 0), math.MaxInt32))) }

func after(s string, n int64) string { return s[len(prefix(s, n)):] }

// partOf is the typing of a function that returns a part of an argument.
func partOf(i int) typing {
	return func(_ Settings, e *Expr) error {
		e.setType(types.Type{Kind: types.Varchar, Precision: e.Args[i].Type.Precision})
		return nil
	}
}

func textUnlessFirstIsNull(_ Settings, e *Expr) error {
	e.Type = text.WithNotNull(e.Args[0].Type.NotNull)
	return nil
}

// typeConcat adds the lengths of the first two arguments.
func typeConcat(_ Settings, e *Expr) error {
	a, b := e.Args[0].Type, e.Args[1].Type
	if a.IsText() != b.IsText() {
		return e.mismatch()
	}
	t := types.Type{Kind: max(a.Kind, b.Kind), Precision: int(min(int64(a.Precision)+int64(b.Precision),
		types.MaxLength))}
	if e.Name == "OVERLAY" {
		t.Kind = types.Varchar
	}
	e.setType(t)
	return nil
}

func concatWith(c *call, a []value) value {
	if a[0].Null || !c.fits(len(a[0].Str)*(len(a)-2)) {
		return null
	}
	buf, separator := c.scratch(), ""
	for _, v := range a[1:] {
		if !v.Null {
			buf, separator = append(append(buf, separator...), v.Str...), a[0].Str
		}
	}
	return c.keep(buf)
}

func lengthKernel(*call) kernel {
	return func(in []*vector.Vector, out *vector.Vector) {
		for i, s := range in[0].Strs {
			out.Ints[i] = length(s)
		}
	}
}

func caseKernel(c *call) kernel {
	first, caser := byte('A'), cases.Lower(language.Und)
	if c.Name == "UPPER" {
		first, caser = 'a', cases.Upper(language.Und)
	}
	return func(in []*vector.Vector, out *vector.Vector) {
		for i, s := range in[0].Strs {
			same := 0
			for same < len(s) && s[same]-first >= 26 && s[same] < utf8.RuneSelf {
				same++
			}
			switch {
			case same == len(s):
			case !isASCII(s[same:]):
				s = caser.String(s)
			default:
				buf := append(c.scratch(), s...)
				for j := same; j < len(buf); j++ {
					buf[j] ^= byte(bit(buf[j]-first < 26)) << 5
				}
				s = c.keep(buf).Str
			}
			out.Strs[i] = s
		}
	}
}

func initcap(c *call, a []value) value {
	buf, inWord := c.scratch(), false
	for _, r := range a[0].Str {
		switch {
		case !inWord:
			r = unicode.ToTitle(r)
		case r < utf8.RuneSelf: // as in Flink, other capitals stay
			r = unicode.ToLower(r)
		}
		buf, inWord = utf8.AppendRune(buf, r), unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark)
	}
	return c.keep(buf)
}

func substring(_ *call, a []value) value {
	s, skipped, n := a[0].Str, max(a[1].Int, 1)-1, optionalInt(a, 2, math.MaxInt32)
	if a[1].Int < 0 {
		if skipped = length(s) + a[1].Int; skipped < 0 {
			s = ""
		}
	}
	return value{Str: prefix(after(s, skipped), n), Null: n < 0}
}

func trim(_ *call, a []value) value {
	side, chars, s := a[0].Str, a[1].Str, a[2].Str
	if side != "TRAILING" {
		s = strings.TrimLeft(s, chars)
	}
	if side != "LEADING" {
		s = strings.TrimRight(s, chars)
	}
	return value{Str: s}
}

func mayBeHuge(e *Expr) bool { return !isLiteral(e.Args[1]) || e.Args[1].Value.Int > 1<<10 }

func typePad(s Settings, e *Expr) error {
	n, padding := e.Args[1], e.Args[2]
	e.Type.NotNull = e.Type.NotNull && isConstant(n) && n.Value.Int >= 0 && padding.Value.Str != ""
	return returns(text)(s, e)
}

func pad(c *call, a []value) value {
	s, n, padding := a[0].Str, a[1].Int, a[2].Str
	switch {
	case n < 0 || padding == "":
		return null
	case !c.fits(len(s) + int(min(n, math.MaxInt32)/length(padding)+1)*len(padding)):
		return null
	}
	s, buf := prefix(s, n), c.scratch()
	if c.Name == "RPAD" {
		buf = append(buf, s...)
	}
	missing, step := n-length(s), length(padding)
	buf = append(appendRepeated(buf, padding, int(missing/step)), prefix(padding, missing%step)...)
	if c.Name == "LPAD" {
		buf = append(buf, s...)
	}
	return c.keep(buf)
}

// appendRepeated doubles what it has appended, so a short text takes few copies.
func appendRepeated(dst []byte, s string, count int) []byte {
	start, size := len(dst), count*len(s)
	if size == 0 {
		return dst
	}
	dst = append(slices.Grow(dst, size), s...)
	for done := len(s); done < size; done = len(dst) - start {
		dst = append(dst, dst[start:start+min(done, size-done)]...)
	}
	return dst
}

func repeat(c *call, a []value) value {
	n := int(min(max(a[1].Int, 0), math.MaxInt32))
	if !c.fits(n * len(a[0].Str)) {
		return null
	}
	return value{Str: strings.Repeat(a[0].Str, n)}
}

func reversed(s string) string {
	runes := []rune(s)
	slices.Reverse(runes)
	return string(runes)
}

func reverse(_ *call, a []value) value { return value{Str: reversed(a[0].Str)} }

// locate finds the nth occurrence from a position on, or backward from a negative one.
func locate(s, part string, start, nth int64) value {
	switch {
	case start == 0 || nth < 1:
		return value{}
	case part == "":
		return value{Int: 1}
	case start < 0:
		found := locate(reversed(s), reversed(part), -max(start, math.MinInt32), nth)
		if found.Int != 0 {
			found.Int = length(s) + 2 - found.Int - length(part)
		}
		return found
	}
	for rest := after(s, start-1); ; rest = after(rest, 1) {
		i := strings.Index(rest, part)
		if i < 0 {
			return value{}
		}
		if rest, nth = rest[i:], nth-1; nth == 0 {
			return value{Int: length(s[:len(s)-len(rest)]) + 1}
		}
	}
}

func replace(c *call, a []value) value {
	s, old := a[0].Str, a[1].Str
	added := len(a[2].Str) - len(old)
	if len(s)+(len(s)+1)*added > c.room && !c.fits(len(s)+strings.Count(s, old)*added) {
		return null
	}
	if old == "" || len(s) >= largeSize {
		return value{Str: strings.ReplaceAll(s, old, a[2].Str)}
	}
	i := strings.Index(s, old)
	if i < 0 {
		return a[0]
	}
	buf := c.scratch()
	for ; i >= 0; i = strings.Index(s, old) {
		buf, s = append(append(buf, s[:i]...), a[2].Str...), s[i+len(old):]
	}
	return c.keep(append(buf, s...))
}

func overlay(c *call, a []value) value {
	s, start := a[0].Str, a[2].Int
	if start < 1 || start > length(s) {
		return a[0]
	}
	head := prefix(s, start-1)
	replaced := min(optionalInt(a, 3, length(a[1].Str)), length(s))
	tail := after(s, start-1+max(replaced, -start))
	return c.keep(append(append(append(c.scratch(), head...), a[1].Str...), tail...))
}

func translate(c *call, a []value) value {
	if a[0].Null {
		return null
	}
	buf := c.scratch()
	for _, r := range a[0].Str {
		if i := strings.IndexRune(a[1].Str, r); i >= 0 {
			buf = append(buf, prefix(after(a[2].Str, length(a[1].Str[:i])), 1)...)
		} else {
			buf = utf8.AppendRune(buf, r)
		}
	}
	return c.keep(buf)
}

func split(c *call, a []value) value {
	if len(a[0].Str) >= largeSize && !c.fitsPieces(strings.Count(a[0].Str, a[1].Str)) {
		return null
	}
	buf := c.scratch()
	if a[0].Str != "" {
		for piece := range strings.SplitSeq(a[0].Str, a[1].Str) {
			buf = vector.Pack(buf, vector.Strings, value{Str: piece})
		}
	}
	return c.keep(buf)
}

// typeSplitIndex also takes the code of a character as the separator.
func typeSplitIndex(s Settings, e *Expr) error {
	if !e.Args[1].Type.IsText() {
		separator, err := Call(s, "CHR", e.Args[1])
		if err != nil {
			return e.mismatch()
		}
		e.Args[1] = separator
	}
	return returns(text)(s, e)
}

func splitIndex(_ *call, a []value) value {
	s, separator, index := a[0].Str, cmp.Or(a[1].Str, " "), a[2].Int
	if s == "" || index < 0 {
		return null
	}
	if len(separator) == 1 { // pieces are short, so one pass beats a search for each
		start := 0
		for i, b := 0, separator[0]; i < len(s); i++ {
			if s[i] != b {
				continue
			}
			if index == 0 {
				return value{Str: s[start:i]}
			}
			start, index = i+1, index-1
		}
		return value{Str: s[start:], Null: index > 0}
	}
	for piece := range strings.SplitSeq(s, separator) {
		if index--; index < 0 {
			return value{Str: piece}
		}
	}
	return null
}

func typeStrToMap(s Settings, e *Expr) error {
	e.Args = append(e.Args, []*Expr{Text(","), Text("=")}[len(e.Args)-1:]...)
	return returns(types.MapOf(text, text))(s, e)
}

func bindStrToMap(*call) scalar {
	pairs, keys := memo[*regex.Regexp]{compile: regex.Compile}, memo[*regex.Regexp]{compile: regex.Compile}
	return func(c *call, a []value) value {
		betweenPairs, errPairs := pairs.get(a[1].Str)
		afterKey, errKeys := keys.get(a[2].Str)
		if err := cmp.Or(errPairs, errKeys); err != nil {
			return c.fail(err)
		}
		buf := c.scratch()
		pairs := betweenPairs.Split(a[0].Str, c.room/vector.PieceSize+2, false)
		if !c.fitsPieces(len(pairs)) {
			return null
		}
		for _, pair := range pairs {
			sides := append(afterKey.Split(pair, 2, true), "", "")
			buf = vector.Pack(buf, vector.Strings, value{Str: sides[0]})
			buf = vector.Pack(buf, vector.Strings, value{Str: sides[1], Null: len(sides) < 4})
		}
		return c.keepMap(string(buf), false)
	}
}

func typeElt(s Settings, e *Expr) error {
	t, err := unify(s, e.Name, e.Args[1:])
	e.setType(t)
	return err
}

func elt(_ *call, a []value) value {
	if n := a[0].Int; n >= 1 && n < int64(len(a)) {
		return a[n]
	}
	return null
}

func ascii(_ *call, a []value) value {
	for _, r := range a[0].Str {
		return value{Int: int64(r)}
	}
	return value{}
}

func chr(c *call, a []value) value {
	if a[0].Int < 0 {
		return value{}
	}
	return c.keep(utf8.AppendRune(c.scratch(), rune(a[0].Int%256)))
}
