package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/flink-go/flink-go/internal/sql/session"
)

func newSQLApply(a *app) *cobra.Command {
	var dryRun bool
	var name string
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
			return s.cluster.close(c.Context(), s.apply(c.Context(), args[0], name, dryRun))
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would happen")
	c.Flags().StringVar(&name, "project", "", "`name` under which it owns its tables (default: that of the directory)")
	return c
}

func (s *sqlClient) apply(ctx context.Context, dir, name string, dryRun bool) error {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	name = cmp.Or(name, filepath.Base(absolute))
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
	for _, step := range steps {
		s.say("%-7s  %s", step.Changes[0].Action, printable(step.Changes[0].Name))
	}
	if dryRun {
		return nil
	}
	for _, step := range steps {
		if stored.Settled(step.Changes[0]) {
			continue
		}
		if err := s.change(ctx, step); err != nil {
			return fmt.Errorf("%s %s: %w", step.Changes[0].Action, step.Changes[0].Name, err)
		}
	}
	return nil
}
