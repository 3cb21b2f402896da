package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/all"
	"github.com/flink-go/flink-go/runtime/cluster"
)

// keepsRegistry reports whether a cluster's registry outlives the files that cluster stop removes, so that its jobs are
// recovered. It needs no answer from a JobManager. If the settings cannot be loaded, the registry may be kept.
func (a *app) keepsRegistry(l *cluster.Local) bool {
	if l.Ended {
		return false
	}
	c, err := a.configOf(l)
	if err != nil || c.RecoversFromStorage() || len(c.Peers()) > 1 {
		return true
	}
	return l.WorkDir == "" && !removesOwnDirs(l) || a.separateRegistry(l) != ""
}

// configOf returns the configuration with which a cluster was started.
func (a *app) configOf(l *cluster.Local) (*conf.Config, error) {
	started := *a
	started.defines = slices.Concat(a.defines, l.Defines)
	return started.config()
}

// separateRegistry returns the directory of a registry that would stay when the binaries of its jobs are removed with
// the cluster's own directory. It is "" if there is none. A missing one may only be unmounted, so it counts until the
// user gives it up.
func (a *app) separateRegistry(l *cluster.Local) string {
	c, err := a.configOf(l)
	if err != nil {
		return ""
	}
	dir := missingRegistry(c, l)
	if dir != "" {
		if now, err := a.config(); err == nil && conf.HighAvailabilityStartEmpty.Get(now) {
			return ""
		}
		return dir
	}
	if l.WorkDir == "" || removesOwnDirs(l) {
		return ""
	}
	return conf.RaftDir.Get(c)
}

// missingRegistry returns the directory in which the settings c expect the registry of a cluster whose JobManagers have
// ended, if it looks as it does when its disk is not mounted. Otherwise it returns "".
func missingRegistry(c *conf.Config, l *cluster.Local) string {
	if l == nil || l.Ended || l.JobManagersRun() > 0 || c.RecoversFromStorage() || len(c.Peers()) > 1 {
		return ""
	}
	dir := cmp.Or(conf.RaftDir.Get(c), conf.ProcessWorkingDir.Get(c))
	if dir == "" || !isMissingOrEmpty(dir) {
		return ""
	}
	return dir
}

// isMissingOrEmpty reports whether a directory is missing, a bare mount point, or a newly formatted disk.
func isMissingOrEmpty(dir string) bool {
	entries, err := os.ReadDir(dir)
	return os.IsNotExist(err) ||
		err == nil && !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" })
}

// hasOtherMembers reports whether the JobManager of a local cluster is one of several configured Raft peers.
func (a *app) hasOtherMembers(l *cluster.Local) bool {
	c, err := a.configOf(l)
	return err == nil && len(c.Peers()) > 1
}

// haltForRegistry ends only the processes of a cluster that has a separate registry, which still has its jobs.
func (a *app) haltForRegistry(c *conf.Config, l *cluster.Local, asJSON bool) error {
	l.TasksOutlive = l.TasksOutlive || !l.Halted // No JobManager has said which TaskManagers there are.
	if err := l.Halt(c); err != nil {
		return err
	}
	if asJSON {
		return printJSON(a.out, stopped{Stopped: true, JobsKept: true, JobsUnknown: true})
	}
	dir := a.separateRegistry(l)
	giveUp := "If it cannot start, delete its registry " + printable(dir) + ", and"
	if isMissingOrEmpty(dir) {
		giveUp = "Its registry is not in " + printable(dir) + " now, so bring it back first. If it is lost,"
	}
	a.say("Stopped the cluster, but no JobManager has ended its jobs, so they are kept. flink-go cluster start "+
		"continues with them: do not resume them by hand. To end them, start the cluster and stop it again. %s "+
		"repeat this command with -D %s=true.", giveUp, conf.HighAvailabilityStartEmpty.Key)
	return nil
}

// sayRegistryKept says where the jobs of a stopped cluster continue.
func (a *app) sayRegistryKept(l *cluster.Local, jobs []endedJob) {
	if a.hasOtherMembers(l) {
		a.say("The cluster's jobs and catalog are kept as long as a JobManager has its registry, so do not resume "+
			"running jobs by hand. If this was the last one and its files were temporary, they are gone: then resume "+
			"each job from the last checkpoint in its folder of %s.", a.checkpointDirOf(l))
	} else {
		a.say("Its registry is kept, so the next cluster with the same settings recovers its jobs. Do not resume "+
			"them by hand. To end them, start that cluster and stop it again:\n  %s",
			startCommand(lastingDefines(l.Defines)))
	}
	a.printEnded(stopped{Jobs: slices.DeleteFunc(jobs, func(j endedJob) bool { return !j.stopped })})
}

// removesOwnDirs reports whether each JobManager has directories that Forget removes.
func removesOwnDirs(l *cluster.Local) bool {
	return !slices.ContainsFunc(l.JobManagers, func(j cluster.LocalJobManager) bool { return len(j.Dirs) == 0 })
}

// settingsOf returns a function that compares a setting of the JobManager with a value.
func settingsOf(ctx context.Context, client *rest.Client) func(o conf.Option[string], value string) bool {
	entries, _ := client.JobManagerConfig(ctx) // One that does not answer cannot end its jobs either.
	return func(o conf.Option[string], value string) bool {
		return slices.ContainsFunc(entries, func(e rest.ConfigEntry) bool {
			return e.Key == o.Key && strings.EqualFold(e.Value, value)
		})
	}
}

// outlivesJobManagers tells whether a cluster keeps jobs in a storage directory, or TaskManagers of its driver running,
// when its JobManagers are only signaled.
func outlivesJobManagers(ctx context.Context, client *rest.Client) bool {
	is := settingsOf(ctx, client)
	return is(conf.HighAvailabilityType, "storage") ||
		is(conf.HighAvailabilityType, "raft") && is(conf.ResourceManagerDriver, "process")
}

// endForGood has the JobManager drop the jobs of a cluster whose directory outlives it, so that the next cluster does
// not recover them. It returns l if the cluster is shutting down as a result, and whether the jobs end for certain.
func (a *app) endForGood(ctx context.Context, c *conf.Config, l *cluster.Local) (_ *cluster.Local, areEnded bool) {
	client, err := a.connect(c, l.REST())
	if err != nil {
		return nil, false
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, endPatience)
	defer cancel()
	isKept := a.keepsRegistry(l)
	// A peer with temporary files only leaves its cluster, which goes on with the jobs.
	isTemporary := l.WorkDir != "" && conf.RaftDir.Get(c) == ""
	if isTemporary && (!isKept || a.hasOtherMembers(l)) && !outlivesJobManagers(ctx, client) {
		return nil, !isKept
	}
	if err = client.ShutDownCluster(ctx); err == nil {
		return l, true
	}
	areEnded = !isKept && removesOwnDirs(l)
	if !areEnded {
		_, _ = fmt.Fprintf(a.err, "warning: the JobManager has not ended its jobs: %v\n", err)
	}
	return nil, areEnded
}

// releaseFolders deletes the marks of jobs that have ended with their cluster. A JobManager that is only signaled keeps
// them for the next leader, and a mark keeps a new job from continuing a pushed input.
func (a *app) releaseFolders(ctx context.Context, jobs []endedJob) {
	registry := all.Registry()
	defer func() { _ = registry.Close() }() // Each deletion has reported its own error.
	for _, job := range jobs {
		if job.checkpoint == "" {
			continue
		}
		folder, err := registry.Open(ctx, checkpoint.Below(job.checkpoint, ".."))
		if err == nil {
			err = folder.Delete(ctx, jobfolder.Mark)
		}
		if err != nil {
			_, _ = fmt.Fprintf(a.err, "warning: job %s still looks as if it ran: %v\n", job.ID, err)
		}
	}
}
