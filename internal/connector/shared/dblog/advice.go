package dblog

import "strings"

// StartOver is the remedy for a Feed that has lost its place in the log.
const StartOver = "run the file again without state, that is, without -s or execution.state-recovery.resume: leave " +
	"the target as it is, because the mirror compares it with the source"

// Reword replaces the advice that an error has for other jobs. It takes pairs of an old and a new text.
func Reword(err error, pairs ...string) error {
	return &reworded{err, strings.NewReplacer(pairs...).Replace(err.Error())}
}

type reworded struct {
	cause error
	text  string
}

func (r *reworded) Error() string { return r.text }
func (r *reworded) Unwrap() error { return r.cause }
