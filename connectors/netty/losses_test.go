package netty

import (
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
	"github.com/flink-go/flink-go/internal/control/subscription"
	"github.com/flink-go/flink-go/internal/transport/topicwire"
)

func TestLossesAreReportedOnce(t *testing.T) {
	in := &inbox{receiver: newReceiver(t, &hello{Delivery: AtLeastOnce, OnMissing: SkipToEarliest})}
	served := topicwire.StreamWelcome{Shares: []topicwire.Share{{Number: 9}}, Missing: &topicwire.Gap{First: 3, Last: 9}}
	in.connected(&subscription.Conn{Streams: []topicwire.StreamWelcome{served}})
	for range 2 {
		if err := in.subtasksEnded(map[topicwire.StreamID]subscription.End{{}: {Number: 50}}); err != nil {
			t.Fatal(err)
		}
	}
	src := datagen.Generate(func(n uint64) uint64 { return n }, datagen.Count(0))
	open := src.Open
	src.Open = func(ctx *stream.RuntimeContext) (stream.Reader[uint64], error) {
		in.reportLosses(ctx)
		in.reportLosses(ctx)
		return open(ctx)
	}
	result, err := connectortest.Read(t, src, 1, 0)
	if missing, gaps := result.Counter("numRecordsMissing"), result.Counter("numGaps"); missing != 7 || gaps != 1 {
		t.Errorf("%d records missing and %d gaps, error %v", missing, gaps, err)
	}
}
