package sqljob

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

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
		{&Start{Setting{"of a and b", 1}, []string{"a"}}, ""},
		{&Start{Setting{"of a and b", 1}, []string{"c"}}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 1}, []string{"c"}}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 1}, []string{"b"}}, ""},
		{&Start{Setting{"of a and b", 1}, []string{"a", "c"}}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 2}, []string{"c"}}, ""}, // The user has set it again.
		{&Start{Setting{"of a and b", 2}, []string{"d"}}, "it has not taken that snapshot"},
		{&Start{Setting{"of a and b", 1}, []string{"c"}}, "it has not taken that snapshot"},
		{&Start{Setting{"remote", 3}, []string{"a"}}, ""},
		{&Start{Setting{"remote", 3}, []string{"a"}}, ""},
		{&Start{Setting{"remote", 3}, []string{"b"}}, "it is not known whether it has taken that snapshot (no access)"},
	} {
		err := starts.Admit(t.Context(), step.job, read)
		if (err == nil) != (step.refusal == "") || !strings.Contains(fmt.Sprint(err), step.refusal) {
			t.Errorf("step %d: got %v, want %q", i, err, step.refusal)
		}
	}
}
