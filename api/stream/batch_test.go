package stream_test

import (
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
)

// history emits, for each record of the first input, the records of the second that came before it.
type history struct{ seen string }

func (h *history) ProcessFirst(ctx *stream.Context[string, string], v string) error {
	ctx.Emit(v + h.seen)
	return nil
}

func (h *history) ProcessSecond(_ *stream.Context[string, string], v string) error {
	h.seen += v
	return nil
}

func (h *history) Process(ctx *stream.Context[string, string], v string) error {
	return h.ProcessFirst(ctx, v)
}

func (h *history) ProcessBroadcast(_ *stream.BroadcastContext[string, string], v string) error {
	return h.ProcessSecond(nil, v)
}

func TestBatchResultsDoNotDependOnTheFasterInput(t *testing.T) {
	type texts = *stream.Stream[string]
	key := func(s texts) *stream.Keyed[string, string] { return stream.KeyBy(s, func(string) string { return "" }) }
	concat := func(a, b string) string { return a + b }
	for name, c := range map[string]struct {
		build func(a, b texts) texts
		want  string
	}{
		"connect": {func(a, b texts) texts {
			return stream.CoProcess(stream.Connect(key(a), key(b)), &history{})
		}, "a1b1 a2b1 a3b1b3"},
		"broadcast": {func(a, b texts) texts {
			return stream.BroadcastProcess(key(a), b, &history{})
		}, "a1b1b3b4 a2b1b3b4 a3b1b3b4"},
		"lookup": {func(a, b texts) texts {
			return stream.Lookup(key(a), key(b), func(v string, row *string) string { return v + *row })
		}, "a1b4 a2b4 a3b4"},
		"join": {func(a, b texts) texts {
			return stream.Join(key(a), key(b), concat)
		}, "a1b1 a2b1 a1b3 a2b3 a3b1 a3b3 a1b4 a2b4 a3b4"},
		"union": {func(a, b texts) texts { return stream.Reduce(key(stream.Union(a, b)), concat) }, "a1b1a2a3b3b4"},
		"union upstream": {func(a, b texts) texts {
			return stream.Reduce(key(stream.Map(stream.Union(a, b), strings.ToUpper).Parallelism(1)), concat)
		}, "A1B1A2A3B3B4"},
	} {
		// A digit is a checkpoint and a restore with that parallelism.
		for _, script := range []string{"a3 a1 a2 a b4 b1 b3 b", "b4 b1 b3 b a3 a1 a2 a", "a3 b4 1 a1 b1 3 b3 2 a2 a b"} {
			t.Run(name+": "+script, func(t *testing.T) {
				h := streamtest.New(t, func(env *stream.Env) {
					env.RuntimeMode(stream.Batch)
					stream.Discard(c.build(from[string](env).UID("a"), from[string](env).UID("b")).UID("it")).UID("out").
						Parallelism(1)
				})
				for step := range strings.FieldsSeq(script) {
					switch number := int(step[len(step)-1] - '0'); {
					case len(step) == 2:
						h.SendAt(step[:1], time.UnixMilli(int64(number)), step)
					case number < 10:
						h.Checkpoint()
						h.Crash(number)
					default:
						h.End(step)
					}
				}
				if got := strings.Join(streamtest.Output[string](h, "out"), " "); got != c.want {
					t.Errorf("got %s, want %s", got, c.want)
				}
			})
		}
	}
}

func TestBatchModeDoesNotWaitForUnboundedInput(t *testing.T) {
	h := streamtest.New(t, func(env *stream.Env) {
		open := func(*stream.RuntimeContext) (stream.Reader[string], error) { return &sliceReader[string]{}, nil }
		in := stream.From(env.RuntimeMode(stream.Batch), stream.Source[string]{Open: open}).UID("in")
		stream.Discard(stream.Distinct(stream.KeyBy(stream.Union(in, in), strings.ToLower))).UID("out")
	})
	h.Send("in", "a")
	h.Want("out", "a")
}
