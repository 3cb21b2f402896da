package window

import (
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/windowing"
)

// Late returns the records that were late for all of their windows: late := window.Late[Reading](means). result is
// what a verb of this package returned, without a Combine in its Spec. Unless the program reads them, they are
// reported as dropped.
func Late[T, U any](result *stream.Stream[U]) *stream.Stream[T] {
	return stream.LateOutput("Late", result, 0, stream.NewOutputTag[T](windowing.LateOutput))
}

// LateFirst returns the records of the first stream of a Join or CoGroup that were late for all of their windows:
// late := window.LateFirst[Order](joined).
func LateFirst[A, U any](result *stream.Stream[U]) *stream.Stream[A] {
	return stream.LateOutput("LateFirst", result, 0, stream.NewOutputTag[A](windowing.LateFirstOutput))
}

// LateSecond is LateFirst for the second stream.
func LateSecond[B, U any](result *stream.Stream[U]) *stream.Stream[B] {
	return stream.LateOutput("LateSecond", result, 1, stream.NewOutputTag[B](windowing.LateSecondOutput))
}
