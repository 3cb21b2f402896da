// Package csvscan finds the cells of CSV records, for the decoders of structs and of SQL columns and for inference. In
// a usual record, quotes only enclose whole cells, and Dialect splits it 64 bytes at a time. Cutter takes the others.
package csvscan

import (
	"math/bits"
	"strings"

	"github.com/flink-go/flink-go/internal/format/swar"
)

// Dialect has the special bytes of a format.
type Dialect struct {
	Delimiter byte
	Quote     byte // 0: none
}

// Split reports whether text[from:to] is a usual record of len(limits)-1 cells. If so, cell i lies between limits[i]
// and limits[i+1], without either but with its quotes.
func (d Dialect) Split(text string, from, to int, limits []int) bool {
	limits[0] = from - 1
	for n := 1; ; {
		quote := -1
		if d.Quote != 0 {
			quote = strings.IndexByte(text[from:to], d.Quote)
		}
		if quote < 0 {
			limits[len(limits)-1] = to
			return d.find(text, from, to, limits[:len(limits)-1], n) == len(limits)-1
		}
		quote += from
		if n = d.find(text, from, quote, limits, n); n >= len(limits) || limits[n-1] != quote-1 {
			return false
		}
		length := strings.IndexByte(text[quote+1:to], d.Quote)
		if from = quote + length + 2; length < 0 || from < to && text[from] != d.Delimiter {
			return false
		}
	}
}

// find stores the offsets of the delimiters from limits[n] on. It returns the new n, which is beyond the length of
// limits if they do not fit.
func (d Dialect) find(text string, from, to int, limits []int, n int) int {
	if hasVectors && to+64 <= len(text) {
		return findWithVectors(text, from, to, limits, n, d.Delimiter)
	}
	return d.findWithWords(text, from, to, limits, n)
}

func (d Dialect) findWithWords(text string, from, to int, limits []int, n int) int {
	pattern := uint64(d.Delimiter) * swar.Ones
	for ; from < to; from += 64 {
		var found uint64 // a bit for each byte
		if from+64 <= len(text) {
			found = equal(swar.Load(text, from), pattern) | equal(swar.Load(text, from+8), pattern)<<8 |
				equal(swar.Load(text, from+16), pattern)<<16 | equal(swar.Load(text, from+24), pattern)<<24 |
				equal(swar.Load(text, from+32), pattern)<<32 | equal(swar.Load(text, from+40), pattern)<<40 |
				equal(swar.Load(text, from+48), pattern)<<48 | equal(swar.Load(text, from+56), pattern)<<56
		} else {
			for i := 0; from+i < to; i += 8 {
				found |= equal(swar.Padded(text, from+i), pattern) << (i & 63)
			}
		}
		for found &= 1<<uint(min(to-from, 64)) - 1; found != 0; found &= found - 1 {
			if uint(n) >= uint(len(limits)) {
				return n + 1
			}
			limits[n] = from + bits.TrailingZeros64(found)
			n++
		}
	}
	return n
}

// equal returns a bit for each byte in which two words are equal.
func equal(w, pattern uint64) uint64 { return swar.Zeros(w^pattern) * 0x0002040810204081 >> 56 }

// Unquote returns the offsets of the text of the cell between two limits.
func (d Dialect) Unquote(text string, before, after int) (from, to int) {
	if before+1 < after && text[before+1] == d.Quote && d.Quote != 0 {
		return before + 2, after - 1
	}
	return before + 1, after
}
