package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

func newExplain(a *app) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "explain [options] <job>",
		Short: "Diagnose why a job is slow, stalled or not producing results",
		Long: "Prints each finding with the vertex, metric and value that show it. A job is reported as healthy only while its\n" +
			"input, watermark, output and checkpoints advance. A bottleneck vertex is profiled for one second.",
		Example: "  flink-go explain orders",
		RunE: func(c *cobra.Command, args []string) error {
			if err := a.useArchives(c.Context()); err != nil {
				return err
			}
			id, err := a.jobID(c.Context(), args, "explain it")
			if err != nil {
				return err
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			e, err := client.Explain(c.Context(), id)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(a.out, e)
			}
			for _, found := range e.Findings() {
				a.say("%s", printable(found.Sentence))
				if proof := proofOf(&found); proof != "" {
					a.say("%s", proof)
				}
			}
			if e.Warnings != nil {
				sayWarnings(a, *e.Warnings)
			}
			if e.Mirror != nil {
				if err := a.sayMirror(e.Mirror); err != nil {
					return err
				}
			}
			if e.Memory != nil {
				sayMemory(a, *e.Memory)
			}
			if e.ResumeFrom != "" {
				a.say("Resume it with:\n  %s", a.howToResume(c.Context(), client, id, &e))
			}
			a.sayEarlierJob(c.Context(), client, args[0], id)
			if e.Application != nil {
				a.say("%s", describeApplication(e.Application))
			}
			if e.Changes != nil {
				a.sayChanges(*e.Changes)
			}
			if e.Autoscaler != nil {
				sayAutoscaling(a, e.Autoscaler)
			}
			return nil
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func sayWarnings(a *app, all []rest.Warning) {
	for _, w := range all {
		when := ""
		if w.Last > 0 {
			when = "; last at " + time.UnixMilli(w.Last).Format(time.DateTime)
		}
		a.say("warning: %s%s", printable(strings.ReplaceAll(w.Text, "\n", "; ")), when)
	}
}

// sayMemory lists the largest holders of memory, if any is large enough to matter.
func sayMemory(a *app, holders []rest.MemoryHolder) {
	const shown, least = 5, 1 << 20
	for i, h := range holders {
		if i == shown || h.Bytes < least {
			break
		}
		if i == 0 {
			a.say("Memory, in all subtasks together:")
		}
		a.say("  %9s  %s: %s", memory.Format(h.Bytes), printable(h.Operator), printable(h.Holder))
	}
}

func sayAutoscaling(a *app, s *rest.Autoscaling) {
	mode := ""
	if s.Advisory {
		mode = " (advisory)"
	}
	a.say("Autoscaler%s: %s.", mode, printable(s.Status))
	for _, d := range s.Decisions {
		outcome := d.Outcome
		if d.Failure != "" {
			outcome += " (" + d.Failure + ")"
		}
		change := strings.TrimSpace(fmt.Sprintf("%s %d -> %d", d.VertexName, d.From, d.To))
		a.say("  %s  %s, %s: %s", time.UnixMilli(d.Time).Format(time.DateTime), printable(change), printable(outcome),
			printable(d.Reason))
	}
}

// proofOf is the line below the sentence.
func proofOf(e *rest.Explanation) string {
	if e.Vertex == nil {
		return ""
	}
	text := "  vertex " + e.Vertex.String()
	if e.Subtask != nil {
		text += ", subtask " + strconv.Itoa(*e.Subtask)
	}
	value := strconv.FormatFloat(e.Value, 'f', 0, 64)
	if e.Value == math.MinInt64 { // a watermark
		value = "none yet"
	}
	text += ": " + e.Metric + " = " + value
	if e.Since > 0 {
		text += ", since " + time.UnixMilli(e.Since).Format(time.DateTime)
	}
	return text
}
