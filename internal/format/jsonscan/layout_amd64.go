package jsonscan

import "golang.org/x/sys/cpu"

var hasVectors = cpu.X86.HasAVX2 && cpu.X86.HasBMI1

//go:noescape
func splitLines(text string, pieces []piece, cells *Cell, most int) (lines int)
