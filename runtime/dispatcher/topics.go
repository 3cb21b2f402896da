package dispatcher

import (
	"context"
	"path"
	"slices"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// topicBatchSize is the maximum number of topic entries that one command deletes.
const topicBatchSize = 1000

// deleteTopics deletes the topics of an ended job, since crashed workers cannot do so. None is added meanwhile, because
// registry.Topics rejects topics of ended jobs. It is idempotent.
func (l fencedRegistry) deleteTopics(ctx context.Context, job core.JobID) error {
	// A stale read suffices: this member has applied the job's end, and so all earlier commands.
	entries, err := l.read(ctx, &pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_TOPIC, Stale: true})
	if err != nil {
		return err
	}
	var gone []*pb.RegistryOperation
	for _, e := range slices.Backward(topicsOf(job, entries, func(string) bool { return true })) { // children first
		gone = append(gone, registry.Delete(e.GetKey()))
	}
	for some := range slices.Chunk(gone, topicBatchSize) {
		cmd := registry.NewCommand(l.epoch)
		cmd.Operations = some
		if _, err := l.commit(ctx, cmd, nil); err != nil {
			return err
		}
	}
	return nil
}

// topicsOf returns the entries of the job's topics that match, each before its children.
func topicsOf(job core.JobID, entries []*pb.RegistryEntry, matches func(topic string) bool) (own []*pb.RegistryEntry) {
	topics := make(map[string]bool)
	for _, e := range entries { // entries are sorted, so a topic precedes its children
		name := e.GetKey().GetName()
		if !topics[path.Dir(name)] {
			owner, err := registry.TopicOwner(e.GetValue())
			if err != nil || owner != job || !matches(name) {
				continue
			}
			topics[name] = true
		}
		own = append(own, e)
	}
	return own
}
