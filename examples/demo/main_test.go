package main

import (
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
)

func TestRevenueIncludesDelayedOrders(t *testing.T) {
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	at := func(millis time.Duration) time.Time { return noon.Add(millis * time.Millisecond) }
	h := streamtest.New(t, func(env *stream.Env) { build(env, 1) })

	h.Send("orders", order{"tea", 250, at(100)}, order{"tea", 300, at(2200)}, order{"tea", 255, at(1900)})
	h.Want("report")

	h.Send("orders", order{"cake", 400, at(2600)})
	h.Advance(time.Second)
	h.Want("report", "12:00:00-12:00:02 UTC  tea        5.05")
}
