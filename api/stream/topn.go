package stream

import (
	"fmt"

	"github.com/flink-go/flink-go/internal/engine/operators"
)

// Ranked is a change to a key's top N, or one of its final entries.
type Ranked[K comparable, T any] struct {
	Key    K
	Rank   int // from 1, the best, to n
	Record T
	Change Change
}

// String is what Print shows.
func (r Ranked[K, T]) String() string {
	return fmt.Sprintf("%v #%d %s %v", r.Key, r.Rank, r.Change, r.Record)
}

// Change is what happened to a record.
type Change uint8

const (
	// Insert means that the record entered the top N.
	Insert Change = iota
	// Delete retracts a record that left the top N.
	Delete
)

func (c Change) String() string {
	if c == Delete {
		return "-"
	}
	return "+"
}

// TopN keeps the first n records of each key in the order of less. Ties rank by arrival. It stores n records per key.
//
// A record that enters the top n is emitted as an Insert with its rank, and the records from that rank on implicitly
// move down. If the list was full, a Delete of the record at rank n comes first. Other records are dropped. With AtEnd,
// the default in Batch mode, each key's top n are emitted once at the end of bounded input, best first.
func TopN[K comparable, T any](in *Keyed[K, T], n int, less func(a, b *T) bool, when ...When) *Stream[Ranked[K, T]] {
	p := in.flow().Plan()
	if less == nil {
		p.Fault("TopN: the function is nil")
	}
	if n < 1 {
		p.Fault("TopN: n is %d: want at least 1", n)
	}
	p.NextCalls(less, n)
	top := operators.TopN{N: n, Less: func(a, b any) bool { return less(a.(*T), b.(*T)) }}
	top.Result = func(out, key, record any, rank int, deleted bool) {
		r := out.(*Ranked[K, T])
		r.Key, r.Rank, r.Record, r.Change = *key.(*K), rank, *record.(*T), Insert
		if deleted {
			r.Change = Delete
		}
	}
	return (*Stream[Ranked[K, T]])(in.flow().Add(operators.Spec{
		Verb: "TopN", Output: operators.TypeOf[Ranked[K, T]](), Emits: operators.Stored, KeyAtATime: true,
		EmitsPerKey: finalInBatchMode(when),
		New:         func(b *operators.Base) (operators.Operator, error) { return top.New(b, emitsAtEnd(p, when)), nil },
	}))
}
