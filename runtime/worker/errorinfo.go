package worker

import (
	"errors"
	"fmt"
	"strings"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/partition"
	"github.com/flink-go/flink-go/internal/engine/unreadable"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/network"
)

// maxMessage limits the size of a reported error message or stack, since a program may put anything into an error.
const maxMessage = 64 << 10

// ErrorInfo returns the wire form of err, or nil if err is nil.
func ErrorInfo(err error) *pb.ErrorInfo {
	if err == nil {
		return nil
	}
	info := &pb.ErrorInfo{Message: Clip(err.Error(), maxMessage), Kind: core.KindOf(err).String()}
	if f, ok := errors.AsType[*operator.Failure](err); ok {
		info.Stack = Clip(f.Stack, maxMessage)
		info.Kind = core.UserCode.String()
		err = f.Err
	}
	if lost, ok := errors.AsType[*partition.LostError](err); ok {
		info.Lost = &pb.PartitionLoss{Vertex: lost.Vertex.Bytes(), Subtask: int32(lost.Subtask), Damaged: lost.Damaged}
	}
	link, isLink := errors.AsType[*network.LinkError](err)
	if isLink {
		info.UnreachablePeer = link.Peer
	}
	switch { // the scheduler decides by the kind whether to restart
	case unreadable.Is(err):
		info.Kind, info.Message = core.Invalid.String(), info.Message+unreadable.Remedy
	case errors.As(err, new(*operator.PermanentError)):
		info.Kind = core.Invalid.String()
	case errors.As(err, new(*operator.RefusedError)):
		info.Kind = core.PermissionDenied.String()
	}
	state := sqlerr.State(err)
	for {
		next := errors.Unwrap(err)
		if next == nil {
			break
		}
		err = next
	}
	info.Type = fmt.Sprintf("%T", err)
	if state != "" {
		info.Type += sqlerr.Label + state
	}
	return info
}

// Clip replaces the middle of s with a note if s is longer than limit. Invalid UTF-8, such as a character that was cut,
// becomes "?", because protobuf refuses to encode it.
func Clip(s string, limit int) string {
	if len(s) > limit {
		half := limit / 2
		s = fmt.Sprintf("%s\n... %d bytes left out ...\n%s", s[:half], len(s)-2*half, s[len(s)-half:])
	}
	return strings.ToValidUTF8(s, "?")
}
