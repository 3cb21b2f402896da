package netty

import (
	"fmt"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/engine/drops"
)

// permanent returns an error that restarting the job cannot fix.
func permanent(format string, args ...any) error {
	return stream.Permanent(fmt.Errorf(format, args...))
}

// classify marks registry errors as permanent if the request is invalid, and as refused if the credentials are.
func classify(err error) error {
	switch core.KindOf(err) {
	case core.Invalid, core.TooLarge:
		return stream.Permanent(err)
	case core.PermissionDenied:
		return stream.Refused(err)
	default:
		return err
	}
}

// errRestarted reports that the publisher has lost final records that the subscriber has already read.
func errRestarted(topic string) error {
	return permanent("topic %q: the publisher restarted without its state or from an older savepoint, so records would "+
		"be repeated: restore it from its latest savepoint, restart this job without state, or accept that with "+
		"netty.OnMissing or %s", topic, keyMissing)
}

// errNotRetained reports that the publisher has dropped records that the subscriber has yet to read.
func errNotRetained(records string, subtask int, topic string) error {
	return permanent("%s of subtask %d of topic %q are no longer retained: skip them with netty.OnMissing or %s, or "+
		"restart this job without state", records, subtask, topic, keyMissing)
}

// These log warnings that embedded programs show too. As variables they keep contextcheck from asking every caller for
// a context that logging does not need.
var notice, noticeWait = drops.Notice, drops.Waiting
