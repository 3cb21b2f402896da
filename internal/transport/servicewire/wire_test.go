package servicewire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

func TestHashIsTheEngines(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	for n := range 2000 {
		key := make([]byte, n%200)
		_, _ = random.Read(key)
		if hash(key) != serde.HashBytes(key) {
			t.Fatalf("the hashes of %x differ", key)
		}
	}
}

func TestStoredFormatsOfVersion1(t *testing.T) {
	const text = "AQIAAAAAAAAAAAAAAAAAAAADAAAAAAAAAAQAAAAAAAAA"
	want := Token{core.JobID{2}, 3, 4}
	if got, err := ParseToken(text); got != want || err != nil || want.String() != text {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
	stored, err := os.ReadFile("testdata/registration_v1.json")
	var r Registration
	if err := errors.Join(err, json.Unmarshal(stored, &r)); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(r); err != nil || !bytes.Equal(again, bytes.TrimSpace(stored)) {
		t.Errorf("the registration is now %s, %v", again, err)
	}
}

func TestLocationWaitsForAllSubtasksOfOneVersion(t *testing.T) {
	of := func(parallelism int) *Registration {
		return &Registration{Parallelism: parallelism}
	}
	for _, subtasks := range []map[int]*Registration{{1: of(2)}, {0: of(2)}, {0: of(2), 1: of(3)}} {
		if _, err := Locate(subtasks, time.Now()); !errors.Is(err, Unavailable) {
			t.Errorf("%v: %v", subtasks, err)
		}
	}
	if l, err := Locate(map[int]*Registration{0: of(1), 1: of(2)}, time.Now()); err != nil || len(l.Subtasks) != 1 {
		t.Errorf("after a shrink: %v, %v", l, err)
	}
}

func TestShapeOfAClientMustBeWithinThatOfTheJob(t *testing.T) {
	type base struct{ At time.Time }
	type order struct {
		base
		Price  int `json:"cents,omitempty"`
		Items  []struct{ Name string }
		Extra  any
		Parent *order
		Hidden int `json:"-"`
	}
	job, err := ShapeOf(reflect.TypeFor[order]())
	for fits, clients := range map[bool][]any{
		true: {order{}, &order{}, struct{ Cents float64 }{}, struct{ At string }{}, map[string]any{}, json.RawMessage{},
			struct{ Extra struct{ X int } }{}},
		false: {0, struct{ Price int }{}, struct{ Cents string }{}, struct{ Hidden int }{}, struct{ Extras int }{},
			struct{ Items []struct{ Title string } }{}},
	} {
		for _, client := range clients {
			shape, bad := ShapeOf(reflect.TypeOf(client))
			if err := errors.Join(err, bad, shape.Within(job)); fits != (err == nil) || fits == errors.Is(err, Mismatch) {
				t.Errorf("%T: %v", client, err)
			}
		}
	}
}

func TestShapeHasTheKeysThatJSONWrites(t *testing.T) {
	type base struct{ ID, Total int }
	type order struct {
		Base base              `json:",embed"`
		Rest map[string]string `json:",embed"`
		ID   string
	}
	got, err := ShapeOf(reflect.TypeFor[order]())
	if err != nil || got.String() != "Total (integer), ID (string)" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestAKeyWithAHiddenFieldIsRefused(t *testing.T) {
	type Shop struct{ ID int }
	type key struct {
		Shop
		ID int
	}
	_, err := KeysOf(reflect.TypeFor[key]())
	if !strings.Contains(fmt.Sprint(err), `another has the name "ID"`) {
		t.Errorf("got %v, although the keys of all shops would be one", err)
	}
}

// Shop writes its own JSON.
type Shop struct{ ID int }

func (s Shop) MarshalJSON() ([]byte, error) { return fmt.Append(nil, s.ID), nil }

// label has a text that nothing reads back.
type label struct{ Shop }

func (l label) MarshalText() ([]byte, error) { return l.MarshalJSON() }

func TestAKeyThatAnEmbeddedFieldWouldWriteIsRefused(t *testing.T) {
	type visit struct {
		netip.Addr
		User string
	}
	type day struct{ time.Time }
	type sale struct {
		Shop
		Item string
	}
	for key, want := range map[any]string{
		visit{}: "it embeds netip.Addr", sale{}: "it embeds servicewire.Shop", day{}: "another text in each zone",
		[1]visit{}: "it embeds netip.Addr", struct{ Last sale }{}: "field Last: it embeds",
		struct{ netip.Addr }{}: "<nil>", struct{ From, To netip.Addr }{}: "<nil>", label{}: "no UnmarshalText",
	} {
		if _, err := KeysOf(reflect.TypeOf(key)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%T: got %v, want %s", key, err, want)
		}
	}
}

func TestEachKeyHasOneText(t *testing.T) {
	type pair struct {
		A string
		B int8
	}
	for text, key := range map[string]any{
		"a \xff": new("a \xff"), "-7": new(-7), "true": new(true), "::1": new(netip.IPv6Loopback()),
		`{"A":"\\ufffd","B":1}`: &pair{`\ufffd`, 1}, "[1,2]": &[2]byte{1, 2},
	} {
		keys, err := KeysOf(reflect.TypeOf(key).Elem())
		if err != nil {
			t.Fatal(err)
		}
		got, err := keys.Text(key)
		again, bad := keys.Canonical(text)
		if got != text || again != text {
			t.Errorf("want %s, got %s, %v, and %s, %v", text, got, err, again, bad)
		}
	}
	keys, _ := KeysOf(reflect.TypeFor[pair]())
	if text, err := keys.Text(&pair{A: "\xff"}); err == nil {
		t.Errorf("a key that JSON changes has the text %s", text)
	}
	for _, key := range []any{1.5, time.Time{}, struct{ A, b int }{b: 1}, new(1), struct{ At time.Time }{}} {
		if _, err := KeysOf(reflect.TypeOf(key)); err == nil {
			t.Errorf("%T is accepted", key)
		}
	}
}

func FuzzRows(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x01\x00\x00\x00kv"))
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		rows, err := appendRows(nil, b)
		size := 0
		for _, row := range rows {
			size += 8 + len(row.Key) + len(row.Value)
		}
		if err == nil && size != len(b) {
			t.Errorf("%d bytes of rows from %d", size, len(b))
		}
	})
}
