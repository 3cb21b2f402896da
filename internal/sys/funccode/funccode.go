// Package funccode reads the machine code of the running program's functions. Go cannot compare functions, and names a
// function literal only by its position. Where the code cannot be read, each answer is the cautious one.
//
// Its functions keep no state, and may be called from any goroutine.
package funccode

import (
	"bytes"
	"reflect"
	"runtime"
	"slices"
	"sort"
	"strings"
	"unsafe"
)

// maxCode is how many bytes of a function are read.
const maxCode = 8 << 10

// code is a function, as far as it does not depend on where the linker has put it.
type code struct {
	text     []byte    // the instructions, without the addresses outside the function
	targets  []uintptr // those addresses
	sites    []uintptr // for each of them, that of its instruction
	loops    []uintptr // the instructions that jump back
	opaque   bool      // it calls itself, a function value or an interface
	complete bool      // all instructions were read
	// straight says that there is no loop, and no call of a function value or an interface.
	straight bool
}

// instruction is what a decoder finds. It has removed the target from the text.
type instruction struct {
	size     int     // 0 if it is unknown
	target   uintptr // of an operand that is relative to the program counter, or 0
	indirect bool    // it jumps to a computed address
	call     bool
}

func read(f reflect.Value) code { return readAt(f, f.Pointer()) }

// textAt copies the function at an address. f is any function, from which a pointer into the code can be derived.
//
//go:nocheckptr
func textAt(f reflect.Value, entry uintptr) []byte {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" || entry == 0 { // Elsewhere code may be execute-only.
		return nil
	}
	size := sort.Search(maxCode, func(n int) bool {
		there := runtime.FuncForPC(entry + uintptr(n))
		return there == nil || there.Entry() != entry
	})
	return slices.Clone(unsafe.Slice((*byte)(unsafe.Add(f.UnsafePointer(), int(entry-f.Pointer()))), size))
}

func readAt(f reflect.Value, entry uintptr) (c code) {
	text := textAt(f, entry)
	size := len(text)
	c.straight = true
	for at := 0; at < size; {
		pc := entry + uintptr(at)
		in := decode(text[at:], pc)
		if in.size == 0 {
			return c
		}
		c.text = append(c.text, text[at:at+in.size]...)
		offset := in.target - entry
		if offset < uintptr(size) {
			c.text = append(c.text, byte(offset), byte(offset>>8))
			if in.target <= pc && (offset != 0 || !c.hasGrownStack()) {
				c.straight, c.loops = false, append(c.loops, pc)
			}
		} else if in.target != 0 {
			c.targets, c.sites = append(c.targets, in.target), append(c.sites, pc)
		}
		c.straight = c.straight && !in.indirect
		c.opaque = c.opaque || in.call && (in.indirect || offset == 0)
		at += in.size
	}
	c.complete = size > 0 && size < maxCode
	return c
}

// hasGrownStack reports whether the latest call was for a larger stack, after which a function starts again.
func (c *code) hasGrownStack() bool {
	return len(c.targets) > 0 && strings.HasPrefix(nameAt(c.targets[len(c.targets)-1]), "runtime.morestack")
}

// nameAt returns "" for an address of data.
func nameAt(address uintptr) string { return runtime.FuncForPC(address).Name() }

// Name returns that of a function, without the numbers that the compiler gives to literals.
func Name(f reflect.Value) string { return withoutLiterals(nameAt(f.Pointer())) }

func withoutLiterals(name string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(name, "."), func(part string) bool {
		return strings.Trim(strings.TrimPrefix(part, "func"), "0123456789") == ""
	}), ".")
}

// Shape describes a function so that the same compiler gives the same result in another program. It leaves out the
// data that the function refers to.
func Shape(f reflect.Value) []byte {
	c := read(f)
	for _, target := range c.targets {
		c.text = append(c.text, withoutLiterals(nameAt(target))...)
	}
	return c.text
}

// endOfConstants is a variable, which the linker puts after the code and the constants.
var endOfConstants byte

// closureOf returns the address of a function value, where its variables follow the address of its code.
func closureOf(f any) uintptr { return (*[2]uintptr)(unsafe.Pointer(&f))[1] }

// captures reports whether a function value holds variables. One that holds none is a constant.
func captures(f any) bool {
	value := closureOf(f)
	return value < reflect.ValueOf(f).Pointer() || value > uintptr(unsafe.Pointer(&endOfConstants))
}

// Equal reports whether two functions are one, are values of one method, or have the same code and capture nothing.
func Equal(f, g any) bool {
	a, b := reflect.ValueOf(f), reflect.ValueOf(g)
	if a.Pointer() == b.Pointer() { // The closures of one literal share their code, whatever they capture.
		return closureOf(f) == closureOf(g) || !captures(f) || strings.HasSuffix(nameAt(a.Pointer()), "-fm")
	}
	if a.Type() != b.Type() || captures(f) || captures(g) {
		return false
	}
	x, y := read(a), read(b)
	return x.complete && y.complete && bytes.Equal(x.text, y.text) && slices.Equal(x.targets, y.targets)
}

// harmlessCalls begin the names of functions that at worst panic.
var harmlessCalls = []string{
	"runtime.morestack", "runtime.panic", "runtime.duff", "runtime.race", "runtime.concatstring",
	"runtime.slicebytetostring", "strings.ToLower", "strings.ToUpper", "strings.TrimSpace",
}

// IsHarmless reports whether a function certainly ends, and touches nothing but its arguments. It may panic.
func IsHarmless(f any) bool {
	c := read(reflect.ValueOf(f))
	unknown := func(target uintptr) bool { return !beginsWithAny(nameAt(target), harmlessCalls) }
	return c.complete && c.straight && !captures(f) && !slices.ContainsFunc(c.targets, unknown)
}
