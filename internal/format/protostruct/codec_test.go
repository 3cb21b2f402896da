package protostruct

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

var goTypes = map[protoreflect.Kind]any{
	protoreflect.BoolKind: false, protoreflect.StringKind: "", protoreflect.BytesKind: []byte{},
	protoreflect.Int32Kind: int32(0), protoreflect.Sint32Kind: int32(0), protoreflect.Sfixed32Kind: int32(0),
	protoreflect.Int64Kind: int64(0), protoreflect.Sint64Kind: int64(0), protoreflect.Sfixed64Kind: int64(0),
	protoreflect.Uint32Kind: uint32(0), protoreflect.Fixed32Kind: uint32(0), protoreflect.FloatKind: float32(0),
	protoreflect.Uint64Kind: uint64(0), protoreflect.Fixed64Kind: uint64(0), protoreflect.DoubleKind: float64(0),
}

// drawSchema returns a message with fields of any kind and shape, in any order. Each message may contain later ones.
func drawSchema(t *testing.T, r *rand.Rand) protoreflect.MessageDescriptor {
	t.Helper()
	file := &descriptorpb.FileDescriptorProto{Name: new("drawn.proto"), Syntax: new("proto3")}
	const messages = 3
	for i := range messages {
		m := &descriptorpb.DescriptorProto{Name: new(fmt.Sprint("M", i))}
		for _, k := range r.Perm(20)[:r.IntN(12)] {
			f := &descriptorpb.FieldDescriptorProto{Name: new(fmt.Sprint("f", k)), Number: new(int32(1 + k*k))}
			f.Type = new(descriptorpb.FieldDescriptorProto_Type(1 + r.IntN(18)))
			if goTypes[protoreflect.Kind(f.GetType())] == nil {
				if i == messages-1 {
					continue
				}
				f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(), new(fmt.Sprint(".M", i+1))
			}
			switch shape := r.IntN(3); {
			case shape == 0 && kinds[protoreflect.Kind(f.GetType())].wire == protowire.BytesType:
				f.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
			case shape == 1:
				f.Proto3Optional, f.OneofIndex = new(true), new(int32(len(m.OneofDecl)))
				m.OneofDecl = append(m.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: new("_" + f.GetName())})
			}
			m.Field = append(m.Field, f)
		}
		file.MessageType = append(file.MessageType, m)
	}
	built, err := protodesc.NewFile(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return built.Messages().Get(0)
}

// pointerType returns the type that protoc-gen-go would make for a message.
func pointerType(m protoreflect.MessageDescriptor) reflect.Type {
	members := []reflect.StructField{{Name: "unknownFields", PkgPath: "drawn", Type: reflect.TypeFor[[]byte]()}}
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		t := reflect.TypeOf(goTypes[f.Kind()])
		if f.Message() != nil {
			t = pointerType(f.Message())
		}
		if f.IsList() {
			t = reflect.SliceOf(t)
		} else if f.HasPresence() && f.Message() == nil && f.Kind() != protoreflect.BytesKind {
			t = reflect.PointerTo(t)
		}
		tag := reflect.StructTag(fmt.Sprintf(`protobuf:"wire,%d,opt" in:"%s"`, f.Number(), m.Name()))
		members = append(members, reflect.StructField{Name: strings.ToUpper(string(f.Name())), Type: t, Tag: tag})
	}
	return reflect.PointerTo(reflect.StructOf(members))
}

// drawMessage returns a valid encoding, in which fields may be missing, repeated, unknown and out of order.
func drawMessage(r *rand.Rand, m protoreflect.MessageDescriptor) (data []byte) {
	for range r.IntN(2*m.Fields().Len() + 1) {
		f := m.Fields().Get(r.IntN(m.Fields().Len()))
		if r.IntN(20) == 0 {
			data = protowire.AppendString(protowire.AppendTag(data, 999, protowire.BytesType), "unknown")
		} else {
			data = appendDrawn(r, protowire.AppendTag(data, f.Number(), kinds[f.Kind()].wire), f)
		}
	}
	return data
}

func appendDrawn(r *rand.Rand, dst []byte, f protoreflect.FieldDescriptor) []byte {
	u := []uint64{0, 1, 1 << 31, 1 << 63, math.MaxUint64, r.Uint64() >> r.IntN(64)}[r.IntN(6)]
	switch wire := kinds[f.Kind()].wire; {
	case f.Message() != nil:
		return protowire.AppendBytes(dst, drawMessage(r, f.Message()))
	case wire == protowire.BytesType:
		return protowire.AppendString(dst, strings.Repeat("aé🛒", r.IntN(3)*r.IntN(20)))
	case wire == protowire.Fixed32Type:
		return protowire.AppendFixed32(dst, uint32(u))
	case wire == protowire.Fixed64Type:
		return protowire.AppendFixed64(dst, u)
	}
	return protowire.AppendVarint(dst, u)
}

// inputs returns a valid message, and then damaged copies of it.
func inputs(r *rand.Rand, m protoreflect.MessageDescriptor) [][]byte {
	valid := drawMessage(r, m)
	all := [][]byte{valid}
	for range min(len(valid), 4) {
		changed := slices.Clone(valid)
		changed[r.IntN(len(valid))] ^= 1 << r.IntN(8)
		all = append(all, changed, valid[:r.IntN(len(valid))])
	}
	return all
}

// holds reports whether a member of a struct has the library's value.
func holds(member reflect.Value, want protoreflect.Value) bool {
	switch want := want.Interface().(type) {
	case protoreflect.Message:
		same := bytes.Equal(member.Elem().Field(0).Bytes(), want.GetUnknown())
		for i := range want.Descriptor().Fields().Len() {
			f, got := want.Descriptor().Fields().Get(i), member.Elem().Field(i+1)
			isAbsent := f.HasPresence() && !want.Has(f)
			same = same && (!f.HasPresence() || got.IsNil() == isAbsent) && (isAbsent || holds(got, want.Get(f)))
		}
		return same
	case protoreflect.List:
		same := member.Len() == want.Len()
		for i := 0; same && i < want.Len(); i++ {
			same = holds(member.Index(i), want.Get(i))
		}
		return same
	default:
		return fmt.Sprint(reflect.Indirect(member)) == fmt.Sprint(want)
	}
}

func TestDrawnSchemasAgreeWithTheLibrary(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		schema := drawSchema(t, r)
		codec := newCodec(schema, pointerType(schema))
		for i, data := range inputs(r, schema) {
			got, want := codec.Decode(data), dynamicpb.NewMessage(schema)
			if got == nil && i > 0 {
				continue
			}
			err := proto.Unmarshal(data, want)
			if got == nil || err != nil || !holds(reflect.ValueOf(got), protoreflect.ValueOf(want)) {
				t.Fatalf("seed %d: %x is %+v, want %v, %v", seed, data, got, want, err)
			}
			again, written := dynamicpb.NewMessage(schema), codec.Append(nil, got)
			if err := proto.Unmarshal(written, again); err != nil || !proto.Equal(again, want) ||
				len(written) != proto.Size(want) {
				t.Fatalf("seed %d: %v is written as %x, %v", seed, want, written, err)
			}
		}
	}
}

func TestGeneratedTypesAgreeWithTheLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for _, message := range []proto.Message{
		&typepb.Type{}, &apipb.Api{}, &timestamppb.Timestamp{}, &wrapperspb.DoubleValue{}, &wrapperspb.FloatValue{},
	} {
		schema := message.ProtoReflect().Descriptor()
		codec := For(reflect.TypeOf(message))
		for range 100 {
			for i, data := range inputs(r, schema) {
				got, ok := codec.Decode(data).(proto.Message)
				if !ok && i > 0 {
					continue
				}
				if err := proto.Unmarshal(data, message); !ok || err != nil || !proto.Equal(got, message) {
					t.Fatalf("%x is %v, want %v, %v", data, got, message, err)
				}
				want, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte("head"), got)
				if written := codec.Append([]byte("head"), got); err != nil || !bytes.Equal(written, want) {
					t.Fatalf("%v is written as %x, want %x, %v", got, written, want, err)
				}
			}
		}
	}
}

func TestARecordKeepsNoLongStringOfAnotherAlive(t *testing.T) {
	type note struct {
		Text          *string `protobuf:"bytes,1,opt"`
		unknownFields []byte
	}
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name: new("note.proto"), Syntax: new("proto3"), MessageType: []*descriptorpb.DescriptorProto{{
			Name: new("Note"), OneofDecl: []*descriptorpb.OneofDescriptorProto{{Name: new("_text")}},
			Field: []*descriptorpb.FieldDescriptorProto{{
				Name: new("text"), Number: new(int32(1)), Type: descriptorpb.FieldDescriptorProto_TYPE_STRING.Enum(),
				Proto3Optional: new(true), OneofIndex: new(int32(0)),
			}},
		}},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	codec := newCodec(file.Messages().Get(0), reflect.TypeFor[*note]())
	decode := func(text string) *note { return codec.Decode(protowire.AppendString([]byte{0x0a}, text)).(*note) }
	kept, dropped := decode("a"), weak.Make(&rawmem.Bytes(*decode(strings.Repeat("b", 1000)).Text)[0])
	runtime.GC()
	if dropped.Value() != nil || *kept.Text != "a" || kept.unknownFields != nil {
		t.Errorf("the long string is at %p, and the kept record is %+v", dropped.Value(), kept)
	}
}

func TestSpecialCasesAreLeftToTheLibrary(t *testing.T) {
	for _, special := range []reflect.Type{
		reflect.TypeFor[*structpb.Struct](), reflect.TypeFor[*structpb.Value](), reflect.TypeFor[proto.Message](),
		reflect.TypeFor[*descriptorpb.FileOptions](), reflect.TypeFor[*dynamicpb.Message](),
	} {
		if For(special) != nil {
			t.Errorf("%v has a Codec", special)
		}
	}
	codec := For(reflect.TypeFor[*typepb.Type]())
	for _, message := range []*typepb.Type{nil, {Name: "\xff"}, {Fields: []*typepb.Field{{}, nil}}} {
		if written := codec.Append(nil, message); written != nil {
			t.Errorf("%v is written as %x", message, written)
		}
	}
}
