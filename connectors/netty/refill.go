package netty

import (
	"slices"

	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

// forRefill returns the options for a source in a temporary job that refills state. The publisher forgets this source
// when it leaves, so it needs no cleanup, and the source fails if it loses changes of a table. The new version of the
// job then resumes from its position under the job's own subscriber name.
func (o options) forRefill(pins bool) options {
	o.name, o.delivery, o.missing, o.pins = "", AtMostOnce, FailOnMissing, pins
	if o.reading != nil {
		o.reading = new(*o.reading)
		o.reading.Temporary = true
	}
	return o
}

// Follow implements refill.Follower.
func (s *batchSource[T]) Follow(positions [][]byte) (err error) {
	s.followed, err = subscription.ParsePositions(positions)
	return err
}

// HasFollowed implements refill.Follower.
func (s *batchSource[T]) HasFollowed() bool { return s.reader.HasRead(s.followed) }

// precedesSnapshot reports whether a stream had ended before a source took its snapshot of the table. After a refill,
// the source must not get what its predecessor of the same name has left unread there.
func (s *NettyServer) precedesSnapshot(j *journal, in *hello) bool {
	return s.cfg.requestSnapshot != nil && j.sealed && !in.Snapshot && len(in.Streams) > 0 &&
		!slices.ContainsFunc(in.Streams, func(st topicwire.Shares) bool { return st.ID.Era <= j.id.Era })
}
