//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestSQLShellShowsTheProgressOfABatchQuery(t *testing.T) {
	t.Parallel()
	s := startShell(t, t.TempDir(), "-D", "execution.runtime-mode=batch")
	s.ask("CREATE TABLE slow (k INT) WITH ('connector' = 'datagen', 'rows-per-second' = '10', "+
		"'number-of-rows' = '1000000');\r", `\n`)
	s.press("SELECT COUNT(k) FROM slow;\r")
	s.expect(`\x1b\[K\[-{20}\] 0%, stage 1/2`)
	s.press("\x03")
	s.expect(`Flink SQL> `)
	s.quit("QUIT;\r")
}

// overOnePartition computes a window function of 80 MB of rows, with 64 MiB of memory.
func overOnePartition(t *testing.T, function string) ([]byte, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(binDir, "flink-go"), "sql", "-D", "execution.runtime-mode=batch",
		"-e", `CREATE TABLE t (k INT, pad STRING) WITH ('connector' = 'datagen', 'number-of-rows' = '200000',
			'rows-per-second' = '100000000', 'fields.k.min' = '1', 'fields.k.max' = '1', 'fields.pad.length' = '400');
		SELECT COUNT(x) FROM (SELECT `+function+` OVER (PARTITION BY k ORDER BY pad) AS x FROM t)`)
	cmd.Env = append(os.Environ(), "FLINK_CONF_DIR="+t.TempDir(), "GOMEMLIMIT=64MiB")
	return cmd.CombinedOutput()
}

func TestOverPartitionBeyondMemorySpills(t *testing.T) {
	t.Parallel()
	if out, err := overOnePartition(t, "LAG(pad)"); err != nil || !strings.Contains(string(out), "199999") {
		t.Errorf("error %v:\n%s", err, out)
	}
}

func TestDistinctValuesOfAFrameBeyondMemoryFailWithAnError(t *testing.T) {
	t.Parallel()
	out, err := overOnePartition(t, "COUNT(DISTINCT pad)")
	if err == nil || !strings.Contains(string(out), "must fit into the memory of 64 MiB: add keys to PARTITION BY") {
		t.Errorf("error %v:\n%s", err, out)
	}
	if strings.Contains(string(out), "\x1b") {
		t.Errorf("a progress bar without a terminal: %q", out)
	}
}
