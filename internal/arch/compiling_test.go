package arch

import (
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// goOutput runs the go command in the root of the module.
func goOutput(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = "../..", t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v", strings.Join(args, " "), err)
	}
	return string(out)
}

func TestQuickTestsDoNotCompileGooglesSDK(t *testing.T) {
	// The flag -test is slower: it copies the graph of imports for each package.
	const withTests = `{{.ImportPath}} {{join .TestImports " "}} {{join .XTestImports " "}}`
	roots := slices.Compact(slices.Sorted(strings.FieldsSeq(goOutput(t, "list", "-f", withTests, "./..."))))
	compiled := strings.Fields(goOutput(t, append([]string{"list", "-deps"}, roots...)...))
	if slices.Contains(compiled, "cloud.google.com/go/storage") {
		t.Error("go test ./... compiles Google's cloud SDK: import it only under the build tag gcs")
	}
}

func TestOnlyTheSessionLinksAllConnectors(t *testing.T) {
	for pkg, imports := range readImports(t).code {
		if slices.Contains(imports, module+"/internal/sql/connect/builtin") != (pkg == module+"/internal/sql/session") {
			t.Errorf("%s: the session alone imports connect/builtin, so that the tests below it stay small", pkg)
		}
	}
}

// Every package with a source compiles the methods of this type, and each of them copies it several times.
func TestWatermarkStrategyIsSmall(t *testing.T) {
	const limit = 5000
	method, bytes := regexp.MustCompile(`(\d+) T .*WatermarkStrategy\[`), 0
	for _, match := range method.FindAllStringSubmatch(jobSymbols(t, withoutStreamMethods(t)), -1) {
		size, _ := strconv.Atoi(match[1]) // It has only digits.
		bytes += size
	}
	if bytes == 0 || bytes > limit {
		t.Errorf("its methods have %d bytes of machine code, want 1 to %d: move their work to watermarkRules", bytes, limit)
	}
}

// A package compiles the methods of each generic type that it reaches through its imports, even in a private field.
func TestGenericTypesOfLibrariesDoNotSpread(t *testing.T) {
	const limit = 8
	archives := goOutput(t, "list", "-deps", "-export", "-f",
		"{{if and .Module .Module.Main}}{{.Export}}{{end}}", "./api/job")
	method := regexp.MustCompile(`^(\w+\.\w+/[^\[(]+\(\*\w+)\[`)
	compilers := map[string][]string{}
	symbols := goOutput(t, append([]string{"tool", "nm", "-sort", "none"}, strings.Fields(archives)...)...)
	for line := range strings.Lines(symbols) {
		archive, _, _ := strings.Cut(line, ":")
		_, function, _ := strings.Cut(line, " T ")
		match := method.FindStringSubmatch(function)
		if match != nil && !slices.Contains(compilers[match[1]], archive) {
			compilers[match[1]] = append(compilers[match[1]], archive)
		}
	}
	if len(compilers) == 0 {
		t.Fatal("found no generic type")
	}
	for generic, all := range compilers {
		if len(all) > limit && !strings.HasPrefix(generic, module) {
			t.Errorf("%d packages compile %s), want at most %d: hide it behind an interface", len(all), generic, limit)
		}
	}
}
