package icebergtable_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/sql/session"
)

// plan returns the warnings and the error of a script, in which the catalog lake is empty.
func plan(t *testing.T, script string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method != http.MethodGet:
			t.Errorf("planning has sent %s %s", r.Method, r.URL)
		case strings.Contains(r.URL.Path, "/tables/"):
			http.NotFound(w, r)
		default:
			fmt.Fprint(w, "{}")
		}
	}))
	defer server.Close()
	script = "CREATE CATALOG lake WITH ('type' = 'iceberg', 'uri' = 'URI'); USE CATALOG lake;\n" + script
	var warnings []string
	_, err := session.NewPlan(session.Script{Text: []byte(strings.ReplaceAll(script, "URI", server.URL))}, nil,
		func(text string) { warnings = append(warnings, text) })
	return fmt.Sprint(warnings, err)
}

func TestStatementsAreCheckedBeforeAnythingIsCreated(t *testing.T) {
	const (
		accepted = "[] <nil>"
		catalog  = "CREATE CATALOG c WITH ('type' = 'iceberg', "
		hinted   = "CREATE TABLE t (n INT); SELECT * FROM t /*+ OPTIONS("
		altered  = "CREATE TABLE t (id INT PRIMARY KEY NOT ENFORCED, p INT, f FLOAT, d DECIMAL(10, 2), " +
			"l ARRAY<ROW<x INT>>, m MAP<INT, INT>) PARTITIONED BY (p); ALTER TABLE t "
	)
	for _, c := range []struct{ script, want string }{
		{
			catalog + "'catalog-impl' = 'org.apache.iceberg.rest.RESTCatalog', 'uri' = 'URI', 'property-version' = '1', " +
				"'io-impl' = 'org.apache.iceberg.aws.s3.S3FileIO', 's3.region' = 'r', 'client.region' = 'r', " +
				"'header.X-Iceberg-Access-Delegation' = 'vended-credentials', 'credential' = '${env:UNSET}')",
			accepted,
		},
		{catalog + "'catalog-type' = 'hadoop', 'warehouse' = '/w')", "only REST catalogs"},
		{catalog + "'catalog-impl' = 'org.apache.iceberg.aws.glue.GlueCatalog')", "only REST catalogs"},
		{catalog + "'uri' = 'thrift://localhost:9083')", "must look like https://"},
		{catalog + "'warehouse' = 'w')", "'uri' is missing"},
		{catalog + "'uri' = 'URI', 'tokn' = 'x')", "did you mean 'token'?"},
		{catalog + "'catalog-type' = 'glue')", "'rest.sigv4-enabled' = 'true', 'rest.signing-name' = 'glue'"},
		{
			catalog + "'catalog-type' = 'rest', 'uri' = 'URI', 'rest.sigv4-enabled' = 'true', " +
				"'rest.signing-name' = 'glue', 'warehouse' = '123456789012')",
			accepted,
		},
		{catalog + "'uri' = 'URI', 'rest.auth.type' = 'sigv4', 'rest.access-key-id' = 'k')", "go together"},
		{catalog + "'uri' = 'URI', 'client.assume-role.arn' = 'r')", "only for a catalog with SigV4"},
		{catalog + "'uri' = 'URI', 'rest.auth.basic.username' = 'x')", "use 'token', 'credential' or"},
		{catalog + "'header.Authorization' = 'Bearer hidden', 'uri' = 'x')", "'header.Authorization' = '******'"},
		{catalog + "'uri' = 'URI', 'cache.expiration-interval-ms' = '1')", "has no effect"},
		{"CREATE TABLE t (n INT) WITH ('anything' = 'x', 'format-version' = '3')", accepted},
		{"CREATE TABLE t (n INT) WITH ('format-version' = '4')", "want 1, 2 or 3"},
		{"CREATE TABLE t (n INT) WITH ('sink.parallelism' = 'x')", "want a whole number"},
		{"CREATE TABLE t (n INT, m AS n)", "only physical columns"},
		{"CREATE TABLE t (ts TIMESTAMP(3), WATERMARK FOR ts AS ts)", "has no WATERMARK"},
		{"CREATE TABLE t (f DOUBLE PRIMARY KEY NOT ENFORCED)", "cannot be part of the primary key"},
		{"CREATE TABLE t AS SELECT INTERVAL '1' DAY AS i", "cannot be stored in Iceberg"},
		{"CREATE TABLE t (d DATE) PARTITIONED BY (hours(d))", "hour does not apply"},
		{"CREATE TABLE t (a ARRAY<INT>) PARTITIONED BY (a)", "identity does not apply"},
		{"CREATE TABLE t (d DATE) PARTITIONED BY (day(d), month(d))", "PARTITIONED BY"},
		{"CREATE TABLE t (d DATE) PARTITIONED BY (day(e))", "unknown stored column e"},
		{"CREATE TABLE t (n INT) PARTITIONED BY (bucket(0, n))", "from 1 to"},
		{"CREATE TABLE t (d DATE, d_day INT) PARTITIONED BY (day(d), bucket(d, 2))", accepted},
		{hinted + "'snapshot-id' = '1', 'tag' = 'x') */", "each choose a snapshot"},
		{hinted + "'branch' = 'b', 'tag' = 'x') */", "each choose a snapshot"},
		{hinted + "'snapshot-id' = '00') */", "want the ID of a snapshot"},
		{hinted + "'snapshot-id' = '1', 'streaming' = 'true') */", "does not go with 'streaming'"},
		{hinted + "'start-snapshot-id' = '1') */", "is for a stream"},
		{hinted + "'end-snapshot-id' = '1') */", "is not supported"},
		{
			hinted + "'streaming' = 'true', 'streaming-changelog' = 'true', 'streaming-skip-overwrite-snapshots' = 'true') */",
			"skips no commit",
		},
		{"CREATE TABLE t (n INT) WITH ('streaming-changelog' = 'true'); SELECT * FROM t", accepted},
		{hinted + "'monitor-interval' = '1 s') */", "'streaming' is not set"},
		{hinted + "'streaming' = 'true', 'monitor-interval' = '0 s') */", "above 0"},
		{hinted + "'streaming' = 'true', 'starting-strategy' = 'INCREMENTAL_FROM_SNAPSHOT_ID') */", "is missing"},
		{
			hinted + "'streaming' = 'true', 'start-snapshot-id' = '1', 'start-snapshot-timestamp' = '1') */",
			"does not apply",
		},
		{"CREATE TABLE t (n INT PRIMARY KEY NOT ENFORCED) WITH ('streaming' = 'true'); SELECT * FROM t", "only appended"},
		{
			"CREATE TABLE t (s VARCHAR(3)); ALTER TABLE t ADD (s CHAR(1), n INT); SELECT n FROM t",
			"has the column s already] <nil>",
		},
		{"CREATE TABLE t (s STRING); ALTER TABLE t ADD s INT", "has a column s already"},
		{altered + "MODIFY (id BIGINT, f DOUBLE FIRST, d DECIMAL(30, 2), l ARRAY<ROW<y DATE, x BIGINT>>)", accepted},
		{altered + "MODIFY m MAP<INT, BIGINT>; ALTER TABLE t RENAME id TO k; ALTER TABLE t DROP (f, d)", accepted},
		{altered + "MODIFY d DECIMAL(14, 4)", "DROP the column, ADD it"},
		{altered + "MODIFY d DECIMAL(9, 2)", "cannot change from"},
		{altered + "MODIFY id STRING", "cannot change from"},
		{altered + "MODIFY f ROW<f FLOAT>", "cannot change from"},
		{altered + "MODIFY m MAP<BIGINT, INT>", "cannot change from"},
		{altered + "MODIFY m MAP<INT, INT NOT NULL>", "cannot be NOT NULL"},
		{altered + "MODIFY f FLOAT NOT NULL", "cannot be NOT NULL"},
		{altered + "ADD n INT NOT NULL", "cannot be NOT NULL"},
		{altered + "MODIFY l ARRAY<ROW<y INT>>", "`l.element.x` cannot be dropped or renamed"},
		{altered + "DROP id", "id cannot be dropped"},
		{altered + "DROP p", "p cannot be dropped"},
		{altered + "DROP PRIMARY KEY", "cannot change the name or the primary key"},
		{altered + "RENAME f TO d", "two columns are named d"},
		{altered + "RENAME gone TO f", "has the column f already] <nil>"},
		{altered + "RENAME gone TO other", "unknown column gone"},
		{altered + "DROP gone", "has no column gone] <nil>"},
		{
			"SET 'execution.savepoint.path' = '/s';" + altered + "DROP f; INSERT INTO t (id) VALUES (1)",
			"drops a column of table t",
		},
		{
			"SET 'execution.state-recovery.path' = '/s'; CREATE TABLE t (n INT); DROP TABLE t; CREATE TABLE t AS SELECT 1",
			"lack",
		},
		{
			"CREATE TEMPORARY TABLE t (d DATE, n INT) PARTITIONED BY (day(d)) WITH ('connector' = 'filesystem', " +
				"'path' = 'p', 'format' = 'csv'); SELECT * FROM t",
			"has no transforms",
		},
	} {
		if got := plan(t, c.script); !strings.Contains(got, c.want) {
			t.Errorf("%s:\n got %s\nwant %s", c.script, got, c.want)
		}
	}
}
