package registry

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Digest is a hash of the entries, the revision and the leader epoch. Replicas that have applied the same commands
// have the same one. Members of different releases compare it, so its definition must not change.
func (r *Replica) Digest() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return hashOf(r.fsm.sum, uint64(r.fsm.revision), uint64(r.fsm.leader.GetEpoch()))
}

func entrySum(e *pb.RegistryEntry) uint64 {
	return hashOf(uint64(e.GetKey().GetKind()), xxhash.Sum64String(e.GetKey().GetName()), xxhash.Sum64(e.GetValue()),
		uint64(e.GetRevision()), uint64(e.GetCreated()))
}

func hashOf(words ...uint64) uint64 {
	b := make([]byte, 0, 64)
	for _, w := range words {
		b = binary.LittleEndian.AppendUint64(b, w)
	}
	return xxhash.Sum64(b)
}
