package protobuf

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

var schemas = flag.Int("schemas", prereq.Size(30, 150), "number of generated schemas")

type generator struct{ *rand.Rand }

func pick[T any](g generator, all ...T) T { return all[g.IntN(len(all))] }

var keyTypes = []string{
	"int32", "sint32", "sfixed32", "uint32", "fixed32", "int64", "sint64", "sfixed64", "uint64", "fixed64", "bool",
	"string",
}

// schema returns a file with the messages M0 to M2, which may be recursive.
func (g generator) schema() string {
	syntax := pick(g, `syntax = "proto2"`, `syntax = "proto3"`, `edition = "2023"`)
	isProto2, isEdition := strings.Contains(syntax, "proto2"), strings.Contains(syntax, "2023")
	text := syntax + `; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
		enum E { option allow_alias = true; ZERO = 0; ONE = 1; UNO = 1; MINUS = -1; BIG = 70000; }` + "\n"
	for m := range 3 {
		text += fmt.Sprintf("message M%d {\n", m)
		numbers := []int{1, 2, 3, 4, 5, 15, 16, 17, 1023, 1024, 2048, 1<<29 - 1}
		g.Shuffle(len(numbers), func(i, j int) { numbers[i], numbers[j] = numbers[j], numbers[i] })
		for i, number := range numbers[:1+g.IntN(6)] {
			typ := pick(g, pick(g, keyTypes...), pick(g, "float", "double", "bytes", "string", "E"), fmt.Sprint("M", g.IntN(3)),
				pick(g, keyTypes...), "google.protobuf."+pick(g, "Timestamp", "UInt64Value", "StringValue", "FloatValue"))
			isMessage := typ[0] == 'M' || typ[0] == 'g'
			label, option := "", ""
			switch shape := g.IntN(9); {
			case shape == 0:
				label, typ = "", "map<"+pick(g, keyTypes...)+", "+typ+">"
			case shape == 1:
				text += fmt.Sprintf("oneof o%[1]d { %[2]s a%[1]d = %[3]d; %[4]s b%[1]d = %[5]d; M2 c%[1]d = %[6]d; }\n",
					i, typ, number, pick(g, keyTypes...), 100+i, 200+i)
				continue
			case shape == 2 && isProto2:
				text += fmt.Sprintf("%s group G%d = %d { optional %s x = 1; }\n", pick(g, "optional", "repeated"), i, number, typ)
				continue
			case shape <= 4:
				label = "repeated"
				if packs := !isMessage && typ != "string" && typ != "bytes"; packs && isEdition {
					option = "features.repeated_field_encoding = " + pick(g, "PACKED", "EXPANDED")
				} else if packs {
					option = "packed = " + pick(g, "true", "false")
				}
			case isProto2 && !isMessage:
				label, option = pick(g, "optional", "optional", "required"), pick(g, "", defaultOf(typ))
			case isProto2:
				label = "optional"
			case isEdition && !isMessage:
				option = pick(g, "", defaultOf(typ), "features.field_presence = IMPLICIT")
			case !isEdition:
				label = pick(g, "", "optional")
			}
			if isEdition && isMessage && !strings.HasPrefix(typ, "map") && g.IntN(3) == 0 {
				option = "features.message_encoding = DELIMITED"
			}
			if option != "" {
				option = " [" + option + "]"
			}
			text += fmt.Sprintf("%s %s f%d = %d%s;\n", label, typ, i, number, option)
		}
		text += "}\n"
	}
	return text
}

func defaultOf(typ string) string {
	value := map[string]string{
		"bool": "true", "string": `"zoë"`, "bytes": `"\377\0"`, "E": "BIG", "float": "-inf", "double": "1.5", "uint32": "7",
		"fixed32": "4294967295", "uint64": "18446744073709551615", "fixed64": "8",
	}[typ]
	if value == "" {
		value = "-42"
	}
	return "default = " + value
}

// message returns valid bytes of a kind that no library writes: in any order, and with repetitions and unknown fields.
func (g generator) message(md protoreflect.MessageDescriptor, depth int) []byte {
	if isTimestamp(md) {
		b := protowire.AppendVarint([]byte{8}, uint64(pick[int64](g, 0, -1, 1700000000, minSeconds, maxSeconds)))
		return protowire.AppendVarint(append(b, 16), pick[uint64](g, 0, 1000, 999999000))
	}
	var parts [][]byte
	for i := range md.Fields().Len() {
		fd, count := md.Fields().Get(i), pick(g, 0, 0, 1, 1, 1, 2, 3)
		if fd.Cardinality() == protoreflect.Required || md.IsMapEntry() && fd.Message() != nil {
			count++
		} else if depth > 2 && fd.Message() != nil {
			count = 0
		}
		for range count {
			value, wire := g.value(fd, depth)
			if fd.IsList() && wire != protowire.BytesType && wire != protowire.StartGroupType && g.IntN(2) == 0 {
				var packed []byte
				for range g.IntN(4) {
					value, _ = g.value(fd, depth)
					packed = append(packed, value...)
				}
				value, wire = protowire.AppendBytes(nil, packed), protowire.BytesType
			}
			parts = append(parts, append(protowire.AppendTag(nil, fd.Number(), wire), value...))
		}
	}
	if g.IntN(4) == 0 { // The field 9 is unknown.
		parts = append(parts, []byte(pick(g, "\x48\x80\x01", "\x4912345678", "\x4a\x01\xff", "\x4b\x08\x01\x4c", "\x4d1234")))
	}
	g.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	return bytes.Join(parts, nil)
}

func (g generator) value(fd protoreflect.FieldDescriptor, depth int) ([]byte, protowire.Type) {
	bits := pick(g, 0, 1, 127, 128, math.MaxUint64, 1<<31, 1<<63, g.Uint64(), g.Uint64()>>g.IntN(64))
	switch fd.Kind() {
	case protoreflect.MessageKind:
		return protowire.AppendBytes(nil, g.message(fd.Message(), depth+1)), protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.AppendGroup(nil, fd.Number(), g.message(fd.Message(), depth+1)), protowire.StartGroupType
	case protoreflect.StringKind:
		text := pick(g, "", "a", "\x00 🛒", strings.Repeat("x", 126+g.IntN(4)))
		return protowire.AppendString(nil, text), protowire.BytesType
	case protoreflect.BytesKind:
		return protowire.AppendString(nil, pick(g, "", "\xff", strings.Repeat("\x80", 200))), protowire.BytesType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.AppendFixed32(nil, uint32(bits)), protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.AppendFixed64(nil, bits), protowire.Fixed64Type
	case protoreflect.EnumKind:
		if fd.Enum().IsClosed() {
			bits = pick[uint64](g, 0, 1, math.MaxUint64, 70000)
		}
	default:
	}
	if bits < 0x80 && g.IntN(4) == 0 {
		return []byte{byte(bits) | 0x80, 0}, protowire.VarintType // It is longer than it needs to be.
	}
	return protowire.AppendVarint(nil, bits), protowire.VarintType
}

func (g generator) damaged(b []byte) []byte {
	b = slices.Clone(b)
	switch at := g.IntN(len(b) + 1); {
	case at == len(b) || g.IntN(4) == 0:
		return slices.Insert(b, at, byte(g.Uint32()))
	case g.IntN(3) == 0:
		return b[:at]
	default:
		b[at] ^= 1 << g.IntN(8)
		return b
	}
}

// shown returns a value of SQL as text, with the entries of maps sorted.
func shown(t types.Type, x vector.Value) string {
	switch {
	case x.Null:
		return "NULL"
	case t.IsFloat():
		return fmt.Sprint(x.Float)
	case t.Kind == types.Decimal:
		return decimal.Of(vector.ClassOf(t), x).Big().String()
	case vector.ClassOf(t) == vector.Ints:
		return fmt.Sprint(x.Int)
	case !t.IsNested():
		return fmt.Sprintf("%q", x.Str)
	}
	var parts []string
	for rest, all, i := x.Str, t.Parts(), 0; rest != ""; i++ {
		x, rest = vector.Unpack(rest)
		if text := shown(all[i%len(all)], x); t.Kind == types.Map && i%2 == 1 {
			parts[len(parts)-1] += "=" + text
		} else {
			parts = append(parts, text)
		}
	}
	if t.Kind == types.Map {
		slices.Sort(parts)
	}
	return fmt.Sprint(parts)
}

// oracle is shown for what the reference library has read.
type oracle struct{ defaults bool }

func (o oracle) row(m protoreflect.Message, fields []types.Field) string {
	var parts []string
	for _, f := range fields {
		fd := m.Descriptor().Fields().ByName(protoreflect.Name(f.Name))
		hasDefault := o.defaults && (fd.Message() == nil || f.Type.IsNested()) || !fd.HasPresence() && !f.Type.IsNested()
		var elements []string
		switch v := m.Get(fd); {
		case !m.Has(fd) && !hasDefault:
			parts = append(parts, "NULL")
			continue
		case fd.IsMap():
			for key, value := range v.Map().Range {
				elements = append(elements,
					o.value(fd.MapKey(), *f.Type.Key, key.Value())+"="+o.value(fd.MapValue(), *f.Type.Elem, value))
			}
			slices.Sort(elements)
		case fd.IsList():
			for i := range v.List().Len() {
				elements = append(elements, o.value(fd, *f.Type.Elem, v.List().Get(i)))
			}
		default:
			parts = append(parts, o.value(fd, f.Type, v))
			continue
		}
		parts = append(parts, fmt.Sprint(elements))
	}
	return fmt.Sprint(parts)
}

func (o oracle) value(fd protoreflect.FieldDescriptor, t types.Type, v protoreflect.Value) string {
	switch x := v.Interface().(type) {
	case bool:
		return fmt.Sprint(protowire.EncodeBool(x))
	case float32:
		return fmt.Sprint(float64(x))
	case string, []byte:
		return fmt.Sprintf("%q", x)
	case protoreflect.EnumNumber:
		if known := fd.Enum().Values().ByNumber(x); known != nil {
			return fmt.Sprintf("%q", known.Name())
		}
		return fmt.Sprintf(`"%d"`, x)
	case protoreflect.Message:
		first := x.Descriptor().Fields().Get(0)
		switch {
		case t.Kind == types.Row:
			return o.row(x, t.Fields)
		case t.IsTimestamp():
			return fmt.Sprint(x.Get(first).Int()*1e6 + x.Get(x.Descriptor().Fields().Get(1)).Int()/1e3)
		case first.Name() == "value":
			return o.value(first, t, x.Get(first))
		}
		spaced, _ := protojson.MarshalOptions{UseProtoNames: true}.Marshal(x.Interface())
		var text bytes.Buffer
		_ = json.Compact(&text, spaced)
		return fmt.Sprintf("%q", text.String())
	default:
		return fmt.Sprint(x)
	}
}

// table has a decoder and an encoder of some fields.
type table struct {
	columns []types.Field
	decoder codec.Decoder
	encoder codec.Encoder
	batch   *vector.Batch
}

func newTable(f Format, columns []types.Field) *table {
	row := types.RowOf(columns...)
	fields := codec.FieldsOf(row)
	return &table{columns, f.NewDecoder(fields), f.NewEncoder(fields), vector.NewBatch(row.Parts())}
}

// read decodes a message into the only row of the batch, and shows that.
func (t *table) read(message []byte) (string, error) {
	t.batch.Reset()
	if err := t.decoder.Decode(string(message), t.batch); err != nil {
		if t.batch.Len > 0 || slices.ContainsFunc(t.batch.Columns, func(v vector.Vector) bool { return v.Len() > 0 }) {
			panic("a message that has failed leaves values behind")
		}
		return "", err
	}
	return shown(types.RowOf(t.columns...), vector.Value{Str: string(t.batch.PackRow(nil, 0))}), nil
}

func mentions(err error, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(err.Error(), word) })
}

func TestGeneratedMessagesAgreeWithTheReference(t *testing.T) {
	var bothRefuse, bothRead int
	for seed := range uint64(*schemas) {
		g := generator{rand.New(rand.NewPCG(seed, 1))}
		f := Format{Schema: g.schema(), Message: "M0", ReadDefaults: g.IntN(3) == 0}
		_, md, err := f.own()
		if err != nil {
			t.Fatalf("%v\n%s", err, f.Schema)
		}
		columns, err := f.Describe(t.Context())
		if err != nil {
			t.Fatalf("%v\n%s", err, f.Schema)
		}
		all, o := newTable(f, columns), oracle{f.ReadDefaults}
		some := newTable(f, slices.DeleteFunc(slices.Clone(columns), func(types.Field) bool { return g.IntN(2) == 0 }))
		for range 20 {
			message, want := g.message(md, 0), dynamicpb.NewMessage(md)
			fail := func(format string, args ...any) {
				t.Helper()
				t.Fatalf("seed %d, message %x: %s\n%s", seed, message, fmt.Sprintf(format, args...), f.Schema)
			}
			if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(message, want); err != nil {
				fail("the reference: %v", err)
			}
			for _, table := range []*table{some, all} {
				if got, err := table.read(message); err != nil || got != o.row(want, table.columns) {
					fail("%v\n got %s\nwant %s", err, got, o.row(want, table.columns))
				}
			}
			if !f.ReadDefaults {
				written, err := all.encoder.Append(nil, all.batch, 0)
				got := dynamicpb.NewMessage(md)
				if err = errors.Join(err, proto.Unmarshal(written, got)); err != nil || !proto.Equal(got, want) ||
					len(written) != proto.Size(want) {
					fail("%v: written as %x\n got %v\nwant %v", err, written, got, want)
				}
			}
			for intact, n := message, 0; n < 5; n++ {
				message, want = g.damaged(intact), dynamicpb.NewMessage(md)
				refusal := unmarshal(message, want)
				switch got, err := all.read(message); {
				case err != nil && refusal != nil:
					bothRefuse++
				case err != nil: // These are errors only here, or also in a value that a later one replaces.
					if !errors.Is(err, errWireType) && !mentions(err, "UTF-8", "timestamp", "Timestamp", "required") {
						fail("only we refuse it: %v", err)
					}
				case refusal != nil: // What a later value replaces is not checked here.
					if !mentions(refusal, "UTF-8", "required") && !hasOneof(md, 0) {
						fail("only the reference refuses it: %v", refusal)
					}
				case got != o.row(want, columns):
					fail("\n got %s\nwant %s", got, o.row(want, columns))
				default:
					bothRead++
				}
			}
		}
	}
	if min(bothRead, bothRefuse) == 0 {
		t.Errorf("of the damaged messages, both refuse %d and read %d", bothRefuse, bothRead)
	}
}

// unmarshal is the reference, which panics at some keys of maps that have the wrong wire type.
func unmarshal(message []byte, m proto.Message) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	return proto.Unmarshal(message, m)
}

func hasOneof(md protoreflect.MessageDescriptor, depth int) bool {
	for i := 0; i < md.Fields().Len() && depth < 4; i++ {
		fd := md.Fields().Get(i)
		if oneof := fd.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() ||
			fd.Message() != nil && hasOneof(fd.Message(), depth+1) {
			return true
		}
	}
	return false
}

func FuzzDecode(f *testing.F) {
	for seed := range uint64(8) {
		g := generator{rand.New(rand.NewPCG(seed, 1))}
		_, md, _ := Format{Schema: g.schema(), Message: "M0"}.own()
		f.Add(uint8(seed), g.message(md, 0))
	}
	f.Fuzz(func(t *testing.T, seed uint8, message []byte) {
		format := Format{Schema: generator{rand.New(rand.NewPCG(uint64(seed%16), 1))}.schema(), Message: "M0"}
		columns, err := format.Describe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = newTable(format, columns).read(message)
	})
}
