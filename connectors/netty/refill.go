package netty

import "github.com/flink-go/flink-go/internal/control/subscription"

// forRefill returns the options for a source in a temporary job that refills state. The publisher retains nothing for
// this source, so it needs no cleanup, and the source fails if it loses changes of a table. The new version of the job
// then resumes from its position under the job's own subscriber name.
func (o options) forRefill() options {
	o.name, o.delivery, o.missing = "", AtMostOnce, FailOnMissing
	return o
}

// Follow implements refill.Follower.
func (s *batchSource[T]) Follow(positions [][]byte) (err error) {
	s.followed, err = subscription.ParsePositions(positions)
	return err
}

// HasFollowed implements refill.Follower.
func (s *batchSource[T]) HasFollowed() bool { return s.reader.HasRead(s.followed) }
