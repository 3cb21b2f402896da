package operator

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/flink-go/flink-go/core"
)

// Pipelines holds the services that a TaskManager provides to the sinks and sources of job pipelines
// (connectors/netty).
type Pipelines struct {
	// Registry is where the jobs of pipelines find each other.
	Registry Registry
	// Settings are this TaskManager's effective nettyconnector.* options. Sizes are in bytes, and durations in the
	// format of time.ParseDuration.
	Settings map[string]string
	// Host is this TaskManager's advertised name or address, and BindHost the address on which it listens.
	Host, BindHost string
	// Slots is the number of the job's slots in this process. They share its memory.
	Slots int
	// Reads are the sorted topics that this job reads from other jobs.
	Reads []string
	// MayRemoveFields says that the user lets this job take fields away from the subscribers of its topics.
	MayRemoveFields bool
	// Secret is a random value, shared by all tasks of the job, from which the credentials of each topic are derived.
	// It is nil unless security.ssl.internal.enabled is set.
	Secret []byte
	// Sinks is where the publishing subtasks of this process register.
	Sinks *Sinks
	// Insecure allows listeners without authentication (security.insecure).
	Insecure bool
	// Listen and Dial, if not nil, replace TCP for connections between jobs.
	Listen func(ctx context.Context) (l net.Listener, host string, port int, err error)
	Dial   func(ctx context.Context, address string) (net.Conn, error)
}

// LocalPipelines returns Pipelines on localhost with a new, empty registry, for use without a TaskManager, as in tests.
func LocalPipelines() *Pipelines {
	return &Pipelines{Registry: NewMemoryRegistry(), Sinks: new(Sinks), Host: "localhost", BindHost: "localhost"}
}

// Sinks lets the cluster reach a process's publishing subtasks. A nil *Sinks is empty. It is safe on any goroutine.
type Sinks struct {
	mu       sync.Mutex
	all      []*sink
	cleanups map[string]func(context.Context) error
}

type sink struct {
	topic  string
	forget func(subscriber string) (known, connected bool)
}

// Add registers a subtask until remove is called. forget drops its data for a subscriber that is not connected.
func (s *Sinks) Add(topic string, forget func(subscriber string) (known, connected bool)) (remove func()) {
	if s == nil {
		return func() {}
	}
	one := &sink{topic, forget}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, one)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all = slices.DeleteFunc(s.all, func(o *sink) bool { return o == one })
	}
}

// AtEnd registers a function for End to call. It replaces an earlier function of that name; nil removes it.
func (s *Sinks) AtEnd(name string, do func(context.Context) error) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cleanups == nil {
		s.cleanups = make(map[string]func(context.Context) error)
	}
	s.cleanups[name] = do
}

// maxConcurrentCleanups is how many calls End makes at once.
const maxConcurrentCleanups = 16

// End calls each function from AtEnd once. It is called when the job is over and all its tasks have ended.
func (s *Sinks) End(ctx context.Context) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	cleanups := s.cleanups
	s.cleanups = nil
	s.mu.Unlock()
	var all errgroup.Group
	all.SetLimit(maxConcurrentCleanups)
	for _, do := range cleanups {
		if do != nil {
			all.Go(func() error { return do(ctx) })
		}
	}
	return all.Wait()
}

// Forget makes all publishers of a topic drop a subscriber. It counts those that knew it and those still connected.
func (s *Sinks) Forget(topic, subscriber string) (known, connected int) {
	if s == nil {
		return 0, 0
	}
	s.mu.Lock() // held during the callbacks, so that no sink closes meanwhile
	defer s.mu.Unlock()
	for _, one := range s.all {
		if one.topic != topic {
			continue
		}
		knows, isConnected := one.forget(subscriber)
		if knows {
			known++
		}
		if isConnected {
			connected++
		}
	}
	return known, connected
}

// Registry is the part of the cluster's registry that tasks can access. It is a tree of entries with names such as
// "flink/nettyconnector/orders/parallel-0". The second to last element is a topic, and the entries below a topic belong
// to the job that publishes it.
//
// Methods are safe on any goroutine. They block until they get an answer or ctx ends, also during a leader change.
type Registry interface {
	// Commit applies all changes atomically, at one revision. It fails with Conflict if any entry's revision differs.
	Commit(ctx context.Context, changes ...RegistryChange) (revision int64, err error)
	// Read returns the current entry. Its Revision is 0 if it does not exist.
	Read(ctx context.Context, name string) (RegistryEntry, error)
	// Watch calls changed with the named entry and all entries below it, even if there are none, and then with each
	// batch of changes, in order. It runs until ctx ends or changed returns an error, which Watch returns.
	Watch(ctx context.Context, name string, changed func([]RegistryEntry) error) error
}

// RegistryEntry is a named value in a Registry.
type RegistryEntry struct {
	Name     string
	Value    []byte // nil if the entry was deleted
	Revision int64  // revision of the last write; revisions increase across the registry and are never reused
}

// RegistryChange is a commit's operation on one entry.
type RegistryChange struct {
	Name string
	// Revision is the entry's expected revision, or 0 if it must not exist. It is checked for every action.
	Revision int64
	Action   RegistryAction
	Value    []byte // for RegistryPut; must not be nil
}

// RegistryAction is the kind of a RegistryChange.
type RegistryAction uint8

// The actions.
const (
	RegistryCheck         RegistryAction = iota // only check the revision
	RegistryPut                                 // set the value
	RegistryDelete                              // delete the entry
	RegistryDeleteIfEmpty                       // delete the entry unless there are entries below it
)

// Below reports whether the entry is name itself or a descendant of it.
func (e RegistryEntry) Below(name string) bool {
	rest, ok := strings.CutPrefix(e.Name, name)
	return ok && (rest == "" || rest[0] == '/')
}

// MemoryRegistry is an in-process Registry, for tests and for programs that run both ends of a pipeline.
type MemoryRegistry struct {
	mu       sync.Mutex
	revision int64
	entries  map[string]RegistryEntry // includes deleted entries, which watchers may not have seen yet
	changed  chan struct{}            // closed with the next change
}

// NewMemoryRegistry returns an empty registry.
func NewMemoryRegistry() *MemoryRegistry {
	return &MemoryRegistry{entries: make(map[string]RegistryEntry), changed: make(chan struct{})}
}

// Commit implements Registry.
func (m *MemoryRegistry) Commit(ctx context.Context, changes ...RegistryChange) (int64, error) {
	if ctx.Err() != nil {
		return 0, core.E("commit", core.Canceled, "", context.Cause(ctx))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range changes {
		if m.read(c.Name).Revision != c.Revision {
			return 0, core.E("commit", core.Conflict, c.Name, nil)
		}
	}
	m.revision++
	for _, c := range changes {
		switch c.Action {
		case RegistryCheck:
			continue
		case RegistryDeleteIfEmpty:
			if len(m.list(c.Name, 0)) > 1 {
				continue
			}
		case RegistryPut, RegistryDelete:
		}
		m.entries[c.Name] = RegistryEntry{Name: c.Name, Value: c.Value, Revision: m.revision}
	}
	close(m.changed)
	m.changed = make(chan struct{})
	return m.revision, nil
}

func (m *MemoryRegistry) read(name string) RegistryEntry {
	if e := m.entries[name]; e.Value != nil {
		return e
	}
	return RegistryEntry{Name: name}
}

// Read implements Registry.
func (m *MemoryRegistry) Read(ctx context.Context, name string) (RegistryEntry, error) {
	if ctx.Err() != nil {
		return RegistryEntry{}, core.E("read", core.Canceled, name, context.Cause(ctx))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.read(name), nil
}

// list returns the entries at and below name that changed after a revision. For revision 0 it omits deleted entries.
func (m *MemoryRegistry) list(name string, after int64) []RegistryEntry {
	var found []RegistryEntry
	for _, e := range m.entries {
		if e.Revision > after && e.Below(name) && (after > 0 || e.Value != nil) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, func(a, b RegistryEntry) int {
		if a.Revision != b.Revision {
			return int(a.Revision - b.Revision)
		}
		return strings.Compare(a.Name, b.Name)
	})
	return found
}

// Watch implements Registry.
func (m *MemoryRegistry) Watch(ctx context.Context, name string, changed func([]RegistryEntry) error) error {
	for seen, first := int64(0), true; ; first = false {
		m.mu.Lock()
		news, next := m.list(name, seen), m.changed
		seen = m.revision
		m.mu.Unlock()
		if first || len(news) > 0 {
			if err := changed(news); err != nil {
				return err
			}
		}
		select {
		case <-next:
		case <-ctx.Done():
			return core.E("watch", core.Canceled, name, context.Cause(ctx))
		}
	}
}
