package explain

import (
	"fmt"
	"slices"
	"time"
)

// place is a subtask of a vertex.
type place struct{ vertex, subtask int }

func (f *Facts) at(p place) *Subtask { return &f.Vertices[p.vertex].Subtasks[p.subtask] }

// name also names the split that holds back the watermark of the subtask.
func (f *Facts) name(p place) string {
	name := fmt.Sprintf("subtask %d of %s", p.subtask, f.Vertices[p.vertex].Name)
	if split := f.at(p).Split; split != "" {
		return fmt.Sprintf("split %q in %s", split, name)
	}
	return name
}

// stillFor is how long the watermark of a subtask has not advanced.
func (f *Facts) stillFor(t *Subtask) time.Duration { return f.ago(max(t.WatermarkAt, t.Started)) }

// waitsFor reports whether a subtask of the upstream vertex up counts for the watermark that v has reached. One that
// this watermark has passed is idle, unless it says otherwise: an upgrade may have added it.
func (v *Vertex) waitsFor(up int, t *Subtask, reached int64) bool {
	isIdle := t.OutWatermark < reached && !t.HasActiveSplits
	return !t.Finished && !isIdle && (t.OutWatermark != NoWatermark || !slices.Contains(v.Untimed, up))
}

func (v *Vertex) makesWatermarks() bool {
	return slices.ContainsFunc(v.Operators, func(op Operator) bool { return op.MakesWatermarks })
}

// slowest returns the running subtask of a vertex with the least watermark, which it must have.
func (f *Facts) slowest(vertex int) place {
	p := place{vertex, 0}
	for k, t := range f.Vertices[vertex].Subtasks {
		if !t.Finished && (f.at(p).Finished || t.OutWatermark < f.at(p).OutWatermark) {
			p.subtask = k
		}
	}
	return p
}

// origin follows a watermark that stands still upstream, as far as the subtask that it waits for stands still too.
func (f *Facts) origin(p place) place {
	v, next := &f.Vertices[p.vertex], p
	if v.makesWatermarks() {
		return p
	}
	for _, up := range v.Inputs {
		for k := range f.Vertices[up].Subtasks {
			t := f.at(place{up, k})
			if v.waitsFor(up, t, f.at(p).InWatermark) && (next == p || t.OutWatermark < f.at(next).OutWatermark) {
				next = place{up, k}
			}
		}
	}
	if next == p || f.stillFor(f.at(next)) < idleAfter {
		return p
	}
	return f.origin(next)
}

// lacksEventTime reports whether a vertex is a source that has never had a watermark, and has nothing to make one.
func (v *Vertex) lacksEventTime() bool {
	return len(v.Inputs) == 0 && !v.timed() && !v.makesWatermarks()
}

// holding says why the origin of a watermark holds it back.
func (f *Facts) holding(p place) string {
	v, t := &f.Vertices[p.vertex], f.at(p)
	switch {
	case v.lacksEventTime():
		return v.Name + " has no event time, and holds the watermark back until it ends. Give it one with " +
			"stream.EventTime, or set NoEventTime in its Source if its timestamps do not matter"
	case len(v.Inputs) > 0 && !v.makesWatermarks():
		return "an operator in " + f.name(p) + " does not pass on the watermarks that it receives"
	case t.RecordsIn == 0:
		return fmt.Sprintf("%s has had no record %s, and holds the watermark back. WatermarkStrategy.Idle, in SQL "+
			"table.exec.source.idle-timeout, sets how long it is waited for", f.name(p), f.since(t.InputAt))
	case t.Split != "":
		return f.name(p) + " holds the watermark back: it has no records, or their timestamps do not advance"
	default:
		return f.name(p) + " reads records, but their timestamps do not advance its watermark"
	}
}

// stalledBy is the finding for a watermark whose origin is known.
func (f *Facts) stalledBy(p place) Finding {
	t := f.at(p)
	return Finding{Cause: WatermarkStalled, Vertex: p.vertex, Subtask: p.subtask, Metric: "currentOutputWatermark",
		Value: float64(t.OutWatermark), Since: max(t.WatermarkAt, t.Started),
		Sentence: fmt.Sprintf("%s: %s.", eventTimeAt(t.OutWatermark), f.holding(p))}
}

func eventTimeAt(watermark int64) string {
	where := "has not begun"
	if watermark != NoWatermark {
		where = "stands at " + clock(watermark)
	}
	return "Event time " + where + ", so windows and timers do not fire"
}

// needsWatermarks reports whether an operator in or after a vertex waits for the watermarks of that vertex's input.
func (f *Facts) needsWatermarks(vertex int) bool {
	reached := map[int]bool{}
	for i := vertex; i < len(f.Vertices); i++ {
		v := &f.Vertices[i]
		reached[i] = i == vertex || slices.ContainsFunc(v.Inputs, func(up int) bool { return reached[up] })
		for _, op := range v.Operators {
			if reached[i] = reached[i] && !op.MakesWatermarks; reached[i] && op.UsesEventTime {
				return true
			}
		}
	}
	return false
}

// heldWatermark explains an operator that emits nothing because its watermark stands still.
func heldWatermark(f *Facts) (Finding, bool) {
	patience := overdue
	if f.output().at == 0 { // Nothing shows that the watermark advances in bursts.
		patience = stopped
	}
	for i := range f.Vertices {
		v := &f.Vertices[i]
		w, at := v.watermark()
		starved := func(op Operator) bool {
			return (op.UsesEventTime || w != NoWatermark) && op.InRate > 0 && op.OutRate == 0
		}
		if w != maxWatermark && f.ago(f.orStart(at)) >= patience && slices.ContainsFunc(v.Operators, starved) {
			return f.stalledBy(f.origin(f.slowest(i))), true
		}
	}
	return Finding{}, false
}

// outlasting explains the last windows of a bounded input, which stay open while an untimed input runs on.
func outlasting(f *Facts) (Finding, bool) {
	runs := func(up int) bool {
		return slices.ContainsFunc(f.Vertices[up].Subtasks, func(t Subtask) bool { return !t.Finished })
	}
	for i, v := range f.Vertices {
		k := slices.IndexFunc(v.Untimed, runs)
		timed := func(up int) bool { return runs(up) && (!slices.Contains(v.Untimed, up) || f.Vertices[up].timed()) }
		if k < 0 || slices.ContainsFunc(v.Inputs, timed) || !f.needsWatermarks(i) {
			continue
		}
		found := f.stalledBy(f.origin(f.slowest(v.Untimed[k])))
		found.Sentence = fmt.Sprintf("The input of %s that has event time has ended, but its last windows and "+
			"timers wait for the end of %s, which has none. Bound that source, or run flink-go stop --drain.",
			v.Name, f.Vertices[found.Vertex].Name)
		return found, true
	}
	return Finding{}, false
}
