package servicewire

import (
	"strings"
	"testing"
	"time"
)

func TestABadRecordNamesItsField(t *testing.T) {
	type event struct {
		N      int
		At     time.Time
		Nested struct{ Until time.Time }
		List   []struct{ N int }
	}
	for bad, want := range map[string]string{
		`{"n":1,"at":1798840800}`:  `record 2: field "at": `,
		`{"at":"yesterday","n":1}`: `record 2: field "at": `,
		`{"nested":{"until":"x"}}`: `record 2: field "nested.until": `,
		`{"at":{"year":2027}}`:     `record 2: field "at": `,
		`{"n":"1"}`:                `record 2: field "n": json: cannot unmarshal string into Go value of type int`,
		`{"m":1}`:                  `record 2: json: unknown field "m"`,
		`{"nested":{"m":{"k":1}}}`: `record 2: field "nested.m": json: unknown field`,
		`{"at":"2027-01-02"}`:      "RFC 3339",
		`{"at":1}`:                 "RFC 3339",
		`{"list":[{},{"m":1}]}`:    `record 2: field "list.1.m": `,
		`{"at":}`:                  "record 2: invalid character",
	} {
		for _, body := range []string{"{}\n" + bad + "{}", "[{} ,\n " + bad + ",{}]"} {
			_, err := DecodeRecords[event](strings.NewReader(body), body[0] == '[')
			if CodeOf(err) != Invalid || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", body, err, want)
			}
		}
	}
}

func TestATypeWithItsOwnLayoutGetsNoOther(t *testing.T) {
	_, cause := time.Parse(time.DateOnly, "yesterday")
	if err := withTimeFormat(cause); strings.Contains(err.Error(), "RFC 3339") {
		t.Error(err)
	}
}
