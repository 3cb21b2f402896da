package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

const (
	drainPoll = 100 * time.Millisecond
	// drainGrace is how long a TaskManager may be unknown before it counts as gone. It registers with each new leader.
	drainGrace = 10 * time.Second
	// drainPatience is how long the cluster may have no leader.
	drainPatience = 2 * time.Minute
	// drainLookup is how long the lookup of a host name may take.
	drainLookup = 5 * time.Second
)

// drainOutcome is what drain --json prints.
type drainOutcome struct {
	TaskManager core.ResourceID `json:"taskmanager"`
	rest.Drain
}

func newDrain(a *app) *cobra.Command {
	var (
		undo, detached bool
		timeout        time.Duration
	)
	c := &cobra.Command{
		Use:   "drain [options] <taskmanager>",
		Short: "Move the jobs off a TaskManager, and give it no new ones",
		Long: `Each job first gets slots elsewhere, and then moves at a checkpoint. The command waits until the
TaskManager is empty, and prints why a job stays. Name it by its ID, a unique prefix of that, or its host.`,
		Example: "  flink-go list --taskmanagers\n  flink-go drain --timeout 5m node-3\n  flink-go drain --undo node-3",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return usage("Specify one TaskManager to drain. flink-go list --taskmanagers shows them.")
			}
			if timeout < 0 {
				return usage("The timeout must not be negative: %v", timeout)
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			var o drainOutcome
			o.TaskManager, err = a.awaitTaskManager(c.Context(), client.TaskManagers, addressesOf, args[0])
			if err != nil {
				return err
			}
			change, done := client.Drain, "Draining TaskManager %s."
			if undo {
				change, done = client.UndoDrain, "TaskManager %s takes jobs again, unless it is blocked."
			}
			if o.Drain, err = change(c.Context(), o.TaskManager); err != nil {
				return err
			}
			a.say(done, printable(string(o.TaskManager)))
			if !undo && !detached {
				if o.Drain, err = a.awaitDrain(c.Context(), client, o.TaskManager, timeout); err != nil {
					return err
				}
			}
			return a.outcome(o)
		},
	}
	c.Flags().BoolVar(&undo, "undo", false, "let it take jobs again")
	c.Flags().BoolVar(&detached, "detached", false, "do not wait")
	c.Flags().DurationVar(&timeout, "timeout", 0, "fail if it is not empty by then; the drain continues")
	a.tells(c)
	return c
}

// awaitTaskManager is findTaskManager with time for the TaskManager to register, as it must after a change of leader.
func (a *app) awaitTaskManager(
	ctx context.Context, list func(context.Context) ([]rest.TaskManager, error),
	resolve func(context.Context, string) []string, text string,
) (core.ResourceID, error) {
	var deadline time.Time
	addresses := sync.OnceValue(func() []string { return resolve(ctx, text) })
	for {
		all, err := list(ctx)
		if err != nil {
			return "", err
		}
		id, err := findTaskManager(all, text)
		if id == "" && err == nil && len(all) > 0 { // Most TaskManagers register with an IP address.
			id, err = findTaskManager(all, text, addresses()...)
		}
		switch {
		case id != "" || err != nil:
			return id, err
		case deadline.IsZero():
			deadline = time.Now().Add(drainGrace)
			a.say("No TaskManager matches %q. Waiting up to %v for it to register.", text, drainGrace)
		case time.Now().After(deadline):
			return "", usage("No TaskManager has the ID, prefix or host %q. flink-go list --taskmanagers shows them.", text)
		}
		if err := retry.Sleep(ctx, drainPoll); err != nil {
			return "", err
		}
	}
}

// addressesOf returns the IP addresses of a host, or none if it is unknown.
func addressesOf(ctx context.Context, host string) []string {
	ctx, cancel := context.WithTimeout(ctx, drainLookup)
	defer cancel()
	found, _ := net.DefaultResolver.LookupHost(ctx, host)
	// A machine often resolves its own name to a loopback address, under which no other machine knows it.
	self, _ := os.Hostname()
	if strings.EqualFold(host, self) || net.ParseIP(host) == nil && slices.ContainsFunc(found, conf.IsLoopback) {
		own, _ := net.InterfaceAddrs()
		for _, address := range own {
			ip, _, _ := strings.Cut(address.String(), "/")
			found = append(found, ip)
		}
	}
	return found
}

// findTaskManager finds a TaskManager by its ID, or else by its host or address, or else by a prefix of its ID. It
// returns "" if there is none. ips are those of the host that text names.
func findTaskManager(all []rest.TaskManager, text string, ips ...string) (core.ResourceID, error) {
	var byHost, byPrefix []string
	for _, tm := range all {
		address, _, _ := strings.Cut(tm.Path, "/")
		switch host, _, _ := net.SplitHostPort(address); {
		case string(tm.ID) == text:
			return tm.ID, nil
		case strings.EqualFold(host, text) || address == text || slices.Contains(ips, host):
			byHost = append(byHost, string(tm.ID))
		case strings.HasPrefix(string(tm.ID), text):
			byPrefix = append(byPrefix, string(tm.ID))
		}
	}
	found := byHost
	if found == nil {
		found = byPrefix
	}
	switch len(found) {
	case 0:
		return "", nil
	case 1:
		return core.ResourceID(found[0]), nil
	}
	return "", usage("%q matches %d TaskManagers; use an ID:\n  %s", text, len(found), strings.Join(found, "\n  "))
}

// awaitDrain waits until a TaskManager is empty, and prints each new reason for which a job stays.
func (a *app) awaitDrain(
	ctx context.Context, client *rest.Client, id core.ResourceID, timeout time.Duration,
) (rest.Drain, error) {
	name, said := printable(string(id)), map[core.JobID]string{}
	begun := time.Now()
	answered, led := begun, begun // when the TaskManager was last known, and when a leader last was not
	for {
		// The pause comes first, because the reasons are those from before the drain until the scheduler has decided.
		if err := retry.Sleep(ctx, drainPoll); err != nil {
			return rest.Drain{}, err
		}
		d, err := client.DrainStatus(ctx, id)
		switch kind := core.KindOf(err); {
		case err == nil && d.Drained:
			a.say("TaskManager %s is drained, and can be stopped.", name)
			return d, nil
		case err == nil && !d.Draining:
			return d, fmt.Errorf("the drain of TaskManager %s was undone, or it has restarted", name)
		case err == nil:
			answered, led = time.Now(), time.Now()
		case kind == core.NotFound && time.Since(led) > drainGrace:
			a.say("TaskManager %s has left the cluster.", name)
			return rest.Drain{Jobs: []rest.DrainJob{}}, nil
		case kind == core.Unavailable && time.Since(answered) < drainPatience:
			led = time.Now()
		case kind != core.NotFound:
			return d, err
		}
		for _, j := range d.Jobs {
			if said[j.Job] != j.Reason {
				said[j.Job] = j.Reason
				a.say("Job %s (%s) has %s there: %s.",
					printable(j.Name), j.Job, counted(j.Slots, "slot"), printable(j.Reason))
			}
		}
		if timeout > 0 && time.Since(begun) >= timeout {
			return d, fmt.Errorf("TaskManager %s is not empty after %v. The drain continues; end it with --undo",
				name, timeout)
		}
	}
}

func (a *app) listTaskManagers(ctx context.Context, asJSON bool) error {
	client, err := a.client()
	if err != nil {
		return err
	}
	defer client.Close()
	all, err := client.TaskManagers(ctx)
	if err != nil {
		return err
	}
	if asJSON {
		return printJSON(a.out, rest.TaskManagers{TaskManagers: all})
	}
	w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "TASKMANAGER\tADDRESS\tSLOTS\tAVAILABLE\tSTATE")
	for _, tm := range all {
		address, _, _ := strings.Cut(tm.Path, "/")
		_, _ = fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s\n",
			printable(string(tm.ID)), printable(address), tm.Slots, tm.FreeSlots, taskManagerState(&tm))
	}
	return w.Flush()
}

func taskManagerState(tm *rest.TaskManager) string {
	switch {
	case tm.Drained:
		return "drained"
	case tm.Draining:
		return "draining"
	case tm.Blocked:
		until := time.UnixMilli(tm.BlockedUntil).Format(time.TimeOnly)
		return "blocked until " + until + ": " + printable(tm.BlockedReason)
	}
	return "active"
}
