package main

import (
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/file"
)

// preflights are programs whose build depends on its process. They keep the default restart strategy.
var preflights = map[string]func(*stream.Env){
	"forwarded": forwarded,
	"map-order": mapOrder,
	"bad-data":  func(env *stream.Env) { stream.Discard(stream.From(env, file.JSON[int](os.Args[2]))) },
}

// forwarded writes a variable and a side file to a directory, tagged with the parallelism, until it is stopped.
func forwarded(env *stream.Env) {
	rules, err := job.ReadFile("rules.txt")
	if err != nil {
		panic(err)
	}
	line := fmt.Sprintf("%s %s %d", os.Getenv("FAULTY_TOKEN"), rules, env.Config().Parallelism)
	env.Checkpointing(stream.Every(100 * time.Millisecond))
	lines := stream.From(env, datagen.Generate(func(uint64) string { return line }, datagen.Rate(20))).UID("lines")
	stream.To(lines, file.WriteLines[string](os.Args[2])).UID("out")
}

// mapOrder creates identical operators in another order in workers, as ranging over a map may.
func mapOrder(env *stream.Env) {
	tenants := []uint64{1, 2, 3}
	if os.Getenv(job.EnvRole) == "worker" && len(os.Args) == 2 {
		slices.Reverse(tenants)
	}
	numbers := stream.From(env, datagen.Generate(count, datagen.Count(10)))
	for _, tenant := range tenants {
		stream.Discard(stream.Filter(numbers, func(n uint64) bool { return n == tenant }))
	}
}
