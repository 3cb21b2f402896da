package registry

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/contract"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// maxTopicValue limits the size of a topic entry. Schemas are the largest part of such entries.
const maxTopicValue = 256 << 10

const maxTopicLease = 24 * time.Hour

// TopicOwner returns the job that owns a topic, from the field "job" of the topic's JSON value.
func TopicOwner(value []byte) (core.JobID, error) {
	var v struct {
		Job core.JobID `json:"job"`
	}
	err := json.Unmarshal(value, &v)
	if err == nil && v.Job == (core.JobID{}) {
		err = errors.New("it names no job")
	}
	return v.Job, err
}

// TopicLease returns for how long a topic outlives its last change, 0 if the entry has no lease.
func TopicLease(value []byte) time.Duration {
	var v struct {
		Millis int64 `json:"lease-millis"`
	}
	_ = json.Unmarshal(value, &v) // an unreadable value has no lease
	return time.Duration(min(max(v.Millis, 0), maxTopicLease.Milliseconds())) * time.Millisecond
}

// Topics is the restricted view of the registry that a job's user code gets. It can read Job Pipeline topics, and write
// on behalf of the job until the job ends. A leftover task therefore cannot recreate topics that the Dispatcher has
// deleted.
//
// A topic, its children and its contract belong to the job that its value names (TopicOwner). A command that changes
// any of them must include a check of the topic's revision.
type Topics struct {
	Registry
	Namespace string // of topics, as in TopicKey
	Job       core.JobID
	// Remote says that the job runs on another cluster. It must lease its topics, and may delete those of other remote
	// jobs, whose leases it has seen expire.
	Remote bool
}

// Read implements Registry.
func (t *Topics) Read(ctx context.Context, in *pb.ReadEntriesRequest) ([]*pb.RegistryEntry, int64, error) {
	if in.GetKind() != pb.RegistryKind_REGISTRY_KIND_TOPIC {
		return nil, 0, t.refuse("read", "%s entries", KindName(in.GetKind()))
	}
	return t.Registry.Read(ctx, in)
}

// Watch implements Registry.
func (t *Topics) Watch(ctx context.Context, in *pb.WatchEntriesRequest) (*pb.WatchEntriesResponse, error) {
	if in.GetKind() != pb.RegistryKind_REGISTRY_KIND_TOPIC {
		return nil, t.refuse("watch", "%s entries", KindName(in.GetKind()))
	}
	return t.Registry.Watch(ctx, in)
}

// Commit implements Registry.
func (t *Topics) Commit(ctx context.Context, cmd *pb.RegistryCommand) (int64, error) {
	if err := Prepare(cmd); err != nil {
		return 0, err
	}
	if err := t.mayCommit(ctx, cmd); err != nil {
		return 0, err
	}
	if t.Remote {
		return t.Registry.Commit(ctx, cmd)
	}
	cmd = proto.CloneOf(cmd)
	checks := cmd.GetChecks()
	for {
		running, _, err := t.Registry.Read(ctx, &pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_JOB, Name: t.Job.String(), NamesOnly: true})
		if err != nil {
			return 0, err
		}
		if len(running) == 0 {
			return 0, core.E("change topic for job", core.NotFound, t.Job.String(), errors.New("the job has ended"))
		}
		cmd.Checks = append(slices.Clip(checks), Unchanged(running[0].GetKey(), running[0].GetRevision()))
		revision, err := t.Registry.Commit(ctx, cmd)
		conflicts, is := Conflicts(err)
		if !is {
			return revision, err
		}
		// The job's own entry changes now and then, which is no concern of the caller.
		conflicts = slices.DeleteFunc(conflicts, func(e *pb.RegistryEntry) bool { return e.GetKey().GetKind() == pb.RegistryKind_REGISTRY_KIND_JOB })
		if len(conflicts) > 0 {
			return revision, core.E("commit", core.Conflict, "", &ConflictError{conflicts})
		}
		// Derive the next ID deterministically, so that a caller's retry replays the same IDs and outcomes.
		next := sha256.Sum256(cmd.GetId())
		cmd.Id = next[:len(commandID{})]
	}
}

// mayCommit rejects a command that changes entries which the job must not change.
func (t *Topics) mayCommit(ctx context.Context, cmd *pb.RegistryCommand) error {
	if cmd.GetEpoch() != 0 {
		return t.refuse("commit", "commands of a leader session")
	}
	read := make(map[string]int64, len(cmd.GetChecks()))
	for _, c := range cmd.GetChecks() {
		if c.GetKey().GetKind() != pb.RegistryKind_REGISTRY_KIND_TOPIC {
			return t.refuse("check", "%s entries", KindName(c.GetKey().GetKind()))
		}
		read[c.GetKey().GetName()] = c.GetRevision()
	}
	owned := make(map[string]bool)
	for _, op := range cmd.GetOperations() {
		key := op.GetKey()
		if key.GetKind() != pb.RegistryKind_REGISTRY_KIND_TOPIC {
			return t.refuse("change", "%s entries", KindName(key.GetKind()))
		}
		below, ok := strings.CutPrefix(key.GetName(), TopicKey(t.Namespace).GetName()+"/")
		name, subtask, _ := strings.Cut(below, "/")
		name, isContract := contract.TopicOf(name)
		isTopic := subtask == "" && !isContract
		topic := TopicKey(t.Namespace, name)
		revision, checked := read[topic.GetName()]
		switch {
		case !ok || strings.Contains(subtask, "/") || isContract && subtask != "":
			return t.refuse("change", "%q, which is neither a topic in %q nor a subtask of one", key.GetName(), t.Namespace)
		case !checked || revision == 0 && !isTopic:
			return t.refuse("change", "%q without a check of its topic", key.GetName())
		case len(op.GetPut()) > maxTopicValue:
			return core.E("change topic", core.TooLarge, key.GetName(), fmt.Errorf("%d bytes, at most %d are allowed", len(op.GetPut()), maxTopicValue))
		case isTopic && op.GetDelete() != nil:
			return t.refuse("delete", "topic %q with what is below it", name)
		}
		_, puts := op.GetChange().(*pb.RegistryOperation_Put)
		if puts && isTopic {
			if t.Remote && TopicLease(op.GetPut()) == 0 {
				return t.refuse("publish", "topic %q without a lease", name)
			}
			if owner, err := TopicOwner(op.GetPut()); err != nil || owner != t.Job {
				return t.refuse("publish", "topic %q for another job than itself", name)
			}
		}
		if revision == 0 || owned[name] {
			continue
		}
		if err := t.owns(ctx, topic, revision, puts || isContract); err != nil {
			return err
		}
		owned[name] = puts || !t.Remote
	}
	return nil
}

// owns returns an error unless the job owns the topic at the given revision. If the topic has changed since, owns
// leaves the decision to the command's revision check, so that a retried command gets its original outcome.
func (t *Topics) owns(ctx context.Context, topic *pb.RegistryKey, revision int64, puts bool) error {
	now, latest, err := t.Registry.Read(ctx, &pb.ReadEntriesRequest{Kind: topic.GetKind(), Name: topic.GetName()})
	if err != nil {
		return err
	}
	if revision > latest {
		return t.refuse("change", "topic %q by a revision that is still to come", topic.GetName())
	}
	if len(now) == 0 || now[0].GetRevision() != revision {
		return nil
	}
	owner, err := TopicOwner(now[0].GetValue())
	allowed := err == nil && owner == t.Job
	if t.Remote {
		allowed = TopicLease(now[0].GetValue()) > 0 && (allowed || !puts)
	}
	if !allowed {
		return t.refuse("change", "topic %q, which belongs to job %s", topic.GetName(), owner)
	}
	return nil
}

func (t *Topics) refuse(op, what string, args ...any) error {
	return core.E(op, core.PermissionDenied, "", fmt.Errorf("a program of job %s must not %s "+what, append([]any{t.Job, op}, args...)...))
}
