package tablejobs

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

const (
	// alertTime is how long a job is polled after its registry entry has changed. The Dispatcher delays the next change
	// by less than that.
	alertTime = 15 * time.Second
	// sweep is how often the other jobs are looked at, in case a change has not shown in the registry.
	sweep = 5 * time.Minute
)

// rests reports whether there is nothing to decide for a table while its job runs, or at all if that has ended.
func rests(t *catalog.Table) bool {
	switch r := &t.Run; {
	case r.Edit != nil || t.Former != nil || r.Want == catalog.Dropped:
		return false
	case r.Ended != "":
		return true
	default:
		return r.Want == "" && r.Directory != "" && r.Since == 0 && r.Failing == "" && r.Outdated == "" && !r.Dormant
	}
}

// agenda says when the job of a table that rests needs another look. A job that restarts or ends changes its entry in
// the registry, so one that runs costs nothing until then. Any goroutine may use it.
type agenda struct {
	mu         sync.Mutex
	due, alert map[core.JobID]time.Time // until when a job is left alone, and until when it is polled
}

func newAgenda() *agenda {
	return &agenda{due: map[core.JobID]time.Time{}, alert: map[core.JobID]time.Time{}}
}

// follow notes the changes of jobs, and calls changed after each, until ctx ends.
func (a *agenda) follow(ctx context.Context, r registry.Registry, changed func()) {
	note := func(entries []*pb.RegistryEntry) error {
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, e := range entries {
			if id, err := core.ParseJobID(e.GetKey().GetName()); err == nil && e.GetRevision() != e.GetCreated() {
				a.alert[id] = time.Now().Add(alertTime)
				delete(a.due, id)
				changed()
			}
		}
		return nil
	}
	for ctx.Err() == nil {
		_ = registry.Follow(ctx, r, pb.RegistryKind_REGISTRY_KIND_JOB, "", note) // Run logs a registry that fails.
		_ = retry.Sleep(ctx, poll)
	}
}

// isDue is as of the latest call of expire.
func (a *agenda) isDue(id core.JobID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.due[id].IsZero()
}

// makeDue reports whether a job was left alone until now.
func (a *agenda) makeDue(id core.JobID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, waited := a.due[id]
	delete(a.due, id)
	return waited
}

// seen notes a look at a job that has led to nothing.
func (a *agenda) seen(id core.JobID, runs bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	if a.due[id] = now.Add(poll); runs && now.After(a.alert[id]) {
		a.due[id] = now.Add(sweep - now.Sub(now.Truncate(sweep))) // All are due together.
	}
}

// expire makes the jobs due whose time has come.
func (a *agenda) expire() {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	isOver := func(_ core.JobID, at time.Time) bool { return !at.After(now) }
	maps.DeleteFunc(a.due, isOver)
	maps.DeleteFunc(a.alert, isOver)
}

// pause returns the time until the next job is due.
func (a *agenda) pause() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, pause := time.Now(), sweep
	for _, at := range a.due {
		pause = min(pause, at.Sub(now))
	}
	return max(pause, poll)
}
