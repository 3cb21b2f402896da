// Command kafka sums orders per customer and minute, from topic to topic and exactly once.
//
//	go run ./examples/kafka -brokers localhost:9092 -in orders -out totals
//
// Both topics must exist. An order is JSON such as {"customer":"ada","cents":1250}, and its Kafka timestamp is its
// event time. With -bounded the job ends at the current end of the input, so all totals appear at once.
package main

import (
	"flag"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/kafka"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/json"
)

type order struct {
	Customer string `json:"customer"`
	Cents    int64  `json:"cents"`
}

type total struct {
	Minute time.Time `json:"minute"`
	Cents  int64     `json:"cents"`
}

var (
	brokers = flag.String("brokers", "localhost:9092", "bootstrap servers, separated by commas")
	in      = flag.String("in", "orders", "input topic")
	out     = flag.String("out", "totals", "output topic")
	bounded = flag.Bool("bounded", false, "stop at the current end of the input")
)

func main() {
	flag.Parse()
	job.Main("order-totals", build)
}

func build(env *stream.Env) {
	env.Checkpointing(stream.Every(5 * time.Second))
	cluster := kafka.Cluster{Brokers: strings.Split(*brokers, ",")}

	source := kafka.SourceConfig{Cluster: cluster, Topics: []string{*in}, Group: "order-totals"}
	if *bounded {
		source.Stop = kafka.Latest()
	}
	orders := stream.From(env, kafka.Read(source, json.Format[order]())).UID("orders")
	timed := stream.EventTime(orders, stream.SourceTime[order]().OutOfOrder(5*time.Second))

	byCustomer := stream.KeyBy(timed, func(o order) string { return o.Customer })
	sums := window.Sums(byCustomer, window.Tumbling(time.Minute), func(o order) int64 { return o.Cents }).UID("sums")
	totals := stream.Map(sums, func(r window.Result[string, int64]) kafka.Message[string, total] {
		return kafka.Message[string, total]{Key: r.Key, Value: total{r.Window.StartTime(), r.Value}}
	})

	sink := kafka.SinkConfig{Cluster: cluster, Topic: *out, ExactlyOnce: true, TransactionalIDPrefix: "order-totals"}
	stream.To(totals, kafka.WriteMessages(sink, formats.Text(), json.Format[total]())).UID("totals")
}
