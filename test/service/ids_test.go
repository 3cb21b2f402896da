package service

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
)

// event is an envelope for several kinds of records, of which only a sale has a time.
type event struct {
	ID     string
	Sale   *sale
	Labels map[string]int
}

type sale struct{ At time.Time }

func (e event) isSale() bool { return e.Sale != nil }

var bySale = stream.Timestamps(func(e event) time.Time { return e.Sale.At })

func countAs(name string, events *stream.Stream[event]) {
	all := stream.KeyBy(events, func(event) string { return "all" })
	stream.To(stream.Count(all).UID(name), view.Pairs[string, int64](name))
}

// The model is a loop over the IDs. The job is stopped and resumed in between, so that its state has to hold them.
func TestGeneratedEventsCountOnceOrAreReported(t *testing.T) {
	for _, readsOthers := range []bool{false, true} {
		t.Run(fmt.Sprint("second reader ", readsOthers), func(t *testing.T) {
			build := func(env *stream.Env) {
				all := input.Distinct(env, "events", func(e event) string { return e.ID }, time.Hour)
				countAs("sales", stream.EventTime(stream.Filter(all, event.isSale), bySale))
				if readsOthers {
					countAs("others", stream.Filter(all, func(e event) bool { return !e.isSale() }))
				}
			}
			random, dir := rand.New(rand.NewPCG(1, 2)), t.TempDir()
			first, counts, reused := map[string]int{}, map[string]int64{}, 0
			for range 2 {
				g := start(t, dir, build)
				in := must(service.OpenInput[event](t.Context(), g.Client(), "events"))
				var token service.Token
				for range 150 {
					id, kind := fmt.Sprint(random.IntN(40)), random.IntN(5)
					token = must(in.Send(t.Context(), eventOf(id, kind)))
					earlier, isRepeat := first[id]
					switch {
					case isRepeat && earlier != kind:
						reused++
					case isRepeat:
					case kind < saleKinds:
						counts["sales"]++
					case readsOthers:
						counts["others"]++
					}
					if !isRepeat {
						first[id] = kind
					}
				}
				for name, want := range counts {
					counted := must(service.OpenView[string, int64](t.Context(), g.Client(), name))
					row := must(counted.Get(t.Context(), "all", token))
					if row.Value != want {
						t.Errorf("%d %s, want %d", row.Value, name, want)
					}
				}
				wantError(t, g.stop(), job.ErrStopped)
				wantText(t, &g.log, fmt.Sprintf("dropped %d records with the ID of a different record", reused))
			}
		})
	}
}

// The kinds below this one are sales.
const saleKinds = 2

func eventOf(id string, kind int) event {
	e := event{ID: id, Labels: map[string]int{"a": kind, "b": 1, "c": 2}}
	if kind < saleKinds {
		e.Sale = &sale{At: time.Unix(5, 0)}
	}
	return e
}

func TestRetryIsNotReported(t *testing.T) {
	g := start(t, t.TempDir(), func(env *stream.Env) {
		countAs("sales", input.Distinct(env, "events", func(e event) string { return e.ID }, time.Hour))
	})
	in := must(service.OpenInput[event](t.Context(), g.Client(), "events"))
	for range 20 {
		must(in.Send(t.Context(), eventOf("1", 0)))
	}
	wantError(t, g.stop(), job.ErrStopped)
	if strings.Contains(g.log.String(), "dropped") {
		t.Errorf("the job warns of a retry: %s", &g.log)
	}
}

func TestRetryAfterAFieldWasAddedIsNotReported(t *testing.T) {
	type order struct{ ID string }
	type orderWithNote struct{ ID, Note string }
	dir := t.TempDir()
	sendOnce(t, dir, order{"1"}, func(o order) string { return o.ID })
	log := sendOnce(t, dir, orderWithNote{ID: "1"}, func(o orderWithNote) string { return o.ID })
	if strings.Contains(log, "dropped") {
		t.Errorf("the job warns of a retry: %s", log)
	}
}

// sendOnce runs a job for one record, which must then have counted once in all runs. It returns the log.
func sendOnce[T any](t *testing.T, dir string, record T, id func(T) string) string {
	t.Helper()
	g := start(t, dir, func(env *stream.Env) {
		all := stream.KeyBy(input.Distinct(env, "events", id, time.Hour), func(T) string { return "all" })
		stream.To(stream.Count(all).UID("count"), view.Pairs[string, int64]("count"))
	})
	token := must(must(service.OpenInput[T](t.Context(), g.Client(), "events")).Send(t.Context(), record))
	counted := must(service.OpenView[string, int64](t.Context(), g.Client(), "count"))
	row := must(counted.Get(t.Context(), "all", token))
	if row.Value != 1 {
		t.Errorf("the record counts %d times", row.Value)
	}
	wantError(t, g.stop(), job.ErrStopped)
	return g.log.String()
}

func TestOnlyTheJobCallsItsFilters(t *testing.T) {
	calls := 0
	h := streamtest.New(t, func(env *stream.Env) {
		all := input.Distinct(env, "events", func(e event) string { return e.ID }, time.Hour)
		sales := stream.Filter(all, func(e event) bool { calls++; clear(e.Labels); return e.isSale() })
		stream.Discard(stream.EventTime(sales, bySale))
		stream.Discard(all).UID("all")
	})
	h.Send("input:events", eventOf("1", 0), eventOf("2", saleKinds))
	h.Want("all", eventOf("1", 0), eventOf("2", saleKinds))
	if calls != 2 {
		t.Errorf("the filter has seen two records %d times", calls)
	}
}
