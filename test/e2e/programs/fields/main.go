// Command fields is either end of a topic, with one of several record types.
//
//	fields publish|subscribe|require price|amount|either|totals
package main

import (
	"os"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/formats/changelog"
)

type withPrice struct {
	Item  string
	Price int64
}

type withAmount struct {
	Item   string
	Amount int64
}

type withEither struct {
	Item   string
	Amount int64 `state:"was=Price"`
}

type total struct {
	Item   string
	Orders int64
}

func main() {
	job.Main(os.Args[1], map[string]func(*stream.Env){
		"price": build[withPrice]("orders"), "amount": build[withAmount]("orders"),
		"either": build[withEither]("orders"), "totals": build[changelog.Change[total]]("totals"),
	}[os.Args[2]])
}

func build[T any](topic string) func(*stream.Env) {
	return func(env *stream.Env) {
		env.Parallelism(1).Checkpointing(stream.Every(500 * time.Millisecond))
		if os.Args[1] == "publish" {
			zero := func(uint64) (order T) { return order }
			orders := stream.From(env, datagen.Generate(zero, datagen.Rate(5))).UID("in")
			stream.To(orders, netty.Sink[T](topic)).UID("out")
			return
		}
		options := []netty.Option{netty.As("billing")}
		if os.Args[1] == "require" {
			options = []netty.Option{netty.RequireFields(), netty.Deliver(netty.AtMostOnce)}
		}
		stream.Discard(stream.From(env, netty.Source[T](topic, options...)).UID("in"))
	}
}
