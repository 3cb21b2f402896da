// Command renamed is a version of examples/leaderboard whose input and view have other names.
package main

import (
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
)

func main() {
	job.Main("leaderboard", func(env *stream.Env) {
		names := input.From[string](env.Checkpointing(stream.Every(10*time.Second)), "names")
		stream.To(names, view.Latest("seen", func(name string) string { return name }))
	})
}
