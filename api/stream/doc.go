// Package stream is the DataStream API: free functions over Stream[T] build a graph of typed operators, and run
// nothing. api/job runs it.
//
//	func build(env *stream.Env) {
//		lines := stream.From(env, file.Lines("alice.txt"))
//		words := stream.FlatMap(lines, strings.FieldsSeq)
//		counts := stream.Count(stream.KeyBy(words, strings.ToLower)).UID("count")
//		stream.To(counts, stdio.Print)
//	}
//
// Verbs are functions stream.Verb(input, how); settings such as UID, Name or Parallelism are methods of what a verb
// returns. Faults of a program are collected, each with file and line of its verb, and reported together by
// Env.StreamGraph.
//
// # Ownership of records
//
// Records are values. A function may change and keep the record that it gets, with its slices, maps and pointers, and
// may reuse the memory of a record once it has emitted it. The runtime makes the deep copies that this takes; types made
// of numbers, strings and times need none. Env.ObjectReuse turns them off within a chain.
//
// The pointer that a Ref form or Writer.Write gets is valid during the call only. Key selectors, partitioners, timestamp
// functions and comparators must neither change nor keep a record. Use strings.Clone on a short string that you keep for
// long, because it may hold a whole network frame in memory.
//
// # Functions and subtasks
//
// A function runs in every subtask of its operator, each on the goroutine of its task; what it captures is shared by
// the subtasks of one process and must be read-only or synchronized. Work that needs fields of its own is an object
// (Processor, RichParallelSinkFunction ...): each subtask works on its own copy, made before Open. CloneObject says
// what is copied; the copy of a sink is shallow.
//
// # Reading order
//
// env.go (Env and its settings), stream.go (Stream, its settings and the exchange verbs), verbs.go, keyed.go,
// process.go with object.go and timers.go, connect.go, broadcast.go, policy.go (records that fail), source.go and
// sink.go (what connectors implement), context.go and accumulator.go (what functions see at run time), transform.go
// and library.go (for libraries of operators). The package is used by one goroutine while the graph is built; the
// operators, which are in internal/operators, then run on the goroutine of their task.
package stream
