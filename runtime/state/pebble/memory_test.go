package pebble

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/keyed/keyedtest"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// heapLimit is the Disk's memory, plus half of it for a savepoint, plus overhead that is independent of the state's
// size: buffers, and the large values held by cached rows, compactions and scans.
func heapLimit(largest int) int { return minMemory*3/2 + 16<<20 + 48*largest }

// stateBytes is how much a workload writes, if its values are up to this size.
func stateBytes(largest int) int { return heapLimit(largest) * 5 / 2 }

// heapWatch fails the test if the live heap grows by more than limit.
type heapWatch struct {
	t                 *testing.T
	base, peak, limit int
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func (w *heapWatch) check(during string) {
	w.t.Helper()
	if w.peak = max(w.peak, liveHeap()-w.base); w.peak > w.limit {
		w.t.Fatalf("%s: %d MiB are in use, with a budget of %d MiB", during, w.peak>>20, minMemory>>20)
	}
}

// spooled is a savepoint in a file. It checks the heap while it is written and read.
type spooled struct {
	keyedtest.Snapshot
	heap   *heapWatch
	file   *os.File
	blocks []spooledBlock
	size   int64
	moved  int // bytes since the last check
}

type spooledBlock struct {
	section, group, length int
	at                     int64
}

func (s *spooled) passed(bytes int, during string) {
	if s.moved += bytes; s.moved > 8<<20 {
		s.moved = 0
		s.heap.check(during)
	}
}

// Later implements snapshot.Writer.
func (s *spooled) Later(write func(context.Context, func(section, group int, payload []byte) error) error) {
	s.Snapshot.Later(func(ctx context.Context, _ func(int, int, []byte) error) error {
		return write(ctx, func(section, group int, payload []byte) error {
			s.blocks = append(s.blocks, spooledBlock{section, group, len(payload), s.size})
			s.size += int64(len(payload))
			s.passed(len(payload), "savepoint")
			_, err := s.file.Write(payload)
			return err
		})
	})
}

func (s *spooled) read(section int, _ core.KeyGroupRange, each func(group int, payload []byte) error) error {
	for group := range s.Groups.To { // in the order of the heap backend
		for _, b := range s.blocks {
			if b.section != section || b.group != group {
				continue
			}
			payload := make([]byte, b.length)
			if _, err := s.file.ReadAt(payload, b.at); err != nil {
				return err
			}
			if err := each(group, payload); err != nil {
				return err
			}
			s.passed(b.length, "restore")
		}
	}
	return nil
}

// subtask is a backend with rows.
type subtask struct {
	t       *testing.T
	backend *keyed.Backend
	rows    *keyed.Rows[int]
	hash    func(*int) uint64
	heap    *heapWatch
}

func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (s *subtask) enter(key int) { s.rows.SetKey(&key, s.hash(&key)) }

// workload declares a state. write is called for 0 to n-1, and holds reports whether the state has what it wrote.
type workload struct {
	n, largest int
	declare    func(s *subtask) (write func(i int), holds func(i int) bool)
}

// textOf has a length of size, rounded down to 8.
func textOf(i, size int) string { return strings.Repeat(fmt.Sprintf("%8d", i), size/8) }

func valuesSet(size int) workload {
	return workload{stateBytes(size) / (size + 200), size, func(s *subtask) (func(int), func(int) bool) {
		v := ok(keyed.NewValue[string](&s.rows.Scope, "v"))
		return func(i int) { s.enter(i); v.Set(new(textOf(i, size))) },
			func(i int) bool { s.enter(i); got := v.Get(); return got != nil && *got == textOf(i, size) }
	}}
}

// mapEntries spreads entries over the maps of the given number of keys. With one key, SetKey is called only once.
func mapEntries(size, keys int, ref bool) workload {
	return workload{stateBytes(size) / size, size, func(s *subtask) (func(int), func(int) bool) {
		m := ok(keyed.NewMap[int, string](&s.rows.Scope, "m"))
		enter := func(i int) {
			if keys > 1 || !s.rows.HasKey() {
				s.enter(i % keys)
			}
		}
		write := func(i int) {
			enter(i)
			if !ref {
				m.Set(&i, new(textOf(i, size)))
				return
			}
			v, _ := m.Ref(&i)
			*v = textOf(i, size)
		}
		return write, func(i int) bool {
			enter(i)
			if i == 0 {
				n := 0
				for range m.All() {
					n++
				}
				s.heap.check("loop over a map")
				if n != m.Len() {
					return false
				}
			}
			got := m.Get(&i)
			return got != nil && *got == textOf(i, size)
		}
	}}
}

// appendedThroughRef lets the values of many keys grow in turn, by parts of this size.
func appendedThroughRef(size int) workload {
	const parts, run = 200, 50
	keys := stateBytes(parts*size) / (parts * size)
	return workload{keys * parts, parts * size, func(s *subtask) (func(int), func(int) bool) {
		v := ok(keyed.NewValue[[]string](&s.rows.Scope, "v"))
		write := func(i int) {
			s.enter(i / run % keys)
			all, _ := v.Ref()
			*all = append(*all, textOf(i, size))
		}
		return write, func(i int) bool {
			s.enter(i / run % keys)
			return (*v.Get())[i/run/keys*run+i%run] == textOf(i, size)
		}
	}}
}

// idleStores fills several stores in turn, like the slices of a window.
func idleStores() workload {
	const size, stores = 20 << 10, 12
	each := stateBytes(size) / size / stores
	return workload{each * stores, size, func(s *subtask) (func(int), func(int) bool) {
		var all []keyed.Store[int, []byte]
		for i := range stores {
			all = append(all, ok(keyed.NewStore[int, []byte](s.backend, fmt.Sprint("s", i))))
		}
		write := func(i int) {
			v, _ := all[i/each].Ref(&i, s.hash(&i))
			*v = []byte(textOf(i, size))
		}
		return write, func(i int) bool {
			got := all[i/each].Get(&i, s.hash(&i))
			return got != nil && string(*got) == textOf(i, size)
		}
	}}
}

// longList has one list, which is read, changed in place and shortened as a whole.
func longList(size int) workload {
	n := stateBytes(size) / size
	return workload{n, size, func(s *subtask) (func(int), func(int) bool) {
		l := ok(keyed.NewList[string](&s.rows.Scope, "l"))
		write := func(i int) {
			s.enter(0)
			l.Append(new("dropped"))
			l.Append(new(textOf(i+1, size)))
			if i < n-1 {
				return
			}
			next := 0
			l.Filter(func(v *string) bool {
				if *v == "dropped" {
					return true
				}
				*v = textOf(next, size)
				if next == n/2 {
					s.heap.check("filter")
				}
				next++
				return false
			})
		}
		return write, func(i int) bool {
			if i > 0 {
				return true // the first call has checked the whole list
			}
			s.enter(0)
			for v := range l.All() {
				if *v != textOf(i, size) {
					return false
				}
				if i++; i == n/2 {
					s.heap.check("loop over a list")
				}
			}
			return i == n && l.Len() == n
		}
	}}
}

// arrays has values that refer to no other memory.
func arrays[T [256]byte | [64 << 10]byte]() workload {
	var zero T
	return workload{stateBytes(len(zero)) / len(zero), len(zero), func(s *subtask) (func(int), func(int) bool) {
		v := ok(keyed.NewValue[T](&s.rows.Scope, "v"))
		return func(i int) { s.enter(i); got, _ := v.Ref(); (*got)[i%len(zero)] = 1 },
			func(i int) bool { s.enter(i); return (*v.Get())[i%len(zero)] == 1 }
	}}
}

// manyTimers has a timer for each key, and checks them by canceling them.
func manyTimers() workload {
	return workload{stateBytes(0) / 200, 0, func(s *subtask) (func(int), func(int) bool) {
		timers := ok(keyed.NewTimers(&s.rows.Scope, "t"))
		holds := func(i int) bool {
			timers.Next() // brings some into memory
			before := timers.Len()
			s.enter(i)
			timers.Cancel(int64(i))
			return timers.Len() == before-1
		}
		return func(i int) { s.enter(i); timers.Set(int64(i)) }, holds
	}}
}

func TestStateStaysWithinItsBudget(t *testing.T) {
	prereq.LargeForRace(t)
	for name, w := range map[string]workload{
		"values of 8 bytes":            valuesSet(8),
		"values of 1 MB":               valuesSet(1 << 20),
		"entries of 10 kB":             mapEntries(10<<10, 600, false),
		"entries of 1 MB in one map":   mapEntries(1<<20, 1, false),
		"entries through Ref":          mapEntries(100<<10, 1, true),
		"appended through Ref":         appendedThroughRef(2 << 10),
		"stores that are used in turn": idleStores(),
		"list with elements of 400 kB": longList(400 << 10),
		"arrays of 64 kB":              arrays[[64 << 10]byte](),
		"arrays of 256 bytes":          arrays[[256]byte](),
		"timers":                       manyTimers(),
	} {
		if !prereq.Long() && name != "values of 1 MB" {
			continue // under the race detector, all workloads take five minutes
		}
		t.Run(name, func(t *testing.T) {
			groups := core.KeyGroupRange{To: 128}
			heap := &heapWatch{t: t, base: liveHeap(), limit: heapLimit(w.largest)}
			file := ok(os.Create(filepath.Join(t.TempDir(), "savepoint")))
			defer file.Close()
			saved := &spooled{Groups: groups, heap: heap, file: file}
			disk := openDisk(t, minMemory)
			run := func(from *snapshot.Restored, do func(*Store, *subtask, func(int), func(int) bool)) {
				store := ok(disk.Store("test"))
				defer store.Close()
				s := &subtask{t: t, backend: keyed.NewBackend(groups, 128, store, []byte{1}), heap: heap}
				s.backend.Restore(from)
				s.rows, s.hash = ok(keyed.NewRows[int](s.backend)), ok(codec.HashFor[int]())
				write, holds := w.declare(s)
				if err := s.backend.Load(); err != nil {
					t.Fatal(err)
				}
				do(store, s, write, holds)
			}
			run(nil, func(store *Store, s *subtask, write func(int), _ func(int) bool) {
				for i := range w.n {
					write(i)
					if i%(w.n/8) == 0 {
						heap.check("write")
					}
				}
				begin(t, store, 1, true, nil)
				for c := ok(s.backend.Snapshot(core.OperatorID{1}, saved, true)); !c.Advance(1); {
				}
				if err := saved.Finish(); err != nil {
					t.Fatal(err)
				}
			})
			from := &snapshot.Restored{Parts: []snapshot.Part{{Groups: groups, Sections: saved.Sections, Read: saved.read}}}
			run(from, func(_ *Store, _ *subtask, _ func(int), holds func(int) bool) {
				for i := 0; i < w.n; i += 1 + w.n/10_000 {
					if !holds(i) {
						t.Fatalf("write %d was not restored", i)
					}
				}
				heap.check("read")
			})
			t.Logf("at most %.1f MiB", float64(heap.peak)/(1<<20))
		})
	}
}
