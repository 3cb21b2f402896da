package arch

import (
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// importGraph has what the packages of this module import under any build tag, as go mod tidy sees them.
type importGraph struct{ code, tests map[string][]string }

// knownImports is read once for all tests, which must not change it.
var knownImports *importGraph

func readImports(t *testing.T) importGraph {
	t.Helper()
	if knownImports != nil {
		return *knownImports
	}
	all := importGraph{map[string][]string{}, map[string][]string{}}
	eachGoFile(t, func(path, pkg string) {
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		of := all.code
		if strings.HasSuffix(path, "_test.go") {
			of = all.tests
		}
		for _, imp := range f.Imports {
			of[module+"/"+pkg] = append(of[module+"/"+pkg], strings.Trim(imp.Path.Value, `"`))
		}
	})
	knownImports = &all
	return all
}

// closure returns the roots and what the code of this module imports for them.
func (all importGraph) closure(roots ...string) []string {
	seen := map[string]bool{}
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		if !seen[queue[0]] {
			seen[queue[0]], queue = true, append(queue, all.code[queue[0]]...)
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// modulesOf returns those of the required modules that provide the packages.
func modulesOf(packages, required []string) []string {
	modules := map[string]bool{}
	for _, pkg := range packages {
		for m := pkg; m != "."; m = path.Dir(m) {
			if slices.Contains(required, m) {
				modules[m] = true
				break
			}
		}
	}
	return slices.Sorted(maps.Keys(modules))
}

// In a job's module, go mod tidy downloads what the tests of its imported packages need. Such tests belong in test/.
func TestTestsAddNoHeavyModulesToJobs(t *testing.T) {
	small := []string{
		"pgregory.net/rapid", "go.uber.org/goleak", "github.com/cockroachdb/datadriven", "github.com/google/go-cmp",
		"github.com/anishathalye/porcupine", "github.com/prometheus/common", "github.com/twmb/avro",
		"github.com/twmb/franz-go/pkg/kfake", "github.com/twmb/franz-go/pkg/sr", "github.com/ulikunitz/xz",
		"golang.org/x/text",
	}
	goMod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	var required []string
	for _, match := range regexp.MustCompile(`(?m)^\t(\S+) v`).FindAllSubmatch(goMod, -1) {
		required = append(required, string(match[1]))
	}
	all, reported := readImports(t), map[string]bool{}
	modulesOfTests := map[string][]string{}
	for pkg, imports := range all.tests {
		modulesOfTests[pkg] = modulesOf(all.closure(imports...), required)
	}
	forUsers := regexp.MustCompile(`^` + module + `/(api|connectors|formats|runtime/checkpoint/storage/)`)
	for _, root := range slices.Sorted(maps.Keys(all.code)) {
		if !forUsers.MatchString(root) || strings.Contains(root, "/internal/") {
			continue
		}
		linked := all.closure(root, module+"/api/job")
		needed := modulesOf(linked, required)
		for _, pkg := range linked {
			for _, m := range modulesOfTests[pkg] {
				if !slices.Contains(needed, m) && !slices.Contains(small, m) && !reported[pkg+m] {
					t.Errorf("the tests of %s add %s to a job that imports %s", pkg, m, root)
					reported[pkg+m] = true
				}
			}
		}
	}
}

// The tests of the libraries themselves add more, which only a network could count.
func TestFirstJobNeedsFewModules(t *testing.T) {
	const most = 60
	all, template := readImports(t), module+"/cmd/flink-go/_template"
	roots := slices.Concat(all.code[template], all.tests[template])
	for _, pkg := range all.closure(roots...) {
		roots = append(roots, all.tests[pkg]...)
	}
	slices.Sort(roots)
	args := append([]string{"list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}"}, slices.Compact(roots)...)
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	modules := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
	if err != nil || len(modules) > most || !slices.Contains(modules, "pgregory.net/rapid") {
		t.Errorf("%d modules, want at most %d: %v\n%s", len(modules), most, err, strings.Join(modules, "\n"))
	}
}
