package batch

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// A sort key is a sequence of words whose order as unsigned numbers is that of the values.

const (
	signBit = 1 << 63
	// The word of a string has so many of its bytes, and then their count, or wordBytes+1 if more follow.
	wordBytes = 7
)

func intOrder(x int64) uint64 { return uint64(x) ^ signBit }

func floatOrder(x float64) uint64 {
	if math.IsNaN(x) {
		return math.MaxUint64
	}
	word := math.Float64bits(x + 0) // which turns -0.0 into 0.0
	return word ^ (uint64(int64(word)>>63) | signBit)
}

func textOrder(s string) uint64 {
	if len(s) > wordBytes {
		return binary.BigEndian.Uint64(rawmem.Bytes(s))&^0xff | (wordBytes + 1)
	}
	word := uint64(len(s))
	for i := range len(s) {
		word |= uint64(s[i]) << (56 - 8*i)
	}
	return word
}

// reversal returns the bits to flip in the words of a key.
func reversal(k logical.SortKey) uint64 { return -uint64(bit(k.Descending)) }

// leadingWords returns a word for each row of a batch. A row with a lesser word comes first; equal ones decide nothing.
func leadingWords(words []uint64, b *vector.Batch, order []logical.SortKey) []uint64 {
	words = sized(words, b.Len)
	if len(order) == 0 {
		clear(words)
		return words
	}
	v, flip := &b.Columns[order[0].Column], reversal(order[0])
	switch v.Class {
	case vector.Ints, vector.Wide:
		for i, x := range v.Ints {
			words[i] = intOrder(x) ^ flip
		}
		for i, high := range v.High {
			if high != v.Ints[i]>>63 {
				words[i] = ^uint64(high>>63) ^ flip
			}
		}
	case vector.Floats:
		for i, x := range v.Floats {
			words[i] = floatOrder(x) ^ flip
		}
	case vector.Strings:
		for i, s := range v.Strs {
			words[i] = textOrder(s) ^ flip
		}
	default:
		clear(words)
	}
	for i, isNull := range v.Nulls {
		if isNull {
			words[i] = -uint64(bit(order[0].NullsLast))
		}
	}
	return words
}

// permutation is an order of rows. An entry has the number of a row in its low rowBits, and while it is being sorted,
// the part of a word that tells it from its neighbors in the others.
type permutation struct {
	entries []uint64
	rowBits int
}

func (p *permutation) row(entry uint64) int32 { return int32(entry & (1<<(p.rowBits&63) - 1)) }

// radixSort is a stable sort. It orders rows by their first words, and then each run of equal words by the next ones.
type radixSort struct {
	permutation
	rows    *segments
	order   []logical.SortKey
	scratch []uint64
}

// sortBytes is the memory that a sort takes for a row: an entry, and its scratch space.
const sortBytes = 16

func sortRows(rows *segments, order []logical.SortKey) permutation {
	s := radixSort{permutation{make([]uint64, rows.len), bits.Len(uint(rows.len))}, rows, order, make([]uint64, rows.len)}
	for i := range s.entries {
		s.entries[i] = uint64(i)
	}
	s.sort(s.entries, s.firstWord(0))
	return s.permutation
}

// wordPlace is one of the words of one of the keys.
type wordPlace struct{ key, word int }

// nullFlag is the word that comes first in a column with NULLs.
const nullFlag = -1

func (s *radixSort) column(at wordPlace) *segmentedColumn {
	return &s.rows.columns[s.order[at.key].Column]
}

func (s *radixSort) firstWord(key int) wordPlace {
	at := wordPlace{key: key}
	if key < len(s.order) && s.column(at).hasNulls {
		at.word = nullFlag
	}
	return at
}

// nextWord returns the place that follows for rows which have some word at a place.
func (s *radixSort) nextWord(at wordPlace, word uint64) wordPlace {
	var continues bool
	switch k, class := s.order[at.key], s.column(at).class; {
	case at.word == nullFlag:
		continues = word != uint64(bit(k.NullsLast))
	case class == vector.Wide:
		continues = at.word == 0
	case class == vector.Strings:
		continues = byte(word^reversal(k)) > wordBytes
	}
	if continues {
		return wordPlace{at.key, at.word + 1}
	}
	return s.firstWord(at.key + 1)
}

// sort orders entries whose rows ascend, and agree before a place.
func (s *radixSort) sort(entries []uint64, at wordPlace) {
	for len(entries) > 1 && at.key < len(s.order) {
		if s.column(at).class == vector.Nested {
			slices.SortFunc(entries, func(a, b uint64) int {
				return cmp.Or(s.rows.compare(s.order[at.key:], s.row(a), s.row(b)), cmp.Compare(s.row(a), s.row(b)))
			})
			return
		}
		words := s.words(entries, at)
		least, most := words[0], words[0]
		for _, word := range words {
			least, most = min(least, word), max(most, word)
		}
		if least == most {
			at = s.nextWord(at, least)
			continue
		}
		dropped := max(bits.Len64(most-least)+s.rowBits-64, 0) // the low bits for which an entry has no room
		for i, word := range words {
			entries[i] = (word-least)>>(dropped&63)<<(s.rowBits&63) | uint64(s.row(entries[i]))
		}
		sortEntries(entries, s.scratch, s.rowBits)
		s.sortTies(entries, at, least, dropped > 0)
		return
	}
}

// sortTies sorts each run of entries with equal words. If those were cut, they are compared again.
func (s *radixSort) sortTies(entries []uint64, at wordPlace, least uint64, cut bool) {
	for from, to := 0, 1; from < len(entries); from, to = to, to+1 {
		word := entries[from] >> (s.rowBits & 63)
		for to < len(entries) && entries[to]>>(s.rowBits&63) == word {
			to++
		}
		switch {
		case to-from == 1:
		case cut:
			s.sort(entries[from:to], at)
		default:
			s.sort(entries[from:to], s.nextWord(at, least+word))
		}
	}
}

// words returns those of some entries at a place, in the scratch space.
func (s *radixSort) words(entries []uint64, at wordPlace) []uint64 {
	words, k, c := s.scratch[:len(entries)], s.order[at.key], s.column(at)
	parts, flip, mask := c.parts, reversal(k), uint64(1)<<s.rowBits-1
	switch {
	case at.word == nullFlag:
		for i, e := range entries {
			words[i] = uint64(bit(c.isNull(int32(e&mask)) == k.NullsLast))
		}
	case c.class == vector.Floats:
		for i, e := range entries {
			words[i] = floatOrder(parts[e&mask>>segmentBits].Floats[e&mask&inSegment]) ^ flip
		}
	case c.class == vector.Strings:
		for i, e := range entries {
			words[i] = textOrder(parts[e&mask>>segmentBits].str(int32(e & mask & inSegment))[wordBytes*at.word:]) ^ flip
		}
	case c.class == vector.Wide && at.word == 0:
		for i, e := range entries {
			words[i] = intOrder(parts[e&mask>>segmentBits].High[e&mask&inSegment]) ^ flip
		}
	default:
		if c.class == vector.Wide { // the low half has no sign
			flip ^= signBit
		}
		for i, e := range entries {
			words[i] = intOrder(parts[e&mask>>segmentBits].Ints[e&mask&inSegment]) ^ flip
		}
	}
	return words
}

const (
	maxInserted  = 24 // the most entries that are sorted by insertion alone
	maxDigitBits = 11
)

// sortEntries sorts numbers, of which those that differ only in some low bits ascend already.
func sortEntries(entries, scratch []uint64, lowBits int) {
	if len(entries) > maxInserted && (slices.IsSorted(entries) || distribute(entries, scratch, lowBits)) {
		return
	}
	for i := 1; i < len(entries); i++ {
		e, j := entries[i], i
		for ; j > 0 && entries[j-1] > e; j-- {
			entries[j] = entries[j-1]
		}
		entries[j] = e
	}
}

// distribute orders entries by their highest digit that differs, and sorts the large buckets. It reports whether that
// has sorted them all.
func distribute(entries, scratch []uint64, lowBits int) bool {
	var differing uint64
	for _, e := range entries {
		differing |= e ^ entries[0]
	}
	top := bits.Len64(differing)
	width := min(top-lowBits, bits.Len(uint(len(entries))), maxDigitBits)
	shift, mask := (top-width)&63, uint64(1)<<width-1
	var counts [1 << maxDigitBits]int32
	ends := counts[:mask+1]
	for _, e := range entries {
		ends[e>>shift&mask]++
	}
	var start, largest int32
	for digit, n := range ends {
		ends[digit], start, largest = start, start+n, max(largest, n)
	}
	for _, e := range entries {
		end := &ends[e>>shift&mask]
		scratch[*end] = e
		*end++
	}
	copy(entries, scratch)
	if shift == lowBits || largest <= maxInserted {
		return shift == lowBits
	}
	start = 0
	for _, end := range ends {
		if end-start > 1 {
			sortEntries(entries[start:end], scratch, lowBits)
		}
		start = end
	}
	return true
}
