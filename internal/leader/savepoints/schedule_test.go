package savepoints

import (
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

func configured(t *testing.T, submitted time.Time, settings map[string]string) *job {
	t.Helper()
	c, g := &cluster{t: t, registry: registry.NewMemory()}, graph.JobGraph{ID: core.JobID{1}}
	g.Program.Settings = settings
	text, err := json.Marshal(g)
	if err != nil {
		t.Fatal(err)
	}
	c.commit(registry.Put(registry.JobKey(g.ID),
		&pb.RegisteredJob{JobGraph: text, SubmittedMillis: submitted.UnixMilli()}))
	r := &runner{Conf: conf.Default(), Registry: c.registry, Log: slog.New(slog.DiscardHandler)}
	if err := r.list(t.Context()); err != nil || len(r.jobs) != 1 {
		t.Fatal(r.jobs, err)
	}
	return r.jobs[registry.JobKey(g.ID).GetName()]
}

func TestCronExpression(t *testing.T) {
	start := time.Date(2027, 1, 10, 12, 0, 0, 0, time.Local)
	j := configured(t, start, map[string]string{conf.PeriodicSavepointInterval.Key: "0 30 3 * * ?"})
	var taken []string
	for now := start; now.Before(start.AddDate(0, 0, 2)); now = now.Add(time.Minute) {
		if j.due(now) {
			j.triggered(now, "trigger")
			j.ended("path")
			taken = append(taken, now.Format("2 15:04"))
		}
	}
	if len(taken) != 2 || taken[0] != "11 03:30" || taken[1] != "12 03:30" {
		t.Errorf("savepoints were taken at %q", taken)
	}
}

func TestFilesAreDeletedOnlyOnRequest(t *testing.T) {
	for _, c := range [][3]string{
		{conf.SavepointCleanupEnabled.Key, "true", ""},
		{conf.SavepointDisposeOnDelete.Key, "true", "old"},
		{conf.SavepointResourcesEnabled.Key, "false", "old"},
	} {
		j := configured(t, time.Unix(0, 0), map[string]string{conf.PeriodicSavepointInterval.Key: "1 h", c[0]: c[1]})
		j.ended("old")
		j.ended("new")
		if got := j.expired(time.Unix(0, 0).AddDate(1, 0, 0)); got != c[2] {
			t.Errorf("%s: %q is deleted, want %q", c[0], got, c[2])
		}
	}
}

func TestAMissingSavepointIsForgottenOnceItsStorageHasAnswered(t *testing.T) {
	s := schedule{interval: time.Hour, cleanup: true, count: 1, kept: map[string]time.Time{}}
	s.history.Taken = []savepoint{{Path: "missing"}, {Path: "old"}, {Path: "new"}}
	now, tries := time.Now(), 0
	for path := s.expired(now); path != ""; path = s.expired(now) {
		s.deleted(now, path, path == "old", path == "missing")
		tries++
	}
	if tries != 3 || len(s.history.Taken) != 1 {
		t.Errorf("after %d tries, the history has %v", tries, s.history.Taken)
	}
}
