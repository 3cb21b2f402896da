package netty

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/control/subscription"
)

// Delivery is the delivery guarantee between two jobs.
type Delivery string

// The guarantees, from weakest to strongest.
const (
	// AtMostOnce retains nothing. Records in flight are lost when a connection or a task fails.
	AtMostOnce Delivery = "at-most-once"
	// AtLeastOnce resends the records that the subscriber may have missed.
	AtLeastOnce Delivery = "at-least-once"
	// ExactlyOnce delivers records immediately. If the publisher fails, subscribers that have read records after its
	// restored checkpoint roll back too. Output that their sinks have committed is never rolled back.
	ExactlyOnce Delivery = "exactly-once"
	// ExactlyOnceCommitted delivers records only once the publisher has checkpointed them, so subscribers never have to
	// roll back.
	ExactlyOnceCommitted Delivery = "exactly-once-committed"
)

var deliveries = []Delivery{AtMostOnce, AtLeastOnce, ExactlyOnce, ExactlyOnceCommitted}

var guarantees = map[Delivery]subscription.Guarantee{
	AtMostOnce: subscription.AtMostOnce, AtLeastOnce: subscription.AtLeastOnce,
	ExactlyOnce: subscription.ExactlyOnce, ExactlyOnceCommitted: subscription.Committed,
}

// retains reports whether sent records are retained until they are acknowledged.
func (d Delivery) retains() bool { return d != AtMostOnce }

// exactly reports whether the guarantee is one of the two exactly-once modes.
func (d Delivery) exactly() bool { return d == ExactlyOnce || d == ExactlyOnceCommitted }

func (d Delivery) fault() string {
	if slices.Contains(deliveries, d) {
		return ""
	}
	return fmt.Sprintf("delivery %q: want one of %v", string(d), deliveries)
}
