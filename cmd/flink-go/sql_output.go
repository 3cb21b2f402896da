package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/flink-go/flink-go/internal/sql/results"
	"github.com/flink-go/flink-go/internal/sql/session"
)

var sqlFormats = []string{"table", "full", "changelog", "csv", "jsonl"}

// sqlOutput prints the rows of a statement.
type sqlOutput interface {
	session.ResultWriter
	// Incomplete says that the query did not finish.
	Incomplete()
}

// setFormat is the shell's command FORMAT.
func (s *sqlClient) setFormat(name string) error {
	if !slices.Contains(sqlFormats, name) {
		return fmt.Errorf("FORMAT needs one of %s", strings.Join(sqlFormats, ", "))
	}
	s.flags.format, s.flags.asJSON = name, false
	return nil
}

func (s *sqlClient) output(h session.Header) sqlOutput {
	format, screen := s.flags.format, s.screen()
	fitted := screen != nil && (format == "" || format == "table")
	switch {
	case s.flags.asJSON:
		return results.NewJSON(s.out, h.Columns, h.Zone)
	case fitted && h.Listing:
		return results.NewListing(s.out, *screen, h.Columns)
	case fitted:
		return results.NewFitted(s.out, *screen, h.Columns, h.Updating, h.Zone)
	case format == "jsonl":
		return results.NewJSONLines(s.tamed(), h.Columns, h.Updating, h.Zone)
	case format == "csv", format == "":
		return results.NewCSV(s.tamed(), h.Columns, h.Updating, h.Zone)
	case format == "changelog" || !h.Updating:
		return results.NewTable(s.out, h.Columns, h.Updating, h.Zone)
	default:
		return results.NewLive(s.out, screen, h.Columns, h.Zone)
	}
}

// screen returns nil unless the output is a terminal.
func (s *sqlClient) screen() *results.Screen {
	if !isTerminal(s.out) {
		return nil
	}
	terminal, hint := s.out.(*os.File), "To see everything, add --format full."
	if s.inShell {
		hint = "To see everything, enter FORMAT full and repeat the query."
	}
	return &results.Screen{Hint: hint, Size: func() (int, int) {
		width, height, _ := term.GetSize(int(terminal.Fd())) // 0 where it is not known
		return cmp.Or(width, 80), cmp.Or(height, 24)
	}}
}
