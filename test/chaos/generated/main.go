// Command generated is the job of test/chaos. Its argument is a model.Job as JSON, from which it builds its graph. It
// uses only the API of release 0.6.0, so that it also compiles in the tree of that release.
package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/test/chaos/model"
)

type (
	records = *stream.Stream[model.Record]
	keyed   = *stream.Keyed[int64, model.Record]
)

func main() {
	var j model.Job
	if err := json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &j); err != nil {
		fmt.Fprintln(os.Stderr, "generated: the argument must describe a job:", err)
		os.Exit(2)
	}
	job.Main(j.Name, func(env *stream.Env) { build(env, j) })
}

func keyOf(r model.Record) int64 { return r.K }

func build(env *stream.Env, j model.Job) {
	s := source(env, j).UID("source")
	for _, stage := range j.Stages {
		if stage.Reinterpret {
			s = addStage(stream.ReinterpretAsKeyed(s, keyOf), stage.Kind)
		} else {
			s = addStage(stream.KeyBy(s, keyOf), stage.Kind)
		}
		s = s.UID(stage.UID).Name(stage.UID)
		if stage.NewChain {
			s = s.StartNewChain()
		}
	}
	if j.Publish {
		stream.To(s, netty.KeyedSink(j.Name, keyOf, netty.WaitFor(1))).UID("publish")
	}
	sink := file.WriteFunc(j.Output, func(dst []byte, l *model.Line) []byte {
		return fmt.Appendln(dst, l.K, l.Seq, l.Val, l.N, l.Version)
	})
	if j.FlakyCommits {
		sink = withFlakyCommits(sink)
	}
	// The order of a key is promised only on the way to a keyed sink.
	sink = stream.KeyedSink(sink, func(l model.Line) int64 { return l.K })
	stream.To(number(stream.KeyBy(s, keyOf), j).UID("number"), sink).UID("sink")
}

func source(env *stream.Env, j model.Job) records {
	if j.Subscribe != "" {
		delivery := netty.Deliver(netty.Delivery(j.Delivery))
		return stream.From(env, netty.Source[model.Record](j.Subscribe, netty.As(j.Name), delivery))
	}
	timestamps := stream.TimestampsMillis(func(r *model.Record) int64 { return r.Seq })
	return stream.EventTime(stream.From(env, partitions(j)), timestamps.Idle(0))
}
