package service

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/api/stream/window"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
	"github.com/flink-go/flink-go/internal/engine/keysample"
)

type minute = window.Result[string, int]

// byPrice takes the price of an order for its time in seconds.
var byPrice = stream.Timestamps(func(o order) time.Time { return time.Unix(int64(o.Price), 0) })

func minutesOf(orders *stream.Stream[order]) *stream.Stream[minute] {
	return window.Sums(stream.KeyBy(orders, order.customer), window.Tumbling(time.Minute), order.price)
}

func showLast(minutes *stream.Stream[minute]) {
	stream.To(minutes, view.Table("spent", func(m minute) string { return m.Key },
		func(m minute) (int, bool) { return m.Value, true }))
}

type periodic struct{ latest int64 }

func (p *periodic) OnRecord(_ *order, ts int64, _ *stream.WatermarkOutput) { p.latest = ts }
func (p *periodic) OnPeriodic(out *stream.WatermarkOutput)                 { out.Emit(p.latest - 1) }

func timedInputs() map[string]func(*stream.Env) *stream.Stream[order] {
	type orders = *stream.Stream[order]
	generated := byPrice.Generator(func() stream.WatermarkGenerator[order] { return new(periodic) })
	return map[string]func(*stream.Env) orders{
		"From":     func(env *stream.Env) orders { return stream.EventTime(input.From[order](env, "orders"), byPrice) },
		"Distinct": func(env *stream.Env) orders { return stream.EventTime(ordersOf(env), byPrice) },
		"Map and Generator": func(env *stream.Env) orders {
			return stream.EventTime(stream.Map(ordersOf(env), func(o order) order { return o }), generated)
		},
	}
}

func TestTokenCoversTheWindowsThatItsWriteCloses(t *testing.T) {
	for name, timed := range timedInputs() {
		for _, parallelism := range []int{1, 3} {
			t.Run(fmt.Sprint(name, parallelism), func(t *testing.T) {
				orders, spent := openShop(t, start(t, "", func(env *stream.Env) {
					minutes := minutesOf(timed(env.Parallelism(parallelism).AutoWatermarkInterval(time.Hour)))
					pass := func(_ context.Context, m minute) (minute, error) { return m, nil }
					showLast(stream.Async(minutes, stream.Call(pass)))
				}).Client())
				for round, customers := range []int{1, 1, 5000, 1, 1} {
					at, batch := 120*(round+1), []order{}
					for i := range customers {
						batch = append(batch, order{fmt.Sprint(at, i), fmt.Sprint(i), at})
					}
					token := must(orders.Send(t.Context(), append(batch, order{fmt.Sprint(at), "later", at + 60})...))
					for _, o := range batch {
						wantSpent(t, spent, o.Customer, at, token)
					}
				}
			})
		}
	}
}

func TestStreamtestClosesWindowsBehindAnInput(t *testing.T) {
	for name, timed := range timedInputs() {
		t.Run(name, func(t *testing.T) {
			h := streamtest.New(t, func(env *stream.Env) { showLast(minutesOf(timed(env))) }, streamtest.Parallelism(3))
			h.Send("input:orders", order{"1", "ann", 1})
			h.Send("input:orders", order{"2", "ann", 70})
			h.Want("view:spent", minute{Key: "ann", Window: window.Window{End: 60_000}, Value: 1})
			h.Watermark("input:orders", time.Unix(120, 0))
			h.Want("view:spent", minute{Key: "ann", Window: window.Window{Start: 60_000, End: 120_000}, Value: 70})
		})
	}
}

func TestRecordFromTheFutureMakesNoOthersLate(t *testing.T) {
	for _, name := range []string{"From", "Distinct"} {
		t.Run(name, func(t *testing.T) {
			dir, now := t.TempDir(), int(time.Now().Unix())
			for round, lead := range []int{540, 50 * 365 * 86400} {
				g := start(t, dir, func(env *stream.Env) { showLast(minutesOf(timedInputs()[name](env))) })
				orders, spent := openShop(t, g.Client())
				at := now - 150 + 120*round // The last record is a little ahead, and still closes its window.
				must(orders.Send(t.Context(), order{fmt.Sprint("wrong", at), "bob", now + lead}))
				must(orders.Send(t.Context(), order{fmt.Sprint(at), "ann", at}))
				closed := must(orders.Send(t.Context(), order{fmt.Sprint("next", at), "cy", at + 60}))
				wantSpent(t, spent, "ann", at, closed)
				wantError(t, g.stop(), job.ErrStopped)
				wantText(t, &g.log, "has an event time in the future")
			}
		})
	}
}

func TestRecordWithoutATimeIsRefusedUnlessTheProgramSeesItFirst(t *testing.T) {
	type orders = *stream.Stream[order]
	known := map[int]time.Time{5: time.Unix(5, 0), 7: time.Unix(7, 0), 70: time.Unix(70, 0)}
	times := stream.Timestamps(func(o order) time.Time { return known[o.Price] })
	for name, read := range map[string]func(*stream.Env) orders{
		"From":     func(env *stream.Env) orders { return input.From[order](env, "orders") },
		"Distinct": ordersOf,
		"second reader": func(env *stream.Env) orders {
			all := ordersOf(env)
			stream.Discard(all)
			return all
		},
		"Map": func(env *stream.Env) orders {
			return stream.Map(ordersOf(env), func(o order) order { o.Price = cmp.Or(o.Price, 7); return o })
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := start(t, "", func(env *stream.Env) { showLast(minutesOf(stream.EventTime(read(env), times))) })
			in, spent := openShop(t, g.Client())
			_, err := in.Send(t.Context(), order{"1", "ann", 5}, order{"2", "ann", 0})
			if name == "Map" {
				wantError(t, err, nil)
			} else {
				wantError(t, err, service.ErrInvalid)
				wantText(t, err, "record 2 has no event time")
				must(in.Send(t.Context(), order{"1", "ann", 5}, order{"2", "ann", 7}))
			}
			wantSpent(t, spent, "ann", 12, must(in.Send(t.Context(), order{"3", "bob", 70})))
		})
	}
}

func TestEachKindOfMissingTimeIsRefused(t *testing.T) {
	known := map[int]*time.Time{5: new(time.Unix(5, 0))}
	for _, c := range []struct {
		times stream.WatermarkStrategy[order]
		want  string
	}{
		{byPrice, "Unix time 0"},
		{stream.TimestampsMillis(func(o *order) int64 { return int64(o.Price) }), "Unix time 0"},
		{stream.Timestamps(func(o order) time.Time { return *known[o.Price] }), "Timestamps panics"},
	} {
		g := start(t, "", func(env *stream.Env) { showLast(minutesOf(stream.EventTime(ordersOf(env), c.times))) })
		in, _ := openShop(t, g.Client())
		_, err := in.Send(t.Context(), order{"1", "ann", 5}, order{"2", "ann", 0})
		wantError(t, err, service.ErrInvalid)
		wantText(t, err, "record 2 has no event time")
		wantText(t, err, c.want)
	}
}

func TestMissingTimeThatTheInputAcceptsIsReported(t *testing.T) {
	type orders = *stream.Stream[order]
	filtered := func(all orders) orders { return stream.Filter(all, func(o order) bool { return o.Price > 0 }) }
	mapped := func(all orders) orders { return stream.Map(all, func(o order) order { return o }) }
	for want, missing := range map[string]time.Time{"Unix time 0": time.Unix(0, 0), "directly after the input": {}} {
		for _, between := range []func(orders) orders{filtered, mapped} {
			g := start(t, t.TempDir(), func(env *stream.Env) {
				timestamps := stream.Timestamps(func(order) time.Time { return missing })
				showLast(minutesOf(stream.EventTime(between(ordersOf(env)), timestamps)))
			})
			in, _ := openShop(t, g.Client())
			must(in.Send(t.Context(), order{"1", "ann", 5}))
			wantError(t, g.stop(), job.ErrStopped)
			wantText(t, &g.log, want)
			wantText(t, &g.log, "its corrected copy needs a new ID")
		}
	}
}

func TestFilterWithAnEffectSeesEachRecordOnce(t *testing.T) {
	var calls atomic.Int64
	g := start(t, "", func(env *stream.Env) {
		counted := stream.Filter(ordersOf(env), func(order) bool { calls.Add(1); return true })
		showLast(minutesOf(stream.EventTime(counted, byPrice)))
	})
	in, spent := openShop(t, g.Client())
	wantSpent(t, spent, "ann", 5, must(in.Send(t.Context(), order{"1", "ann", 5}, order{"2", "bob", 70})))
	if calls.Load() != 2 {
		t.Errorf("%d calls for 2 records", calls.Load())
	}
}

// refusing turns the end of a test into a panic with its message.
type refusing struct{ testing.TB }

func (refusing) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestStreamtestRefusesWhatTheInputDoes(t *testing.T) {
	never := stream.Timestamps(func(order) time.Time { return time.Time{} })
	h := streamtest.New(refusing{t}, func(env *stream.Env) {
		showLast(minutesOf(stream.EventTime(ordersOf(env), never)))
	})
	for id, want := range map[string]string{"": "record 1 has no ID", "1": "record 1 has no event time"} {
		func() {
			defer func() { wantText(t, recover(), want) }()
			h.Send("input:orders", order{id, "ann", 1})
		}()
	}
}

func TestEventTimeKeepsItsWatermarkWhenAFilterIsAdded(t *testing.T) {
	dir := t.TempDir()
	g := start(t, dir, func(env *stream.Env) {
		showLast(minutesOf(stream.EventTime(ordersOf(env), byPrice)).UID("minutes"))
	})
	orders, _ := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 5}, order{"2", "bob", 70}))
	wantError(t, g.stop(), job.ErrStopped)

	g = start(t, dir, func(env *stream.Env) {
		paid := stream.Filter(ordersOf(env), func(o order) bool { return o.Price > 0 })
		showLast(minutesOf(stream.EventTime(paid, byPrice)).UID("minutes"))
	})
	orders, spent := openShop(t, g.Client())
	closed := must(orders.Send(t.Context(), order{"late", "ann", 7}, order{"3", "cy", 130}))
	wantSpent(t, spent, "ann", 5, closed)
	wantSpent(t, spent, "bob", 70, closed)
}

func TestErrorPolicyTakesATimeThatFitsNoWindow(t *testing.T) {
	g := start(t, "", func(env *stream.Env) {
		times := stream.TimestampsMillis(func(o *order) int64 { return int64(o.Price) })
		showLast(minutesOf(stream.EventTime(input.From[order](env, "orders"), times)).OnError(stream.Skip))
	})
	orders, spent := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 5}, order{"2", "ann", math.MaxInt64}, order{"3", "ann", 7}))
	wantSpent(t, spent, "ann", 12, must(orders.Send(t.Context(), order{"4", "bob", 70_000})))
}

func TestKeyThatFormatsAWindowCanBeCompared(t *testing.T) {
	was := keysample.Of(func(m minute) string { return fmt.Sprint(m.Key, m.Window.Start) })
	now := keysample.Of(func(m minute) string { return fmt.Sprint(m.Key, m.Window) })
	trait := func(s ...keysample.Sample) string { return keysample.Trait(s) }
	same, other := keysample.Compare(trait(was), trait(was)), keysample.Compare(trait(was), trait(now))
	if same.Text != "" || !other.Differs {
		t.Errorf("unchanged: %+v, changed: %+v", same, other)
	}
}

func TestStreamtestTakesTodaysRecordsAsAJobDoes(t *testing.T) {
	now := time.Now().Truncate(time.Minute)
	h := streamtest.New(t, func(env *stream.Env) { showLast(minutesOf(timedInputs()["Distinct"](env))) })
	for _, lead := range []int{3600, 0, 60} {
		h.Send("input:orders", order{fmt.Sprint(lead), "ann", int(now.Unix()) + lead})
	}
	current := window.Window{Start: now.UnixMilli(), End: now.Add(time.Minute).UnixMilli()}
	h.Want("view:spent", minute{Key: "ann", Window: current, Value: int(now.Unix())})
}
