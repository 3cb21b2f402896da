package jsonscan

import "golang.org/x/sys/cpu"

var hasVectors = cpu.X86.HasAVX2 && cpu.X86.HasBMI1

//go:noescape
func splitLines(text string, pieces []piece, cells *Cell, most int) (lines int)

// longPlainEnd is PlainEnd for text that is probably long.
func longPlainEnd(s string, i int) int {
	if len(s) < 32 || !hasVectors {
		return PlainEnd(s, i)
	}
	return scanVectors(s, i)
}

//go:noescape
func scanVectors(s string, i int) int
