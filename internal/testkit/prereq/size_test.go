//go:build !race

package prereq

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestATestRunsFromItsSizeOn(t *testing.T) {
	for size, want := range map[string][]RunSize{"": nil, "quick": nil, "ci": {CI}, "release": {CI, Release}} {
		t.Setenv("TEST_SIZE", size)
		var ran []RunSize
		for _, smallest := range []RunSize{CI, Release} {
			t.Run(size, func(t *testing.T) {
				From(t, smallest, "it is an example")
				ran = append(ran, smallest)
			})
		}
		if !slices.Equal(ran, want) {
			t.Errorf("TEST_SIZE=%s runs the tests of %q, want %q", size, ran, want)
		}
	}
}

func TestAnUnknownSizeIsRefused(t *testing.T) {
	t.Setenv("TEST_SIZE", "long")
	defer func() { _ = recover() }()
	t.Errorf("Long returns %v, want a panic", Long())
}

func TestEachCaseHasOneTurn(t *testing.T) {
	const n = 7
	for size, want := range map[string]int{"ci": 1, "release": n} {
		t.Setenv("TEST_SIZE", size)
		for i := range 20 {
			turns := 0
			for day := range n {
				t.Setenv("TEST_DAY", fmt.Sprint(1000+day))
				if InSample(fmt.Sprint("case", i), n) {
					turns++
				}
			}
			if turns != want {
				t.Errorf("TEST_SIZE=%s: case %d runs on %d of %d days, want %d", size, i, turns, n, want)
			}
		}
	}
}

func TestResultOfAnotherSizeIsNotTakenFromTheCache(t *testing.T) {
	for _, size := range []RunSize{quick, Release} {
		t.Setenv("TEST_SIZE", string(size))
		out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "./testdata/early").CombinedOutput()
		if strings.Contains(string(out), "the long form has run") != (size == Release) || size == quick && err != nil {
			t.Errorf("TEST_SIZE=%s: %v\n%s", size, err, out)
		}
	}
}
