// Command renames counts records in a state whose struct its argument chooses. It fails the job if the count is lost,
// or if its workers are not in the time zone of Tokyo.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/connectors/datagen"
)

type (
	first struct {
		Name, Note string
		Orders     uint64
	}
	renamed struct {
		Name, Note string
		Count      uint64
	}
	tagged struct {
		Name  string
		Count uint64 `state:"was=Orders"`
		Seen  bool
	}
)

func count[S any](in *stream.Keyed[bool, uint64], field func(*S) *uint64) {
	total := state.NewValue[S]("total")
	stream.Discard(stream.ProcessFunc(in, func(ctx *stream.Context[bool, uint64], n uint64) error {
		s, _ := total.Get(ctx)
		zone, _ := time.Now().Zone()
		if *field(&s) != n || zone != "JST" {
			return fmt.Errorf("the state is %v before record %d, in zone %s", s, n, zone)
		}
		*field(&s)++
		total.Set(ctx, s)
		return nil
	}, total).UID("count"))
}

func main() {
	job.Main("renames", func(env *stream.Env) {
		env.Checkpointing(stream.Every(200 * time.Millisecond)).RestartStrategy(stream.NoRestart())
		numbers := datagen.Generate(func(n uint64) uint64 { return n }, datagen.Rate(50))
		in := stream.KeyBy(stream.From(env, numbers).UID("in").Parallelism(1), func(uint64) bool { return true })
		switch os.Args[1] {
		case "first":
			count(in, func(s *first) *uint64 { return &s.Orders })
		case "renamed":
			count(in, func(s *renamed) *uint64 { return &s.Count })
		case "tagged":
			count(in, func(s *tagged) *uint64 { return &s.Count })
		}
	})
}
