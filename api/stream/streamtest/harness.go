package streamtest

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/engine/sources"
)

// Harness runs a program and lets a test control the sources and sinks that have a UID. Use it only on the test's
// goroutine.
type Harness struct {
	// Input enters at the source's reader, so that watermarks are generated as in a job. All subtasks run on the test's
	// goroutine, because testing/synctest would force every test into a bubble without fixing their order.

	t        testing.TB
	build    func(env *stream.Env)
	options  options
	env      *stream.Env // of the program that runs
	runner   *runner
	stop     func()
	sources  map[string]*graph.StreamNode // by uid
	sinks    map[string]*sink
	marks    map[string]int64 // Watermark by uid
	err      error            // why the program failed
	expected bool             // the test knows
	hold     bool             // Send does not run the program: it is fed in batches
	patience time.Duration

	checkpoints int64    // that were taken
	saved       *saved   // the last one; nil: none
	journal     []func() // what the test did since then
	replaying   bool
}

// sink is what has come to a sink of the program.
type sink struct {
	typ  operator.Type
	got  []any
	time []int64
	// Of crashes: how many the test has taken, and how many come again that it has taken.
	taken, skip int
}

// fed is one subtask of a source that is fed.
type fed struct {
	*sources.Feed
	ended bool
}

// Option changes how a Harness runs the program.
type Option func(*options)

type options struct {
	settings map[string]string
	narrow   bool
	hold     bool
	unchain  bool
	crashes  *crashes // nil: none
}

// Parallelism sets the default parallelism, which is otherwise 1. Replaced sources have parallelism 1 unless they set
// their own, so that records keep their order.
func Parallelism(n int) Option {
	return Setting("parallelism.default", fmt.Sprint(n))
}

// Setting sets a configuration key, as read by stream.NewEnv.
func Setting(key, value string) Option {
	return func(o *options) { o.settings[key] = value }
}

// New builds and starts a program, and closes it at the end of the test. A job failure fails the test unless WantError
// expects it.
func New(t testing.TB, build func(env *stream.Env), opts ...Option) *Harness {
	t.Helper()
	o := options{settings: map[string]string{}}
	for _, opt := range opts {
		opt(&o)
	}
	h := &Harness{t: t, build: build, options: o, marks: map[string]int64{}, hold: o.hold, patience: courtesy}
	h.start()
	t.Cleanup(h.close)
	return h
}

// replace puts the test in the place of sinks, and notes the sources, which are fed when they are made.
func (h *Harness) replace(sg *graph.StreamGraph) {
	forward := map[*graph.StreamNode]bool{}
	for _, n := range sg.Nodes {
		for _, e := range n.Inputs {
			forward[e.Source] = forward[e.Source] || e.Strategy == graph.Forward
		}
	}
	for _, n := range sg.Nodes {
		switch {
		case n.Verb == "Async", n.Kind == graph.Source && n.UID == "":
			h.patience = patience
		case n.UID == "":
		case n.Kind == graph.Source:
			h.sources[n.UID] = n
			if n.Parallelism == 0 && !forward[n] {
				n.Parallelism = 1
			}
		case n.Kind == graph.Sink:
			s := &sink{typ: n.Inputs[0].Source.Outputs[n.Inputs[0].Output]}
			h.sinks[n.UID] = s
			n.New = func(*operator.Context, []any) (operator.Instance, error) {
				return operator.Instance{Inputs: []any{s.typ.NewCollector(func(v any, ts int64) {
					if s.skip > 0 {
						s.skip--
						return
					}
					s.got, s.time = append(s.got, v), append(s.time, ts)
				})}}, nil
			}
		}
	}
}

// feed takes the place of a source's readers.
func (r *runner) feed(n *graph.StreamNode, s operator.Source) {
	if source, ok := s.(*sources.Source); ok {
		r.feeds[n] = append(r.feeds[n], &fed{Feed: source.Feed()})
	}
}

// close ends the program where it stands.
func (h *Harness) close() {
	h.t.Helper()
	err := h.runner.close()
	h.stop()
	if h.err != nil && !h.expected {
		h.expected = true // reported once
		h.t.Errorf("the program failed: %s", h.failed())
	}
	if err != nil {
		h.t.Errorf("close: %v", err)
	}
}

// try runs a part of the program and notes its failure.
func (h *Harness) try(f func() error) {
	if h.err == nil {
		h.err = h.runner.protect(f)
	}
}

// failed is the failure of the program, and of a panic the place.
func (h *Harness) failed() string {
	if f, ok := errors.AsType[*operator.Failure](h.err); ok && f.Stack != "" {
		return fmt.Sprintf("%v\n%s", h.err, f.Stack)
	}
	return h.err.Error()
}

// run lets the program do all that it can do now.
func (h *Harness) run() {
	h.t.Helper()
	h.try(func() error {
		_, err := h.runner.settle()
		return err
	})
}

// alive ends a test that goes on after an unexpected failure of the program.
func (h *Harness) alive() {
	h.t.Helper()
	if h.err != nil {
		h.expected = true // it is reported here
		h.t.Fatalf("the program failed: %s", h.failed())
	}
}

// source returns the subtasks of a source.
func (h *Harness) source(uid string) []*fed {
	h.t.Helper()
	h.alive()
	n := h.sources[uid]
	if n == nil {
		h.t.Fatalf("there is no source with uid %q: %s", uid, names(h.sources))
	}
	return h.runner.feeds[n]
}

func names[V any](m map[string]V) string {
	if len(m) == 0 {
		return "none has one, set it with UID"
	}
	return "those that the program has are " + fmt.Sprintf("%q", slices.Sorted(maps.Keys(m)))
}

// Send sends records to a source, round robin if it has several subtasks. The program's EventTime, if any, assigns
// their timestamps.
func (h *Harness) Send(uid string, values ...any) {
	h.t.Helper()
	h.send(uid, stream.NoTimestamp, values)
}

// SendAt sends records with a source timestamp. An EventTime that extracts timestamps from the records overrides it.
func (h *Harness) SendAt(uid string, at time.Time, values ...any) {
	h.t.Helper()
	h.send(uid, at.UnixMilli(), values)
}

func (h *Harness) send(uid string, ts int64, values []any) {
	h.t.Helper()
	h.source(uid)
	check := (*plan.Plan)(h.env).InputCheck(h.sources[uid].InputName)
	for i := 0; check != nil && i < len(values); i++ {
		if err := check(values[i]); err != nil {
			h.t.Fatalf("source %q: a job would refuse this call, because record %d %v", uid, i+1, err)
		}
	}
	h.step(func() { h.put(uid, ts, values) })
}

func (h *Harness) put(uid string, ts int64, values []any) {
	h.t.Helper()
	feeds := h.source(uid)
	for i, v := range values {
		f := feeds[i%len(feeds)]
		if f.ended {
			h.t.Fatalf("source %q has ended", uid)
		}
		if err := f.Put(v, ts); err != nil {
			h.t.Fatalf("source %q: %v", uid, err)
		}
		if !h.hold {
			h.run()
		}
	}
}

// Watermark advances the watermark of a source. It cannot decrease.
func (h *Harness) Watermark(uid string, at time.Time) {
	h.t.Helper()
	h.source(uid)
	ts := at.UnixMilli()
	if last, ok := h.marks[uid]; ok && ts < last {
		h.t.Fatalf("source %q: its watermark is %s, it cannot go back to %s", uid, time.UnixMilli(last).UTC(), at.UTC())
	}
	h.marks[uid] = ts
	h.step(func() { h.control(h.source(uid), func(f *fed) { f.Watermark(ts) }) })
}

// Idle marks a source as idle until its next record.
func (h *Harness) Idle(uid string) {
	h.t.Helper()
	h.source(uid)
	h.step(func() { h.control(h.source(uid), func(f *fed) { f.Idle() }) })
}

// End ends a source. Without a uid it ends all that have not.
func (h *Harness) End(uids ...string) {
	h.t.Helper()
	if len(uids) == 0 {
		uids = slices.Sorted(maps.Keys(h.sources))
	}
	for _, uid := range uids {
		h.source(uid)
		h.step(func() {
			h.control(h.source(uid), func(f *fed) {
				f.ended = true
				f.End()
			})
		})
	}
}

// control tells all subtasks of a source something after what was sent before.
func (h *Harness) control(feeds []*fed, say func(*fed)) {
	h.t.Helper()
	h.run()
	h.alive()
	h.try(func() error {
		for _, f := range feeds {
			if !f.ended {
				say(f)
			}
		}
		return nil
	})
	h.run()
}

// Now is the program's processing time. Only Advance changes it.
func (h *Harness) Now() time.Time { return h.runner.time.now }

// Advance moves processing time forward. Timers, timeouts and paced sources fire in time order.
func (h *Harness) Advance(d time.Duration) {
	h.t.Helper()
	h.alive()
	h.step(func() { h.try(func() error { return h.runner.advance(d) }) })
}

// Output returns a sink's records of type T since the last check, in order.
func Output[T any](h *Harness, uid string) []T {
	h.t.Helper()
	s := h.taken(uid)
	if typ := reflect.TypeFor[T](); typ.String() != s.typ.String() {
		h.t.Fatalf("sink %q: its records are of type %s, not %s", uid, s.typ, typ)
	}
	out := make([]T, len(s.got))
	for i, v := range s.got {
		out[i] = v.(T)
	}
	return out
}

// taken takes what has come to a sink.
func (h *Harness) taken(uid string) sink {
	h.t.Helper()
	h.run()
	h.alive()
	s := h.sinks[uid]
	if s == nil {
		h.t.Fatalf("there is no sink with uid %q: %s", uid, names(h.sinks))
	}
	out := *s
	s.got, s.time = nil, nil
	s.taken += len(out.got)
	return out
}

// Want checks that a sink received exactly these records since the last check, in this order. If some are missing, it
// waits for the program's goroutines, such as those of Async.
//
// Records are compared as by reflect.DeepEqual, but times at any depth as by Time.Equal.
func (h *Harness) Want(uid string, want ...any) {
	h.t.Helper()
	h.await(uid, len(want))
	s := h.taken(uid)
	h.sameTypes(uid, s.typ, want)
	if !slices.EqualFunc(s.got, want, equal) {
		h.t.Errorf("sink %q got\n%s\nwant\n%s", uid, list(s.got), list(want))
	}
}

// WantUnordered is Want for records in any order.
func (h *Harness) WantUnordered(uid string, want ...any) {
	h.t.Helper()
	h.await(uid, len(want))
	s := h.taken(uid)
	h.sameTypes(uid, s.typ, want)
	if extra, missing := unmatched(s.got, want); len(extra)+len(missing) > 0 {
		h.t.Errorf("sink %q: missing\n%s\nnot wanted\n%s", uid, list(missing), list(extra))
	}
}

// WantTimes checks the timestamps of a sink's new records without consuming them. The zero time means no timestamp.
func (h *Harness) WantTimes(uid string, want ...time.Time) {
	h.t.Helper()
	h.await(uid, len(want))
	h.run()
	h.alive()
	s := h.sinks[uid]
	if s == nil {
		h.t.Fatalf("there is no sink with uid %q: %s", uid, names(h.sinks))
	}
	same := len(s.time) == len(want)
	var got []any
	for i, ts := range s.time {
		at := time.Time{}
		if ts != stream.NoTimestamp {
			at = time.UnixMilli(ts).UTC()
		}
		got = append(got, at)
		same = same && at.Equal(want[i])
	}
	if !same {
		h.t.Errorf("sink %q got the times\n%s\nwant %v", uid, list(got), want)
	}
}

// WantError checks that the program failed with an error that contains all these texts.
func (h *Harness) WantError(texts ...string) {
	h.t.Helper()
	h.run()
	h.expected = true
	if h.err == nil {
		h.t.Errorf("the program has not failed, want an error with %q", texts)
		return
	}
	for _, text := range texts {
		if !strings.Contains(h.err.Error(), text) {
			h.t.Errorf("the program failed: %s\nwant an error with %q", h.failed(), text)
		}
	}
}

// Accumulator returns an accumulator as JSON, "" if there is none of that name.
func (h *Harness) Accumulator(name string) string {
	h.t.Helper()
	h.run()
	if a := h.runner.accumulators[name]; a != nil {
		return a.JSON()
	}
	return ""
}

// Counter returns a counter metric, summed over the subtasks of the operator with that UID. Group names prefix the
// name, as in "sensor.7.readings".
func (h *Harness) Counter(uid, name string) int64 {
	h.t.Helper()
	h.run()
	for _, v := range h.runner.compiled.Job.Vertices {
		for _, op := range v.Operators {
			if op.UID != uid {
				continue
			}
			if c := h.runner.metrics[op.ID][name]; c != nil {
				return c.Value()
			}
			return 0
		}
	}
	h.t.Fatalf("there is no operator with uid %q", uid)
	return 0
}

// How long a test waits in real time for output, if the program is known to have goroutines and otherwise.
const (
	patience = 10 * time.Second
	courtesy = 500 * time.Millisecond
)

// await runs the program until n records have come to a sink or it has waited long enough.
func (h *Harness) await(uid string, n int) {
	h.t.Helper()
	h.run()
	s := h.sinks[uid]
	if s == nil || len(s.got) >= n {
		return
	}
	timeout := time.NewTimer(h.patience)
	defer timeout.Stop()
	for h.err == nil && len(s.got) < n {
		select {
		case <-h.runner.wake:
			h.run()
		case <-timeout.C:
			return
		}
	}
}

func (h *Harness) sameTypes(uid string, typ operator.Type, want []any) {
	h.t.Helper()
	for _, w := range want {
		if got := fmt.Sprintf("%T", w); got != typ.String() {
			h.t.Fatalf("sink %q: its records are of type %s, the test wants one of type %s", uid, typ, got)
		}
	}
}

func list(values []any) string {
	if len(values) == 0 {
		return "\tnothing"
	}
	lines := make([]string, len(values))
	for i, v := range values {
		lines[i] = fmt.Sprintf("\t%+v", v)
	}
	return strings.Join(lines, "\n")
}

// settle runs the program until it has nothing to do at this instant, and returns when a source wants to be polled
// again, zero: when something has changed.
func (r *runner) settle() (due time.Time, err error) {
	for range maxSteps {
		r.act()
		for r.time.fire(nil) {
			r.act()
		}
		var busy bool
		busy, due = r.poll()
		for _, o := range r.outputs {
			busy = busy || o.Pending()
		}
		r.flush()
		for r.drain() {
			busy = true
		}
		for _, o := range r.outputs {
			busy = busy || o.Pending()
		}
		if !busy && !r.pending() && (len(r.time.timers) == 0 || r.time.timers[0].at.After(r.time.now)) {
			return due, nil
		}
	}
	return time.Time{}, errors.New("the program does not come to rest: a source or a timer always has more to do")
}

// maxSteps bounds what a program does at one instant.
const maxSteps = 1_000_000

// drain reads what lies in the gates, downstream first, and tells whether there was anything.
func (r *runner) drain() (any bool) {
	for _, g := range r.order {
		for g.take() {
			any = true
		}
	}
	return any
}

// advance lets d pass.
func (r *runner) advance(d time.Duration) error {
	end := r.time.now.Add(d)
	for range maxSteps {
		due, err := r.settle()
		if err != nil {
			return err
		}
		if len(r.time.timers) > 0 && (due.IsZero() || r.time.timers[0].at.Before(due)) {
			due = r.time.timers[0].at
		}
		if due.IsZero() || due.After(end) {
			r.time.now = end
			_, err = r.settle()
			return err
		}
		if due.After(r.time.now) {
			r.time.now = due
		}
	}
	return fmt.Errorf("more than %d things happen within %v", maxSteps, d)
}
