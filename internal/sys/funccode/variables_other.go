//go:build !amd64

package funccode

func writesVariable([]byte, uintptr, string, bool) bool { return false }

func readsClosure([]byte) bool { return true }
