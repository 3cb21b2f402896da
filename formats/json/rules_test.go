package json

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/internal/engine/drops"
)

func TestIntegersInInterfacesKeepTheirDigits(t *testing.T) {
	type holder struct {
		One    any
		Groups map[string]struct{ List []any }
		Number json.Number
	}
	r := rand.New(rand.NewPCG(7, 8))
	for range 2000 {
		n := new(big.Int).Lsh(new(big.Int).SetUint64(r.Uint64()>>r.IntN(20)), uint(r.IntN(2)*r.IntN(40)))
		n.Add(n, big.NewInt(1)).Mul(n, big.NewInt(int64(1-2*r.IntN(2))))
		in := fmt.Sprintf(`{"One":%d,"Groups":{"a":{"List":[1.5,{"b":%[1]d},"%[1]d"]}},"Number":%[1]d}`, n)
		var h holder
		if err := new(Decoder).Decode([]byte(in), &h); err != nil {
			t.Fatal(err)
		}
		out, err := NewEncoder().Append(nil, &h)
		if _, isFloat := h.Groups["a"].List[0].(float64); err != nil || string(out) != in || !isFloat {
			t.Fatalf("%s comes out as %s, %v", in, out, err)
		}
	}
	var got any
	err := Decode([]byte(`[9007199254740992,9007199254740993,18446744073709551615,100000000000000000000,1e30]`), &got)
	if want := []any{float64(1 << 53), int64(1<<53 + 1), uint64(1<<64 - 1), 1e20, 1e30}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %v", got, err)
	}
}

func TestIntegersWithAFractionOfZero(t *testing.T) {
	type plain struct {
		N int64
		U []uint8
	}
	type general struct {
		plain
		M map[string]*int
		R json.RawMessage
	}
	for number, want := range map[string]string{
		"3.0": "3", "-0.00": "0", "1e2": "100", "1.5E+1": "15", "100e-2": "1", "9007199254740993.0": "9007199254740993",
		"3.5": "", "3.01": "", "1e-1": "", "1e19": "", "1e999999999": "", "3.": "", `"3"`: "",
		"3.0000000000000000001": "",
	} {
		var p struct{ N int64 }
		var g general
		errPlain := new(Decoder).Decode([]byte(`{"n":`+number+`}`), &p)
		errGeneral := Decode([]byte(`{"u":[2.0],"r":1.0,"\u006e": `+number+`,"m":{"a":`+number+`}}`), &g)
		switch {
		case want == "" && (errPlain == nil || errGeneral == nil):
			t.Errorf("%s was accepted", number)
		case want == "":
		case errPlain != nil || errGeneral != nil:
			t.Errorf("%s: %v, %v", number, errPlain, errGeneral)
		case fmt.Sprintf("%d %d %d %d %s", p.N, g.N, *g.M["a"], g.U, g.R) != strings.Repeat(want+" ", 3)+"[2] 1.0":
			t.Errorf("%s: got %v and %+v", number, p, g)
		}
	}
}

func TestStrict(t *testing.T) {
	type line struct{ Count int }
	type order struct {
		line
		At     time.Time `json:"at"`
		Note   string    `json:"note,omitempty"`
		Coupon *string
		Lines  []line
		Skip   int `json:"-"`
	}
	const valid = `{"count":0,"AT":"2024-03-04T00:00:00Z"`
	for in, want := range map[string]string{
		valid + `}`: "", valid + `,"coupon":null,"lines":null,"other":null}`: "",
		valid + `,"lines":[{"count":1.0}]}`: "",
		`{"count":1}`:                       "at is missing", `{"count":1,"at":null}`: "at is null", `null`: "the record is null",
		valid + `,"note":null}`: "note is null", valid + `,"lines":[{"count":1},{}]}`: "Lines.*.Count is missing",
		`{"payload":` + valid + `}}`: "Count is missing",
	} {
		err := (&Decoder{Strict: true}).Decode([]byte(in), new(order))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", in, err, want)
		}
	}
}

func TestWarningWhenNoKeyMatches(t *testing.T) {
	t.Run("struct", testWarningWhenNoKeyMatches[click])
	t.Run("pointer", testWarningWhenNoKeyMatches[*click])
}

func testWarningWhenNoKeyMatches[T any](t *testing.T) {
	var log bytes.Buffer
	ctx := drops.WithLog(t.Context(), slog.New(slog.NewTextHandler(&log, nil)))
	decode, err := Format[T]().NewDecoder(ctx, formats.Target{Topic: "clicks"})
	if err != nil {
		t.Fatal(err)
	}
	const wrapped = `{"before":null,"after":{"ts":1},"op":"c"}`
	for i, message := range []string{`{"ts":1}`, `{"ts":0,"other":1}`, `{}`, `null`, wrapped, wrapped} {
		if err := decode([]byte(message), new(T)); err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(log.String(), "no key of a JSON message"); n != i/4 {
			t.Fatalf("%d warnings after %s", n, message)
		}
	}
}

func TestRulesFollowTheOptionsEmbedAndCase(t *testing.T) {
	type order struct {
		ID   int            `json:"id,case:strict"`
		Rest map[string]int `json:",embed"`
	}
	var got order
	d := Decoder{Strict: true}
	if err := d.Decode([]byte(`{"id":1,"Rest":2.0}`), &got); err != nil || got.ID != 1 || got.Rest["Rest"] != 2 {
		t.Errorf("got %v, %v", got, err)
	}
	if err := d.Decode([]byte(`{"ID":1}`), &got); !strings.Contains(fmt.Sprint(err), "id is missing") {
		t.Errorf("got %v, %v, want a missing key", got, err)
	}
}
