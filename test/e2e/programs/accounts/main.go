// Command accounts is a job to look into: it prints, has state with a masked field, and sends one stream to two vertices.
package main

import (
	"flag"
	"fmt"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/connectors/datagen"
)

type payment struct {
	N    uint64
	Card string `tap:"masked"`
}

func main() {
	count := flag.Uint64("count", 1<<40, "records after which the job ends")
	flag.Parse()
	job.Main("accounts", func(env *stream.Env) {
		numbers := stream.From(env, datagen.Generate(func(n uint64) uint64 { return n }, datagen.Rate(50), datagen.Count(*count)))
		payments := stream.Map(numbers, func(n uint64) payment { return payment{n, "secret"} }).Name("parse")
		byUser := stream.KeyBy(payments, func(p payment) string { return fmt.Sprint("user", p.N%3) })
		stream.Discard(stream.Process(byUser, &latest{state.NewValue[payment]("payment")}).UID("latest"))
		stream.ForEach(stream.Rebalance(payments), func(p payment) error {
			_, err := fmt.Println("paid", p.N)
			return err
		}).Name("print")
	})
}

type latest struct{ payment *state.Value[payment] }

// State implements stream.Stateful.
func (l *latest) State() []state.Descriptor { return []state.Descriptor{l.payment} }

// Process keeps the latest payment of a user.
func (l *latest) Process(ctx *stream.Context[string, string], p payment) error {
	l.payment.Set(ctx, p)
	ctx.Emit("kept for " + ctx.Key())
	return nil
}
