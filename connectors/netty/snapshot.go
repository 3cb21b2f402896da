package netty

import (
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// A table is a topic of upserts whose publisher can repeat its current rows. Such a snapshot is a part of the log, so
// it is retained, rolled back and rescaled like any records, but it is sent only to sources that ask for one.

// markSnapshot adds a frame that begins or ends a snapshot.
func (s *NettySink[T]) markSnapshot(mark uint64) {
	s.seal()
	s.flags = 0
	if mark == topicwire.SnapshotBegins {
		s.flags = topicwire.InSnapshot
	}
	s.server.append(entry{count: 1, at: s.ctx.Now().UnixMilli(), group: allGroups, wire: make([]byte, frame.HeaderSize)},
		frame.Header{Kind: frame.Watermark, Flags: topicwire.InSnapshot, Arg: mark, Epoch: uint64(s.epoch)})
	s.server.push()
}

// offerSnapshot ensures that a snapshot follows a source's positions. The subtasks of a new subscriber start at the
// same position, so they share one snapshot. The lock is held.
func (s *NettyServer) offerSnapshot(at []topicwire.Share) {
	if s.cfg.requestSnapshot != nil && (s.snapshotAt == 0 || topicwire.Beyond(at, s.snapshotAt-1)) {
		s.cfg.requestSnapshot()
	}
}
