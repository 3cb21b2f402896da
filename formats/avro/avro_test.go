package avro

import (
	_ "embed"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
)

//go:embed testdata/order.avsc
var orderSchema string

type order struct {
	ID    int64             `avro:"id"`
	Note  *string           `avro:"note"`
	At    time.Time         `avro:"at,timestamp-micros"`
	Day   time.Time         `avro:"day,date"`
	Price *big.Rat          `avro:"price,decimal(30,4)"`
	State string            `avro:"state"`
	Raw   []byte            `avro:"raw"`
	Grid  [][]*float64      `avro:"grid"`
	Lines map[string][]line `avro:"lines"`
}

type line struct {
	Count int32 `avro:"count"`
}

func orders() []order {
	price, _ := new(big.Rat).SetString("-12345678901234567890.0001")
	leap := time.Date(2400, 2, 29, 0, 0, 0, 0, time.UTC)
	return []order{{
		ID: math.MinInt64, Note: new("Zoë \x00 🛒"), Day: time.Date(1969, 12, 31, 0, 0, 0, 0, time.UTC),
		At:    time.Date(1969, 12, 31, 23, 59, 59, 999999000, time.FixedZone("", 5*3600+45*60)),
		Price: price, State: "PAID", Raw: []byte{0, 255}, Grid: [][]*float64{{new(1.5), nil}, {}},
		Lines: map[string][]line{"": {{math.MinInt32}}, "b": {}},
	}, {
		At: leap, Day: leap, Price: big.NewRat(128, 10000), State: "NEW", Raw: []byte{}, Grid: [][]*float64{},
		Lines: map[string][]line{},
	}}
}

func wantEqual(t *testing.T, got, want order) {
	t.Helper()
	want.At = want.At.UTC()
	g, _ := json.Marshal(got)
	w, _ := json.Marshal(want)
	if string(g) != string(w) {
		t.Errorf("got  %s\nwant %s", g, w)
	}
}

var topic = formats.Target{Topic: "orders"}

func encodeWith[T any](t *testing.T, format formats.Format[T], v T) []byte {
	t.Helper()
	encode, err := format.NewEncoder(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	message, err := encode([]byte("x"), &v)
	if err != nil || message[0] != 'x' {
		t.Fatalf("encoded %q, %v", message, err)
	}
	return message[1:]
}

func decoderOf[T any](t *testing.T, format formats.Format[T]) formats.Decoder[T] {
	t.Helper()
	decode, err := format.NewDecoder(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	return decode
}

func startRegistry(t *testing.T, options ...srfake.Option) (*srfake.Registry, schemaregistry.Config) {
	server := srfake.New(append(options, srfake.WithGlobalCompat(sr.CompatNone))...)
	t.Cleanup(server.Close)
	return server, schemaregistry.Config{URL: server.URL()}
}

func wantError(t *testing.T, err error, unavailable bool, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || errors.Is(err, formats.ErrUnavailable) != unavailable {
		t.Errorf("got %v, want an error with %q (unavailable: %t)", err, text, unavailable)
	}
}

func TestRoundTripSharesNoMemory(t *testing.T) {
	server, registry := startRegistry(t)
	for _, format := range []formats.Format[order]{
		Format[order](orderSchema), Format[order](""),
		Confluent[order](registry, orderSchema), Confluent[order](registry, ""),
	} {
		decode := decoderOf(t, format)
		var slot order
		var got []order
		for _, o := range orders() {
			message := encodeWith(t, format, o)
			if err := decode(message, &slot); err != nil {
				t.Fatal(err)
			}
			for n := range message {
				if decode(message[:n], new(order)) == nil {
					t.Errorf("the first %d of %d bytes were accepted", n, len(message))
				}
			}
			wantError(t, decode(append(message, 0), new(order)), false, "1 bytes follow")
			clear(message)
			got = append(got, slot)
		}
		for i, want := range orders() {
			wantEqual(t, got[i], want)
		}
	}
	if !server.SubjectExists("orders-value") {
		t.Error("the subject orders-value is missing")
	}
}

func TestWriterSchemasAreResolved(t *testing.T) {
	_, registry := startRegistry(t)
	message := encodeWith(t, Confluent[order](registry, orderSchema), orders()[0])

	type renamed struct {
		Number  int64  `avro:"number"`
		Country string `avro:"country"`
	}
	var got renamed
	err := decoderOf(t, Confluent[renamed](registry, `{"type":"record","name":"Order","fields":[
		{"name":"country","type":"string","default":"NP"},
		{"name":"number","type":"long","aliases":["id"]}]}`))(message, &got)
	if err != nil || got != (renamed{math.MinInt64, "NP"}) {
		t.Errorf("with a reader schema: %v, %v", got, err)
	}

	type projected struct {
		At     time.Time `avro:"at"`
		Coupon *string   `avro:"coupon"`
	}
	var part projected
	err = decoderOf(t, Confluent[projected](registry, ""))(message, &part)
	if err != nil || !part.At.Equal(orders()[0].At) || part.Coupon != nil {
		t.Errorf("without a reader schema: %v, %v", part, err)
	}

	err = decoderOf(t, Confluent[projected](registry, `{"type":"record","name":"Order","fields":[
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}`))(message, &part)
	wantError(t, err, false, "field at is written as timestamp-micros")

	type untagged struct {
		Lines map[string][]struct{ Count int } `avro:"lines"`
	}
	wantError(t, decoderOf(t, Confluent[untagged](registry, ""))(message, new(untagged)), false, `no field "Count"`)
	_, err = Format[untagged](orderSchema).NewDecoder(t.Context(), topic)
	wantError(t, err, false, `no field "Count"`)
}

func TestSchemaReferences(t *testing.T) {
	server, registry := startRegistry(t)
	server.SeedSchema("line", 1, 1,
		sr.Schema{Schema: `{"type":"record","name":"Line","fields":[{"name":"count","type":"int"}]}`})
	server.SeedSchema("orders-value", 1, 2, sr.Schema{
		Schema:     `{"type":"record","name":"Order","fields":[{"name":"First","type":"Line"}]}`,
		References: []sr.SchemaReference{{Name: "Line", Subject: "line", Version: 1}},
	})
	var got struct{ First line }
	err := decoderOf(t, Confluent[struct{ First line }](registry, ""))([]byte{0, 0, 0, 0, 2, 14}, &got)
	if err != nil || got.First.Count != 7 {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestRegistryFailuresAreNotBadMessages(t *testing.T) {
	server, registry := startRegistry(t, srfake.WithAuth("Basic dTpodW50ZXIy"))
	registry.User, registry.SecretFile = "u", filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(registry.SecretFile, []byte("hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	message := encodeWith(t, Confluent[line](registry, ""), line{3})
	decode := decoderOf(t, Confluent[line](registry, ""))
	var got line
	wantError(t, decode([]byte(`{"count":3}`), &got), false, "does not start with a schema registry header")
	wantError(t, decode([]byte{0, 0, 0, 0, 99, 6}, &got), false, "get schema 99")
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusNotFound} {
		server.Intercept(func(w http.ResponseWriter, _ *http.Request) bool { w.WriteHeader(status); return true })
		wantError(t, decode(message, &got), true, "get schema 1")
		server.ClearInterceptors()
	}
	if err := decode(message, &got); err != nil || got.Count != 3 {
		t.Errorf("after the outage: %v, %v", got, err)
	}

	registry.LookupOnly = true
	encodeWith(t, Confluent[line](registry, ""), line{})
	_, err := Confluent[order](registry, "").NewEncoder(t.Context(), topic)
	wantError(t, err, false, `look up the schema under subject "orders-value"`)

	registry.User = "other"
	wantError(t, decoderOf(t, Confluent[line](registry, ""))(message, &got), true, "status 40")

	registry.URL = "http://u:hunter2@127.0.0.1:1"
	_, err = registry.Open()
	wantError(t, err, false, "URL contains credentials")
	if strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the password is in %q", err)
	}
}

func TestAnUnreadableSchemaMakesNoMessageBad(t *testing.T) {
	server, registry := startRegistry(t)
	server.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: `{"type": "Unknown"}`})
	wantError(t, decoderOf(t, Confluent[line](registry, ""))([]byte{0, 0, 0, 0, 1, 0}, new(line)), true, "writer schema 1")
}
