package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/runtime/cluster"
)

// storageDirs may be paths or URLs. The processes of a cluster resolve a relative path from the root directory.
var storageDirs = []conf.Option[string]{
	conf.ExecutionCheckpointingDir, conf.ExecutionCheckpointingSavepointDir, conf.JobManagerArchiveFSDir,
}

func isRelativePath(location string) bool {
	return location != "" && !conf.IsURL(location) && !filepath.IsAbs(location)
}

// anchorStorageDirs resolves the relative storage directories of the command line from the working directory. One that
// exists below the root directory stays as it is, because an earlier cluster may have its checkpoints there.
func (a *app) anchorStorageDirs() error {
	for i, define := range a.defines {
		key, dir, _ := strings.Cut(define, "=")
		key, dir = strings.TrimSpace(key), strings.TrimSpace(dir)
		isStorage := slices.ContainsFunc(storageDirs, func(o conf.Option[string]) bool {
			return o.Key == key || slices.Contains(o.Older, key)
		})
		isMistyped := strings.HasPrefix(dir, "~") || strings.HasPrefix(dir, "file:") // It gets the warning.
		if !isStorage || !isRelativePath(dir) || isMistyped {
			continue
		}
		if _, err := os.Lstat(filepath.Join("/", dir)); !os.IsNotExist(err) {
			continue
		}
		anchored, err := filepath.Abs(dir)
		if err != nil {
			return fmt.Errorf("resolve %s: %w", key, err)
		}
		a.defines[i] = key + "=" + anchored
	}
	return nil
}

// warnOfRelativeDirs names the storage directories that anchorStorageDirs has left. Those of a configuration file must
// not depend on where the cluster is started.
func (a *app) warnOfRelativeDirs(c *conf.Config) {
	for _, o := range storageDirs {
		dir := o.Get(c)
		if isRelativePath(dir) {
			_, _ = fmt.Fprintf(a.err, "warning: the cluster takes the relative %s for %s: write an absolute path\n",
				o.Key, printable(filepath.Join("/", dir)))
		}
	}
}

// checkpointDirOf names the directory in which the jobs of a cluster have their checkpoints, unless they chose another.
func (a *app) checkpointDirOf(l *cluster.Local) string {
	c, err := a.configOf(l)
	if err != nil {
		return "the checkpoint directory"
	}
	own := filepath.Join(cmp.Or(l.WorkDir, c.WorkingDir()), "checkpoints")
	return printable(jobfolder.Shown(cmp.Or(conf.ExecutionCheckpointingDir.Get(c), own))) +
		", or of the checkpoint directory that the job has set"
}
