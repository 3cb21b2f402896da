package jsonstruct

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// Supported says whether the processor has the instructions. Tests clear it to get the portable path.
var Supported = cpu.X86.HasAVX2 && cpu.X86.HasBMI1 && cpu.X86.HasBMI2

//nolint:unused // The assembly reads it.
var powersOfTen = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14}

func readSteps(r *Reader, text string, p unsafe.Pointer) (reason int)

//go:noescape
func writeSteps(dst []byte, first *step, p unsafe.Pointer) (length, next int)
