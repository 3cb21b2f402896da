package results

import (
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"

	"github.com/flink-go/flink-go/internal/sql/types"
)

const (
	cutWidth     = 20 // a text is cut to this width before columns are left out
	wrapWidth    = 32 // a text is wrapped at no less, so that an ID stays whole
	cellFrame    = 3  // the line before a cell, and the spaces around it
	ellipsis     = "…"
	leftOutIndex = -1
)

// glyphs measures text whatever the locale is, because terminals give one column to the lines of a box in all of them.
var glyphs = &runewidth.Condition{StrictEmojiNeutral: true}

// boxColumn is a column of a box, or stands for those that are left out.
type boxColumn struct {
	index   int // among the cells of a row, or leftOutIndex
	width   int
	natural int // the width at which nothing is cut
	right   bool
}

// box is the layout of a table for a terminal. Its cells must be escaped.
type box []boxColumn

// newBox gives each column the least width that it may have: a text gets textWidth, and other values stay whole.
func newBox(columns []types.Field, heading, rows [][]string, textWidth int) (b box) {
	for i, c := range columns {
		values := widest(rows, i)
		column := boxColumn{index: i, natural: max(values, widest(heading, i), 1), right: c.Type.IsNumeric()}
		column.width = min(column.natural, textWidth)
		if c.Type.IsNumeric() || c.Type.IsTimestamp() {
			column.width = max(column.width, values)
		}
		b = append(b, column)
	}
	return b
}

func widest(rows [][]string, column int) (width int) {
	for _, cells := range rows {
		width = max(width, glyphs.StringWidth(cells[column]))
	}
	return width
}

func (b box) width() int {
	width := 1
	for _, c := range b {
		width += cellFrame + c.width
	}
	return width
}

// withoutMiddle returns the box with a mark in place of its middle columns, if all do not fit.
func (b box) withoutMiddle(width int) box {
	if b.width() <= width {
		return b
	}
	keeping := func(n int) box {
		if n == len(b) {
			return b
		}
		return slices.Concat(b[:(n+1)/2], box{{index: leftOutIndex, width: 1, natural: 1}}, b[len(b)-n/2:])
	}
	n := 1
	for n+1 < len(b) && keeping(n+1).width() <= width {
		n++
	}
	kept := keeping(n)
	if over := kept.width() - width; over > 0 { // not even the first column fits
		kept[0].width = max(kept[0].width-over, 1)
	}
	return kept
}

// widen shares the room that is left among the columns that need it.
func (b box) widen(width int) {
	for room, before := width-b.width(), 0; room != before; {
		before = room
		for i := range b {
			if room > 0 && b[i].width < b[i].natural {
				b[i].width++
				room--
			}
		}
	}
}

// shown returns the number of columns that are not left out.
func (b box) shown() int {
	if slices.ContainsFunc(b, func(c boxColumn) bool { return c.index == leftOutIndex }) {
		return len(b) - 1
	}
	return len(b)
}

// cuts reports whether a cell of a row is too wide for its column.
func (b box) cuts(cells []string) bool {
	return slices.ContainsFunc(b, func(c boxColumn) bool {
		return c.index != leftOutIndex && glyphs.StringWidth(cells[c.index]) > c.width
	})
}

// The corners and joints of the lines across a box.
var (
	topRule    = [3]string{"┌", "┬", "┐"}
	middleRule = [3]string{"├", "┼", "┤"}
	bottomRule = [3]string{"└", "┴", "┘"}
)

func (b box) rule(joints [3]string) string {
	parts := make([]string, len(b))
	for i, c := range b {
		parts[i] = strings.Repeat("─", c.width+2)
	}
	return joints[0] + strings.Join(parts, joints[1]) + joints[2]
}

// line returns a row, with its cells cut to their columns.
func (b box) line(cells []string) string {
	var text strings.Builder
	for _, c := range b {
		cell := ellipsis
		if c.index != leftOutIndex {
			cell = glyphs.Truncate(cells[c.index], c.width, ellipsis)
		}
		if c.right {
			cell = glyphs.FillLeft(cell, c.width)
		}
		text.WriteString("│ " + glyphs.FillRight(cell, c.width) + " ")
	}
	return text.String() + "│"
}

// wrapped returns a row as the lines that its cells need. No column may be left out.
func (b box) wrapped(cells []string) (lines []string) {
	rest := slices.Clone(cells)
	for lines == nil || strings.Join(rest, "") != "" {
		parts := make([]string, len(b))
		for i, c := range b {
			parts[i] = glyphs.Truncate(rest[i], c.width, "")
			if space := strings.LastIndexByte(parts[i], ' '); space > 0 && parts[i] != rest[i] {
				parts[i] = parts[i][:space+1]
			}
			rest[i] = rest[i][len(parts[i]):]
		}
		lines = append(lines, b.line(parts))
	}
	return lines
}

// frame puts the lines of a heading and of some rows into the box.
func (b box) frame(heading, rows []string) []string {
	if len(rows) > 0 {
		rows = slices.Insert(rows, 0, b.rule(middleRule))
	}
	return slices.Concat([]string{b.rule(topRule)}, heading, rows, []string{b.rule(bottomRule)})
}
