package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/connector/shared/dblog"
	"github.com/flink-go/flink-go/internal/control/resume"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/scheduler"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newJob(name string, submitted int64) Job {
	return Job{&graph.JobGraph{ID: core.NewJobID(), Name: name}, time.UnixMilli(submitted)}
}

func fail(t *testing.T, w *Writer, job Job, end int64, message string) {
	t.Helper()
	failure := scheduler.FailureInfo{Message: message}
	final, err := json.Marshal(&scheduler.ArchivedJob{
		ID: job.ID, Name: job.Name, Status: core.JobFailed, Start: job.Submitted.UnixMilli(), End: end,
		Graph:   &graph.JobGraph{Program: graph.Program{Args: job.Program.Args}},
		Failure: &failure, Exceptions: []scheduler.ExceptionEntry{{Concurrent: []scheduler.ExceptionEntry{{FailureInfo: failure}}}},
	})
	must(t, err)
	must(t, w.Ended(t.Context(), job, final))
}

func listed(r *Reader) (all []string) {
	for _, s := range r.Summaries() {
		all = append(all, fmt.Sprint(s.Name, " ", s.Status))
	}
	return all
}

func TestJobsOutliveTheirCluster(t *testing.T) {
	ctx, down := t.Context(), false
	schemes := storage.NewRegistry(map[string]storage.Scheme{"mem": storage.Faulty(&storage.Memory{},
		func(_ context.Context, _ storage.Op, _ string, data []byte) ([]byte, error) {
			if down {
				return nil, errors.New("it is down")
			}
			return data, nil
		})})
	const dir = "mem://b/checkpoints/archive"
	log := []LogLine{{Worker: "w/1", Stream: "stderr", Text: "last words"}}
	w := &Writer{Storage: schemes, Dir: dir, Cluster: "prod.a", CheckpointDir: "mem://b/checkpoints",
		Log: func(context.Context, core.JobID) []LogLine { return log }}
	failed, lost, stopped := newJob("failed", 1), newJob("lost", 2), newJob("stopped", 3)
	for _, job := range []Job{failed, lost, stopped} {
		must(t, w.Submitted(ctx, job))
	}
	fail(t, w, failed, 10, "no account")
	must(t, w.Stopped(ctx, stopped, time.UnixMilli(11)))
	log = nil
	fail(t, w, failed, 10, "no account") // by the next leader
	fail(t, &Writer{Storage: schemes, Dir: dir, Cluster: "test.a"}, newJob("other", 4), 12, "")
	checkpoints, err := schemes.Open(ctx, "mem://b/checkpoints/"+lost.ID.String())
	must(t, err)
	for _, name := range []string{"chk-9/_metadata", "chk-10/_metadata", "chk-11/incomplete"} {
		must(t, checkpoints.Put(ctx, name, nil))
	}

	own := &Reader{Storage: schemes, Dirs: []string{dir, "mem://b/empty"}, Cluster: "prod.a", Limit: 10}
	must(t, own.Refresh(ctx))
	if got := listed(own); !slices.Equal(got, []string{"stopped CANCELED", "lost FAILED", "failed FAILED"}) {
		t.Errorf("the cluster had %q", got)
	}
	if j, err := own.Job(ctx, lost.ID); err != nil || ResumeFrom(j) != checkpoints.FileURL("chk-10") {
		t.Errorf("the lost job: %+v, %v", j, err)
	}
	if j, err := own.Job(ctx, failed.ID); err != nil || j.Failure.Message != "no account" {
		t.Errorf("the failed job: %+v, %v", j, err)
	}
	if lines, err := own.Log(ctx, failed.ID, ""); err != nil || len(lines) != 1 || lines[0].Text != "last words" {
		t.Errorf("its log: %v, %v", lines, err)
	}

	// A history server does not know whether a job without an archive still runs.
	all := &Reader{Storage: schemes, Dirs: []string{dir}, Limit: 2}
	for _, down = range []bool{false, true, false} {
		err := all.Refresh(ctx)
		if got := listed(all); (err != nil) != down || !slices.Equal(got, []string{"other FAILED", "stopped CANCELED"}) {
			t.Errorf("down: %v, served: %q, %v", down, got, err)
		}
	}
	fail(t, w, failed, 20, "another job with this ID")
	must(t, all.Refresh(ctx))
	if j, err := all.Job(ctx, failed.ID); err != nil || j.End != 20 {
		t.Errorf("the later job: %+v, %v", j, err)
	}
}

func TestAnEarlierArchiveOpensBesideDamagedOnes(t *testing.T) {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/v1")))
	entries, err := os.ReadDir(dir)
	must(t, err)
	whole, err := os.ReadFile(filepath.Join(dir, entries[0].Name()))
	must(t, err)
	bad := []string{"", "null", `{"archive":[]}`, string(whole[:len(whole)/2]), string(whole)}
	for _, content := range bad {
		must(t, os.WriteFile(filepath.Join(dir, core.NewJobID().String()), []byte(content), 0o600))
	}
	must(t, os.WriteFile(filepath.Join(dir, "README"), nil, 0o600))
	r := &Reader{Dirs: []string{dir}, Limit: 10}
	if err := r.Refresh(t.Context()); strings.Count(fmt.Sprint(err), "read archive") != len(bad) || len(listed(r)) != 1 {
		t.Fatalf("listed %q, and reported %v", listed(r), err)
	}
	j, err := r.Job(t.Context(), r.Summaries()[0].ID)
	if err != nil || j.Status != core.JobFailed || !strings.Contains(j.Failure.Message, "planned panic") || len(j.Vertices) == 0 {
		t.Errorf("got %+v, %v", j, err)
	}
}

func TestArchivesHaveNoSecrets(t *testing.T) {
	job := newJob("leaky", 1)
	job.Program = graph.Program{
		Args: []string{"-db-password", "hidden-1", "--api_key=hidden-2", "-db", "postgres://u:hidden-3@db/x",
			"-dsn=host=db password=hidden-4", "u:hidden-5@tcp(db)/x", "-region", "northern"},
		Env:      map[string][]byte{"GREETING": []byte("hidden-6")},
		Files:    map[string][]byte{"key": []byte("hidden-7\n")},
		Settings: map[string]string{"db.password": `hidden-"8"`},
	}
	job.Config.Params = map[string]string{"api.token": "hidden-9"}
	text := `northern: hidden-1 hidden-2 hidden-3 hidden-4 hidden-5 hidden-6 hidden-7 hidden-"8" hidden-9 hidden-10 hidden-11 ` +
		`https://u:hid@host/?token=hid&page=2 msg="retry with secret=hid" unexpected token: comma`
	w := &Writer{
		Dir: t.TempDir(), Settings: []string{"s3.secret-key=hidden-10", "AWS_SESSION_TOKEN=hidden-11", "region=northern"},
		Log: func(context.Context, core.JobID) []LogLine { return []LogLine{{Text: text}} },
	}
	fail(t, w, job, 2, text)
	content, err := os.ReadFile(filepath.Join(w.Dir, job.ID.String()))
	must(t, err)
	for part, count := range map[string]int{"hid": 0, "northern": 4, "page=2": 3, "token: comma": 3, "@db/x": 1} {
		if got := strings.Count(string(content), part); got != count {
			t.Errorf("%q appears %d times, want %d:\n%s", part, got, count, content)
		}
	}
}

func TestResumeFromNamesTheLastStateOrNone(t *testing.T) {
	id := core.NewJobID()
	own := &core.RestoredCheckpoint{ID: 3, Path: "/c/" + id.String() + "/chk-3"}
	given := &core.RestoredCheckpoint{ID: 3, Path: "/given"}
	at := func(n int64, kind string) *core.CheckpointStats {
		return &core.CheckpointStats{ID: n, Kind: kind, Path: fmt.Sprint(kind, n)}
	}
	deleted := &core.CheckpointStats{ID: 5, Path: "deleted", Discarded: true}
	const none, onFailure, always = "NO_EXTERNALIZED_CHECKPOINTS", "DELETE_ON_CANCELLATION", "RETAIN_ON_CANCELLATION"
	type latest = core.CheckpointLatest
	for i, c := range []struct {
		status    core.JobStatus
		retention string
		latest    latest
		want      string
	}{
		{core.JobFailed, onFailure, latest{}, ""},
		{core.JobFailed, onFailure, latest{Completed: at(5, "checkpoint"), Savepoint: at(4, "savepoint")}, "checkpoint5"},
		{core.JobFailed, none, latest{Completed: at(5, "checkpoint"), Savepoint: at(4, "savepoint"), Restored: given}, ""},
		{core.JobFailed, none, latest{Restored: given}, "/given"},
		{core.JobFailed, none, latest{Restored: own}, ""},
		{core.JobFailed, onFailure, latest{Restored: own}, own.Path},
		{core.JobCanceled, onFailure, latest{Completed: at(5, "checkpoint")}, ""},
		{core.JobCanceled, none, latest{Completed: deleted, Restored: given}, ""},
		{core.JobCanceled, onFailure, latest{Completed: deleted, Savepoint: at(4, "savepoint")}, ""},
		{core.JobCanceled, always, latest{Completed: at(5, "checkpoint")}, "checkpoint5"},
		{core.JobCanceled, none, latest{Completed: at(5, "checkpoint"), Savepoint: at(6, "savepoint")}, "savepoint6"},
		{core.JobFinished, always, latest{Completed: at(5, "checkpoint"), Savepoint: at(6, "stop")}, "stop6"},
		{core.JobFinished, always, latest{Completed: at(7, "checkpoint"), Savepoint: at(6, "savepoint")}, ""},
		{core.JobFinished, always, latest{Savepoint: at(6, "drain")}, ""},
	} {
		all := core.CheckpointStatistics{Latest: c.latest, Config: core.CheckpointingConfig{Retention: c.retention}}
		j := &scheduler.ArchivedJob{ID: id, Status: c.status, Checkpoints: &scheduler.ArchivedCheckpoints{Statistics: all}}
		if got := ResumeFrom(j); got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
		j.Status, j.Failure = core.JobFailed, &scheduler.FailureInfo{Type: fmt.Sprintf("%T", new(dblog.LostError))}
		if ResumeFrom(j) != "" {
			t.Errorf("case %d: a job that has lost its log is to resume", i)
		}
		j.Failure = new(scheduler.FailureOf(core.E("", core.Invalid, "", resume.OutdatedError("")), time.Time{}))
		if ResumeFrom(j) != "" {
			t.Errorf("case %d: a job is to resume from before the last snapshot of its input", i)
		}
	}
}

func TestJobWhoseNameIsTakenResumesOnlyFromItsOwnSnapshot(t *testing.T) {
	j := &scheduler.ArchivedJob{Status: core.JobFailed, Checkpoints: new(scheduler.ArchivedCheckpoints)}
	j.Failure = &scheduler.FailureInfo{Type: nameTaken}
	latest := &j.Checkpoints.Statistics.Latest
	latest.Restored = &core.RestoredCheckpoint{ID: 3, Path: "submitted"}
	if got := ResumeFrom(j); got != "" {
		t.Errorf("got %q, which the job that has the name may have left behind", got)
	}
	latest.Savepoint = &core.CheckpointStats{ID: 4, Path: "own"}
	if got := ResumeFrom(j); got != "own" {
		t.Errorf("got %q, want the job's savepoint", got)
	}
}

func TestDirectories(t *testing.T) {
	c, err := conf.Load("", nil, []string{
		"execution.checkpointing.dir=s3://b/c/?region=x",
		"historyserver.archive.fs.dir=hdfs://a:8020,b:8020/x, s3://b/y,/z,hdfs:///w",
	})
	must(t, err)
	if got := Dir(c); got != "s3://b/c/archive?region=x" {
		t.Error(got)
	}
	if got := ServedDirs(c); !slices.Equal(got, []string{"hdfs://a:8020,b:8020/x", "s3://b/y", "/z", "hdfs:///w"}) {
		t.Errorf("%q", got)
	}
}
