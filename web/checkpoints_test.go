package web

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

func TestCheckpoints(t *testing.T) {
	f := newFixture(t)
	c, err := f.client.Checkpoints(t.Context(), runningID)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.History) != 4 || c.History[0].Class != "in_progress" || c.History[0].Type != "UNALIGNED_CHECKPOINT" || c.History[1].Class != "failed" ||
		*c.History[1].Failure == "" || *c.History[2].Path != "file:/checkpoints/job/chk-7" || c.History[3].Type != "SAVEPOINT" || *c.History[3].Format != "CANONICAL" {
		t.Errorf("history %+v", c.History)
	}
	if c.Latest.Completed.ID != 7 || c.Latest.Savepoint.ID != 6 || c.Latest.Failed.ID != 8 || c.Latest.Restored.Path != "file:/save/savepoint-1" {
		t.Errorf("latest %+v", c.Latest)
	}
	if s := c.Summary.Duration; s.Min != 1 || s.Max != 3 || s.P999 != 3 || !math.IsNaN(float64(c.Summary.Persisted.P50)) {
		t.Errorf("summary %+v", c.Summary)
	}
	one, err := f.client.Checkpoint(t.Context(), runningID, 9)
	if err != nil || one.Tasks[sourceID].Status != core.CheckpointCompleted || one.Tasks[sinkID].Status != core.CheckpointInProgress {
		t.Errorf("%+v, %v", one.Tasks, err)
	}
	v, err := f.client.CheckpointTask(t.Context(), runningID, 8, sinkID)
	if err != nil || len(v.SubtaskList) != 2 || v.SubtaskList[0].Class != "completed" || v.SubtaskList[0].Parts.Async != 90 || v.SubtaskList[1].Class != "pending" {
		t.Errorf("%+v, %v", v, err)
	}
	if s := v.Summary; s.StateBytes.Max != 2048 || s.Parts.Sync.P50 != 1 || s.Alignment.Duration.Avg != 5 || s.StartDelay.Min != 3 {
		t.Errorf("summary %+v", s)
	}
	conf, err := f.client.CheckpointConfig(t.Context(), runningID)
	if err != nil || conf.Mode != "exactly_once" || conf.Interval != 10_000 || conf.AlignedTimeout != 30_000 || conf.StateBackend != "PebbleStateBackend" ||
		!conf.Externalization.Enabled || !conf.Externalization.DeleteOnCancellation || conf.TolerableFailures != math.MaxInt32 {
		t.Errorf("%+v, %v", conf, err)
	}
	// As in Flink, a streaming job without a checkpoint interval reports math.MaxInt64.
	if conf, err := f.client.CheckpointConfig(t.Context(), finishedID); err != nil || conf.Interval != math.MaxInt64 || conf.Externalization.Enabled {
		t.Errorf("%+v, %v", conf, err)
	}
}

func TestQuantilesBetweenValues(t *testing.T) {
	if s := statOf([]int64{4, 1, 3, 2}); s.P50 != 2.5 || s.P90 != 4 || s.Avg != 2 || s.Min != 1 || s.Max != 4 {
		t.Errorf("%+v", s)
	}
}

func TestTriggers(t *testing.T) {
	f := newFixture(t, "execution.checkpointing.savepoint-dir=/save")
	path := "/jobs/" + runningID.String()
	for _, c := range []struct {
		path, body string
		want       *pb.TriggerCheckpointRequest
	}{
		{"/savepoints", ``, &pb.TriggerCheckpointRequest{Kind: "savepoint", Format: "canonical"}},
		{"/savepoints", `{"target-directory": "s3://bucket/x", "cancel-job": true, "formatType": "NATIVE"}`,
			&pb.TriggerCheckpointRequest{Kind: "savepoint", Directory: "s3://bucket/x", CancelJob: true, Format: "native"}},
		{"/stop", `{}`, &pb.TriggerCheckpointRequest{Kind: "stop", Format: "canonical"}},
		{"/stop", `{"targetDirectory": "file:///elsewhere", "drain": true}`, &pb.TriggerCheckpointRequest{Kind: "drain", Directory: "file:///elsewhere", Format: "canonical"}},
		{"/checkpoints", ``, &pb.TriggerCheckpointRequest{Kind: "checkpoint"}},
		{"/checkpoints", `{"checkpointType": "FULL"}`, &pb.TriggerCheckpointRequest{Kind: "checkpoint", Full: true}},
	} {
		r := f.send("POST", path+c.path, c.body)
		var got rest.Triggered
		if err := json.Unmarshal([]byte(r.body), &got); err != nil || r.StatusCode != http.StatusAccepted || len(got.ID) != 32 {
			t.Errorf("%s %s: %d %s", c.path, c.body, r.StatusCode, r.body)
			continue
		}
		in := f.cluster.triggered[len(f.cluster.triggered)-1]
		c.want.TriggerId, c.want.JobId = got.ID, runningID.Bytes()
		if in.String() != c.want.String() {
			t.Errorf("%s %s: got %v\nwant %v", c.path, c.body, in, c.want)
		}
	}
	// A trigger ID from the client becomes the operation's ID.
	id, err := f.client.TriggerSavepoint(t.Context(), runningID, rest.SavepointRequest{TriggerID: strings.ToUpper(doneTrigger)})
	if err != nil || id != doneTrigger {
		t.Errorf("%s, %v", id, err)
	}
	ask := func(trigger string) (rest.Operation, error) {
		return f.client.Savepoint(t.Context(), runningID, trigger)
	}
	if o, err := ask(doneTrigger); err != nil || o.Status.ID != rest.Completed || o.Result.Location != "file:/save/savepoint-a1a1a1-0123456789ab" || o.Result.Failure != nil {
		t.Errorf("%+v, %v", o, err)
	}
	if o, err := ask(failedTrigger); err != nil || o.Status.ID != rest.Completed || !strings.Contains(o.Result.Failure.StackTrace, "no space left") || len(o.Result.Failure.Serialized) == 0 {
		t.Errorf("%+v, %v", o, err)
	}
	if o, err := ask(pendingTrigger); err != nil || o.Status.ID != rest.InProgress || o.Result != nil {
		t.Errorf("%+v, %v", o, err)
	}
	if o, err := f.client.CheckpointOperation(t.Context(), runningID, doneTrigger); err != nil || *o.Result.CheckpointID != 7 {
		t.Errorf("%+v, %v", o, err)
	}
	if o, err := f.client.CheckpointOperation(t.Context(), runningID, failedTrigger); err != nil || o.Result.CheckpointID != nil || o.Result.CheckpointFailure == nil {
		t.Errorf("%+v, %v", o, err)
	}
}

// A trigger for a waiting job is rejected with the reason for the wait, unless it repeats a known operation.
func TestTriggersOfAJobThatWaits(t *testing.T) {
	f := newFixture(t, "execution.checkpointing.savepoint-dir=/save")
	f.cluster.jobs[runningID].Waiting = "2 of 4 slots"
	for _, path := range []string{"/savepoints", "/stop", "/checkpoints"} {
		f.send("POST", "/jobs/"+runningID.String()+path, "{}").wantError(t, http.StatusConflict, "waits: 2 of 4 slots")
	}
	// A waiting job may be rescaled, since it could run with fewer slots. This one is rejected for another reason.
	f.send("PATCH", "/jobs/"+runningID.String()+"/rescaling?parallelism=3", "").wantError(t, http.StatusConflict, "runs in embedded mode")
	if r := f.send("POST", "/jobs/"+runningID.String()+"/savepoints", fmt.Sprintf(`{"triggerId": %q}`, pendingTrigger)); r.StatusCode != http.StatusAccepted {
		t.Errorf("repeated: %d %s", r.StatusCode, r.body)
	}
}

// An invalid or forbidden savepoint target is rejected before the savepoint starts.
func TestSavepointTargetsAreValidated(t *testing.T) {
	f := newFixture(t)
	rooted := newFixture(t, "security.storage-roots=/save;s3://bucket/save", "execution.checkpointing.dir=hdfs://namenode/flink")
	for _, c := range []struct {
		f      *fixture
		target string
		want   string // empty if the target is accepted
	}{
		{f, "", "must be provided"},
		{f, "save", "relative"},
		{f, "../save", "relative"},
		{f, "/tmp/save", ""},
		{f, "file:/tmp/save", ""},
		{f, "file:///tmp/save", ""},
		{f, "file://other/tmp/save", "another machine"},
		{f, "s3://bucket/save", ""},
		{f, "s3://bucket/save?endpoint=http://storage.invalid", "no query"},
		{f, "s3://user:secret@bucket/save", "credentials"},
		{f, "s3:///save", "no bucket"},
		{f, "http://storage.invalid/latest", "unknown scheme"},
		{f, "ftp://host/save", "unknown scheme"},
		{f, "/tmp/\u0000", "control characters"},
		{f, "/" + strings.Repeat("x", 5000), "longer than"},
		{rooted, "/save", ""},
		{rooted, "/save/a/b", ""},
		{rooted, "/saved", "is not below one of"},
		{rooted, "/save/../etc", "is not below one of"},
		{rooted, "file:/save/%2e%2e/etc", "is not below one of"},
		{rooted, "s3://bucket/save/x", ""},
		{rooted, "s3://bucket/other", "is not below one of"},
		{rooted, "s3://bucket/save?region=x", "is not below one of"},
		{rooted, "hdfs://namenode/flink/save", ""},
	} {
		body, err := json.Marshal(map[string]string{"target-directory": c.target})
		if err != nil {
			t.Fatal(err)
		}
		r := c.f.send("POST", "/jobs/"+runningID.String()+"/savepoints", strings.ReplaceAll(string(body), `\\u0000`, `\u0000`))
		switch {
		case c.want == "" && r.StatusCode != http.StatusAccepted:
			t.Errorf("%q: %d %s", c.target, r.StatusCode, r.body)
		case c.want != "":
			r.wantError(t, http.StatusBadRequest, c.want)
		}
		if strings.Contains(r.body, "secret") {
			t.Errorf("%q: the answer shows a password: %s", c.target, r.body)
		}
	}
	for body, want := range map[string]string{
		`{"triggerId": "1"}`:        "32 hexadecimal digits",
		`{"formatType": "XML"}`:     "CANONICAL or NATIVE",
		`{"target-directory": 1}`:   "expected a string",
		`{"cancel-job": "perhaps"}`: "true or false",
	} {
		f.send("POST", "/jobs/"+runningID.String()+"/savepoints", body).wantError(t, http.StatusBadRequest, want)
	}
	f.send("POST", "/jobs/"+runningID.String()+"/checkpoints", `{"checkpointType": "INCREMENTAL"}`).wantError(t, http.StatusBadRequest, "CONFIGURED or FULL")
	off := newFixture(t, "web.cancel.enable=false")
	off.send("POST", "/jobs/"+runningID.String()+"/stop", `{"targetDirectory": "/save"}`).wantError(t, http.StatusForbidden, "web.cancel.enable")
	off.send("POST", "/jobs/"+runningID.String()+"/savepoints", `{"target-directory": "/save", "cancel-job": true}`).wantError(t, http.StatusForbidden, "web.cancel.enable")
}

func TestDisposal(t *testing.T) {
	f := newFixture(t)
	remove := func(path string) error {
		t.Helper()
		id, err := f.client.TriggerDisposal(t.Context(), path)
		if err != nil {
			return err
		}
		_, err = f.client.Await(t.Context(), "dispose savepoint", path, func(ctx context.Context) (rest.Operation, error) { return f.client.Disposal(ctx, id) })
		return err
	}
	if err := remove("/save/savepoint-1"); err != nil || len(f.cluster.disposals) != 1 {
		t.Errorf("%v, %v", err, f.cluster.disposals)
	}
	if err := remove("/save/missing"); err == nil || !strings.Contains(err.Error(), "there is no _metadata") {
		t.Errorf("%v", err)
	}
	if err := remove("savepoint-1"); core.KindOf(err) != core.Invalid {
		t.Errorf("%v", err)
	}
	f.send("POST", "/savepoint-disposal", "{}").wantError(t, http.StatusBadRequest, "savepoint-path is missing")
	// Repeating a trigger ID does not start another operation.
	body := fmt.Sprintf(`{"savepoint-path": "/save/savepoint-2", "triggerId": %q}`, doneTrigger)
	for range 3 {
		if r := f.send("POST", "/savepoint-disposal", body); r.StatusCode != http.StatusOK || !strings.Contains(r.body, doneTrigger) {
			t.Errorf("%d %s", r.StatusCode, r.body)
		}
	}
	f.send("POST", "/savepoint-disposal", strings.Replace(body, "savepoint-2", "savepoint-3", 1)).wantError(t, http.StatusConflict, "savepoint-2")
	if _, err := f.client.Await(t.Context(), "", "", func(ctx context.Context) (rest.Operation, error) { return f.client.Disposal(ctx, doneTrigger) }); err != nil || len(f.cluster.disposals) != 3 {
		t.Errorf("%v, %v", err, f.cluster.disposals)
	}
}

// A rescale plans the program again. The new graph keeps the job ID and the program.
func TestRescale(t *testing.T) {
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
	submitted := f.cluster.submitted[0]
	job := testJob(id, core.JobRunning, core.ExecutionRunning)
	job.Graph = submitted
	f.cluster.jobs[id] = job
	trigger, err := f.client.TriggerRescaling(t.Context(), id, 3)
	if err != nil {
		t.Fatal(err)
	}
	in := f.cluster.rescaled[0]
	var g graph.JobGraph
	if err := json.Unmarshal(in.GetJobGraph(), &g); err != nil {
		t.Fatal(err)
	}
	if in.GetTriggerId() != trigger || g.ID != id || g.Program.Blob != submitted.Program.Blob || g.Program.Args[0] != "graph" ||
		g.Program.Settings["parallelism.default"] != "3" || !strings.Contains(g.Name, `"parallelism.default":"3"`) {
		t.Errorf("%+v", g)
	}
	// A retry after a lost response succeeds, although the job already has its new graph.
	job.Graph = &g
	if r := f.send("PATCH", "/jobs/"+id.String()+"/rescaling?parallelism=3&triggerId="+trigger, ""); r.StatusCode != http.StatusAccepted || len(f.cluster.rescaled) != 1 {
		t.Errorf("asked again: %d %s, %d changes", r.StatusCode, r.body, len(f.cluster.rescaled))
	}
	job.Graph = submitted
	if o, err := f.client.Rescaling(t.Context(), id, doneTrigger); err != nil || o.Status.ID != rest.Completed {
		t.Errorf("%+v, %v", o, err)
	}
	if _, err := f.client.TriggerRescaling(t.Context(), id, 2); err != nil || !f.cluster.rescaled[1].GetUnchanged() {
		t.Errorf("a rescale to the present parallelism: %v, %v", err, f.cluster.rescaled)
	}
	f.cluster.rescaled = f.cluster.rescaled[:1]
	// The autoscaler of Flink's Kubernetes operator sets bounds per vertex. They must fit one job parallelism.
	at, body := "/jobs/"+id.String()+"/resource-requirements", func(source, sink int) string {
		return fmt.Sprintf(`{"%s":{"parallelism":{"lowerBound":1,"upperBound":%d}},"%s":{"parallelism":{"lowerBound":1,"upperBound":%d}}}`, sourceID, source, sinkID, sink)
	}
	if r := f.send("GET", at, ""); r.body != body(2, 2) {
		t.Errorf("requirements %s, want %s", r.body, body(2, 2))
	}
	for i, p := range []int{2, 4} { // 2 is the current parallelism, so it causes no rescale
		if r := f.send("PUT", at, body(p, p)); r.StatusCode != http.StatusOK || r.body != "{}" || len(f.cluster.rescaled) != 1+i {
			t.Errorf("parallelism %d: %d %s, %d changes", p, r.StatusCode, r.body, len(f.cluster.rescaled))
		}
	}
	f.send("PUT", at, body(3, 4)).wantError(t, http.StatusBadRequest, "parallelism 3 and 4")
	f.send("PUT", at, body(2, 4)).wantError(t, http.StatusBadRequest, "would have parallelism 4 instead of 2")
	f.send("PUT", at, body(0, 4)).wantError(t, http.StatusBadRequest, "from 1 to 0")
	f.send("PUT", at, "{}").wantError(t, http.StatusBadRequest, "are missing")
	// The state of a job fixes its max parallelism.
	for i := range job.Graph.Vertices {
		job.Graph.Vertices[i].MaxParallelism = 1
	}
	if _, err := f.client.TriggerRescaling(t.Context(), id, 3); core.KindOf(err) != core.Invalid || !strings.Contains(err.Error(), "max parallelism") {
		t.Errorf("%v", err)
	}
}

func TestRunFromSavepoint(t *testing.T) {
	f := newFixture(t, "security.storage-roots=/save")
	id := f.upload()
	run := func(path, body string) reply { return f.send("POST", "/jars/"+id+"/run"+path, body) }
	for _, c := range []struct {
		query, body string
		want        graph.Restore
	}{
		{"", `{}`, graph.Restore{}},
		{"", `{"savepointPath": "/save/a", "allowNonRestoredState": true, "claimMode": "CLAIM"}`, graph.Restore{Path: "/save/a", AllowNonRestored: true, Claim: true}},
		{"", `{"savepointPath": "/save/a", "restoreMode": "NO_CLAIM"}`, graph.Restore{Path: "/save/a"}},
		{"?savepointPath=/save/b&allowNonRestoredState=true", ``, graph.Restore{Path: "/save/b", AllowNonRestored: true}},
		{"?savepointPath=/save/b&allowNonRestoredState=true", `{"savepointPath": "/save/a", "allowNonRestoredState": false}`, graph.Restore{Path: "/save/a"}},
	} {
		if r := run(c.query, c.body); r.StatusCode != http.StatusOK {
			t.Errorf("%s %s: %d %s", c.query, c.body, r.StatusCode, r.body)
			continue
		}
		if got := f.cluster.submitted[len(f.cluster.submitted)-1].Restore; got != c.want {
			t.Errorf("%s %s: %+v, want %+v", c.query, c.body, got, c.want)
		}
	}
	for body, want := range map[string]string{
		`{"savepointPath": "/etc"}`:                               "is not below one of",
		`{"savepointPath": "/save/a", "claimMode": "LEGACY"}`:     "NO_CLAIM or CLAIM",
		`{"savepointPath": "/save/a", "allowNonRestoredState":1}`: "true or false",
	} {
		run("", body).wantError(t, http.StatusBadRequest, want)
	}
	run("?allowNonRestoredState=perhaps", "").wantError(t, http.StatusBadRequest, "true or false")
}
