package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewSQLProjectPassesItsTest(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "clicks")
	expect := func(code int, text string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		if got := mainCode(args, nil, &out, &out); got != code || !strings.Contains(out.String(), text) {
			t.Fatalf("%v: exit code %d and\n%s\nwant %d and %q", args, got, &out, code, text)
		}
	}
	expect(exitOK, "flink-go sql test", "init", "--sql", dir)
	expect(exitUsage, "already exists", "init", "--sql", dir)
	expect(exitOK, "2 passed, 0 failed", "sql", "test", dir)
	expect(exitUsage, "no test to run", "sql", "test", "--run", "nothing like it", dir)

	script, err := os.ReadFile(filepath.Join(dir, "pages.sql"))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "pages.sql"), bytes.Replace(script, []byte("COUNT(*)"), []byte("COUNT(DISTINCT page)"), 1), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	expect(exitFailure, "+ /home | 1", "sql", "test", filepath.Join(dir, "tables.sqltest"))
}
