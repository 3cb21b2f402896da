// Command backlog publishes 120 MB that are waiting, through an exchange, or reads them. Its argument is publish or read.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/connectors/stdio"
)

const records = 20_000

type record struct {
	Number  uint64
	Payload []byte
}

func main() {
	role := os.Args[len(os.Args)-1]
	job.Main(role, func(env *stream.Env) {
		env.Checkpointing(stream.Every(time.Hour))
		if role == "publish" {
			waiting := datagen.Generate(func(n uint64) record { return record{n, make([]byte, 6000)} }, datagen.Count(records))
			shuffled := stream.Rebalance(stream.From(env, waiting).UID("records"))
			stream.To(shuffled, netty.Sink[record]("backlog", netty.WaitFor(1))).UID("publish")
			return
		}
		read := stream.From(env, netty.Source[record]("backlog", netty.Deliver(netty.ExactlyOnce)))
		counts := stream.Count(stream.KeyBy(read, func(record) int { return 0 })).UID("count")
		last := stream.Filter(counts, func(p stream.Pair[int, int64]) bool { return p.Value >= records })
		stream.To(stream.Map(last, func(p stream.Pair[int, int64]) string { return fmt.Sprint("read ", p.Value) }), stdio.Print)
	})
}
