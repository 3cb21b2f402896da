package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

func newRescale(a *app) *cobra.Command {
	var (
		parallelism, lower, upper, vertex string
		detached                          bool
	)
	c := &cobra.Command{
		Use:   "rescale [options] <job>",
		Short: "Change the parallelism of a running job or one of its vertices",
		Example: "  flink-go rescale -p 4 orders\n  flink-go rescale --vertex enrich -p 8 orders\n" +
			"  flink-go rescale --vertex enrich --lower-bound 2 --upper-bound 16 orders",
		Long: `Takes a checkpoint and restores the job from it with the new parallelism. If rescaling fails, the job
continues with its old parallelism. A staged batch job starts from the beginning.

Without --vertex, operators that set their own parallelism keep it, and -p drops what was set for single vertices. The
adaptive scheduler and the autoscaler stay within the bounds.`,
		RunE: func(c *cobra.Command, args []string) error {
			id, err := a.jobID(c.Context(), args, "rescale a job")
			if err != nil {
				return err
			}
			var r rest.RescaleRequest
			numbers := []*int{&r.Parallelism, &r.Lower, &r.Upper}
			for i, text := range []string{parallelism, lower, upper} {
				if *numbers[i], err = strconv.Atoi(text); text != "" && (err != nil || *numbers[i] < 1) {
					return usage("The parallelism must be a positive number: %s", text)
				}
			}
			switch {
			case r == rest.RescaleRequest{}:
				return usage("Missing parallelism. Specify the new one with -p, or give a bound.")
			case vertex == "" && parallelism != "" && lower+upper != "":
				return usage("A new default parallelism drops all bounds. Give either -p or bounds, or name a --vertex.")
			}
			return a.rescale(c.Context(), id, vertex, r, detached)
		},
	}
	c.Flags().StringVarP(&parallelism, "parallelism", "p", "",
		"new parallelism of the vertex, or of operators that set none")
	c.Flags().StringVar(&vertex, "vertex", "",
		"change only this vertex: the UID or function of one of its operators, its ID, or a part of its name")
	c.Flags().StringVar(&lower, "lower-bound", "",
		"lowest parallelism that the autoscaler or adaptive scheduler may choose")
	c.Flags().StringVar(&upper, "upper-bound", "", "highest parallelism; without -p, also the new parallelism")
	c.Flags().BoolVar(&detached, "detached", false, "do not wait")
	a.tells(c)
	return c
}

func (a *app) rescale(ctx context.Context, id core.JobID, vertex string, r rest.RescaleRequest, detached bool) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	failed := func(err error) error {
		return fmt.Errorf("Failed to rescale the job %s.\n%w", id, err) //nolint:staticcheck // as the other verbs say it
	}
	var before rest.Job
	ofDefault := vertex == "" && r.Parallelism > 0
	if ofDefault {
		a.say("Rescaling job %s to parallelism %d.", id, r.Parallelism)
	} else if before, err = client.Job(ctx, id); err == nil && vertex != "" {
		r.Vertex, err = vertexToRescale(ctx, client, id, before.Vertices, vertex)
	}
	if err != nil {
		return failed(err)
	}
	accepted, err := client.Rescale(ctx, id, r)
	if err != nil {
		return failed(err)
	}
	for _, w := range accepted.Warnings {
		_, _ = fmt.Fprintln(a.err, "warning:", printable(w))
	}
	if detached {
		a.say("Successfully trigger rescaling, triggerId: %s", accepted.ID)
		return a.outcome(outcome{Job: id, Trigger: accepted.ID, Parallelism: r.Parallelism})
	}
	a.say("Waiting for response...")
	if err := a.awaitMove(ctx, client, "rescale job", id, accepted.ID, client.Rescaling); err != nil {
		return failed(err)
	}
	if ofDefault {
		a.say("Rescaled job %s. Its new parallelism is %d.", id, r.Parallelism)
	} else {
		a.say("Rescaled job %s.", id)
		a.sayScaling(ctx, client, id, before.Vertices)
	}
	return a.outcome(outcome{Job: id, Parallelism: r.Parallelism})
}

// vertexToRescale is findVertex that also knows the UIDs and functions of operators.
func vertexToRescale(
	ctx context.Context, client *rest.Client, id core.JobID, all []rest.Vertex, text string,
) (core.VertexID, error) {
	operators, err := client.Operators(ctx, id)
	if err != nil && core.KindOf(err) != core.NotFound { // Older clusters list none.
		return core.VertexID{}, err
	}
	isName := slices.ContainsFunc(all, func(v rest.Vertex) bool { return v.Name == text })
	at, err := findTapPoint(all, operators, []string{text})
	if !isName && err == nil && at.operator != nil && (at.operator.UID == text || at.operator.Label == text) {
		return at.operator.Vertex, nil
	}
	return findVertex(all, text)
}

// sayScaling prints the parallelism of each vertex, and what it was.
func (a *app) sayScaling(ctx context.Context, client *rest.Client, id core.JobID, before []rest.Vertex) {
	for _, v := range before {
		s, err := client.VertexScaling(ctx, id, v.ID)
		if err != nil { // The rescale has succeeded all the same.
			return
		}
		var notes []string
		if s.Parallelism != v.Parallelism {
			notes = append(notes, fmt.Sprintf(", was %d", v.Parallelism))
		}
		if s.Parallelism < s.Wanted {
			notes = append(notes, fmt.Sprintf(", %d when there are slots", s.Wanted))
		}
		if s.Upper > 0 {
			notes = append(notes, fmt.Sprintf(", bounds %d to %d", s.Lower, s.Upper))
		} else if s.Lower > 1 {
			notes = append(notes, fmt.Sprintf(", at least %d", s.Lower))
		}
		a.say("  %s: parallelism %d%s", printable(v.Name), s.Parallelism, strings.Join(notes, ""))
	}
}

// awaitMove waits for a rescale, an upgrade or a rollback, and prints why the job does not get its new slots.
func (a *app) awaitMove(
	ctx context.Context, client *rest.Client, op string, id core.JobID, trigger string,
	poll func(context.Context, core.JobID, string) (rest.Operation, error),
) error {
	if runsInStages(ctx, client, id) {
		_, _ = fmt.Fprintf(a.err, "warning: job %s runs in stages, so it starts from the beginning: "+
			"sinks without transactions write their records again.\n", id)
	}
	report := a.slotFailureReporter()
	_, err := client.Await(ctx, op, id.String(), func(ctx context.Context) (rest.Operation, error) {
		o, err := poll(ctx, id, trigger)
		if err == nil && o.Status.ID != rest.Completed {
			if p, err := client.Progress(ctx, id); err == nil { // the next poll reports a cluster that is gone
				report(p)
			}
		}
		return o, err
	})
	return err
}
