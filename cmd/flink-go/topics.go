package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
)

func newTopics(a *app) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:     "topics [name]",
		Short:   "List the topics of Job Pipelines, or show one",
		Example: "  flink-go topics\n  flink-go topics shop.orders --json | jq .subtasks",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usage("%s: expected at most one topic, got %q too", c.CommandPath(), args[1])
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			if len(args) == 1 {
				t, err := client.Topic(c.Context(), args[0])
				if err != nil {
					return err
				}
				if asJSON {
					return printJSON(a.out, t)
				}
				return printTopic(a.out, t)
			}
			topics, err := client.Topics(c.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(a.out, topics)
			}
			return printTopics(a.out, topics)
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, in the shape of GET /topics")
	c.AddCommand(newTopicsForget(a))
	return c
}

func newTopicsForget(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:     "forget <topic> <subscriber>",
		Short:   "Discard the records that a publisher retains for a subscriber that will not return",
		Example: "  flink-go topics forget shop.orders billing",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usage("%s: expected a topic and the name of a subscriber, got %d arguments", c.CommandPath(), len(args))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			if err := client.ForgetSubscriber(c.Context(), args[0], args[1]); err != nil {
				return err
			}
			_, _ = fmt.Fprintf(a.out, "Topic %s has forgotten subscriber %s.\n", printable(args[0]), printable(args[1]))
			return a.outcome(outcome{Subscriber: args[1]})
		},
	}
	a.tells(c)
	return c
}

func printTopics(out io.Writer, topics []rest.Topic) error {
	if len(topics) == 0 {
		_, err := fmt.Fprintln(out, "No job publishes or reads a topic.")
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "TOPIC\tJOB\tNAME\tSUBTASKS\tDELIVERY\tSUBSCRIBERS\tMAX LAG\tREADS\tTYPE")
	for _, t := range topics {
		most := int64(0)
		for _, x := range t.Subscribers {
			most = max(most, x.Lag)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%d/%d\t%s\t%d\t%d\t%s\t%s\n", printable(t.Name), publisher(t), orDash(t.JobName), t.Registered, t.Parallelism, orDash(t.Delivery),
			len(t.Subscribers), most, readsText(t), orDash(t.Type))
	}
	for _, t := range topics {
		printProblems(w, t)
	}
	return w.Flush()
}

// publisher is the id of the job that publishes a topic.
func publisher(t rest.Topic) string {
	if t.Job == (core.JobID{}) {
		return "-"
	}
	return t.Job.String()
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return printable(s)
}

func readsText(t rest.Topic) string {
	if len(t.Reads) == 0 {
		return "-"
	}
	return printable(strings.Join(t.Reads, ", "))
}

func printTopic(out io.Writer, t rest.Topic) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(w, "Topic\t%s\nJob\t%s (%s)\nDelivery\t%s\nOn slow\t%s; %s dropped\nEpoch\t%d, final up to %d\nReads\t%s\nSubtasks\t%d of %d are registered\n\n",
		printable(t.Name), publisher(t), orDash(t.JobName), orDash(t.Delivery), orDash(t.OnSlow), counted(int(t.Dropped), "subscriber"), t.Epoch, t.FinalEpoch, readsText(t), t.Registered, t.Parallelism)
	_, _ = fmt.Fprintln(w, "SUBTASK\tADDRESS\tATTEMPT\tGENERATION")
	for _, s := range t.Subtasks {
		_, _ = fmt.Fprintf(w, "%d\t%s:%d\t%d\t%d\n", s.Subtask, printable(s.Host), s.Port, s.Attempt, s.Generation)
	}
	if len(t.Subscribers) > 0 {
		_, _ = fmt.Fprintln(w, "\nSUBSCRIBER\tJOB\tNAME\tCONNECTED\tLAG\tUNACKNOWLEDGED\tEPOCH\tCREDIT")
	}
	for _, x := range t.Subscribers {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%d\t%s\n", orDash(x.Name), x.Job, orDash(x.JobName), x.Connected, x.Lag, x.Unacknowledged, x.Epoch, conf.MemorySize(x.Credit))
	}
	printFields(w, t)
	printProblems(w, t)
	return w.Flush()
}

func subscriberName(x rest.Subscriber) string {
	return printable(cmp.Or(x.Name, x.JobName, x.Job.String()))
}

// printFields shows the type of a topic, and who reads each field.
func printFields(w io.Writer, t rest.Topic) {
	_, _ = fmt.Fprintf(w, "\nType: %s\n", printable(cmp.Or(t.Type, "unknown")))
	if len(t.Fields) > 0 {
		_, _ = fmt.Fprintln(w, "FIELD\tTYPE\tREAD BY")
	}
	for _, f := range t.Fields {
		var readers []string
		for _, x := range t.Subscribers {
			if x.Reading == nil {
				readers = append(readers, subscriberName(x)+" (unknown)")
			} else if slices.Contains(x.Reading.Fields, f.Path) {
				readers = append(readers, subscriberName(x))
			}
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", printable(f.Path), printable(f.Type), orDash(strings.Join(readers, ", ")))
	}
}

// printProblems shows the fields that subscribers do not get.
func printProblems(w io.Writer, t rest.Topic) {
	for _, x := range t.Subscribers {
		if x.Reading != nil && len(x.Reading.Problems) > 0 {
			_, _ = fmt.Fprintf(w, "warning: subscriber %s of %s: %s\n", subscriberName(x), printable(t.Name),
				printable(strings.Join(x.Reading.Problems, "; ")))
		}
	}
}
