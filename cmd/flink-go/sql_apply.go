package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/internal/client/sqlcluster"
	"github.com/flink-go/flink-go/internal/control/catalog"
	"github.com/flink-go/flink-go/internal/sql/session"
)

type applyFlags struct {
	project         string
	dryRun, consent bool
}

func newSQLApply(a *app) *cobra.Command {
	var f applyFlags
	c := &cobra.Command{
		Use:     "apply [options] <directory>",
		Short:   "Make the catalog of a cluster match a folder of SQL",
		Example: "  flink-go sql apply --dry-run shop\n  flink-go sql apply -m jobmanager:8081 shop",
		Long: `Shows what happens to each table, view and materialized table, and then does it in the order of dependencies.
It drops what the project has created and no longer defines.`,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usage("%s takes one directory", c.CommandPath())
			}
			s, err := a.newSQLClient(sqlFlags{needsCluster: true})
			if err != nil {
				return err
			}
			if s.cluster == nil || s.cluster.target.perJob() {
				return usage("%s needs a session cluster", c.CommandPath())
			}
			return s.cluster.close(c.Context(), s.apply(c.Context(), args[0], f))
		},
	}
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show what would happen")
	c.Flags().BoolVar(&f.consent, "allow-incomplete-history", false,
		"refill a table from what is left of its sources")
	c.Flags().StringVar(&f.project, "project", "",
		"`name` under which it owns its tables (default: that of the directory)")
	return c
}

func (s *sqlClient) apply(ctx context.Context, dir string, f applyFlags) error {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	name := cmp.Or(f.project, filepath.Base(absolute))
	project := session.Project{Name: name, Dir: dir, Settings: s.settings, Warn: s.warn}
	if project.Scripts, err = session.ReadProject(dir); err != nil {
		return usage("The project cannot be read: %v", err)
	}
	for i := range project.Scripts {
		project.Scripts[i].Topic, project.Scripts[i].Storage = s.cluster.topics(ctx), planningStorage()
		project.Scripts[i].Topics = s.cluster.liveTopics(ctx)
	}
	stored, err := s.cluster.catalog(ctx)()
	if err != nil {
		return err
	}
	steps, err := project.Plan(stored)
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	var all []catalog.Change
	for _, step := range steps {
		all = append(all, step.Changes...)
	}
	for _, change := range all {
		s.say("%-7s  %s", change.Action, printable(change.Name))
	}
	if f.dryRun {
		return sqlcluster.CheckJobs(ctx, s.cluster.client, all, s.warn)
	}
	if err := sqlcluster.CheckJobs(ctx, s.cluster.client, all, func(string) {}); err != nil { // Each step warns.
		return err
	}
	for _, step := range steps {
		if stored.Fulfills(step.Changes[0]) {
			continue
		}
		step.Consent = f.consent
		if err := s.change(ctx, step); err != nil && step.Changes[0].Action == catalog.Create {
			return err // It names its table, which may be an earlier one.
		} else if err != nil {
			return fmt.Errorf("%s %s: %w", step.Changes[0].Action, step.Changes[0].Name, err)
		}
	}
	return s.settle(ctx)
}
