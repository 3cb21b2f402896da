package jsonstruct

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

const (
	blockSize     = rawmem.SharedSize
	longestShared = blockSize / 2
)

// The reasons why the assembly stops.
const (
	atEnd = iota
	atOtherLayout
	atOtherValue
	atLongString
	atFullBytes
	atFullElements
)

// Reader reads objects that have the same text around their values.
type Reader struct {
	steps  []step
	last   *step
	padded []byte // has a copy of a text that ends too near the end of a page

	// Strings and their slices are parts of these blocks.
	bytes                   *[blockSize]byte
	elements                *[blockSize / 16]string
	usedBytes, usedElements int // both count bytes
	// The assembly stores pointers into the blocks without the garbage collector's write barrier. It replaces none that
	// the program could have read, so the collector needs only the new ones. It gets those from the barrier of this
	// field, which is assigned after each call.
	stored [2]unsafe.Pointer

	// The assembly begins with a step at an offset of the text, and leaves here where it has stopped.
	step      *step
	at        int
	stringEnd int // the offset after a long string
}

// NewReader returns a Reader of objects that end with the tail. It needs Supported.
func NewReader(members []Member, tail string) *Reader {
	r := &Reader{usedBytes: blockSize, usedElements: blockSize}
	for i, m := range append(slices.Clip(members), Member{Lead: tail, Kind: noValue}) {
		for ; len(m.Lead) > vectorSize; m.Lead = m.Lead[vectorSize:] {
			r.steps = append(r.steps, newStep(m, i))
		}
		r.steps = append(r.steps, newStep(m, i))
	}
	r.last = &r.steps[len(r.steps)-1]
	return r
}

// Read stores the values of a text in the zero struct at p. For a value that it does not take, it calls other with the
// index of the member and the offset of the value. That returns the offset after the value, or one beyond the text to
// give up. If Read returns false, the struct holds garbage.
func (r *Reader) Read(text string, p rawmem.Pointer, other func(member, at int) int) bool {
	if text == "" {
		return false
	}
	last := uintptr(unsafe.Pointer(unsafe.StringData(text))) + uintptr(len(text)-1)
	if last%pageSize >= pageSize-overread {
		r.padded = append(slices.Grow(r.padded[:0], len(text)+overread), text...)
		text = rawmem.String(r.padded)
	}
	r.step, r.at = &r.steps[0], 0
	for {
		reason := readSteps(r, text, p)
		r.stored[0], r.stored[1] = unsafe.Pointer(r.bytes), unsafe.Pointer(r.elements)
		if reason <= atOtherLayout {
			return reason == atEnd
		}
		s := r.step
		value := r.at + int(s.length)
		switch {
		case reason == atFullBytes && r.usedBytes > 0:
			r.bytes, r.usedBytes = new([blockSize]byte), 0
			continue
		case reason == atFullElements && r.usedElements > 0:
			r.elements, r.usedElements = new([len(r.elements)]string), 0
			continue
		case reason == atLongString && s.kind == String:
			*(*string)(rawmem.Add(p, s.offset)), r.at = strings.Clone(text[value+1:r.stringEnd-1]), r.stringEnd
		case reason == atOtherValue:
			r.at = other(int(s.member), value)
		default:
			s.kind = Other // Each further array of this size would waste a block.
			continue
		}
		r.step = (*step)(rawmem.Add(rawmem.Pointer(s), unsafe.Sizeof(*s))) // The tail follows every value.
	}
}
