package jsonscan

import (
	"strings"
	"testing"
)

func TestAppendShortTakesOnlyPlainStrings(t *testing.T) {
	buffer := append(make([]byte, 0, 2*maxShort), 'x')
	for _, length := range []int{1, 2, 7, 8, 9, 15, 16, 17, 30, maxShort, maxShort + 1} {
		for at := range length {
			text := []byte(strings.Repeat("abcdefg", length)[:length])
			for c := range 256 {
				text[at] = byte(c)
				want, plain := "x", c >= ' ' && c < 0x80 && c != '"' && c != '\\' && length <= maxShort
				if plain {
					want += `"` + string(text) + `"`
				}
				if got, ok := AppendShort(buffer, string(text)); string(got) != want || ok != plain {
					t.Fatalf("%q gives %q and %t, want %q", text, got, ok, want)
				}
			}
		}
	}
}

func TestAppendShortStaysInItsBuffer(t *testing.T) {
	for length := range 20 {
		text := strings.Repeat("a", length)
		for room := range length + 12 {
			got, ok := AppendShort(make([]byte, 0, room), text)
			if ok && string(got) != `"`+text+`"` || !ok && (len(got) > 0 || room >= length+10) {
				t.Fatalf("%q with room for %d bytes gives %q and %t", text, room, got, ok)
			}
		}
	}
}

func TestLongTextIsScannedAsWithoutVectors(t *testing.T) {
	for length := range 100 {
		for at := range length {
			text := strings.Repeat("a", at) + "\"\\\x00\x1f\x7f\x80 "[(at+length)%7:][:1] +
				strings.Repeat("b", length-at-1)
			for i := range length + 1 {
				if longPlainEnd(text, i) != PlainEnd(text, i) {
					t.Fatalf("%q from %d: got %d, want %d", text, i, longPlainEnd(text, i), PlainEnd(text, i))
				}
			}
		}
	}
}
