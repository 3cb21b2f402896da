package main

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/tools/internal/git"
)

// The stages whose tests are no Go functions.
const browser, race = "ui-test", "race"

// test is a Go test, a script of test/e2e, a subject of the browser tests, or a package under the race detector.
type test struct {
	folder, name string
	always       bool   // It has the directive ci:always.
	onlyRelease  string // why CI never runs it, or ""

	isLeftOut bool
	why       string
}

var (
	goTest = regexp.MustCompile(`(?m)^(//ci:always\n)?func ((?:Test|Fuzz|Example)[\pL\pN_]*)\((?:.*\{\n` +
		`(?:\tt\.Parallel\(\)\n)?\tprereq\.From\(t, prereq\.Release, "(.*)"\))?`)
	browserTest = regexp.MustCompile(`(?m)^test\("([^:"]+)`)
	tagged      = regexp.MustCompile(`(?m)^//go:build (.*[ (])?e2e\b`)
	directive   = regexp.MustCompile(`(?mi)^\t*(?://|#) ?ci:.*\n.*`)
	effective   = regexp.MustCompile(`^(?://ci:always\nfunc |#ci:always\n)`)
)

// findTests returns by stage the tests that make test does not run, or runs in a smaller form.
func findTests(files git.Files) map[string][]*test {
	// All tests of test/sql have larger forms. Elsewhere, the tag e2e may replace a fake server by a real one, or a
	// test without that tag may begin at the size ci.
	whole := map[string]bool{"test/sql": true}
	for file, text := range files {
		beginsAtCI := strings.Contains(text, ", prereq.CI,") && !tagged.MatchString(head(text))
		if strings.HasPrefix(text, "//go:build !e2e") || beginsAtCI {
			whole[path.Dir(file)] = true
		}
	}
	stages := map[string][]*test{}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		for _, t := range testsOf(file, files[file]) {
			stage := stageOf(file, t.folder)
			isKnown := slices.ContainsFunc(stages[stage], func(other *test) bool { return *other == *t })
			if !isKnown && (path.Ext(file) != ".go" || whole[t.folder] || tagged.MatchString(head(files[file]))) {
				stages[stage] = append(stages[stage], t)
			}
		}
	}
	return stages
}

// checkDirectives refuses one that would be ignored, because its test would then run less often than its author thinks.
func checkDirectives(files git.Files) error {
	for _, file := range slices.Sorted(maps.Keys(files)) {
		for _, found := range directive.FindAllString(files[file], -1) {
			if !effective.MatchString(found) {
				return fmt.Errorf("%s has %q: write //ci:always directly above the test, or #ci:always in a script",
					file, found)
			}
		}
	}
	return nil
}

// head returns what precedes the package clause of a Go file.
func head(text string) string {
	head, _, _ := strings.Cut("\n"+text, "\npackage ")
	return head
}

func stageOf(file, folder string) string {
	if file == "test/e2e/campaigns_test.go" {
		return "campaigns"
	}
	switch folder {
	case "test/e2e":
		return "e2e"
	case "test/sql":
		return "setups"
	case "test/kubernetes", "test/yarn", "test/mesos":
		return "clusters"
	case "test/ui":
		return browser
	}
	return "servers"
}

func testsOf(file, text string) (tests []*test) {
	folder := path.Dir(file)
	switch {
	case folder == "test/e2e/testdata":
		name := "TestScripts/" + strings.TrimSuffix(path.Base(file), ".txtar")
		return []*test{{folder: "test/e2e", name: name, always: strings.Contains(text, "#ci:always\n")}}
	case folder == "test/ui":
		for _, match := range browserTest.FindAllStringSubmatch(text, -1) {
			tests = append(tests, &test{folder: folder, name: match[1]})
		}
	case strings.HasSuffix(file, "_test.go"):
		for _, match := range goTest.FindAllStringSubmatch(text, -1) {
			name := match[2]
			runsScripts := folder == "test/e2e" && (name == "TestScripts" || name == "TestSmoke")
			if name != "TestMain" && !runsScripts {
				tests = append(tests, &test{folder: folder, name: name, always: match[1] != "", onlyRelease: match[3]})
			}
		}
	}
	return tests
}
