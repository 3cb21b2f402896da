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
		got, err := Scan(binary)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got.Names, want) {
			t.Errorf("%v: got %v, want %v", platform, got.Names, want)
		}
	}
}

func TestNotAGoProgram(t *testing.T) {
	if names, err := Scan("envscan.go"); err == nil {
		t.Errorf("got %v, want an error", names)
	}
}

func scanOf(t *testing.T, program string) *Program {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "program")
	if out, err := exec.Command("go", "build", "-o", binary, program).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	p, err := Scan(binary)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestComputedNamesAndFiles(t *testing.T) {
	p := scanOf(t, "./testdata/computed")
	for name, want := range map[string]string{
		"SHOP_PORT": "reads", "SHOP_DB_HOST": "reads", "SHOP_MIN_AMOUNT": "reads",
		"LIMIT_EU": "may read", "SHARD_3": "may read", "SHOP_OTHER": "may read", "FROM_TABLE": "may read",
		"PORT_OF_CALL": "may read", "KUBERNETES_SERVICE_PORT": "", "USER": "", "JAVA_HOME": "",
	} {
		got := ""
		if p.Reads(name) {
			got = "reads"
		} else if p.MayRead(name) {
			got = "may read"
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	for name, want := range map[string]bool{"rules.json": true, "rates.csv": true, "near.txt": true, "other.txt": false} {
		if p.MayOpen(name) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
	if !p.UsesCalendar {
		t.Error("the use of the local zone was not found")
	}
}

func TestLinkingViperComputesNoNames(t *testing.T) {
	if scanOf(t, "./testdata/linked").MayRead("SHOP_PORT") {
		t.Error("a constant was taken for the beginning of a name")
	}
}
