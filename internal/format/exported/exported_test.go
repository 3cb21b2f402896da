package exported

import (
	"encoding/json/jsontext"
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"
)

func TestCheck(t *testing.T) {
	type hidden struct{ n int }
	type shown struct{ N int }
	type tree struct{ Children []tree }
	type partly struct {
		hidden
		Skipped hidden `json:"-"`
		N       int
	}
	for refused, records := range map[bool][]any{
		true: {hidden{1}, &hidden{}, map[string][]hidden{}, struct{ hidden }{hidden{}}, struct{ Value hidden }{}},
		false: {
			1, struct{}{}, map[string]struct{}{}, tree{}, partly{hidden: hidden{}}, struct{ *shown }{nil}, time.Time{},
			struct{ N *big.Int }{}, struct{ V any }{},
		},
	} {
		for _, record := range records {
			if err := Check(reflect.TypeOf(record), "json"); (err != nil) != refused {
				t.Errorf("%T: %v", record, err)
			}
		}
	}
}

type streamed struct{ text string }

func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String(s.text))
}

func TestMethodsCountOnlyForJSON(t *testing.T) {
	for _, record := range []any{streamed{"a"}, time.Time{}, netip.Addr{}} {
		asJSON, asAvro := Check(reflect.TypeOf(record), "json"), Check(reflect.TypeOf(record), "avro")
		if asJSON != nil || asAvro == nil {
			t.Errorf("%T: got %v for JSON and %v for Avro, want only Avro to refuse it", record, asJSON, asAvro)
		}
	}
}
