package stream_test

import (
	"cmp"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

type reading struct {
	Key   string
	At    int64
	Value int
}

func (r reading) String() string { return fmt.Sprintf("%s@%d=%d", r.Key, r.At, r.Value) }

type (
	readings      = *stream.Stream[reading]
	keyedReadings = *stream.Keyed[string, reading]
	lines         = *stream.Stream[string]
)

func readingKey(r reading) string { return r.Key }
func readingValue(r reading) int  { return r.Value }

// twoFeeds returns readings in the order of their distinct times. About half have one key.
func twoFeeds(seed uint64, count int) (feeds [2][]reading) {
	random, at := rand.New(rand.NewPCG(seed, 1)), int64(-40)
	for range count {
		at += 1 + random.Int64N(4)
		side, key := random.IntN(2), strings.Repeat("k", random.IntN(2)*random.IntN(12))
		feeds[side] = append(feeds[side], reading{key, at, random.IntN(20)})
	}
	return feeds
}

// runFeeds sends both feeds by time, with exact watermarks. With restore, it rescales from a checkpoint halfway.
func runFeeds(t *testing.T, mode stream.RuntimeMode, feeds [2][]reading, restore bool, build func(a, b readings) lines) []string {
	h := streamtest.New(t, func(env *stream.Env) {
		env.RuntimeMode(mode)
		a, b := from[reading](env).UID("0").Parallelism(1), from[reading](env).UID("1").Parallelism(1)
		stream.Discard(build(a, b)).UID("out")
	}, streamtest.Parallelism(2))
	all := slices.SortedFunc(slices.Values(slices.Concat(feeds[:]...)), func(a, b reading) int { return cmp.Compare(a.At, b.At) })
	for i, r := range all {
		if restore && i == len(all)/2 {
			h.Checkpoint()
			h.Crash(3)
		}
		side := "1"
		if slices.Contains(feeds[0], r) {
			side = "0"
		}
		h.SendAt(side, time.UnixMilli(r.At), r)
		if mode == stream.Streaming && i+1 < len(all) {
			h.Watermark("0", time.UnixMilli(all[i+1].At-2))
			h.Watermark("1", time.UnixMilli(all[i+1].At-2))
		}
	}
	h.End()
	return streamtest.Output[string](h, "out")
}

func show[T any](s *stream.Stream[T]) lines {
	return stream.Map(s, func(v T) string { return fmt.Sprint(v) })
}

// pauses sets and cancels timers, and has all three kinds of state. It fails if it sees another key's state.
type pauses struct {
	last   *state.Value[int64]
	values *state.List[int]
	seen   *state.Map[int, string]
}

func newPauses() *pauses {
	return &pauses{
		last: state.NewValue[int64]("last"), values: state.NewList[int]("values"), seen: state.NewMap[int, string]("seen"),
	}
}

func (s *pauses) State() []state.Descriptor { return []state.Descriptor{s.last, s.values, s.seen} }

func (s *pauses) Process(ctx *stream.Context[string, string], r reading) error {
	if key, ok := s.seen.Get(ctx, r.Value); ok && key != r.Key {
		return fmt.Errorf("the state of key %q", key)
	}
	s.seen.Put(ctx, r.Value, r.Key)
	s.values.Add(ctx, r.Value)
	if last, ok := s.last.Get(ctx); ok && r.At-last <= 11 { // the same whether a timer at r.At-1 has fired or not
		ctx.CancelTimer(time.UnixMilli(last + 20))
	}
	s.last.Set(ctx, r.At)
	ctx.SetTimer(time.UnixMilli(r.At + 20))
	return nil
}

func (s *pauses) OnTimer(ctx *stream.Context[string, string], at time.Time) error {
	ctx.Emit(fmt.Sprint(ctx.Key(), at.UnixMilli()))
	return nil
}

func TestBothModesGiveTheSameResult(t *testing.T) {
	const ms = time.Millisecond
	pair := func(a, b reading) string { return fmt.Sprint(a, b) }
	add := func(sum, r reading) reading { return reading{r.Key, r.At, (sum.Value*31 + r.Value) % 1009} }
	windows := func(spec window.Spec) func(a, _ keyedReadings) lines {
		return func(a, _ keyedReadings) lines { return show(window.Sums(a, spec, readingValue)) }
	}
	for name, build := range map[string]func(a, b keyedReadings) lines{
		"count":          func(a, _ keyedReadings) lines { return show(stream.Count(a, stream.AtEnd)) },
		"running sum":    func(a, _ keyedReadings) lines { return show(stream.Sum(a, readingValue, stream.EachUpdate)) },
		"reduce":         func(a, _ keyedReadings) lines { return show(stream.Reduce(a, add, stream.AtEnd)) },
		"distinct":       func(a, _ keyedReadings) lines { return show(stream.Distinct(a)) },
		"distinct ttl":   func(a, _ keyedReadings) lines { return show(stream.Distinct(a, state.TTL(time.Hour))) },
		"earliest":       func(a, _ keyedReadings) lines { return show(stream.Earliest(a)) },
		"latest":         func(a, _ keyedReadings) lines { return show(stream.Latest(a, stream.AtEnd)) },
		"first":          func(a, _ keyedReadings) lines { return show(stream.First(a, 3)) },
		"process":        func(a, _ keyedReadings) lines { return stream.Process(a, newPauses()) },
		"join":           func(a, b keyedReadings) lines { return stream.Join(a, b, pair) },
		"interval join":  func(a, b keyedReadings) lines { return stream.IntervalJoin(a, b, stream.Between(-9*ms, 5*ms), pair) },
		"window join":    func(a, b keyedReadings) lines { return window.Join(a, b, window.Session(6*ms), pair) },
		"tumbling":       windows(window.Tumbling(10 * ms).Lateness(3 * ms)),
		"combined":       windows(window.Tumbling(10 * ms).Combine()),
		"sliding":        windows(window.Sliding(12*ms, 4*ms)),
		"many slices":    windows(window.Sliding(60*ms, 2*ms)),
		"sessions":       windows(window.Session(4 * ms)),
		"count windows":  windows(window.Count(3)),
		"sliding counts": windows(window.CountSliding(4, 2)),
		"top n": func(a, _ keyedReadings) lines {
			return show(stream.TopN(a, 2, func(a, b *reading) bool { return a.Value < b.Value }, stream.AtEnd))
		},
		"lookup at": func(a, b keyedReadings) lines {
			return stream.LookupAt(a, b, func(r reading, row *reading) string { return fmt.Sprint(r, row) })
		},
		"another key after": func(a, _ keyedReadings) lines {
			again := stream.KeyBy(stream.First(a, 9), func(r reading) int { return r.Value % 3 })
			return show(stream.Reduce(again, add, stream.AtEnd))
		},
		"no key after": func(a, _ keyedReadings) lines { return show(stream.First(stream.Distinct(a), 4)) },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range prereq.Size[uint64](2, 6) {
				feeds := twoFeeds(seed, 120)
				run := func(mode stream.RuntimeMode, restore bool) []string {
					return slices.Sorted(slices.Values(runFeeds(t, mode, feeds, restore, func(a, b readings) lines {
						return build(stream.KeyBy(a, readingKey), stream.KeyBy(b, readingKey))
					})))
				}
				want := run(stream.Streaming, false)
				if got := run(stream.Batch, seed%2 == 1); len(want) == 0 || !slices.Equal(got, want) {
					t.Fatalf("seed %d:\nbatch     %q\nstreaming %q", seed, got, want)
				}
			}
		})
	}
}

// trace emits what the engine calls.
type trace struct{ seen *state.Value[bool] }

func (p *trace) State() []state.Descriptor { return []state.Descriptor{p.seen} }

func (p *trace) Process(ctx *stream.Context[byte, string], v string) error {
	p.seen.Set(ctx, true)
	ctx.SetTimer(ctx.EventTime().Add(2 * time.Millisecond))
	ctx.Emit(v)
	return nil
}

func (p *trace) OnTimer(ctx *stream.Context[byte, string], at time.Time) error {
	ctx.Emit(fmt.Sprintf("%c!%d", ctx.Key(), at.UnixMilli()))
	return nil
}

func (p *trace) Finish(ctx *stream.Context[byte, string]) error {
	ctx.Emit("end")
	return nil
}

func TestBatchModeFinishesOneKeyAfterTheOther(t *testing.T) {
	for _, mode := range []stream.RuntimeMode{stream.Batch, stream.Automatic} {
		h := streamtest.New(t, func(env *stream.Env) {
			keyed := stream.KeyBy(from[string](env.RuntimeMode(mode)).UID("in"), func(v string) byte { return v[0] })
			stream.Discard(stream.Process(keyed, &trace{state.NewValue[bool]("seen")}).UID("it")).UID("out")
		})
		for v := range strings.FieldsSeq("b2 a7 a1 b1 a3") {
			h.SendAt("in", time.UnixMilli(int64(v[1]-'0')), v)
		}
		h.End()
		got := strings.Join(streamtest.Output[string](h, "out"), " ")
		if want := "a7 a1 a3 a!3 a!5 a!9 b2 b1 b!3 b!4 end"; got != want || h.StateEntries("it") > 0 {
			t.Errorf("%s: got %s, want %s; %d entries are left", mode, got, want, h.StateEntries("it"))
		}
	}
}

func TestAutomaticModeFollowsTheSources(t *testing.T) {
	for bounded, want := range map[bool]string{true: "BATCH", false: "STREAMING"} {
		env := stream.NewEnv("job", map[string]string{"execution.runtime-mode": "automatic"})
		last := numbers(1)
		last.Bounded = bounded
		stream.Discard(stream.Union(stream.From(env, numbers(1)), stream.From(env, last)))
		if g, err := env.StreamGraph(); err != nil || g.Config.RuntimeMode != want {
			t.Errorf("bounded %v: graph %+v, error %v", bounded, g, err)
		}
	}
}

func TestWholeInputFunctionsAgreeWithLoops(t *testing.T) {
	byValueDown := func(a, b reading) int { return cmp.Compare(b.Value, a.Value) }
	valueDown := func(r reading) stream.Descending[int] { return stream.Desc(r.Value) }
	groups := func(feeds [2][]reading, each func(key string, a, b []reading)) {
		keys := map[string][2][]reading{}
		for side, feed := range feeds {
			for _, r := range feed {
				group := keys[r.Key]
				group[side] = append(group[side], r)
				keys[r.Key] = group
			}
		}
		for key, group := range keys {
			each(key, group[0], group[1])
		}
	}
	joined := func(left, right bool) func(feeds [2][]reading) []string {
		return func(feeds [2][]reading) (out []string) {
			for side, preserved := range []bool{left, right} {
				for _, r := range feeds[side] {
					alone := preserved
					for _, other := range feeds[1-side] {
						alone = alone && other.Key != r.Key
						if other.Key == r.Key && side == 0 {
							out = append(out, fmt.Sprint(r, other))
						}
					}
					if pair := [2]any{}; alone {
						pair[side] = r
						out = append(out, fmt.Sprint(pair[:]...))
					}
				}
			}
			return out
		}
	}
	key := func(s readings) keyedReadings { return stream.KeyBy(s, readingKey) }
	for name, c := range map[string]struct {
		build   func(a, b readings) lines
		want    func(feeds [2][]reading) []string
		ordered bool
	}{
		"sort and first": {func(a, b readings) lines {
			type order struct {
				Key   string
				Value int `sort:"desc"`
			}
			return show(stream.First(stream.SortBy(stream.Union(a, b), func(r reading) order { return order{r.Key, r.Value} }), 50))
		}, func(feeds [2][]reading) (out []string) {
			for _, r := range slices.SortedFunc(slices.Values(slices.Concat(feeds[:]...)), func(a, b reading) int {
				return cmp.Or(cmp.Compare(a.Key, b.Key), byValueDown(a, b), cmp.Compare(a.At, b.At))
			})[:50] {
				out = append(out, r.String())
			}
			return out
		}, true},
		"sort partition": {func(a, _ readings) lines {
			return show(stream.Global(stream.SortPartition(a, valueDown))).Parallelism(1)
		}, func(feeds [2][]reading) (out []string) {
			for _, r := range slices.SortedStableFunc(slices.Values(feeds[0]), byValueDown) {
				out = append(out, r.String())
			}
			return out
		}, false},
		"group reduce": {func(a, _ readings) lines {
			return stream.GroupReduce(stream.SortGroups(key(a), valueDown), func(key string, group iter.Seq[reading], emit func(string)) error {
				for best := range group {
					emit(fmt.Sprint(key, best, slices.Collect(group)))
					break
				}
				return nil
			})
		}, func(feeds [2][]reading) (out []string) {
			groups(feeds, func(key string, a, _ []reading) {
				slices.SortStableFunc(a, byValueDown)
				if len(a) > 0 {
					out = append(out, fmt.Sprint(key, a[0], a))
				}
			})
			return out
		}, false},
		"co-group": {func(a, b readings) lines {
			return stream.CoGroup(key(a), stream.SortGroups(key(b), valueDown), func(key string, a, b iter.Seq[reading], emit func(string)) error {
				emit(fmt.Sprint(key, slices.Collect(a), slices.Collect(b)))
				return nil
			})
		}, func(feeds [2][]reading) (out []string) {
			groups(feeds, func(key string, a, b []reading) {
				slices.SortStableFunc(b, byValueDown)
				out = append(out, fmt.Sprint(key, a, b))
			})
			return out
		}, false},
		"left join": {func(a, b readings) lines {
			return stream.LeftJoin(key(a), key(b), func(a reading, b *reading) string { return fmt.Sprint(a, b) })
		}, joined(true, false), false},
		"right join": {func(a, b readings) lines {
			return stream.RightJoin(key(a), key(b), func(a *reading, b reading) string { return fmt.Sprint(a, b) })
		}, joined(false, true), false},
		"full join": {func(a, b readings) lines {
			return stream.FullJoin(key(a), key(b), func(a, b *reading) string { return fmt.Sprint(a, b) })
		}, joined(true, true), false},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(8) {
				feeds, mode := twoFeeds(seed, 60), []stream.RuntimeMode{stream.Streaming, stream.Batch}[seed%2]
				got, want := runFeeds(t, mode, feeds, seed%4 > 1, c.build), c.want(feeds)
				if !c.ordered {
					slices.Sort(got)
					slices.Sort(want)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("seed %d:\ngot  %q\nwant %q", seed, got, want)
				}
			}
		})
	}
}

func TestWholeInputFunctionsAreValidated(t *testing.T) {
	endless := numbers(1)
	endless.Bounded = false
	same := func(v int) int { return v }
	for want, build := range map[string]func(env *stream.Env) *stream.Stream[int]{
		"SortBy: it waits for the end": func(env *stream.Env) *stream.Stream[int] {
			return stream.SortBy(stream.From(env, endless), same)
		},
		"*int has no order": func(env *stream.Env) *stream.Stream[int] {
			return stream.SortBy(from(env, 1), func(v int) *int { return &v })
		},
		"runs at parallelism 1 only": func(env *stream.Env) *stream.Stream[int] {
			return stream.SortBy(from(env, 1), same).Parallelism(2)
		},
		"First: n is -1": func(env *stream.Env) *stream.Stream[int] { return stream.First(from(env, 1), -1) },
	} {
		env := stream.NewEnv("job", nil)
		stream.Discard(build(env))
		if _, err := env.StreamGraph(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
