package catalog

import (
	"cmp"
	"time"
)

// Staleness says why a table does not follow its sources. It is zero for one that does.
type Staleness struct {
	Table string // at which the changes stop: the table itself, or one that it depends on
	Why   string // a sentence about that one
	Since int64  // in milliseconds; 0 if it is unknown
}

// String returns a phrase that begins with "stale", or "".
func (s Staleness) String() string {
	switch {
	case s.Why == "":
		return ""
	case s.Since == 0:
		return "stale, because " + s.Why
	default:
		return "stale since " + time.UnixMilli(s.Since).UTC().Format(time.RFC3339) + ", because " + s.Why
	}
}

// Staleness returns the cause that is farthest upstream, with the earliest time of all causes.
func (c *Catalog) Staleness(name string) (s Staleness) {
	for _, name := range append([]string{name}, c.Upstream(name)...) {
		t := c.Find(name)
		if t == nil || t.Run.Trouble() == "" {
			continue
		}
		s.Table, s.Why = name, name+" "+t.Run.Trouble()
		since := cmp.Or(t.Run.CutOffSince, t.Run.Since)
		if since != 0 && (s.Since == 0 || since < s.Since) {
			s.Since = since
		}
	}
	return s
}

// Trouble completes a sentence about a table whose own job does not follow its input, or returns "".
func (r *Run) Trouble() string {
	switch {
	case r.Ended == Finished:
		return ""
	case r.Ended == Failed:
		return "has failed"
	case r.Ended == Stopped:
		return "is suspended"
	case r.Dormant:
		return "is being computed again"
	case r.Failing != "":
		return "keeps failing"
	case r.Since != 0:
		return "is restarting"
	default:
		return r.CutOff
	}
}
