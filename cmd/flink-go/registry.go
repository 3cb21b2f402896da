package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

func newRegistry(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "registry",
		Short: "Inspect, back up and restore the HA registry, and manage JobManager membership",
		Args:  unknownVerb,
		RunE: func(c *cobra.Command, _ []string) error {
			_ = c.Usage()
			return usage("Please specify what to do with the registry.")
		},
	}
	c.AddCommand(
		newRegistryStatus(a), newRegistryMembers(a), newRegistryList(a),
		newRegistryBackup(a), newRegistryRestore(a), newRegistryRecover(a), newRegistryMigrate(a),
		a.registryChange("add <id>@<host:port>", "Add a running JobManager that has an empty directory", "add jm4@host4:6124", 1, "added",
			func(ctx context.Context, c *rest.Client, args []string) error {
				id, address, _ := strings.Cut(args[0], "@")
				return c.AddRegistryMember(ctx, id, address)
			}),
		a.registryChange("remove <id>", "Remove a JobManager", "remove jm4", 1, "removed",
			func(ctx context.Context, c *rest.Client, args []string) error {
				return c.RemoveRegistryMember(ctx, args[0])
			}),
		a.registryChange("replace <id>[@<host:port>]", "Readmit a JobManager that lost its disk or changed its address", "replace jm2\n  flink-go registry replace jm2@host5:6124", 1, "replaced",
			func(ctx context.Context, c *rest.Client, args []string) error {
				id, address, _ := strings.Cut(args[0], "@")
				return c.ReplaceRegistryMember(ctx, id, address)
			}),
		a.registryChange("lead [id]", "Transfer leadership to this or any other JobManager", "lead jm2", 0, "asked to lead",
			func(ctx context.Context, c *rest.Client, args []string) error {
				if len(args) == 0 {
					return c.LeadRegistry(ctx, "")
				}
				return c.LeadRegistry(ctx, args[0])
			}),
	)
	return c
}

// registryChange is a verb that changes the members.
func (a *app) registryChange(use, short, example string, least int, done string, change func(context.Context, *rest.Client, []string) error) *cobra.Command {
	c := &cobra.Command{
		Use:     use,
		Short:   short,
		Example: "  flink-go registry " + example,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) < least || len(args) > 1 {
				return usage("%s: expected %s", c.CommandPath(), use)
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			if err := change(c.Context(), client, args); err != nil {
				return err
			}
			who, id := "Another JobManager", ""
			if len(args) > 0 {
				who = "JobManager " + printable(args[0])
				id, _, _ = strings.Cut(args[0], "@")
			}
			_, _ = fmt.Fprintf(a.out, "%s was %s.\n", who, done)
			return a.outcome(outcome{Member: id})
		},
	}
	a.tells(c)
	return c
}

func newRegistryStatus(a *app) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:     "status",
		Short:   "Print the leader and the replication status",
		Example: "  flink-go registry status",
		Args:    noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			s, err := client.Registry(c.Context())
			if err != nil {
				return err
			}
			members, err := client.RegistryMembers(c.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(a.out, struct {
					rest.Registry
					Members []rest.RegistryMember `json:"members"`
				}{s, members})
			}
			printRegistryStatus(a.out, client.Address(), s, members)
			entries, err := allEntries(c.Context(), client, "counter", "cluster/")
			printSafeguards(a.out, entries)
			return err
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

// printRegistryStatus prints what the JobManager at address knows.
func printRegistryStatus(out io.Writer, address string, s rest.Registry, members []rest.RegistryMember) {
	if s.Leader != nil {
		_, _ = fmt.Fprintf(out, "JobManager %s is the leader (REST %s, epoch %d).\n", printable(s.Leader.Member), printable(s.Leader.REST), s.Leader.Epoch)
	} else {
		_, _ = fmt.Fprintf(out, "No leader is elected, according to the JobManager at %s: %s.\n", address, printable(s.Problem))
	}
	if len(members) == 0 {
		return // it is in no registry yet: there is nothing to be reached
	}
	voters, reached := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
			if m.Reached {
				reached++
			}
		}
	}
	_, _ = fmt.Fprintf(out, "%d of %d JobManagers are reachable; the quorum is %d.\n", reached, voters, voters/2+1)
	if reached <= voters/2 {
		_, _ = fmt.Fprintln(out, "If the others have lost their disks for good, run flink-go registry recover.")
	}
	_, _ = fmt.Fprintf(out, "Term %d, committed up to %d, applied up to %d, revision %d.\n", s.Term, s.CommitIndex, s.AppliedIndex, s.Revision)
}

func newRegistryMembers(a *app) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:     "members",
		Short:   "List the JobManagers",
		Example: "  flink-go registry members",
		Args:    noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			members, err := client.RegistryMembers(c.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(a.out, members)
			}
			if len(members) == 0 {
				s, err := client.Registry(c.Context())
				if err != nil {
					return err
				}
				return fmt.Errorf("list members of the registry: the JobManager at %s knows of no members: %s",
					client.Address(), printable(s.Problem))
			}
			w := tabwriter.NewWriter(a.out, 0, 0, 2, ' ', 0)
			_, _ = fmt.Fprintln(w, "ID\tROLE\tREACHED\tAPPLIED\tLAG\tREGISTRY\tRPC\tREST")
			for _, m := range members {
				role := "follower"
				switch {
				case m.Leader:
					role = "leader"
				case !m.Voter:
					role = "learner" // until it has caught up
				}
				reached := "no"
				if m.Reached {
					reached = "yes"
				}
				_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\n", printable(m.ID), role, reached, m.Applied, m.Lag, printable(m.Address), printable(m.RPC), printable(m.REST))
			}
			for _, m := range members {
				if m.Problem != "" {
					_, _ = fmt.Fprintf(w, "warning: %s: %s\n", printable(m.ID), printable(m.Problem))
				}
			}
			return w.Flush()
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func newRegistryList(a *app) *cobra.Command {
	var asJSON, values bool
	c := &cobra.Command{
		Use:     "ls [kind[/name]]",
		Short:   "List the entries as a tree",
		Example: "  flink-go registry ls\n  flink-go registry ls -l topic/shop.orders",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return usage("%s: expected at most one path, got %q too", c.CommandPath(), args[1])
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			kind, below := "", ""
			if len(args) == 1 {
				kind, below, _ = strings.Cut(strings.Trim(args[0], "/"), "/")
			}
			entries, err := allEntries(c.Context(), client, kind, below)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(a.out, entries)
			}
			printEntries(a.out, entries, values)
			return nil
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, with values")
	c.Flags().BoolVarP(&values, "values", "l", false, "print values too")
	return c
}

// allEntries reads all pages, kind by kind where all are wanted.
func allEntries(ctx context.Context, client *rest.Client, kind, below string) ([]rest.RegistryEntry, error) {
	entries := []rest.RegistryEntry{}
	page, err := client.RegistryEntries(ctx, kind, below, "", 0)
	for err == nil {
		entries = append(entries, page.Entries...)
		if !page.More || len(entries) == 0 {
			return entries, nil
		}
		last := entries[len(entries)-1]
		if kind == "" { // the next page is of this kind; those that follow are asked for anew
			return eachKind(ctx, client, below)
		}
		page, err = client.RegistryEntries(ctx, kind, below, last.Name, 0)
	}
	return nil, err
}

func eachKind(ctx context.Context, client *rest.Client, below string) ([]rest.RegistryEntry, error) {
	entries := []rest.RegistryEntry{}
	for _, number := range slices.Sorted(maps.Keys(pb.RegistryKind_name))[1:] {
		kind := pb.RegistryKind(number)
		some, err := allEntries(ctx, client, registry.KindName(kind), below)
		if kind > pb.RegistryKind_REGISTRY_KIND_UPLOAD && core.KindOf(err) == core.Invalid {
			break // The cluster's release is older than this kind.
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, some...)
	}
	return entries, nil
}

// printEntries prints a tree: a kind, and below it the parts of names, each once.
func printEntries(out io.Writer, entries []rest.RegistryEntry, values bool) {
	if len(entries) == 0 {
		_, _ = fmt.Fprintln(out, "No registry entries found.")
		return
	}
	kind, before := "", []string{}
	for _, e := range entries {
		if e.Kind != kind {
			kind, before = e.Kind, nil
			_, _ = fmt.Fprintln(out, printable(kind))
		}
		parts := strings.Split(e.Name, "/")
		same := 0
		for same < len(parts)-1 && same < len(before) && parts[same] == before[same] {
			same++
		}
		for i := same; i < len(parts); i++ {
			_, _ = fmt.Fprintf(out, "%s%s", strings.Repeat("  ", i+1), printable(parts[i]))
			if i == len(parts)-1 {
				_, _ = fmt.Fprintf(out, "  (revision %d, %d bytes)", e.Revision, e.Bytes)
				if values {
					var line bytes.Buffer
					if json.Compact(&line, e.Value) == nil {
						_, _ = fmt.Fprintf(out, "  %s", printable(line.String()))
					}
				}
			}
			_, _ = fmt.Fprintln(out)
		}
		before = parts
	}
}
