package servicewire

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// Local takes the place of the registry for an embedded job. The zero value is empty.
type Local struct {
	// Listens says that the job serves REST, so that other processes can find it. It is set before the job runs.
	Listens bool

	mu  sync.Mutex
	all map[Name]map[int]*Registration
}

// Register adds a subtask, or replaces its earlier attempt.
func (l *Local) Register(name Name, subtask int, r *Registration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all == nil {
		l.all = map[Name]map[int]*Registration{}
	}
	if l.all[name] == nil {
		l.all[name] = map[int]*Registration{}
	}
	l.all[name][subtask] = r
}

// Names lists what is registered.
func (l *Local) Names() []Name {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.all))
}

// Locate finds a view or an input. NotFound is certain only after all tasks of the job have started.
func (l *Local) Locate(_ context.Context, name Name) (*Location, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all[name] == nil {
		var others []string
		for other := range l.all {
			if other.Kind == name.Kind {
				others = append(others, other.Text)
			}
		}
		slices.Sort(others)
		return nil, NotFound.Because("the job has no %s of that name; its %[1]ss are %q", name.Kind, others)
	}
	return Locate(l.all[name], time.Now())
}
