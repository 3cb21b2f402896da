package file

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
)

func TestWithPath(t *testing.T) {
	b := newBucket(map[string]string{
		"in/k=outer/k=a%2Fb 1%/x=y": "1\n2\n", "in/k=__HIVE_DEFAULT_PARTITION__/f": "3", "in/z": "4",
	})
	var got []string
	for _, r := range read(b.linkedTo(t), WithPath(Lines("mem://bucket/in?secret=1")), 1).Values() {
		value, ok := r.Partition("k")
		_, inName := r.Partition("x")
		got = append(got, fmt.Sprintf("%s %q %t %t", r.Value, value, ok, inName))
		if again := read(b.linkedTo(t), Lines(r.Path), 1).Values(); !strings.Contains(fmt.Sprint(again), r.Value) ||
			strings.Contains(r.Path, "secret") {
			t.Errorf("%s has the path %s", r.Value, r.Path)
		}
	}
	const want = `[1 "a/b 1%" true false 2 "a/b 1%" true false 3 "" true false 4 "" false false]`
	if fmt.Sprint(sorted(got)) != want {
		t.Errorf("got %v", got)
	}
}

type visit struct {
	ID      int
	Country string
	Day     time.Time `csv:"visit_day" json:"visit_day"`
	Hour    *int
}

func (v visit) String() string {
	hour := "nil"
	if v.Hour != nil {
		hour = fmt.Sprint(*v.Hour)
	}
	return fmt.Sprintf("%d %q %s %s", v.ID, v.Country, v.Day.Format(time.DateOnly), hour)
}

func TestFieldsTakePartitionValuesThatTheFileLacks(t *testing.T) {
	const (
		first  = "country=DE/visit_day=2024-03-04/hour=07/f"
		second = "country=FR/visit_day=2024-03-05/hour=__HIVE_DEFAULT_PARTITION__/f"
		own    = "country=IT/visit_day=march/hour=9/f"
		want   = `[1 "DE" 2024-03-04 7 2 "FR" 2024-03-05 nil 3 "" 2024-03-06 nil]`
	)
	csv := write(t, map[string]string{first: "id\n1", second: "id\n2", own: "id,country,visit_day,hour\n3,,2024-03-06,"})
	json := write(t, map[string]string{
		first: `{"id":1,"other":{"country":"x"}}`, second: `{"id":2}`,
		own: `{"id":3,"COUNTRY":"","visit_day":"2024-03-06","h\u006fur":null}`,
	})
	for _, got := range [][]visit{read(t, CSV[visit](csv), 1).Values(), read(t, JSON[visit](json), 1).Values()} {
		if fmt.Sprint(got) != want {
			t.Errorf("got %v", got)
		}
	}
	_, err := connectortest.Read(t, CSV[visit](write(t, map[string]string{own: "id\n1"})), 1, 0)
	if err == nil || !strings.Contains(err.Error(), "partition visit_day=march as time.Time") {
		t.Error(err)
	}
}

func TestJSONFieldsThatATagEmbedsTakePartitionValuesAndTimeLayouts(t *testing.T) {
	type origin struct {
		Country string
		At      time.Time
	}
	type record struct {
		Origin origin               `json:",embed"`
		Others map[string]time.Time `json:",embed"`
	}
	dir := write(t, map[string]string{"country=DE/f": `{"at":"03/04/2024","paid":"05/04/2024"}`})
	got := read(t, JSON[record](dir, TimeLayout("02/01/2006")), 1).Values()
	if len(got) != 1 || got[0].Origin.Country != "DE" || got[0].Origin.At.Day() != 3 ||
		got[0].Others["paid"].Day() != 5 {
		t.Errorf("got %v", got)
	}
}

func TestStrictJSON(t *testing.T) {
	dir := write(t, map[string]string{"f": `{"N":1.0}` + "\n" + `{"N":null}` + "\n{}\n"})
	res := read(t, JSON[struct{ N int }](dir, StrictJSON(), OnBadRecord(Skip)), 1)
	if fmt.Sprint(res.Values()) != "[{1}]" || res.Counter("skippedRecords") != 2 {
		t.Error(res.Values(), res.Counter("skippedRecords"))
	}
}

func TestStrictJSONTakesPartitionValuesForKeys(t *testing.T) {
	type record struct {
		N     int `json:"n"`
		Inner *struct {
			N int `json:"n"`
		}
	}
	dir := write(t, map[string]string{
		"n=1/f": "{}\n" + `{"n":2}` + "\n" + `{"n":null}` + "\n" + `{"Inner":{}}`, "other=3/f": "{}",
	})
	res := read(t, JSON[record](dir, StrictJSON(), OnBadRecord(Skip)), 1)
	if fmt.Sprint(res.Values()) != "[{1 <nil>} {2 <nil>}]" || res.Counter("skippedRecords") != 3 {
		t.Error(res.Values(), res.Counter("skippedRecords"))
	}
}
