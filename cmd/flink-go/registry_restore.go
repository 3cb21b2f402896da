package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/cmd/internal/refound"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/catchup"
	"github.com/flink-go/flink-go/internal/leader/founding"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/all"
	"github.com/flink-go/flink-go/runtime/cluster"
	"github.com/flink-go/flink-go/runtime/registry/node"
)

// openSource opens the registry that is to continue. location is the command's argument, or "".
type openSource func(_ context.Context, _ founding.Machine, location string, _ refound.Options) (*refound.Source, error)

func newRegistryRestore(a *app) *cobra.Command {
	return a.refounding("restore [backup]", "Give a stopped JobManager the registry of a backup",
		"restore orders.zip", refound.FromBackup)
}

func newRegistryRecover(a *app) *cobra.Command {
	c := a.refounding("recover", "Restart the registry from one stopped JobManager, after the quorum is lost", "recover",
		func(ctx context.Context, m founding.Machine, _ string, _ refound.Options) (*refound.Source, error) {
			return refound.FromSurvivor(ctx, m)
		})
	c.Args = noArgs
	return c
}

func newRegistryMigrate(a *app) *cobra.Command {
	return a.refounding("migrate [directory]", "Move a stopped JobManager's registry to its new HA settings", "migrate",
		func(ctx context.Context, m founding.Machine, location string, _ refound.Options) (*refound.Source, error) {
			return refound.FromEarlier(ctx, m, location)
		})
}

// refounding is a verb that writes the registry of a stopped JobManager.
func (a *app) refounding(use, short, example string, open openSource) *cobra.Command {
	var o refound.Options
	c := &cobra.Command{
		Use:     use,
		Short:   short,
		Long:    short + ". Run it on one JobManager's machine, with its user and settings.",
		Example: "  flink-go registry " + example + " -D high-availability.raft.id=jm1",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 || slices.Contains(args, "") {
				return usage("%s: expected %s", c.CommandPath(), use)
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			return a.refound(c.Context(), open, strings.Join(args, ""), o)
		},
	}
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "only print how each job would continue")
	c.Flags().BoolVar(&o.Force, "force", false,
		"replace a registry that has jobs, or accept a backup that is another cluster's or lacks the expected encryption")
	c.Flags().BoolVar(&o.Skip, "skip-jobs", false, "leave out the jobs that cannot continue")
	c.Flags().BoolVar(&o.Rerun, "rerun-jobs", false, "keep jobs without periodic checkpoints, which may have ended")
	return c
}

func (a *app) refound(ctx context.Context, open openSource, location string, o refound.Options) error {
	c, err := a.config()
	if err != nil {
		return err
	}
	x := cluster.Extensions{Storage: all.Registry(), LoadRegistry: node.Load}
	defer x.Storage.Close()
	if !o.DryRun {
		if err := a.refuseRunningCluster(ctx, c); err != nil {
			return err
		}
	}
	m, err := x.JobManagerMachine(c, !o.DryRun)
	if err != nil {
		return err
	}
	from, err := open(ctx, m, location, o)
	if err != nil {
		return err
	}
	defer from.Close()
	what := "The registry in " + from.String()
	if from.Backup != nil {
		what = fmt.Sprintf("The backup %s, of %s,", from.Backup.URL, from.Backup.Taken.Format(time.RFC3339))
	}
	_, _ = fmt.Fprintf(a.out, "%s has %s.\n", what, cmp.Or(from.Holds(), "no jobs or tables"))
	result, err := refound.Run(ctx, m, from, o)
	printRestoredJobs(a.out, result.Jobs)
	switch {
	case errors.Is(err, catchup.ErrDoubts):
		return errDoubts(result.Jobs)
	case err != nil:
		return err
	case o.DryRun:
		_, _ = fmt.Fprintln(a.out, "Nothing was changed.")
	default:
		printNextSteps(a.out, m, result)
	}
	return nil
}

// refuseRunningCluster fails if one of the configured JobManagers knows a leader.
func (a *app) refuseRunningCluster(ctx context.Context, c *conf.Config) error {
	for address := range strings.SplitSeq(a.address(c), ",") {
		client, err := a.connect(c, address)
		if err != nil {
			return err
		}
		ask, cancel := context.WithTimeout(ctx, 5*time.Second)
		state, err := client.Registry(ask)
		cancel()
		client.Close()
		if core.KindOf(err) == core.PermissionDenied {
			return fmt.Errorf("a JobManager runs at %s, and does not say whether it has a leader: stop it first: %w",
				address, err)
		}
		if err == nil && state.Leader != nil {
			return fmt.Errorf("the cluster at %s is running, with the leader %s: stop its JobManagers first; one that "+
				"has lost its disk needs only flink-go registry replace", address, printable(state.Leader.Member))
		}
	}
	return nil
}

func printRestoredJobs(out io.Writer, jobs []catchup.Job) {
	for _, j := range jobs {
		how := "continues from " + j.Newest
		switch {
		case j.Doubt != "" && j.Newest != "":
			how = "cannot continue: " + j.Doubt + "; its newest checkpoint is " + j.Newest
		case j.Doubt != "":
			how = "cannot continue: " + j.Doubt
		case j.Newest == "":
			how = "has no checkpoint, and starts as it was submitted"
		}
		_, _ = fmt.Fprintf(out, "Job %s (%s) %s\n", printable(cmp.Or(j.Name, "without a name")), j.ID, printable(how))
	}
}

func errDoubts(jobs []catchup.Job) error {
	rerun := ""
	if slices.ContainsFunc(jobs, func(j catchup.Job) bool { return j.Untracked && j.Doubt != "" }) {
		rerun = "; --rerun-jobs keeps the jobs without periodic checkpoints"
	}
	return fmt.Errorf("%w, so no registry was written: check that the checkpoint storage is mounted, and that there is "+
		"no newer backup; --skip-jobs leaves out the jobs that cannot continue, and flink-go run -s starts such a job "+
		"from its newest checkpoint%s",
		catchup.ErrDoubts, rerun)
}

func printNextSteps(out io.Writer, m founding.Machine, r refound.Result) {
	_, _ = fmt.Fprintf(out, "The registry is now in %s, with %s.\n", m.Own, cmp.Or(r.Contents, "no jobs or tables"))
	if m.Own.Dir != "" && conf.ProcessWorkingDir.Get(m.Conf)+conf.RaftDir.Get(m.Conf) == "" {
		_, _ = fmt.Fprintf(out, "Warning: that is a temporary directory. If the JobManager has a %s, set it here too, "+
			"and run flink-go registry migrate %s.\n", conf.ProcessWorkingDir.Key, m.Own)
	}
	for _, dir := range r.SetAside {
		_, _ = fmt.Fprintf(out, "The earlier directory is kept as %s. Delete it when the cluster runs.\n", dir)
	}
	if len(m.Conf.Peers()) > 1 {
		_, _ = fmt.Fprintln(out, "Start all JobManagers. The others join by themselves if they have no registry, "+
			"so do not run this command on their machines.")
	} else {
		_, _ = fmt.Fprintln(out, "Start the JobManager.")
	}
}
