package main

import (
	"fmt"
	"maps"
	"testing"

	"github.com/flink-go/flink-go/tools/internal/git"
)

// chosen returns the names that run among n tests. The first three are in the package small.
func chosen(d day, n int) map[string]bool {
	var tests []*test
	for i := range n {
		tests = append(tests, &test{folder: "large", name: fmt.Sprint("Test", i)})
		if i < 3 {
			tests[i].folder = "small"
		}
	}
	d.choose(tests)
	names := map[string]bool{}
	for _, t := range tests {
		if !t.isLeftOut {
			names[t.name] = true
		}
	}
	return names
}

func TestACycleHasEachTestAndNoEmptyDay(t *testing.T) {
	for _, n := range []int{1, 5, 300} {
		all := map[string]bool{}
		for number := range uint64(cycle) {
			names := chosen(day{number: 20000 + number}, n)
			if len(names) == 0 || len(names) > 2+2*n/cycle {
				t.Errorf("day %d has %d of %d tests", number, len(names), n)
			}
			maps.Copy(all, names)
		}
		if len(all) != n {
			t.Errorf("a cycle has %d of %d tests", len(all), n)
		}
	}
}

func TestChangesAddTestsWithinABudget(t *testing.T) {
	const n = 300
	for number := range uint64(cycle) {
		want := chosen(day{number: number}, n)
		most := len(want) + mostForChanges
		maps.Copy(want, map[string]bool{"Test0": true, "Test1": true, "Test2": true, "Test77": true})
		d := day{number, map[string]bool{"Test77": true}, map[string]bool{"small": true, "large": true}}
		if !maps.Equal(chosen(d, n), want) {
			t.Errorf("day %d: got %v, want %v", number, chosen(d, n), want)
		}
		for i := range n {
			d.added[fmt.Sprint("Test", i)] = true
		}
		if len(chosen(d, n)) != most {
			t.Errorf("day %d: %d new tests run, want %d", number, len(chosen(d, n)), most)
		}
	}
}

func TestTestsAreFoundWithTheirDeclarations(t *testing.T) {
	const tag = "//go:build e2e\n\npackage p\n"
	stages := findTests(git.Files{
		"a/a_test.go":    "package p\nfunc TestQuick(t *testing.T) {}",
		"a/b_test.go":    tag + "func TestMain(m *testing.M) {}\n//ci:always\nfunc TestAlways(t *testing.T) {}",
		"a/c_test.go":    tag + "func TestLong(t *testing.T) {\n\tprereq.From(t, prereq.Release, \"slow\")\n}",
		"b/a_test.go":    "package p\nfunc TestBoth(t *testing.T) {}",
		"b/fake_test.go": "//go:build !e2e\n\npackage p",

		"test/e2e/a_test.go":              tag + "func TestScripts(t *testing.T) {}",
		"test/e2e/testdata/kill.txtar":    "",
		"test/e2e/testdata/smoke/a.txtar": "",
		"test/ui/a.test.mjs":              "test(\"job: a\")\ntest(\"job: b\")\ntest(\"a link\")",
	})
	got := map[string]string{}
	for stage, tests := range stages {
		got[stage] = arguments(stage, tests)
	}
	want := map[string]string{
		"servers": "-run ^TestAlways$|^TestLong$|^TestBoth$ ./a ./b",
		"e2e":     "-run ^TestScripts$/^kill$ ./test/e2e",
		browser:   "^job$|^a link$",
	}
	if !maps.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	for number := range uint64(cycle) {
		tests := stages["servers"]
		day{number: number, changed: map[string]bool{"a": true}}.choose(tests)
		if tests[0].isLeftOut || !tests[1].isLeftOut {
			t.Errorf("day %d: got %+v and %+v", number, *tests[0], *tests[1])
		}
	}
}

func TestADirectiveWithoutEffectIsRefused(t *testing.T) {
	for text, isRight := range map[string]bool{
		"//ci:always\nfunc TestA(": true, "#ci:always\nexec run": true,
		"//ci:allways\nfunc TestA(": false, "// ci:always\nfunc TestA(": false, "# ci:always\nexec run": false,
		"//ci:always // why\nfunc TestA(": false, "//ci:always\n// TestA kills.\nfunc TestA(": false,
		"//CI:always\nfunc TestA(": false, "func TestA() {\n\t//ci:always\n": false,
	} {
		if err := checkDirectives(git.Files{"a_test.go": text}); (err == nil) != isRight {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestATestThatBeginsAtTheSizeCIHasAStage(t *testing.T) {
	const text = "package a\nfunc TestA(t *testing.T) {\n\tprereq.From(t, prereq.CI, why)"
	stages := findTests(git.Files{"a/a_test.go": text})
	if len(stages["servers"]) != 1 {
		t.Errorf("the stages are %v", stages)
	}
}

func TestTestsAreFoundInEachSpelling(t *testing.T) {
	const text = "//go:build (e2e && linux) || (e2e && darwin)\n\npackage a\n" +
		"func TestÜber(t *testing.T) {\n\tt.Parallel()\n\tprereq.From(t, prereq.Release, \"slow\")\n"
	found := findTests(git.Files{"a/a_test.go": text})["servers"]
	if len(found) != 1 || found[0].name != "TestÜber" || found[0].onlyRelease != "slow" {
		t.Errorf("found %+v", found)
	}
}
