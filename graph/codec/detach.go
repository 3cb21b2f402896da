package codec

import "github.com/flink-go/flink-go/internal/serde"

// DetachFor returns a function that gives *v memory of its own for everything that may point into a frame, so that a
// value kept for long does not keep 32 KiB with it. It is nil for types that never point there. Copies of *v made
// before are not changed.
func DetachFor[T any]() (func(v *T), error) {
	t, err := typeOf((*T)(nil))
	if err != nil || !t.Aliases() {
		return nil, err
	}
	return func(v *T) { t.Detach(v) }, nil
}

// Shares tells whether a T and a copy that was assigned from it have memory in common that can be changed: maps, slices,
// what pointers point to.
func Shares[T any]() bool { return serde.CopierOf(elem((*T)(nil))) != nil }

// UnshareFor returns a function that makes *v a copy that has nothing in common with what it was assigned from, frames
// included. It is nil for types of which an assignment does that; see Shares.
func UnshareFor[T any]() (func(v *T), error) {
	t, err := typeOf((*T)(nil))
	if err != nil || serde.CopierOf(t.GoType()) == nil {
		return nil, err
	}
	detacher := serde.DetacherOf(t.GoType())
	return func(v *T) { detacher.Unshare(v) }, nil
}
