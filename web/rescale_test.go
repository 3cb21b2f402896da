package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

func TestRescaleVertices(t *testing.T) {
	f := newFixture(t)
	f.upload()
	jars, err := f.client.Jars(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	id, err := f.client.RunJar(t.Context(), jars[0].ID, rest.JarRun{Args: []string{"graph"}, Parallelism: 2})
	if err != nil {
		t.Fatal(err)
	}
	job := testJob(id, core.JobRunning, core.ExecutionRunning)
	job.Graph, f.cluster.jobs[id] = f.cluster.submitted[0], job
	at, sink := "/jobs/"+id.String(), "/jobs/"+id.String()+"/vertices/"+sinkID.String()+"/rescaling"
	f.send("PATCH", sink+"?parallelism=3", "").wantError(t, http.StatusBadRequest, "a release before 0.6.0")

	job.Graph.Scaling = make([]graph.VertexScaling, 2)
	job.Graph.Vertices[1].Inputs[0].Strategy = graph.Hash
	job.Graph.ComputeHash()
	bounds := func(n ...any) string {
		one := `"%s":{"parallelism":{"lowerBound":%d,"upperBound":%d}}`
		return fmt.Sprintf("{"+one+","+one+"}", sourceID, n[0], n[1], sinkID, n[2], n[3])
	}
	change := func(method, path, body string, code int, want string) {
		t.Helper()
		if r := f.send(method, path, body); r.StatusCode != code {
			t.Fatalf("%s %s: %d %s", method, path, r.StatusCode, r.body)
		}
		job.Graph = new(graph.JobGraph)
		if err := json.Unmarshal(f.cluster.rescaled[len(f.cluster.rescaled)-1].GetJobGraph(), job.Graph); err != nil {
			t.Fatal(err)
		}
		if got := f.send("GET", at+"/resource-requirements", "").body; got != want {
			t.Fatalf("after %s %s: %s, want %s", method, path, got, want)
		}
	}
	change("PUT", at+"/resource-requirements", bounds(1, 1, 2, 3), http.StatusOK, bounds(1, 1, 2, 3))
	change("PUT", at+"/resource-requirements", bounds(-1, 1, 2, -1), http.StatusOK,
		bounds(1, 1, 2, job.Graph.Vertices[1].MaxParallelism))
	change("PATCH", at+"/rescaling?lowerBound=2&upperBound=4", "", http.StatusAccepted, bounds(2, 4, 2, 4))
	change("PATCH", sink+"?parallelism=3", "", http.StatusAccepted, bounds(2, 4, 2, 4))
	if s, err := f.client.VertexScaling(t.Context(), id, sinkID); err != nil || s.Parallelism != 3 || s.Upper != 4 {
		t.Errorf("%+v, %v", s, err)
	}
	again := f.send("PATCH", sink+"?parallelism=3", "")
	if again.StatusCode != http.StatusAccepted || !f.cluster.rescaled[len(f.cluster.rescaled)-1].GetUnchanged() {
		t.Errorf("a rescale to the present parallelism: %d %s", again.StatusCode, again.body)
	}
	f.send("PATCH", strings.Replace(sink, sinkID.String(), id.String(), 1)+"?parallelism=3", "").
		wantError(t, http.StatusNotFound, "not found")

	f.cluster.unrescalable = &pb.ErrorInfo{Message: "it would need 8 slots"}
	f.send("PUT", at+"/resource-requirements", bounds(1, 8, 1, 8)).wantError(t, http.StatusConflict, "would need 8 slots")
}
