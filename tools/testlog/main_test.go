package main

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOnlyFailuresAreShownAndAllTestsAreTimed(t *testing.T) {
	const head = `package p; import "testing"; func TestGood(t *testing.T) { t.Log("quiet") }; `
	cmd := exec.Command("go", "test", "-json", "./...")
	cmd.Dir = t.TempDir()
	err := os.CopyFS(cmd.Dir, fstest.MapFS{
		"go.mod":           {Data: []byte("module m\ngo 1.27\n")},
		"good/p_test.go":   {Data: []byte(head)},
		"bad/p_test.go":    {Data: []byte(head + `func TestBad(t *testing.T) { t.Error("wrong row") }`)},
		"crash/p_test.go":  {Data: []byte(head + `func TestCrash(*testing.T) { go panic("crashed"); select {} }`)},
		"broken/p_test.go": {Data: []byte(head + `var _ = missing`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	events, err := cmd.Output()
	if err == nil {
		t.Fatal("go test has passed")
	}
	var out, times strings.Builder
	if err := convert(bytes.NewReader(events), &out, &times); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"ok  \tm/good", "--- FAIL: TestBad", "wrong row", "FAIL\tm/bad", "panic: crashed", "FAIL\tm/crash",
		"undefined: missing", "FAIL\tm/broken",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
	if strings.Contains(out.String(), "quiet") {
		t.Errorf("the output has the log of a test that has passed:\n%s", &out)
	}
	if timed := regexp.MustCompile(`(?m)^\d+\.\d m/\w+ Test(Good|Bad)$`); len(timed.FindAllString(times.String(), -1)) != 4 {
		t.Errorf("want the times of four tests, got:\n%s", &times)
	}
}
