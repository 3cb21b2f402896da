package netty

import (
	"testing"

	"github.com/flink-go/flink-go/graph/operator"
)

// A drained publisher may resume, so its MaxWatermark must not reach subscribers.
func TestADrainedPublisherDoesNotEndEventTime(t *testing.T) {
	sink := &NettySink[uint64]{}
	for _, ts := range []int64{10, operator.MaxWatermark} {
		if err := sink.WriteWatermark(ts); err != nil {
			t.Fatal(err)
		}
	}
	if sink.mark != 10 {
		t.Errorf("the sink sends watermark %d", sink.mark)
	}
}
