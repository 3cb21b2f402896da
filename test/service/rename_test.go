package service

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/input"
)

func TestRenamedInputIsTheCauseOfTheLostOperatorsBehindIt(t *testing.T) {
	dir := t.TempDir()
	reading := func(name string) func(*stream.Env) {
		return func(env *stream.Env) {
			orders := input.Distinct(env, name, order.id, time.Hour)
			showLast(minutesOf(stream.EventTime(orders, byPrice)).UID("minutes"))
		}
	}
	g := start(t, dir, reading("orders"))
	orders, _ := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 7}))
	wantError(t, g.stop(), job.ErrStopped)

	wantText(t, launch(t, dir, reading("sales")).wait(), "so restore the input's name first")
	wantError(t, start(t, dir, reading("orders")).stop(), job.ErrStopped)
}

func TestInputKeepsTheUIDByWhichCheckpointsKnowIt(t *testing.T) {
	g := launch(t, t.TempDir(), func(env *stream.Env) {
		stream.ForEach(input.From[order](env, "orders").UID("mine"), func(order) error { return nil })
	})
	wantText(t, g.wait(), `input "orders" already has the UID "input:orders"`)

	g = launch(t, t.TempDir(), func(env *stream.Env) {
		orders := input.Distinct(env, "orders", order.id, time.Hour)
		stream.ForEach(orders.UID("mine"), func(order) error { return nil })
	})
	wantText(t, g.wait(), `input "orders" already has the UID "input:orders:ids"`)
}

func TestHandlerOfAnOutdatedClientAsksForNoRetry(t *testing.T) {
	type renamed struct {
		ID     string `json:"id"`
		Amount int    `json:"amount"`
	}
	client := overTCP(t)
	g := start(t, "", shop)
	outdated := must(service.OpenInput[order](t.Context(), client, "orders")).Handler()
	const body = `{"id":"1","customer":"ann","price":1}`
	wantText(t, request(outdated, "POST", "/", body), "200 ")
	wantError(t, g.stop(), job.ErrStopped)

	start(t, "", func(env *stream.Env) {
		id := func(r renamed) string { return r.ID }
		stream.ForEach(input.Distinct(env, "orders", id, time.Hour), func(renamed) error { return nil })
	})
	answer := request(outdated, "POST", "/", body)
	wantText(t, answer, "500 ")
	wantText(t, answer, "the types do not match")
}

func TestEmbeddedJobRenamesItsInputAfterACrash(t *testing.T) {
	dir := t.TempDir()
	g := start(t, dir, func(env *stream.Env) {
		sumUp(stream.TryMap(ordersOf(env), func(o order) (order, error) {
			if o.Price == 0 {
				return o, errors.New("injected failure")
			}
			return o, nil
		}))
	})
	orders, _ := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 7}))
	brief, cancel := context.WithCancel(t.Context()) // The call would wait for the job to return.
	go func() { _ = g.wait(); cancel() }()
	if errorOf(orders.Send(brief, order{"2", "ann", 0})) == nil {
		t.Fatal("the record that fails the job was acknowledged")
	}
	wantText(t, g.wait(), "injected failure")

	t.Setenv("FLINKGO_EXECUTION_STATE_RECOVERY_IGNORE_UNCLAIMED_STATE", "true")
	g = start(t, dir, func(env *stream.Env) { sumUp(input.From[order](env, "sales")) })
	wantSpent(t, must(service.OpenView[string, int](t.Context(), g.Client(), "spent")), "ann", 7)
}
