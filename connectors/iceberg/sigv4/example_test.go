package sigv4_test

import (
	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/iceberg"
	"github.com/flink-go/flink-go/connectors/iceberg/sigv4"
	"github.com/flink-go/flink-go/connectors/stdio"
)

// This job prints a table of AWS Glue. It needs credentials for AWS. For files on S3, also pass
// job.Storage("s3", s3.Scheme()) to job.Main.
func ExampleSign() {
	type Order struct{ ID int64 }
	lake := iceberg.REST("https://glue.eu-west-1.amazonaws.com/iceberg", sigv4.Sign("glue"))
	job.Main("example", func(env *stream.Env) {
		stream.To(stream.From(env, iceberg.Table[Order](lake, "shop.orders")), stdio.Print)
	})
}
