package envscan

import (
	"debug/gosym"
	"slices"

	"golang.org/x/arch/arm64/arm64asm"
	"golang.org/x/arch/x86/x86asm"
)

// maxConstant bounds the length of a string argument.
const maxConstant = 4096

// call is a direct call with the string constants among its arguments.
type call struct {
	target    uint64
	constants []string
}

// registers holds the constants in Go's argument registers, in argument order; 0 is unknown. A string takes two.
// The last is one that carries no argument, and which the compiler likes for a value that it only stores.
type registers [9]uint64

// decoder applies the instruction at the start of code to regs. It returns its size, and its target if it is a call.
type decoder func(code []byte, pc uint64, regs *registers) (size int, target uint64)

// calls decodes f from top to bottom. It ignores branches, because constant arguments are set right before a call.
// It adds the addresses that it sees in those registers to mentioned.
func (e *executable) calls(f *gosym.Func, mentioned map[uint64]bool) []call {
	var calls []call
	var regs registers
	for pc, code := f.Entry, e.code.at(f.Entry, f.End-f.Entry); len(code) > 0; {
		size, target := e.decode(code, pc, &regs)
		for _, address := range regs {
			if e.constants.at(address, 1) != nil {
				mentioned[address] = true
			}
		}
		if target != 0 {
			c := call{target: target}
			for i, length := range regs[1 : len(regs)-1] {
				if text := e.constants.at(regs[i], length); len(text) > 0 && length <= maxConstant {
					c.constants = append(c.constants, string(text))
				}
			}
			calls, regs = append(calls, c), registers{}
		}
		size = min(size, len(code))
		pc, code = pc+uint64(size), code[size:]
	}
	return calls
}

func decodeAMD64(code []byte, pc uint64, regs *registers) (size int, target uint64) {
	in, err := x86asm.Decode(code, 64)
	if err != nil {
		return 1, 0
	}
	next := pc + uint64(in.Len)
	if offset, ok := in.Args[0].(x86asm.Rel); ok && in.Op == x86asm.CALL {
		return in.Len, next + uint64(offset)
	}
	to, _ := in.Args[0].(x86asm.Reg)
	if to >= x86asm.EAX && to <= x86asm.R15L {
		to += x86asm.RAX - x86asm.EAX
	}
	i := slices.Index([]x86asm.Reg{
		x86asm.RAX, x86asm.RBX, x86asm.RCX, x86asm.RDI, x86asm.RSI, x86asm.R8, x86asm.R9, x86asm.R10, x86asm.RDX}, to)
	if i < 0 || in.Op == x86asm.CMP || in.Op == x86asm.TEST {
		return in.Len, 0
	}
	var value uint64
	switch from := in.Args[1].(type) {
	case x86asm.Imm:
		if in.Op == x86asm.MOV {
			value = uint64(from)
		}
	case x86asm.Mem:
		if in.Op == x86asm.LEA && from.Base == x86asm.RIP {
			value = next + uint64(int32(from.Disp))
		}
	}
	regs[i] = value
	return in.Len, 0
}

func decodeARM64(code []byte, pc uint64, regs *registers) (size int, target uint64) {
	size = 4
	in, err := arm64asm.Decode(code)
	if err != nil {
		return size, 0
	}
	if offset, ok := in.Args[0].(arm64asm.PCRel); ok && in.Op == arm64asm.BL {
		return size, pc + uint64(offset)
	}
	to, from := int(in.Enc&31), int(in.Enc>>5&31)
	if to >= len(regs) {
		return size, 0
	}
	switch in.Op {
	case arm64asm.ADRP:
		page, _ := in.Args[1].(arm64asm.PCRel)
		regs[to] = pc&^0xfff + uint64(page)
	case arm64asm.ADD: // the offset within the page of a preceding ADRP
		if _, immediate := in.Args[2].(arm64asm.ImmShift); immediate && from == to && regs[to] != 0 {
			regs[to] += uint64(in.Enc >> 10 & 0xfff)
		} else {
			regs[to] = 0
		}
	case arm64asm.MOV, arm64asm.ORR:
		regs[to] = 0
		for _, arg := range in.Args {
			if value, ok := arg.(arm64asm.Imm64); ok {
				regs[to] = value.Imm
			}
		}
	case arm64asm.LDR, arm64asm.LDP:
		regs[to] = 0
	default:
	}
	return size, 0
}
