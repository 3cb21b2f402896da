package dispatcher

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

// A client requests a savepoint, a checkpoint, a rescale or a disposal, and polls for the outcome by trigger ID. The
// operation is stored in the registry before it is acknowledged, and its outcome later, so that any leader can answer.
// One that was in progress when its leader was lost has failed, unless it is a savepoint whose pointer was stored.

const (
	// disposals replaces the job ID in the keys of savepoint disposals, which belong to no job.
	disposals = "disposal"
	// maxOperations limits the stored operations. Beyond it, the oldest finished ones are deleted.
	maxOperations = 1000
	// The delay between two polls for an operation's outcome doubles from pollMin to pollMax.
	pollMin, pollMax = 20 * time.Millisecond, 500 * time.Millisecond
	// storePatience is how long the answer with an outcome waits for the registry.
	storePatience = 2 * time.Second
)

// outcomeFunc returns an operation's current state. A NotFound error means that the JobMaster running it was lost.
type outcomeFunc func(ctx context.Context) (*pb.RequestCheckpointOperationResponse, error)

func operationKey(job []byte, trigger string) *pb.RegistryKey {
	if len(job) == 0 {
		return registry.OperationKey(disposals, trigger)
	}
	return registry.OperationKey(hex.EncodeToString(job), trigger)
}

// registered returns the entry of an operation, nil if there is none.
func (d *Dispatcher) registered(ctx context.Context, key *pb.RegistryKey) (*pb.RegisteredOperation, error) {
	entries, err := d.ledger.read(ctx, &pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName()})
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	o := &pb.RegisteredOperation{}
	return o, registry.Decode(entries[0], o)
}

// beginOperation returns once the start of an operation is stored, so that the client can rely on getting an outcome.
// The outcome is stored later, whether or not the client waits. A concurrent duplicate request joins the first one.
func (d *Dispatcher) beginOperation(ctx context.Context, key *pb.RegistryKey, subject string, outcome outcomeFunc) error {
	const op = "store operation"
	stored := make(chan error, 1)
	d.endpoint.Run(func() {
		rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
			return struct{}{}, d.register(ctx, key, &pb.RegisteredOperation{Subject: subject}, registry.Absent(key))
		}, func(_ struct{}, err error) {
			if err == nil {
				d.trackOutcome(key, subject, outcome)
			} else if core.KindOf(err) == core.Conflict {
				err = nil
			}
			stored <- fencedToUnavailable(op, key.GetName(), err)
		})
	})
	return d.awaitStored(ctx, op, key.GetName(), stored)
}

// register stores an operation's entry, and deletes finished operations that have expired or exceed maxOperations.
func (d *Dispatcher) register(ctx context.Context, key *pb.RegistryKey, o *pb.RegisteredOperation, checks ...*pb.RegistryCheck) error {
	now := d.now()
	o.AtMillis = now.UnixMilli()
	entries, err := d.ledger.read(ctx, &pb.ReadEntriesRequest{Kind: key.GetKind(), Stale: true})
	if err != nil {
		return err
	}
	slices.SortFunc(entries, func(a, b *pb.RegistryEntry) int { return cmp.Compare(a.GetRevision(), b.GetRevision()) })
	cmd := registry.NewCommand(d.ledger.epoch)
	cmd.Checks = checks
	cmd.Operations = []*pb.RegistryOperation{registry.Put(key, o)}
	for i, e := range entries {
		old := &pb.RegisteredOperation{}
		if e.GetKey().GetName() == key.GetName() || registry.Decode(e, old) == nil && !old.GetOutcome().GetDone() {
			continue
		}
		if now.Sub(time.UnixMilli(old.GetAtMillis())) > d.cfg.OperationExpiration || i < len(entries)-maxOperations {
			cmd.Operations = append(cmd.Operations, registry.Delete(e.GetKey()))
		}
	}
	_, err = d.ledger.commit(ctx, cmd, nil)
	return err
}

// trackOutcome polls an operation until it is done, and then stores its outcome.
func (d *Dispatcher) trackOutcome(key *pb.RegistryKey, subject string, outcome outcomeFunc) {
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		backoff := retry.NewBackoff(pollMin, pollMax)
		for {
			o, err := outcome(ctx)
			if core.KindOf(err) == core.NotFound && err != nil {
				// A client may have learned the outcome before the JobMaster was replaced.
				return struct{}{}, d.storeIfPending(ctx, key, lostOperation(key.GetName(), d.now()))
			}
			if err != nil || !o.GetDone() {
				if backoff.Wait(ctx) == nil {
					continue
				}
				return struct{}{}, nil // the next leader continues it
			}
			return struct{}{}, d.storeOutcome(ctx, key, subject, o)
		}
	}, func(_ struct{}, err error) {
		if err != nil && core.KindOf(err) != core.Fenced {
			d.log.Warn("what became of an operation was not stored", "operation", key.GetName(), "error", err)
		}
	})
}

func (d *Dispatcher) storeOutcome(
	ctx context.Context, key *pb.RegistryKey, subject string, o *pb.RequestCheckpointOperationResponse,
	checks ...*pb.RegistryCheck,
) error {
	o = proto.CloneOf(o) // a client gets the whole failure
	if f := o.GetFailure(); f != nil {
		f.Message, f.Stack = truncateFailure(f.GetMessage()), truncateFailure(f.GetStack())
	}
	return d.register(ctx, key, &pb.RegisteredOperation{Subject: subject, Outcome: o}, checks...)
}

// storeIfPending stores an outcome, unless the operation is unknown or already has one.
func (d *Dispatcher) storeIfPending(
	ctx context.Context, key *pb.RegistryKey, o *pb.RequestCheckpointOperationResponse,
) error {
	entries, err := d.ledger.read(ctx, &pb.ReadEntriesRequest{Kind: key.GetKind(), Name: key.GetName()})
	if err != nil || len(entries) == 0 {
		return err
	}
	stored := &pb.RegisteredOperation{}
	if err := registry.Decode(entries[0], stored); err != nil || stored.GetOutcome().GetDone() {
		return err
	}
	err = d.storeOutcome(ctx, key, stored.GetSubject(), o, registry.Unchanged(key, entries[0].GetRevision()))
	if core.KindOf(err) == core.Conflict {
		return nil
	}
	return err
}

// storeBeforeAnswer stores an outcome that a client is about to learn, so that the next leader does not report it as
// lost. The outcome is true even if that fails, so the client still gets it, and trackOutcome goes on trying.
func (d *Dispatcher) storeBeforeAnswer(
	ctx context.Context, key *pb.RegistryKey, o *pb.RequestCheckpointOperationResponse,
) {
	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	_ = d.storeIfPending(ctx, key, o)
}

func lostOperation(id string, now time.Time) *pb.RequestCheckpointOperationResponse {
	f := scheduler.FailureOf(core.E("carry out operation", core.Unavailable, id,
		errors.New("the JobManager that did it was lost before it was complete: repeat the command, or "+
			"the REST request with another trigger ID")), now)
	return operationToProto(scheduler.CheckpointOperation{Done: true, Failure: &f})
}

// recoverOperation resumes tracking an operation that was in progress under an earlier leader.
func (d *Dispatcher) recoverOperation(e *pb.RegistryEntry) {
	o := &pb.RegisteredOperation{}
	if err := registry.Decode(e, o); err != nil {
		d.log.Error("an operation cannot be read", "operation", e.GetKey().GetName(), "error", err)
		return
	}
	if o.GetOutcome().GetDone() {
		return
	}
	of, trigger, _ := strings.Cut(e.GetKey().GetName(), "/")
	job, err := hex.DecodeString(of)
	d.trackOutcome(e.GetKey(), o.GetSubject(), func(ctx context.Context) (*pb.RequestCheckpointOperationResponse, error) {
		if err != nil {
			return nil, core.E("look up operation", core.NotFound, trigger, errors.New("it was of no job"))
		}
		return d.operationOfJob(ctx, job, trigger)
	})
}

// RequestCheckpointOperation returns the state of a TriggerCheckpoint, RescaleJob, UpgradeJob or DisposeSavepoint.
func (d *Dispatcher) RequestCheckpointOperation(ctx context.Context, in *pb.RequestCheckpointOperationRequest) (*pb.RequestCheckpointOperationResponse, error) {
	var unknown error = core.E("request operation", core.NotFound, in.GetTriggerId(), errors.New("the trigger id is unknown or has expired"))
	if len(in.GetJobId()) > 0 {
		out, err := d.operationOfJob(ctx, in.GetJobId(), in.GetTriggerId())
		if out.GetDone() {
			d.storeBeforeAnswer(ctx, operationKey(in.GetJobId(), in.GetTriggerId()), out)
		}
		if err == nil || core.KindOf(err) == core.Invalid {
			return out, err
		}
		unknown = err
	} else if err := d.awaitRecovery(ctx, "request operation", in.GetTriggerId()); err != nil {
		return nil, err
	}
	o, err := d.registered(ctx, operationKey(in.GetJobId(), in.GetTriggerId()))
	switch {
	case err != nil:
		return nil, err
	case o == nil:
		return nil, unknown
	case o.GetOutcome() == nil:
		return &pb.RequestCheckpointOperationResponse{}, nil
	}
	return o.GetOutcome(), nil
}
