// Command doomed is a bad upgrade of examples/leaderboard. It falsifies the orders that it takes, and then fails before
// its first checkpoint is complete.
package main

import (
	"errors"
	"flag"
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
	"github.com/flink-go/flink-go/connectors/webhook"
)

type order struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	Price    int    `json:"price"`
}

func customer(o order) string { return o.Customer }

var (
	alerts    = flag.String("alerts", "", "the URL to which orders are posted")
	taken     = make(chan struct{}) // The job must run in one worker.
	noteTaken = sync.OnceFunc(func() { close(taken) })
)

// obstacle holds up the first checkpoint until the job has taken an order, and then fails.
type obstacle struct{}

func (*obstacle) Open(*stream.RuntimeContext) error { return nil }
func (*obstacle) Invoke(order) error                { return nil }
func (*obstacle) Close() error                      { return nil }

func (*obstacle) Flush() error {
	<-taken
	<-time.After(300 * time.Millisecond) // Clients read meanwhile.
	return errors.New("the new version has taken an order")
}

func build(env *stream.Env) {
	env.Checkpointing(stream.Every(10 * time.Second))
	orders := input.Distinct(env, "orders", func(o order) string { return o.ID }, 24*time.Hour)
	wrong := stream.Map(orders, func(o order) order {
		noteTaken()
		o.Price += 1000
		return o
	}).Parallelism(1)
	spent := stream.Sum(stream.KeyBy(wrong, customer), func(o order) int { return o.Price }).UID("sum")
	stream.To(spent, view.Pairs[string, int]("spent"))
	stream.To(wrong, webhook.Post(*alerts, customer)).UID("alerts")
	stream.To(wrong, stream.RichSink[order](&obstacle{})).Parallelism(2)
}

func main() {
	flag.Parse()
	job.Main("leaderboard", build)
}
