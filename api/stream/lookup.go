package stream

import "github.com/flink-go/flink-go/internal/operators"

// Lookup calls f for each record of in with the row of its key in a table: the record of the stream table that came
// last for that key, nil if none came yet. What the row is depends on when records arrive; LookupAt goes by event
// time. The table keeps its last row of each key for ever. In mode Batch the whole table is read first.
//
//	priced := stream.Lookup(orders, prices, func(o Order, p *Price) Priced { ... })
func Lookup[K comparable, A, B, U any](in *Keyed[K, A], table *Keyed[K, B], f func(v A, row *B) U) *Stream[U] {
	in.flow().requireFunction("Lookup", f)
	return (*Stream[U])(in.flow().transform(operators.Spec{
		Verb: "Lookup", Second: table.flow(), Output: operators.TypeOf[U](), Order: operators.SecondFirst,
		New: operators.Lookup{Result: lookupResult(f)}.New,
	}))
}

// LookupAt is Lookup in event time: f gets the row of the table as it was at the time of the record, that is the
// last one with an event time not after the record's, nil if there is none. A record waits in keyed state until the
// watermark says that the table is complete up to its time; records of a key leave in the order of their times. A
// record before the watermark is late: it is dropped and counted (numLateRecordsDropped), or goes to LateFirst. Of the
// table's rows the newest that the watermark has passed is kept for ever, older ones are not.
func LookupAt[K comparable, A, B, U any](in *Keyed[K, A], table *Keyed[K, B], f func(v A, row *B) U) *Stream[U] {
	in.flow().requireFunction("LookupAt", f)
	return (*Stream[U])(in.flow().transform(operators.Spec{
		Verb: "LookupAt", Second: table.flow(), Output: operators.TypeOf[U](),
		New: operators.LookupAt{Timed: timedTypes[A, B](), Result: lookupResult(f)}.New,
	}))
}

func lookupResult[A, B, U any](f func(A, *B) U) func(out, v, row any) {
	return func(out, v, row any) {
		found, _ := row.(*B)
		*out.(*U) = f(*v.(*A), found)
	}
}
