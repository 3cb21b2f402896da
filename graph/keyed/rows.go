package keyed

import (
	"reflect"

	"github.com/flink-go/flink-go/internal/engine/state"
)

type (
	// Scope is the part of Rows that states and timers are bound to.
	Scope = state.Scope
	// Timers are the timers of one time domain for the keys of a Scope. A key has at most one timer per time.
	Timers = state.Timers
)

// NewTimers registers timers.
func NewTimers(sc *Scope, name string) (*Timers, error) { return state.NewTimers(sc, name) }

// Rows holds the states and timers of keys of type K: a row per key, a column per state. It embeds a Scope. Reading
// creates no row, and a row is freed with its last state or timer.
type Rows[K comparable] state.Rows

// NewRows returns the rows of b. A backend has one set of rows.
func NewRows[K comparable](b *Backend) (*Rows[K], error) {
	r, err := state.NewRows(b, reflect.TypeFor[K]())
	return (*Rows[K])(r), err
}

// SetKey makes *k the current key. hash must come from codec.HashFor[K].
func (r *Rows[K]) SetKey(k *K, hash uint64) {
	current := (*state.Rows)(r).Key()
	*current.(*K) = *k
	(*state.Rows)(r).SetKey(current, hash)
}

// Key returns the current key, or the last one. It must not be changed.
func (r *Rows[K]) Key() *K { return (*state.Rows)(r).Key().(*K) }

// Len returns the number of keys with a state or a timer. With a disk backend, it counts only the cached keys.
func (r *Rows[K]) Len() int { return (*state.Rows)(r).Len() }

// HashBy replaces codec.HashFor[K] for composite keys, such as a stream's key with a window. The upper 32 bits of the
// hash select the key group, which must be that of the stream's key alone. Call it before the first SetKey.
func (r *Rows[K]) HashBy(hash func(*K) uint64) {
	(*state.Rows)(r).HashBy(func(k any) uint64 { return hash(k.(*K)) })
}

// Each calls each once for every key that has the named state, with that key as the current one, until each returns
// false. The callback may change the state of that key. There is no current key afterwards.
func (r *Rows[K]) Each(name string, each func() bool) error { return (*state.Rows)(r).Each(name, each) }
