//go:build !amd64

package csvscan

const hasVectors = false

func findWithVectors(string, int, int, []int, int, byte) int { return 0 }
