package results

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/internal/sql/types"
)

const (
	maxShownRows = 40 // a final result with no more is shown whole, even if the terminal scrolls
	minShownRows = 10
	boxLines     = 9 // of a result that are no rows: rules, heading, gap, count, hint and the line of the cursor
)

// Screen is a terminal that results are fitted to.
type Screen struct {
	Size func() (width, height int)
	// Hint says how to see what was left out of a result.
	Hint string
}

// room returns the width of a line, and the number of rows that fit. Some terminals wrap a line that fills them.
func (s Screen) room() (width, rows int) {
	width, height := s.Size()
	return max(width-1, 1), min(max(height-boxLines, 1), maxShownRows)
}

// excerpt is the first and the last rows of a result, as escaped cells.
type excerpt struct {
	columns     []types.Field
	first, last [][]string
	total       int // rows
}

// fit returns the lines of a table of at most a width, and counts its rows and columns. partial says that the table
// does not show everything.
func (e excerpt) fit(width int) (lines []string, counts string, partial bool) {
	heading, rows := [][]string{columnNames(e.columns), nil}, slices.Concat(e.first, e.last)
	for _, c := range e.columns {
		heading[1] = append(heading[1], escape(c.Type.WithNotNull(false).String()))
	}
	b := newBox(e.columns, heading, rows, cutWidth).withoutMiddle(width)
	b.widen(width)
	for _, cells := range rows {
		lines = append(lines, b.line(cells))
		partial = partial || b.cuts(cells)
	}
	counts = counted(e.total, "row")
	if len(rows) < e.total {
		lines = slices.Insert(lines, len(e.first), b.line(slices.Repeat([]string{"⋮"}, len(e.columns))))
		counts, partial = fmt.Sprintf("%s (%d shown)", counts, len(rows)), true
	}
	if b.shown() < len(e.columns) {
		counts, partial = fmt.Sprintf("%s, %d columns (%d shown)", counts, len(e.columns), b.shown()), true
	}
	return b.frame([]string{b.line(heading[0]), b.line(heading[1])}, lines), counts, partial
}

func columnNames(columns []types.Field) (names []string) {
	for _, c := range columns {
		names = append(names, escape(c.Name))
	}
	return names
}

func escapeAll(cells []string) []string {
	for i := range cells {
		cells[i] = escape(cells[i])
	}
	return cells
}

func counted(n int, unit string) string {
	if n != 1 {
		unit += "s"
	}
	return fmt.Sprint(n, " ", unit)
}
