package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/connect/confluent"
	"github.com/flink-go/flink-go/internal/sql/syntax"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
)

const proto3 = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; `

func declared(t *testing.T, columns string) (fields []types.Field) {
	t.Helper()
	statements, err := syntax.Parse(&syntax.Source{Text: "CREATE TABLE t (" + columns + ")"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range statements[0].Body.(*syntax.CreateTable).Columns {
		fields = append(fields, types.Field{Name: c.Name, Type: c.Type})
	}
	return fields
}

// expect compares a result. A want that begins with ! is a part of an error.
func expect(t *testing.T, what, got string, err error, want string) {
	t.Helper()
	if part, fails := strings.CutPrefix(want, "!"); fails != (err != nil) || !fails && got != want ||
		fails && !strings.Contains(err.Error(), part) {
		t.Errorf("%.200s: got %.300q, %.400v; want %q", what, got, err, want)
	}
}

func nested(depth int) (message []byte) {
	for range depth {
		message = protowire.AppendBytes([]byte{10}, message)
	}
	return message
}

func TestDeclaredTypes(t *testing.T) {
	const maxUint, stamp = "\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\x0a\x07\x08\x01\x10\x95\x9a\xef\x3a"
	for _, c := range []struct{ fields, columns, message, want string }{
		{"int32 a = 1; optional int32 b = 2;", "a INT, b INT", "", "[0 NULL]"},
		{"optional int32 a = 1;", "a INT NOT NULL", "", "!NOT NULL"},
		{"repeated int32 a = 1; repeated int32 b = 2;", "a ARRAY<INT>, b ARRAY<INT> NOT NULL", "", "[NULL []]"},
		{"uint64 a = 1;", "a BIGINT", maxUint, "!551615 is out of the range of BIGINT: declare it as DECIMAL(20"},
		{"uint32 a = 1;", "a INT", maxUint, "!declare it as BIGINT"},
		{"int64 a = 1;", "a TINYINT", "\x08\x80\x01", "!out of the range"},
		{"int64 a = 1;", "a DECIMAL(2, 0)", "\x08\x64", "!out of the range"},
		{"int64 a = 1;", "a STRING", "", "!STRING cannot hold the field M.a: declare it as BIGINT"},
		{"int64 a = 1;", "A BIGINT", "", "!the case of names matters"},
		{"int64 a = 1;", "b BIGINT", "", "!column `b`: the message M has no such field"},
		{"repeated int64 a = 1;", "a BIGINT", "", "!declare it as ARRAY<BIGINT>"},
		{"int64 a = 1;", "a BIGINT", "\x0a\x01x", "!written with another schema"},
		{"int64 a = 1;", "a BIGINT", "\x00\x00\x00\x00\x01\x00\x08\x01", "!use the format protobuf-confluent"},
		{"string a = 1;", "a STRING", "\x0a\x01\xff", "!not UTF-8"},
		{"string a = 1;", "a BYTES", "\x0a\x01\xff", `["\xff"]`},
		{"string a = 1; string b = 2;", "a DECIMAL(5, 2), b DATE", "\x0a\x031.5", "[150 NULL]"},
		{"enum E { X = 0; } E a = 1; E b = 2;", "a STRING, b SMALLINT", "\x08\x07\x10\x07", `["7" 7]`},
		{"google.protobuf.Timestamp a = 1;", "a TIMESTAMP_LTZ(3)", stamp, "[1123000]"},
		{"google.protobuf.Timestamp a = 1;", "a ROW<seconds BIGINT, nanos INT>", stamp, "[[1 123456789]]"},
		{"google.protobuf.Timestamp a = 1;", "a TIMESTAMP", "\x0a\x0b\x10" + maxUint[1:], "!invalid nanoseconds"},
		{"google.protobuf.Int32Value a = 1, b = 2;", "a INT", "", "!syntax error"},
		{"google.protobuf.Int32Value a = 1; google.protobuf.Int32Value b = 2;", "a INT, b INT", "\x0a\x00", "[0 NULL]"},
		{"google.protobuf.Int32Value a = 1;", "a ROW<`value` INT>", "\x0a\x02\x08\x05", "[[5]]"},
		{"M a = 1;", "a STRING", string(nested(3)), `["{\"a\":{\"a\":{}}}"]`},
		{"M a = 1;", "a ROW<a ROW<a STRING>>", string(nested(2)), "[[[NULL]]]"},
		{"M a = 1;", "a STRING", string(nested(maxDepth + 1)), "!more than 64 levels"},
		{"M a = 1;", "a " + strings.Repeat("ROW<a ", 70) + "STRING" + strings.Repeat(">", 70), "", "!more than 64 levels"},
		{"int32 a = 1;", "a INT", strings.Repeat("\x13", 1e6), "!damaged"},
		{"M a = 1; repeated M b = 2;", "a STRING", "\x0a\x80\x80\x80\x02" + strings.Repeat("\x12\x00", 1<<21), "!64 MiB"},
	} {
		f := Format{Schema: proto3 + "message M { " + c.fields + " }"}
		got, err := newTable(f, declared(t, c.columns)).read([]byte(c.message))
		expect(t, c.fields+" as "+c.columns, got, err, c.want)
	}
}

func TestDecimalsDatesAndMapsOfOtherWriters(t *testing.T) {
	const imports = `import "confluent/type/decimal.proto"; import "google/type/date.proto";
		import "google/type/timeofday.proto";`
	const number, day, clock = "confluent.type.Decimal a = 1;", "google.type.Date a = 1;", "google.type.TimeOfDay a = 1;"
	const entry = "repeated .M.AEntry a = 1; message AEntry { %s string key = 1; int32 value = 2; }"
	for _, c := range []struct {
		fields, typ, content, want string
		isWritten                  bool // in the same way
	}{
		{number, "DECIMAL(5, 2)", "\x0a\x02\x04\xd2\x10\x05\x18\x02", "[1234]", true},
		{number, "DECIMAL(5, 2)", "\x0a\x02\xff\x7f\x10\x05\x18\x02", "[-129]", true},
		{number, "DECIMAL(5, 2)", "\x0a\x02\x00\x80\x10\x05\x18\x02", "[128]", true},
		{number, "DECIMAL(5, 2)", "\x0a\x01\x07", "[700]", false},
		{number, "DECIMAL(5, 2)", "", "[0]", false},
		{number, "DECIMAL(3, 2)", "\x0a\x01\x0a", "!DECIMAL(3, 2)", false},
		{number, "DECIMAL(3, 2)", "\x0a\x01\x01\x18\x81\x80\x80\x80\x08", "!DECIMAL(3, 2)", false},
		{day, "DATE", "\x08\xb2\x0f\x10\x02\x18\x03", "[33]", true},
		{day, "DATE", "", "[NULL]", false},
		{day, "DATE", "\x10\x02\x18\x03", "!declare it as a ROW", false},
		{clock, "TIME(3)", "\x08\x01\x10\x02\x18\x03\x20\xc0\x84\x3d", "[3723001000]", true},
		{clock, "TIME", "\x08\x18", "!declare it as a ROW", false},
		{fmt.Sprintf(entry, "option map_entry = true;"), "MAP<STRING, INT>", "\x0a\x01k\x10\x07", `[["k"=7]]`, true},
		{fmt.Sprintf(entry, ""), "MAP<STRING, INT>", "\x0a\x01k\x10\x07", `[["k"=7]]`, true},
	} {
		table := newTable(Format{Schema: proto3 + imports + "message M { " + c.fields + " }"}, declared(t, "a "+c.typ))
		message := protowire.AppendString([]byte{10}, c.content)
		got, err := table.read(message)
		if expect(t, fmt.Sprintf("%s %q", c.fields, c.content), got, err, c.want); c.isWritten && err == nil {
			written, err := table.encoder.Append(nil, table.batch, 0)
			expect(t, c.fields+" written", string(written), err, string(message))
		}
	}
}

func TestSmallMessagesCannotFillTheMemory(t *testing.T) {
	f := Format{Message: "M", ReadDefaults: true, Schema: `syntax = "proto2"; message M { repeated P p = 1; }
		message P { optional string s = 1 [default = "` + strings.Repeat("x", 1<<16) + `"]; }`}
	table := newTable(f, declared(t, "p ARRAY<ROW<s STRING>>"))
	if _, err := table.read([]byte(strings.Repeat("\x0a\x00", 1100))); !errors.Is(err, errTooLarge) {
		t.Errorf("got %v", err)
	}
	if _, err := table.read([]byte("\x0a\x00")); err != nil {
		t.Errorf("the next message: %v", err)
	}

	doubling := proto3 + "message M20 { int32 a = 1; }"
	for i := range 20 {
		doubling += fmt.Sprintf("message M%d { M%d a = 1; M%[2]d b = 2; }", i, i+1)
	}
	_, err := Format{Schema: doubling, Message: "M0"}.Describe(t.Context())
	expect(t, "a million columns", "", err, "!M0 has more than 10000 fields")
}

func TestWriting(t *testing.T) {
	packed := func(class vector.Class, all ...vector.Value) vector.Value {
		var b []byte
		for _, x := range all {
			b = vector.Pack(b, class, x)
		}
		return vector.Value{Str: string(b)}
	}
	one, text := vector.Value{Int: 1}, vector.Value{Str: "x"}
	for _, c := range []struct {
		fields, columns string
		row             []vector.Value
		want            string
	}{
		{"optional int32 a = 2; optional int32 b = 1;", "a INT, b INT", []vector.Value{one, {}}, "\x08\x00\x10\x01"},
		{"repeated string a = 1;", "a ARRAY<STRING>", []vector.Value{packed(vector.Strings, null)}, "\x0a\x04none"},
		{"enum E { Y = 5; } repeated E a = 1;", "a ARRAY<STRING>", []vector.Value{packed(vector.Strings, null)}, "\x08\x05"},
		{"repeated M a = 1;", "a ARRAY<ROW<a ARRAY<STRING>>>", []vector.Value{packed(vector.Nested, null)}, "\x0a\x00"},
		{"map<int32, int32> a = 1;", "a MAP<INT, INT>", []vector.Value{packed(vector.Ints, one, null)},
			"\x0a\x04\x08\x01\x10\x00"},
		{"optional string a = 1;", "a DECIMAL(5, 2)", []vector.Value{one}, "\x0a\x040.01"},
		{"enum E { Y = 5; } optional E a = 1;", "a STRING", []vector.Value{text}, `!has no value "x"`},
		{"enum E { Y = 5; } optional E a = 1;", "a INT", []vector.Value{one}, "!cannot hold 1"},
		{"optional uint64 a = 1;", "a BIGINT", []vector.Value{{Int: -1}}, "!cannot hold -1"},
		{"optional int32 a = 1;", "a BIGINT", []vector.Value{{Int: 1 << 31}}, "!cannot hold"},
		{"optional string a = 1;", "a BYTES", []vector.Value{{Str: "\xff"}}, "!not UTF-8"},
		{"oneof o { int32 a = 1; int32 b = 2; }", "a INT, b INT", []vector.Value{one, one}, "!oneof o"},
		{"oneof o { int32 a = 1; int32 b = 2; }", "a INT", []vector.Value{one}, "\x08\x01"},
		{"required int32 a = 1;", "a INT", []vector.Value{null}, "!required"},
		{"required int32 a = 1; optional int32 b = 2;", "b INT", []vector.Value{one}, "!M.a is required, but has no column"},
		{"optional M a = 1;", "a STRING", []vector.Value{text}, "!no JSON of M"},
	} {
		f := Format{Schema: `syntax = "proto2"; message M { ` + c.fields + " }", NullString: "none"}
		table := newTable(f, declared(t, c.columns))
		for i, x := range c.row {
			table.batch.Columns[i].Append(x)
		}
		got, err := table.encoder.Append(nil, table.batch, 0)
		expect(t, c.fields+" from "+c.columns, string(got), err, c.want)
	}
}

func TestNamesOfMessages(t *testing.T) {
	s, err := load(`syntax = "proto3"; package shop.v1; option java_package = "com.example";
		message Order { message Item {} } message Item {}`)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"shop.v1.Order": "shop.v1.Order", "Order": "shop.v1.Order", "Order.Item": "shop.v1.Order.Item",
		"com.example.Item": "shop.v1.Item", "com.example.Order$Item": "shop.v1.Order.Item",
		"com.example.ShopProto$Item": "shop.v1.Item", "com.example.ShopProto$Order$Item": "shop.v1.Order.Item",
		"":              "!several messages: set 'p.message-class-name' to one of shop.v1.Item, shop.v1.Order, ",
		"shop.v2.Order": "!has no message shop.v2.Order",
	} {
		var got string
		md, err := s.find(name, "p.")
		if err == nil {
			got = string(md.FullName())
		}
		expect(t, name, got, err, want)
	}
}

func columnsIn(t *testing.T, path string) (string, error) {
	t.Helper()
	schema, err := ReadFile(path, "")
	if err != nil {
		return "", err
	}
	columns, err := Format{Schema: schema}.Describe(t.Context())
	return strings.ReplaceAll(types.RowOf(columns...).String(), "`", ""), err
}

func TestFiles(t *testing.T) {
	const order, want = proto3 + `import "shop/item.proto"; import "validate/validate.proto"; package shop;
		import "google/type/date.proto"; option (custom) = {a: 1}; service S { rpc R(Unknown) returns (Order); }
		message Order { Item item = 1 [(validate.rules).message.required = true]; google.type.Date day = 2; }`,
		"ROW<item ROW<id DECIMAL(20, 0)>, day ROW<year INT, month INT, day INT>>"
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("shop/item.proto", `syntax = "proto3"; package shop; message Item { uint64 id = 1; }`)
	encoded, err := ReadFile(write("shop/order.proto", order), "")
	set := new(descriptorpb.FileDescriptorSet)
	if err != nil || !decodeBase64(encoded, set) {
		t.Fatal(err)
	}
	whole, _ := base64.StdEncoding.DecodeString(encoded)
	partial, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: set.GetFile()[len(set.GetFile())-1:]})
	for _, c := range []struct{ name, text, want string }{
		{"shop/order.proto", order, want},
		{"windows.txt", "\ufeff" + strings.ReplaceAll(order, "\n", "\r\n"), want},
		{"order.desc", string(whole), want},
		{"partial.desc", string(partial), "!make it with --include_imports"},
		{"cut.desc", string(whole[:len(whole)-3]), "!neither a descriptor set nor"},
		{"a.proto", proto3 + "\nmessage M { int32 a = }", "!a.proto:2:23"},
		{"b.proto", proto3 + `import "x.proto"; message M { X a = 1; }`, "!imports were not found: x.proto"},
		{"c.proto", proto3 + `import "c.proto"; message M { int32 a = 1; }`, "!cycle"},
		{"d.proto", proto3 + `import "../d.proto";`, "!leaves its directory"},
		{"e.proto", "", "!defines no message"},
		{"f.proto", "\xff\xfes\x00", "!UTF-16"},
		{"g.proto", `edition = "2024";`, "!use a descriptor set"},
		{"h.proto", proto3 + "option (o) = " + strings.Repeat("{a: /* } */ ", 1000), "!64 levels"},
		{"i.proto", strings.Repeat(" ", maxSourceBytes+1), "!16 MiB"},
	} {
		got, err := columnsIn(t, write(c.name, c.text))
		expect(t, c.name, got, err, c.want)
	}

	t.Cleanup(func() { _ = fileaccess.Enforce() })
	for _, policy := range []fileaccess.Policy{
		{Private: []string{filepath.Join(dir, "shop/order.proto")}},
		{Private: []string{filepath.Join(dir, "shop/item.proto")}},
		{Roots: []string{filepath.Join(dir, "other")}},
	} {
		if err := fileaccess.Enforce(policy); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadFile(filepath.Join(dir, "shop/order.proto"), ""); !errors.Is(err, fileaccess.ErrRefused) {
			t.Errorf("%+v: got %v", policy, err)
		}
	}
}

func TestRegistry(t *testing.T) {
	server := srfake.New()
	defer server.Close()
	const order = `syntax = "proto3"; package shop; import "status.proto"; message Other { int32 x = 1; }
		message Order { map<string, int32> m = 9; message Line { int32 id = 3; } int32 id = 1; Status status = 2; %s }`
	for i, c := range [][2]string{{"", ""}, {"SENT = 1;", "string note = 3;"}} {
		server.SeedSchema("status", i+1, 11+i, sr.Schema{Type: sr.TypeProtobuf,
			Schema: `syntax = "proto3"; package shop; enum Status { NEW = 0; ` + c[0] + "}"})
		server.SeedSchema("t-value", i+1, 1+i, sr.Schema{Type: sr.TypeProtobuf, Schema: fmt.Sprintf(order, c[1]),
			References: []sr.SchemaReference{{Name: "status.proto", Subject: "status", Version: i + 1}}})
	}
	server.SeedSchema("avro", 1, 3, sr.Schema{Schema: `"string"`})
	registry := func(topic string, config schemaregistry.Config) *confluent.Registry {
		config.URL = server.URL()
		return &confluent.Registry{
			Config: config, Connect: schemaregistry.Config.Open, Target: formats.Target{Topic: topic},
			Wording: strings.NewReplacer(),
		}
	}
	const older, newer = "\x00\x00\x00\x00\x01\x02\x02\x08\x07", "\x00\x00\x00\x00\x02\x02\x02\x08\x07\x10\x01\x1a\x01n"
	const line, other = "\x00\x00\x00\x00\x01\x04\x02\x00\x18\x05", "\x00\x00\x00\x00\x01\x00\x08\x01"
	own := `syntax = "proto3"; package shop; enum Status { NEW = 0; } message Order { int32 key = 1; Status status = 2; }`
	for _, c := range []struct {
		Format
		columns string
		pairs   []string
	}{
		{Format{}, "id INT, status STRING, note STRING", []string{
			older, `[7 "NEW" NULL]`, newer, `[7 "SENT" "n"]`, line, "[5 NULL NULL]", other, "!none of the table's columns",
			older, `[7 "NEW" NULL]`, "", "!header", older[:5], "!indexes", older[:6] + "\x08", "!no message at",
			"\x00\x00\x00\x00\x03\x00", "!has the type AVRO",
		}},
		{Format{Message: "shop.Order"}, "id INT", []string{newer, "[7]", line, "!shop.Order.Line, not shop.Order"}},
		{Format{Schema: own}, "key INT, status STRING", []string{newer, `[7 "SENT"]`, other, "!shop.Other, not shop.Order"}},
	} {
		c.Registry = registry("t", schemaregistry.Config{})
		table := newTable(c.Format, declared(t, c.columns))
		for i := 0; i < len(c.pairs); i += 2 {
			got, err := table.read([]byte(c.pairs[i]))
			expect(t, fmt.Sprintf("%q as %s", c.pairs[i], c.columns), got, err, c.pairs[i+1])
		}
	}

	latest := Format{Message: "Order", Registry: registry("t", schemaregistry.Config{UseLatest: true})}
	columns, err := latest.Describe(t.Context())
	expect(t, "columns", types.RowOf(columns...).String(), err,
		"ROW<`m` MAP<STRING, INT>, `id` INT, `status` STRING, `note` STRING>")
	table := newTable(latest, columns)
	_, err = table.read([]byte(newer))
	written, writeErr := table.encoder.Append(nil, table.batch, 0)
	expect(t, "the latest schema", string(written), errors.Join(err, writeErr), newer)

	derived := newTable(Format{Registry: registry("new", schemaregistry.Config{})}, columns)
	written, writeErr = derived.encoder.Append(nil, table.batch, 0)
	got, err := derived.read(written)
	expect(t, "a derived schema", got, errors.Join(err, writeErr), `[NULL 7 "SENT" "n"]`)
	if written[5] != 0 {
		t.Errorf("the indexes of the first message are not one zero: %q", written)
	}

	for i, text := range []string{"<html>", `syntax = "proto3"; import "gone.proto"; message Order { Gone g = 1; }`} {
		server.SeedSchema("unreadable", i+1, 100+i, sr.Schema{Type: sr.TypeProtobuf, Schema: text})
		if _, err := table.read([]byte{0, 0, 0, 0, byte(100 + i), 0}); !errors.Is(err, formats.ErrUnavailable) {
			t.Errorf("a message of the schema %s could be skipped: %v", text, err)
		}
	}
	server.Close()
	if _, err := newTable(latest, columns).read([]byte(newer)); !errors.Is(err, formats.ErrUnavailable) {
		t.Errorf("without a registry, a message could be skipped: %v", err)
	}
}

func TestDerivedSchemas(t *testing.T) {
	const all = "a INT NOT NULL, b DECIMAL(5, 2), c TIMESTAMP(3), d ARRAY<ROW<e BYTES>>, f MAP<BIGINT, DATE>"
	for columns, want := range map[string]string{
		all: "syntax = \"proto3\";\nimport \"google/protobuf/timestamp.proto\";\nmessage Record {\n  int32 a = 1;\n" +
			"  optional string b = 2;\n  google.protobuf.Timestamp c = 3;\n  repeated d_Row d = 4;\n" +
			"  map<int64, string> f = 5;\n  message d_Row {\n    optional bytes e = 1;\n  }\n}\n",
		"a ARRAY<ARRAY<INT>>": "!put it into a ROW", "`a b` INT": "!no valid name",
	} {
		var got string
		s, _, err := Format{}.forWriting(codec.FieldsOf(types.RowOf(declared(t, columns)...)))
		if err == nil {
			got = s.text
		}
		expect(t, columns, got, err, want)
	}
}

func TestLayoutCoversMessagesAsJSON(t *testing.T) {
	layoutOf := func(fields string) map[string]string {
		all := map[string]string{}
		Format{Message: "M", Schema: proto3 + "message M { P p = 1; } message P { P p = 9; " + fields + " }"}.Layout(
			codec.FieldsOf(types.RowOf(declared(t, "p STRING")...)), false, func(path, value string) { all[path] = value })
		return all
	}
	before := layoutOf("int32 a = 1;")
	for fields, want := range map[string]bool{
		"int32 a = 1; reserved 2;": false, "int32 a = 1; int32 b = 2;": true, "int32 a = 2;": true, "int32 b = 1;": true,
		"repeated int32 a = 1;": true,
	} {
		differs := false
		for path, value := range layoutOf(fields) {
			differs = differs || before[path] != "" && before[path] != value
		}
		if differs != want {
			t.Errorf("%s: got %t", fields, differs)
		}
	}
}

func TestTypesThatARegistryKnowsNeedNoReference(t *testing.T) {
	for owner, names := range map[string]string{
		"confluent": "Decimal Variant",
		"google": "Calendar_Period Color Date DateTime DayOfWeek Decimal Expr Fraction Interval LatLng Money Month " +
			"Phone_Number Postal_Address Quaternion TimeOfDay",
	} {
		for name := range strings.FieldsSeq(names) {
			f := Format{Schema: fmt.Sprintf(`syntax = "proto3"; import "%s/type/%s.proto";
				message M { int32 id = 1; %[1]s.type.%[3]s a = 2; }`,
				owner, strings.ToLower(name), strings.ReplaceAll(name, "_", ""))}
			got, err := newTable(f, declared(t, "id INT")).read([]byte("\x08\x07"))
			_, undescribed := f.Describe(t.Context())
			expect(t, name, got, errors.Join(err, undescribed), "[7]")
		}
	}
}
