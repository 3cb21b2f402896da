package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

func newTap(a *app) *cobra.Command {
	var n int
	var asJSON bool
	c := &cobra.Command{
		Use:   "tap [options] <job> [operator | vertex | vertex:vertex]",
		Short: "Print a sample of the records that an operator emits",
		Long: "Prints records as JSON lines: the output of an operator or vertex, the input of a sink, or what passes the edge\n" +
			"between two vertices. The default is the first source. Use a name, a unique part of one, a UID or an ID prefix.\n" +
			"Fields tagged `tap:\"masked\"` are hidden. Each worker samples at most ten records a second.",
		Example: "  flink-go tap orders parse\n  flink-go tap -n 100 orders bc76:90be | jq .buyer",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) > 2 {
				return usage("%s: expected a job, and optionally an operator or vertex", c.CommandPath())
			}
			id, err := a.jobID(c.Context(), args[:1], "show its records")
			if err != nil {
				return err
			}
			if n < 1 {
				return usage("%s: -n %d: at least 1", c.CommandPath(), n)
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			job, err := client.Job(c.Context(), id)
			if err != nil {
				return err
			}
			if job.State.Terminal() {
				return fmt.Errorf("job %s is %s: only a running job can be tapped", id, job.State)
			}
			operators, err := client.Operators(c.Context(), id)
			if err != nil && core.KindOf(err) != core.NotFound { // older clusters tap only vertices
				return err
			}
			at, err := findTapPoint(job.Vertices, operators, args[1:])
			if err != nil {
				return core.E("tap job", core.NotFound, id.String(), err)
			}
			const wait, most = 5 * time.Second, 100
			for n > 0 {
				var records []rest.TappedRecord
				if at.operator != nil {
					records, err = client.OperatorRecords(c.Context(), id, *at.operator, min(n, most), wait)
				} else {
					records, err = client.Records(c.Context(), id, at.from, at.to, min(n, most), wait)
				}
				if err != nil && core.KindOf(err) != core.NotFound { // the worker may have just ended
					return err
				}
				n -= len(records)
				for _, r := range records {
					line := []byte(r.Record)
					if asJSON {
						if line, err = json.Marshal(r); err != nil {
							return err
						}
					}
					if _, err := fmt.Fprintf(a.out, "%s\n", line); err != nil {
						return err
					}
				}
				if len(records) == 0 {
					if running, err := awaitRecords(c.Context(), client, id); !running {
						return err
					}
				}
			}
			return nil
		},
	}
	c.Flags().IntVarP(&n, "number", "n", 20, "exit after this many records")
	c.Flags().BoolVar(&asJSON, "json", false, "print each record with its vertex, subtask and timestamps")
	return c
}

// awaitRecords pauses a tap that got no records. A job that has ended is an error unless it has finished.
func awaitRecords(ctx context.Context, client *rest.Client, id core.JobID) (running bool, err error) {
	p, err := client.Progress(ctx, id)
	switch {
	case err != nil || p.State == core.JobFinished:
		return false, err
	case p.State == core.JobFailed:
		return false, fmt.Errorf("job %s has failed: %s", id, p.Failure)
	case p.State.Terminal():
		return false, fmt.Errorf("job %s is %s", id, p.State)
	}
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case <-time.After(followPause): // a job without running tasks answers at once
		return true, nil
	}
}

// tapPoint is an operator, or else a vertex or an edge.
type tapPoint struct {
	operator *rest.Operator
	from     core.VertexID
	to       *core.VertexID
}

// findTapPoint resolves the optional argument. Exact matches come before partial ones, and operators before vertices.
func findTapPoint(vertices []rest.Vertex, operators []rest.Operator, args []string) (tapPoint, error) {
	if len(vertices) == 0 {
		return tapPoint{}, errors.New("the job has no vertices yet")
	}
	if len(args) == 0 { // sources come first
		return tapPoint{from: vertices[0].ID}, nil
	}
	text, lower := args[0], strings.ToLower(args[0])
	matching := func(is func(rest.Operator) bool) []rest.Operator {
		return slices.DeleteFunc(slices.Clone(operators), func(o rest.Operator) bool { return text == "" || !is(o) })
	}
	found := matching(func(o rest.Operator) bool { return o.UID == text || o.ID.String() == lower })
	if len(found) == 0 {
		found = matching(func(o rest.Operator) bool { return o.Name == text })
	}
	if len(found) == 0 {
		found = matching(func(o rest.Operator) bool { return o.Label == text })
	}
	if len(found) == 0 && !slices.ContainsFunc(vertices, func(v rest.Vertex) bool { return v.Name == text }) {
		found = matching(func(o rest.Operator) bool {
			return strings.Contains(strings.ToLower(o.Name), lower) ||
				len(text) >= leastPrefix && strings.HasPrefix(o.ID.String(), lower)
		})
	}
	if len(found) == 1 {
		return tapPoint{operator: &found[0]}, nil
	}
	if len(found) > 1 {
		return tapPoint{}, fmt.Errorf("%q matches several operators; use an ID: %s", text, operatorList(found))
	}
	from, to, err := findEdge(vertices, text)
	if err != nil && len(operators) > 0 {
		err = fmt.Errorf("%w\nThe operators are: %s", err, operatorList(operators))
	}
	return tapPoint{from: from, to: to}, err
}

func operatorList(operators []rest.Operator) string {
	names := make([]string, len(operators))
	for i, o := range operators {
		names[i] = o.ID.String()[:8] + " " + printable(o.Name)
		if o.Label != "" {
			names[i] += fmt.Sprintf(" %q", o.Label)
		}
	}
	return strings.Join(names, "; ")
}

// findEdge reads a vertex, or two with a colon between them; to is nil for one.
func findEdge(all []rest.Vertex, text string) (from core.VertexID, to *core.VertexID, err error) {
	from, err = findVertex(all, text)
	if err == nil {
		return from, nil, nil
	}
	for i := range len(text) { // names may have colons, too
		if text[i] != ':' {
			continue
		}
		first, firstErr := findVertex(all, text[:i])
		second, secondErr := findVertex(all, text[i+1:])
		if firstErr == nil && secondErr == nil {
			return first, &second, nil
		}
	}
	return from, nil, err
}

// findVertex finds the vertex with this id or name, or the only one whose id begins so or whose name has it within.
func findVertex(all []rest.Vertex, text string) (core.VertexID, error) {
	var names []string
	for _, is := range []func(rest.Vertex) bool{
		func(v rest.Vertex) bool { return v.ID.String() == text || v.Name == text },
		func(v rest.Vertex) bool { return strings.HasPrefix(v.ID.String(), strings.ToLower(text)) },
		func(v rest.Vertex) bool { return strings.Contains(strings.ToLower(v.Name), strings.ToLower(text)) },
	} {
		var found []rest.Vertex
		for _, v := range all {
			if text != "" && is(v) {
				found = append(found, v)
			}
		}
		if len(found) == 1 {
			return found[0].ID, nil
		}
		for _, v := range found {
			names = append(names, v.ID.String()[:8]+" "+printable(v.Name))
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		return core.VertexID{}, fmt.Errorf("%q matches several vertices: %s", text, strings.Join(slices.Compact(names), "; "))
	}
	for _, v := range all {
		names = append(names, v.ID.String()[:8]+" "+printable(v.Name))
	}
	return core.VertexID{}, fmt.Errorf("there is no operator or vertex %q. The vertices are: %s", text, strings.Join(names, "; "))
}
