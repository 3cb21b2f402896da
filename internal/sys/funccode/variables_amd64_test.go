//go:build !race

package funccode

import (
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

var packageTotal int

//go:noinline
func addToPackageTotal(n int) int { packageTotal += n; return packageTotal }

func TestWritesVariable(t *testing.T) {
	var (
		total  int
		sum    float64
		mu     sync.Mutex
		shared atomic.Int64
	)
	table := make([]int, 8)
	for want, functions := range map[bool][]any{
		true: {
			func(n int) int { total += n; return total },
			func(x float64) float64 { sum += x; return sum },
			func(n int) int { mu.Lock(); defer mu.Unlock(); total = max(total, n); return total },
			func(n int) string { s := strconv.Itoa(n); total++; return s },
			func(n int64) int64 { return shared.Add(n) },
			func(n int) { table[n]++ },
			func(n int) int { return addToPackageTotal(n) + 1 },
		},
		false: {
			func(n *int) { *n += total + packageTotal },
			func(n int) []int { return []int{table[n], total} },
			func(n int) int { mu.Lock(); defer mu.Unlock(); return n + total },
			func(n int) int { shared.Add(1); return n + 1 },
			func(to []int) []int { return append(to, total) },
		},
	} {
		for i, f := range functions {
			if WritesVariable(reflect.ValueOf(f)) != want {
				t.Errorf("function %d: want %t", i, want)
			}
		}
	}
}
