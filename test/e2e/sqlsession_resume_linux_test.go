//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Without the refusal, the second job would begin at the first one's position, and lack all rows before it.
func TestASnapshotThatIsStillSetDoesNotStartAnotherJob(t *testing.T) {
	t.Parallel()
	c := startSessionWith(t, 2, "")
	tables := []string{
		"CREATE TABLE ids (id BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '100', " +
			"'fields.id.kind' = 'sequence', 'fields.id.start' = '1', 'fields.id.end' = '1000000')",
		"CREATE TABLE a (id BIGINT) WITH ('connector' = 'blackhole')",
		"CREATE TABLE b (id BIGINT) WITH ('connector' = 'blackhole')",
	}
	const (
		intoA, intoB = "INSERT INTO a SELECT id FROM ids", "INSERT INTO b SELECT id FROM ids"
		firstID      = "SELECT id FROM ids /*+ OPTIONS('rows-per-second' = '10000000') */ LIMIT 1"
		refusal      = "which is still set for an earlier INSERT, but it has not taken that snapshot"
		remedy       = "SET 'execution.state-recovery.path' = ''"
	)
	s := c.openSession(nil)
	for _, table := range tables {
		s.want(table, "JSON", "OK")
	}
	// stop ends a job once it runs, and returns whether it has started from a snapshot.
	stop := func(job string) (isRestored bool) {
		c.job = job
		if err := poll(patience, func() error { _, err := c.lastCheckpoint(); return err }); err != nil {
			t.Fatal(err)
		}
		var checkpoints struct{ Counts struct{ Restored int } }
		if err := c.read("/jobs/"+job+"/checkpoints", &checkpoints); err != nil {
			t.Fatal(err)
		}
		c.flinkGo("stop", "-p", filepath.Join(c.dir, job), job)
		c.awaitFreeSlots(2)
		return checkpoints.Counts.Restored > 0
	}
	first := s.want(intoA, "JSON", "INSERT [").JobID
	stop(first)
	savepoints, _ := filepath.Glob(filepath.Join(c.dir, first, "savepoint-*")) // The pattern is valid.
	if len(savepoints) != 1 {
		t.Fatalf("the savepoints are %q", savepoints)
	}

	s.want(fmt.Sprintf("SET 'execution.savepoint.path' = '%s'", savepoints[0]), "JSON", "OK")
	s.want(firstID, "JSON", "INSERT [1]")
	restored := []bool{stop(s.want(intoA, "JSON", "INSERT [").JobID)}
	s.want(intoB, "JSON", refusal)
	s.want(firstID, "JSON", "INSERT [1]")
	const creates = "CREATE TABLE c WITH ('connector' = 'blackhole') AS SELECT id FROM ids"
	s.want(creates, "JSON", refusal)
	s.want("DESCRIBE c", "JSON", "unknown table c")
	s.want(remedy, "JSON", "OK")
	restored = append(restored, stop(s.want(intoB, "JSON", "INSERT [").JobID))

	shell := startShell(t, c.dir, "-m", c.rest, "-s", savepoints[0])
	const submitted = `JobID ([0-9a-f]{32})`
	shell.ask(strings.Join(append(tables, firstID), "; ")+";\r", `│ +1 │`)
	restored = append(restored, stop(shell.ask(intoA+";\r", submitted)))
	shell.ask(intoB+";\r", refusal)
	shell.ask(firstID+";\r", `│ +1 │`)
	restored = append(restored, stop(shell.ask(remedy+"; "+intoB+";\r", submitted)))
	shell.ask("RESET; "+intoB+";\r", refusal) // That brings back the snapshot of the command.
	shell.quit("exit;\r")
	if !slices.Equal(restored, []bool{true, false, true, false}) {
		t.Errorf("restored: %v, want only the jobs that write a", restored)
	}
}
