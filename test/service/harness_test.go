package service

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/service"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/input"
	"github.com/flink-go/flink-go/connectors/view"
	"github.com/flink-go/flink-go/internal/testkit/leaktest"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // The parallel tests mostly wait.
	goleak.VerifyTestMain(leaktest.Patient(m))
}

// patience is how long something may take that takes a moment on an idle machine.
const patience = 2 * time.Minute

type order struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	Price    int    `json:"price"`
}

func (o order) id() string       { return o.ID }
func (o order) customer() string { return o.Customer }
func (o order) price() int       { return o.Price }

// ordersOf remembers IDs for a century, so that those of the stored fixture do not expire.
func ordersOf(env *stream.Env) *stream.Stream[order] {
	return input.Distinct(env, "orders", order.id, 100*365*24*time.Hour)
}

func sumUp(orders *stream.Stream[order]) {
	stream.To(stream.Sum(stream.KeyBy(orders, order.customer), order.price).UID("sum"), view.Pairs[string, int]("spent"))
}

func shop(env *stream.Env) { sumUp(ordersOf(env)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errorOf[T any](_ T, err error) error { return err }

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

func wantText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Fatalf("want %q in: %v", want, got)
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); <-time.After(10 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatal("waited in vain for", what)
		}
	}
}

// transcript is a text that several goroutines write.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *transcript) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *transcript) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// guest is an embedded job. It takes a checkpoint only when something asks for one.
type guest struct {
	*job.Running // nil if it has ended before it was ready
	log          transcript
	cancel       context.CancelFunc
	wait         func() error
}

// launch returns when the job is ready or has ended. dir may be empty.
func launch(t *testing.T, dir string, build func(*stream.Env)) *guest {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	g, ready, ended := &guest{cancel: cancel}, make(chan *job.Running, 1), make(chan struct{})
	var err error
	g.wait = func() error { <-ended; return err }
	go func() {
		defer close(ended)
		_, err = job.Execute(ctx, "shop", func(env *stream.Env) {
			build(env.Parallelism(2).Checkpointing(stream.Every(1000 * time.Hour)))
		}, job.Guest(), job.Resume(cmp.Or(dir, t.TempDir())), job.Logger(slog.New(slog.NewTextHandler(&g.log, nil))),
			job.OnReady(func(r *job.Running) { ready <- r }))
	}()
	select {
	case g.Running = <-ready:
	case <-ended:
	}
	t.Cleanup(func() { _ = g.stop() })
	return g
}

func start(t *testing.T, dir string, build func(*stream.Env)) *guest {
	t.Helper()
	g := launch(t, dir, build)
	if g.Running == nil {
		t.Fatal(g.wait())
	}
	return g
}

func (g *guest) stop() error {
	g.cancel()
	return g.wait()
}

// overTCP makes the next jobs serve REST, and returns a client that finds them as another process would.
func overTCP(t *testing.T) *service.Client {
	port := must(machine.FreePorts(1))[0]
	t.Setenv(job.EnvSettings, fmt.Sprintf(`{"rest.port": "%d"}`, port))
	client := must(service.Connect(fmt.Sprint("localhost:", port), service.Options{}))
	t.Cleanup(client.Close)
	return client
}

func openShop(t *testing.T, c *service.Client) (*service.Input[order], *service.View[string, int]) {
	return must(service.OpenInput[order](t.Context(), c, "orders")),
		must(service.OpenView[string, int](t.Context(), c, "spent"))
}

func wantSpent(t *testing.T, spent *service.View[string, int], customer string, want int, after ...service.Token) {
	t.Helper()
	if row, err := spent.Get(t.Context(), customer, after...); err != nil || row.Value != want {
		t.Fatalf("%s has spent %d, %v, want %d", customer, row.Value, err, want)
	}
}

// request returns the status and the body of a handler's answer.
func request(h http.Handler, method, path, body string) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body)))
	return fmt.Sprint(w.Code, " ", w.Body)
}
