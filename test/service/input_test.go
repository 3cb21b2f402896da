package service

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/sync/errgroup"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/connectors/input"
	feeds "github.com/flink-go/flink-go/connectors/websocket"
	"github.com/flink-go/flink-go/formats/json"
)

func TestHandlerTakesAllRecordsOfARequestOrNone(t *testing.T) {
	g := start(t, "", shop)
	orders, spent := openShop(t, g.Client())
	one := func(id int) string { return fmt.Sprintf(`{"id":"%d","customer":"ann","price":1}`, id) }
	for want, bodies := range map[string][]string{
		`200 {"token":"`: {one(1), one(1), "[" + one(2) + "," + one(3) + "]", one(4) + "\n" + one(5) + "\n", "[]"},
		`400 {"error":"`: {"", "null", "{}", one(6) + "x", one(6) + "]", "[" + one(6), "[" + one(6) + "]" + one(7),
			one(6) + `{"id":"7","cost":1}`, one(6) + `{"id":"7","price":"1"}`, one(6) + `{"price":1}`, "{\"id\":\"\xff\"}"},
		"413 ": {one(6) + strings.Repeat(" ", service.MaxSendBytes)},
	} {
		for _, body := range bodies {
			wantText(t, request(orders.Handler(), "POST", "/", body), want)
		}
	}
	wantText(t, request(orders.Handler(), "GET", "/", ""), "405 ")
	wantError(t, errorOf(orders.Send(t.Context(), order{"\xff", "ann", 1})), service.ErrInvalid)
	wantSpent(t, spent, "ann", 5, must(orders.Send(t.Context())))
	wantError(t, g.stop(), job.ErrStopped)
	wantText(t, request(orders.Handler(), "POST", "/", one(8)), "503 ")
}

func TestBackpressureRefusesRequestsAndATimeoutCountsOnce(t *testing.T) {
	gate, open := context.WithCancel(t.Context())
	impatient, giveUp := context.WithCancel(t.Context())
	defer open()
	defer giveUp()
	g := start(t, "", func(env *stream.Env) {
		sumUp(stream.Filter(ordersOf(env), func(order) bool { giveUp(); <-gate.Done(); return true }))
	})
	orders, spent := openShop(t, g.Client())
	wantError(t, errorOf(orders.Send(impatient, order{"first", "ann", 1})), service.ErrUnknownOutcome)
	const requests = 20
	answers := make(chan string, requests)
	for i := range requests {
		body := fmt.Sprintf(`{"id":"%d%s","customer":"ann","price":1}`, i, strings.Repeat("x", service.MaxSendBytes-99))
		go func() { answers <- request(orders.Handler(), "POST", "/", body) }()
	}
	wantText(t, <-answers, "429 ")
	open()
	accepted := 0
	for range requests - 1 {
		accepted += strings.Count(<-answers, `200 {"token"`)
	}
	wantSpent(t, spent, "ann", 1+accepted, must(orders.Send(t.Context(), order{"first", "ann", 1})))
}

func TestRecordThatFailsTheJobIsNotAcknowledged(t *testing.T) {
	withoutIDs := func(env *stream.Env) *stream.Stream[order] { return input.From[order](env, "orders") }
	for wantTries, source := range map[int64]func(*stream.Env) *stream.Stream[order]{1: withoutIDs, 3: ordersOf} {
		var tries atomic.Int64
		client := overTCP(t)
		start(t, "", func(env *stream.Env) {
			env.RestartStrategy(stream.FixedDelay(10, time.Millisecond))
			sumUp(stream.TryMap(source(env), func(o order) (order, error) {
				if o.Price < 0 {
					tries.Add(1)
					return o, errors.New("negative price")
				}
				return o, nil
			}))
		})
		orders, spent := openShop(t, client)
		wantError(t, errorOf(orders.Send(t.Context(), order{"1", "ann", 5}, order{"2", "ann", -1})), service.ErrUnknownOutcome)
		wantSpent(t, spent, "ann", 1, must(orders.Send(t.Context(), order{"3", "ann", 1})))
		if tries.Load() != wantTries {
			t.Errorf("the record was sent %d times, want %d", tries.Load(), wantTries)
		}
	}
}

// A stop halts the tasks as a rescale or an upgrade does.
func TestStopLeavesNoOutcomeUnknownEvenWithoutIDs(t *testing.T) {
	client, dir := overTCP(t), t.TempDir()
	build := func(env *stream.Env) { sumUp(input.From[order](env, "orders")) }
	g := start(t, dir, build)
	orders, spent := openShop(t, client)
	keyed, response := httptest.NewRequest("POST", "/", strings.NewReader("{}")), httptest.NewRecorder()
	keyed.Header.Set("Idempotency-Key", "1")
	orders.Handler().ServeHTTP(response, keyed)
	wantText(t, response.Body, "would count a repetition again")

	var sent atomic.Int64
	var done atomic.Bool
	var senders errgroup.Group
	for range 8 {
		senders.Go(func() (err error) {
			for ; err == nil && !done.Load(); sent.Add(1) {
				_, err = orders.Send(t.Context(), order{"", "ann", 1})
			}
			return err
		})
	}
	for range 3 {
		before := sent.Load()
		eventually(t, "more calls", func() bool { return sent.Load() > before+30 })
		wantError(t, g.stop(), job.ErrStopped)
		g = start(t, dir, build)
	}
	done.Store(true)
	wantError(t, senders.Wait(), nil)
	wantSpent(t, spent, "ann", int(sent.Load()), must(orders.Send(t.Context())))
}

func TestConcurrentCallsShareCheckpoints(t *testing.T) {
	const calls = 200
	orders, spent := openShop(t, start(t, "", shop).Client())
	tokens := make([]service.Token, calls)
	var senders errgroup.Group
	for i := range calls {
		senders.Go(func() (err error) {
			tokens[i], err = orders.Send(t.Context(), order{fmt.Sprint(i), "ann", 1})
			return err
		})
	}
	wantError(t, senders.Wait(), nil)
	wantSpent(t, spent, "ann", calls, tokens...)
	if len(slices.Compact(tokens)) == calls {
		t.Error("each call has a checkpoint of its own")
	}
}

func TestChannelAndSeqEndWithTheirValues(t *testing.T) {
	channel := make(chan int, 1)
	channel <- 3
	close(channel)
	result := must(job.Execute(t.Context(), "volatile", func(env *stream.Env) {
		stream.Collect(stream.Union(input.Seq(env, slices.Values([]int{1, 2})), input.Channel(env, channel)), "all")
	}))
	wantText(t, slices.Sorted(slices.Values(must(job.Collected[int](result, "all")))), "[1 2 3]")

	blocks := func(func(int) bool) { <-t.Context().Done() }
	g := start(t, "", func(env *stream.Env) { stream.Discard(input.Seq(env, blocks)) })
	wantError(t, g.stop(), job.ErrStopped)
	wantText(t, &g.log, "a sequence has no position")
}

func TestStreamtestReplacesInputsAndViews(t *testing.T) {
	h := streamtest.New(t, shop)
	h.Send("input:orders", order{"1", "ann", 2}, order{"1", "ann", 2})
	h.Want("view:spent", stream.Pair[string, int]{Key: "ann", Value: 2})
}

// The server hangs up on the first connection, is silent on the second, and refuses the fourth.
func TestFeedSubscribesAgainAndReportsItsGaps(t *testing.T) {
	t.Parallel()
	var connections atomic.Int64
	var got transcript
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := connections.Add(1)
		if n > 3 || r.Header.Get("Authorization") != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		conn := must(new(websocket.Upgrader).Upgrade(w, r, nil))
		defer conn.Close()
		_, first, _ := conn.ReadMessage()
		_, second, err := conn.ReadMessage()
		_ = conn.WriteMessage(websocket.TextMessage, []byte("malformed"))
		_ = conn.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `"%d %s %s;"%100000s`, n, first, second, ""))
		if n != 2 {
			_ = conn.WriteMessage(websocket.CloseMessage, nil)
		}
		for err == nil {
			_, _, err = conn.ReadMessage()
		}
	}))
	defer server.Close()
	g := launch(t, "", func(env *stream.Env) {
		source := feeds.Source("ws"+server.URL[4:], json.Format[string](), feeds.Header("Authorization", "secret"),
			feeds.Subscribe("trades"), feeds.Heartbeat(10*time.Millisecond, "ping"), feeds.MaxSilence(3*time.Second))
		texts := stream.From(env.Parallelism(1), source).OnError(stream.Skip)
		stream.ForEach(texts, func(text string) error { return errorOf(fmt.Fprint(&got, text)) })
	})
	wantText(t, g.wait(), "401 Unauthorized")
	wantText(t, &got, "1 trades ping;2 trades ping;3 trades ping;")
	wantText(t, &g.log, "was interrupted")
}

func TestLimitIsThatOfTheBodyAndAKeyIsGivenOnce(t *testing.T) {
	g := start(t, "", func(env *stream.Env) { sumUp(input.From[order](env, "orders")) })
	orders, spent := openShop(t, g.Client())
	wantText(t, request(orders.Handler(), "POST", "/", strings.Repeat(`{"price":1}`+"\n", 40_000)), "200 ")
	wantSpent(t, spent, "", 40_000, must(orders.Send(t.Context())))
	wantText(t, request(g.Dashboard(), "GET", "/views/spent?key=a&key=b", ""), "400 ")
}
