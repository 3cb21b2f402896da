package service

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/collection"
	"github.com/flink-go/flink-go/connectors/webhook"
)

// receiver is the server of a webhook. It checks that each order has one idempotency key, and drops repetitions.
type receiver struct {
	*httptest.Server
	mu       sync.Mutex
	keys     map[order]string
	accepted []order
}

func receive(t *testing.T, status func(order, http.Header) int) *receiver {
	r, done := &receiver{keys: map[order]string{}}, map[string]bool{}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		var o order
		if err := json.NewDecoder(request.Body).Decode(&o); err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		key, code := request.Header.Get("Idempotency-Key"), status(o, w.Header())
		if key == "" || r.keys[o] != "" && r.keys[o] != key {
			t.Errorf("%v has the keys %q and %q", o, r.keys[o], key)
		}
		r.keys[o] = key
		if code == http.StatusOK && !done[key] {
			r.accepted, done[key] = append(r.accepted, o), true
		}
		w.WriteHeader(code)
	}))
	t.Cleanup(r.Close)
	return r
}

func accept(order, http.Header) int { return http.StatusOK }

func (r *receiver) await(t *testing.T, n int) (orders []order) {
	t.Helper()
	eventually(t, fmt.Sprint(n, " requests"), func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		orders = slices.Clone(r.accepted)
		return len(orders) >= n
	})
	return orders
}

func (r *receiver) post(orders *stream.Stream[order]) *stream.StreamSink {
	return stream.To(orders, webhook.Post(r.URL, order.customer)).UID("hook")
}

func TestWebhookKeepsOrderAndKeysThroughOutagesAndRescales(t *testing.T) {
	t.Parallel()
	for _, backend := range []stream.StateBackend{stream.HashMap, stream.Pebble} {
		var budget atomic.Int64
		r := receive(t, func(order, http.Header) int {
			if budget.Add(-1) < 0 {
				return http.StatusServiceUnavailable
			}
			return http.StatusOK
		})
		dir, sent := t.TempDir(), 0
		for _, parallelism := range []int{2, 3, 1} {
			budget.Store(7)
			g := start(t, dir, func(env *stream.Env) { r.post(ordersOf(env.Parallelism(parallelism).StateBackend(backend))) })
			orders := must(service.OpenInput[order](t.Context(), g.Client(), "orders"))
			for range 20 {
				sent++
				must(orders.Send(t.Context(), order{fmt.Sprint(sent), fmt.Sprint(sent % 5), sent}))
			}
			if parallelism > 1 {
				wantError(t, g.stop(), job.ErrStopped)
				wantText(t, &g.log, "committed records that it has not posted")
			}
		}
		budget.Store(1000)
		last := map[string]int{}
		for _, o := range r.await(t, sent) {
			if o.Price <= last[o.Customer] {
				t.Errorf("%v has come after %d", o, last[o.Customer])
			}
			last[o.Customer] = o.Price
		}
	}
}

func TestWebhookPostsNothingThatIsRolledBack(t *testing.T) {
	r := receive(t, accept)
	g := start(t, "", func(env *stream.Env) {
		orders := ordersOf(env.RestartStrategy(stream.FixedDelay(10, time.Millisecond)))
		r.post(orders)
		stream.ForEach(orders, func(o order) error {
			if o.Price >= 0 {
				return nil
			}
			<-time.After(50 * time.Millisecond) // The webhook has the record meanwhile.
			return errors.New("negative price")
		})
	})
	orders := must(service.OpenInput[order](t.Context(), g.Client(), "orders"))
	wantError(t, errorOf(orders.Send(t.Context(), order{"1", "ann", -1})), service.ErrUnknownOutcome)
	must(orders.Send(t.Context(), order{"2", "ann", 1}))
	wantText(t, r.await(t, 1), "[{2 ann 1}]")
}

// The price of each order is the status of its first answer.
func TestWebhookTreatsEachStatusByItsKind(t *testing.T) {
	t.Parallel()
	run := func(policy func(*stream.StreamSink), statuses ...int) (*receiver, error) {
		first := map[order]time.Time{}
		r := receive(t, func(o order, h http.Header) int {
			if o.Price == http.StatusTooManyRequests {
				h.Set("Retry-After", "1")
				if time.Since(first[o]) < time.Second {
					t.Error("the request has come before its Retry-After")
				}
			}
			if first[o].IsZero() {
				first[o] = time.Now()
				return o.Price
			}
			return http.StatusOK
		})
		return r, launch(t, "", func(env *stream.Env) {
			orders := stream.Map(stream.From(env, collection.From(statuses)), func(s int) order { return order{Price: s} })
			policy(r.post(orders.Parallelism(1)))
		}).wait()
	}
	for _, parallelism := range []int{2, 1} { // The letters are chained, or not.
		var letters transcript
		r, err := run(func(sink *stream.StreamSink) {
			write := func(l stream.Letter[order]) error { return errorOf(fmt.Fprint(&letters, l.Record.Price, ";")) }
			stream.ForEach(stream.DeadLetters[order](sink), write).Parallelism(parallelism)
		}, 429, 400, 500, 408, 422, 200)
		wantError(t, err, nil)
		wantText(t, r.await(t, 0), "[{  429} {  500} {  408} {  200}]")
		wantText(t, &letters, "400;422;")
	}
	skip := func(sink *stream.StreamSink) { sink.OnError(stream.Skip) }
	wantError(t, errorOf(run(skip, 400)), nil)
	wantText(t, errorOf(run(skip, 401)), "401 Unauthorized")
	wantText(t, errorOf(run(skip, 302)), "redirected")
	wantText(t, errorOf(run(func(*stream.StreamSink) {}, 400)), "give the sink OnError or DeadLetters")
}

func TestWrongEndpointLosesNoRecordDespiteSkip(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]string{404: "check the address", 405: "check the address", 400: "in a row"} {
		dir := t.TempDir()
		run := func(r *receiver) *guest {
			return launch(t, dir, func(env *stream.Env) { r.post(ordersOf(env.Parallelism(1))).OnError(stream.Skip) })
		}
		g := run(receive(t, func(order, http.Header) int { return status }))
		orders := must(service.OpenInput[order](t.Context(), g.Client(), "orders"))
		var acknowledged []order
		for i := 0; ; i++ { // Each call takes a checkpoint, which must keep what was skipped before.
			o := order{fmt.Sprint(i), "ann", i}
			if errorOf(orders.Send(t.Context(), o)) != nil {
				break
			}
			acknowledged = append(acknowledged, o)
		}
		wantText(t, g.wait(), want)
		right := receive(t, accept)
		run(right)
		wantText(t, right.await(t, max(len(acknowledged), 1))[:len(acknowledged)], fmt.Sprint(acknowledged))
	}
}

func TestSkippedRecordsLeaveTheStateOnceAnotherIsAccepted(t *testing.T) {
	dir := t.TempDir()
	run := func(r *receiver) (*guest, *service.Input[order]) {
		g := start(t, dir, func(env *stream.Env) { r.post(ordersOf(env)).OnError(stream.Skip) })
		return g, must(service.OpenInput[order](t.Context(), g.Client(), "orders"))
	}
	strict := receive(t, func(o order, _ http.Header) int { return o.Price })
	g, orders := run(strict)
	var batch []order
	for i, status := range slices.Repeat([]int{400, 422, 413, 200, 200}, 50) {
		batch = append(batch, order{fmt.Sprint(i), "ann", status})
	}
	must(orders.Send(t.Context(), batch...))
	strict.await(t, 100)
	wantError(t, g.stop(), job.ErrStopped)
	lenient := receive(t, accept)
	_, orders = run(lenient)
	must(orders.Send(t.Context(), order{"last", "ann", 200}))
	first := lenient.await(t, 1)[0]
	if first.ID != "last" && first != batch[len(batch)-1] { // The stop may have preceded the last answer.
		t.Errorf("%v was posted again", first)
	}
}

func TestBoundedJobFailsIfItSkipsAllItsRecords(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer server.Close()
	post := func(env *stream.Env, n int) *stream.StreamSink {
		return stream.To(stream.From(env, collection.From(make([]order, n))), webhook.Post(server.URL, order.customer))
	}
	wantText(t, launch(t, "", func(env *stream.Env) { post(env, 12).OnError(stream.Skip) }).wait(), "12 records in a row")
	withLetters := func(env *stream.Env) { stream.Discard(stream.DeadLetters[order](post(env, 120))) }
	wantError(t, launch(t, "", withLetters).wait(), nil)
}

func TestStuckKeyDoesNotBlockOthers(t *testing.T) {
	r := receive(t, func(o order, _ http.Header) int { return o.Price })
	g := start(t, "", func(env *stream.Env) { r.post(ordersOf(env.Parallelism(1))) })
	orders := must(service.OpenInput[order](t.Context(), g.Client(), "orders"))
	must(orders.Send(t.Context(), order{"1", "ann", 500}, order{"2", "ann", 200}, order{"3", "bob", 200}))
	wantText(t, r.await(t, 1), "[{3 bob 200}]")
}

// share panics in MarshalJSON if it is 0.
type share int

func (s share) MarshalJSON() ([]byte, error) { return json.Marshal(order{Price: 100 / int(s)}) }

func TestPanicInMarshalJSONGoesToTheErrorPolicy(t *testing.T) {
	r := receive(t, accept)
	wantError(t, launch(t, "", func(env *stream.Env) {
		sink := webhook.Post(r.URL, func(share) int { return 0 })
		stream.To(stream.From(env, collection.Of[share](0, 4)), sink).OnError(stream.Skip)
	}).wait(), nil)
	wantText(t, r.await(t, 1), "[{  25}]")
}

var newFixture = flag.String("new-fixture", "", "write the state of today's formats to this folder")

// The fixture is the folder of a job that was stopped with one order, which its webhook had yet to post.
func TestStateOfVersion1IsRestored(t *testing.T) {
	run := func(dir string, r *receiver) (*service.Input[order], *service.View[string, int]) {
		return openShop(t, start(t, dir, func(env *stream.Env) {
			orders := ordersOf(env)
			sumUp(orders)
			r.post(orders)
		}).Client())
	}
	if *newFixture != "" {
		orders, _ := run(*newFixture, receive(t, func(order, http.Header) int { return http.StatusBadGateway }))
		token := must(orders.Send(t.Context(), order{"1", "ann", 7}))
		wantError(t, os.WriteFile(*newFixture+"/token", must(token.MarshalText()), 0o600), nil)
		return
	}
	dir, r := t.TempDir(), receive(t, accept)
	wantError(t, os.CopyFS(dir, os.DirFS("testdata/v1")), nil)
	orders, spent := run(dir, r)
	wantSpent(t, spent, "ann", 7, must(service.ParseToken(string(must(os.ReadFile(dir+"/token"))))))
	wantSpent(t, spent, "ann", 8, must(orders.Send(t.Context(), order{"1", "ann", 7}, order{"2", "ann", 1})))
	wantText(t, r.await(t, 2), "[{1 ann 7} {2 ann 1}]")
}
