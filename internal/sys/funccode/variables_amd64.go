package funccode

import (
	"maps"
	"slices"
	"strings"

	"golang.org/x/arch/x86/x86asm"
)

// pointee is what a register or a place on the stack points to.
type pointee int

const (
	elsewhere pointee = iota
	closure
	variable // that is captured, or of a package
)

// writesVariable follows pointers through a function in the order of its instructions, and ignores its jumps. Only the
// writes of the package own count, since inlined libraries look after their variables.
func writesVariable(text []byte, pc uintptr, own string, isClosure bool) bool {
	held, addedAtomically := map[x86asm.Arg]pointee{}, false
	if isClosure {
		held[x86asm.RDX] = closure
	}
	within := func(arg x86asm.Arg) pointee {
		m, _ := arg.(x86asm.Mem)
		if m.Base == x86asm.RIP && isVariable(pc+uintptr(int32(m.Disp))) {
			return variable
		}
		return held[m.Base]
	}
	for len(text) > 0 {
		in, err := x86asm.Decode(text, 64)
		if err != nil {
			return false
		}
		site, to, from, result := nameAt(pc), in.Args[0], in.Args[1], elsewhere
		text, pc = text[in.Len:], pc+uintptr(in.Len)
		switch in.Op {
		case x86asm.CMP, x86asm.TEST:
			continue
		case x86asm.CALL:
			maps.DeleteFunc(held, func(place x86asm.Arg, _ pointee) bool { return !isOnStack(place) })
		case x86asm.XADD:
			addedAtomically = within(to) == variable && strings.HasPrefix(site, "sync/atomic.")
		case x86asm.MOV, x86asm.MOVSD_XMM, x86asm.MOVSS, x86asm.LEA, x86asm.ADD, x86asm.SUB, x86asm.INC, x86asm.DEC:
			// An atomic counter whose sum is not used is taken for a statistic.
			usesSum := addedAtomically && strings.HasPrefix(site, "sync/atomic.") && in.Op != x86asm.MOV &&
				within(from) == elsewhere
			_, isConstant := from.(x86asm.Imm)
			setsFlag := in.Op == x86asm.MOV && (isConstant || in.MemBytes == 4) // So does code that measures coverage.
			if usesSum || within(to) == variable && strings.HasPrefix(site, own) && !setsFlag {
				return true
			}
			if in.Op == x86asm.MOV {
				result = held[from]
			}
			if within(from) != elsewhere && (in.Op == x86asm.MOV || in.Op == x86asm.LEA) {
				result = variable
			}
		default:
		}
		register, isRegister := to.(x86asm.Reg)
		if register >= x86asm.EAX && register <= x86asm.R15L { // Writing the lower half clears the upper one.
			delete(held, register-x86asm.EAX+x86asm.RAX)
		} else if isRegister || isOnStack(to) {
			held[to] = result
		}
	}
	return false
}

func isOnStack(arg x86asm.Arg) bool {
	m, _ := arg.(x86asm.Mem)
	return m.Base == x86asm.RSP
}

// readsClosure reports whether a function may read what it captures, to which RDX points at its start. Each literal in
// a generic function captures the type arguments, even if it does not need them.
func readsClosure(text []byte) bool {
	isClosure := func(arg x86asm.Arg) bool {
		m, _ := arg.(x86asm.Mem)
		return arg == x86asm.RDX || m.Base == x86asm.RDX || m.Index == x86asm.RDX
	}
	seen := map[int]bool{}
	var readsFrom func(at int) bool
	readsFrom = func(at int) bool {
		if seen[at] || at < 0 || at >= len(text) {
			return !seen[at]
		}
		seen[at] = true
		in, err := x86asm.Decode(text[at:], 64)
		distance, isDirect := in.Args[0].(x86asm.Rel)
		to, next := in.Args[0], at+in.Len
		switch {
		case err != nil, in.Op == 0, slices.ContainsFunc(in.Args[1:], isClosure):
			return true
		case in.Op == x86asm.RET, (in.Op == x86asm.MOV || in.Op == x86asm.LEA) && (to == x86asm.RDX || to == x86asm.EDX):
			return false
		case in.Op == x86asm.JMP:
			return !isDirect || readsFrom(next+int(distance))
		}
		return isClosure(to) || isDirect && in.Op != x86asm.CALL && readsFrom(next+int(distance)) || readsFrom(next)
	}
	return readsFrom(0)
}
