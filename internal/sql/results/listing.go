package results

import (
	"io"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Listing prints the text that a statement such as SHOW or EXPLAIN answers, on a terminal. It leaves nothing out.
type Listing struct {
	out     io.Writer
	screen  Screen
	columns []types.Field
	rows    [][]string
}

// NewListing returns a writer of rows with these columns.
func NewListing(out io.Writer, screen Screen, columns []types.Field) *Listing {
	return &Listing{out: out, screen: screen, columns: columns}
}

// Write keeps a batch.
func (l *Listing) Write(b *vector.Batch) error {
	for row := range b.Len {
		l.rows = append(l.rows, appendCells(nil, b, row, l.columns, nil))
	}
	return nil
}

// Flush does nothing, because all rows come at once.
func (*Listing) Flush() error { return nil }

// Incomplete does nothing, because a statement that fails has no listing.
func (*Listing) Incomplete() {}

// Close prints the rows. Wide cells are wrapped, but a single column that is too wide, such as a plan, gets no box.
func (l *Listing) Close() error {
	if len(l.rows) == 1 && isDocument(l.rows[0]) {
		_, err := io.WriteString(l.out, escapeLines(l.rows[0][0]))
		return err
	}
	for _, cells := range l.rows {
		escapeAll(cells)
	}
	width, _ := l.screen.room()
	names := columnNames(l.columns)
	b := newBox(l.columns, [][]string{names}, l.rows, wrapWidth)
	b.widen(width)
	lines := slices.Concat(l.rows...)
	if len(b) > 1 || !slices.ContainsFunc(l.rows, b.cuts) {
		lines = nil
		for _, cells := range l.rows {
			lines = append(lines, b.wrapped(cells)...)
		}
		lines = append(b.frame(b.wrapped(names), lines), counted(len(l.rows), "row"))
	}
	_, err := io.WriteString(l.out, strings.Join(lines, "\n")+"\n")
	return err
}
