package sqljob

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/conf"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

func TestASnapshotThatIsStillSetStartsOnlyItsOwnJobs(t *testing.T) {
	read := func(_ context.Context, snapshot string) (*pb.CheckpointMetadata, error) {
		if snapshot != "of a and b" {
			return nil, errors.New("no access")
		}
		operators := []*pb.OperatorRef{{Uid: "source"}, {Uid: "a"}, {Uid: "b"}}
		return &pb.CheckpointMetadata{Vertices: []*pb.VertexSnapshot{{Operators: operators}}}, nil
	}
	starts := Starts{}
	for i, step := range []struct {
		job     *Start
		refusal string
	}{
		{nil, ""},
		{&Start{Setting{"of a and b", 1}, []string{"a"}, false}, ""},
		{&Start{Setting{"of a and b", 1}, []string{"c"}, false}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 1}, []string{"c"}, false}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 1}, []string{"b"}, false}, ""},
		{&Start{Setting{"of a and b", 1}, []string{"a", "c"}, false}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 2}, []string{"c"}, false}, ""}, // The user has set it again.
		{&Start{Setting{"of a and b", 2}, []string{"d"}, false}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 1}, []string{"c"}, false}, "it has not taken that snapshot"},
		{&Start{Setting{"remote", 3}, []string{"a"}, false}, ""},
		{&Start{Setting{"remote", 3}, []string{"a"}, false}, ""},
		{
			&Start{Setting{"remote", 3}, []string{"b"}, false},
			"it is not known whether it has taken that snapshot (no access)",
		},
	} {
		err := starts.Admit(t.Context(), step.job, nil, read)
		if (err == nil) != (step.refusal == "") || !strings.Contains(fmt.Sprint(err), step.refusal) {
			t.Errorf("step %d: got %v, want %q", i, err, step.refusal)
		}
	}
}

func TestAQueryKeepsOnlyTheSnapshotOfAQuery(t *testing.T) {
	read := func(_ context.Context, sink string) (*pb.CheckpointMetadata, error) {
		if sink == "remote" {
			return nil, errors.New("no access")
		}
		return &pb.CheckpointMetadata{Vertices: []*pb.VertexSnapshot{{Operators: []*pb.OperatorRef{{Uid: sink}}}}}, nil
	}
	starts := Starts{{"remote", 2}: {"a"}}
	for setting, want := range map[Setting]string{
		{"result", 1}: "result", {"a", 1}: "", {"remote", 1}: "remote", {"remote", 2}: "",
	} {
		settings := map[string]string{conf.ExecutionStateRecoveryPath.Key: setting.Snapshot}
		err := starts.Admit(t.Context(), &Start{setting, []string{"result"}, true}, settings, read)
		got := conf.ExecutionStateRecoveryPath.In(settings)
		if err != nil || got != want {
			t.Errorf("%v: the query starts from %q, want %q: %v", setting, got, want, err)
		}
	}
}
