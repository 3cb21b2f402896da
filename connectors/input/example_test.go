package input_test

import (
	"context"
	"strings"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/stdio"
)

// Package api/service has examples of From.
func ExampleSeq() {
	_, err := job.Execute(context.Background(), "words", func(env *stream.Env) {
		stream.To(input.Seq(env.Parallelism(1), strings.FieldsSeq("tea rice")), stdio.Print)
	})
	if err != nil {
		panic(err)
	}
	// Output:
	// tea
	// rice
}
