package main

import (
	"encoding/json"
	"fmt"
	"net"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/internal/control/contract"
	"github.com/flink-go/flink-go/internal/transport/certs"
	"github.com/flink-go/flink-go/rpc/wire"
	"github.com/flink-go/flink-go/runtime/registry"
)

// fillRegistry commits as many empty commands as the registry remembers. Otherwise the memory for their outcomes would
// grow for longer than a soak lasts, and look like a leak.
func (r *run) fillRegistry() error {
	certificates, err := certs.Open(certs.Config{Keystore: "new", Self: certs.Identity{Role: certs.TaskManager}})
	if err != nil {
		return fmt.Errorf("fill the registry: %w", err)
	}
	listener, err := new(net.ListenConfig).Listen(r.ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("fill the registry: %w", err)
	}
	service := wire.NewService(listener, wire.Options{Certificates: certificates})
	defer service.Close()
	client := registry.NewClient(service, "jm1:6123", "jm2:6123", "jm3:6123")
	commits, ctx := errgroup.WithContext(r.ctx)
	commits.SetLimit(64) // Raft writes concurrent commands to the disk together.
	for i := 0; i < registry.Remembered && ctx.Err() == nil; i++ {
		commits.Go(func() error {
			_, err := client.Commit(ctx, registry.NewCommand(0))
			return err
		})
	}
	if err := commits.Wait(); err != nil {
		return fmt.Errorf("fill the registry: %w", err)
	}
	r.log("the registry remembers %d commands", registry.Remembered)
	return nil
}

func (r *run) measureRegistry() error {
	out, err := r.query("registry", "ls", "--json")
	if err != nil {
		return err
	}
	var entries []rest.RegistryEntry
	if err := json.Unmarshal([]byte(out), &entries); err != nil {
		return fmt.Errorf("read the list of the registry's entries: %w", err)
	}
	r.usage.add("registry", "old entries", r.firstSeen.countOld(entries, time.Now()))
	return nil
}

// oldAge is more than the registry keeps the outcome of an operation, or the subscription of a dropped table. The
// number of younger entries follows the speed of the soak, which depends on the machine's load.
const oldAge = 15 * time.Minute

// entryID tells an entry from an earlier one of the same name.
type entryID struct {
	kind, name string
	created    int64
}

// firstSeen has the time at which each entry of the registry was first listed.
type firstSeen map[entryID]time.Time

// countOld leaves out contracts, because each outlives its topic by a week.
func (f firstSeen) countOld(entries []rest.RegistryEntry, now time.Time) (n int64) {
	for _, e := range entries {
		id := entryID{e.Kind, e.Name, e.Created}
		if f[id].IsZero() {
			f[id] = now
		}
		_, isContract := contract.TopicOf(path.Base(e.Name))
		if !isContract && now.Sub(f[id]) > oldAge {
			n++
		}
	}
	return n
}
