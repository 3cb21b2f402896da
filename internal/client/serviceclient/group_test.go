package serviceclient

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeInput takes a while for each request, and counts how often it has taken each record.
type fakeInput struct {
	mu       sync.Mutex
	taken    map[string]int
	requests int
}

func (in *fakeInput) send(ctx context.Context, q *servicewire.Request) (reply servicewire.Reply, _ error) {
	if len(q.Body) > servicewire.MaxSend {
		return reply, servicewire.TooLarge.Because("too large")
	} else if strings.Contains(q.Body, "bad") {
		return reply, servicewire.Invalid.Because("a bad record")
	}
	in.mu.Lock()
	in.requests++
	for record := range strings.FieldsSeq(q.Body) {
		in.taken[record]++
	}
	in.mu.Unlock()
	select {
	case <-time.After(5 * time.Millisecond):
		return reply, nil
	case <-ctx.Done():
		return reply, servicewire.Unknown.Because("canceled")
	}
}

func TestEachCallOfAGroupHasItsOwnOutcome(t *testing.T) {
	const callsEach = 10
	for _, callers := range []int{1, 100, 3 * maxGroup} {
		synctest.Test(t, func(t *testing.T) {
			var g grouper
			var all sync.WaitGroup
			var outcomes sync.Map
			in := fakeInput{taken: map[string]int{}}
			for caller := range callers {
				all.Go(func() {
					r := rand.New(rand.NewPCG(1, uint64(caller)))
					for n := range callsEach {
						record := fmt.Sprint(caller, "/", n)
						if caller == 0 && n == 5 {
							record += "bad"
						}
						ctx, cancel := context.WithTimeout(t.Context(), time.Duration(r.IntN(100))*time.Millisecond)
						_, err := g.send(ctx, &servicewire.Request{Body: fmt.Sprintf("%*s", smallSend, record)}, in.send)
						cancel()
						outcomes.Store(record, servicewire.CodeOf(err))
					}
				})
			}
			all.Wait()
			time.Sleep(time.Second)
			for record, code := range outcomes.Range {
				taken, bad := in.taken[record.(string)], strings.Contains(record.(string), "bad")
				switch {
				case code == servicewire.Code(0) && taken == 1, code == servicewire.Unknown && taken <= 1:
				case code == servicewire.Invalid && bad, code == servicewire.Unavailable && taken == 0:
				default:
					t.Errorf("%s was taken %d times, with the outcome %v", record, taken, code)
				}
			}
			if g.inFlight != 0 || callers > manySends && in.requests > callers*callsEach/2 {
				t.Errorf("%d callers have made %d requests, and %d are left", callers, in.requests, g.inFlight)
			}
		})
	}
}
