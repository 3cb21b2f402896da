package jsonscan

import (
	"math"
	"strings"
)

// Layout is all text of a line but its values. It splits many such lines in one call, with the processor's vector
// instructions.
type Layout struct {
	pieces []piece
	values int
}

// piece is the part of a layout's text that one instruction compares. The assembly knows its fields by their offsets.
type piece struct {
	text     [32]byte
	mask     uint32 // a bit for each byte of the text
	length   uint32
	hasValue bool // a value follows the text
}

// Cell is a value of a line. A string includes its quotes.
type Cell struct {
	From, To int32
	// Natural is the value of up to 16 digits without a leading zero, or else PlainString or Unchecked.
	Natural int64
}

const (
	// PlainString is a string of ASCII characters without escapes.
	PlainString = -1
	// Unchecked is any other text, which need not be a value.
	Unchecked = -2
)

// lookahead is how many bytes must follow the start of a piece.
const lookahead = 96

// IsFlat reports whether Split finds the end of a value.
func IsFlat(value string) bool {
	const toClosing = ']' - '[' // as from '{' to '}'
	return value[0] != '[' && value[0] != '{' || strings.IndexByte(value, value[0]+toClosing) == len(value)-1
}

// NewLayout returns the layout of lines that have a value after each of the leads, and then the tail with the line's
// end. It returns nil if the processor lacks the instructions.
func NewLayout(leads []string, tail string) *Layout {
	if !hasVectors || len(leads) == 0 {
		return nil
	}
	l := &Layout{values: len(leads)}
	for _, lead := range leads {
		l.add(lead)
		l.pieces[len(l.pieces)-1].hasValue = true
	}
	l.add(tail)
	return l
}

func (l *Layout) add(text string) {
	for more := true; more; more = text != "" {
		var p piece
		n := copy(p.text[:], text)
		p.mask, p.length, text = uint32(uint64(1)<<n-1), uint32(n), text[n:]
		l.pieces = append(l.pieces, p)
	}
}

// Split fills cells with the values of the first lines of text, line by line, and returns the number of those lines.
// It stops before a line that has another layout or a control character in a value, and may stop before one that ends
// in the last 96 bytes. An array ends at its first closing bracket, and an object at its first closing brace.
func (l *Layout) Split(text string, cells []Cell) (lines int) {
	if lines = len(cells) / l.values; lines == 0 || len(text) < lookahead {
		return 0
	}
	return splitLines(text[:min(len(text), math.MaxInt32)], l.pieces, &cells[0], lines)
}
