package preview

import (
	"encoding/json"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

type place struct{ Lat, Lon float64 }

type person struct {
	Name   string    `json:"name"`
	Card   string    `tap:"masked"`
	Home   *place    `tap:"masked"`
	Secret string    `json:"-"`
	Born   time.Time `json:"born"`
	place
	friends []person
	Tags    map[string]int
	From    netip.Addr
	Raw     []byte
	Score   float64
}

// MarshalJSON must not be called, because it could reveal masked fields.
func (p person) MarshalJSON() ([]byte, error) { panic("methods of the program are not called") }

// The values of masked fields and of fields tagged `json:"-"` never appear in the output.
func TestJSON(t *testing.T) {
	inner := person{Name: "b->c", Card: "4711", Secret: "4711", Score: math.NaN(), Raw: []byte{0xff, 0xfe}}
	p := person{Name: "a", Card: "4711", Home: &place{1, 2}, Secret: "4711", Born: time.Unix(0, 0).UTC(), place: place{3, 4},
		friends: []person{inner}, Tags: map[string]int{"x": 1}, From: netip.MustParseAddr("::1"), Raw: []byte("text"), Score: 1.5}
	got := JSON(&p)
	want := `{"name":"a","Card":"***","Home":"***","born":"1970-01-01T00:00:00Z","Lat":3,"Lon":4,"friends":[` +
		`{"name":"b->c","Card":"***","Home":"***","born":"0001-01-01T00:00:00Z","Lat":0,"Lon":0,"friends":[],"Tags":{},"From":"","Raw":"(2 bytes)","Score":"NaN"}` +
		`],"Tags":{"x":1},"From":"::1","Raw":"text","Score":1.5}`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// The output is short and valid, however large or deeply nested the record is.
func TestJSONIsShort(t *testing.T) {
	prereq.LargeForRace(t)
	type node struct {
		Next *node
		Text string
		Many []string
	}
	ring := &node{Text: strings.Repeat("é", 1<<20), Many: make([]string, 1<<20)}
	ring.Next = ring
	row := slices.Repeat([]string{strings.Repeat("x", 1000)}, 1000)
	wide := make([][]string, 1000)
	for i := range wide {
		wide[i] = slices.Clone(row)
	}
	for _, v := range []any{ring, &wide, new(int), new(map[[2]int]string), (*int)(nil), 3} {
		got := JSON(v)
		if len(got) > 4*maxSize || !json.Valid([]byte(got)) {
			t.Errorf("%d bytes, valid %t: %.300s", len(got), json.Valid([]byte(got)), got)
		}
	}
}
