package codec

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/flink-go/flink-go/internal/format/swar"
	"github.com/flink-go/flink-go/internal/sql/display"
)

func TestNumbersAreWrittenAsByTheGeneralFunctions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	check := func(n int64) {
		if got, want := appendInt([]byte("x"), n), "x"+strconv.FormatInt(n, 10); string(got) != want {
			t.Fatalf("got %s, want %s", got, want)
		}
		short := float64(n) / math.Pow10(random.IntN(12))
		for _, f := range []float64{short, -short, math.Nextafter(short, 0)} {
			if got, want := appendDouble(nil, f), display.AppendFloat(nil, f, 64); string(got) != string(want) {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
	}
	for _, power := range swar.PowersOfTen {
		check(int64(power) - 1)
		check(int64(power))
	}
	for n := range int64(10_000) { // each half of eight digits has each value
		check(n)
		check(n * 10_001)
		check(int64(random.Uint64()) >> random.IntN(64))
	}
}
