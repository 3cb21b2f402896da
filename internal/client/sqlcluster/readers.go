package sqlcluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/catalog"
)

// CheckJobs refuses changes that would fail a job outside the catalog, which subscribes to a materialized table. It
// warns where that is unknown, and of a drop.
func CheckJobs(ctx context.Context, c *rest.Client, changes []catalog.Change, warn func(string)) error {
	changes = slices.DeleteFunc(slices.Clone(changes), func(change catalog.Change) bool {
		return !slices.Contains([]catalog.Action{catalog.Migrate, catalog.Refill, catalog.Refresh, catalog.Drop},
			change.Action)
	})
	if len(changes) == 0 {
		return nil
	}
	stored, err := Catalog(ctx, c)
	if err != nil {
		return err
	}
	for _, change := range changes {
		t := stored.Find(change.Name)
		if t == nil || t.Topic == "" {
			continue
		}
		var all []string
		for _, column := range t.Columns {
			all = append(all, column.Name)
		}
		lost := func(columns []string) string { return t.TakesAway(change.To, map[string][]string{t.Topic: columns}) }
		if change.To != nil && lost(all) == "" {
			continue
		}
		jobs, err := jobsReading(ctx, c, stored, t.Topic)
		if err != nil {
			return fmt.Errorf("find the jobs that read %s: %w", t, err)
		}
		for _, j := range jobs {
			switch reads := fmt.Sprintf("%s is read by job %s (%s)", t, j.name, j.id); {
			case change.To == nil && !j.runs: // It may be that of a table which was just dropped.
			case change.To == nil:
				warn(reads + ", which gets no more rows")
			case j.runs && lost(j.columns) != "": // All need the key.
				return fmt.Errorf("%s, which needs %s: keep that, or change or stop the job first", reads, lost(j.columns))
			case j.columns == nil && !j.described:
				warn(reads + ", which cannot continue if it uses " + lost(all))
			}
		}
	}
	return nil
}

type readingJob struct {
	id      core.JobID
	name    string
	runs    bool
	columns []string // nil for a Go program, and for a job that has ended or is in another cluster
	// described says that the registry has its fields, by which the Dispatcher judges the edit.
	described bool
}

// jobsReading returns the subscribers of a topic that are outside the catalog.
func jobsReading(
	ctx context.Context, c *rest.Client, stored *catalog.Catalog, name string,
) (all []readingJob, _ error) {
	jobs, err := c.JobsOverview(ctx)
	if err != nil {
		return nil, err
	}
	seen, ended := map[core.JobID]bool{}, map[core.JobID]bool{}
	for _, t := range stored.Tables {
		seen[t.Run.Job] = true
	}
	for _, j := range jobs { // The publisher would not know of them while it is down.
		if ended[j.ID] = j.State.Terminal(); ended[j.ID] || seen[j.ID] {
			continue
		}
		program, err := c.Program(ctx, j.ID)
		if core.KindOf(err) == core.Unavailable { // The other errors say that it has ended, or has no program to show.
			return nil, fmt.Errorf("find out whether job %s reads the topic %s: %w", j.ID, name, err)
		}
		if columns := program.Subscribes[name]; columns != nil {
			all, seen[j.ID] = append(all, readingJob{j.ID, j.Name, true, columns, false}), true
		}
	}
	topic, err := c.Topic(ctx, name)
	if err != nil && core.KindOf(err) != core.NotFound {
		return nil, err
	}
	for _, s := range topic.Subscribers {
		// A query and a refill subscribe under their job's ID, and an earlier job of a table under its name.
		owner, _, _ := strings.Cut(s.Name, "/")
		if t := stored.Find(owner); !seen[s.Job] && s.Name != "" && owner != s.Job.String() &&
			(t == nil || t.Kind != catalog.Materialized) {
			all, seen[s.Job] = append(all, readingJob{s.Job, s.JobName, !ended[s.Job], nil, s.Reading != nil}), true
		}
	}
	return all, nil
}
