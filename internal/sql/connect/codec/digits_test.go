package codec

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/flink-go/flink-go/internal/format/swar"
	"github.com/flink-go/flink-go/internal/sql/decimal"
	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

func TestNumbersAreWrittenAsByTheGeneralFunctions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	check := func(n int64) {
		if got, want := appendInt([]byte("x"), n), "x"+strconv.FormatInt(n, 10); string(got) != want {
			t.Fatalf("got %s, want %s", got, want)
		}
		scale, v := random.IntN(10), vector.Vector{Class: vector.Wide, Ints: []int64{n}, High: []int64{n & 1}}
		if isSmallDecimal(&v, 0, scale) {
			got := appendSmallDecimal(nil, uint64(n), scale)
			want := decimal.Append(nil, decimal.Of(v.Class, v.Get(0)), scale)
			if string(got) != string(want) {
				t.Fatalf("got %s, want %s", got, want)
			}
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

func TestTimestampsAreWrittenAsByPackageTime(t *testing.T) {
	var last lastSecond
	check := func(micros int64) {
		for _, near := range []int64{micros, micros + 1, micros + 999_999, micros + 1e6, micros - 1, micros} {
			got, want := last.append([]byte("x"), near, 'T'), appendTimestamp([]byte("x"), near, 'T')
			if string(got) != string(want) {
				t.Fatalf("after a near timestamp: got %s, want %s", got, want)
			}
		}
		want := "x" + time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.999999")
		if got := appendTimestamp([]byte("x"), micros, 'T'); string(got) != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	for _, year := range []int{0, 1, 1970, 10_000} {
		start := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
		check(start - 1)
		check(start)
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		micros := int64(random.Uint64()) >> (4 + random.IntN(10))
		check(micros - micros%int64(swar.PowersOfTen[random.IntN(8)]))
	}
}
