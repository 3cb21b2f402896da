// Package jsonstruct moves the usual values of JSON objects into and out of the fields of Go structs, with the
// processor's vector instructions. It stops at any other value, which the caller handles before it goes on. The caller
// also has the portable path. A Reader belongs to one goroutine.
package jsonstruct

// Kind is the memory of a field.
type Kind uint8

// The assembly relies on this order.
const (
	Other   Kind = iota // The caller handles all values.
	noValue             // More text follows, or the end.
	Int64
	Float64
	String
	Strings // a slice
	Skipped // The struct has no such field.
)

// Member is a member of an object, and its field.
type Member struct {
	// Lead is all text between the previous value and this one, such as `,"id":`.
	Lead   string
	Kind   Kind
	Offset uintptr
}

const (
	vectorSize = 32
	// overread is how far the assembly may read beyond a text. It ignores those bytes, but they must be in a page that
	// the text has a part of.
	overread, pageSize = 2 * vectorSize, 4096
)

// step is a text that fits a vector, and the value after it.
type step struct {
	text   [vectorSize]byte
	mask   uint32 // has a bit for each byte of the text
	length uint32
	offset uintptr
	member int32 // the index
	kind   Kind
	run    uint8 // for a Writer: how many steps from here on it can take, up to minRun
}

// newStep takes as much of the lead as fits. The step has a value only if that is all.
func newStep(m Member, index int) step {
	s := step{offset: m.Offset, member: int32(index), kind: m.Kind}
	n := copy(s.text[:], m.Lead)
	s.mask, s.length = uint32(uint64(1)<<n-1), uint32(n)
	if n < len(m.Lead) {
		s.kind = noValue
	}
	return s
}
