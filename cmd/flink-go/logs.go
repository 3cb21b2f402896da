package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/joblog"
)

func newLogs(a *app) *cobra.Command {
	var taskManager string
	var list, follow, asJSON, stdout bool
	c := &cobra.Command{
		Use:   "logs [options] [job | file]",
		Short: "Print the logs and output of a job, or a log file of the JobManager or a TaskManager",
		Long: "With a job, merges the logs and printed output of its workers on all TaskManagers. Each line begins with the\n" +
			"worker's host and number. Otherwise prints a log file, by default the JobManager's own.",
		Example: "  flink-go logs -f orders\n  flink-go logs --stdout orders\n  flink-go logs --taskmanager host:port-id -l",
		Args: func(c *cobra.Command, args []string) error {
			switch {
			case len(args) > 1:
				return usage("%s takes one job or file, but got %q too", c.CommandPath(), args[1])
			case list && follow:
				return usage("%s: --list and --follow exclude each other", c.CommandPath())
			case stdout && (len(args) == 0 || list || taskManager != ""):
				return usage("%s: --stdout needs a job, and excludes --list and --taskmanager", c.CommandPath())
			case asJSON && !list:
				return usage("%s: --json goes with --list: a log is text", c.CommandPath())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if !list && taskManager == "" {
				if err := a.useArchives(c.Context()); err != nil {
					return err
				}
			}
			if a.archives != nil && len(args) == 0 { // no JobManager's log is left
				job, err := a.latestJob(c.Context())
				if err != nil {
					return err
				}
				args = []string{job}
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			id := core.ResourceID(taskManager)
			noJob := error(nil)
			if !list && id == "" && len(args) == 1 {
				r := &joblog.Reader{Client: client}
				if stdout {
					r.Stream = rest.Stdout
				}
				if r.Job, noJob = a.lookUpJob(c.Context(), args[0]); noJob == nil {
					return a.jobLogs(c.Context(), r, follow)
				}
				if stdout || a.archives != nil || !errors.Is(noJob, errNoJob) {
					return noJob
				}
			}
			if !list {
				out := a.tamed() // programs write to logs, too
				name := ""
				if len(args) > 0 {
					name = args[0]
				}
				if follow {
					err = followLog(c.Context(), client, id, name, out, a.err)
				} else {
					err = client.Log(c.Context(), id, name, out)
				}
				if core.KindOf(err) == core.NotFound {
					return errors.Join(err, noJob)
				}
				return err
			}
			files, err := client.Logs(c.Context(), id)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(a.out, rest.Logs{Logs: files})
			}
			w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
			for _, f := range files {
				_, _ = fmt.Fprintf(w, "%s\t%d\t%s\n", time.UnixMilli(f.MTime).Format(time.DateTime), f.Size, printable(f.Name))
			}
			return w.Flush()
		},
	}
	c.Flags().StringVar(&taskManager, "taskmanager", "", "read this TaskManager's files instead of the JobManager's")
	c.Flags().BoolVarP(&list, "list", "l", false, "list the files")
	c.Flags().BoolVarP(&follow, "follow", "f", false, "follow the log until interrupted, or until the job ends")
	c.Flags().BoolVar(&asJSON, "json", false, "print the list as JSON")
	c.Flags().BoolVar(&stdout, "stdout", false, "print only the job's standard output, without prefixes")
	return c
}

// followPause is between two looks at a log that is followed.
const followPause = 500 * time.Millisecond

// overlap is how much of the end of a log is read again, to see that it still is that log. A line says when it was written.
const overlap = 256

// errOtherLog says that a log does not go on where it ended.
var errOtherLog = errors.New("this is another log")

// continued passes on what follows a log that was read up to a byte.
type continued struct {
	out  io.Writer
	at   int64  // that byte
	tail []byte // what came before it, at most overlap
	due  []byte // the part of tail that is still to come again
}

// again is the byte to read from.
func (c *continued) again() int64 {
	c.due = c.tail
	return c.at - int64(len(c.tail))
}

func (c *continued) Write(b []byte) (int, error) {
	n := min(len(c.due), len(b))
	if !bytes.Equal(c.due[:n], b[:n]) {
		return 0, errOtherLog
	}
	c.due = c.due[n:]
	written, err := c.out.Write(b[n:])
	c.at += int64(written)
	tail := append(slices.Clone(c.tail), b[n:n+written]...)
	c.tail = tail[max(0, len(tail)-overlap):]
	return n + written, err
}

// followLog copies a log and what is added to it, until ctx ends. Once it has begun, a JobManager that does not answer is waited for:
// it may come back, or another one may take its place. Its log is another one and is copied from the beginning.
func followLog(ctx context.Context, client *rest.Client, id core.ResourceID, name string, out, errOut io.Writer) error {
	w, waiting := &continued{out: out}, false
	for begun := false; ; begun = true {
		err := client.LogFrom(ctx, id, name, w.again(), w)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errOtherLog) || err == nil && len(w.due) > 0:
			who := client.Leader()
			if who == "" {
				who = "the same address"
			}
			_, _ = fmt.Fprintf(errOut, "The log has been replaced. Following the new log from %s:\n", who)
			w = &continued{out: out}
			continue
		case err != nil && (!begun || core.KindOf(err) != core.Unavailable):
			return err
		case err != nil && !waiting:
			_, _ = fmt.Fprintln(errOut, err)
		}
		waiting = err != nil
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(followPause):
		}
	}
}
