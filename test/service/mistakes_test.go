package service

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/view"
)

func TestMistakesWithEventTimeAreWarnedOfAtTheStart(t *testing.T) {
	for warning, build := range map[string]func(*stream.Env){
		"its input has no event time": func(env *stream.Env) { showLast(minutesOf(ordersOf(env))) },
		"OutOfOrder(10ns)": func(env *stream.Env) {
			showLast(minutesOf(stream.EventTime(ordersOf(env), byPrice.OutOfOrder(10))))
		},
	} {
		wantText(t, &start(t, "", build).log, warning)
	}
}

func TestRemedyForARenamedOperatorWorksAndNamesTheLoss(t *testing.T) {
	dir := t.TempDir()
	withUID := func(uid string) func(*stream.Env) {
		return func(env *stream.Env) { showLast(minutesOf(stream.EventTime(ordersOf(env), byPrice)).UID(uid)) }
	}
	g := start(t, dir, withUID("before"))
	orders, _ := openShop(t, g.Client())
	must(orders.Send(t.Context(), order{"1", "ann", 1}))
	wantError(t, g.stop(), job.ErrStopped)
	refusal := fmt.Sprint(launch(t, dir, withUID("after")).stop())
	t.Setenv(regexp.MustCompile(`FLINKGO_\w+`).FindString(refusal), "true")
	g = start(t, dir, withUID("after"))
	if !regexp.MustCompile(`before.*dropped`).MatchString(g.log.String()) {
		t.Errorf("the dropped state is not named:\n%s", &g.log)
	}
}

func TestMapKeepsTheOrderOfPushedRecords(t *testing.T) {
	g := start(t, "", func(env *stream.Env) {
		mapped := stream.Map(ordersOf(env), func(o order) order { return o })
		unbroken := stream.Reduce(stream.KeyBy(mapped, order.customer), func(last, o order) order {
			if o.Price == last.Price+1 {
				return o
			}
			return last
		}).UID("unbroken")
		stream.To(unbroken, view.Table("spent", order.customer, func(o order) (int, bool) { return o.Price, true }))
	})
	orders, spent := openShop(t, g.Client())
	var batch []order
	for i := range 2000 {
		batch = append(batch, order{fmt.Sprint(i), "ann", i + 1})
	}
	wantSpent(t, spent, "ann", len(batch), must(orders.Send(t.Context(), batch...)))
	if strings.Contains(g.log.String(), "level=WARN") {
		t.Errorf("an ordinary service has warnings:\n%s", &g.log)
	}
}

func TestErrorsNameWhatAClientOrAFunctionGotWrong(t *testing.T) {
	g := start(t, "", func(env *stream.Env) {
		divided := stream.Map(ordersOf(env), func(o order) order { o.Price = 100 / o.Price; return o })
		stream.To(divided, view.Latest("last", order.customer))
	})
	ctx, client := t.Context(), g.Client()
	wantText(t, errorOf(service.OpenView[string, order](ctx, client, "lsat")), `its views are ["last"]`)
	wantText(t, errorOf(service.OpenView[string, struct{ Cost int }](ctx, client, "last")),
		"has Cost (integer), but the job's has id (string), customer (string), price (integer)")
	_, err := must(service.OpenInput[order](ctx, client, "orders")).Send(ctx, order{"1", "ann", 0})
	wantError(t, err, service.ErrUnknownOutcome)
	wantText(t, g.wait(), "mistakes_test.go:")
}
