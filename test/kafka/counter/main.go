// Command counter reads a topic and writes each value with the number of its key's records so far, exactly once.
//
//	counter BROKER INPUT OUTPUT [DELAY]
//
// DELAY is a pause after each record that is read.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/connectors/kafka"
	"github.com/flink-go/flink-go/formats"
)

type message = kafka.Message[string, string]

type counter struct{ count *state.Value[int64] }

func (c *counter) State() []state.Descriptor { return []state.Descriptor{c.count} }

func (c *counter) Process(ctx *stream.Context[string, message], m message) error {
	count, _ := c.count.Get(ctx)
	c.count.Set(ctx, count+1)
	ctx.Emit(message{Key: m.Key, Value: fmt.Sprint(m.Value, " ", count+1)})
	return nil
}

func slowed(in *stream.Stream[message], delay string) *stream.Stream[message] {
	pause, err := time.ParseDuration(delay)
	if err != nil {
		panic(err)
	}
	return stream.Map(in, func(m message) message { <-time.After(pause); return m })
}

func main() {
	job.Main("counter", func(env *stream.Env) {
		env.Checkpointing(stream.Every(300 * time.Millisecond))
		cluster, text := kafka.Cluster{Brokers: []string{os.Args[1]}}, formats.Text()
		source := kafka.SourceConfig{
			Cluster: cluster, Topics: os.Args[2:3], Group: "counter", DiscoveryInterval: time.Second,
		}
		sink := kafka.SinkConfig{
			Cluster: cluster, Topic: os.Args[3], ExactlyOnce: true, TransactionalIDPrefix: "counter",
		}
		in := stream.From(env, kafka.ReadMessages(source, text, text)).UID("source")
		if len(os.Args) > 4 {
			in = slowed(in, os.Args[4])
		}
		byKey := stream.KeyBy(in, func(m message) string { return m.Key })
		counted := stream.Process(byKey, &counter{state.NewValue[int64]("count")}).UID("counter")
		stream.To(counted, kafka.WriteMessages(sink, text, text)).UID("sink")
	})
}
