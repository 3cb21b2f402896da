package window

// These types are the layouts of window state and of the records of Combine. Their names and fields are part of the
// checkpoint format. Package windowing finds the fields by name; the types have no methods, which every program would
// have to compile.

// keyWindow is the key of the general operator's state.
type keyWindow[K comparable] struct {
	Key    K
	Window Window
}

// stamped is a record with its time.
type stamped[T any] struct {
	At     int64
	Record T
}

// either is a record of one of two streams: what windows with an evictor hold, for which the order counts.
type either[A, B any] struct {
	Second bool
	A      A
	B      B
}

// sessionOf is a session with what it holds. It fires at End-1 and is forgotten at that time plus the lateness.
type sessionOf[A any] struct {
	Start, End int64
	Acc        A
}

// lastSession is the session of a key that began last.
type lastSession[A any] struct {
	Timer int64 // the only timer of the key: not after anything that is due for one of its sessions
	Older int64 // how many other sessions there are
	sessionOf[A]
}

// partial is what a combiner sends: the accumulator of a key in a slice. Its event time is the slice's last
// millisecond.
type partial[K comparable, A any] struct {
	Key     K
	Acc     A
	Records int64 // that Acc holds
}
