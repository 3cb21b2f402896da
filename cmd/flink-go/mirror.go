package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

func newMirror(a *app) *cobra.Command {
	var asJSON, repair bool
	verb := func(use, short string, run func(context.Context, *rest.Client, core.JobID, []string) error) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, RunE: func(c *cobra.Command, args []string) error {
			id, err := a.jobID(c.Context(), args[:min(len(args), 1)], "see its tables")
			if err != nil {
				return err
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			return run(c.Context(), client, id, args[min(len(args), 1):])
		}}
	}
	status := verb("status <job>", "Print the phase, lag and last error of each table",
		func(ctx context.Context, client *rest.Client, id core.JobID, more []string) error {
			if len(more) > 0 {
				return usage("Specify only the job.")
			}
			m, err := client.Mirror(ctx, id)
			switch {
			case err != nil:
				return err
			case asJSON:
				return printJSON(a.out, m)
			}
			return a.printTables(m.Tables)
		})
	status.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	resync := verb("resync <job> <table>...", "Read tables again, and write what differs in the target",
		func(ctx context.Context, client *rest.Client, id core.JobID, tables []string) error {
			if len(tables) == 0 {
				return usage("Specify the job and then its tables, as flink-go mirror status names them.")
			}
			m, err := client.AskMirror(ctx, id, rest.MirrorRequest{Action: "resync", Tables: tables})
			for _, t := range m.Tables {
				a.say("Synchronizing %s.", printable(t.Target))
			}
			return err
		})
	verify := verb("verify [options] <job> [table]...", "Compare tables with their source; exit with 1 unless all agree",
		func(ctx context.Context, client *rest.Client, id core.JobID, tables []string) error {
			return a.verifyMirror(ctx, client, id, tables, repair)
		})
	verify.Flags().BoolVar(&repair, "repair", false, "also write the rows that differ")
	status.Example = "  flink-go mirror status shop"
	resync.Example = "  flink-go mirror resync shop public.orders"
	verify.Example = "  flink-go mirror verify shop\n  flink-go mirror verify --repair shop public.orders"
	c := &cobra.Command{
		Use: "mirror", Short: "Show, verify or synchronize the tables of a job that mirrors a database", Args: unknownVerb,
		Example: "  flink-go run -d pipeline.yaml\n  flink-go mirror verify shop public.orders",
		RunE: func(c *cobra.Command, _ []string) error {
			_ = c.Usage()
			return usage("Please specify an action.")
		},
	}
	c.AddCommand(status, resync, verify)
	return c
}

func (a *app) printTables(tables []rest.MirroredTable) error {
	w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "TABLE\tPHASE\tLAG\tWRITTEN\tREMARKS")
	for _, t := range tables {
		var remarks []string
		if t.Phase == "copying" || t.Phase == "comparing" {
			remarks = append(remarks, fmt.Sprintf("%d of about %d rows read", t.RowsRead, t.RowsExpected))
		}
		if t.Note != "" {
			remarks = append(remarks, t.Note)
		}
		if t.Error != "" {
			remarks = append(remarks, "error at "+time.UnixMilli(t.ErrorTime).Format(time.DateTime)+": "+t.Error)
		}
		lag := (time.Duration(t.Lag) * time.Millisecond).Round(100 * time.Millisecond)
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\n", printable(t.Target), t.Phase, lag, t.RowsWritten,
			printable(strings.Join(remarks, "; ")))
	}
	return w.Flush()
}

// sayMirror shows the tables that need attention first, and leaves most others out.
func (a *app) sayMirror(m *rest.Mirror) error {
	const shown = 20
	rank := func(t rest.MirroredTable) int {
		return slices.Index([]string{"live", "dropped", "waiting", "left-out", "comparing", "copying", "failed"}, t.Phase)
	}
	slices.SortStableFunc(m.Tables, func(a, b rest.MirroredTable) int {
		return cmp.Or(rank(b)-rank(a), cmp.Compare(b.Lag, a.Lag))
	})
	err := a.printTables(m.Tables[:min(len(m.Tables), shown)])
	if len(m.Tables) > shown {
		a.say("flink-go mirror status shows all %d tables.", len(m.Tables))
	}
	return err
}

// verifyMirror prints the result of each table when it has one. A table whose source was dropped counts only if it is
// named.
func (a *app) verifyMirror(
	ctx context.Context, client *rest.Client, id core.JobID, tables []string, repair bool,
) error {
	action := map[bool]string{false: "verify", true: "repair"}[repair]
	m, err := client.AskMirror(ctx, id, rest.MirrorRequest{Action: action, Tables: tables})
	if err == nil && len(m.Tables) == 0 {
		return errors.New("the mirror has no tables yet: try again, or check the option tables and the user's privileges")
	}
	var outcome error
	for open, backoff := m.Tables, retry.NewBackoff(50*time.Millisecond, time.Second); err == nil && len(open) > 0; {
		if err = backoff.Wait(ctx); err == nil {
			m, err = client.Mirror(ctx, id)
		}
		open = slices.DeleteFunc(open, func(t rest.MirroredTable) bool {
			v := &rest.Verification{Done: true, Error: "the job has restarted, or the table is gone"}
			if i := slices.IndexFunc(m.Tables, func(now rest.MirroredTable) bool { return now.Target == t.Target }); i >= 0 {
				t, v = m.Tables[i], cmp.Or(m.Tables[i].Verification, v)
			}
			isAbsent := len(tables) == 0 && t.Phase == "dropped"
			if err == nil && v.Done && !a.sayVerification(&t, v) && !isAbsent {
				outcome = codeError(exitFailure)
			}
			return v.Done
		})
	}
	return cmp.Or(err, outcome)
}

func (a *app) sayVerification(t *rest.MirroredTable, v *rest.Verification) (isRight bool) {
	table, omissions := printable(t.Target), omissionsOf(v)
	counts := fmt.Sprintf("%d rows in the source", v.Rows)
	if v.TargetRows != nil {
		counts += fmt.Sprintf(" and %d in the target", *v.TargetRows)
	}
	switch {
	case v.Error != "" && t.Error != "" && (t.Phase == "failed" || t.Phase == "left-out"):
		a.say("%s: not verified, because %s: %s", table, printable(v.Error), printable(t.Error))
	case v.Error != "":
		a.say("%s: not verified, because %s", table, printable(v.Error))
	case v.Differ > 0 && v.Repaired:
		a.say("%s: repaired, keys that differed: %d, with %s", table, v.Differ, counts)
	case v.Differ > 0:
		a.say("%s: keys that differ: %d, with %s", table, v.Differ, counts)
	case v.Unexplained > 0:
		a.say("%s: has unexplained rows, with %s", table, counts)
	case omissions != nil:
		a.say("%s: equal apart from what follows, with %s", table, counts)
	default:
		a.say("%s: equal, with %d rows", table, v.Rows)
	}
	for _, line := range slices.Concat(omissions, v.Keys) {
		a.say("  %s", printable(line))
	}
	return v.Error == "" && v.Unexplained == 0 && (v.Differ == 0 || v.Repaired)
}

// omissionsOf returns a line for each thing that was not compared.
func omissionsOf(v *rest.Verification) (lines []string) {
	add := func(n int64, what, remedy string) {
		if n > 0 {
			lines = append(lines, fmt.Sprintf("%s: %d%s", what, n, remedy))
		}
	}
	add(v.Kept, "rows that the source has removed and the target keeps", "")
	add(v.Unexplained, "kept rows, some of which the source may have deleted",
		"; accept them with verify --repair, or delete them all with resync")
	add(v.Filtered, "further rows of the source that the filter rejects", "")
	add(v.Changing, "keys that differed, but that the mirror updated during the comparison", "")
	if len(v.SkippedColumns) > 0 {
		lines = append(lines, "columns that were not compared: "+strings.Join(v.SkippedColumns, ", "))
	}
	return lines
}
