package tablereader

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/hairpin"
	"github.com/flink-go/flink-go/internal/transport/tablewire"
)

func TestAFailedReadNamesTheCause(t *testing.T) {
	down := errors.New("down")
	for name, c := range map[string]struct {
		located   error
		why, want string
		lasts     bool
		patient   bool
	}{
		"a failure that repeats": {located: down, why: "boom", lasts: true, want: "boom"},
		"a restart":              {located: down, why: "slots", want: "slots", patient: true},
		"no publisher yet":       {located: ErrNoPublisher, why: "slots", want: "slots", patient: true},
		"a reused port":          {located: core.E("", core.Invalid, "", down), why: "slots", want: "slots", patient: true},
		"no such table":          {located: ErrNoPublisher, want: `read topic "t": no running job publishes it`},
		"an unknown cause":       {located: down, want: `read topic "t": down`, patient: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := New(func(context.Context, string) (Publisher, error) { return Publisher{}, c.located })
			defer client.Close()
			client.Diagnose = func(context.Context, string) (string, bool) { return c.why, c.lasts }
			began := time.Now()
			_, err := client.Scan(t.Context(), "t")
			patient := time.Since(began) > patience
			if err == nil || err.Error() != c.want || core.KindOf(err) != core.KindOf(c.located) || patient != c.patient {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
		})
	}
}

// After a restart, the registry may still have a port that the publisher of another topic has taken.
func TestOnlyItsOwnPublisherRefusesARead(t *testing.T) {
	job := core.JobID{1}
	for identity, isFinal := range map[uint64]bool{
		tablewire.Identity(job, "t"): true, 0: true,
		tablewire.Identity(job, "other"): false, tablewire.Identity(core.JobID{2}, "t"): false,
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if socket, err := listener.Accept(); err == nil {
				defer socket.Close()
				refusal := frame.Header{Kind: frame.Close, Flags: tablewire.Refused, Epoch: identity}
				_, _ = socket.Write(frame.Append(nil, refusal, []byte("no rows")))
				_, _ = io.Copy(io.Discard, socket)
			}
		}()
		publisher := &Publisher{Job: job, Addresses: []string{listener.Addr().String()}}
		_, err = dial(t.Context(), hairpin.Machine{}, "t", publisher, 0, nil)
		if _ = listener.Close(); err == nil || (core.KindOf(err) == core.Invalid) != isFinal {
			t.Errorf("a refusal of %x gave %v", identity, err)
		}
	}
}

// The worker of a frozen TaskManager still answers after its tasks were started elsewhere.
func TestABusyReaderLeavesAReplacedPublisher(t *testing.T) {
	old := Publisher{Job: core.JobID{1}, Addresses: []string{"old"}} // Without a port, a dial fails at once.
	for name, c := range map[string]struct {
		now   Publisher
		err   error
		stays bool
	}{
		"unchanged":   {now: old, stays: true},
		"moved":       {now: Publisher{Job: old.Job, Addresses: []string{"new"}}},
		"another job": {now: Publisher{Job: core.JobID{2}, Addresses: old.Addresses}},
		"gone":        {err: ErrNoPublisher},
	} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			client := New(func(context.Context, string) (Publisher, error) { asked++; return c.now, c.err })
			defer client.Close()
			known := &table{Publisher: old, topic: "t", located: time.Now()}
			client.tables["t"] = known
			for _, want := range []bool{true, c.stays, c.stays} {
				time.Sleep(locationTime * 2 / 3)
				got, err := client.table(t.Context(), "t")
				if (got == known) != want || c.stays && asked > 1 {
					t.Errorf("%s: got %v, %v after %d questions", name, got, err, asked)
				}
			}
		})
	}
}
