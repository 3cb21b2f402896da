package csvscan

import "golang.org/x/sys/cpu"

var hasVectors = cpu.X86.HasAVX2 && cpu.X86.HasBMI1 && cpu.X86.HasBMI2 && cpu.X86.HasPOPCNT

// findWithVectors is Dialect.findWithWords for a text that has 64 bytes after to.
//
//go:noescape
func findWithVectors(text string, from, to int, limits []int, n int, delimiter byte) int
