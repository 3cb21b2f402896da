package envscan

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

func TestNames(t *testing.T) {
	want := []string{
		"A", "DIRECT", "EXPANDED", "INLINED", "IN_GLOBAL", "IN_TAG", "SEVEN_7", "THROUGH_HELPER", "THROUGH_TWO_HELPERS",
	}
	// Together these cover both file formats and both instruction sets.
	for _, platform := range [][]string{{"GOOS=linux", "GOARCH=amd64"}, {"GOOS=darwin", "GOARCH=arm64"}} {
		binary := filepath.Join(t.TempDir(), "program")
		build := exec.Command("go", "build", "-ldflags=-s -w", "-o", binary, "./testdata/program")
		build.Env = slices.Concat(os.Environ(), platform, []string{"CGO_ENABLED=0"})
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", platform, err, out)
		}
		if got, err := Names(binary); err != nil || !slices.Equal(got, want) {
			t.Errorf("%v: got %v, %v; want %v", platform, got, err, want)
		}
	}
}

func TestNotAGoProgram(t *testing.T) {
	if names, err := Names("envscan.go"); err == nil {
		t.Errorf("got %v, want an error", names)
	}
}
