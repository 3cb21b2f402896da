package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/runtime/cluster"
)

// clusterHalt is cluster stop --keep.
func (a *app) clusterHalt(ctx context.Context, asJSON bool) error {
	c, err := a.config()
	if err != nil {
		return err
	}
	l, _ := cluster.FindLocal(c)
	if l == nil { // That says why there is none.
		return a.clusterStop(ctx, false, "", asJSON)
	}
	ended := stopped{JobsUnknown: true}
	if l.JobManagersRun() > 0 { // A later stop without --keep could not save the definitions any more.
		if ended, err = a.endJobs(ctx, c, l.REST(), false, ""); err != nil {
			return err
		}
		l.TasksOutlive = a.hasOtherTaskManagers(ctx, c, l)
	}
	if err := l.Halt(c); err != nil {
		return err
	}
	ended.Stopped, ended.JobsKept = true, true
	if asJSON {
		a.findNewerCheckpoints(ctx, ended.Jobs)
		return printJSON(a.out, ended)
	}
	a.sayKept(c, l, ended)
	for _, job := range ended.Jobs {
		if job.ResumeFrom == "" && !job.isTable {
			a.say("Job %s (%s) has no checkpoint, and will start without state.", job.ID, printable(job.Name))
		}
	}
	if ended.Catalog != "" {
		a.say("A copy of the definitions is in %s.", ended.Catalog)
	}
	a.printResources(ended)
	return nil
}

// sayKept says where a halted cluster is, and how it continues or ends.
func (a *app) sayKept(c *conf.Config, l *cluster.Local, ended stopped) {
	jobs, toDelete := counted(len(ended.Jobs), "job"), "flink-go cluster stop deletes them"
	if ended.JobsUnknown {
		jobs = "any jobs that it had"
	}
	if a.keepsRegistry(l) {
		toDelete = "flink-go cluster stop can delete them only while the cluster runs"
	}
	started, err := a.configOf(l)
	if err != nil {
		started = c
	}
	a.say("Stopped the cluster. Its catalog and %s are kept in %s.\nflink-go cluster start continues with them, and %s.",
		jobs, cmp.Or(l.WorkDir, started.WorkingDir()), toDelete)
}

// hasOtherTaskManagers reports whether a cluster has some that do not end with its own processes.
func (a *app) hasOtherTaskManagers(ctx context.Context, c *conf.Config, l *cluster.Local) bool {
	client, err := a.connect(c, l.REST())
	if err != nil {
		return true
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, endPatience)
	defer cancel()
	if settingsOf(ctx, client)(conf.ResourceManagerDriver, "process") {
		return outlivesJobManagers(ctx, client)
	}
	all, err := client.TaskManagers(ctx)
	return err != nil || len(all) > l.Running()
}

// continuedCluster returns the cluster that runs, has crashed, or was stopped with --keep. It is nil if there is none.
func (a *app) continuedCluster() *cluster.Local {
	c, err := a.config()
	if err != nil { // The caller meets the error again.
		return nil
	}
	l, err := cluster.FindLocal(c)
	if l != nil && err != nil && !l.Halted && l.WorkDir != "" {
		_, err := os.Stat(l.WorkDir)
		if errors.Is(err, fs.ErrNotExist) { // Without its files, a new cluster takes its place.
			return nil
		}
	}
	return l
}

// lastingDefines leaves out the permission to start empty, which counts for one start.
func lastingDefines(all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(define string) bool {
		return strings.HasPrefix(define, conf.HighAvailabilityStartEmpty.Key+"=")
	})
}

// latestDefines keeps the last setting of each key.
func latestDefines(all []string) (latest []string) {
	for i, define := range all {
		key, _, _ := strings.Cut(define, "=")
		if !slices.ContainsFunc(all[i+1:], func(later string) bool { return strings.HasPrefix(later, key+"=") }) {
			latest = append(latest, define)
		}
	}
	return latest
}
