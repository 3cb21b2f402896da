package postgres

import (
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// rejectsRow tells whether the server blames the content of a row: for a data exception (class 22), a constraint (23),
// a view's check option (44), a value too large for an index (54000), an exception that a trigger raises, or a row
// security policy.
func rejectsRow(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || isExhausted(e) {
		return false
	}
	code := e.Code
	return strings.HasPrefix(code, "22") || strings.HasPrefix(code, "23") || strings.HasPrefix(code, "44") ||
		code == "54000" || code == "P0001" || code == noPrivilege && e.Routine == "ExecWithCheckOptions"
}

// isExhausted tells whether the server has run out of a sequence's values, of transaction IDs, or of room in a table.
// It reports those with the codes of bad values, but no other row could be written either.
func isExhausted(e *pgconn.PgError) bool {
	routines := []string{"GetNewTransactionId", "GetNewMultiXactId", "mdextend", "mdzeroextend", "ExtendBufferedRelShared"}
	return e.Code == "2200H" || slices.Contains(routines, e.Routine)
}

// blamesOtherRows tells whether a row was rejected for what other rows are there or not.
func blamesOtherRows(err error) bool {
	code := sqlState(err)
	return code == uniqueViolation || code == exclusionViolation || code == foreignKeyViolation ||
		code == restrictViolation
}

// letters has a function for each record of a batch that sends it to the dead letters. It is empty if the sink has
// none.
type letters []func(error)

// hold keeps the record that Write has, for the case that the server rejects it later.
func (w *writer) hold() {
	reject := w.rejectRow
	if !w.inBatches {
		reject = w.rt.DeferRejection()
	}
	if reject != nil {
		w.letters = append(w.letters, reject)
	}
}

// isolate writes the records of a batch from first to before end. send must write all of a range or nothing. With dead
// letters, a range that the server rejects is halved until the records at fault are found.
func (w *writer) isolate(first, end int, send func(first, end int) error) error {
	err := send(first, end)
	switch {
	case len(w.letters) == 0 || !rejectsRow(err):
		return err
	case end-first == 1:
		w.letters[first](w.config.failed(err))
		return nil
	}
	middle := (first + end) / 2
	if err := w.isolate(first, middle, send); err != nil {
		return err
	}
	return w.isolate(middle, end, send)
}
