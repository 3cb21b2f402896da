// Package input has the sources into which a Go program pushes records. docs/services.md is the guide.
//
// [From] and [Distinct] take the records that package api/service sends, and lose none that they have acknowledged.
// [Channel] and [Seq] acknowledge nothing, and cannot replay. Each source has one subtask.
package input

import (
	"sync"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/connector/service"
	"github.com/flink-go/flink-go/internal/engine/plan"
)

// From adds an input and returns its records, as encoding/json reads them. A sender that repeats a call of unknown
// outcome may add its records twice; see Distinct.
//
// Checkpoints are the only copy of those records. So the job must take periodic ones, keeps the last when it fails or
// is canceled, and needs job.Resume if it is embedded.
//
// If the records go directly to stream.EventTime, the input refuses one whose time is the zero time.Time or the Unix
// time 0. It calls the timestamp function for that, concurrently.
//
// A name has letters, digits, underscores, dots and dashes, and belongs to one job of a cluster. The source's UID is
// "input:" and the name, and cannot be changed.
func From[T any](env *stream.Env, name string) *stream.Stream[T] {
	return add(env, &service.Input[T]{Name: name})
}

// Distinct is From for records that have an ID. It refuses one whose ID is empty. It acknowledges and drops one whose
// ID it has passed on within the time to remember, so that a retry counts once. If their other fields differ, the job
// also warns. The time must be at least a second, and longer than any outage after which a sender retries. id is called
// concurrently.
func Distinct[T any](env *stream.Env, name string, id func(T) string, remember time.Duration) *stream.Stream[T] {
	if remember < time.Second {
		(*plan.Plan)(env).Fault("input %q remembers IDs for %v: want at least a second", name, remember)
	}
	in := &service.Input[T]{Name: name, ID: id, Remembers: remember}
	records := service.DropRepeats(stream.KeyBy(add(env, in), id), remember)
	node := (*plan.Plan)(env).Last()
	node.Name = "Distinct" // Unlike a name that the program gives, this leaves the UID as its label.
	in.Timestamps = sync.OnceValue(node.TimestampFunctions)
	// More subtasks would change the order of the records in a call.
	records.Parallelism(1).UID("input:" + name + ":ids")
	node.IDsOfInput = name
	return records
}

func add[T any](env *stream.Env, in *service.Input[T]) *stream.Stream[T] {
	p := (*plan.Plan)(env)
	in.Host = p.Host()
	records := stream.From(env, in.Source())
	p.Last().ServeInput(in.Name)
	p.SetInputCheck(in.Name, in.Check)
	in.Timestamps = sync.OnceValue(p.Last().TimestampFunctions)
	return records
}
