package json

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/format/jsonstruct"
)

// Each odd record follows enough usual ones to meet their layout.
func TestRecordsOfOneLayoutAreThoseOfEncodingJSON(t *testing.T) {
	type record struct {
		*Embedded
		Text  string
		N     int64
		Small int8
		F     float64
		List  []string
		Upper []upper
		At    time.Time
		Raw   verbatim
		Inner *sameNames
		Long  int `json:"a name that is longer than one piece of a layout"`
	}
	names := []string{
		"kelvin", "Text", "n", "Small", "F", "List", "Upper", "At", "Raw", "Inner", "unknown", "other",
		"a name that is longer than one piece of a layout",
	}
	usual := []string{
		"1", `"text"`, "1700000000000", "7", "2.5", `["a","b"]`, `["a"]`, `"2024-03-31T02:30:00Z"`, "true", `{"a":1}`,
		`"x"`, "[1]", "0",
	}
	odd := append([]string{"", "1234567890123456", "12345678901234567", `["]"]`, `{"a":"}"}`, `1,"n":2`, `1}`}, scalars...)
	r := rand.New(rand.NewPCG(9, 10))
	for _, spacing := range [][4]string{{"{", ":", ",", "}"}, {" { ", ": ", " , ", "\n}\r\n"}} {
		order := r.Perm(len(names))
		line := func(field int, value string) string {
			var members []string
			for _, k := range order {
				if members = append(members, `"`+names[k]+`"`+spacing[1]+usual[k]); k == field {
					members[len(members)-1] = `"` + names[k] + `"` + spacing[1] + value
				}
			}
			return spacing[0] + strings.Join(members, spacing[2]) + spacing[3]
		}
		good := line(-1, "")
		inputs := []string{good + "}", good + " ", line(1, `"`+strings.Repeat("a", maxLaidOut)+`"`)}
		for field := range names {
			for _, value := range odd {
				inputs = append(inputs, line(field, value))
			}
		}
		for i := range good {
			other := string(`"\,:{}[] 0.-e`[r.IntN(13)])
			inputs = append(inputs, good[:i], good[:i]+good[i+1:], good[:i]+other+good[i:], good[:i]+other+good[i+1:])
		}
		var d Decoder
		for _, input := range inputs {
			for range missCost {
				if err := d.Decode([]byte(good), new(record)); err != nil {
					t.Fatal(err)
				}
			}
			if jsonstruct.Supported && !d.parser.layout.fitted {
				t.Fatalf("there is no layout for %s", good)
			}
			compareDecodingWith(t, &d, reflect.TypeFor[record](), input)
		}
	}
}

func TestTheLayoutFollowsAStreamThatChanges(t *testing.T) {
	var d Decoder
	for _, form := range []string{`{"ts":%d,"user":"u"}`, `{"user":"u","ts":%d}`, `{"ts": %d}`} {
		for i := range 2 * layoutPause {
			compareDecodingWith(t, &d, reflect.TypeFor[click](), fmt.Sprintf(form, i))
		}
		if jsonstruct.Supported && !d.parser.layout.fitted {
			t.Errorf("there is no layout for %s", form)
		}
	}
}

func TestNumbersAreThoseOfTheStandardLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(11, 12))
	all := []uint64{math.MaxUint64, math.MaxInt64, 1 << 63}
	for n := range uint64(10000) {
		all = append(all, n, n*10000, n*10001, n*1e8, n*1e16, n*1e16-1, r.Uint64()>>r.IntN(64))
	}
	for _, n := range all {
		got := string(appendInt(appendUint([]byte("x"), n), int64(n)))
		if want := "x" + strconv.FormatUint(n, 10) + strconv.FormatInt(int64(n), 10); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
		c := &click{TS: int64(n), Status: int(n % 1e16), Millis: float64(n%11e8) / 1000}
		compareEncoding(t, c, c)
	}
	for _, f := range []float64{math.NaN(), math.Inf(1), math.Copysign(0, -1), 5e-324, 0.0005, 999999.999, 999999.9999} {
		compareEncoding(t, &click{Millis: f}, &click{Millis: f})
	}
}

func TestEncodingIntoBuffersOfAnySize(t *testing.T) {
	c := &struct {
		click
		Long int `json:"a name of more than sixteen bytes"`
	}{click{TS: -1700000000000, User: "u", Millis: 2.5, Tags: []string{"a"}}, 1}
	want, wantErr := encoder.w.standard(nil, c)
	for room := range len(want) + 96 {
		got, err := encoder.Append(make([]byte, 0, room), c)
		if err = cmp.Or(err, wantErr); err != nil || string(got) != string(want) {
			t.Fatalf("with room for %d bytes: got %s, %v; want %s", room, got, err, want)
		}
	}
}

func BenchmarkEncode(b *testing.B) {
	c := click{1700000000000, "u-0001e240", "/products/item-17", 200, 412.75, "Browser/120.0", []string{"web", "exp-3"}}
	var line []byte
	for b.Loop() {
		line, _ = encoder.Append(line[:0], &c)
	}
}
