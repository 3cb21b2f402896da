package view_test

import (
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/view"
)

// On a cluster, "flink-go views digits" prints this view. Package api/service has examples that read one from Go.
func ExamplePairs() {
	job.Main("example", func(env *stream.Env) {
		env.Checkpointing(stream.Every(time.Second))
		squares := stream.From(env, datagen.Generate(func(n uint64) uint64 { return n * n }, datagen.Rate(10)))
		byLastDigit := stream.KeyBy(squares, func(n uint64) uint64 { return n % 10 })
		stream.To(stream.Count(byLastDigit).UID("count"), view.Pairs[uint64, int64]("digits"))
	})
}
