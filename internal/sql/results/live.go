package results

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

const (
	redrawTime   = 100 * time.Millisecond
	maxLiveBytes = 256 << 20
	liveRowBytes = 100     // besides the values
	maxCellBytes = 8 << 10 // more than any terminal has room for
)

// Live shows the current rows of a result on a terminal, and the final ones when it is closed.
type Live struct {
	out        io.Writer
	screen     *Screen // nil: there are no frames
	fitted     bool    // the final table is fitted to the screen, as the frames are
	appendOnly bool    // rows has only the first and the last ones
	columns    []types.Field
	zone       *time.Location

	mu      sync.Mutex       // the timer draws too
	rows    []string         // packed; "" where one was retracted
	places  map[string][]int // in rows
	updated int              // the place of the row that the last change has retracted, or -1
	count   int
	bytes   int
	packed  []byte

	timer      *time.Timer // not nil while a frame is due
	drawn      int         // lines
	closed     bool
	incomplete bool
	err        error
}

// NewLive returns a writer of an updating result that prints all final rows. Without a screen, it prints nothing else.
func NewLive(out io.Writer, screen *Screen, columns []types.Field, zone *time.Location) *Live {
	return &Live{out: out, screen: screen, columns: columns, zone: zone, places: map[string][]int{}, updated: -1}
}

// NewFitted returns a writer that leaves out what does not fit a screen.
func NewFitted(out io.Writer, screen Screen, columns []types.Field, updating bool, zone *time.Location) *Live {
	l := NewLive(out, &screen, columns, zone)
	l.fitted, l.appendOnly = true, !updating
	return l
}

// Write applies changes. An updated row keeps its place.
func (l *Live) Write(b *vector.Batch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.appendOnly {
		l.keepEnds(b)
	} else {
		l.apply(b)
	}
	if l.bytes > maxLiveBytes {
		return fmt.Errorf("the table exceeds %d MiB: print its changes with --format changelog, or pipe them",
			maxLiveBytes>>20)
	}
	if l.timer == nil && l.screen != nil {
		l.timer = time.AfterFunc(redrawTime, l.draw)
	}
	return l.err
}

func (l *Live) keepEnds(b *vector.Batch) {
	const half = maxShownRows / 2
	for row := range b.Len {
		if l.count+row < half || row >= b.Len-half {
			l.rows = append(l.rows, string(b.PackRow(l.packed[:0], row)))
		}
	}
	l.count += b.Len
	if len(l.rows) > maxShownRows {
		l.rows = slices.Delete(l.rows, half, len(l.rows)-half)
	}
}

func (l *Live) apply(b *vector.Batch) {
	for row := range b.Len {
		l.packed = b.PackRow(l.packed[:0], row)
		if b.Op(row).Retracts() {
			l.remove(string(l.packed))
		} else {
			l.add(string(l.packed))
		}
	}
}

func (l *Live) add(row string) {
	if l.updated < 0 {
		if len(l.rows) > 2*l.count+vector.MaxRows {
			l.compact()
		}
		l.updated, l.rows = len(l.rows), append(l.rows, "")
	}
	l.rows[l.updated], l.places[row] = row, append(l.places[row], l.updated)
	l.updated, l.count, l.bytes = -1, l.count+1, l.bytes+len(row)+liveRowBytes
}

func (l *Live) remove(row string) {
	places := l.places[row]
	if len(places) == 0 {
		return // the source has deleted a row that it never inserted
	}
	last := len(places) - 1
	l.updated, l.places[row] = places[last], places[:last]
	if last == 0 {
		delete(l.places, row)
	}
	l.rows[l.updated], l.count, l.bytes = "", l.count-1, l.bytes-len(row)-liveRowBytes
}

func (l *Live) compact() {
	l.rows = slices.DeleteFunc(l.rows, func(row string) bool { return row == "" })
	clear(l.places)
	for i, row := range l.rows {
		l.places[row] = append(l.places[row], i)
	}
}

// cells yields the values of some rows as text, up to a limit.
func (l *Live) cells(rows iter.Seq2[int, string], limit int) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		b, n := new(vector.Batch), 0
		for _, c := range l.columns {
			b.Columns = append(b.Columns, vector.New(c.Type))
		}
		for _, row := range rows {
			if row == "" {
				continue
			}
			b.Reset()
			b.AppendRow(vector.Insert, row)
			if n++; n > limit || !yield(appendCells(nil, b, 0, l.columns, l.zone)) {
				return
			}
		}
	}
}

// excerpt returns at most n rows, which must be no more than maxShownRows.
func (l *Live) excerpt(n int) excerpt {
	n = min(n, l.count)
	e := excerpt{columns: l.columns, total: l.count}
	e.first = slices.Collect(l.cells(slices.All(l.rows), (n+1)/2))
	e.last = slices.Collect(l.cells(slices.Backward(l.rows), n/2))
	slices.Reverse(e.last)
	for _, cells := range slices.Concat(e.first, e.last) {
		for i := range cells {
			cells[i] = escape(clip.Text(cells[i], maxCellBytes))
		}
	}
	return e
}

// printAll prints a table of all rows. The Flush of out reports an error.
func (l *Live) printAll(out *bufio.Writer, when string) {
	heading, widths := columnNames(l.columns), make([]int, len(l.columns))
	rows := l.cells(slices.All(l.rows), l.count)
	fit(widths, heading)
	for cells := range rows {
		fit(widths, cells)
	}
	_, _ = out.WriteString(border(widths) + line(widths, heading) + border(widths))
	for cells := range rows {
		_, _ = out.WriteString(line(widths, escapeAll(cells)))
	}
	if l.count > 0 {
		_, _ = out.WriteString(border(widths))
	}
	_, _ = out.WriteString(counted(l.count, "row") + when + "\n")
}

// finalExcerpt returns the table that stays on the screen.
func (l *Live) finalExcerpt(when string) string {
	if l.appendOnly && l.count == 1 {
		if only := slices.Collect(l.cells(slices.All(l.rows), 1))[0]; isDocument(only) {
			return escapeLines(only[0])
		}
	}
	width, rows := l.screen.room()
	if rows = max(rows, minShownRows); l.count <= maxShownRows {
		rows = l.count
	}
	lines, counts, partial := l.excerpt(rows).fit(width)
	if lines = append(lines, counts+when); partial {
		lines = append(lines, l.screen.Hint)
	}
	return strings.Join(lines, "\n") + "\n"
}

// erase returns what removes the last frame from the screen.
func (l *Live) erase() string {
	if l.drawn == 0 {
		return ""
	}
	return fmt.Sprintf("\r\x1b[%dA\x1b[J", l.drawn)
}

// draw replaces the frame. Its lines must fit the screen, or the cursor could not return to the first.
func (l *Live) draw() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timer = nil
	if l.closed || l.err != nil {
		return
	}
	width, rows := l.screen.room()
	lines, counts, _ := l.excerpt(rows).fit(width)
	lines = append(lines, counts+" so far; Ctrl-C stops the query")
	var frame strings.Builder
	frame.WriteString(l.erase())
	for _, text := range lines {
		frame.WriteString(glyphs.Truncate(text, width, ellipsis) + "\n")
	}
	l.drawn = len(lines)
	_, l.err = io.WriteString(l.out, frame.String())
}

// Flush does nothing, because a frame is due soon after each change.
func (*Live) Flush() error { return nil }

// Incomplete says that the query did not finish.
func (l *Live) Incomplete() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.incomplete = true
}

// Close replaces the frame with the final table.
func (l *Live) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.timer != nil {
		l.timer.Stop()
	}
	out, when := bufio.NewWriter(l.out), ""
	_, _ = out.WriteString(l.erase()) // Flush reports an error
	if l.incomplete {
		when = " when the query stopped"
	}
	switch {
	case l.incomplete && (l.count == 0 || l.bytes > maxLiveBytes): // the error is all there is to say
	case l.fitted:
		_, _ = out.WriteString(l.finalExcerpt(when))
	default:
		l.printAll(out, when)
	}
	return out.Flush()
}
