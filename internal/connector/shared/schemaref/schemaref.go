// Package schemaref has the rules that all formats follow when they resolve a schema of a registry. It has no state.
package schemaref

import (
	"errors"
	"strings"

	"github.com/flink-go/flink-go/formats"
)

// Subject returns the subject that a reference means. Unless it names a context, as in ":.prod:orders", it is in that
// of the subject which refers to it.
func Subject(parent, referenced string) string {
	rest, hasContext := strings.CutPrefix(parent, ":.")
	if !hasContext || strings.HasPrefix(referenced, ":.") {
		return referenced
	}
	context, _, _ := strings.Cut(rest, ":")
	return ":." + context + ":" + referenced
}

// Unavailable marks the error of fetching or parsing a schema, unless it is nil. That error says nothing about the
// messages of the schema, so no error policy may skip them.
func Unavailable(err error) error {
	if err == nil || errors.Is(err, formats.ErrUnavailable) {
		return err
	}
	return unavailableError{err}
}

type unavailableError struct{ error }

func (e unavailableError) Unwrap() []error { return []error{e.error, formats.ErrUnavailable} }
