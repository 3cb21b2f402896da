package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/cluster"
	"github.com/flink-go/flink-go/runtime/taskexecutor/process"
)

func newCluster(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:     "cluster",
		Short:   "Manage a session cluster on this machine, Kubernetes, YARN or Mesos",
		Example: "  flink-go cluster start --taskmanagers 2 --slots 4",
		Args:    unknownVerb,
		RunE: func(c *cobra.Command, _ []string) error {
			_ = c.Usage()
			return usage("Please specify an action.")
		},
	}
	c.AddCommand(newClusterStart(a), newClusterStop(a), newClusterStatus(a))
	return c
}

func newClusterStart(a *app) *cobra.Command {
	var jobManagers, taskManagers, slots int
	var asJSON bool
	c := &cobra.Command{
		Use:   "start",
		Short: "Start a JobManager and TaskManagers in the background",
		Long:  "Unless you choose its size, the cluster adds TaskManagers while jobs need them, up to 129 slots.",
		Example: "  flink-go cluster start --taskmanagers 2 --slots 4\n" +
			"  flink-go cluster start --jobmanagers 3     # with high availability\n" +
			"  flink-go cluster start -t kubernetes-session",
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case jobManagers < 1 || jobManagers > 9:
				return usage("--jobmanagers %d: expected 1 to 9", jobManagers)
			case jobManagers == 2:
				return usage("--jobmanagers 2: a majority of two tolerates no failure; use 3")
			case taskManagers < 0 || taskManagers > 1000:
				return usage("--taskmanagers %d: expected 0 to 1000", taskManagers)
			case c.Flags().Changed("slots") && (slots < 1 || slots > 32768):
				return usage("--slots %d: expected 1 to 32768", slots)
			}
			switch t, err := a.hostedTarget(); {
			case err != nil:
				return err
			case t != "" && jobManagers != 1:
				return usage("--jobmanagers %d: -t %s runs one JobManager, and replaces it if it fails", jobManagers, t)
			case t != "" && !c.Flags().Changed("taskmanagers"):
				return a.hostedStart(c.Context(), t, 0, slots, asJSON)
			case t != "":
				return a.hostedStart(c.Context(), t, taskManagers, slots, asJSON)
			}
			if err := a.anchorStorageDirs(); err != nil {
				return err
			}
			sized := slices.ContainsFunc([]string{"jobmanagers", "taskmanagers", "slots"}, c.Flags().Changed)
			l := a.continuedCluster()
			if l != nil {
				a.defines = latestDefines(slices.Concat(lastingDefines(l.Defines), a.defines))
				if n := len(l.TaskManagers); !sized && n > 0 {
					taskManagers, slots = n, l.Slots/n
				}
			} else if !sized && a.letGrow() {
				slots = 1
			}
			return a.clusterStart(c.Context(), jobManagers, taskManagers, slots, asJSON)
		},
	}
	f := c.Flags()
	f.IntVar(&jobManagers, "jobmanagers", 1, "number of JobManagers; 3 tolerate the failure of one, 5 of two")
	f.IntVar(&taskManagers, "taskmanagers", 1, "number of TaskManagers")
	f.IntVar(&slots, "slots", 0, "slots per TaskManager (default: taskmanager.numberOfTaskSlots)")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

// letGrow makes a cluster whose size nobody has chosen start more TaskManagers when its slots are taken, as by
// materialized tables. These have several slots each, to save memory, while the first keeps its one slot, because a
// slot's share of the cores and of a container's memory shrinks with their number.
func (a *app) letGrow() bool {
	c, err := a.config()
	if err != nil { // The caller meets it again.
		return false
	}
	_, hasSlots := conf.TaskManagerNumberOfTaskSlots.Lookup(c)
	_, hasDriver := conf.ResourceManagerDriver.Lookup(c)
	if hasSlots || hasDriver || c.HighlyAvailable() || c.RecoversFromStorage() {
		return false
	}
	_, inContainer := process.MachineMemory()
	a.defines = append(a.defines, conf.ResourceManagerDriver.Key+"=process",
		fmt.Sprint(conf.TaskManagerNumberOfTaskSlots.Key, "=", addedSlots(c, runtime.GOMAXPROCS(0), inContainer)))
	if _, limited := conf.SlotManagerNumberOfSlotsMax.Lookup(c); !limited {
		a.defines = append(a.defines, conf.SlotManagerNumberOfSlotsMax.Key+"=129")
	}
	return true
}

// addedSlots is the size of the TaskManagers that a growing cluster adds. Fewer of them take less memory, but they are
// larger only where that costs a slot neither cores nor memory.
func addedSlots(c *conf.Config, cores int, inContainer bool) int {
	const usual, large = 8, 32
	_, hasSize := conf.TaskManagerMemoryProcessSize.Lookup(c)
	_, hasManaged := conf.TaskManagerMemoryManagedSize.Lookup(c)
	if cores > usual || inContainer || hasSize || hasManaged {
		return usual
	}
	return large
}

// clusterState is what start and status say in JSON.
type clusterState struct {
	REST         string       `json:"rest"` // of the JobManager that leads, or else of the first
	RPC          string       `json:"rpc"`
	JobManager   int          `json:"jobmanager"` // process id of that one
	JobManagers  []jobManager `json:"jobmanagers"`
	TaskManagers []int        `json:"taskmanagers"`
	Slots        int          `json:"slots"`
	SlotsFree    int          `json:"slots-free"`
	Jobs         int          `json:"jobs-running"`
	LogDir       string       `json:"log-dir"`
	Ready        bool         `json:"ready"`
	Millis       int64        `json:"millis,omitempty"` // from the start of the command to its last slot
	ended        int          // TaskManagers that were started and are not there any more
	registered   []rest.TaskManager
}

// jobManager is one of the JobManagers in a clusterState.
type jobManager struct {
	ID    string `json:"id"`
	PID   int    `json:"pid"`
	REST  string `json:"rest"`
	Runs  bool   `json:"runs"`
	Leads bool   `json:"leads"`
}

// slotsReadyTimeout bounds how long start waits for TaskManagers to register.
const slotsReadyTimeout = 2 * time.Minute

func (a *app) clusterStart(ctx context.Context, jobManagers, taskManagers, slots int, asJSON bool) error {
	began := time.Now()
	c, err := a.config()
	if err != nil {
		return err
	}
	for _, w := range c.Warnings() {
		_, _ = fmt.Fprintln(a.err, "warning:", w)
	}
	a.warnOfRelativeDirs(c)
	o, err := a.localOptions(c)
	if err != nil {
		return err
	}
	o.JobManagers, o.TaskManagers, o.Slots = jobManagers, taskManagers, slots
	say := a.out
	if asJSON {
		say = io.Discard
	}
	_, _ = fmt.Fprintln(say, "Starting cluster.")
	before := a.continuedCluster()
	missing := missingRegistry(c, before)
	if missing != "" && !conf.HighAvailabilityStartEmpty.Get(c) {
		return fmt.Errorf("the registry with the cluster's jobs and catalog is not in %s: bring it back, or begin "+
			"without them with -D %s=true", printable(missing), conf.HighAvailabilityStartEmpty.Key)
	}
	wasKept := before != nil && before.Halted
	l, err := cluster.StartLocal(ctx, o)
	if err != nil {
		return err
	}
	switch revived := len(l.Revived) > 0; {
	case missing != "" || before != nil && before.Ended:
		_, _ = fmt.Fprintln(say, "The cluster begins without its earlier jobs and catalog.")
	case wasKept && revived:
		_, _ = fmt.Fprintln(say, "The cluster continues with its catalog and its jobs.")
	case wasKept:
		_, _ = fmt.Fprintln(a.err, "warning: the files of the kept cluster are gone, so this one is empty")
	case revived:
		_, _ = fmt.Fprintf(say, "Restarted the processes that had crashed: %s. The cluster's jobs are kept; "+
			"flink-go cluster stop removes them.\n", strings.Join(l.Revived, ", "))
	}
	state, err := a.waitForSlots(ctx, c, l)
	if err != nil && len(l.Revived) > 0 {
		return fmt.Errorf("the cluster was started again, but its TaskManagers did not register: %w; see the logs in %s", err, l.LogDir)
	}
	if err != nil {
		_, _ = cluster.StopLocal(c) // the first error counts
		return fmt.Errorf("the cluster started, but its TaskManagers did not register: %w; see the logs in %s", err, l.LogDir)
	}
	state.Millis = time.Since(began).Milliseconds()
	if asJSON {
		return printJSON(a.out, state)
	}
	printCluster(a.out, state)
	return nil
}

// waitForSlots returns when all TaskManagers have registered their slots.
func (a *app) waitForSlots(ctx context.Context, c *conf.Config, l *cluster.Local) (clusterState, error) {
	client, err := a.connect(c, l.REST())
	if err != nil {
		return clusterState{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, slotsReadyTimeout)
	defer cancel()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		o, err := client.Overview(ctx)
		// Several JobManagers elect a leader first.
		if err != nil && (len(l.JobManagers) == 1 || core.KindOf(err) != core.Unavailable) {
			return clusterState{}, err
		}
		if err == nil && o.SlotsTotal >= l.Slots {
			return stateOf(l, client, o, true), nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			if err != nil {
				return clusterState{}, err
			}
			return clusterState{}, fmt.Errorf("%d of %d slots after %v", o.SlotsTotal, l.Slots, slotsReadyTimeout)
		}
	}
}

func stateOf(l *cluster.Local, client *rest.Client, o rest.Overview, ready bool) clusterState {
	s := clusterState{
		LogDir: l.LogDir, Ready: ready,
		Slots: o.SlotsTotal, SlotsFree: o.SlotsAvailable, Jobs: o.JobsRunning, TaskManagers: l.Alive(),
	}
	s.ended = len(l.TaskManagers) - len(s.TaskManagers)
	for i, j := range l.JobManagers {
		leads := j.ID == client.Leader() || len(l.JobManagers) == 1
		s.JobManagers = append(s.JobManagers, jobManager{ID: j.ID, PID: j.PID, REST: j.REST, Runs: j.Runs(), Leads: leads})
		if leads || i == 0 {
			s.REST, s.RPC, s.JobManager = j.REST, j.RPC, j.PID
		}
	}
	return s
}

func printCluster(w io.Writer, s clusterState) {
	if len(s.JobManagers) == 1 {
		_, _ = fmt.Fprintf(w, "JobManager    %s (pid %d)\n", s.REST, s.JobManager)
	}
	for i, j := range s.JobManagers {
		if len(s.JobManagers) == 1 {
			break
		}
		label, what := "", "follows"
		if i == 0 {
			label = "JobManagers"
		}
		switch {
		case !j.Runs:
			what = "has ended: flink-go cluster start starts it again"
		case j.Leads:
			what = "leads"
		}
		_, _ = fmt.Fprintf(w, "%-13s %s %s (pid %d), %s\n", label, j.ID, j.REST, j.PID, what)
	}
	printClusterTaskManagers(w, s)
	_, _ = fmt.Fprintf(w, "Slots         %d, %d free\n", s.Slots, s.SlotsFree)
	_, _ = fmt.Fprintf(w, "Logs          %s\n", s.LogDir)
	if s.Millis > 0 {
		_, _ = fmt.Fprintf(w, "Ready in %d ms.\n", s.Millis)
	}
}

func printClusterTaskManagers(w io.Writer, s clusterState) {
	_, _ = fmt.Fprintf(w, "TaskManagers  %d (pids %v)\n", len(s.TaskManagers), s.TaskManagers)
	note := func(format string, args ...any) { _, _ = fmt.Fprintf(w, "              "+format+"\n", args...) }
	if s.ended > 0 {
		note("%d more ended: flink-go cluster start replaces ended TaskManagers", s.ended)
	}
	if len(s.registered) > len(s.TaskManagers) {
		note("%d registered in all: see flink-go list --taskmanagers", len(s.registered))
	}
	for _, tm := range s.registered {
		id := printable(string(tm.ID))
		switch {
		case tm.Drained:
			note("%s is drained, and takes no jobs", id)
		case tm.Draining:
			note("%s is draining: its jobs have not all left yet", id)
		case tm.Blocked:
			note("%s is blocked: %s", id, printable(tm.BlockedReason))
		}
	}
}

func newClusterStatus(a *app) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:     "status",
		Short:   "Print the processes and slots of the cluster; exit with 1 if it is not running",
		Example: "  flink-go cluster status --json",
		Args:    noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if t, err := a.hostedTarget(); err != nil {
				return err
			} else if t != "" {
				return a.hostedStatus(c.Context(), t, asJSON)
			}
			cf, err := a.config()
			if err != nil {
				return err
			}
			l, err := cluster.FindLocal(cf)
			if err != nil {
				return err
			}
			if l.JobManagersRun() == 0 {
				who := fmt.Sprintf("the JobManager (pid %d) has", l.JobManagers[0].PID)
				if n := len(l.JobManagers); n > 1 {
					who = fmt.Sprintf("all %d JobManagers have", n)
				}
				return fmt.Errorf("%s ended, %d of %d TaskManagers run; flink-go cluster start restarts the cluster "+
					"with its jobs, flink-go cluster stop removes it", who, l.Running(), len(l.TaskManagers))
			}
			client, err := a.connect(cf, l.REST())
			if err != nil {
				return err
			}
			defer client.Close()
			o, err := client.Overview(c.Context())
			if err != nil && len(l.JobManagers) > 1 && !asJSON {
				printCluster(a.out, stateOf(l, client, o, false))
			}
			if err != nil {
				return err
			}
			state := stateOf(l, client, o, o.SlotsTotal >= l.Slots)
			if asJSON {
				return printJSON(a.out, state)
			}
			if state.registered, err = client.TaskManagers(c.Context()); err != nil {
				return err
			}
			printCluster(a.out, state)
			return nil
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

// localOptions are what clusters of this command have in common: this very binary runs their processes. These have another current
// directory, so relative paths become absolute.
func (a *app) localOptions(c *conf.Config) (cluster.LocalOptions, error) {
	self, err := os.Executable()
	if err != nil {
		return cluster.LocalOptions{}, errors.New("the binary of this command cannot be found: " + err.Error())
	}
	o := cluster.LocalOptions{Command: []string{self}, Environ: a.environ, ConfigDir: cmp.Or(a.configDir, conf.Dir(a.environ)), Defines: slices.Clone(a.defines)}
	if o.ConfigDir != "" {
		if o.ConfigDir, err = filepath.Abs(o.ConfigDir); err != nil {
			return o, err
		}
	}
	anchored, err := c.Anchored()
	if err != nil {
		return o, err
	}
	for _, key := range slices.Sorted(maps.Keys(anchored)) {
		given := slices.ContainsFunc(o.Defines, func(d string) bool { return strings.HasPrefix(d, key+"=") })
		if !given && (key == conf.WebLogPath.Key || key == conf.TaskManagerLogPath.Key) {
			continue // each process gets a log of its own
		}
		o.Defines = append(o.Defines, key+"="+anchored[key])
	}
	o.Conf, err = c.With(anchored, "current directory")
	return o, err
}
