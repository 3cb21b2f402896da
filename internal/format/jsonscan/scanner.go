// Package jsonscan reads the tokens of JSON text, for the decoders of structs and of SQL columns. It accepts what
// encoding/json accepts. A Scanner or Object belongs to one goroutine.
package jsonscan

import (
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/format/swar"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// Failed is the offset after a fault. It lies beyond any text, so a method that gets it finds nothing there and returns
// it again.
const Failed = 1<<(bits.UintSize-2) - 1

// MaxDepth is how deep a value may be nested.
const MaxDepth = 1000

// Errors that are not about syntax.
var (
	ErrNotUTF8 = errors.New("the text is not UTF-8: convert it")
	ErrTooDeep = errors.New("the JSON is nested more than " + strconv.Itoa(MaxDepth) + " levels deep")
)

// Scanner reads one text. Its methods take the offset of a token and return the one after it, or Failed.
type Scanner struct {
	Text string
	Err  error // says why a method returned Failed
	// Lenient reads bytes that are not UTF-8 as U+FFFD, as encoding/json does.
	Lenient bool
	// RawControls accepts control characters without an escape in strings, as Flink does.
	RawControls bool

	scratch []byte
}

// At returns the byte at i, or 0 beyond the end.
func (s *Scanner) At(i int) byte {
	if uint(i) < uint(len(s.Text)) {
		return s.Text[i]
	}
	return 0
}

// IsSpace reports whether c is white space.
func IsSpace(c byte) bool { return c <= ' ' && uint64(1<<' '|1<<'\t'|1<<'\r'|1<<'\n')>>c&1 != 0 }

// Space skips white space.
func (s *Scanner) Space(i int) int {
	for uint(i) < uint(len(s.Text)) && IsSpace(s.Text[i]) {
		i++
	}
	return i
}

// Fail sets Err.
func (s *Scanner) Fail(err error) int {
	s.Err = err
	return Failed
}

// Want fails because the text at i is not what it should be, unless i is Failed already.
func (s *Scanner) Want(i int, what string) int {
	switch {
	case i >= Failed:
		return Failed
	case i >= len(s.Text):
		return s.Fail(fmt.Errorf("the JSON ends early; each record must be in one line: %q", clip.Text(s.Text, 80)))
	}
	return s.Fail(fmt.Errorf("malformed JSON, want %s at byte %d of %q", what, i+1, clip.Text(s.Text, 80)))
}

// Word reads null, true or false.
func (s *Scanner) Word(i int, word string) int {
	if i+len(word) <= len(s.Text) && s.Text[i:i+len(word)] == word {
		return i + len(word)
	}
	return s.Want(i, "a value")
}

// PlainEnd returns the offset of the first quote, backslash, control character or byte outside ASCII from i on.
func PlainEnd(s string, i int) int {
	for ; i+16 <= len(s); i += 16 {
		if first, second := special(swar.Load(s, i)), special(swar.Load(s, i+8)); first|second != 0 {
			n := swar.First(first)
			return i + n + swar.First(second)&-(n>>3)
		}
	}
	if i+8 <= len(s) {
		if marks := special(swar.Load(s, i)); marks != 0 {
			return i + swar.First(marks)
		}
		i += 8
	}
	return i + swar.First(special(swar.Padded(s, i))) // the padding is a control character
}

// special marks the first byte at which PlainEnd stops, and maybe later ones. Flipping bit 1 maps the quote to 0x20,
// and control characters to each other.
func special(w uint64) uint64 {
	return (w | (w ^ 2*swar.Ones - 0x21*swar.Ones) | (w ^ '\\'*swar.Ones - swar.Ones)) & swar.HighBits
}

// String reads the string whose quote is at i. If it is rewritten, it is no part of Text and valid until the next call.
func (s *Scanner) String(i int) (text string, end int, rewritten bool) {
	if end = PlainEnd(s.Text, i+1); s.At(end) == '"' {
		return s.Text[i+1 : end], end + 1, false
	}
	return s.unusualString(i+1, end)
}

func (s *Scanner) unusualString(start, i int) (text string, end int, rewritten bool) {
	s.scratch = s.scratch[:0]
	for copied := start; ; i = longPlainEnd(s.Text, i) {
		switch c := s.At(i); {
		case c == '"' && copied == start:
			return s.Text[start:i], i + 1, false
		case c == '"':
			s.scratch = append(s.scratch, s.Text[copied:i]...)
			return rawmem.String(s.scratch), i + 1, true
		case c == '\\':
			s.scratch = append(s.scratch, s.Text[copied:i]...)
			if i = s.escape(i + 1); i == Failed {
				return "", Failed, false
			}
			copied = i
		case c < ' ' && s.RawControls && i < len(s.Text):
			i++
		case c < ' ':
			return "", s.Want(i, "an escape in place of the control character"), false
		}
		for s.At(i) >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(s.Text[i:])
			if r == utf8.RuneError && size == 1 {
				if !s.Lenient {
					return "", s.Fail(ErrNotUTF8), false
				}
				s.scratch, copied = utf8.AppendRune(append(s.scratch, s.Text[copied:i]...), r), i+1
			}
			i += size
		}
	}
}

// escape appends to scratch what follows a backslash. Half a surrogate pair becomes U+FFFD.
func (s *Scanner) escape(i int) int {
	if k := strings.IndexByte(`"\/bfnrt`, s.At(i)); k >= 0 {
		s.scratch = append(s.scratch, "\"\\/\b\f\n\r\t"[k])
		return i + 1
	}
	r := s.codeUnit(i)
	if r < 0 {
		return s.Want(i, "an escape")
	}
	if i += 5; utf16.IsSurrogate(r) && s.At(i) == '\\' {
		if r = utf16.DecodeRune(r, s.codeUnit(i+1)); r != utf8.RuneError {
			i += 6
		}
	}
	s.scratch = utf8.AppendRune(s.scratch, r)
	return i
}

// codeUnit reads uXXXX, or returns -1.
func (s *Scanner) codeUnit(i int) rune {
	if s.At(i) == 'u' && i+5 <= len(s.Text) {
		if n, err := strconv.ParseUint(s.Text[i+1:i+5], 16, 16); err == nil {
			return rune(n)
		}
	}
	return -1
}

// Natural reads an integer of up to 18 digits without a sign, a fraction or an exponent. For other text, end is i.
func (s *Scanner) Natural(i int) (n int64, end int) {
	const safeDigits = 18
	u, end := swar.Digits(s.Text, i)
	if next := s.At(end); end-i > safeDigits || next == '.' || next|0x20 == 'e' || s.At(i) == '0' && end > i+1 {
		return 0, i
	}
	return int64(u), end
}

// Float reads a number of up to 15 digits without an exponent. For other text, end is i.
func (s *Scanner) Float(i int) (f float64, end int) {
	f, end = swar.Float(s.Text, i)
	first := i
	if s.At(i) == '-' {
		first++
	}
	if s.At(end)|0x20 == 'e' || s.At(first) == '0' && s.At(first+1)-'0' <= 9 {
		return 0, i
	}
	return f, end
}

func (s *Scanner) digits(i int) int {
	if _, end := swar.Digits(s.Text, i); end > i {
		return end
	}
	return s.Want(i, "a digit")
}

// Number skips a number.
func (s *Scanner) Number(i int) int {
	if s.At(i) == '-' {
		i++
	}
	if s.At(i) == '0' {
		i++
	} else {
		i = s.digits(i)
	}
	if s.At(i) == '.' {
		i = s.digits(i + 1)
	}
	if s.At(i)|0x20 == 'e' {
		if i++; s.At(i) == '+' || s.At(i) == '-' {
			i++
		}
		i = s.digits(i)
	}
	return i
}

// Enter follows the bracket at i. more says that an element or member is at the result; otherwise it is after the
// closing bracket, or Failed.
func (s *Scanner) Enter(i int, closing byte) (next int, more bool) {
	if i = s.Space(i + 1); s.At(i) == closing {
		return i + 1, false
	}
	return i, true
}

// Step is Enter after an element or member.
func (s *Scanner) Step(i int, closing byte) (next int, more bool) {
	switch i = s.Space(i); s.At(i) {
	case ',':
		return s.Space(i + 1), true
	case closing:
		return i + 1, false
	}
	return s.Want(i, "a comma or "+string(rune(closing))), false
}

// Name reads a member up to its value. The name is as for String.
func (s *Scanner) Name(i int) (name string, value int, rewritten bool) {
	if s.At(i) != '"' {
		return "", s.Want(i, "a name in double quotes"), false
	}
	name, i, rewritten = s.String(i)
	if i = s.Space(i); s.At(i) != ':' {
		return "", s.Want(i, "a colon"), false
	}
	return name, s.Space(i + 1), rewritten
}

// Skip checks a value without decoding it. depth is that of the value, and limited by MaxDepth.
func (s *Scanner) Skip(i, depth int) int {
	switch c := s.At(i); {
	case c == '"':
		end := PlainEnd(s.Text, i+1)
		if s.At(end) == '"' {
			return end + 1
		}
		_, end, _ = s.unusualString(i+1, end)
		return end
	case c-'0' <= 9 || c == '-':
		return s.Number(i)
	case c == '{' || c == '[':
		if depth >= MaxDepth {
			return s.Fail(ErrTooDeep)
		}
		closing := c + 2 // in ASCII, for both kinds
		i, more := s.Enter(i, closing)
		for ; more; i, more = s.Step(i, closing) {
			if c == '{' {
				_, i, _ = s.Name(i)
			}
			i = s.Skip(i, depth+1)
		}
		return i
	case c == 't':
		return s.Word(i, "true")
	case c == 'f':
		return s.Word(i, "false")
	case IsSpace(c):
		return s.Skip(s.Space(i), depth)
	}
	return s.Word(i, "null")
}
