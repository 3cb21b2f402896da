package sim

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/control/sqljob"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/scheduler"
)

// logPace is the time between two records of a partition. Rollouts and refills take seconds, so it keeps them cheap.
const logPace = 100*time.Millisecond + 61

// logJob counts the records of a log that grows with the time, and that can be read again from its beginning.
type logJob struct {
	id          core.JobID
	parallelism int
	interval    time.Duration
	adaptivity  scheduler.Adaptivity
	ledger      *exactLedger

	began  time.Time
	closed atomic.Bool // the log has all its records, and ends
}

func (j *logJob) String() string {
	return fmt.Sprintf("{parallelism %d, adaptive %t, reactive %t}",
		j.parallelism, j.adaptivity.Enabled, j.adaptivity.Reactive)
}

// compile returns a version of the program. Each has a counter of its own, so after the first its counts are right only
// if a refill has read exactly the input of the version before.
func (j *logJob) compile(version int, fails bool) (*graph.Compiled, error) {
	l := j.ledger
	env := stream.NewEnv("log", nil).Parallelism(j.parallelism).MaxParallelism(8)
	env.Checkpointing(stream.Every(j.interval), stream.CheckpointTimeout(10*time.Second))
	source := l.source(0, len(l.partitions), false)
	source.OpenSplit = func(ctx *stream.RuntimeContext, s stream.Split) (stream.Reader[exactRecord], error) {
		r := exactReader{l: l, ctx: ctx, partition: int(s.Data[0]), next: offsetOf(s.Position)}
		return &logReader{exactReader: r, job: j}, nil
	}
	keyed := stream.KeyBy(stream.From(env, source).UID("source"), func(r exactRecord) int { return r.Key })
	counted := stream.Process(keyed, &exactCounter{l: l, count: state.NewValue[int]("count")})
	sink := l.sink
	if fails {
		sink = func(*stream.RuntimeContext) (stream.Writer[exactRecord], error) {
			return &signingWriter{program: broken}, nil
		}
	}
	stream.To(counted.UID(fmt.Sprint("counter ", version)), sink).UID("sink")
	sg, err := env.StreamGraph()
	if err != nil {
		return nil, err
	}
	compiled, err := graph.Translate(sg)
	if err != nil {
		return nil, err
	}
	program := &compiled.Job.Program
	compiled.Job.ID, program.Name = j.id, fmt.Sprint(version)
	if version == 0 {
		return compiled, nil
	}
	// Only the program of a SQL job can carry the plan of a refill.
	spec, err := sqljob.Spec{Script: sqljob.Script{Refill: &refill.Plan{
		ID: program.Name, Targets: map[string]refill.Target{"sink": {Kind: refill.Continued}},
		Carried: []string{"sink"}, Followed: []string{"source"},
	}}}.Encode()
	program.Args, program.Files = []string{sqljob.Verb, "spec"}, map[string][]byte{"spec": spec}
	return compiled, err
}

func offsetOf(position []byte) int {
	offset, _ := binary.Uvarint(position)
	return int(offset)
}

// logReader reads a partition. In a filling job it stays behind the refilled one, as Kafka's reader does.
type logReader struct {
	exactReader
	job   *logJob
	limit *int // the offset of the refilled job
}

// Next implements stream.Reader.
func (r *logReader) Next(v *exactRecord) (int64, stream.Status, error) {
	there, closed := r.l.partitions[r.partition], r.job.closed.Load()
	switch {
	case r.limit != nil:
		there = *r.limit
	case !closed: // Some records are left for the last version.
		there = min(there-5, int(time.Since(r.job.began)/logPace))
	case r.next == there:
		return 0, stream.End, nil
	}
	if r.next >= there {
		return 0, stream.IdleUntil(r.ctx.Now().Add(logPace)), nil
	}
	*v = exactRecord{Partition: r.partition, Seq: r.next, Key: r.l.key(r.partition, r.next)}
	r.next++
	return stream.NoTimestamp, stream.Record, nil
}

// Follow implements refill.Follower.
func (r *logReader) Follow(positions [][]byte) error {
	r.limit = new(0)
	for _, p := range positions {
		*r.limit = offsetOf(p)
	}
	return nil
}

// HasFollowed implements refill.Follower.
func (r *logReader) HasFollowed() bool { return r.next >= *r.limit }
