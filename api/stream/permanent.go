package stream

import (
	"errors"

	"github.com/flink-go/flink-go/graph/operator"
)

// Permanent marks an error that neither a retry nor a restart can cure, such as a wrong password or a lost transaction.
// When it fails a subtask, the job fails whatever its restart strategy. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &operator.PermanentError{Err: err}
}

// IsPermanent tells whether err wraps an error that [Permanent] returned.
func IsPermanent(err error) bool { return errors.As(err, new(*operator.PermanentError)) }
