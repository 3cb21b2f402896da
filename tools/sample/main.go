// Command sample selects the tests of a stage of make test-all. It runs in the root of the repository.
//
//	sample STAGE   prints the arguments for go test, or the pattern for the browser tests
//	sample plan    prints each test of each stage, with why it runs or is left out
//
// With TEST_SIZE=ci it selects the sample of TEST_DAY, and otherwise all tests.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/tools/internal/git"
)

var sources = []string{"*.go", "test/e2e/testdata/*.txtar", "test/ui/*.test.mjs", ":!tools"}

func main() {
	if err := run(os.Args[1:], os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "sample:", err)
		os.Exit(1)
	}
}

func run(args []string, out, log io.Writer) error {
	if len(args) != 1 {
		return errors.New("usage: sample STAGE|plan")
	}
	files, err := git.Current(sources...)
	if err != nil {
		return err
	}
	if err := checkDirectives(files); err != nil {
		return err
	}
	stage, stages := args[0], findTests(files)
	if stage == race || stage == "plan" {
		stages[race], err = racePackages(files)
		if err != nil {
			return err
		}
	}
	if os.Getenv("TEST_SIZE") == "ci" {
		today, err := readDay()
		if err != nil {
			return err
		}
		for _, tests := range stages {
			today.choose(tests)
		}
	}
	if stage == "plan" {
		for _, name := range slices.Sorted(maps.Keys(stages)) {
			describe(out, name, stages[name])
		}
		return nil
	}
	chosen := slices.DeleteFunc(slices.Clone(stages[stage]), func(t *test) bool { return t.isLeftOut })
	if len(chosen) == 0 {
		return fmt.Errorf("the stage %q has no tests", stage)
	}
	if len(chosen) < len(stages[stage]) {
		describe(log, stage, chosen)
		fmt.Fprintf(log, "%d more are left out; make test-plan says why\n", len(stages[stage])-len(chosen))
	}
	_, err = fmt.Fprintln(out, arguments(stage, chosen))
	return err
}

// readDay compares the working tree with the last commit before the day.
func readDay() (day, error) {
	number, err := strconv.ParseUint(cmp.Or(os.Getenv("TEST_DAY"), "0"), 10, 64)
	if err != nil {
		return day{}, fmt.Errorf("TEST_DAY must be a number: %w", err)
	}
	d := day{number: number, added: map[string]bool{}, changed: map[string]bool{}}
	base, err := git.Lines("rev-list", "-1", "--first-parent", fmt.Sprint("--min-age=", number*24*60*60), "HEAD")
	if len(base) == 0 {
		return d, err
	}
	before, after, err := git.Changed(base[0], sources...)
	for file, text := range after {
		d.changed[path.Dir(file)] = true
		for _, t := range testsOf(file, text) {
			d.added[t.name] = true
		}
	}
	for file, text := range before {
		for _, t := range testsOf(file, text) {
			delete(d.added, t.name)
		}
	}
	return d, err
}

func describe(w io.Writer, stage string, tests []*test) {
	for _, t := range tests {
		verdict := "runs"
		if t.isLeftOut {
			verdict = "is left out"
		}
		name := strings.Join(slices.Compact([]string{t.folder, t.name}), " ")
		fmt.Fprintf(w, "%s: %s %s: %s\n", stage, name, verdict, cmp.Or(t.why, "this size has all tests"))
	}
}

func arguments(stage string, tests []*test) string {
	var names, folders []string
	for _, t := range tests {
		names = append(names, "^"+strings.ReplaceAll(regexp.QuoteMeta(t.name), "/", "$/^")+"$")
		folders = append(folders, "./"+t.folder)
	}
	slices.Sort(folders)
	pattern, packages := strings.Join(names, "|"), strings.Join(slices.Compact(folders), " ")
	switch stage {
	case browser:
		return pattern
	case race:
		return packages
	}
	return "-run " + pattern + " " + packages
}
