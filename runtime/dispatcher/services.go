package dispatcher

import (
	"context"
	"path"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// serviceEntries returns the names that the views and pushed inputs of graphs have among the topics.
func serviceEntries(jobs ...*graph.JobGraph) map[string]bool {
	entries := map[string]bool{}
	add := func(kind servicewire.Kind, name string) {
		if name != "" {
			entries[servicewire.Name{Kind: kind, Text: name}.Entry()] = true
		}
	}
	for _, job := range jobs {
		for i := range job.Vertices {
			for _, op := range job.Vertices[i].Operators {
				add(servicewire.Input, op.Input)
				add(servicewire.View, op.View)
			}
		}
	}
	return entries
}

// releaseServices deletes the entries of the views and inputs that a job no longer has after a move. Clients would
// otherwise wait for their tasks.
func (d *Dispatcher) releaseServices(r *jobManagerRunner) {
	report := func(_ int64, err error) {
		if err != nil && core.KindOf(err) != core.Conflict {
			d.log.Warn("a removed view or input keeps its name until the job ends", logJob, r.id, "error", err)
		}
	}
	rpc.Await(d.endpoint, func(ctx context.Context) ([]*pb.RegistryEntry, error) {
		return d.ledger.read(ctx, &pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_TOPIC})
	}, func(entries []*pb.RegistryEntry, err error) {
		report(0, err)
		kept := serviceEntries(r.job)
		if r.move != nil {
			kept = serviceEntries(r.move.from, r.move.to)
		}
		cmd := registry.NewCommand(d.ledger.epoch)
		isRemoved := func(topic string) bool { return servicewire.IsEntry(path.Base(topic)) && !kept[path.Base(topic)] }
		for _, e := range slices.Backward(topicsOf(r.id, entries, isRemoved)) {
			// A task of a later move may register again before the deletion.
			cmd.Checks = append(cmd.Checks, registry.Unchanged(e.GetKey(), e.GetRevision()))
			cmd.Operations = append(cmd.Operations, registry.Delete(e.GetKey()))
		}
		if len(cmd.Operations) > 0 {
			commit := func(ctx context.Context) (int64, error) { return d.ledger.commit(ctx, cmd, nil) }
			rpc.Await(d.endpoint, commit, report)
		}
	})
}
