package webhook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(leaktest.Patient(m)) }

// fakeServer changes an answer that begins as an empty 200.
type fakeServer func(*http.Request, *http.Response)

func (f fakeServer) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody}
	f(r, answer)
	return answer, nil
}

func postTo(t *testing.T, address string, restored bool, options ...Option) error {
	p := newPoster(newConfig(address, reflect.TypeFor[int](), options), slog.New(slog.DiscardHandler))
	defer p.close()
	return p.post(t.Context(), request{"id", "1"}, restored)
}

// postDuring posts to a server that gives an answer for a time, and then 200.
func postDuring(
	t *testing.T, d time.Duration, status int, h http.Header, restored bool,
) (took time.Duration, err error) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err = postTo(t, "http://a.invalid", restored, Transport(fakeServer(func(_ *http.Request, r *http.Response) {
			if time.Since(began) < d {
				r.StatusCode, r.Header = status, h
			}
		})))
		took = time.Since(began)
	})
	return took, err
}

func TestOnlyAStatusAboutTheRecordRefusesIt(t *testing.T) {
	for status := 200; status < 600; status++ {
		_, err := postDuring(t, 3*time.Minute, status, http.Header{"Location": {"/other"}}, true)
		succeeds := status < 300 || status >= 500 || slices.Contains([]int{408, 423, 425, 429}, status)
		refuses := slices.Contains([]int{400, 409, 413, 422}, status)
		if succeeds != (err == nil) || refuses != errors.Is(err, errRecordRefused) {
			t.Errorf("status %d gives %v", status, err)
		}
	}
}

func TestConflictIsAwaitedIfTheServerMayHaveTheRequest(t *testing.T) {
	for restored, want := range map[bool]error{false: errRecordRefused, true: nil} {
		if _, err := postDuring(t, time.Minute, http.StatusConflict, nil, restored); !errors.Is(err, want) {
			t.Errorf("restored is %v: got %v, want %v", restored, err, want)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		statuses := []int{504, 409, 409, 409, 409, 409, 409, 200}
		server := fakeServer(func(_ *http.Request, r *http.Response) { r.StatusCode, statuses = statuses[0], statuses[1:] })
		if err := postTo(t, "http://a.invalid", false, Transport(server)); err != nil {
			t.Error(err)
		}
	})
}

func TestRetryAfterIsObeyedInEachForm(t *testing.T) {
	for want, header := range map[time.Duration]http.Header{
		7 * time.Second: {"Retry-After": {"7"}},
		time.Hour:       {"Retry-After": {"99999999999999999999"}},
		5 * time.Minute: {"Retry-After": {"Sat, 01 Jan 2000 00:05:00 GMT"}}, // A bubble begins at midnight.
		time.Minute:     {"Retry-After": {"Fri, 31 Dec 1999 10:01:00 GMT"}, "Date": {"Fri, 31 Dec 1999 10:00:00 GMT"}},
	} {
		for _, status := range []int{403, 409, 413, 429, 503} {
			if took, err := postDuring(t, time.Second, status, header, false); err != nil || took != want {
				t.Errorf("%d with %v: got %v after %v, want success after %v", status, header, err, took, want)
			}
		}
	}
}

func TestEndlessBodyDoesNotHoldUpASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := postTo(t, "http://a.invalid", false, Transport(fakeServer(func(q *http.Request, r *http.Response) {
			body, w := io.Pipe()
			context.AfterFunc(q.Context(), func() { _ = w.Close() })
			r.Body = body
		})))
		if err != nil || time.Since(began) != bodyTimeout {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestWrongServerFailsWithoutShowingSecrets(t *testing.T) {
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.Host+" has no "+r.RequestURI, http.StatusNotFound)
	})
	plain, untrusted := httptest.NewServer(echo), httptest.NewTLSServer(echo)
	defer plain.Close()
	defer untrusted.Close()
	for address, want := range map[string]string{
		plain.URL: "shop has no", untrusted.URL: "certificate", "https" + plain.URL[4:]: "HTTP response to HTTPS",
	} {
		got := fmt.Sprint(postTo(t, address+"/secret?key=secret", false, Header("Host", "shop")))
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("got %s, want %q and no secret", got, want)
		}
	}
}

func TestRefillAndAFixedIdempotencyKeyAreRefused(t *testing.T) {
	c := newConfig("http://a.invalid", reflect.TypeFor[int](), []Option{Header("idempotency-key", "1")})
	if len(c.faults) != 1 {
		t.Errorf("the faults are %q", c.faults)
	}
	o := &outbox{config: c, base: new(operators.Base)}
	o.base.Op = &operator.Context{Checkpointing: true, Filling: new(refill.Filling)}
	if err := errors.Join(o.Open(), o.Close()); !stream.IsPermanent(err) {
		t.Errorf("a refill gives %v", err)
	}
}
