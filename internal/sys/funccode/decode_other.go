//go:build !amd64 && !arm64

package funccode

func decode([]byte, uintptr) instruction { return instruction{} }
