package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/bench/internal/measure"
	"github.com/flink-go/flink-go/connectors/datagen"
	"github.com/flink-go/flink-go/connectors/netty"
	"github.com/flink-go/flink-go/test/chaos/machine"
)

// victim is the subscriber that is killed, witness the one that is not. Bystander is a job that has nothing to do with them: its end costs the witness what any
// program that is started on the machine does.
const (
	victim    = "victim"
	witness   = "witness"
	bystander = "bystander"

	topic = "numbers"
	rate  = 10_000 // records a second
)

// around is how long before and after a kill records of the witness are compared.
const around = 2 * time.Second

func stamp(n uint64, due time.Time, r *Record) {
	measure.Stamp(r[:], due.UnixNano(), 0, n, measure.Measured)
}

// publish is the publisher of failover.
func publish() error {
	job.Main("publisher", func(env *stream.Env) {
		numbers := datagen.GenerateDue(stamp, datagen.Rate(rate))
		stream.To(stream.From(env, numbers).UID("numbers"), netty.Sink[Record](topic, netty.WaitFor(2))).UID("publish")
	})
	return nil
}

// subscribe is a subscriber of failover: its name, its delivery and the file of its trace are arguments.
func subscribe() error {
	name, delivery, path := os.Args[2], os.Args[3], os.Args[4]
	job.Main(name, func(env *stream.Env) {
		numbers := stream.From(env, netty.Source[Record](topic, netty.As(name), netty.Deliver(netty.Delivery(delivery)))).UID("read")
		stream.To(numbers, func(*stream.RuntimeContext) (stream.Writer[Record], error) {
			f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
			if err != nil {
				return nil, err
			}
			return &trace{f: f}, nil
		}).UID("trace")
	})
	return nil
}

// standBy is the bystander of failover.
func standBy() error {
	job.Main(bystander, func(env *stream.Env) {
		numbers := datagen.GenerateDue(stamp, datagen.Rate(100))
		stream.ForEach(stream.From(env, numbers).UID("numbers"), func(Record) error { return nil })
	})
	return nil
}

// trace notes when each record was due and when it came, 16 bytes each. A kill may take the last hundredth of a second with it.
type trace struct {
	f   *os.File
	buf []byte
}

const arrivalSize = 16

// Write implements stream.Writer.
func (t *trace) Write(r *Record) error {
	t.buf = binary.LittleEndian.AppendUint64(append(t.buf, r[:8]...), uint64(time.Now().UnixNano()))
	if len(t.buf) < rate/100*arrivalSize {
		return nil
	}
	return t.save()
}

func (t *trace) save() error {
	_, err := t.f.Write(t.buf)
	t.buf = t.buf[:0]
	return err
}

// Flush implements stream.Writer. It comes after nearly each record.
func (t *trace) Flush() error { return nil }

// Close implements stream.Writer.
func (t *trace) Close() error { return errors.Join(t.save(), t.f.Close()) }

// figure is one line of the result: what kills of a worker did to one subscriber.
type figure struct {
	Delivery   string `json:"delivery"`
	Killed     string `json:"killed"` // whose worker
	Kills      int    `json:"kills"`
	Subscriber string `json:"subscriber"` // who was looked at
	// From the kill until it has a record that was due after that.
	FlowsP50 float64 `json:"flows_again_ms_p50,omitempty"`
	FlowsMax float64 `json:"flows_again_ms_max,omitempty"`
	// Latency of the records that were due in the time around before a kill, and after it: the median of all kills, which another program on the
	// machine does not change as it does the p99 of all records.
	Before float64 `json:"p99_us_before,omitempty"`
	After  float64 `json:"p99_us_after,omitempty"`
}

// failover kills workers on a cluster of processes and prints a line of JSON for each figure. flink-go lies beside this program.
func failover() error {
	if len(os.Args) < 4 {
		return errors.New("usage: pipeline failover KILLS DELIVERY [DELIVERY]")
	}
	kills, err := strconv.Atoi(os.Args[2])
	if err != nil || kills < 1 {
		return fmt.Errorf("%q: want a number of kills", os.Args[2])
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "flink-go-pipeline-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	m, err := machine.Start(machine.Options{Dir: dir, Bin: filepath.Dir(program), JobManagers: 1, TaskManagers: 3,
		Settings: []string{"execution.checkpointing.interval=1 s", "restart-strategy.fixed-delay.delay=0 ms"}})
	if m != nil {
		defer m.Close()
	}
	if err != nil {
		return err
	}
	for _, delivery := range os.Args[3:] {
		t := trial{m: m, delivery: delivery}
		if err := t.run(program, kills); err != nil {
			return fmt.Errorf("%s: %w", delivery, err)
		}
	}
	return nil
}

// trial is a publisher with two subscribers.
type trial struct {
	m        *machine.Machine
	delivery string
	jobs     []string
}

func (t *trial) path(subscriber string) string { return t.m.Path("out", t.delivery+"-"+subscriber) }

func (t *trial) run(program string, kills int) error {
	ctx := context.Background()
	for _, args := range [][]string{{"publish"}, {"subscribe", victim, t.delivery, t.path(victim)}, {"subscribe", witness, t.delivery, t.path(witness)}, {bystander}} {
		id, err := t.m.Submit(ctx, append([]string{program}, args...)...)
		if err != nil {
			return err
		}
		t.jobs = append(t.jobs, id)
	}
	publisher, err := t.kill("publish", kills)
	if err != nil {
		return err
	}
	subscriber, err := t.kill(victim, kills)
	if err != nil {
		return err
	}
	other, err := t.kill(bystander, kills)
	if err != nil {
		return err
	}
	for _, id := range t.jobs {
		if _, err := t.m.FlinkGo(ctx, "cancel", id); err != nil {
			return err
		}
	}
	return t.report(publisher, subscriber, other)
}

// kill kills the worker whose program has an argument so many times, anywhere between two checkpoints, and returns when that was.
func (t *trial) kill(arg string, kills int) (at []time.Time, err error) {
	for range kills {
		if err := t.m.Settle(t.jobs...); err != nil {
			return nil, err
		}
		pause(around + rand.N(time.Second))
		pids := t.m.WorkersWith(arg)
		if len(pids) != 1 {
			return nil, fmt.Errorf("%d workers were started with %s, want 1", len(pids), arg)
		}
		at = append(at, time.Now())
		if err := syscall.Kill(pids[0], syscall.SIGKILL); err != nil {
			return nil, err
		}
		pause(around)
	}
	return at, t.m.Settle(t.jobs...)
}

func pause(d time.Duration) { <-time.After(d) }

func (t *trial) report(publisher, subscriber, other []time.Time) error {
	traces := map[string][]arrival{}
	for _, name := range []string{victim, witness} {
		b, err := os.ReadFile(t.path(name))
		if err != nil {
			return err
		}
		traces[name] = arrivals(b)
	}
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	var all []figure
	for _, f := range []struct {
		killed, subscriber string
		kills              []time.Time
	}{{"publisher", victim, publisher}, {"publisher", witness, publisher}, {victim, victim, subscriber}} {
		silent, err := silences(traces[f.subscriber], f.kills)
		if err != nil {
			return err
		}
		all = append(all, figure{Delivery: t.delivery, Killed: f.killed, Kills: len(f.kills), Subscriber: f.subscriber,
			FlowsP50: ms(silent[len(silent)/2]), FlowsMax: ms(silent[len(silent)-1])})
	}
	for _, f := range []struct {
		killed string
		kills  []time.Time
	}{{victim, subscriber}, {bystander, other}} {
		before, after := latencies(traces[witness], f.kills, .99)
		all = append(all, figure{Delivery: t.delivery, Killed: f.killed, Kills: len(f.kills), Subscriber: witness, Before: before, After: after})
	}
	out := json.NewEncoder(os.Stdout)
	for i := range all {
		if err := out.Encode(&all[i]); err != nil {
			return err
		}
	}
	return nil
}

// arrival is a record at a subscriber; times are nanoseconds since 1970.
type arrival struct{ due, came int64 }

func arrivals(b []byte) []arrival {
	all := make([]arrival, 0, len(b)/arrivalSize)
	for ; len(b) >= arrivalSize; b = b[arrivalSize:] {
		all = append(all, arrival{int64(binary.LittleEndian.Uint64(b)), int64(binary.LittleEndian.Uint64(b[8:]))})
	}
	return all
}

// silences are the times from each kill until the first record came that was due after it, the shortest first. Whatever was under way was due before.
func silences(all []arrival, kills []time.Time) ([]time.Duration, error) {
	var out []time.Duration
	for n, kill := range kills {
		i := slices.IndexFunc(all, func(a arrival) bool { return a.due > kill.UnixNano() })
		if i < 0 {
			return nil, fmt.Errorf("no record came after kill %d", n+1)
		}
		out = append(out, time.Duration(all[i].came-kill.UnixNano()))
	}
	slices.Sort(out)
	return out, nil
}

// latencies are a quantile of the latency of records that were due shortly before a kill, and shortly after, in microseconds: the medians of all kills.
func latencies(all []arrival, kills []time.Time, q float64) (before, after float64) {
	quantiles := [2][]float64{}
	for _, kill := range kills {
		h := [2]measure.Histogram{}
		for _, a := range all {
			switch d := time.Duration(a.due - kill.UnixNano()); {
			case d > -around && d <= 0:
				h[0].Add(a.came - a.due)
			case d > 0 && d <= around:
				h[1].Add(a.came - a.due)
			}
		}
		for i := range h {
			quantiles[i] = append(quantiles[i], h[i].Micros(q))
		}
	}
	for _, each := range quantiles {
		slices.Sort(each)
	}
	return quantiles[0][len(kills)/2], quantiles[1][len(kills)/2]
}
