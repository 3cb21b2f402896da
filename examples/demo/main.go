// Command demo generates orders in real time and prints the revenue per product for each window of two seconds. It
// ends after 20 seconds. make demo runs it with the dashboard.
package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/stdio"
)

const (
	ordersPerSecond = 1000
	maxDelay        = 500 * time.Millisecond // between placing an order and its arrival
)

type order struct {
	Product string
	Cents   int64
	Placed  time.Time
}

func main() {
	seconds := flag.Uint64("seconds", 20, "how long to generate orders")
	flag.Parse()
	job.Main("demo", func(env *stream.Env) { build(env, *seconds) })
}

func build(env *stream.Env, seconds uint64) {
	source := datagen.GenerateDue(newOrder, datagen.Rate(ordersPerSecond), datagen.Count(seconds*ordersPerSecond))
	placed := stream.Timestamps(func(o order) time.Time { return o.Placed }).OutOfOrder(maxDelay)
	orders := stream.EventTime(stream.From(env, source).UID("orders"), placed)

	byProduct := stream.KeyBy(orders, func(o order) string { return o.Product })
	revenue := window.Sums(byProduct, window.Tumbling(2*time.Second), func(o order) int64 { return o.Cents })
	stream.To(stream.Map(revenue.UID("revenue").Name("Revenue"), format), stdio.Print).UID("report")
}

func newOrder(_ uint64, now time.Time, o *order) {
	products := [...]string{"coffee", "coffee", "coffee", "tea", "tea", "cake"}
	*o = order{Product: products[rand.N(len(products))], Cents: 200 + rand.Int64N(300), Placed: now.Add(-rand.N(maxDelay))}
}

func format(r window.Result[string, int64]) string {
	start, end := r.Window.StartTime(), r.Window.EndTime()
	return fmt.Sprintf("%s-%s UTC  %-6s %5d.%02d",
		start.Format(time.TimeOnly), end.Format(time.TimeOnly), r.Key, r.Value/100, r.Value%100)
}
