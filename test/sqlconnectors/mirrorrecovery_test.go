//go:build e2e

package sqlconnectors

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/sql/mirror"
	"github.com/flink-go/flink-go/internal/testkit/mysqltest"
)

// followsAdvice takes a source whose table t has the row 1. The target has the only copy of that when the log is lost.
func followsAdvice(t *testing.T, target database, file string, query func(string) []string, loseLog func()) {
	m := startMirror(t, file)
	m.await("copy.t", isLive, `"lag":0`)
	query("TRUNCATE t; INSERT INTO t VALUES (2)")
	m.await("copy.t", isLive, "1 in all")
	m.kill()
	query("INSERT INTO t VALUES (3)")
	loseLog()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	restored := exec.CommandContext(ctx, os.Args[0])
	restored.Env = append(os.Environ(), scriptVariable+"="+file, "FLINKGO_EXECUTION_STATE_RECOVERY_RESUME=true",
		"FLINKGO_EXECUTION_CHECKPOINTING_DIR="+m.dir)
	out, err := restored.CombinedOutput()
	if ctx.Err() != nil || !strings.Contains(string(out), dblog.StartOver) || strings.Contains(string(out), "--refill") {
		t.Fatalf("the job has ended with %v: %s", err, out)
	}
	m.resubmit()
	target.awaitEqual("TABLE copy.t", "VALUES (1), (2), (3)")
}

const tableWithARow = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"

func TestMirrorAfterALostSlot(t *testing.T) {
	db := newDatabase(t, tableWithARow)
	followsAdvice(t, db, db.mirrored("t")+"\n"+db.asTarget(), db.query, func() {
		db.awaitEqual("SELECT active FROM pg_replication_slots WHERE slot_name = current_database()", "SELECT false")
		db.query("SELECT pg_drop_replication_slot(current_database())")
	})
}

func TestMirrorAfterAPurgedLog(t *testing.T) {
	server, target := mysqltest.Start(t, "8.4"), newDatabase(t, "")
	db := server.Database(t, tableWithARow)
	followsAdvice(t, target, mirroredMySQL(server, db.Name+".t")+"\n"+target.asTargetOfMySQL(), db.Query, func() {
		db.Await("SELECT COUNT(*) = 0 FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'")
		db.Exec("FLUSH BINARY LOGS")
		db.Exec("PURGE BINARY LOGS TO '" + strings.Fields(db.Query("SHOW BINARY LOG STATUS")[0])[0] + "'")
	})
}

func TestMirrorChecksThePrivilegesOfItsUser(t *testing.T) {
	db := newDatabase(t, tableWithARow)
	file := strings.Replace(db.mirrored("t"), "username: postgres", "username: "+db.name, 1) + "\n" + db.asTarget()
	p, err := mirror.Parse([]byte(file))
	must(t, err)
	for _, step := range [][2]string{
		{"CREATE ROLE $U LOGIN", "with REPLICATION"},
		{"ALTER ROLE $U REPLICATION", "GRANT CREATE ON DATABASE"},
		{"GRANT CREATE ON DATABASE $U TO $U", "GRANT SELECT"},
		{"GRANT SELECT ON t TO $U", "must own"},
		{"ALTER TABLE t OWNER TO $U", ""},
		{"CREATE PUBLICATION $U; REVOKE CREATE ON DATABASE $U FROM $U", "must own"},
		{"ALTER PUBLICATION $U ADD TABLE t; ALTER TABLE t OWNER TO postgres; GRANT SELECT ON t TO $U", ""},
	} {
		db.query(strings.ReplaceAll(step[0], "$U", db.name))
		tables, _, err := p.Check(t.Context())
		got := fmt.Sprint(err)
		if err == nil {
			got = tables[0].Problem
		}
		if !strings.Contains(got, step[1]) || step[1] == "" && got != "" {
			t.Fatalf("after %s: got %q, want %q", step[0], got, step[1])
		}
	}
	startMirror(t, file)
	db.awaitCopy("t", "TABLE t")
}

// No comparison could restore the rows that wait for the lock, so neither that nor a crash may lose them.
func TestMirrorLeavesLockedLastRowsBehind(t *testing.T) {
	db := newDatabase(t, "CREATE TABLE free (id int PRIMARY KEY); CREATE TABLE locked (id int PRIMARY KEY)")
	m, target := startMirror(t, db.mirrored(`\.*`), db.asTarget()), db.outside()
	for round, kills := range []bool{false, true} {
		m.verify("verify", "copy.locked")
		m.await("copy.locked", isLive, `"lag":0`)
		db.query(fmt.Sprintf("INSERT INTO free VALUES (%d)", 10+round))
		db.awaitCheckpoint()
		lock, err := target.Begin()
		must(t, err)
		_, err = lock.Exec("LOCK copy.locked")
		must(t, err)
		db.query(fmt.Sprintf("INSERT INTO locked VALUES (%d); TRUNCATE locked", round))
		m.await("copy.locked", "wait for the target")
		db.query(fmt.Sprintf("INSERT INTO free VALUES (%d); ALTER TABLE free ADD n%[1]d int DEFAULT 1", round))
		db.awaitCopy("free", "TABLE free")
		if kills {
			m.kill()
		}
		must(t, lock.Rollback())
		if kills {
			m.restart()
		}
		db.awaitEqual("TABLE copy.locked", fmt.Sprintf("SELECT generate_series(0, %d)", round))
	}
	m.verify("verify", "copy.free")
}
