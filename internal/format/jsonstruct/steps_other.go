//go:build !amd64

package jsonstruct

import "unsafe"

// Supported says whether the processor has the instructions.
var Supported = false

func readSteps(*Reader, string, unsafe.Pointer) (reason int) { return atOtherLayout }

func writeSteps(dst []byte, first *step, _ unsafe.Pointer) (length, next int) {
	return len(dst), int(first.member)
}
