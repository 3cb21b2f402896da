// Command lake sums orders per customer and minute, from a Kafka topic to files in S3, exactly once.
//
//	go run ./examples/lake -brokers localhost:9092 -out s3://lake/totals
//
// An order is JSON such as {"customer":"ada","cents":1250,"time":"2026-01-05T10:00:07Z"}. docs/kubernetes.md runs this
// job on Kubernetes.
package main

import (
	"flag"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/connectors/kafka"
	"github.com/flink-go/flink-go/formats/json"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage/s3"
)

type order struct {
	Customer string    `json:"customer"`
	Cents    int64     `json:"cents"`
	Time     time.Time `json:"time"`
}

type total struct {
	Customer string    `json:"customer"`
	Minute   time.Time `json:"minute"`
	Cents    int64     `json:"cents"`
}

var (
	brokers = flag.String("brokers", "localhost:9092", "bootstrap servers, separated by commas")
	in      = flag.String("in", "orders", "input topic")
	out     = flag.String("out", "totals", "output directory or URL")
)

func main() {
	flag.Parse()
	job.Main("order-totals", build, job.Storage("s3", s3.Scheme()))
}

func build(env *stream.Env) {
	env.Checkpointing(stream.Every(5 * time.Second))
	source := kafka.SourceConfig{Cluster: kafka.Cluster{Brokers: strings.Split(*brokers, ",")}, Topics: []string{*in}}
	orders := stream.From(env, kafka.Read(source, json.Format[order]())).UID("orders")
	timed := stream.EventTime(orders,
		stream.Timestamps(func(o order) time.Time { return o.Time }).OutOfOrder(5*time.Second))

	byCustomer := stream.KeyBy(timed, func(o order) string { return o.Customer })
	sums := window.Sums(byCustomer, window.Tumbling(time.Minute), func(o order) int64 { return o.Cents }).UID("sums")
	totals := stream.Map(sums, func(r window.Result[string, int64]) total {
		return total{r.Key, r.Window.StartTime().UTC(), r.Value}
	})
	stream.To(totals, file.WriteJSON[total](*out)).UID("totals")
}
