//go:build e2e

package sqlconnectors

import (
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/sql/mirror"
	"github.com/flink-go/flink-go/internal/testkit/mysqltest"
)

const ownSource = "would write to its own source"

// problemsOf returns what flink-go check says against the tables of a file.
func problemsOf(t *testing.T, file ...string) string {
	t.Helper()
	p, err := mirror.Parse([]byte(strings.Join(file, "\n")))
	must(t, err)
	tables, _, err := p.Check(t.Context())
	must(t, err)
	var problems strings.Builder
	for _, table := range tables {
		problems.WriteString(table.Problem)
	}
	return problems.String()
}

// sparesItsSource takes a mirror whose filter would delete all rows of its source.
func sparesItsSource(t *testing.T, table, source, sink string) {
	file := []string{source, sink, "transform: [{source-table: " + table + ", filter: id < 0}]"}
	if !strings.Contains(problemsOf(t, file...), ownSource) {
		t.Error("check accepts the file")
	}
	m := startMirror(t, file...)
	m.await(table, hasFailed, ownSource)
	_, err := m.ask("resync", table)
	must(t, err)
	m.await(table, hasFailed, ownSource, "mirror resync")
	m.kill()
}

func TestNoJobWritesItsSourceInPostgreSQL(t *testing.T) {
	const schema = `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF t DEFAULT;
		ALTER TABLE t REPLICA IDENTITY FULL; ALTER TABLE part REPLICA IDENTITY FULL;`
	db, other := newDatabase(t, schema+"INSERT INTO t VALUES (1)"), newDatabase(t, schema)
	into := func(db database) string {
		return "sink: {type: postgres, username: postgres, password: dummy, url: 'jdbc:postgresql://localhost:" +
			postgresPort + "/" + db.name + "?sslmode=disable'}"
	}
	sparesItsSource(t, "public.t", db.mirrored("t"), into(db))
	const toNewTable = "route: [{source-table: public.t, sink-table: public.t2}]"
	if !strings.Contains(problemsOf(t, db.mirrored(`\.*`), into(db), toNewTable), ownSource) {
		t.Error("the mirror would create a table that it then captures")
	}
	for i, name := range []string{"T", "public.part"} {
		source := "CREATE TABLE a" + db.cdc("t", fmt.Sprint("slot.name=", db.name, "_", i))
		wantError(t, "SET 'execution.checkpointing.interval' = '1 h';"+source+"CREATE TABLE b"+
			strings.Replace(db.jdbc(name), "127.0.0.1", "localhost", 1)+"INSERT INTO b SELECT id + 1 FROM a", ownSource)
	}
	db.awaitEqual("TABLE t", "VALUES (1)")
	startMirror(t, db.mirrored("t"), into(other))
	other.awaitEqual("TABLE t", "VALUES (1)")
}

func TestMirrorSparesASourceBehindItsTarget(t *testing.T) {
	db := newDatabase(t, `CREATE SCHEMA o; CREATE TABLE o.parent (id int PRIMARY KEY);
		CREATE TABLE o.top (id int PRIMARY KEY); CREATE TABLE o.restricted (id int PRIMARY KEY);
		CREATE TABLE o.middle (id int PRIMARY KEY REFERENCES o.top ON DELETE CASCADE);
		CREATE TABLE t (id int PRIMARY KEY REFERENCES o.middle ON DELETE CASCADE, r int REFERENCES o.restricted)
			INHERITS (o.parent);
		CREATE VIEW o.near AS TABLE t; CREATE VIEW o.far AS TABLE o.near;
		CREATE FOREIGN DATA WRAPPER w; CREATE SERVER s FOREIGN DATA WRAPPER w;
		CREATE FOREIGN TABLE o.remote (id int) SERVER s;
		INSERT INTO o.top VALUES (1); INSERT INTO o.middle VALUES (1); INSERT INTO t VALUES (1)`)
	into := func(table string) []string {
		return []string{
			db.mirrored("t"), "transform: [{source-table: public.t, filter: id < 0}]",
			"route: [{source-table: public.t, sink-table: o." + table + "}]",
			"sink: {type: postgres, existing-rows: replace, username: postgres, password: dummy, " +
				"url: 'jdbc:postgresql://localhost:" + postgresPort + "/" + db.name + "?sslmode=disable'}",
		}
	}
	for table, want := range map[string]string{
		"parent": ownSource, "top": ownSource, "far": ownSource, "remote": "foreign table", "restricted": "", "fresh": "",
	} {
		got := problemsOf(t, into(table)...)
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", table, got, want)
		}
	}
	startMirror(t, into("far")...).await("o.far", hasFailed, ownSource)
	db.awaitEqual("SELECT id FROM t", "VALUES (1)")
}

func TestMirrorSparesASourceThatComesBehindItsTarget(t *testing.T) {
	db := newDatabase(t, `CREATE SCHEMA o; CREATE TABLE heir (id int PRIMARY KEY); INSERT INTO heir VALUES (1), (2);
		CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE o.parted (id int PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE part PARTITION OF o.parted DEFAULT`)
	into := func(table string) []string {
		return []string{
			db.mirrored("(t|heir|part)"),
			"route: [{source-table: public.t, sink-table: o." + table + "}, " +
				"{source-table: public.(heir|part), sink-table: o.$1}]",
			"sink: {type: postgres, existing-rows: replace, username: postgres, password: dummy, " +
				"url: 'jdbc:postgresql://localhost:" + postgresPort + "/" + db.name + "?sslmode=disable'}",
		}
	}
	got := problemsOf(t, into("parted")...)
	if !strings.Contains(got, ownSource) {
		t.Errorf("a target with a captured partition: got %q", got)
	}
	m := startMirror(t, into("t")...)
	m.await("o.t", isLive)
	db.query("INSERT INTO t VALUES (1), (2)")
	db.awaitEqual("SELECT id FROM o.t", "VALUES (1), (2)") // The session of the table is open now.
	db.query("ALTER TABLE heir ADD FOREIGN KEY (id) REFERENCES o.t ON DELETE CASCADE; DELETE FROM t WHERE id = 1")
	m.await("o.t", hasFailed, ownSource)
	db.awaitEqual("SELECT id FROM heir", "VALUES (1), (2)")
}

func TestMirrorSparesASourceBehindACascadeInMySQL(t *testing.T) {
	for _, version := range mysqltest.Versions() {
		t.Run(version, func(t *testing.T) {
			server := mysqltest.Shared(t, version)
			db := server.Database(t, `CREATE TABLE top (id INT PRIMARY KEY); CREATE TABLE restricted LIKE top;
				CREATE TABLE middle (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES top (id) ON DELETE CASCADE);
				CREATE TABLE t (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES middle (id) ON DELETE CASCADE,
					FOREIGN KEY (id) REFERENCES restricted (id))`)
			into := func(table string) string {
				return problemsOf(t, mirroredMySQL(server, db.Name+".t"), intoMySQL(server),
					"route: [{source-table: "+db.Name+".t, sink-table: "+db.Name+"."+table+"}]")
			}
			cascading, restricted := into("top"), into("restricted")
			if !strings.Contains(cascading, ownSource) || restricted != "" {
				t.Errorf("got %q with a cascade, and %q without one", cascading, restricted)
			}
		})
	}
}

func intoMySQL(server *mysqltest.Server) string {
	return "sink: {type: mysql, username: root, password: '', url: 'jdbc:mysql://localhost:" + server.Port +
		"/other?useSSL=false'}"
}

func TestNoJobWritesItsSourceInMySQL(t *testing.T) {
	for _, version := range mysqltest.Versions() {
		t.Run(version, func(t *testing.T) {
			server := mysqltest.Shared(t, version)
			db := server.Database(t, "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)")
			sparesItsSource(t, db.Name+".t", mirroredMySQL(server, db.Name+".t"), intoMySQL(server))
			sink := "CREATE TABLE b" + with("connector=jdbc", "table-name=t",
				"url="+strings.Replace(db.URL(), "127.0.0.1", "localhost", 1)) + "INSERT INTO b SELECT 2 FROM a"
			wantError(t, "CREATE TABLE a"+capturing(db, "t")+sink, ownSource)
			db.Want("SELECT * FROM t", "1")
			run(t, "CREATE TABLE a"+capturing(db, "t", "scan.startup.mode=snapshot")+sink)
			db.Want("SELECT * FROM t", "1; 2")
		})
	}
}

func TestMirrorSparesThePrimaryOfItsSource(t *testing.T) {
	sparesThePrimary(t, "8.4", "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_USER = 'root', "+
		"SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1, SOURCE_PORT = ")
	sparesThePrimary(t, "mariadb", "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_USER = 'root', MASTER_PORT = ")
}

func sparesThePrimary(t *testing.T, version, follow string) {
	primary, replica := mysqltest.Start(t, version), mysqltest.Start(t, version)
	db, admin := primary.Database(t, "CREATE TABLE t (id INT PRIMARY KEY)"), replica.Open(t, "")
	admin.Exec(follow + primary.Port + "; START REPLICA")
	admin.Await("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = '" + db.Name + "'")
	file := []string{mirroredMySQL(replica, db.Name+".t"), intoMySQL(primary)}
	before := problemsOf(t, file...)
	admin.Exec("STOP REPLICA")
	after := problemsOf(t, file...)
	if !strings.Contains(before, ownSource) || after != "" {
		t.Errorf("got %q for a replica, and %q once it is promoted", before, after)
	}
}

// asTargetOfMySQL is like asTarget.
func (db database) asTargetOfMySQL() string {
	return strings.ReplaceAll(db.asTarget(), "public.", `\w+.`)
}

func TestMirrorKeepsATableThatItCannotSee(t *testing.T) {
	for _, version := range mysqltest.Versions() {
		t.Run(version, func(t *testing.T) {
			server, target := mysqltest.Shared(t, version), newDatabase(t, "")
			db := server.Database(t, `CREATE TABLE a (id INT PRIMARY KEY); CREATE TABLE busy LIKE a; CREATE TABLE quiet LIKE a;
				INSERT INTO a VALUES (1); INSERT INTO quiet VALUES (1)`)
			exec := func(sql string) { db.Exec(strings.ReplaceAll(sql, "$U", db.Name)) }
			exec("CREATE USER $U; GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO $U; GRANT SELECT ON a TO $U")
			m := startMirror(t, strings.Replace(mirroredMySQL(server, db.Name+`.\.*`), "root", db.Name, 1),
				target.asTargetOfMySQL(), behavior("evolve"))
			target.awaitCopy("a", "SELECT 1 AS id")
			exec("REVOKE SELECT ON a FROM $U; ALTER TABLE a COMMENT 'x'; UPDATE a SET id = 2; INSERT INTO busy VALUES (1)")
			m.await("copy.a", hasFailed, "cannot see it")
			m.await("copy.busy", "left-out", "cannot see it")
			m.restart()
			m.await("copy.a", hasFailed, "cannot see it")
			target.awaitCopy("a", "SELECT 1 AS id")
			exec("GRANT SELECT ON *.* TO $U")
			target.awaitCopy("a", "SELECT 2 AS id")
			target.awaitCopy("busy", "SELECT 1 AS id")
			target.awaitCopy("quiet", "SELECT 1 AS id")
			exec("ALTER TABLE a ADD n INT DEFAULT 1; DROP TABLE a; RENAME TABLE busy TO moved")
			target.awaitEqual("SELECT tablename FROM pg_tables WHERE schemaname = 'copy'", "VALUES ('quiet'), ('moved')")
		})
	}
}

func TestMirrorAsksBeforeItDeletesMuch(t *testing.T) {
	const fill = "INSERT INTO t SELECT generate_series(1, 200) ON CONFLICT DO NOTHING"
	db := newDatabase(t, "CREATE TABLE t (id int PRIMARY KEY);"+fill)
	m := startMirror(t, db.mirrored("t"), db.asTarget(), behavior("evolve"))
	db.awaitCopy("t", "TABLE t")
	for _, logged := range []string{"TRUNCATE t", "ALTER TABLE t ADD n int DEFAULT 1; DELETE FROM t WHERE id > 9"} {
		for _, statement := range []string{logged, fill} {
			db.query(statement)
			db.awaitCopy("t", "TABLE t")
		}
	}
	m.verify("verify", "copy.t")
	m.await("copy.t", isLive, `"lag":0`)
	db.awaitCheckpoint()
	m.file += "\ntransform: [{source-table: public.t, filter: id <= 20}]"
	m.restart()
	m.await("copy.t", hasFailed, "lacks 180 of its 200 rows", "verify --repair")
	db.awaitCopy("t", "TABLE t")
	_, err := m.ask("repair", "copy.t")
	must(t, err)
	m.await("copy.t", isLive, `"rows":20,"differ":0`, `"filtered":180`)
	db.awaitCopy("t", "SELECT * FROM t WHERE id <= 20")

	db.awaitCheckpoint()
	m.file = strings.Replace(m.file, "id <= 20", "id <= 17", 1)
	m.restart()
	db.awaitCopy("t", "SELECT * FROM t WHERE id <= 17")
	m.awaitWarning("a comparison deletes rows that only the target has")
}

func (m *mirrorJob) awaitWarning(text string) {
	client, err := rest.New("127.0.0.1:"+m.port, rest.Options{})
	must(m.t, err)
	defer client.Close()
	jobs, err := client.Jobs(m.t.Context())
	must(m.t, err)
	eventually(m.t, func() error {
		warnings, err := client.Warnings(m.t.Context(), jobs[0].ID)
		if err == nil && !strings.Contains(fmt.Sprint(warnings), text) {
			err = fmt.Errorf("the job has the warnings %v", warnings)
		}
		return err
	})
}

func TestMirrorFailsATableWhoseKeysCollide(t *testing.T) {
	db := newDatabase(t, `CREATE TABLE shard1 (id int PRIMARY KEY, v text);
		CREATE TABLE shard2 (LIKE shard1 INCLUDING ALL);
		INSERT INTO shard1 VALUES (1, 'a'), (2, 'a'); INSERT INTO shard2 VALUES (1, 'a')`)
	m := startMirror(t, db.mirrored(`\.*`), db.asTarget())
	m.await("copy.shards", hasFailed, "collide", "id = 1", "__table_name__")
	db.query("UPDATE shard2 SET id = 3")
	m.await("copy.shards", isLive)

	// The deletion follows the insertion, and so hits the row that has moved.
	db.query("INSERT INTO shard2 VALUES (2, 'b'); DELETE FROM shard1 WHERE id = 2; INSERT INTO shard1 VALUES (4, 'a')")
	db.awaitCopy("shards", "TABLE shard1 UNION ALL TABLE shard2")
	db.query("INSERT INTO shard1 VALUES (3, 'c')")
	m.await("copy.shards", hasFailed, "collide", "id = 3")

	m.kill()
	db.query("DROP TABLE copy.shards")
	m.file += `
transform: [{source-table: 'public.shard\d', projection: '*, __table_name__ AS shard', primary-keys: 'shard, id'}]`
	m.restart()
	db.awaitCopy("shards", "SELECT *, 'shard1' AS shard FROM shard1 UNION ALL SELECT *, 'shard2' FROM shard2")
}

func TestMirrorFailsKeysThatCollideInMySQL(t *testing.T) {
	server := mysqltest.Shared(t, mysqltest.Versions()[0])
	db := server.Database(t, `CREATE TABLE cased (id VARCHAR(9) COLLATE utf8mb4_bin PRIMARY KEY);
		CREATE TABLE users (id INT PRIMARY KEY, n INT); INSERT INTO cased VALUES ('a'), ('A');
		INSERT INTO users VALUES (1, 7), (2, 7)`)
	target := server.Database(t, "CREATE TABLE cased (id VARCHAR(9) PRIMARY KEY) COLLATE utf8mb4_general_ci")
	m := startMirror(t, mirroredMySQL(server, db.Name+`.\.*`), intoMySQL(server),
		`route: [{source-table: '\w+.(\w+)', sink-table: `+target.Name+`.$1}]`,
		`transform: [{source-table: '\w+.users', primary-keys: n}]`)
	m.await(target.Name+".users", hasFailed, "collide", "n = 7", "primary-keys")
	m.await(target.Name+".cased", hasFailed, "collide", "binary collation")
	target.Exec("DROP TABLE cased")
	m.await(target.Name+".cased", isLive)
	target.Want("SELECT * FROM cased ORDER BY id", "A; a")
}

// More keys differ than a verification shows, and the one that collides sorts after them.
func TestMirrorFailsPaddedKeysThatBeginToCollide(t *testing.T) {
	server := mysqltest.Shared(t, mysqltest.Versions()[0])
	db := newDatabase(t, `CREATE TABLE t (id text PRIMARY KEY, n int);
		INSERT INTO t SELECT i, 1 FROM generate_series(100, 300) i`)
	target := server.Database(t, `CREATE TABLE t (id VARCHAR(9) PRIMARY KEY, n INT) COLLATE utf8mb4_bin;
		CREATE TRIGGER i BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 0;
		CREATE TRIGGER u BEFORE UPDATE ON t FOR EACH ROW SET NEW.n = 0`)
	m := startMirror(t, db.mirrored("t"), intoMySQL(server), routeTo(target.Name+".t"))
	m.await(target.Name+".t", isLive, "keys can collide")
	db.query("INSERT INTO t VALUES ('300 ', 1)")
	m.await(target.Name+".t", hasFailed, "takes id = 300")
}
