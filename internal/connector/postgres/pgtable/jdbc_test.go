package pgtable

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/internal/connector/postgres"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/connecttest"
	"github.com/flink-go/flink-go/internal/sql/types"
)

func TestPostgresOptions(t *testing.T) {
	const named = connecttest.CDCTable + "table-name=t slot.name=a "
	for given, want := range map[string]string{
		connecttest.CDCTable + "table-name=My-Table":        "uses the slot flink_d_s_my_table",
		connecttest.CDCTable + "table-name=t.* slot.name=a": "patterns are not supported",
		named + "hostnme=a":                            "did you mean 'hostname'?",
		named + "debezium.x=1":                         "Debezium would ignore it too",
		named + "debezium.max.batch.size=1":            "'debezium.max.batch.size' has no effect",
		named + "debezium.column.exclude.list=a":       "select rows and columns in the query",
		named + "debezium.skipped.operations=d,x":      "a list of c, u, d and t",
		named + "debezium.database.gssEncMode=require": "use sslmode",
		named + "debezium.database.user=other":         "differs from 'username'",
		named + "debezium.hstore.handling.mode=json":   "not as JSON",
		named + "debezium.database.options=--DateStyle=SQL": "DateStyle in 'debezium.database.options' has " +
			"no effect",
		connecttest.JDBCTable + "h/?options=-c+statement_timeout=5min": "statement_timeout in 'options' has no effect",
		connecttest.JDBCTable + "h/?sslmode=verify-ca":                 "any public CA",
		connecttest.JDBCTable + "h/d;password=x":                       "parameters after a ?",
		"connector=jdbc table-name=t url=jdbc:oracle://h/d":            "only PostgreSQL, MySQL and MariaDB",
		connecttest.JDBCTable + "h/?a=1":                               "the parameter 'a' in 'url' has no effect",
		connecttest.JDBCTable + "h/?prepareThreshold=0": "the parameter 'prepareThreshold' in 'url' " +
			"has no effect",
		connecttest.JDBCTable + "h/?gssencmode=require":                  "use sslmode",
		connecttest.JDBCTable + "h/?sslfactory=com.example.Pinned":       "unknown sslfactory",
		connecttest.JDBCTable + "h/?requireAuth=md5,!none":               "each with ! before it or none",
		connecttest.JDBCTable + "h/ scan.partition.column=id":            "'scan.partition.num' is missing",
		connecttest.JDBCTable + "h/ lookup.cache.caching-missing-key=no": "true or false",
	} {
		src, err := connect.OpenSource(connecttest.Table(connecttest.IDAndName, strings.Fields(given)...), nil)
		if err == nil {
			err = errors.New(strings.Join(src.Warnings, "; "))
		}
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", given, err, want)
		}
	}
}

func TestURLParametersBecomeSettings(t *testing.T) {
	for given, want := range map[string]string{
		"channelBinding=require&requireAuth=!none,!md5": "channel_binding='require' require_auth='!none,!md5'",
		"channel_binding=require":                       "channel_binding='require'",
		"ssl":                                           "sslmode='verify-full'",
		"ssl=true&SSLMODE=require":                      "sslmode='require'",
		"ssl=true&sslfactory=" + nonValidatingFactory:   "sslmode='require'",
		"sslmode=require&sslfactory=" + javaFactory:     "sslmode='verify-ca'",
		"targetServerType=secondary":                    "target_session_attrs='read-only'",
		"targetServerType=preferPrimary":                "",
		"connectTimeout=9&loginTimeout=4":               "connect_timeout='4'",
		"user=a&password=it's&sslpassword=b":            `password='it\'s' sslpassword='b' user='a'`,
	} {
		c, err := connect.Open(connecttest.Table(connecttest.IDAndName,
			strings.Fields(connecttest.JDBCTable+"h/?"+given)...))
		if err != nil {
			t.Fatalf("%s: %v", given, err)
		}
		dsn, err := c.(*jdbc).dsn()
		words := slices.DeleteFunc(strings.Fields(dsn), func(w string) bool { return w == "host='h'" || w == "port='5432'" })
		slices.Sort(words)
		if err != nil || strings.Join(words, " ") != want {
			t.Errorf("%s: got %s, %v; want %s", given, words, err, want)
		}
	}
	_, err := connect.OpenSink(connecttest.Table(connecttest.IDAndName,
		strings.Fields(connecttest.JDBCTable+"h/?readOnly=true")...), false)
	if err == nil || !strings.Contains(err.Error(), "readOnly=true") {
		t.Errorf("a sink with readOnly: got %v", err)
	}
}

func TestWhichTablesShareASlot(t *testing.T) {
	for _, c := range []struct {
		second         string
		inJob, inQuery bool
		refusal        string
	}{
		{"table-name=b slot.name=s", true, true, ""},
		{"table-name=b slot.name=other", false, true, ""},
		{"table-name=b slot.name=s hostname=127.0.0.2", false, false, ""},
		{"table-name=b slot.name=s scan.startup.mode=snapshot", false, false, ""},
		{"table-name=b slot.name=s scan.startup.mode=latest-offset", true, false, "differ in 'scan.startup.mode'"},
		{"table-name=b slot.name=s username=other", true, false, "differ in the user"},
		{"table-name=a slot.name=s", true, false, "through the same slot"},
	} {
		a := connecttest.Table(connecttest.IDAndName, strings.Fields(connecttest.CDCTable+"table-name=a slot.name=s")...)
		b := connecttest.Table(connecttest.IDAndName, strings.Fields(connecttest.CDCTable+c.second)...)
		both := []*connect.Table{a, b}
		inJob, inQuery, refusal := len(connect.ReadTogether(both, false)) == 1,
			len(connect.ReadTogether(both, true)) == 1, ""
		if inJob {
			refusal = strings.Join(connect.OpenTogether(both, [][]int{nil, nil}).Faults, "; ")
		}
		if inJob != c.inJob || inQuery != c.inQuery || !strings.Contains(refusal, c.refusal) ||
			refusal != "" && c.refusal == "" {
			t.Errorf("%s: shared in a job: %t, in a query: %t; %s", c.second, inJob, inQuery, refusal)
		}
	}
}

func TestKeysThatPostgreSQLKeeps(t *testing.T) {
	const oidUUID, oneDigit = 2950, 10<<16 + 1 + 4 // the modifier of numeric(10, 1)
	for _, c := range []struct {
		typ    types.Type
		column postgres.KeyColumn
		want   bool
	}{
		{types.String(), postgres.KeyColumn{Type: oidText, Bytewise: true}, true},
		{types.String(), postgres.KeyColumn{Type: oidText}, false},
		{types.String(), postgres.KeyColumn{Type: oidUUID, Bytewise: true}, false},
		{types.String(), postgres.KeyColumn{Type: oidInt4}, false},
		{types.Type{Kind: types.Decimal, Scale: 1}, postgres.KeyColumn{Type: oidNumeric, Modifier: oneDigit}, true},
		{types.Type{Kind: types.Decimal, Scale: 2}, postgres.KeyColumn{Type: oidNumeric, Modifier: oneDigit}, false},
		{types.Type{Kind: types.Timestamp, Precision: 3}, postgres.KeyColumn{Type: oidTimestamp, Modifier: -1}, true},
		{types.Type{Kind: types.Timestamp, Precision: 3}, postgres.KeyColumn{Type: oidTimestamp}, false},
	} {
		if keepsKey(c.typ, c.column, true) != c.want {
			t.Errorf("%v in %+v: want %t", c.typ, c.column, c.want)
		}
	}
}
