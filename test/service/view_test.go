package service

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
	"github.com/flink-go/flink-go/connectors/webhook"
)

func TestErrorsTellTheirCausesApart(t *testing.T) {
	remote, ctx := overTCP(t), t.Context()
	g := start(t, "", func(env *stream.Env) { stream.To(ordersOf(env), view.Latest("last", order.customer)) })
	for _, c := range []*service.Client{g.Client(), remote} {
		last := must(service.OpenView[string, struct{ Price int64 }](ctx, c, "last"))
		wantError(t, errorOf(last.Get(ctx, "ann")), service.ErrNoKey)
		wantError(t, errorOf(service.OpenView[string, order](ctx, c, "orders")), service.ErrNotFound)
		wantError(t, errorOf(service.OpenView[string, order](ctx, c, "a/b")), service.ErrInvalid)
		wantError(t, errorOf(service.OpenView[int, order](ctx, c, "last")), service.ErrMismatch)
		wantError(t, errorOf(service.OpenView[string, struct{ Cost int }](ctx, c, "last")), service.ErrMismatch)
		wantError(t, errorOf(service.OpenInput[struct{ Cost int }](ctx, c, "orders")), service.ErrMismatch)
	}
	wantError(t, g.stop(), job.ErrStopped)
	wantError(t, errorOf(service.OpenView[string, order](ctx, g.Client(), "last")), service.ErrUnavailable)
	soon, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err := service.OpenView[string, order](soon, remote, "last")
	wantError(t, err, service.ErrUnavailable)
	wantError(t, err, context.DeadlineExceeded)
}

func TestReadsSeeOnlyCommittedCopies(t *testing.T) {
	records, seen, ctx := make(chan []int), make(chan bool, 1), t.Context()
	g := start(t, "", func(env *stream.Env) {
		stream.Discard(ordersOf(env))
		stream.To(input.Channel(env, records), view.Table("lists", func(l []int) int { return l[0] },
			func(l []int) ([]int, bool) { seen <- true; return l, true }))
	})
	lists := must(service.OpenView[int, []int](ctx, g.Client(), "lists"))
	commit := must(service.OpenInput[order](ctx, g.Client(), "orders")).Send
	wantError(t, errorOf(lists.Get(ctx, 1, must(commit(ctx)))), service.ErrNoKey)
	before, _ := lists.Get(ctx, 1)
	records <- []int{1, 2}
	<-seen
	if row, err := lists.Get(ctx, 1); err == nil && row.Token == before.Token {
		t.Fatal("a read has seen a record that no checkpoint has")
	}
	must(lists.Get(ctx, 1, must(commit(ctx)))).Value[1] = 9
	wantText(t, must(lists.Get(ctx, 1)).Value, "[1 2]")
	wantText(t, &g.log, "a channel gives each value once")
}

func TestTokenWaitsForAsyncCallsAndRecordsInFlight(t *testing.T) {
	g := start(t, "", func(env *stream.Env) {
		slow := stream.Call(func(_ context.Context, o order) (order, error) { <-time.After(30 * time.Millisecond); return o, nil })
		sumUp(stream.Async(stream.KeyBy(ordersOf(env), order.customer).Stream(), slow))
		env.Checkpointing(stream.Unaligned(0))
	})
	orders, spent := openShop(t, g.Client())
	for i := range 5 {
		wantSpent(t, spent, "ann", i+1, must(orders.Send(t.Context(), order{fmt.Sprint(i), "ann", 1})))
	}
	wantText(t, &g.log, "its checkpoints are aligned")
}

func TestHandlesAndIDsOutliveStopsAndRescales(t *testing.T) {
	for _, backend := range []stream.StateBackend{stream.HashMap, stream.Pebble} {
		client, dir := overTCP(t), t.TempDir()
		g := start(t, dir, func(env *stream.Env) { shop(env.StateBackend(backend)) })
		orders, spent := openShop(t, client)
		var batch []order
		for i := range 50 {
			batch = append(batch, order{fmt.Sprint(i), strings.Repeat("c", i), i})
		}
		first := must(orders.Send(t.Context(), batch...))
		for _, parallelism := range []int{3, 1} {
			wantError(t, g.stop(), job.ErrStopped)
			meanwhile := make(chan error, 1)
			go func() { meanwhile <- errorOf(spent.Get(t.Context(), "c")) }()
			g = start(t, dir, func(env *stream.Env) { shop(env.StateBackend(backend).Parallelism(parallelism)) })
			wantError(t, <-meanwhile, nil)
			again := must(orders.Send(t.Context(), batch...))
			for _, o := range batch {
				wantSpent(t, spent, o.Customer, o.Price, first, again)
			}
		}
	}
}

func TestOlderStateIsNeverTakenForNewer(t *testing.T) {
	client, dir, backup, ctx := overTCP(t), t.TempDir(), t.TempDir(), t.Context()
	g := start(t, dir, shop)
	orders, spent := openShop(t, client)
	kept := must(orders.Send(ctx, order{"1", "ann", 1}))
	wantError(t, g.stop(), job.ErrStopped)
	wantError(t, os.CopyFS(backup, os.DirFS(dir)), nil)
	g = start(t, dir, shop)
	lost := must(orders.Send(ctx, order{"2", "ann", 2}))
	wantSpent(t, spent, "ann", 3, lost)
	wantError(t, g.stop(), job.ErrStopped)

	start(t, backup, shop)
	_, reopened := openShop(t, client)
	for range 5 { // The IDs of the checkpoints pass that of the lost one.
		wantError(t, errorOf(spent.Get(ctx, "ann")), service.ErrLost)
		wantError(t, errorOf(reopened.Get(ctx, "ann", lost)), service.ErrLost)
		wantSpent(t, reopened, "ann", 1, kept, must(orders.Send(ctx)))
	}
}

func TestUpgradeMigratesValuesAndTellsOldClients(t *testing.T) {
	type key struct{ Name string }
	type retagged struct {
		Name string `json:"who"`
	}
	type cost struct {
		Price int `json:"cost"`
	}
	client, dir, ctx := overTCP(t), t.TempDir(), t.Context()
	byName, costOf := func(o order) key { return key{o.Customer} }, func(o order) (cost, bool) { return cost{o.Price}, true }
	g := start(t, dir, func(env *stream.Env) { stream.To(ordersOf(env), view.Latest("last", byName)) })
	must(must(service.OpenInput[order](ctx, client, "orders")).Send(ctx, order{"1", "ann", 7}))
	old := must(service.OpenView[key, order](ctx, client, "last"))
	wantError(t, g.stop(), job.ErrStopped)

	wantText(t, launch(t, dir, func(env *stream.Env) {
		stream.To(ordersOf(env), view.Latest("last", func(o order) retagged { return retagged{o.Customer} }))
	}).wait(), "no read would find it")

	g = start(t, dir, func(env *stream.Env) {
		orders := ordersOf(env)
		stream.To(orders, view.Table("last", byName, costOf))
		stream.To(orders, view.Latest("added", byName))
	})
	wantError(t, errorOf(old.Get(ctx, key{"ann"})), service.ErrMismatch)
	wantText(t, &g.log, "the view is new")
	for query, want := range map[string]string{
		"": `{"views":["added","last"]}`, "/last": `"rows":[{"key":{"Name":"ann"},"value":{"cost":7}}]`,
		"/last?key=" + url.QueryEscape(`{ "name": "ann" }`): `{"cost":7}`, "/last?key={}": `"rows":[]`,
		"/last?key=ann": "400 ", "/last?after=x": "400 ", "/other": "404 ",
	} {
		wantText(t, request(g.Dashboard(), "GET", "/views"+query, ""), want)
	}
	listed := request(g.Dashboard(), "GET", "/services", "")
	wantText(t, listed, `{"inputs":[{"name":"orders","job":"`)
	wantText(t, listed, `"job-name":"shop"}],"views":[{"name":"added",`)
}

// Each call moves money between accounts, so every consistent state adds up to 0. The job fails now and then.
func TestScansAndWatchesShowWholeCallsThroughFailures(t *testing.T) {
	const senders, calls, pairs = 3, 12, 700
	client, ctx := overTCP(t), t.Context()
	var passed atomic.Int64
	g := start(t, "", func(env *stream.Env) {
		env.Parallelism(3).RestartStrategy(stream.FixedDelay(10, time.Millisecond))
		sumUp(stream.TryMap(ordersOf(env), func(o order) (order, error) {
			n := passed.Add(1)
			if n == 10_000 || n == 30_000 {
				return o, errors.New("injected failure")
			}
			return o, nil
		}))
	})
	orders, spent := openShop(t, client)
	var sending sync.WaitGroup
	defer sending.Wait()
	for sender := range senders {
		sending.Go(func() {
			for call := range calls {
				var batch []order
				for i := range pairs {
					batch = append(batch, order{fmt.Sprint(sender, call, i), fmt.Sprint(i % 20), -1})
				}
				for i := range pairs {
					batch = append(batch, order{fmt.Sprint(sender, call, pairs+i), "bank", 1})
				}
				must(orders.Send(ctx, batch...))
			}
		})
	}
	replica, last := map[string]int{}, int64(0)
	for update, err := range spent.Watch(ctx) {
		wantError(t, err, nil)
		maps.Copy(replica, update.Set)
		watched, scanned := 0, 0
		for _, balance := range replica {
			watched += balance
		}
		for row, err := range spent.All(ctx) {
			scanned += must(row, err).Value
		}
		if watched != 0 || scanned != 0 || update.Token.Checkpoint() < last {
			t.Fatalf("checkpoint %d after %d adds up to %d, and a scan to %d", update.Token.Checkpoint(), last, watched, scanned)
		}
		last = update.Token.Checkpoint()
		if replica["bank"] >= senders*calls*pairs {
			break
		}
	}
	sending.Wait()
	wantSpent(t, spent, "bank", senders*calls*pairs, must(orders.Send(ctx)))
	wantText(t, &g.log, "injected failure")
}

func TestWatchGetsDeletionsAndASnapshotWhenItFallsBehind(t *testing.T) {
	client, ctx := overTCP(t), t.Context()
	start(t, "", func(env *stream.Env) {
		text := func(o order) (string, bool) { return strings.Repeat(o.ID, o.Price), o.Price > 0 }
		stream.To(ordersOf(env), view.Table("texts", order.customer, text)).Parallelism(1)
	})
	orders := must(service.OpenInput[order](ctx, client, "orders"))
	texts := must(service.OpenView[string, string](ctx, client, "texts"))
	next, stop := iter.Pull2(texts.Watch(ctx, must(orders.Send(ctx, order{"a", "ann", 1}))))
	defer stop()
	expect := func(want string) {
		u, err, _ := next()
		wantText(t, fmt.Sprint(u.Snapshot, len(u.Set), u.Deleted, err), want)
	}
	expect("true 1 [] <nil>")
	must(orders.Send(ctx, order{"b", "ann", 0}))
	expect("false 0 [ann] <nil>")
	for _, id := range []string{"c", "d", "e"} {
		_, _ = texts.Get(ctx, "", must(orders.Send(ctx, order{id, id, 3 << 20})))
	}
	expect("true 3 [] <nil>")
}

func TestJobsThatCannotKeepTheirPromisesAreRefused(t *testing.T) {
	one := func(env *stream.Env) *stream.Stream[order] { return stream.From(env, collection.Of(order{})) }
	for want, build := range map[string]func(*stream.Env){
		"pass job.Resume":            shop,
		"must run in Streaming mode": func(env *stream.Env) { shop(env.RuntimeMode(stream.Batch)) },
		"needs periodic checkpoints": func(env *stream.Env) { sumUp(one(env)) },
		"has another view":           func(env *stream.Env) { sumUp(one(env)); sumUp(one(env)) },
		"a name has":                 func(env *stream.Env) { stream.To(one(env), view.Latest("a b", order.id)) },
		"committed results only":     func(env *stream.Env) { stream.To(one(env), webhook.Post("http://a.invalid", order.id)) },
		"no http or https URL":       func(env *stream.Env) { stream.To(one(env), webhook.Post("a.invalid", order.id)) },
		"cannot be the key": func(env *stream.Env) {
			stream.To(one(env), view.Latest("v", func(order) float64 { return 0 }))
		},
		"unsupported value: NaN": func(env *stream.Env) {
			env.Checkpointing(stream.Every(time.Hour))
			stream.To(one(env), view.Table("v", order.id, func(order) (float64, bool) { return math.NaN(), true }))
		},
	} {
		wantText(t, errorOf(job.Execute(t.Context(), "refused", build)), want)
	}
}
