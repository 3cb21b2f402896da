package netty

import (
	"fmt"
	"slices"
)

// Delivery says what becomes of a record on its way between two jobs when something fails.
type Delivery string

// The deliveries, from the weakest.
const (
	// AtMostOnce keeps nothing: what is on its way when a connection or a task is lost is lost.
	AtMostOnce Delivery = "at-most-once"
	// AtLeastOnce sends again what the subscriber may not have had.
	AtLeastOnce Delivery = "at-least-once"
	// ExactlyOnce delivers at once, and takes back: if the publisher fails and then sends other records than before, subscribers that have
	// read those go back to a checkpoint without them. What their sinks have committed is never taken back.
	ExactlyOnce Delivery = "exactly-once"
	// ExactlyOnceCommitted delivers records when a checkpoint of the publisher has them. Nothing is ever taken back.
	ExactlyOnceCommitted Delivery = "exactly-once-committed"
)

var deliveries = []Delivery{AtMostOnce, AtLeastOnce, ExactlyOnce, ExactlyOnceCommitted}

// keeps tells whether what was sent is kept until it is acknowledged.
func (d Delivery) keeps() bool { return d != AtMostOnce }

// exactly reports whether no record may count twice.
func (d Delivery) exactly() bool { return d == ExactlyOnce || d == ExactlyOnceCommitted }

func (d Delivery) fault() string {
	if slices.Contains(deliveries, d) {
		return ""
	}
	return fmt.Sprintf("delivery %q: want one of %v", string(d), deliveries)
}
