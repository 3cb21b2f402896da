package drops

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/core"
)

// Reason says why an operator dropped records.
type Reason string

// The reasons for which records are dropped.
const (
	Late       Reason = "late"        // behind the watermark
	LateFuture Reason = "late-future" // behind a watermark that is far ahead of the wall clock
	Unfired    Reason = "unfired"     // their window ended before its trigger fired for them
	Unassigned Reason = "unassigned"  // they belong to no window
	ReusedID   Reason = "reused-id"   // a pushed input has had another record with their ID
	Failed     Reason = "failed"      // a function failed, and the error policy is Skip
	Malformed  Reason = "malformed"   // a source could not decode them, and is set to skip
	Missing    Reason = "missing"     // the upstream system no longer had them
	Gap        Reason = "gap"         // like Missing, but the count is of gaps, whose size is unknown
	Unmatched  Reason = "unmatched"   // retractions of rows that a SQL operator does not have
	Null       Reason = "null"        // rows with NULL in a NOT NULL column of a SQL sink
	Overflow   Reason = "overflow"    // no record is dropped, but a SQL value did not fit its type
	Expired    Reason = "expired"     // no record is dropped, but SQL state that it needed was
)

// dropTexts has, for each reason, a phrase with a count and a plural ending, and the likely cause.
var dropTexts = map[Reason]struct{ what, cause string }{
	Late: {"dropped %d late record%s", "the input is more out of order than the watermark strategy allows, " +
		"a timestamp was missing or far ahead, or an idle split resumed: see OutOfOrder, MaxAhead and Idle, or " +
		"WATERMARK in SQL"},
	LateFuture: {"dropped %d late record%s", "a record with a timestamp in the future advanced the watermark: " +
		"correct the timestamps or set MaxAhead in the watermark strategy; in SQL, compute the WATERMARK from " +
		"LEAST(time_column, CURRENT_TIMESTAMP)"},
	Unfired: {"dropped %d unfired record%s", "a window or the input ended before the trigger fired again: " +
		"EarlyTrigger also fires at the end"},
	Unassigned: {"dropped %d record%s outside all windows",
		"the slide is larger than the window size, or the assigner returned no window"},
	ReusedID: {"dropped %d record%s with the ID of a different record", "two records share an ID, a corrected copy " +
		"has kept its ID, or a retry has changed a field: give each new or corrected record a new ID"},
	Failed:    {"skipped %d failed record%s", "its function failed and its error policy is Skip"},
	Malformed: {"skipped %d malformed record%s", "the input could not be decoded and the source is set to skip"},
	Missing:   {"missed up to %d record%s", "they were discarded upstream while this job was slow or disconnected"},
	Gap: {"skipped %d gap%s of unknown size",
		"a feed was disconnected, a publisher restarted without its state, or input was removed before it was read"},
	Unmatched: {"ignored %d retraction%s", "the changelog updates or deletes a row that it never inserted, " +
		"or does not repeat the old row exactly"},
	Null: {"dropped %d row%s with NULL", "a NOT NULL or key column of the sink has no value, and " +
		"table.exec.sink.not-null-enforcer is DROP"},
	Expired: {"started %d key%s again without state", "table.exec.state.ttl is shorter than the pauses between the rows " +
		"of a key, so results lack the earlier rows"},
	Overflow: {"computed %d value%s too large for the type", "an integer wrapped around or a DECIMAL became NULL: " +
		"CAST to a wider type, or SET 'table.exec.overflow' = 'error'"},
}

// Cause is the likely cause of such drops, as a phrase.
func (r Reason) Cause() string { return dropTexts[r].cause }

// Drop counts the records that one operator dropped for one reason.
type Drop struct {
	Operator string // its name
	UID      string // "" if it has none
	Reason   Reason
	Count    int64
}

// String names the operator, the count and the likely cause in one line.
func (d Drop) String() string {
	operator, plural := describe(d.Operator, d.UID), "s"
	if d.Count == 1 {
		plural = ""
	}
	text, known := dropTexts[d.Reason]
	if !known { // reported by a newer worker
		return fmt.Sprintf("%s dropped %d record%s: %q", operator, d.Count, plural, d.Reason)
	}
	return fmt.Sprintf("%s %s; likely cause: %s", operator, fmt.Sprintf(text.what, d.Count, plural), text.cause)
}

func describe(operator, uid string) string {
	if uid == "" || uid == operator {
		return fmt.Sprintf("operator %q", operator)
	}
	return fmt.Sprintf("operator %q (uid %q)", operator, uid)
}

const (
	dropPrefix = "flink-go.dropped "
	dropName   = dropPrefix + "%s operator=%q uid=%q"
)

// AccumulatorName is the name of the LongCounter that carries the count to the job's result.
func (d Drop) AccumulatorName() string { return fmt.Sprintf(dropName, d.Reason, d.Operator, d.UID) }

// Split separates the accumulators of a program from those that count dropped records, and leaves out logged warnings.
func Split(all []core.Accumulator) (user []core.Accumulator, drops []Drop) {
	for _, a := range all {
		if d, ok := parseDrop(a); ok {
			drops = append(drops, d)
		} else if !IsLogged(a) {
			user = append(user, a)
		}
	}
	return user, drops
}

func parseDrop(a core.Accumulator) (d Drop, ok bool) {
	if !strings.HasPrefix(a.Name, dropPrefix) {
		return d, false
	}
	_, err := fmt.Sscanf(a.Name, dropName, &d.Reason, &d.Operator, &d.UID)
	if err == nil {
		d.Count, err = strconv.ParseInt(a.Value, 10, 64)
	}
	return d, err == nil
}
