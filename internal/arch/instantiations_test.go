package arch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// jobSymbols returns the output of go tool nm for the package of a small job.
func jobSymbols(t *testing.T, buildFlags ...string) string {
	t.Helper()
	list := append([]string{"list", "-export", "-f", "{{.Export}}"}, buildFlags...)
	return goOutput(t, "tool", "nm", "-size", strings.TrimSpace(goOutput(t, append(list, "./bench/compile")...)))
}

// withoutStreamMethods returns a build flag that leaves out the transformations that are methods. A job compiles those
// without type parameters for each of its record types, called or not, and they would hide the growth of other code.
func withoutStreamMethods(t *testing.T) string {
	t.Helper()
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(overlay, []byte(`{"Replace": {"api/stream/fluent.go": ""}}`), 0o644); err != nil {
		t.Fatal(err)
	}
	return "-overlay=" + overlay
}

// A job compiles every generic function that it reaches again, so their number decides how long a rebuild takes.
func TestJobInstantiatesFewFunctions(t *testing.T) {
	const limit = 1300          // the job had 937 when this limit was set
	const limitOfMethods = 1900 // they added 1723 when this limit was set
	functions := strings.Count(jobSymbols(t, withoutStreamMethods(t)), " T ")
	if functions == 0 || functions > limit {
		t.Errorf("the package bench/compile compiles %d functions, want 1 to %d: move code that does not run per record "+
			"out of generic functions and types", functions, limit)
	}
	added := strings.Count(jobSymbols(t), " T ") - functions
	if added > limitOfMethods {
		t.Errorf("the methods of streams add %d functions to bench/compile, want at most %d: make a new transformation "+
			"a method only if that has a type parameter", added, limitOfMethods)
	}
}
