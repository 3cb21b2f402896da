package json

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/format/jsonscan"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

type upper string

func (u *upper) UnmarshalText(text []byte) error {
	*u = upper(bytes.ToUpper(text))
	return nil
}

// verbatim records what its unmarshaler was given.
type verbatim struct{ text string }

func (v *verbatim) UnmarshalJSON(data []byte) error {
	v.text += string(data)
	return nil
}

type Embedded struct{ A, Kelvin int }

type tree struct {
	*Embedded
	A    []tree
	B    *tree  `json:"b,omitempty"`
	Skip string `json:"-"`
}

type nested struct {
	A      *Embedded
	B      []*time.Time `json:"b,omitempty"`
	Kelvin []string
	Skip   bool `json:"-"`
	Dash   int  `json:"-,"` //nolint:staticcheck // the key is "-"
}

type namedPointer *time.Time

type sameNames struct {
	Lower int `json:"a"`
	A     int
}

// letter encodes itself only where it is addressable.
type letter byte

func (l *letter) MarshalText() ([]byte, error) { return []byte{'a' + byte(*l)%26}, nil }

// streamed has only the methods of encoding/json/v2.
type streamed struct{ Text string }

func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String(s.Text))
}

func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	value, err := d.ReadValue()
	s.Text = string(value)
	return err
}

type appended int

func (a appended) AppendText(dst []byte) ([]byte, error) { return fmt.Appendf(dst, "#%d", int(a)), nil }

// shouted has methods for both directions, which may count for a map's keys too.
type shouted string

func (s shouted) MarshalText() ([]byte, error) { return []byte(s + "!"), nil }

func (s *shouted) UnmarshalText(text []byte) error {
	*s = shouted(text) + "?"
	return nil
}

type embedsByTag struct {
	Inner Embedded                   `json:",embed"`
	Rest  map[string]json.RawMessage `json:",embed"`
	Skip  int                        `json:"a_,case:strict"`
}

type odd int

func (o odd) IsZero() bool { return o%2 == 0 }

type chain map[string]chain

type hidden struct{ B, Skip float64 }

type inherits struct {
	Skip string `json:",omitempty"`
	hidden
	Embedded
}

type ambiguous struct {
	Embedded
	sameNames
}

// recordTypes are the awkward value types, each alone and as a struct field with each tag option.
func recordTypes() []reflect.Type {
	var types []reflect.Type
	for _, v := range []any{
		new(bool), new(int8), new(int64), new(uint8), new(uint64), new(float32), new(float64), new(string), new(any),
		new([]byte), new([2]byte), new([]string), new([]int), new([2]float64), new(*int), new(**string), new([]*bool),
		new(map[string]any), new(map[int8]string), new(map[upper]int), new(map[netip.Addr]int), new(map[string][]int),
		new(time.Time), new(*time.Time), new(time.Duration), new(big.Int), new(netip.Addr), new(json.Number),
		new(json.RawMessage), new(upper), new(verbatim), new(tree), new([]Embedded), new(struct{}),
		new(int16), new(uint32), new(nested), new([][]float32), new([]struct{}), new(namedPointer), new(sameNames),
		new(map[string]string), new(map[string]tree), new(map[uint8]*int), new([]any), new(map[string]verbatim),
		new([]upper), new(*upper), new([]verbatim), new(*verbatim), new([]letter), new(map[string]letter),
		new([1]letter), new(inherits), new(ambiguous), new(fmt.Stringer), new(struct{ time.Time }), new(struct{ upper }),
		new([0]int), new(odd), new(*odd), new([]*float32), new(chain), new(uintptr),
		new(streamed), new([]streamed), new(appended), new(map[appended]int), new(map[shouted]int), new(embedsByTag),
	} {
		t := reflect.TypeOf(v).Elem()
		types = append(types, t)
		for _, tag := range []reflect.StructTag{``, `json:"a,omitempty"`, `json:",omitzero"`, `json:"a,string"`} {
			types = append(types, reflect.StructOf([]reflect.StructField{{Name: "A", Type: t, Tag: tag}}))
		}
	}
	return types
}

var (
	scalars = append(strings.Fields(`null true false 0 -0 1 -1 127 128 256 1.0 1.5 1e2 1E+2 1e-7 1e21 1e39 1e999 4.9e-324
		0.1234567890123456789 16777217.000000001 9007199254740993 9223372036854775808 18446744073709551616 01 1. .5 +1 - NaN
		7.038531e-26 16777217 -0.0 -128 -129 -9223372036854775808 -9223372036854775809 18446744073709551615 -01 00 1e 1e+
		99999999999999999999 123456789012345 0.0000000000001 999999999999.99 1.e1 1.5E3 1.5.5 truex fals nulll "\u+123"
		"\u0_12" "12345678\"" "1234567\\" "12345678é" "\\" "\" [[1],[]] {"a":{}} {"a"} {"a":} {,} {"a":1,} [1} {"a":1]
		nul "" "a" "1" "-1" "+1" "01" "1.5" "0x10" "1_0" "Inf" "NaN" "true" "null" "\"a\"" "\u0031" "é😀" "<&>" "\u2028"
		"\ud83d\ude00" "\ud800" "\udc00x" "\u0000\b\f\n\/" "\x" "\u12" "YQ==" "YQ" "Y\nQ==" "10.0.0.1" "fe80::1%eth0"
		"2024-03-31T02:30:00.5+05:30" "2024-03-31T2:30:00Z" "2024-03-31T02:30:00\u005a" "2024-02-30T00:00:00Z" [] {} [1,]`),
		"\"\xff\xc3\"", "\"\t\"", `" 1"`, "1\x00", "\"12345678\x1f\"", "\"1234\x7f5678\"", " 1 ", "\f1", "[ ]", "{ }",
		`{ "a" : 1 , "b" : null }`, strings.Repeat("[", 40)+strings.Repeat("]", 40), "["+strings.Repeat(`"a",`, 20)+`"b"]`,
		`"`+strings.Repeat("long ", 20)+`\n"`)
	keys = strings.Fields(`"a" "a" "A" "\u0061" "b" "a_" "kelvin" "\u212aelvin" "Skip" "-" "" "1" "+1" "300" "10.0.0.1"`)
)

func randomJSON(r *rand.Rand, depth int) string {
	kind := r.IntN(4)
	if depth == 0 || kind == 0 {
		return scalars[r.IntN(len(scalars))]
	}
	parts := make([]string, r.IntN(4))
	for i := range parts {
		parts[i] = randomJSON(r, depth-1)
		if kind > 1 {
			parts[i] = keys[r.IntN(len(keys))] + ":" + parts[i]
		}
	}
	if kind > 1 {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "[" + strings.Join(parts, " ,\r\n") + "]"
}

var (
	wholeFloat  = regexp.MustCompile(`\d(\.0+\b|[eE]\+?\d)`)
	longInteger = regexp.MustCompile(`(^|[^."\d])\d{16}`)
)

// ownRules tells whether the package may differ from encoding/json on purpose.
func ownRules(typ reflect.Type, input string, standardErr error) bool {
	if standardErr != nil {
		return strings.Contains(standardErr.Error(), "cannot unmarshal number ") && wholeFloat.MatchString(input)
	}
	return strings.Contains(typ.String(), "interface") && longInteger.MatchString(input)
}

// compareDecoding decodes a series of inputs with one Decoder, and each of them with Decode.
func compareDecoding(t *testing.T, typ reflect.Type, inputs ...string) {
	t.Helper()
	compareDecodingWith(t, new(Decoder), typ, inputs...)
}

func compareDecodingWith(t *testing.T, decoder *Decoder, typ reflect.Type, inputs ...string) {
	t.Helper()
	for _, input := range inputs {
		want := reflect.New(typ).Interface()
		wantErr := json.Unmarshal([]byte(input), want)
		if ownRules(typ, input, wantErr) { // rules_test.go has the results; both ways to decode must still agree
			wantErr = Decode([]byte(input), want)
		}
		for way, decode := range []func([]byte, any) error{Decode, decoder.Decode} {
			got, data := reflect.New(typ).Interface(), []byte(input)
			gotErr := decode(data, got)
			clear(data) // the record must not refer to it
			if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) || !sameRecord(got, want) {
				t.Errorf("decode %.200q into %v: got %+v, %v; want %+v, %v", input, typ, got, gotErr, want, wantErr)
			} else if wantErr == nil && way == 0 {
				compareEncoding(t, got, want) // DeepEqual does not tell -0 from 0
			} else if wantErr == nil {
				compareEncoding(t, reflect.ValueOf(got).Elem().Interface(), reflect.ValueOf(want).Elem().Interface())
			}
		}
	}
}

// sameRecord also takes NaN for itself, which a field with the option "string" can be.
func sameRecord(got, want any) bool {
	if reflect.DeepEqual(got, want) {
		return true
	}
	text := fmt.Sprintf("%#v", want)
	return strings.Contains(text, ":NaN}") && text == fmt.Sprintf("%#v", got)
}

var encoder = NewEncoder()

// compareEncoding encodes v with an Encoder, and an equal value with encoding/json.
func compareEncoding(t *testing.T, v, equal any) {
	t.Helper()
	want := bytes.NewBufferString("before ")
	standard := json.NewEncoder(want)
	standard.SetEscapeHTML(false)
	wantErr := standard.Encode(equal)
	got, gotErr := encoder.Append(append(make([]byte, 0, want.Len()+256), "before "...), v)
	if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) || string(got) != strings.TrimSuffix(want.String(), "\n") {
		t.Errorf("encode %T: got %q, %v; want %q, %v", v, got, gotErr, want, wantErr)
	}
}

func TestResultsAreThoseOfEncodingJSON(t *testing.T) {
	inputs := []string{"", "{} {}", strings.Repeat("[", 10001) + strings.Repeat("]", 10001)}
	for _, s := range scalars {
		inputs = append(inputs, s, "["+s+"]", `{"a":`+s+`}`, `{"unknown":`+s+`}`, `{"a":`+s+`,"a":null}`, "{"+s+":1}")
	}
	r := rand.New(rand.NewPCG(1, 2))
	documents := prereq.Size(50, 1000)
	for range documents {
		inputs = append(inputs, randomJSON(r, 1+r.IntN(3)))
	}
	for _, typ := range recordTypes() {
		compareDecoding(t, typ, inputs...)
	}
}

func TestEncodingOfValuesThatDecodingCannotProduce(t *testing.T) {
	cycle := new(tree)
	cycle.B = cycle
	for _, v := range []any{
		math.NaN(), math.Inf(1), "\xff", map[string]int{"\xff": 1, "a b": 2, "a": 3}, json.Number("x"), json.RawMessage("{"),
		time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC), make(chan int), cycle, nil,
	} {
		compareEncoding(t, v, v)
	}
	r := rand.New(rand.NewPCG(3, 4))
	for range 5000 {
		f := math.Float64frombits(r.Uint64())
		compareDecoding(t, reflect.TypeFor[float32](), fmt.Sprintf("%.*f", r.IntN(25), 1+float64(r.IntN(1<<24))/(1<<24)))
		single := math.Float32frombits(r.Uint32())
		compareEncoding(t, single, single)
		short := float64(r.Int64N(1<<r.IntN(60))) / []float64{1, -10, 100, 1000, 1e4}[r.IntN(5)]
		compareEncoding(t, short, short)
		compareDecoding(t, reflect.TypeFor[[]float64](), fmt.Sprintf("[%v,%.*f]", f, r.IntN(25), r.Float64()*1000))
	}
}

func TestDecodeLeavesThePreviousRecordAlone(t *testing.T) {
	for _, decode := range []func([]byte, any) error{Decode, new(Decoder).Decode} {
		var record click
		var got, want []click
		for i := range 100 {
			text := strings.Repeat(fmt.Sprint(i), i)
			line, next := `{"tags":["`+text+`"]}`, click{Tags: []string{text}}
			if i%2 == 0 {
				line, next = `{"user":"`+text+`","ts":1}`, click{User: text, TS: 1}
			}
			if err := decode([]byte(line), &record); err != nil {
				t.Fatal(err)
			}
			got, want = append(got, record), append(want, next)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// The results would be the same if the library had to decode these, only slower.
func TestUsualInputTakesTheFastPath(t *testing.T) {
	p := newRecordParser(reflect.TypeFor[*click]())
	for _, line := range []string{
		`{"ts":1,"user":"u","millis":2.5,"tags":["a","b"]}`,
		`{"ts": 1, "user": "caf\u00e9\n", "millis": -2.5e-7, "tags": []}` + "\r",
		`{"User":"café","TS":null,"other":{"a":[1.5,true,null,"\/"]},"tags":null}`,
		`{}`,
	} {
		if !p.decode([]byte(line), new(click)) {
			t.Errorf("%s was declined", line)
		}
	}
}

func TestKeysThatNeverRepeat(t *testing.T) {
	inputs := []string{`{"` + strings.Repeat("k", 2*jsonscan.MaxLeadLength) + `":1,"ts":2}`}
	for i := range 2 * jsonscan.MaxMembers {
		inputs = append(inputs, fmt.Sprintf(`{"k%d":1,"ts":%d}`, i, i))
	}
	compareDecoding(t, reflect.TypeFor[click](), inputs...)
}

func FuzzDecode(f *testing.F) {
	types := recordTypes()
	r := rand.New(rand.NewPCG(5, 6))
	for i := range types {
		f.Add(uint8(i), randomJSON(r, 2), randomJSON(r, 2))
	}
	f.Fuzz(func(t *testing.T, typ uint8, first, second string) {
		compareDecoding(t, types[int(typ)%len(types)], first, second)
	})
}

type click struct {
	TS     int64    `json:"ts"`
	User   string   `json:"user"`
	Page   string   `json:"page"`
	Status int      `json:"status"`
	Millis float64  `json:"millis"`
	Agent  string   `json:"agent"`
	Tags   []string `json:"tags"`
}

func BenchmarkDecode(b *testing.B) {
	line := []byte(`{"ts":1700000000000,"user":"u-0001e240","page":"/products/item-17","country":"DE","status":200,` +
		`"bytes":48211,"millis":412.75,"agent":"Mozilla/5.0 (X11; Linux x86_64) Browser/120.0","tags":["web","exp-3"]}`)
	for name, decode := range map[string]func([]byte, any) error{
		"Decoder": new(Decoder).Decode, "Decode": Decode, "standard": json.Unmarshal,
	} {
		b.Run(name, func(b *testing.B) {
			var c click
			for b.Loop() {
				if err := decode(line, &c); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkNested(b *testing.B) {
	type order struct {
		Embedded
		At     time.Time
		Lines  []click
		Labels map[string]string
		Counts map[string]int
		Extra  any
	}
	c := click{1700000000000, "u-0001e240", "/products/item-17", 200, 412.75, "Browser/120.0", []string{"web", "exp-3"}}
	o := &order{
		At: time.Unix(1e9, 0).UTC(), Lines: []click{c, c}, Labels: map[string]string{"a": "b", "c": "d"},
		Counts: map[string]int{"x": 1, "y": 2}, Extra: map[string]any{"n": 1.5, "list": []any{"a", true}},
	}
	line, err := json.Marshal(o)
	d, e := new(Decoder), NewEncoder()
	for name, run := range map[string]func(){
		"decode": func() { err = d.Decode(line, new(order)) },
		"encode": func() { line, err = e.Append(line[:0], o) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run()
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
