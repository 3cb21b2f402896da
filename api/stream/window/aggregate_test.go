package window_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/api/stream/window"
)

func TestMinByAndMaxBy(t *testing.T) {
	number := func(w word) float64 {
		n, err := strconv.ParseFloat(w.Text, 64)
		if err != nil {
			t.Error(err)
		}
		return n
	}
	tens := window.Tumbling(10 * time.Second)
	for _, spec := range []window.Spec{tens, tens.Combine(), window.Session(time.Minute), window.Count(7)} {
		for want, verb := range map[string]func(stream.Input[string, word], window.Spec,
			func(word) float64) *stream.Stream[window.Result[string, word]]{
			"2": window.MinBy[string, word, float64], "9": window.MaxBy[string, word, float64],
		} {
			h := streamtest.Operator(t, func(in *stream.Stream[word]) *stream.Stream[window.Result[string, word]] {
				return verb(stream.KeyBy(in, word.key), spec, number)
			})
			for i, text := range strings.Fields("NaN 5 2 9 2.0 9.0 NaN") {
				h.SendAt(second(int64(i)), word{"k", text})
			}
			h.End()
			if got := h.Output(); len(got) != 1 || got[0].Value.Text != want {
				t.Errorf("%v: got %v, want the record %s", spec, got, want)
			}
		}
	}
}
