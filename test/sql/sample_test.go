package sql

import (
	"testing"

	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// leftOutOfShort reports whether -short leaves out a case, where it runs one in n. The short form is for a
// quick make test and for the race detector, which need each operator to run, but not each query.
func leftOutOfShort[N int | uint64](i, n N) bool { return testing.Short() && i%n != 0 }

// backendsOf returns the state backends of a case. They take turns, but the long form runs each case on both.
func backendsOf(i int) []string {
	both := []string{"hashmap", "pebble"}
	return prereq.Size(both[i%2:][:1], both)
}
