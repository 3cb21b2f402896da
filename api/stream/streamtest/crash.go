package streamtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// Checkpoint takes and completes a checkpoint. At least one source must still be running.
func (h *Harness) Checkpoint() {
	h.t.Helper()
	h.run()
	h.alive()
	if !h.runner.lives() {
		h.t.Fatal("checkpoint: a source has ended")
	}
	h.checkpoint()
}

// Crash restarts the program from the last checkpoint, or from the beginning if there is none, with the given default
// parallelism; 0 keeps it. Input and time since then are replayed, and the output since then counts once.
func (h *Harness) Crash(parallelism int) {
	h.t.Helper()
	h.alive()
	if parallelism > 0 {
		Parallelism(parallelism)(&h.options)
	}
	if err := h.runner.close(); err != nil {
		h.t.Errorf("close: %v", err)
	}
	h.stop()
	h.start()
	h.replaying = true
	for _, f := range h.journal {
		f()
	}
	h.replaying = false
}

// Drain stops the program like "flink-go stop --drain" and restores it from the savepoint. Event time ends first, so
// pending windows and timers fire.
func (h *Harness) Drain() {
	h.t.Helper()
	h.run()
	h.alive()
	if !h.runner.lives() {
		h.t.Fatal("drain: a source has ended")
	}
	h.try(func() error {
		h.runner.endTime()
		return nil
	})
	h.checkpoint()
	h.Crash(0)
}

// crashes lets a Harness take checkpoints and crash at random points.
type crashes struct {
	random  *rand.Rand
	rescale bool
}

// step does an action of the script, notes it to be done again after a crash, and crashes if it is time.
func (h *Harness) step(f func()) {
	h.t.Helper()
	if h.replaying {
		f()
		return
	}
	h.journal = append(h.journal, f)
	f()
	c := h.options.crashes
	if c == nil || h.err != nil {
		return
	}
	if c.random.IntN(4) == 0 && h.runner.lives() {
		h.run()
		if h.err != nil || !h.runner.lives() {
			return
		}
		h.checkpoint()
	}
	if c.random.IntN(6) == 0 && h.err == nil {
		parallelism := 0
		if c.rescale {
			parallelism = 1 + c.random.IntN(MaxConformParallelism)
		}
		h.Crash(parallelism)
	}
}

// checkpoint takes a checkpoint of a program that has nothing to do.
func (h *Harness) checkpoint() {
	h.try(func() error {
		h.checkpoints++
		s, err := h.runner.checkpoint(h.checkpoints)
		if err != nil {
			return err
		}
		s.sinks = map[string]sink{}
		for uid, k := range h.sinks {
			s.sinks[uid] = sink{got: slices.Clone(k.got), time: slices.Clone(k.time), taken: k.taken}
		}
		h.saved, h.journal = s, nil
		return h.runner.completed(h.checkpoints)
	})
}

// resume gives the sinks what they had, less what the test has taken since.
func (h *Harness) resume(before map[string]*sink) {
	for uid, k := range h.sinks {
		was, ok := before[uid]
		if !ok {
			continue
		}
		k.taken = was.taken
		var at sink
		if h.saved != nil {
			at = h.saved.sinks[uid]
		}
		again := was.taken - at.taken
		have := min(again, len(at.got))
		k.got, k.time = slices.Clone(at.got[have:]), slices.Clone(at.time[have:])
		k.skip = again - have
	}
}

// saved is a checkpoint.
type saved struct {
	id         int64
	now        time.Time
	tasks      map[core.OperatorID][]*snapshot.Memory // of the chain that an operator was in
	watermarks map[core.OperatorID]map[int]int64      // of the inputs of the heads of chains
	joint      map[core.OperatorID]int64              // what the inputs of such a head come to
	splits     map[core.OperatorID]*pb.SplitAssignerState
	sinks      map[string]sink
}

// liveTask is one subtask of a chain.
type liveTask struct {
	vertex    *graph.JobVertex
	subtask   int
	contexts  []*operator.Context // of the chain, the head first
	instances []operator.Instance
}

// lives tells whether nothing has ended: what has cannot be started again.
func (r *runner) lives() bool {
	if len(r.sources) < r.began {
		return false
	}
	for _, g := range r.gates {
		if g.in.Ended() {
			return false
		}
	}
	return true
}

// endTime ends event time but not the input.
func (r *runner) endTime() {
	for _, s := range r.sources {
		for _, o := range s.outs {
			o.(interface{ Watermark(ts int64) }).Watermark(operator.MaxWatermark)
		}
	}
	for _, t := range slices.Backward(r.tasks) { // upstream first
		for _, o := range r.outputs {
			o.Flush()
		}
		for r.drain() {
		}
		for i := range t.instances[0].Inputs {
			if g := r.gates[gateKey{t.vertex.ID, t.subtask, i}]; g != nil {
				g.in.Resume(operator.MaxWatermark)
			}
		}
	}
}

// checkpoint takes the state of all operators, between two records of each.
func (r *runner) checkpoint(id int64) (*saved, error) {
	s := &saved{id: id, now: r.time.now, tasks: map[core.OperatorID][]*snapshot.Memory{}, watermarks: map[core.OperatorID]map[int]int64{},
		joint: map[core.OperatorID]int64{}, splits: map[core.OperatorID]*pb.SplitAssignerState{}}
	tasks := slices.Clone(r.tasks)
	slices.Reverse(tasks) // upstream first
	for _, t := range tasks {
		for i, in := range t.instances {
			if f, ok := in.Lifecycle.(operator.Forwarder); ok {
				r.active = t.contexts[i].Index
				f.BeforeBarrier()
			}
		}
		for _, o := range r.outputs {
			o.Flush()
		}
		for r.drain() {
		}
	}
	for _, t := range tasks {
		if err := r.snapshot(s, t); err != nil {
			return nil, err
		}
	}
	for _, all := range s.tasks {
		slices.SortFunc(all, func(a, b *snapshot.Memory) int { return a.Subtask - b.Subtask })
	}
	for op, c := range r.coordinators {
		s.splits[op] = c.Snapshot(id)
	}
	return s, nil
}

// snapshot takes the state of one subtask.
func (r *runner) snapshot(s *saved, t *liveTask) error {
	m := &snapshot.Memory{Subtask: t.subtask, Groups: core.KeyGroupsOf(t.subtask, t.vertex.MaxParallelism, t.vertex.Parallelism)}
	b := &operator.Barrier{ID: s.id}
	for i, ctx := range t.contexts {
		r.active = ctx.Index
		if k := ctx.Keyed(); k != nil {
			capture, err := k.Snapshot(ctx.Operator, m, true)
			if err != nil {
				return err
			}
			for !capture.Advance(1) {
			}
		}
		if w, ok := t.instances[i].Lifecycle.(operator.Snapshotter); ok {
			if err := w.Snapshot(m, b); err != nil {
				return err
			}
		}
		s.tasks[ctx.Operator] = append(s.tasks[ctx.Operator], m)
	}
	head := t.contexts[0].Operator
	if j := t.instances[0].Joint; j != nil {
		mark := j.EventTime()
		if have, ok := s.joint[head]; ok {
			mark = min(mark, have)
		}
		s.joint[head] = mark
	}
	for key, g := range r.gates {
		if key.vertex != t.vertex.ID || key.subtask != t.subtask {
			continue
		}
		if s.watermarks[head] == nil {
			s.watermarks[head] = map[int]int64{}
		}
		mark := g.in.Watermark()
		if have, ok := s.watermarks[head][key.input]; ok {
			mark = min(mark, have)
		}
		s.watermarks[head][key.input] = mark
	}
	return m.Finish(r.ctx)
}

// completed tells all operators that a checkpoint is complete.
func (r *runner) completed(id int64) error {
	for _, c := range r.coordinators {
		c.tell(c.Completed(id))
	}
	for _, t := range r.tasks {
		for i, in := range t.instances {
			if c, ok := in.Lifecycle.(operator.Committer); ok {
				r.active = t.contexts[i].Index
				if err := c.CheckpointCompleted(id); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// restored is what the checkpoint that the runner starts from has of an operator.
func (r *runner) restored(op core.OperatorID) *snapshot.Restored {
	if r.from == nil {
		return nil
	}
	all, ok := r.from.tasks[op]
	if !ok {
		return nil
	}
	return snapshot.Restore(r.from.id, op, all)
}

// load fills the states that operators have declared, and goes on with the event time of the checkpoint.
func (r *runner) load() error {
	if r.from == nil {
		return nil
	}
	for _, t := range r.tasks {
		for i := range slices.Backward(t.contexts) {
			if k := t.contexts[i].Keyed(); k != nil {
				if err := k.Load(); err != nil {
					return fmt.Errorf("operator %q: %w", t.contexts[i].Name, err)
				}
			}
		}
		for i, in := range slices.Backward(t.instances) {
			if a, ok := in.Lifecycle.(operator.Restorer); ok {
				r.active = t.contexts[i].Index
				if err := a.AfterRestore(); err != nil {
					return fmt.Errorf("operator %q: %w", t.contexts[i].Name, err)
				}
			}
		}
		for _, ctx := range t.contexts {
			if left := ctx.Restored.Unread(); ctx.Restored != nil && len(left) > 0 {
				return fmt.Errorf("operator %q: restored %s state %q is not used", ctx.Name, left[0].Kind, left[0].Name)
			}
		}
	}
	for _, t := range r.tasks {
		mark, ok := r.from.joint[t.contexts[0].Operator]
		if j := t.instances[0].Joint; ok && j != nil && mark != operator.MaxWatermark {
			j.Resume(mark)
		}
		for input, mark := range r.from.watermarks[t.contexts[0].Operator] {
			g := r.gates[gateKey{t.vertex.ID, t.subtask, input}]
			if g != nil && mark != stream.NoTimestamp && mark != operator.MaxWatermark {
				g.in.Resume(mark)
			}
		}
	}
	return nil
}

var errEnded = errors.New("the program was ended")

// start builds the program and starts it, from the last checkpoint if there is one.
func (h *Harness) start() {
	h.t.Helper()
	o := &h.options
	env := stream.NewEnv("test", o.settings)
	h.env = env
	h.build(env)
	if o.unchain {
		env.DisableChaining()
	}
	sg, err := env.StreamGraph()
	if err != nil {
		h.t.Fatal(err)
	}
	before := h.sinks
	h.sources, h.sinks = map[string]*graph.StreamNode{}, map[string]*sink{}
	h.replace(sg)
	h.resume(before)
	sg.Config.AutoParallelism = graph.AutoParallelism{} // only a scheduler can adapt it
	compiled, err := graph.Translate(sg)
	if err != nil {
		h.t.Fatal(err)
	}
	ctx, stop := context.WithCancelCause(context.Background())
	h.stop = func() { stop(errEnded) }
	crashed := h.runner
	h.runner = newRunner(ctx, sg, compiled)
	if crashed != nil {
		h.runner.pipelines = crashed.pipelines // the registry is elsewhere
	}
	h.runner.from = h.saved
	h.runner.time = &virtualTime{now: Start}
	if h.saved != nil {
		h.runner.time.now = h.saved.now
	}
	h.runner.narrow = o.narrow
	if o.narrow {
		h.runner.segment = 1 // as small as batches get
	}
	h.try(h.runner.start)
}
