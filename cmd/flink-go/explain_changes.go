package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

// sayChanges lists the latest changes of a job.
func (a *app) sayChanges(all []rest.Change) {
	const shown = 5
	a.say("Changes, newest first:")
	for _, c := range all[:min(len(all), shown)] {
		for _, line := range changeLines(&c) {
			a.say("  %s", printable(line))
		}
	}
	if len(all) > shown {
		a.say("  and %d more with --json", len(all)-shown)
	}
}

func changeLines(c *rest.Change) []string {
	what := c.Kind
	if c.Version > 0 {
		what += fmt.Sprint(" to version ", c.Version)
	}
	if c.FromSlots != c.ToSlots {
		what += fmt.Sprintf(", %d -> %s", c.FromSlots, counted(c.ToSlots, "slot"))
	}
	outcome := c.Outcome
	switch {
	case c.Step != "":
		outcome = "in progress, " + c.Step
	case c.End > 0:
		outcome += fmt.Sprint(" after ", time.Duration(c.End-c.Start)*time.Millisecond)
	}
	if c.Repeats > 0 {
		outcome += fmt.Sprintf(" (try %d)", c.Repeats+1)
	}
	if c.Gap != nil {
		outcome += fmt.Sprint(", output gap ", time.Duration(*c.Gap)*time.Millisecond)
	}
	if c.Preloaded > 0 {
		outcome += ", " + memory.Format(c.Preloaded) + " of state preloaded"
	}
	lines := []string{fmt.Sprintf("%s  %s: %s", time.UnixMilli(c.Start).Format(time.DateTime), what, outcome)}
	var vertices []string
	for _, v := range c.Vertices {
		switch {
		case v.From == 0:
			vertices = append(vertices, fmt.Sprintf("%s: new with %d", v.Name, v.To))
		case v.To == 0:
			vertices = append(vertices, v.Name+": removed")
		default:
			vertices = append(vertices, fmt.Sprintf("%s: %d to %d", v.Name, v.From, v.To))
		}
	}
	for _, detail := range [][2]string{
		{"reason", c.Reason}, {"parallelism", strings.Join(vertices, "; ")}, {"not preloaded", c.NotPreloaded},
		{"failure", c.Failure},
	} {
		if detail[1] != "" {
			text := "    " + detail[0] + ": " + strings.ReplaceAll(detail[1], "\n", "\n      ")
			lines = append(lines, strings.Split(text, "\n")...)
		}
	}
	return lines
}
