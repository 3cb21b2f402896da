package main

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/plural"
)

// printable escapes control characters in text that comes from elsewhere, so that it cannot command the terminal.
func printable(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return s
	}
	q := strconv.Quote(s)
	return q[1 : len(q)-1]
}

// tame passes text of several lines on without the control characters that command a terminal: each becomes a question mark.
type tame struct {
	io.Writer
	last byte
}

func (t *tame) Write(b []byte) (int, error) {
	out := bytes.Clone(b)
	for i, c := range b {
		second := t.last == 0xc2 && c >= 0x80 && c < 0xa0 // half of a control character of two bytes
		if c < ' ' && c != '\n' && c != '\t' || c == 0x7f || second {
			out[i] = '?'
		}
		t.last = c
	}
	return t.Writer.Write(out)
}

// tamed is where text goes that programs have written.
func (a *app) tamed() io.Writer {
	if f, isFile := a.out.(*os.File); isFile && term.IsTerminal(int(f.Fd())) {
		return &tame{Writer: f}
	}
	return a.out
}

// counted is a number of things: 1 TaskManager, 2 TaskManagers.
func counted(n int, thing string) string { return plural.Of(n, thing) }

// printJSON prints what --json promises: one value, on one line.
func printJSON(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false) // it is for programs and people, not for pages
	return e.Encode(v)
}

// outcome is what --json prints of a verb that changes something.
type outcome struct {
	Job         core.JobID `json:"job,omitzero"`
	Trigger     string     `json:"trigger,omitempty"` // of what goes on, if nobody waits for it
	Savepoint   string     `json:"savepoint,omitempty"`
	Checkpoint  int64      `json:"checkpoint,omitempty"`
	ResumeFrom  string     `json:"resume-from,omitempty"`
	Parallelism int        `json:"parallelism,omitempty"`
	Member      string     `json:"member,omitempty"`     // of the registry
	Subscriber  string     `json:"subscriber,omitempty"` // that was forgotten
	REST        string     `json:"rest,omitempty"`       // of the cluster that is the job's own
	Cluster     string     `json:"cluster,omitempty"`    // id on Kubernetes, YARN or Mesos
}

// tells gives --json to a verb that changes something: what it says goes to standard error then, and its outcome to standard output.
func (a *app) tells(c *cobra.Command) {
	asJSON := c.Flags().Bool("json", false, "print the result as JSON, and other messages to standard error")
	c.PreRun = func(*cobra.Command, []string) {
		if *asJSON {
			a.outcomes, a.out = a.out, a.err
		}
	}
}

// outcome prints what came of a verb, if it was asked for as JSON.
func (a *app) outcome(o any) error {
	if a.outcomes == nil {
		return nil
	}
	return printJSON(a.outcomes, o)
}
