package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// NameTakenError says that another job has the name of a view or input. Package history knows it by its type's name.
type NameTakenError struct{ holder servicewire.Owner }

func (e *NameTakenError) Error() string {
	return fmt.Sprintf("job %q (%s) has that name: choose another, or upgrade or stop that job",
		e.holder.JobName, e.holder.Job)
}

// register claims a name for the job, and stores the entry of a subtask below it.
func register(ctx context.Context, op *operator.Context, name servicewire.Name, r *servicewire.Registration) error {
	for {
		done, err := registerStep(ctx, op, name, r)
		if err == nil && done {
			return nil
		} else if err != nil && core.KindOf(err) != core.Conflict {
			return fmt.Errorf("register %s: %w", name, err)
		}
	}
}

func registerStep(
	ctx context.Context, op *operator.Context, name servicewire.Name, r *servicewire.Registration,
) (done bool, _ error) {
	registry := op.Pipelines.Registry
	var holder servicewire.Owner
	claim, err := readEntry(ctx, registry, name.Entry(), &holder)
	switch {
	case err != nil:
		return false, err
	case claim.Revision == 0:
		return false, putEntry(ctx, registry, claim, servicewire.Owner{Job: op.Job, JobName: op.JobName})
	case holder.Job != op.Job:
		return false, stream.Permanent(&NameTakenError{holder})
	}
	var earlier servicewire.Registration
	subtask, err := readEntry(ctx, registry, name.Entry()+"/"+strconv.Itoa(op.Subtask), &earlier)
	if err != nil {
		return false, err
	} else if subtask.Revision != 0 && earlier.Attempt > r.Attempt {
		return false, errors.New("a later attempt has replaced this subtask")
	}
	return true, putEntry(ctx, registry, subtask, r, claim)
}

// readEntry decodes an entry if it exists, and returns the check that it is unchanged.
func readEntry(ctx context.Context, r operator.Registry, name string, into any) (operator.RegistryChange, error) {
	entry, err := r.Read(ctx, name)
	if err == nil && entry.Revision != 0 {
		err = json.Unmarshal(entry.Value, into)
	}
	return operator.RegistryChange{Name: name, Revision: entry.Revision}, err
}

func putEntry(
	ctx context.Context, r operator.Registry, entry operator.RegistryChange, value any, checks ...operator.RegistryChange,
) (err error) {
	entry.Action = operator.RegistryPut
	if entry.Value, err = json.Marshal(value); err == nil {
		_, err = r.Commit(ctx, append(checks, entry)...)
	}
	return err
}
