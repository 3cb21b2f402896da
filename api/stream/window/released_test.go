package window_test

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/keyed"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
)

// releasedCases has an operator for each layout of window state.
func releasedCases() map[string]func(in *stream.Keyed[string, word]) *stream.Stream[string] {
	const ms = time.Millisecond
	cases := map[string]func(in *stream.Keyed[string, word]) *stream.Stream[string]{}
	sliding, sessions := window.Sliding(20*ms, 10*ms), window.Session(10*ms)
	for name, spec := range map[string]window.Spec{
		"sliding": sliding, "sessions": sessions, "early": sessions.EarlyEvery(7 * ms),
		"count": window.CountSliding(5, 2), "custom": sliding.Trigger(newWeight(5, 99)),
	} {
		cases["reduce "+name] = func(in *stream.Keyed[string, word]) *stream.Stream[string] {
			concat := func(a, b word) word { return word{a.Key, a.Text + b.Text} }
			return window.ReduceWithFunc(in, spec, concat, func(ctx *window.Context[string, string], w word) error {
				return texts(ctx, slices.Values([]word{w}))
			})
		}
		cases["process "+name] = func(in *stream.Keyed[string, word]) *stream.Stream[string] {
			return window.ProcessFunc(in, spec, texts)
		}
		cases["join "+name] = func(in *stream.Keyed[string, word]) *stream.Stream[string] {
			return window.Join(in, in, spec, func(a, b word) string { return a.Text + b.Text })
		}
	}
	return cases
}

// releasedRun is a snapshot after the events "a0 b20 c40 x/d5" on each input, and the sorted results of continuing
// with "e10 f41 x/g6 !".
type releasedRun struct {
	Sections []snapshot.Section
	Blocks   []releasedBlock
	Results  []string
}

type releasedBlock struct {
	Section, Group int
	Payload        []byte
}

// sendToAll plays events on each input of the operator.
func (s *script) sendToAll(events string) {
	for _, in := range s.Inputs {
		s.in = in.(operator.Node[word])
		s.send(events)
	}
}

// The code of commit 9caea98 wrote testdata/released.json.
func TestReleasedStateRestores(t *testing.T) {
	text, err := os.ReadFile("testdata/released.json")
	if err != nil {
		t.Fatal(err)
	}
	var runs map[string]releasedRun
	if err := json.Unmarshal(text, &runs); err != nil {
		t.Fatal(err)
	}
	for name, verb := range releasedCases() {
		t.Run(name, func(t *testing.T) {
			saved := &snapshot.Memory{Groups: core.KeyGroupRange{To: core.DefaultMaxParallelism}}
			for _, s := range runs[name].Sections {
				saved.Section(s)
			}
			for _, b := range runs[name].Blocks {
				saved.Block(b.Section, b.Group, b.Payload)
			}
			bothBackends(t, func(t *testing.T, disk keyed.KeyValue) {
				s := &script{t: t}
				s.driven = operate(t, disk, []any{operator.Node[string](&s.out)}, func(env *stream.Env) {
					stream.To(verb(stream.KeyBy(input[word](env, "words"), word.key)).UID("it"), nowhere)
				}, saved)
				s.sendToAll("e10 f41 x/g6 !")
				slices.Sort(s.out.lines)
				s.want(runs[name].Results...)
			})
		})
	}
}
