// Package state provides the handles of keyed state (Value, List, Map, Reducing and Aggregating, each with an optional
// TTL), of broadcast state and of operator state.
//
//	type visits struct{ count *state.Value[int64] }
//
//	func (v *visits) State() []state.Descriptor { return []state.Descriptor{v.count} }
//
//	func (v *visits) Process(ctx *stream.Context[string, int64], click Click) error {
//		n, _ := v.count.Ref(ctx)
//		*n++
//		ctx.Emit(*n)
//		return nil
//	}
//
// A handle only describes a state. Create it once, while building the program; all subtasks share it. The context of
// each call selects the subtask and the key. Using a keyed handle that State does not list, or one without a current
// key, fails the attempt.
//
// State holds values: writes store a deep copy and reads return one, so changing a result of Get does not change the
// state. Types made of numbers, strings and times need no deep copy. Ref and Broadcast.Peek give access without a copy.
//
// Only the subtask's goroutine may use a context.
package state
