package connectors

import (
	"context"
	"encoding/csv"
	"fmt"
	"iter"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/formats"
	"github.com/flink-go/flink-go/formats/avro"
	"github.com/flink-go/flink-go/formats/json"
	"github.com/flink-go/flink-go/graph/operator"
)

type unkeyed = *stream.Context[stream.NoKey, uint64]

// plain has the required methods of a Processor and a Reader.
type plain struct{}

func (plain) Process(unkeyed, uint64) error              { return nil }
func (plain) Next(*uint64) (int64, stream.Status, error) { return 0, stream.End, nil }
func (plain) Close() error                               { return nil }

// rich has those of a RichSink.
type rich struct{ plain }

func (rich) Open(*stream.RuntimeContext) error { return nil }
func (rich) Invoke(uint64) error               { return nil }

type (
	opensByPointer  struct{ plain }
	closesSilently  struct{ plain }
	numericPosition struct{ plain }
	flushesSilently struct{ rich }
	onlyPrepares    struct{ rich }
	commitsItself   struct{ rich }
	onlyWatermarks  struct{ rich }
	windowByValue   struct{}
	embedsLibrary   struct {
		rich
		*csv.Writer
	}
)

func (*opensByPointer) Open(*stream.RuntimeContext) error { return nil }
func (closesSilently) Close()                             {}
func (numericPosition) Position() int64                   { return 0 }
func (flushesSilently) Flush()                            {}
func (onlyPrepares) Prepare() ([]stream.Prepared, error)  { return nil, nil }
func (commitsItself) Commit() error                       { return nil }
func (onlyWatermarks) WriteWatermark(int64) error         { return nil }

func (windowByValue) Process(*window.Context[uint64, uint64], iter.Seq[uint64]) error { return nil }
func (*windowByValue) SnapshotState(*stream.SnapshotContext) error                    { return nil }

// expectOutcome runs a job over three numbers. It must fail with the wanted text, or succeed if that is empty.
func expectOutcome(t *testing.T, want string, build func(*stream.Env, numbers)) {
	t.Helper()
	_, err := job.Execute(t.Context(), "mistake", func(env *stream.Env) {
		env.Parallelism(1).Checkpointing(stream.Every(50*time.Millisecond), stream.CheckpointDir(t.TempDir()))
		build(env, stream.From(env, counting(3, stream.End)))
	})
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestAMethodIsCalledOrRefused(t *testing.T) {
	for processor, want := range map[stream.Processor[stream.NoKey, uint64, uint64]]string{
		opensByPointer{}:  "Open, which is never called: it has a pointer receiver",
		&opensByPointer{}: "",
		closesSilently{}:  "it must be Close() error",
	} {
		expectOutcome(t, want, func(_ *stream.Env, s numbers) { stream.Discard(stream.Process(s, processor)) })
	}
	for sink, want := range map[stream.RichParallelSinkFunction[uint64]]string{
		flushesSilently{}: "it must be Flush() error",
		onlyPrepares{}:    "is no stream.Transactional",
		onlyWatermarks{}:  "is no stream.TimedWriter",
		commitsItself{}:   "",
		embedsLibrary{}:   "",
	} {
		expectOutcome(t, want, func(_ *stream.Env, s numbers) { stream.To(s, stream.RichSink(sink)) })
	}
	expectOutcome(t, "it must be Position() ([]byte, error)", func(env *stream.Env, s numbers) {
		open := func(*stream.RuntimeContext) (stream.Reader[uint64], error) { return numericPosition{}, nil }
		stream.Discard(stream.Union(s, stream.From(env, stream.Source[uint64]{Open: open})))
	})
	expectOutcome(t, "SnapshotState, which is never called", func(_ *stream.Env, s numbers) {
		stream.Discard(window.Process(stream.KeyBy(s, key), window.Tumbling(time.Second), windowByValue{}))
	})
}

// custom has the required methods of an Operator.
type custom struct{ operator.Node[uint64] }

func (custom) Open() error  { return nil }
func (custom) Close() error { return nil }

type (
	snapshotsWithoutBarrier struct{ custom }
	halfCommitter           struct{ custom }
	likeAProcessor          struct{ custom }
	triggerByValue          struct{ window.Trigger }
)

func (snapshotsWithoutBarrier) Snapshot() error                    { return nil }
func (halfCommitter) CheckpointCompleted(int64) error              { return nil }
func (likeAProcessor) SnapshotState(*stream.SnapshotContext) error { return nil }
func (*triggerByValue) State() []state.Descriptor                  { return nil }

func TestMethodsOfOperatorsAndTriggers(t *testing.T) {
	type op = stream.Operator[uint64]
	for want, wrap := range map[string]func(custom) op{
		"":                             func(c custom) op { return c },
		"it must be Snapshot(w":        func(c custom) op { return snapshotsWithoutBarrier{c} },
		"together with Uncommitted":    func(c custom) op { return halfCommitter{c} },
		"an operator without Snapshot": func(c custom) op { return likeAProcessor{c} },
	} {
		create := func(s *stream.Setup[stream.NoKey, uint64], _ func(*uint64) stream.NoKey) (op, error) {
			return wrap(custom{s.Out}), nil
		}
		expectOutcome(t, want, func(_ *stream.Env, s numbers) { stream.Discard(stream.Transform(s, "Custom", create)) })
	}
	expectOutcome(t, "State, which is never called", func(_ *stream.Env, s numbers) {
		trigger := window.PurgingTrigger(triggerByValue{window.EventTimeTrigger()})
		stream.Discard(window.Counts(stream.KeyBy(s, key), window.Tumbling(time.Second).Trigger(trigger)))
	})
}

func elsewhere(f func()) {
	var other sync.WaitGroup
	other.Go(f)
	other.Wait()
}

func TestEmitFromAnotherGoroutine(t *testing.T) {
	const refused = "another goroutine called Emit"
	var kept func(uint64)
	stray := func(n uint64) uint64 {
		if kept != nil {
			elsewhere(func() { kept(n) })
		}
		return n
	}
	keep := func(n uint64, emit func(uint64)) error {
		kept = emit
		emit(n)
		return nil
	}
	for _, keeps := range []func(numbers) numbers{
		func(s numbers) numbers {
			return stream.ProcessFunc(s, func(ctx unkeyed, n uint64) error { return keep(n, ctx.Emit) })
		},
		func(s numbers) numbers {
			return stream.FlatMapRef(s, func(n *uint64, emit func(uint64)) error { return keep(*n, emit) })
		},
	} {
		kept = nil // First it emits between two calls, and then during another emit.
		expectOutcome(t, refused, func(_ *stream.Env, s numbers) { stream.Discard(keeps(stream.Map(s, stray))) })
		expectOutcome(t, refused, func(_ *stream.Env, s numbers) { stream.Discard(stream.Map(keeps(s), stray)) })
	}
	expectOutcome(t, refused, func(_ *stream.Env, s numbers) {
		keeps := stream.CallEmit(func(_ context.Context, n uint64, emit func(uint64)) error { return keep(n, emit) })
		stream.Discard(stream.Map(stream.Async(s, keeps.Capacity(1)), stray))
	})
}

// A goroutine may emit while the function waits for it, and later through Run.
func TestEmitsThatTakeTurnsPass(t *testing.T) {
	expectOutcome(t, errInterrupted.Error(), func(env *stream.Env, s numbers) {
		stream.Discard(s)
		in := stream.From(env, counting(1, stream.Idle))
		stream.ForEach(stream.ProcessFunc(in, func(ctx unkeyed, _ uint64) error {
			elsewhere(func() {
				ctx.Emit(1)
				ctx.Run(func() { ctx.Emit(2) })
			})
			return nil
		}), func(n uint64) error {
			if n == 2 {
				return stream.Permanent(errInterrupted)
			}
			return nil
		})
	})
}

func TestFormatsRefuseARecordWithoutExportedFields(t *testing.T) {
	type total struct{ amount uint64 }
	const want = "has no exported field"
	expectOutcome(t, want, func(_ *stream.Env, s numbers) {
		stream.To(stream.Map(s, func(n uint64) total { return total{n} }), file.WriteJSON[total](t.TempDir()))
	})
	for _, f := range []formats.Format[total]{json.Format[total](), avro.Format[total]("")} {
		if _, err := f.NewEncoder(t.Context(), formats.Target{}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%T: %v", f, err)
		}
	}
}
