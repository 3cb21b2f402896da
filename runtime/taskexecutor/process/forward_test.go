package process

import (
	"strings"
	"testing"
)

func TestForwardedLinesDoNotMix(t *testing.T) {
	var out strings.Builder
	a, b := lineWriter{to: &out}, lineWriter{to: &out}
	a.write([]byte("a1\na2 begins"))
	b.write([]byte("b1\nb2 has no end"))
	a.write([]byte(" and ends\n"))
	a.flush()
	b.flush()
	if want := "a1\nb1\na2 begins and ends\nb2 has no end\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
	a.write(make([]byte, maxLine+1))
	if len(a.rest) > 0 {
		t.Error("an endless line is held back")
	}
}
