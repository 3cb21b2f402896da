package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint"
)

// leastPrefix keeps a stray argument such as "2" from naming a job.
const leastPrefix = 4

var errNoJob = errors.New("no job has this name or ID prefix")

// jobID reads the one argument of a subcommand that takes a job: its ID, its name or a unique prefix of its ID.
func (a *app) jobID(ctx context.Context, args []string, what string) (core.JobID, error) {
	switch len(args) {
	case 0:
		return core.JobID{}, usage("Missing JobID. Specify a JobID to %s.", what)
	case 1:
	default:
		return core.JobID{}, usage("one JobID is expected, but got %q too", args[1])
	}
	id, err := a.lookUpJob(ctx, args[0])
	if _, ambiguous := errors.AsType[usageError](err); err == nil || ambiguous {
		return id, err
	}
	return id, usage("Looking up job %q failed: %v\nCannot parse JobID from %[1]q. The expected format is "+
		"[0-9a-fA-F]{32}, e.g. fd72014d4c864993a2e5a9287b4a9c5d.", args[0], err)
}

// lookUpJob asks the cluster for a job unless text is a whole ID.
func (a *app) lookUpJob(ctx context.Context, text string) (core.JobID, error) {
	if id, err := core.ParseJobID(text); err == nil {
		return id, nil
	}
	client, err := a.client()
	if err != nil {
		return core.JobID{}, err
	}
	defer client.Close()
	jobs, err := client.JobsOverview(ctx)
	if err != nil {
		return core.JobID{}, err
	}
	return findJob(jobs, text)
}

// jobUnlessSavepoint looks up the job that text names, and returns the zero ID if text is a local path instead. A job
// is often named like the folder of its source or like its binary, so only a savepoint of that name hides the job.
func (a *app) jobUnlessSavepoint(ctx context.Context, text string) (core.JobID, error) {
	_, missing := os.Stat(text)
	_, noMetadata := os.Stat(filepath.Join(text, checkpoint.MetadataName))
	if missing == nil && (noMetadata == nil || text == checkpoint.MetadataName || strings.Contains(text, "/")) {
		return core.JobID{}, nil
	}
	id, err := a.lookUpJob(ctx, text)
	_, ambiguous := errors.AsType[usageError](err)
	switch {
	case err == nil || ambiguous:
		return id, err
	case missing == nil: // Reading it tells why it is no savepoint.
		return core.JobID{}, nil
	}
	return id, fmt.Errorf("%q is neither a savepoint nor a job: %w", text, errors.Join(missing, err))
}

// findJob finds a job by name or ID prefix. A name means the job that runs under it, or else the latest that did.
func findJob(jobs []rest.JobOverview, text string) (core.JobID, error) {
	var found, ended []rest.JobOverview
	for _, j := range jobs {
		switch {
		case j.Name == text && j.State.Terminal():
			ended = append(ended, j)
		case j.Name == text, len(text) >= leastPrefix && strings.HasPrefix(j.ID.String(), strings.ToLower(text)):
			found = append(found, j)
		}
	}
	if len(ended) > 0 && !slices.ContainsFunc(found, func(j rest.JobOverview) bool { return j.Name == text }) {
		found = append(found, slices.MaxFunc(ended, func(a, b rest.JobOverview) int { return cmp.Compare(a.StartTime, b.StartTime) }))
	}
	switch len(found) {
	case 0:
		return core.JobID{}, errNoJob
	case 1:
		return found[0].ID, nil
	}
	var list strings.Builder
	for _, j := range found {
		fmt.Fprintf(&list, "\n  %s  %s (%s)", j.ID, printable(j.Name), j.State)
	}
	return core.JobID{}, usage("%q matches %d jobs; use an ID:%s", text, len(found), list.String())
}
