package dblog

import (
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"

	"github.com/flink-go/flink-go/formats/changelog"
)

// Name is that of a table. In MySQL, the schema is the database.
type Name struct {
	Schema string `json:"schema"`
	Table  string `json:"table"`
}

func (n Name) String() string { return n.Schema + "." + n.Table }

// Definition describes a table from some place of the log on. It is never modified, and checkpoints store it.
type Definition struct {
	Name
	Key       []string `json:"key,omitempty"`
	WholeRows bool     `json:"wholeRows,omitempty"` // updates and deletes have the old row
	Rows      int64    `json:"rows,omitempty"`      // an estimate
	Problem   string   `json:"problem,omitempty"`   // why it cannot be followed
	Removed   bool     `json:"removed,omitempty"`   // it is Stale, and was Dropped
	// HasCascades says that an event may have a Cascade for it.
	HasCascades bool `json:"hasCascades,omitempty"`
	// HiddenParents can cascade into it, but the user cannot see what cascades into them.
	HiddenParents []Name `json:"hiddenParents,omitempty"`
	// Detail has the columns, in the connector's own form. It is nil while the table is Stale.
	Detail json.RawMessage `json:"detail,omitempty"`
}

// Kind is that of an Event.
type Kind uint8

// The kinds of event.
const (
	Moved     Kind = iota // the position has, and lies between two transactions
	Changed               // a row was inserted, updated or deleted
	Stale                 // the changes of the table are left out from here on, and its rows may all have changed
	Described             // changes follow with these columns. Unless the table was Stale, it has only gained empty ones
	Gone                  // it was dropped or renamed
	Truncated             // this is also reported while it is Stale
	Dropped               // its rows went with the table of this name; it is Gone later, unless another takes that
	Drifted               // some of its rows may have changed without a trace
	Pruned                // it may have lost a partition, or all rows of one; this is also reported while it is Stale
	Cascaded              // it has Drifted by a logged change, which may have deleted any number of its rows
	Skipped               // a deletion was left out while it was Stale
	Outdated              // so was an update, which may have taken a row from its key
	Marked                // see Feed.Mark
)

// Event is what a Feed finds in the log or the catalog. The bytes of its values are never overwritten.
type Event struct {
	Kind Kind
	Name
	Op changelog.Op
	// Before is nil or the old row of an update. Without WholeRows, it and a deleted row have only their key.
	Values, Before [][]byte
	Committed      int64       // in milliseconds since 1970
	Definition     *Definition // that is Described
	Reason         string      // why a table is Stale or has Drifted, or what has Pruned it
	Cascade        *Cascade    // narrows down what has Cascaded, unless it is nil
	Ticket         int64       // that is Marked
}

// LeftOut returns the event for an update or a deletion in a table that is Stale.
func LeftOut(table Name, op changelog.Op) *Event {
	if op == changelog.Delete {
		return &Event{Kind: Skipped, Name: table}
	}
	return &Event{Kind: Outdated, Name: table}
}

// Feed follows all tables of a database that a function selects, through their migrations. It takes no snapshot, and
// the trouble of one table does not end it. Any goroutine may call Mark and Scan.
type Feed interface {
	// Read visits the next events, which it lends. No checkpoint may divide those of one call.
	Read(wait bool, each func(*Event)) (found bool, _ error)
	// Position is that of the last event of the kind Moved.
	Position() (json.RawMessage, error)
	// Confirm lets the server discard its log before a position.
	Confirm(position json.RawMessage)
	// Mark returns a ticket. An event with that or a higher one follows those of all that queries can see by now.
	Mark() int64
	// Scan lends all rows of a table. They have at least the changes that the feed has passed, or left out.
	// If keys is not nil, it may lend only the rows with those.
	Scan(ctx context.Context, t *Definition, keys [][][]byte, each func(values [][]byte) error) error
	Close() error
}

// Start says where a Feed begins. Position is nil without state.
type Start struct {
	Selects  func(Name) bool
	Tables   []*Definition
	Position json.RawMessage
}

// Delays holds events back until the log has come as far as the catalog was when they were found. Only Mark may be
// called by another goroutine than the feed's.
type Delays struct {
	events   []delayed
	asked    atomic.Int64
	answered int64
}

type delayed struct {
	until int64
	event *Event
}

// Mark implements Feed.
func (d *Delays) Mark() int64 { return d.asked.Add(1) }

// Asked returns the event that answers the calls of Mark since the last time, or nil.
func (d *Delays) Asked() *Event {
	if ticket := d.asked.Load(); ticket > d.answered {
		d.answered = ticket
		return &Event{Kind: Marked, Ticket: ticket}
	}
	return nil
}

// Add holds an event until a place of the log, which is not before those of earlier ones.
func (d *Delays) Add(until int64, e *Event) { d.events = append(d.events, delayed{until, e}) }

// Cancel forgets the events of a table.
func (d *Delays) Cancel(n Name) {
	d.events = slices.DeleteFunc(d.events, func(e delayed) bool { return e.event.Name == n })
}

// Release visits the events that are due at a place. each may call Cancel.
func (d *Delays) Release(at int64, each func(*Event)) {
	for len(d.events) > 0 && d.events[0].until <= at {
		e := d.events[0].event
		d.events = d.events[1:]
		each(e)
	}
}
