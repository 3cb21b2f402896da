// Package history keeps ended jobs in storage, where they outlive their cluster, and reads them back. An archive
// directory holds:
//
//	JOBID                      the archive: JSON of scheduler.ArchivedJob, with the last lines of the job's log
//	clusters/NAME/MILLIS-JOBID written at submission; it stands for the job if its cluster is lost before its end
//
// Any goroutine may use a Writer or a Reader. Neither starts a goroutine that outlives a call.
package history

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// archive is the stored form. Earlier releases wrote the ArchivedJob alone.
type archive struct {
	scheduler.ArchivedJob
	Log []LogLine `json:"log,omitempty"`
	// Abandoned is set for a job that ended with its cluster. Its latest checkpoint is looked up in this folder.
	Abandoned string `json:"abandoned,omitempty"`
}

// LogLine is a line of a worker's output. It converts to rest.LogLine.
type LogLine struct {
	Worker string `json:"worker"`
	Stream string `json:"stream"`
	Text   string `json:"text"`
	Cut    bool   `json:"cut,omitempty"`
}

// ClusterName names a cluster among all that share an archive directory. namespace may be empty.
func ClusterName(namespace, id string) string { return strings.TrimPrefix(namespace+"."+id, ".") }

func indexOf(cluster string) string { return "clusters/" + url.QueryEscape(cluster) }

// Dir is where a launched cluster archives its jobs, "" if the configuration names no place.
func Dir(c *conf.Config) string {
	return cmp.Or(conf.JobManagerArchiveFSDir.Get(c), defaultDir(conf.ExecutionCheckpointingDir.Get(c)))
}

func defaultDir(checkpointDir string) string { return Below(checkpointDir, "archive") }

// Below returns a folder in a directory, which is a path or a URL; "" for none.
func Below(dir, name string) string {
	if dir == "" {
		return ""
	}
	query := ""
	if at := strings.IndexByte(dir, '?'); at >= 0 && conf.IsURL(dir) {
		dir, query = dir[:at], dir[at:]
	}
	return strings.TrimSuffix(dir, "/") + "/" + name + query
}

// nextDir matches a comma between two directories, but not one between the NameNodes of a URL.
var nextDir = regexp.MustCompile(`,\s*(/|[A-Za-z][A-Za-z0-9]*:/)`)

// ServedDirs are the directories of historyserver.archive.fs.dir.
func ServedDirs(c *conf.Config) []string {
	text := nextDir.ReplaceAllString(conf.HistoryServerArchiveFSDir.Get(c), "\n$1")
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// lostLog is the type of the failure of a source whose database no longer has the changes after the job's state.
const lostLog = "*dblog.LostError"

// nameTaken is the type of the failure of a job whose view or input belongs to another job. That job is usually an
// earlier start of the same program, and has later state.
const nameTaken = "*service.NameTakenError"

// outdated is the type of the failure of a job whose input has a later snapshot. Its message names that one.
const outdated = "resume.OutdatedError"

// RolledBack is the type of the failure of a subscriber whose publisher has rolled back what it was started from.
const RolledBack = "checkpoint.RolledBackError"

// ResumeFrom returns the checkpoint or savepoint with the last state of an ended job, "" if that was not kept. It never
// returns an older one, from which the job would repeat its output, nor one that its source cannot continue.
func ResumeFrom(j *scheduler.ArchivedJob) string {
	if j.Checkpoints == nil || !j.Status.Terminal() {
		return ""
	}
	deadEnds := []string{lostLog, RolledBack, outdated}
	if j.Status == core.JobFailed && j.Failure != nil && slices.Contains(deadEnds, j.Failure.Type) {
		return ""
	}
	all := &j.Checkpoints.Statistics
	if j.Failure != nil && j.Failure.Type == nameTaken && all.Latest.Completed == nil && all.Latest.Savepoint == nil {
		return ""
	}
	if j.Status == core.JobFinished {
		if s := all.Latest.Savepoint; s != nil && s.Kind == string(checkpoint.Stop) {
			return s.Path
		}
		return ""
	}
	retained := checkpoint.Retention(all.Config.Retention).Keeps(j.Status)
	path, id, kept := "", int64(0), false
	if r := all.Latest.Restored; r != nil {
		own := strings.Contains(r.Path, "/"+j.ID.String()+"/chk-")
		path, id, kept = r.Path, r.ID, retained || !own && (j.Graph == nil || !j.Graph.Restore.Claim)
	}
	c := all.Latest.Completed
	if c != nil && c.ID >= id {
		path, id, kept = c.Path, c.ID, retained && !c.Discarded
	}
	if s := all.Latest.Savepoint; s != nil && s.ID >= id {
		path, kept = s.Path, true
	}
	if !kept {
		return ""
	}
	return path
}
