package monitor

import (
	"cmp"
	"context"
	"math"
	"strconv"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/runtime/explain"
	"github.com/flink-go/flink-go/runtime/metrics"
	"github.com/flink-go/flink-go/scheduler"
)

// InputWatermark is the metric of the watermark that a subtask has read.
const InputWatermark = "currentInputWatermark"

// Vertex is the event time and the load of a running vertex, and the load of each of its running subtasks.
type Vertex struct {
	rest.VertexWatermark

	Subtasks []Load `json:"subtasks"`
	name     string
}

// Load is what a subtask has to do.
type Load struct {
	Subtask       int     `json:"subtask"`
	Busy          float32 `json:"busy"` // share of the time
	Backpressured float32 `json:"backpressured"`
	RecordsIn     float32 `json:"records-in"` // per second
	allocation    core.AllocationID
}

// Watermarks tells of each running vertex its event time and its load.
func (m *Monitor) Watermarks(ctx context.Context, j *scheduler.ArchivedJob) []Vertex {
	out := []Vertex{}
	if j.Graph == nil || len(j.Graph.Vertices) != len(j.Vertices) {
		return out
	}
	now, all := m.cfg.Now().UnixMilli(), m.fetcher.current(ctx, j)
	senders := map[core.VertexID][]sender{} // a vertex comes after those that it reads
	for i := range j.Graph.Vertices {
		g, least, at := &j.Graph.Vertices[i], int64(math.MaxInt64), -1
		v := Vertex{ID: g.ID, name: g.Name}
		for k, a := range CurrentAttempts(&j.Vertices[i]) {
			if a.State != core.ExecutionRunning {
				continue
			}
			t := subtaskFacts(all.Subtask(j.ID, g.ID, k, a, now), a, now)
			w := t.InWatermark
			if g.Source {
				w = t.OutWatermark
			}
			if at < 0 || w < least {
				least, at = w, k
			}
			if w != explain.NoWatermark && w != math.MaxInt64 {
				// Measured against the time of the reading, the lag does not depend on how old the reading is.
				if lag := max(cmp.Or(t.Measured, now)-w, 0); v.Lag == nil || lag > *v.Lag {
					v.Lag = &lag
				}
			}
			v.Busy, v.Backpressured = max(v.Busy, t.Busy), max(v.Backpressured, t.Held)
			v.RecordsIn, v.RecordsOut = v.RecordsIn+t.RecordsIn, v.RecordsOut+t.RecordsOut
			v.Subtasks = append(v.Subtasks, Load{Subtask: k, Busy: float32(t.Busy), Backpressured: float32(t.Held),
				RecordsIn: float32(t.RecordsIn), allocation: a.Allocation})
			senders[g.ID] = append(senders[g.ID], sender{g.ID, k, t.OutWatermark})
		}
		if at < 0 {
			continue
		}
		var before []sender
		for _, in := range g.Inputs {
			for _, s := range senders[in.Source] {
				if !in.Untimed || s.watermark != explain.NoWatermark {
					before = append(before, s)
				}
			}
		}
		if least == explain.NoWatermark {
			v.Lag = nil
		}
		v.Watermark, v.Subtask, v.WaitsFor = strconv.FormatInt(least, 10), at, waitsFor(before, least)
		out = append(out, v)
	}
	return out
}

// holdingSplit returns the split that the metrics of a subtask name as the holder of its watermark, or "".
func holdingSplit(groups metricGroups) string {
	for _, g := range groups {
		if _, holds := valueOf(g, "holdsWatermark"); holds {
			return metrics.VarOf(g, "split")
		}
	}
	return ""
}

// sender is a subtask that sends watermarks to others.
type sender struct {
	vertex    core.VertexID
	subtask   int
	watermark int64
}

// waitsFor finds the last of those before a vertex whose event time is at. Who is further behind than the vertex itself is idle, and nobody waits for it.
func waitsFor(before []sender, at int64) *rest.WatermarkSender {
	const (
		none  = explain.NoWatermark
		slack = 1000 // ms: TaskManagers do not answer all at once
	)
	at = max(at, none+slack) - slack
	var last *sender
	first := none
	for i := range before {
		w := before[i].watermark
		if w < math.MaxInt64 {
			first = max(first, w)
		}
		if w >= at && (last == nil || w < last.watermark) {
			last = &before[i]
		}
	}
	if last == nil || first == none || last.watermark == math.MaxInt64 { // without event time, or at the end of all input
		return nil
	}
	return &rest.WatermarkSender{ID: last.vertex, Subtask: last.subtask, Watermark: strconv.FormatInt(last.watermark, 10), First: strconv.FormatInt(first, 10)}
}
