package main

import (
	"bytes"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/job"
)

func TestSQL(t *testing.T) {
	t.Setenv(job.EnvSettings, "") // the command sets it
	script := filepath.Join(t.TempDir(), "job.sql")
	if err := os.WriteFile(script, []byte("SELECT 1;\nSELECT nope;"), 0o600); err != nil {
		t.Fatal(err)
	}
	definitions := filepath.Join(t.TempDir(), "init.sql")
	err := os.WriteFile(definitions, []byte("SET 'execution.runtime-mode' = 'batch'; SHOW TABLES;\n"+
		"CREATE VIEW v AS VALUES (1), (2) -- no semicolon"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	const count = "SELECT COUNT(*) AS n FROM (VALUES (1)) AS t (x)"
	const insert = "CREATE TABLE t (n INT) WITH ('connector' = 'blackhole'); INSERT INTO t VALUES (1);"
	for _, c := range []struct {
		args            []string
		in, out, errOut string
		code            int
	}{
		{args: []string{"--json", "-e", "SELECT 1.50, CAST(NULL AS INT)"},
			out: `{"op":"+I","row":["1.50",null]}` + "\n"},
		{in: count, out: "op,n\n+I,1\n"},
		{args: []string{"--format", "changelog"}, in: count, out: "| op | n |\n+----+---+\n| +I | 1 |\n"},
		{args: []string{"--format", "table"}, in: count, out: "| n |\n+---+\n| 1 |\n+---+\n1 row\n"},
		{args: []string{"--format", "jsonl"}, in: "SELECT 1.50 AS op, ARRAY['a'] AS a, MAP[1, 2] AS m, COUNT(*) AS n",
			out: `{"_op":"+I","op":1.50,"a":["a"],"m":"{1=2}","n":1}` + "\n"},
		{in: `SELECT 'a,"b' AS x, '' AS y, CAST(NULL AS INT) AS z`, out: "x,y,z\n\"a,\"\"b\",\"\",\n"},
		{args: []string{"-D", "execution.runtime-mode=batch", "-p", "2", "-e", count}, out: "n\n1\n"},
		{args: []string{"-i", definitions, "-e", "SELECT COUNT(*) AS n FROM v"}, out: "n\n2\n"},
		{args: []string{"-i", definitions, "-e", "SELECT nope FROM v"}, errOut: "<command line>:1:8", code: exitFailure},
		{args: []string{"-i", script, "-e", count}, errOut: "job.sql:2:8", code: exitFailure},
		{args: []string{"-i", "-", "-e", count}, in: count, errOut: "only definitions", code: exitUsage},
		{args: []string{"-s", "/new", "-e", "SET 'execution.state-recovery.path' = '/old';" + insert},
			errOut: "would not start from file:///new", code: exitFailure},
		{args: []string{"-n", "-s", "/new", "-e", insert + "INSERT INTO t VALUES (2)"},
			errOut: "2 jobs would start from file:///new", code: exitFailure},
		{args: []string{"-D", "execution.state-recovery.resume=true", "-e", insert + "INSERT INTO t VALUES (2)"},
			errOut: `also named "insert-into_t"`, code: exitFailure},
		{args: []string{"-e", insert + "SET 'execution.state-recovery.path' = '/none'; INSERT INTO t VALUES (2)"},
			errOut: `its jobs ["insert-into_t"] run or have finished`, code: exitFailure},
		{args: []string{"-e", insert + "SET 'pipeline.name' = 'b'; SET 'execution.state-recovery.path' = '/none'; " +
			"INSERT INTO t VALUES (2)"}, errOut: `If the job "b" has started, it may have written`, code: exitFailure},
		{args: []string{"-e", "SHOW JOBS"}, errOut: "SHOW JOBS needs a cluster", code: exitFailure},
		{args: []string{"-e", "STOP JOB 'a' WITH DRAIN"}, errOut: "needs WITH SAVEPOINT", code: exitFailure},
		{args: []string{"--format", "xml", "-e", count}, errOut: "unknown --format", code: exitUsage},
		{args: []string{"-f", script}, errOut: "job.sql:2:8", code: exitFailure},
		{args: []string{"-t", "per-job", "-e", count}, errOut: "SELECT does not run on a per-job cluster",
			code: exitFailure},
		{args: []string{"-e", "SELECT 1 / (x - 1) FROM (VALUES (1)) AS t (x)"}, errOut: "zero", code: exitFailure},
		{args: []string{"-f", script + "x"}, errOut: "cannot be read", code: exitUsage},
		{args: []string{"-f", script, "-e", count}, errOut: "-e does not go with -f", code: exitUsage},
		{args: []string{"-d", "-e", count}, errOut: "-d needs a cluster", code: exitUsage},
	} {
		var out, errOut strings.Builder
		a := &app{in: strings.NewReader(c.in), out: &out, err: &errOut}
		code := a.execute(t.Context(), append([]string{"sql"}, c.args...))
		if code != c.code || !strings.Contains(out.String(), c.out) || c.out == "" && out.Len() > 0 ||
			!strings.Contains(errOut.String(), c.errOut) {
			t.Errorf("%q: exit code %d\n%s%s", c.args, code, &out, &errOut)
		}
	}
}

func TestABinaryWithoutSectionsRuns(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "cut")
	if err := copyProgram(self, path, 0); err != nil {
		t.Fatal(err)
	}
	cut, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if f, err := elf.NewFile(bytes.NewReader(cut)); err == nil && len(f.Sections) > 0 {
		t.Errorf("%d sections are left", len(f.Sections))
	}
	if out, err := exec.CommandContext(t.Context(), path, "-test.list", t.Name()).Output(); err != nil ||
		string(out) != t.Name()+"\n" {
		t.Errorf("got %q, %v", out, err)
	}
}
