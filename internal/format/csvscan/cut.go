package csvscan

import (
	"errors"
	"strings"
)

// The errors of Cut.
var (
	ErrOpenQuote  = errors.New("a quote is not closed")
	ErrAfterQuote = errors.New("text follows the closing quote; a quote inside quotes must be doubled")
	ErrOpenEscape = errors.New("the record ends with the escape character")
)

// Cutter cuts any record into cells, one at a time. Only a quote at the start of a cell opens a quoted text. A Cutter
// belongs to one goroutine.
type Cutter struct {
	Delimiter     string
	Quote, Escape byte                // 0: none
	Keep          func([]byte) string // copies a cell that had to be unescaped
	scratch       []byte
}

// Cut returns the first cell of s. more says that a delimiter follows it. After an error, rest
// begins at the fault, if there is one place for it.
func (c *Cutter) Cut(s string) (cell, rest string, more bool, err error) {
	quoted := s != "" && s[0] == c.Quote && c.Quote != 0
	if !quoted && c.Escape == 0 {
		cell, rest, more = strings.Cut(s, c.Delimiter)
		return cell, rest, more, nil
	}
	if cell, rest, err = c.unescape(s, quoted); err != nil {
		return "", "", false, err
	}
	for rest != "" && (rest[0] == ' ' || rest[0] == '\t') && !strings.HasPrefix(rest, c.Delimiter) {
		rest = rest[1:]
	}
	if rest, more = strings.CutPrefix(rest, c.Delimiter); !more && rest != "" {
		err = ErrAfterQuote
	}
	return cell, rest, more, err
}

// Cells appends the cells of a record.
func (c *Cutter) Cells(cells []string, record string) ([]string, error) {
	for more := true; more; {
		cell, rest, follows, err := c.Cut(record)
		if err != nil {
			return cells, err
		}
		cells, record, more = append(cells, cell), rest, follows
	}
	return cells, nil
}

// unescape reads up to the closing quote, or without quotes up to the delimiter.
func (c *Cutter) unescape(s string, quoted bool) (cell, rest string, err error) {
	if quoted {
		s = s[1:]
		if end := strings.IndexByte(s, c.Quote); end >= 0 && c.Escape == 0 && (end+1 == len(s) || s[end+1] != c.Quote) {
			return s[:end], s[end+1:], nil
		}
	}
	c.scratch = c.scratch[:0]
	for i := 0; i < len(s); i++ {
		b := s[i]
		switch {
		case b == c.Escape && b != 0:
			if i++; i == len(s) {
				return "", "", ErrOpenEscape
			}
			if b = s[i]; strings.IndexByte("0nrt", b) >= 0 {
				b = "\x00\n\r\t"[strings.IndexByte("0nrt", b)]
			}
		case quoted && b == c.Quote:
			if i++; i == len(s) || s[i] != b {
				return c.Keep(c.scratch), s[i:], nil
			}
		case !quoted && strings.HasPrefix(s[i:], c.Delimiter):
			return c.Keep(c.scratch), s[i:], nil
		}
		c.scratch = append(c.scratch, b)
	}
	if quoted {
		return "", "", ErrOpenQuote
	}
	return c.Keep(c.scratch), "", nil
}
