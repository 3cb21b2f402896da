package msk_test

import (
	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/kafka"
	"github.com/flink-go/flink-go/connectors/kafka/msk"
	"github.com/flink-go/flink-go/connectors/stdio"
	"github.com/flink-go/flink-go/formats"
)

// This job prints a topic of Amazon MSK. It needs credentials for AWS.
func ExampleIAM() {
	login := msk.IAM{Region: "eu-west-1"}
	cluster := kafka.Cluster{Brokers: []string{"broker.example.com:9098"}, TLS: &kafka.TLS{}, SASL: login.SASL()}
	orders := kafka.Read(kafka.SourceConfig{Cluster: cluster, Topics: []string{"orders"}}, formats.Text())
	job.Main("example", func(env *stream.Env) { stream.To(stream.From(env, orders), stdio.Print) })
}
