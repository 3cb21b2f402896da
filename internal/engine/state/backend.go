package state

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// KeyValue is an ordered store of bytes on disk, that of one subtask. Keys compare as bytes.Compare does. Slices
// that a caller hands over or is given are valid during the call only.
type KeyValue interface {
	// Get appends the value of key to dst; ok tells whether there is one.
	Get(key, dst []byte) (value []byte, ok bool, err error)
	Set(key, value []byte) error
	Delete(key []byte) error
	// DeleteRange deletes the keys in [from, to).
	DeleteRange(from, to []byte) error
	// Scan calls each with the keys in [from, to) in order, until it returns false.
	Scan(from, to []byte, each func(key, value []byte) bool) error
}

// Kind is a kind of state.
type Kind string

// The kinds of state.
const (
	KindValue  Kind = "value"
	KindList   Kind = "list"
	KindMap    Kind = "map"
	KindStore  Kind = "store"
	KindTimers Kind = "timers"
)

// State describes a state that was registered.
type State struct {
	Name  string        `json:"name"`
	Kind  Kind          `json:"kind"`
	Key   *codec.Schema `json:"-"`               // of the key; nil for states of a Scope, whose key is Backend.Key
	Entry *codec.Schema `json:"entry,omitempty"` // of the keys of a map, else nil
	Value *codec.Schema `json:"value,omitempty"` // of what is stored; nil for timers
}

// Backend is the keyed state of one operator in one subtask. It knows every state that was registered, by name: what
// a checkpoint enumerates. It belongs to the goroutine of the task.
type Backend struct {
	owned          core.KeyGroupRange
	maxParallelism int
	disk           KeyValue // nil: state is on the heap
	prefix         []byte
	onDisk         onDisk // of disk
	states         []State
	key            *codec.Schema // of the rows, nil as long as there are none
	parts          []part        // what checkpoints have of it
	capture        *Capture      // the snapshot that is being written, nil if there is none
	restored       *snapshot.Restored
	preloaded      Preloaded
	fieldLog       *slog.Logger        // see JudgeFieldsAtLoad
	loaded         func(number uint32) // is told the number plus one of each restored row or entry, 0 if it is dropped
	fired          int64               // timers
	betweenTimers  func()              // nil: none
}

// NewBackend returns the backend of a subtask that owns these key groups. Its states are on the heap if disk is nil,
// else in disk under keys that begin with prefix.
func NewBackend(owned core.KeyGroupRange, maxParallelism int, disk KeyValue, prefix []byte) *Backend {
	return &Backend{owned: owned, maxParallelism: maxParallelism, disk: disk, prefix: prefix}
}

// KeyGroups returns the key groups that the subtask owns.
func (b *Backend) KeyGroups() core.KeyGroupRange { return b.owned }

// groups is the number of key groups that the subtask owns.
func (b *Backend) groups() int { return b.owned.To - b.owned.From }

// MaxParallelism is the number of key groups of the job.
func (b *Backend) MaxParallelism() int { return b.maxParallelism }

// Fired is how many timers have fired.
func (b *Backend) Fired() int64 { return b.fired }

// States returns what was registered, in that order.
func (b *Backend) States() []State { return slices.Clone(b.states) }

// Key describes the key of the rows; nil if there are no rows.
func (b *Backend) Key() *codec.Schema { return b.key }

// register adds a state. Its name must be new.
func (b *Backend) register(s State) error {
	if s.Name == "" {
		return fmt.Errorf("a %s state has no name: give it one that is unique within its operator", s.Kind)
	}
	for _, have := range b.states {
		if have.Name == s.Name {
			return fmt.Errorf("state %q is declared twice, as %s and as %s: names are unique within an operator", s.Name, have.Kind, s.Kind)
		}
	}
	const most = 1 << 16 // the number of a state is two bytes of its keys on disk
	if b.disk != nil && len(b.states) >= most {
		return fmt.Errorf("state %q: an operator on disk can have %d states: use the heap, or windows of fewer slices", s.Name, most)
	}
	b.states = append(b.states, s)
	return nil
}

// BetweenTimers sets a function that Timers.Fire calls after each timer, while there is no current key. It lets the
// task react to checkpoints and cancellation when many timers are due at once. It may begin or advance a snapshot,
// which then holds the timers that have not fired yet. It must not fire timers.
func (b *Backend) BetweenTimers(yield func()) { b.betweenTimers = yield }
