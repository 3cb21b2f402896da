package service

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/internal/engine/drops"
	"github.com/flink-go/flink-go/internal/engine/function"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// checksum is a stored format. Two of them tell their records apart only if they are of the same shape, because an
// upgrade that adds a field changes the sum of the same record.
type checksum struct{ Shape, Record uint32 }

// DropRepeats emits the first record of each ID, and remembers the ID for the given time. It warns of a later record
// that is not a copy of the first, because its sender has an acknowledgment for something that the job has not got.
func DropRepeats[T any](byID *stream.Keyed[string, T], remember time.Duration) *stream.Stream[T] {
	seen := state.NewValue[bool]("seen", state.TTL(remember))
	checksums := state.NewValue[checksum]("checksums", state.TTL(remember))
	described, _ := servicewire.ShapeOf(reflect.TypeFor[T]()) // The source reports a type that has no shape.
	shape := checksumOf(described)
	process := func(ctx *stream.Context[string, T], record T) error {
		_, isRepeat := seen.Get(ctx)
		if !isRepeat {
			seen.Set(ctx, true)
			checksums.Set(ctx, checksum{shape, checksumOf(record)})
			ctx.Emit(record)
			return nil
		}
		first, known := checksums.Get(ctx)
		if known && first.Shape == shape && first.Record != checksumOf(record) {
			reporter := drops.New(function.Operator(ctx.RuntimeContext), "numReusedIDRecordsDropped")
			reporter.Add(drops.ReusedID, 1, fmt.Errorf("ID %.100q", ctx.Key()))
		}
		return nil
	}
	return stream.ProcessFunc(byID, process, seen, checksums)
}

// checksumOf uses JSON, which is the same for equal maps. All records that JSON cannot encode count as equal.
func checksumOf(record any) uint32 {
	text, err := json.Marshal(record)
	if err != nil {
		return 0
	}
	return crc32.ChecksumIEEE(text)
}
