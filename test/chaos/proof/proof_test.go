package main

import (
	"errors"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"testing"

	"go.uber.org/goleak"
)

const root = "../../.."

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestEditsStillApply(t *testing.T) {
	files, err := editedFiles(root, reverted)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if _, err := parser.ParseFile(token.NewFileSet(), name, text, 0); err != nil {
			t.Error(err)
		}
	}
	for _, old := range []string{"no such text", "func "} {
		if _, err := editedFiles(".", []fault{{edits: []edit{{file: "main.go", old: old}}}}); err == nil {
			t.Errorf("an edit of %q applies, although the file does not have it exactly once", old)
		}
	}
}

func TestABareTimeoutIsNoFind(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(dir+"/logs", 0o700); err != nil {
		t.Fatal(err)
	}
	recognizedBy := func(failure string) (names []string) {
		out := "\nFAIL: seed 1: " + failure + "\nhistory: \nchaos: seed 1 has failed; see " + dir + ", and replay it"
		for _, f := range slices.Concat(released, reverted) {
			h, ok := f.searches[0].(history)
			if !ok {
				continue
			}
			o, err := h.judge(out, errors.New("exit status 1"))
			if err != nil {
				t.Fatal(err)
			}
			if o.recognized {
				names = append(names, f.name)
			}
		}
		return names
	}
	for failure, want := range map[string][]string{
		"pub1: progress: after 2m0s: key 0 lacks offset 4":     nil,
		"1:stop:1: operation: after 2m0s: deadline exceeded":   nil,
		"cluster: after 2m0s: jm1 knows 2 TaskManagers":        nil,
		"crash: jm2 has ended without a fault: signal: hangup": {"SIGHUP ends a JobManager"},
	} {
		got := recognizedBy(failure)
		if !slices.Equal(got, want) {
			t.Errorf("%q counts as %q, want %q", failure, got, want)
		}
	}
	if swarm.judge("panic: test timed out after 1h0m0s\n", errors.New("exit status 2")).recognized {
		t.Error("a simulation that runs out of real time counts")
	}
}
