package netty

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/control/contract"
)

// contractStore is a RegisterServerHandler that keeps the contracts of topics, as those of HandlerOf do.
type contractStore interface{ Store() operator.Registry }

// Store implements contractStore.
func (h handler) Store() operator.Registry { return h.registry }

// storeOf returns nil for a handler that keeps no contracts.
func storeOf(h RegisterServerHandler) operator.Registry {
	switch h := h.(type) {
	case clusterHandler:
		return storeOf(h.RegisterServerHandler)
	case readOnly:
		return storeOf(h.RegisterServerHandler)
	case contractStore:
		return h.Store()
	}
	return nil
}

// readContract returns a topic's contract with its entry, whose Revision is 0 if there is none.
func readContract(
	ctx context.Context, h RegisterServerHandler, topic string,
) (c contract.Contract, entry operator.RegistryEntry, err error) {
	store := storeOf(h)
	if store == nil {
		return c, entry, nil
	}
	if entry, err = store.Read(ctx, contract.EntryOf(topic)); err == nil && entry.Revision != 0 {
		err = json.Unmarshal(entry.Value, &c)
	}
	if err != nil {
		err = fmt.Errorf("read the contract of topic %q: %w", topic, err)
	}
	return c, entry, err
}

// changeContract edits the contract of a topic that a job owns. One without subscribers is deleted.
func changeContract(
	ctx context.Context, h RegisterServerHandler, topic string, job core.JobID, edit func(*contract.Contract),
) error {
	store := storeOf(h)
	if store == nil {
		return nil
	}
	for {
		c, stored, err := readContract(ctx, h, topic)
		if err != nil {
			return err
		}
		edit(&c)
		change := operator.RegistryChange{Name: stored.Name, Revision: stored.Revision, Action: operator.RegistryDelete}
		if len(c.Subscribers) > 0 {
			change.Action = operator.RegistryPut
			change.Value, err = c.Encode()
		}
		if err != nil || bytes.Equal(stored.Value, change.Value) {
			return err
		}
		t, node, err := handler{store}.topic(ctx, topic)
		if err != nil {
			return err
		}
		if t == nil || t.Job != job {
			return fmt.Errorf("topic %q is not registered for this job", topic)
		}
		_, err = store.Commit(ctx, operator.RegistryChange{Name: topic, Revision: node.Revision}, change)
		if core.KindOf(err) != core.Conflict {
			return err
		}
	}
}
