package sqlcluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

// The topic appears with the third request for it, so only a client that waits finds it.
func TestTopicOfAJobThatStarts(t *testing.T) {
	deploying, running := map[string]int{"total": 2, "running": 1}, map[string]int{"total": 2, "running": 2}
	for name, c := range map[string]struct {
		job    rest.JobOverview
		stages []rest.Stage
		topic  string // of the materialized table that the job maintains
		schema string
	}{
		"initializing": {job: rest.JobOverview{State: core.JobInitializing}, schema: "{}"},
		"deploying":    {job: rest.JobOverview{State: core.JobRunning, Tasks: deploying}, schema: "{}"},
		"running":      {job: rest.JobOverview{State: core.JobRunning, Tasks: running}},
		"failed":       {job: rest.JobOverview{State: core.JobFailed, Tasks: deploying}},
		"stuck":        {job: rest.JobOverview{State: core.JobRunning, Tasks: deploying, Duration: 61_000}},
		"staged":       {job: rest.JobOverview{State: core.JobRunning, Tasks: deploying}, stages: make([]rest.Stage, 2)},
		"its table":    {job: rest.JobOverview{State: core.JobInitializing}, topic: "feed", schema: "{}"},
		"other table":  {job: rest.JobOverview{State: core.JobInitializing}, topic: "other"},
	} {
		c.job.ID = core.NewJobID()
		var asked atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			var answer any = rest.Job{State: c.job.State, Stages: c.stages}
			switch r.URL.Path {
			case "/v1/jobs/overview":
				answer = rest.JobsOverview{Jobs: []rest.JobOverview{c.job}}
			case "/v1/catalog":
				if c.topic != "" {
					answer = rest.Catalog{Tables: []rest.CatalogTable{{Job: c.job.ID, Topic: c.topic}}}
				}
			case "/v1/topics/feed":
				answer = (rest.Topic{Schema: []byte("{}")})
				if asked.Add(1) < 3 {
					answer = map[string][]string{"errors": {"no such topic"}}
					w.WriteHeader(http.StatusNotFound)
				}
			}
			if err := json.NewEncoder(w).Encode(answer); err != nil {
				t.Error(err)
			}
		}))
		client, err := rest.New(server.URL, rest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if schema, err := TopicSchema(t.Context(), client, "feed"); schema != c.schema || err != nil {
			t.Errorf("%s: %q, %v", name, schema, err)
		}
		client.Close()
		server.Close()
	}
}
