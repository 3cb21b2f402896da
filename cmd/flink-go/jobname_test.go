package main

import (
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
)

func TestFindJob(t *testing.T) {
	var jobs []rest.JobOverview
	for i, j := range []struct {
		prefix, name string
		state        core.JobStatus
	}{
		{"aaaa1", "orders", core.JobRunning}, {"aaaa2", "orders", core.JobCanceled},
		{"bbbb1", "report", core.JobFinished}, {"bbbb2", "report", core.JobFailed},
		{"cccc1", "twin", core.JobRunning}, {"cccc2", "twin", core.JobRestarting},
		{"cafe1", "beans", core.JobRunning}, {"dddd1", "cafe", core.JobRunning},
	} {
		id, err := core.ParseJobID(j.prefix + strings.Repeat("0", 27))
		if err != nil {
			t.Fatal(err)
		}
		jobs = append(jobs, rest.JobOverview{ID: id, Name: j.name, State: j.state, StartTime: int64(i)})
	}
	for text, want := range map[string]string{
		"orders": "aaaa1", "AAAA2": "aaaa2", "report": "bbbb2", "dddd": "dddd1",
		"twin": `"twin" matches 2 jobs`, "aaaa": `"aaaa" matches 2 jobs`, "cafe": `"cafe" matches 2 jobs`,
		"d": "no job", "": "no job", "order": "no job",
	} {
		id, err := findJob(jobs, text)
		got := id.String()
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
