package tablejobs

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/catalog"
	snapshots "github.com/flink-go/flink-go/runtime/checkpoint"
	"github.com/flink-go/flink-go/scheduler"
)

// latestCheckpoints answers each request with these statistics.
type latestCheckpoints string

func (l latestCheckpoints) RoundTrip(r *http.Request) (*http.Response, error) {
	body := io.NopCloser(strings.NewReader(`{"latest":{` + string(l) + `}}`))
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: body, Request: r}, nil
}

func TestRemedyAfterARollbackIsOneForTables(t *testing.T) {
	failure := scheduler.FailureOf(fmt.Errorf("roll back: %w", new(snapshots.RolledBackError)), time.Now())
	reason := reasonOf(&failure)
	if !strings.Contains(reason, "drop it and create it again") || strings.Contains(reason, "savepoint") {
		t.Error(reason)
	}
}

// A job that has rolled back to before its start has deleted the checkpoint that the table knows.
func TestTableContinuesFromWhereItsJobHasRolledBackTo(t *testing.T) {
	const from, earlier, savepoint = "file:/old/chk-5", "file:/old/chk-4", "file:/mine/savepoint-a-b"
	restored := func(path string) string {
		return fmt.Sprintf(`"restored":{"id":4,"is_savepoint":%t,"external_path":%q}`, path == savepoint, path)
	}
	completed := fmt.Sprintf(`"completed":{"id":4,"final":false,"external_path":%q}`, earlier)
	for latest, want := range map[string]catalog.Run{
		restored(from):      {From: from, Provisional: true},
		restored(earlier):   {From: earlier, Provisional: true},
		restored(savepoint): {From: savepoint, Borrowed: true},
		completed:           {From: earlier, Provisional: true},
	} {
		transport := latestCheckpoints(latest)
		client, err := rest.New("http://jobmanager", rest.Options{HTTP: &http.Client{Transport: transport}})
		if err != nil {
			t.Fatal(err)
		}
		s := New(Config{Client: client, LatestCheckpoint: func(_ context.Context, directory string) (string, error) {
			return map[string]string{"file:/old": earlier}[directory], nil
		}})
		table := catalog.Table{Run: catalog.Run{Job: core.NewJobID(), From: from, Provisional: true}}
		running, canceled := job{exists: true, status: core.JobRunning}, job{exists: true, status: core.JobCanceled}
		for _, j := range []*job{&running, &canceled} {
			err = s.observeCheckpoints(t.Context(), table.Run, j)
			if err != nil || j.unseen {
				t.Fatalf("%s: %+v, %v", latest, j, err)
			}
		}
		if running.directory != "" {
			t.Errorf("%s: the next checkpoints are expected in %s", latest, running.directory)
		}
		end(&table, canceled)
		r := table.Run
		if r.From != want.From || r.Borrowed != want.Borrowed || r.Provisional != want.Provisional {
			t.Errorf("%s: %+v, want %+v", latest, r, want)
		}
	}
}
