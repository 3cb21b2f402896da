package connect_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/connecttest"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/types"
)

func TestMistakesInOptions(t *testing.T) {
	const files, topic = "connector=filesystem path=x ",
		"connector=kafka topic=t properties.bootstrap.servers=127.0.0.1:1 "
	for _, c := range [][3]string{
		{"", "", "'connector' is missing"},
		{"conector=print", "conector", "did you mean 'connector'?"},
		{"connector=filesytem", "connector", "did you mean 'filesystem'?"},
		{"connector=print", "connector", "only be written"},
		{"connector=filesystem format=csv", "", "'path' is missing"},
		{"connector=filesystem format=csv pth=x", "pth", "did you mean 'path'?"},
		{files + "format=jsn", "format", "did you mean 'json'?"},
		{files + "format=csv field-delimiter=;", "field-delimiter", "did you mean 'csv.field-delimiter'?"},
		{files + "format=csv csv.delimiter=;", "csv.delimiter", "or 'csv.field-delimiter'?"},
		{files + "format=csv csv.field-delimiter=ab", "csv.field-delimiter", "want one character"},
		{files + "format=json json.ignore-parse-errors=yes", "json.ignore-parse-errors", "want true or false"},
		{files + "format=debezium-json source.monitor-interval=1s", "source.monitor-interval", "in order"},
		{topic + "format=json", "", "set 'properties.group.id'"},
		{topic + "format=json properties.groupid=g", "properties.groupid", "did you mean 'properties.group.id'?"},
		{topic + "format=json key.format=raw key.fields=idd", "key.fields", "did you mean 'id'?"},
		{topic + "format=json scan.startup.mode=timestamp", "", "'scan.startup.timestamp-millis' is missing"},
		{topic + "value.format=json json.ignore-parse-errors=true", "json.ignore-parse-errors",
			"'value.json.ignore-parse-errors'?"},
		{"connector=datagen fields.idd.min=1", "fields.idd.min", "did you mean 'fields.id.min'?"},
		{"connector=datagen fields.id.min=2 fields.id.max=1", "fields.id.min", "greater than"},
		{"connector=datagen fields.id.kind=sequence fields.id.start=1", "", "'fields.id.end' is missing"},
		{"connector=datagen fields.id.kind=sequence fields.id.start=1 fields.id.end=3000000000", "fields.id.end",
			"no INT"},
	} {
		_, err := connect.OpenSource(connecttest.Table(connecttest.IDAndName, strings.Fields(c[0])...), nil)
		if e, ok := errors.AsType[*option.Error](err); !ok || e.Key != c[1] || !strings.Contains(e.Error(), c[2]) {
			t.Errorf("%s: got %v, want %q about the key %q", c[0], err, c[2], c[1])
		}
	}
	sink, err := connect.OpenSink(connecttest.Table(connecttest.IDAndName,
		strings.Fields(files+"format=csv auto-compaction=true sink.parallelism=3")...), false)
	if err != nil || len(sink.Warnings) != 1 || sink.Parallelism != 3 {
		t.Errorf("got %+v, %v; want a warning and parallelism 3", sink, err)
	}
}

func TestPartitionsAreWrittenAndRead(t *testing.T) {
	dir := t.TempDir()
	input, out := filepath.Join(dir, "in.json"), filepath.Join(dir, "out")
	const changes = `{"op":"c","after":{"id":1,"name":"../a=b%"}}
{"op":"u","before":{"id":1,"name":"../a=b%"},"after":{"id":2}}`
	if err := os.WriteFile(input, []byte(changes), 0o600); err != nil {
		t.Fatal(err)
	}
	from := connecttest.Table(connecttest.IDAndName, "connector=filesystem", "path="+input, "format=debezium-json")
	from.BatchRows = 1
	if got, want := connecttest.Read(t, from), []string{"+I", "-U", "+U"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	to := connecttest.Table(connecttest.IDAndName, "connector=filesystem", "path="+out, "format=debezium-json",
		"sink.compression=gzip")
	to.PartitionKeys = []string{"name"}
	sink, err := connect.OpenSink(to, false)
	if err != nil {
		t.Fatal(err)
	}
	connecttest.Transfer(t, from, []int{0, 1}, sink.Open)
	to.Columns = append(slices.Clone(connecttest.IDAndName),
		connect.Column{Name: "file", Type: types.String(), Metadata: "file.path"})
	if got, want := connecttest.Read(t, to, 1, 0),
		[]string{"+I ../a=b% 1", "-D ../a=b% 1", "+I NULL 2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := connecttest.Read(t, to, 2)[2]; !strings.HasPrefix(got, "+I "+out+"/name=__DEFAULT_PARTITION__/part-") {
		t.Errorf("the path of the last row is %s", got)
	}
}

func TestDatagen(t *testing.T) {
	columns := append(slices.Clone(connecttest.IDAndName), connecttest.Column("n", types.Of(types.TinyInt)),
		connecttest.Column("m", types.MapOf(types.Of(types.Boolean), types.DecimalOf(20, 1))))
	rows := connecttest.Read(t,
		connecttest.Table(columns, "connector=datagen", "fields.id.kind=sequence", "fields.id.start=-1",
			"fields.id.end=198",
			"fields.name.length=3", "fields.n.min=1", "fields.n.max=2", "fields.n.null-rate=0.3", "fields.m.length=40",
			"fields.m.value.min=-0.5", "fields.m.value.max=-0.5"), 0, 1, 2, 3)
	seen := map[string]bool{}
	for _, row := range rows {
		cells := strings.Fields(row)
		seen[cells[3]] = true
		if len(cells[2]) != 3 || strings.Count(row, "=-0.5") != 2 {
			t.Errorf("got %s", row)
		}
	}
	if len(rows) != 200 || !strings.HasPrefix(rows[199], "+I 198 ") || len(seen) != 3 || !seen["1"] || !seen["2"] ||
		!seen["NULL"] {
		t.Errorf("got %d rows, in which n is %v", len(rows), seen)
	}
}

func TestDatagenHasValidTimesBefore1970(t *testing.T) {
	columns := append(slices.Clone(connecttest.IDAndName), connecttest.Column("t", types.Of(types.Time)))
	rows := connecttest.Read(t,
		connecttest.Table(columns, "connector=datagen", "number-of-rows=100", "fields.t.max-past=100000 d"), 2)
	if len(rows) != 100 {
		t.Errorf("got %d rows", len(rows))
	}
	for _, row := range rows {
		if _, err := time.Parse("+I "+time.TimeOnly, row); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPrint(t *testing.T) {
	input := filepath.Join(t.TempDir(), "in.json")
	out, createErr := os.Create(filepath.Join(t.TempDir(), "out"))
	sink, err := connect.OpenSink(connecttest.Table(connecttest.IDAndName, "connector=print", "print-identifier=2"),
		false)
	const change = `{"op":"d","before":{"name":"a"}}`
	if err := errors.Join(createErr, err, os.WriteFile(input, []byte(change), 0o600)); err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	defer func(stdout *os.File) { os.Stdout = stdout }(os.Stdout)
	os.Stdout = out
	connecttest.Transfer(t, connecttest.Table(connecttest.IDAndName, "connector=filesystem", "path="+input,
		"format=debezium-json"), []int{0, 1}, sink.Open)
	if got, err := os.ReadFile(out.Name()); err != nil || string(got) != "2> -D[null, a]\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestParquetKeepsAllValues(t *testing.T) {
	dir := t.TempDir()
	input := filepath.Join(dir, "in.json")
	const full = `{"id":1,"name":"p","b":true,"d":-1.5,"day":"1969-12-31","at":"2024-01-01 00:00:00.123","raw":"",` +
		`"list":[{"f":0.5},null,{}],"m":{"a":[],"b":null,"c":["2024-01-01"]}}` + "\n"
	if err := os.WriteFile(input, []byte(strings.Repeat(full, 8)+`{"name":"q"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	date := types.Of(types.Date)
	columns := append(slices.Clone(connecttest.IDAndName), connecttest.Column("b", types.Of(types.Boolean)),
		connecttest.Column("d", types.DecimalOf(30, 2)),
		connecttest.Column("day", date), connecttest.Column("at", types.Type{Kind: types.Timestamp, Precision: 3}),
		connecttest.Column("raw", types.Bytes()),
		connecttest.Column("list", types.ArrayOf(types.RowOf(types.Field{Name: "f", Type: types.Of(types.Float)}))),
		connecttest.Column("m", types.MapOf(types.String(), types.ArrayOf(date))))
	from := connecttest.Table(columns, "connector=filesystem", "path="+input, "format=json")
	to := connecttest.Table(columns, "connector=filesystem", "path="+filepath.Join(dir, "out"), "format=parquet")
	to.PartitionKeys = []string{"name"}
	sink, err := connect.OpenSink(to, false)
	if err != nil {
		t.Fatal(err)
	}
	connecttest.Transfer(t, from, from.AllColumns(), sink.Open)
	for _, some := range [][]int{to.AllColumns(), {1}} {
		if got, want := connecttest.Read(t, to, some...), connecttest.Read(t, from, some...); len(got) != 9 ||
			!slices.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}
