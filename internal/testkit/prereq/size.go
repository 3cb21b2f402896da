package prereq

import (
	"cmp"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// RunSize is a value of TEST_SIZE.
type RunSize string

// The sizes of a run.
const (
	quick   RunSize = "quick"
	CI      RunSize = "ci"
	Release RunSize = "release"
)

var ascending = []RunSize{quick, CI, Release}

// setting reads an environment variable. go test notices only those that are read while tests run, and would report
// the cached result of another size. So a package that reads one earlier gives up the log on which that cache relies.
func setting(name string) string {
	isLog := func(argument string) bool { return strings.HasPrefix(argument, "-test.testlogfile=") }
	if !flag.Parsed() && slices.ContainsFunc(os.Args, isLog) {
		os.Args = slices.DeleteFunc(os.Args, isLog)
	}
	return os.Getenv(name)
}

// requested panics on an unknown size, because a misspelled release check would pass with the quick tests.
func requested() RunSize {
	size := cmp.Or(RunSize(setting("TEST_SIZE")), quick)
	if !slices.Contains(ascending, size) {
		panic(fmt.Sprintf("TEST_SIZE is %q: use one of %q", size, ascending))
	}
	return size
}

// current is always quick with the race detector, which makes tests ten times slower.
func current() RunSize {
	if raceDetector {
		return quick
	}
	return requested()
}

// Quick reports whether tests run in their smallest forms.
func Quick() bool { return current() == quick }

// Sampled reports whether this is the size ci, which runs only a sample of the tests on real processes.
func Sampled() bool { return current() == CI }

// Long reports whether tests run in their long forms, as they do in the release size.
func Long() bool { return current() == Release }

// Size returns the size of a test: long in its long form, and otherwise sample.
func Size[T any](sample, long T) T {
	if Long() {
		return long
	}
	return sample
}

// From skips a test in the sizes below smallest. why says what makes it expensive, or what covers for it.
func From(t testing.TB, smallest RunSize, why string) {
	t.Helper()
	if slices.Index(ascending, current()) < slices.Index(ascending, smallest) {
		t.Skipf("TEST_SIZE=%s runs it: %s", smallest, why)
	}
}

// LargeForRace skips a test under the race detector, except in the release size. Smaller tests must start the same
// goroutines.
func LargeForRace(t testing.TB) {
	t.Helper()
	if raceDetector && requested() != Release {
		t.Skip("TEST_SIZE=release runs it with the race detector: it is large")
	}
}

// Day returns the number that selects the samples of a run. CI sets it in TEST_DAY, and elsewhere it is 0.
func Day() uint64 {
	day, err := strconv.ParseUint(cmp.Or(setting("TEST_DAY"), "0"), 10, 64)
	if err != nil {
		panic(fmt.Sprint("TEST_DAY must be a number: ", err))
	}
	return day
}

// InSample reports whether a case runs, where about one in n do. In CI's sample the day selects them, and the quick
// size always runs the same ones. Only the release size is sure to run each.
func InSample(name string, n uint64) bool {
	return Long() || uint64(crc32.ChecksumIEEE([]byte(name)))%n == Day()%n
}

// OneIn skips a subtest unless InSample selects it.
func OneIn(t testing.TB, n uint64) {
	t.Helper()
	if !InSample(t.Name(), n) {
		t.Skipf("TEST_SIZE=release runs it: the smaller sizes run one case in %d", n)
	}
}
