//go:build !amd64

package jsonscan

const hasVectors = false

func splitLines(string, []piece, *Cell, int) (lines int) { return 0 }

func longPlainEnd(s string, i int) int { return PlainEnd(s, i) }
