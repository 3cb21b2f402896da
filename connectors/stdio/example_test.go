package stdio_test

import (
	"context"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/connectors/stdio"
)

func ExamplePrint() {
	type Sale struct {
		Product string
		Cents   int
	}
	_, err := streamtest.Run(context.Background(), func(env *stream.Env) { // A program calls job.Main instead.
		stream.To(stream.From(env.Parallelism(1), collection.Of(Sale{"tea", 200})), stdio.Print)
	})
	if err != nil {
		panic(err)
	}
	// Output: {Product:tea Cents:200}
}
