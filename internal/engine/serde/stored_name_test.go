package serde

import (
	"encoding/json"
	"reflect"
	"testing"
)

type pairOf[A, B any] struct {
	A A
	B B
}

// The names are those that Go 1.26 prints, where json.RawMessage is not an alias.
func TestRawMessageKeepsItsStoredName(t *testing.T) {
	type raw = json.RawMessage
	for typ, want := range map[reflect.Type]string{
		reflect.TypeFor[raw]():                "json.RawMessage",
		reflect.TypeFor[map[string][]*raw]():  "map[string][]*json.RawMessage",
		reflect.TypeFor[struct{ Body raw }](): "struct { Body json.RawMessage }",
		reflect.TypeFor[pairOf[raw, raw]]():   "serde.pairOf[encoding/json.RawMessage,encoding/json.RawMessage]",
		reflect.TypeFor[pairOf[int, []raw]](): "serde.pairOf[int,[]encoding/json.RawMessage]",
	} {
		got := StoredName(typ)
		if got != want {
			t.Errorf("%s is stored as %s, want %s", typ, got, want)
		}
	}
}
