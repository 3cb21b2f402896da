package iceberg

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	ice "github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/flink-go/flink-go/api/stream"
)

// readAs writes a Parquet file, and reads it as a table with these fields.
func readAs[Record, Stored any](t *testing.T, fields string, rows ...Stored) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "data")
	if err := parquet.WriteFile(name, rows); err != nil {
		t.Fatal(err)
	}
	table := tableWith(t, `,"schema":{"type":"struct","fields":[`+fields+`]}`)
	tasks := []Task{{File: DataFile{Path: "file:" + name}}}
	records, err := ReadTasks(t.Context(), table, tasks, reflect.TypeFor[Record]())
	if err != nil {
		return err.Error()
	}
	var all []any
	for _, r := range records {
		all = append(all, r.Interface())
	}
	text, _ := json.Marshal(all)
	return string(text)
}

func TestAbsentAndUnfitColumns(t *testing.T) {
	type point struct {
		X int32 `parquet:"x,id(3)"`
	}
	type stored struct {
		A *int32 `parquet:"a,id(1),optional"`
		P *point `parquet:"p,id(2),optional"`
	}
	type scalar struct{ V *int64 }
	type nested struct{ V *struct{ Y *string } }
	rows := []stored{{new(int32(1)), &point{2}}, {}}
	field := func(id int, rest string) string {
		return fmt.Sprintf(`{"id":%d,"name":"v","required":false,%s}`, id, rest)
	}
	const y = `"type":{"type":"struct","fields":[{"id":8,"name":"y","required":false,
		"type":"decimal(20,1)","initial-default":"-1.5"}]}`
	for _, c := range [][2]string{
		{readAs[scalar](t, field(9, `"type":"long","initial-default":9007199254740993`), rows[0]), `9007199254740993}`},
		{readAs[nested](t, field(2, y), rows...), `[{"V":{"Y":"-1.5"}},{"V":null}]`},
		{readAs[nested](t, field(9, y), rows[0]), `[{"V":null}]`},
		{readAs[nested](t, field(9, y+`,"initial-default":{}`), rows[0]), `[{"V":{"Y":"-1.5"}}]`},
		{readAs[scalar](t, field(9, `"type":"long","required":true`), rows...), `lacks the required column "v"`},
		{readAs[scalar](t, field(1, `"type":"long","required":true`), rows...), `"v": it is required, but null`},
		{readAs[struct{ V int64 }](t, field(1, `"type":"long"`), rows...), `column "v" is null: make its field a pointer`},
		{readAs[struct{ V *string }](t, field(1, `"type":"string"`), rows...), `cannot be read as string`},
		{readAs[scalar](t, field(2, `"type":"long"`), rows...), `not stored as a single long`},
		{readAs[scalar](t, field(1, `"type":"variant"`), rows...), `of type variant cannot be read`},
		{readAs[struct{ W *int64 }](t, field(1, `"type":"long"`), rows...), `no column for field`},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

func TestStatisticsOfEachTypePrune(t *testing.T) {
	for typ, values := range map[string][3]string{
		"boolean": {"false", "false", "true"}, "int": {"-2", "1", "2"}, "long": {"-2", "1", "2"},
		"float": {"-2", "1", "1.5"}, "double": {"-2", "1", "1.5"}, "string": {"", "z", "é"},
		"binary": {"00", "7F", "80"}, "fixed[1]": {"00", "7F", "80"},
		"decimal(9,1)": {"-200", "-0.1", "0"}, "decimal(38,1)": {"-200", "-0.1", "0"},
		"date": {"1960-01-01", "1970-01-01", "1970-01-02"}, "time": {"00:00:00", "10:00:00", "10:00:00.000001"},
		"timestamp":      {"1960-01-01T00:00:00", "1970-01-01T00:00:00", "1970-01-01T00:00:01"},
		"timestamptz":    {"1960-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "1970-01-01T00:00:01Z"},
		"timestamptz_ns": {"1960-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "1970-01-01T00:00:00.000000001Z"},
	} {
		table := tableWith(t, `,"schema":{"type":"struct","fields":[{"id":1,"name":"a","required":true,"type":"`+typ+`"}]}`)
		column := span{typ: table.schema.Field(0).Type}
		var serialized [][]byte
		var literals []ice.Literal
		for _, text := range values {
			v, err := parseValue(column.typ, text)
			if err != nil {
				t.Fatal(err)
			}
			serialized, literals = append(serialized, Serialize([]byte{}, column.typ, v)), append(literals, column.literal(v))
		}
		file := &DataFile{Stats: &Stats{
			NaNs: map[int]int64{1: 0}, Lower: map[int][]byte{1: serialized[0]}, Upper: map[int][]byte{1: serialized[1]},
		}}
		for i, literal := range literals {
			if table.newFilter(table.schema, []Bound{{Column: "a", Min: literal}}).admits(file) != (i < 2) {
				t.Errorf("%s: wrong decision about %s", typ, values[i])
			}
		}
	}
}

// The fixture has the discovery state, a split and its position as version 1 stored them. Never change it.
func TestStateOfVersion1(t *testing.T) {
	var stored struct {
		Progress, Split json.RawMessage
		ID, Position    string
	}
	text, err := os.ReadFile("testdata/source-v1.json")
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err != nil {
		t.Fatal(err)
	}
	if p, err := decodeProgress(stored.Progress); err != nil || p != (progress{1, "u", 9007199254740993, true, 2}) {
		t.Errorf("got the progress %+v and the error %v", p, err)
	}
	partition := [][]byte{{7, 0, 0, 0}, nil, {}}
	want := split{
		Version: 1, UUID: "u", Schema: 3, Past: true,
		File: DataFile{
			Path: "s3://b/d", Spec: 1, Partition: partition, Rows: 9, Size: 300 << 20, Sequence: 4, FirstRowID: new(int64(0)),
		},
		Deletes: []DataFile{
			{
				Content: PositionDeletes, Path: "s3://b/v", Format: "PUFFIN", Rows: 2, Size: 99, Referenced: "s3://b/d",
				Offset: 4, Length: 44,
			},
			{Content: EqualityDeletes, Path: "s3://b/e", Rows: 1, Size: 500, Sequence: 6, EqualityIDs: []int{1}},
		},
		Snapshot: 9007199254740993, To: 128 << 20,
	}
	got, row, err := decodeSplit(stream.Split{Data: stored.Split, Position: []byte(stored.Position)})
	if err != nil || row != 5 || !reflect.DeepEqual(got, want) {
		t.Errorf("got the split %+v at row %d, and the error %v", got, row, err)
	}
	want.To = 0
	splits, _ := splitsOf(tableWith(t, ""), step{tasks: []Task{want.Task}})
	if len(splits) != 2 || splits[0].ID != stored.ID {
		t.Errorf("the file now has the splits %s", splits)
	}
	if _, err := decodeProgress([]byte(`{"version":2}`)); !stream.IsPermanent(err) {
		t.Errorf("a later version gives the error %v", err)
	}
}
