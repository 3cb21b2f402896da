package websocket_test

import (
	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/stdio"
	"github.com/flink-go/flink-go/connectors/websocket"
	"github.com/flink-go/flink-go/formats"
)

// This job prints the messages of a feed. It needs a WebSocket server.
func ExampleSource() {
	feed := websocket.Source("ws://localhost:8080/feed", formats.Text(), websocket.Subscribe(`{"channel": "trades"}`))
	job.Main("example", func(env *stream.Env) { stream.To(stream.From(env, feed), stdio.Print) })
}
