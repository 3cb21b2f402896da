//go:build !race

package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
)

func TestOnlyTotalsOutsideStateGiveAWarning(t *testing.T) {
	type total struct {
		Customer       string
		Orders, Amount int
	}
	stored, orders := state.NewValue[total]("total"), 0
	for want, add := range map[bool]func(*stream.Context[string, total], string) error{
		false: func(ctx *stream.Context[string, total], customer string) error {
			sum, _ := stored.Get(ctx)
			sum.Customer = customer
			sum.Orders++
			stored.Set(ctx, sum)
			ctx.Emit(sum)
			return nil
		},
		true: func(ctx *stream.Context[string, total], _ string) error {
			sum, _ := stored.Get(ctx)
			orders++
			sum.Orders = orders
			ctx.Emit(sum)
			return nil
		},
	} {
		env := stream.NewEnv("totals", nil)
		open := func(*stream.RuntimeContext) (stream.Reader[string], error) { panic("the job is only built") }
		customers := stream.From(env, stream.Source[string]{Open: open})
		stream.Discard(stream.ProcessFunc(stream.KeyBy(customers, strings.ToLower), add, stored).UID("add"))
		g, err := env.StreamGraph()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(fmt.Sprint(g.Warnings), "Go variable") != want {
			t.Errorf("got %q, want a warning: %t", g.Warnings, want)
		}
	}
}
