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

type keyed[V any] struct {
	key string
	_   V
}

//go:noinline
func genericKeys[V any](prefix string, n int) map[bool][]func(keyed[V]) string {
	return map[bool][]func(keyed[V]) string{
		false: {
			func(k keyed[V]) string { return k.key },
			func(k keyed[V]) string { return "shop/" + k.key[1:] },
		},
		true: {
			func(k keyed[V]) string { return prefix + k.key },
			func(k keyed[V]) string { return k.key[n:] },
			func(k keyed[V]) string {
				if k.key != "" {
					return k.key + "/"
				}
				return prefix
			},
		},
	}
}

func TestTypeArgumentsAreNoVariables(t *testing.T) {
	for want, functions := range genericKeys[int]("a", 1) {
		for i, f := range functions {
			if EffectsOf(reflect.ValueOf(f), false).UsesVariables != want {
				t.Errorf("function %d: UsesVariables is not %t", i, want)
			}
		}
	}
}
