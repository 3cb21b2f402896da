package csvcodec

import (
	"errors"
	"fmt"
	"strings"

	"github.com/flink-go/flink-go/internal/format/csvscan"
)

// SyntaxError says that a text is not one record with the expected number of cells.
type SyntaxError struct {
	Column int // byte of the record, from 1
	Err    error
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("column %d: %v", e.Column, e.Err) }
func (e *SyntaxError) Unwrap() error { return e.Err }

// ErrOpenQuote is in the SyntaxError of a text that ends inside quotes. The record may continue on the next line.
var ErrOpenQuote = csvscan.ErrOpenQuote

var (
	errBareQuote  = errors.New(`bare " in non-quoted field: put the field in quotes and double the quotes inside`)
	errAfterQuote = errors.New(`text after the closing ": double the quotes inside a field`)
)

type cell struct {
	text   string
	quoted bool
	padded bool // outside its quotes
}

// split appends the cells of a record, as RFC 4180 defines them but for spaces around quotes.
func split(cells []cell, record, separator string) (_ []cell, err error) {
	cutter := csvscan.Cutter{Delimiter: separator, Quote: '"', Keep: func(b []byte) string { return string(b) }}
	for rest, more := record, true; more; {
		text, _, _ := strings.Cut(rest, separator)
		quote := strings.IndexByte(text, '"')
		column := len(record) - len(rest) + quote + 1
		if quote > 0 && strings.Trim(text[:quote], " \t") != "" {
			return cells, &SyntaxError{column, errBareQuote}
		}
		whole := rest[max(quote, 0):]
		if text, rest, more, err = cutter.Cut(whole); errors.Is(err, csvscan.ErrAfterQuote) {
			return cells, &SyntaxError{len(record) - len(rest) + 1, errAfterQuote}
		} else if err != nil {
			return cells, &SyntaxError{column, err}
		}
		if whole = whole[:len(whole)-len(rest)]; more {
			whole = strings.TrimSuffix(whole, separator)
		}
		padded := quote > 0 || quote == 0 && !strings.HasSuffix(whole, `"`)
		cells = append(cells, cell{text: text, quoted: quote >= 0, padded: padded})
	}
	return cells, nil
}
