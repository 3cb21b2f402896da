// Seeded prints the flags that build a test with a Go runtime whose choices repeat in every synctest bubble:
//
//	go test $(go run ./internal/testkit/simtest/seeded) ./internal/testkit/sim
//
// It writes patched copies of a few standard library files to .cache/seeded, for go's -overlay flag. The Go
// installation is not changed. It must be outside the module cache, where go refuses overlays.
package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// patch replaces text in a file below GOROOT/src.
type patch struct{ file, old, new string }

var patches = []patch{
	{"runtime/synctest.go", "type synctestBubble struct {", "type synctestBubble struct {\ndraws uint64"},
	{"runtime/rand.go", "func rand() uint64 {", random},
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "uint32(bubbleRand() % uint64(norder+1))"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(bubbleRand())"},
	{"internal/runtime/maps/runtime_alg.go", "bootstrapRand()", "(uint64(i+1) * 0x9e3779b97f4a7c15)"},
	{"math/rand/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.bubbleRand"},
	{"math/rand/v2/rand.go", "runtime_rand runtime.rand", "runtime_rand runtime.bubbleRand"},
	{"os/tempfile.go", "runtime_rand runtime.rand", "runtime_rand runtime.systemRand"},
	// A mutex changes its order of waiters once one of them has waited for a millisecond of real time.
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {", "func internal_sync_nanotime() int64 {\nreturn 1"},
	// The tick count depends on what the process ran before.
	{"runtime/proc.go", "pp.schedtick%61 == 0", "false"},
	// Only a goroutine that hangs is preempted, so that the test's timeout still works.
	{"runtime/proc.go", "func retake(now int64) uint32 {", `var lastRetake int64
func retake(now int64) uint32 {
	if now-lastRetake < 10e9 {
		return 0
	}
	lastRetake = now`},
	// Each goroutine has a wall clock, which those that it starts inherit; see simtest.Clock.
	{"runtime/runtime2.go", "valgrindStackID uintptr", "valgrindStackID uintptr\nwallOffset *int64"},
	{"runtime/proc.go", "newg.bubble = callergp.bubble", `newg.bubble = callergp.bubble
		newg.wallOffset = callergp.wallOffset`},
	{"runtime/time.go", "func time_runtimeNow() (sec int64, nsec int32, mono int64) {", wallClock},
	{"runtime/time.go", "//go:linkname time_runtimeNano time.runtimeNano", clockHook},
	{"time/sleep.go", "func AfterFunc(d Duration, f func()) *Timer {", afterFunc},
}

// wallClock adds a monotonic reading, which a bubble otherwise omits. Durations then ignore jumps, as in a real
// process.
const wallClock = `func time_runtimeNow() (sec int64, nsec int32, mono int64) {
	if gp := getg(); gp.bubble != nil && gp.wallOffset != nil {
		wall := gp.bubble.now + *gp.wallOffset
		return wall / 1e9, int32(wall % 1e9), gp.bubble.now
	}`

const clockHook = `//go:linkname time_swapWallOffset time.swapWallOffset
func time_swapWallOffset(offset *int64) (before *int64) {
	gp := getg()
	before, gp.wallOffset = gp.wallOffset, offset
	return before
}

//go:linkname time_runtimeNano time.runtimeNano`

// afterFunc exports swapWallOffset, and gives the goroutine of a timer the clock of the one that has set it.
const afterFunc = `//go:linkname swapWallOffset
func swapWallOffset(offset *int64) *int64

func SwapWallOffset(offset *int64) *int64 { return swapWallOffset(offset) }

func AfterFunc(d Duration, call func()) *Timer {
	offset := swapWallOffset(nil)
	swapWallOffset(offset)
	f := func() {
		swapWallOffset(offset)
		call()
	}`

// random replaces the head of runtime.rand. Maps derive their order from the simulated time and do not advance the
// bubble's sequence, because caches create maps only in the first simulation of a process.
const random = `func rand() uint64 {
	if b := getg().bubble; b != nil {
		return scramble(uint64(b.now))
	}
	return systemRand()
}

//go:linkname bubbleRand
func bubbleRand() uint64 {
	if b := getg().bubble; b != nil {
		b.draws++
		return scramble(b.draws + uint64(b.now))
	}
	return systemRand()
}

//go:nosplit
func scramble(x uint64) uint64 {
	for range 3 {
		x = (x + 1) * 0x9e3779b97f4a7c15
		x ^= x >> 31
	}
	return x
}

//go:nosplit
//go:linkname systemRand
func systemRand() uint64 {`

func main() {
	if err := run(filepath.Join(".cache", "seeded")); err != nil {
		fmt.Fprintln(os.Stderr, "seeded:", err)
		// Shells drop the status of a command substitution; a missing overlay stops go test instead.
		_, _ = fmt.Fprintln(os.Stdout, "-overlay=seeded-runtime-failed")
		os.Exit(1)
	}
}

func run(dir string) error {
	root, err := exec.CommandContext(context.Background(), "go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("find GOROOT: %w", err)
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	copies := map[string]string{}
	for _, p := range patches {
		original := filepath.Join(strings.TrimSpace(string(root)), "src", p.file)
		text, err := os.ReadFile(cmp.Or(copies[original], original))
		if err != nil {
			return err
		}
		if !bytes.Contains(text, []byte(p.old)) {
			return fmt.Errorf("%s does not contain %q: adapt the patch to this Go release", original, p.old)
		}
		copies[original] = filepath.Join(dir, strings.ReplaceAll(p.file, "/", "_")+".txt")
		text = bytes.ReplaceAll(text, []byte(p.old), []byte(p.new))
		if err := os.WriteFile(copies[original], text, 0o600); err != nil {
			return err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return err
	}
	path := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(path, overlay, 0o600); err != nil {
		return err
	}
	_, err = fmt.Fprintln(os.Stdout, "-tags=seeded -vet=off -overlay="+path)
	return err
}
