package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// endingGrace is how long a submission waits for the end of the job that has one of its names. The client may have
// heard of that end before the Dispatcher.
const endingGrace = 3 * time.Second

// servicesOf returns the views and pushed inputs of a job.
func servicesOf(job *graph.JobGraph) (names []servicewire.Name) {
	add := func(kind servicewire.Kind, name string) {
		if name != "" {
			names = append(names, servicewire.Name{Kind: kind, Text: name})
		}
	}
	for i := range job.Vertices {
		for _, op := range job.Vertices[i].Operators {
			add(servicewire.Input, op.Input)
			add(servicewire.View, op.View)
		}
	}
	return names
}

// serviceEntries returns the names that the views and pushed inputs of graphs have among the topics.
func serviceEntries(jobs ...*graph.JobGraph) map[string]bool {
	entries := map[string]bool{}
	for _, job := range jobs {
		for _, name := range servicesOf(job) {
			entries[name.Entry()] = true
		}
	}
	return entries
}

// takenName is a view or input of a new job that another job has.
type takenName struct {
	ended   <-chan struct{} // of that job
	refusal error
}

// takenNames returns those of a job that is being submitted.
func (d *Dispatcher) takenNames(job *graph.JobGraph) (taken []takenName) {
	for _, name := range servicesOf(job) {
		for _, r := range d.runners {
			isOther := r.id != job.ID && job.RefillOf == core.JobID{} && r.job.RefillOf == core.JobID{}
			if isOther && r.final == nil && !r.cancel.Load() && slices.Contains(servicesOf(r.job), name) {
				taken = append(taken, takenName{r.ended, core.E("", core.Invalid, "", fmt.Errorf("job %q (%s) is "+
					"running, and has the %s: upgrade or stop that job, or give this program's %s another name",
					r.job.Name, r.id, name, name.Kind))})
			}
		}
	}
	return taken
}

// awaitNames refuses a submission unless the jobs that have its names end at once. It runs on any goroutine.
func awaitNames(ctx context.Context, taken []takenName) error {
	ctx, cancel := context.WithTimeout(ctx, endingGrace)
	defer cancel()
	var refusals []error
	for _, name := range taken {
		select {
		case <-name.ended:
		case <-ctx.Done():
		}
		select { // Once the grace is over, both cases above are ready for a job that has ended.
		case <-name.ended:
		default:
			refusals = append(refusals, name.refusal)
		}
	}
	return errors.Join(refusals...)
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
