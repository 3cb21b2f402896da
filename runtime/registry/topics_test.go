package registry

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/contract"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// forJobs returns a registry with two running jobs, and the Topics view of each.
func forJobs(t *testing.T) (m *Memory, first, second *Topics) {
	t.Helper()
	m = NewMemory()
	a, b := core.JobID{1}, core.JobID{2}
	commit(t, m, command(0, Put(JobKey(a), &pb.RegisteredJob{}), Put(JobKey(b), &pb.RegisteredJob{})))
	return m, &Topics{Registry: m, Namespace: "/ns", Job: a}, &Topics{Registry: m, Namespace: "/ns", Job: b}
}

func commit(t *testing.T, r Registry, cmd *pb.RegistryCommand) int64 {
	t.Helper()
	revision, err := r.Commit(t.Context(), cmd)
	if err != nil {
		t.Fatal(err)
	}
	return revision
}

func checked(cmd *pb.RegistryCommand, checks ...*pb.RegistryCheck) *pb.RegistryCommand {
	cmd.Checks = checks
	return cmd
}

func ownedBy(job core.JobID) []byte { return []byte(`{"job":"` + job.String() + `"}`) }

func TestAJobWritesItsOwnTopicsOnly(t *testing.T) {
	m, first, second := forJobs(t)
	node, subtask := TopicKey("ns", "orders"), TopicKey("ns", "orders", "parallel-0")
	at := commit(t, first, checked(command(0, PutBytes(node, ownedBy(first.Job))), Absent(node)))
	commit(t, first, checked(command(0, PutBytes(subtask, []byte("here"))), Unchanged(node, at), Absent(subtask)))
	terms, unpublished := TopicKey("ns", contract.EntryOf("orders")), TopicKey("ns", contract.EntryOf("new"))
	commit(t, first, checked(command(0, PutBytes(terms, []byte("{}"))), Unchanged(node, at)))
	for what, cmd := range map[string]*pb.RegistryCommand{
		"another's contract":           checked(command(0, Delete(terms)), Unchanged(node, at)),
		"a contract without topic":     checked(command(0, PutBytes(unpublished, nil)), Absent(TopicKey("ns", "new"))),
		"another's topic":              checked(command(0, PutBytes(node, ownedBy(second.Job))), Unchanged(node, at)),
		"another's subtask":            checked(command(0, Delete(subtask)), Unchanged(node, at)),
		"a revision to come":           checked(command(0, PutBytes(subtask, []byte("x"))), Unchanged(node, at+9)),
		"no check":                     command(0, Delete(subtask)),
		"a subtask without topic":      checked(command(0, PutBytes(TopicKey("ns", "new", "parallel-0"), nil)), Absent(TopicKey("ns", "new"))),
		"a topic in another's name":    checked(command(0, PutBytes(TopicKey("ns", "new"), ownedBy(first.Job))), Absent(TopicKey("ns", "new"))),
		"a topic in nobody's name":     checked(command(0, PutBytes(TopicKey("ns", "new"), []byte("{}"))), Absent(TopicKey("ns", "new"))),
		"another namespace":            checked(command(0, PutBytes(TopicKey("other", "new"), ownedBy(second.Job))), Absent(TopicKey("other", "new"))),
		"another kind":                 command(0, Delete(JobKey(first.Job))),
		"a check of another kind":      checked(command(0), Absent(JobKey(first.Job))),
		"the epoch of a leader":        command(7),
		"too much":                     checked(command(0, PutBytes(TopicKey("ns", "new"), make([]byte, maxTopicValue+1))), Absent(TopicKey("ns", "new"))),
		"a topic with what is below":   checked(command(0, Delete(node)), Unchanged(node, at)),
		"something below of a subtask": checked(command(0, PutBytes(TopicKey("ns", "orders", "parallel-0", "x"), nil)), Unchanged(node, at)),
	} {
		before := m.replica.Revision()
		if _, err := second.Commit(t.Context(), cmd); core.KindOf(err) != core.PermissionDenied && core.KindOf(err) != core.TooLarge || m.replica.Revision() != before {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, _, err := second.Read(t.Context(), &pb.ReadEntriesRequest{Kind: JobKey(first.Job).GetKind()}); core.KindOf(err) != core.PermissionDenied {
		t.Errorf("jobs were read: %v", err)
	}
	if _, err := second.Watch(t.Context(), &pb.WatchEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_RESULT}); core.KindOf(err) != core.PermissionDenied {
		t.Errorf("results were watched: %v", err)
	}
	if got, _, err := second.Read(t.Context(), &pb.ReadEntriesRequest{Kind: topics}); err != nil || len(got) != 3 {
		t.Errorf("topics: %v, %v", got, err)
	}
}

// Leftover tasks of a job that has ended cannot create topics.
func TestEndedJobCannotWriteTopics(t *testing.T) {
	m, first, _ := forJobs(t)
	node := TopicKey("ns", "orders")
	commit(t, m, command(0, Delete(JobKey(first.Job))))
	if _, err := first.Commit(t.Context(), checked(command(0, PutBytes(node, ownedBy(first.Job))), Absent(node))); core.KindOf(err) != core.NotFound {
		t.Errorf("a topic of an ended job: %v", err)
	}
	if e := m.replica.fsm.Entry(node); e != nil {
		t.Errorf("there is %v", e)
	}
}

// A retried command gets its original outcome, even if the response was lost and the job's entry changed meanwhile.
func TestTopicCommitIsIdempotent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, first, _ := forJobs(t)
		node := TopicKey("ns", "orders")
		commits := 0
		first.Registry = m.Through(func(_ context.Context, op string, call func()) error {
			if op != "commit" {
				call()
				return nil
			}
			if commits++; commits == 1 { // between reading the job's entry and committing
				commit(t, m, command(0, Put(JobKey(first.Job), &pb.RegisteredJob{Restarts: 1})))
			}
			call()
			if commits%2 == 0 {
				return core.E("commit", core.Unavailable, "", context.DeadlineExceeded)
			}
			return nil
		})
		cmd := checked(command(0, PutBytes(node, ownedBy(first.Job))), Absent(node))
		revision := commit(t, first, cmd)
		if again := commit(t, first, cmd); again != revision || m.replica.Revision() != revision {
			t.Errorf("revisions %d and %d, now %d", revision, again, m.replica.Revision())
		}
		_, err := first.Commit(t.Context(), checked(command(0, PutBytes(node, ownedBy(first.Job))), Absent(node)))
		if conflicts, is := Conflicts(err); !is || len(conflicts) != 1 || strings.Contains(err.Error(), "job ") {
			t.Errorf("a commit of what has changed: %v", err)
		}
	})
}
