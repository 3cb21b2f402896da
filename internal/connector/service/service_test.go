package service

import (
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/flowcontrol"
	"github.com/flink-go/flink-go/internal/testkit/leaktest"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(leaktest.Patient(m)) }

func token(checkpoint int64) servicewire.Token {
	return servicewire.Token{Checkpoint: checkpoint, At: checkpoint}
}

func with(rows map[string]string, changes []servicewire.Row) map[string]string {
	all := map[string]string{}
	maps.Copy(all, rows)
	for _, row := range changes {
		all[row.Key] = row.Value
	}
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
	return all
}

// The oracle keeps a whole copy for each barrier. Notifications are late or lost, and some values overflow the log.
func TestTableAgreesWithCopiesOfEachCheckpoint(t *testing.T) {
	values := []string{"", "1", "2", "3", strings.Repeat("x", maxLogBytes/8)}
	answered, forgotten := 0, 0
	for seed := range 40 {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		var tab table
		copies := []map[string]string{{}}
		for id := int64(1); id < 200; id++ {
			row := servicewire.Row{Key: strconv.Itoa(random.IntN(6)), Value: values[random.IntN(len(values))]}
			copies = append(copies, with(copies[id-1], []servicewire.Row{row}))
			tab.stage(token(id), map[string]string{row.Key: row.Value})
			if random.IntN(1+seed) == 0 {
				tab.commit(id - random.Int64N(3))
			}
			final := tab.final.Checkpoint
			to := max(final-random.Int64N(4), 0)
			from := max(to-random.Int64N(30), 0)
			rows, noScan := tab.scan(to)
			changes, noChanges := tab.changes(from, to)
			if !maps.Equal(tab.rows, copies[final]) || len(tab.pending) > maxPending || noScan != nil && to == final ||
				noScan == nil && (len(rows) != len(copies[to]) || !maps.Equal(with(nil, rows), copies[to])) ||
				noChanges == nil && !maps.Equal(with(copies[from], changes), copies[to]) {
				t.Fatalf("seed %d, barrier %d: wrong rows from %d to %d at %d", seed, id, from, to, final)
			}
			if noChanges == nil {
				answered += len(changes)
			} else {
				forgotten++
			}
		}
	}
	if answered < 100 || forgotten < 100 {
		t.Errorf("%d changes were answered, and %d forgotten", answered, forgotten)
	}
}

func TestHistoryKnowsItsCheckpointsFromOthersOfTheSameID(t *testing.T) {
	var h history
	for id := range int64(3 * maxSpans) {
		h.begun = false
		h.add(token(2*id + 1))
	}
	last := h.last()
	for at, want := range map[servicewire.Token]bool{
		token(1): true, last: true, token(last.Checkpoint - 1): false, token(last.Checkpoint + 1): false,
		{Checkpoint: last.Checkpoint, At: 1}: false, {Job: core.JobID{1}, Checkpoint: 1, At: 1}: false,
	} {
		if h.has(at) != want || len(h.Spans) > maxSpans {
			t.Errorf("%d spans, checkpoint %d at %d: want %v", len(h.Spans), at.Checkpoint, at.At, want)
		}
	}
}

type fakeTask struct{ operator.Task }

func (fakeTask) Context() context.Context { return context.Background() }
func (fakeTask) Run(func())               {}

type fakeMaster struct {
	flowcontrol.Task
	requests atomic.Int64
	cutOff   atomic.Bool
}

func (m *fakeMaster) RequestCheckpoint(int64) { m.requests.Add(1) }

func (m *fakeMaster) endpoint() *endpoint {
	op := &operator.Context{Task: fakeTask{}, Parallelism: 1, MaxParallelism: 1, Checkpointing: true}
	op.Services.Flow, op.Pipelines = m, operator.LocalPipelines()
	op.Services.ConfirmAttempt = func(context.Context) bool { return !m.cutOff.Load() }
	return newEndpoint(op)
}

func wantCode(t *testing.T, err error, code servicewire.Code) {
	t.Helper()
	if servicewire.CodeOf(err) != code || code == 0 && err != nil {
		t.Errorf("got %v, want code %d", err, code)
	}
}

func TestViewThatLoadsOrIsCutOffGivesNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var master fakeMaster
		keys, _ := servicewire.KeysOf(reflect.TypeFor[string]())
		s := newReads(master.endpoint(), keys)
		get := func(after ...servicewire.Token) error {
			_, err := s.Handle(t.Context(), &servicewire.Request{Op: servicewire.Get, Body: "a", After: after})
			return err
		}
		wantCode(t, get(), servicewire.Unavailable)
		s.table.history.add(token(1))
		s.table.stage(token(1), map[string]string{"a": "1"})
		wantCode(t, get(token(1)), servicewire.Unavailable)
		s.table.commit(1)
		wantCode(t, get(token(1)), 0)
		wantCode(t, get(token(2)), servicewire.Lost)
		master.cutOff.Store(true)
		wantCode(t, get(token(2)), servicewire.Unavailable)
		time.Sleep(lease)
		wantCode(t, get(), servicewire.Unavailable)
	})
}

func TestCallsAreAnsweredByWhatTheTaskHasDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var master fakeMaster
		q := newQueue(master.endpoint(), decodeNumbers)
		send := func(body string) chan error {
			outcome := make(chan error, 1)
			go func() {
				_, err := q.Handle(t.Context(), &servicewire.Request{Op: servicewire.Send, Body: body, Limit: 60_000})
				outcome <- err
			}()
			synctest.Wait()
			return outcome
		}
		first, second, late, untaken := send("1"), send("2"), send("3"), send("4")
		_, _ = q.take(), q.take()
		if master.requests.Load() != 1 {
			t.Errorf("two calls have requested %d checkpoints", master.requests.Load())
		}
		q.noteBarrier(token(1)) // This checkpoint fails.
		q.noteBarrier(token(2))
		q.take()
		time.Sleep(maxWaitingTime + time.Millisecond)
		if len(first) > 0 || master.requests.Load() < 5 {
			t.Error("a call has not waited for its checkpoint, or has not asked for it again")
		}
		wantCode(t, <-send("5"), servicewire.Busy)
		q.release(2)
		wantCode(t, errors.Join(<-first, <-second, q.Close()), 0)
		wantCode(t, <-late, servicewire.Unknown)
		wantCode(t, <-untaken, servicewire.Unavailable)

		q = newQueue(master.endpoint(), decodeNumbers)
		large := send(strings.Repeat(" ", maxWaitingBytes-callBytes))
		wantCode(t, <-send("6"), servicewire.Busy)
		q.take()
		master.cutOff.Store(true)
		wantCode(t, <-large, servicewire.Unknown)
		wantCode(t, <-send("7"), servicewire.Unavailable)
	})
}

func TestNameHasOneJobAndItsLatestAttempt(t *testing.T) {
	op, name := new(fakeMaster).endpoint().op, servicewire.Name{Kind: servicewire.View, Text: "v"}
	try := func(job byte, attempt int64) error {
		op.Job = core.JobID{job}
		return register(t.Context(), op, name, &servicewire.Registration{Attempt: attempt})
	}
	if err := errors.Join(try(1, 1), try(1, 3)); err != nil || try(1, 2) == nil || !stream.IsPermanent(try(2, 4)) {
		t.Errorf("own attempts: %v; an old one: %v; another job: %v", err, try(1, 2), try(2, 4))
	}
}

func TestRequestNeedsAValidTicket(t *testing.T) {
	q := newQueue(new(fakeMaster).endpoint(), decodeNumbers)
	defer q.Close()
	wantCode(t, q.open(nil, servicewire.Name{Kind: servicewire.Input, Text: "i"}, servicewire.Description{}, q), 0)
	soon := time.Now().Add(time.Hour)
	for ticket, want := range map[servicewire.Ticket]servicewire.Code{
		q.entry.Ticket(soon): servicewire.Invalid, {}: servicewire.Unavailable,
		q.entry.Ticket(time.Now().Add(-time.Second)): servicewire.Unavailable,
		new(servicewire.Registration).Ticket(soon):   servicewire.Unavailable,
	} {
		socket, err := net.Dial("tcp", q.entry.Address)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		conn, err := servicewire.Greet(socket)
		wantCode(t, err, 0)
		wantCode(t, conn.WriteRequest(ticket[:], &servicewire.Request{Op: servicewire.Send, Body: "no number"}), 0)
		_, err = conn.ReadReply(time.Minute)
		wantCode(t, err, want)
	}
}

// A client sends as soon as it has read the task's preface, which may be before the task has read the client's.
func TestSendThatCrossesTheEndOfItsTaskDuringTheGreetingIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(new(fakeMaster).endpoint(), decodeNumbers)
		defer q.Close()
		client, toClient := net.Pipe()
		task, toTask := net.Pipe()
		defer client.Close()
		defer toTask.Close()
		q.serving.Go(func() { q.serve(task) })
		go func() {
			defer toClient.Close()
			_, _ = io.Copy(toClient, toTask)
		}()
		go func() {
			held := make([]byte, 1<<10)
			n, _ := toClient.Read(held)
			time.Sleep(closeWithin / 2)
			_, _ = toTask.Write(held[:n])
		}()
		conn, err := servicewire.Greet(client)
		if err != nil {
			t.Fatal(err)
		}
		q.end()
		_, err = conn.ReadReply(time.Minute)
		wantCode(t, err, servicewire.Unavailable)
		time.Sleep(closeWithin)
	})
}

func decodeNumbers(body string) (any, error) {
	return decodeChecked(body, func(int) error { return nil })
}
