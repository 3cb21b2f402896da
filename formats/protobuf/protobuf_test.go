package protobuf

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/schemaregistry"
	"github.com/flink-go/flink-go/internal/connector/shared/protoheader"
)

func sample(t *testing.T) *structpb.Struct {
	t.Helper()
	s, err := structpb.NewStruct(map[string]any{
		"null": nil, "text": "Zoë \x00 🛒", "grid": []any{[]any{-1.5e300, nil}, []any{}},
		"": map[string]any{"nested": map[string]any{"ok": true}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func open[T any](t *testing.T, format formats.Format[T]) (formats.Encoder[T], formats.Decoder[T]) {
	t.Helper()
	encode, err := format.NewEncoder(t.Context(), formats.Target{Topic: "orders"})
	if err != nil {
		t.Fatal(err)
	}
	decode, err := format.NewDecoder(t.Context(), formats.Target{Topic: "orders"})
	if err != nil {
		t.Fatal(err)
	}
	return encode, decode
}

func TestRoundTrip(t *testing.T) {
	server := srfake.New()
	defer server.Close()
	for _, format := range []formats.Format[*structpb.Struct]{
		Format[*structpb.Struct](), Confluent[*structpb.Struct](schemaregistry.Config{URL: server.URL()}),
	} {
		encode, decode := open(t, format)
		want := sample(t)
		message, err := encode(nil, &want)
		if again, _ := encode(nil, &want); err != nil || !bytes.Equal(message, again) {
			t.Fatalf("encoded %x, then %x, %v", message, again, err)
		}
		previous := &structpb.Struct{}
		got := previous
		if err := decode(message, &got); err != nil || !proto.Equal(got, want) || len(previous.Fields) > 0 {
			t.Errorf("got %v, %v; the previous record is now %v", got, err, previous)
		}
		if decode(message[:len(message)-1], &got) == nil {
			t.Error("a truncated message was accepted")
		}
		if _, err := encode(nil, new(*structpb.Struct)); err == nil {
			t.Error("a nil message was encoded")
		}
	}
}

// flatSample is a message that needs no library.
var flatSample = &typepb.Field{
	Kind: typepb.Field_TYPE_STRING, Cardinality: typepb.Field_CARDINALITY_OPTIONAL, Number: 1234567, Name: "user_agent",
	TypeUrl: "https://shop.example/types/Click", OneofIndex: 3, Packed: true, JsonName: "userAgent", DefaultValue: "none",
}

func TestLibraryHasTheLastWord(t *testing.T) {
	encode, decode := open(t, Format[*typepb.Field]())
	message, err := encode(nil, &flatSample)
	if err != nil {
		t.Fatal(err)
	}
	const emptyGroup = "\xa3\x06\xa4\x06"
	var got *typepb.Field
	for _, unknown := range []string{"", emptyGroup} {
		want := proto.CloneOf(flatSample)
		want.ProtoReflect().SetUnknown([]byte(unknown))
		if err := decode(append(message, unknown...), &got); err != nil || !proto.Equal(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	if decode([]byte("\x22\x01\xff"), &got) == nil {
		t.Error("invalid UTF-8 was decoded")
	}
	for _, invalid := range []*typepb.Field{nil, {Name: "\xff"}} {
		if _, err := encode(nil, &invalid); err == nil {
			t.Errorf("%v was encoded", invalid)
		}
	}
}

func BenchmarkStruct(b *testing.B) {
	message, _ := encode(nil, &flatSample)
	measure := func(name string, decode formats.Decoder[*typepb.Field], encode formats.Encoder[*typepb.Field]) {
		b.Run("decode/"+name, func(b *testing.B) {
			var got *typepb.Field
			for b.Loop() {
				_ = decode(message, &got)
			}
			if !proto.Equal(got, flatSample) {
				b.Errorf("got %v", got)
			}
		})
		b.Run("encode/"+name, func(b *testing.B) {
			var got []byte
			for b.Loop() {
				got, _ = encode(got[:0], &flatSample)
			}
			if !bytes.Equal(got, message) {
				b.Errorf("got %x", got)
			}
		})
	}
	measure("format", newDecoder[*typepb.Field](), newEncoder[*typepb.Field]())
	measure("library", decode[*typepb.Field], encode[*typepb.Field])
}

func TestHeaderAndImports(t *testing.T) {
	messages := func(names ...string) (all []*descriptorpb.DescriptorProto) {
		for _, name := range names {
			all = append(all, &descriptorpb.DescriptorProto{Name: &name})
		}
		return all
	}
	shop := &descriptorpb.FileDescriptorProto{
		Name: new("shop.proto"), Dependency: []string{"common/money.proto"}, MessageType: messages("Cart", "Order"),
	}
	shop.MessageType[1].NestedType = messages("Line")
	files, err := protodesc.NewFiles(&descriptorpb.FileDescriptorSet{
		File: []*descriptorpb.FileDescriptorProto{shop, {Name: new("common/money.proto")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	line, err := files.FindDescriptorByName("Order.Line")
	if err != nil {
		t.Fatal(err)
	}
	server := srfake.New()
	defer server.Close()
	client, err := schemaregistry.Config{URL: server.URL()}.Open()
	if err != nil {
		t.Fatal(err)
	}
	header, err := protoheader.Register(t.Context(), client, false, formats.Target{Topic: "orders", Key: true}, line, "")
	if want := []byte{0, 0, 0, 0, 2, 4, 2, 0}; err != nil || !bytes.Equal(header, want) { // ID 2, indexes [1, 0]
		t.Errorf("header %v, %v, want %v", header, err, want)
	}
	stored, _ := server.GetSchema("orders-key", 1)
	if len(stored.References) != 1 || stored.References[0].Subject != "common/money.proto" {
		t.Errorf("references %v", stored.References)
	}
}
