package checkpoint

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

// samples is how many of the newest completed checkpoints the summary covers.
const samples = 10_000

// statistics collects the checkpoint statistics of a job. It keeps per-subtask details of the newest few.
type statistics struct {
	keep     int
	counts   struct{ restored, completed, failed int }
	history  []*core.CheckpointStats // newest first, including those in progress
	latest   struct{ completed, savepoint, failed *core.CheckpointStats }
	restored *core.RestoredCheckpoint
	summary  [6]sample // over completed checkpoints: new bytes, state bytes, duration, aligned, processed, persisted
}

func (s *statistics) began(job *graph.JobGraph, p *pending, canonical bool) {
	c := &core.CheckpointStats{
		ID: p.id, Kind: string(p.kind), Unaligned: p.barrier.GetUnaligned(), Status: core.CheckpointInProgress, Trigger: p.began.UnixMilli(),
		LatestAck: -1, Vertices: make([]core.CheckpointVertex, len(p.parts)),
	}
	if p.kind.Savepoint() {
		c.Format = format(canonical)
	}
	for v := range p.parts {
		x := &c.Vertices[v]
		*x = core.CheckpointVertex{ID: job.Vertices[v].ID, Subtasks: len(p.parts[v]), LatestAck: -1, Tasks: make([]core.CheckpointSubtask, len(p.parts[v]))}
		for i := range p.parts[v] {
			if p.parts[v][i].finished {
				x.Tasks[i] = core.CheckpointSubtask{Acknowledged: true, Finished: true, Ack: c.Trigger}
				x.Acknowledged++
			}
		}
		c.Subtasks += x.Subtasks
		c.Acknowledged += x.Acknowledged
	}
	p.stats = c
	s.history = append([]*core.CheckpointStats{c}, s.history...)
	s.trim()
}

// trim drops the oldest checkpoints that are no longer in progress from the history.
func (s *statistics) trim() {
	for i := len(s.history) - 1; i >= 0 && len(s.history) > max(s.keep, 1); i-- {
		if s.history[i].Status != core.CheckpointInProgress {
			s.history = slices.Delete(s.history, i, i+1)
		}
	}
}

func (s *statistics) acknowledged(p *pending, t Task, now time.Time, snap *pb.TaskSnapshot, m *pb.CheckpointMetrics) {
	c := p.stats
	v := &c.Vertices[t.Vertex]
	x := &v.Tasks[t.Subtask]
	at := now.UnixMilli()
	*x = core.CheckpointSubtask{
		Acknowledged: true, Ack: at, Duration: max(at-c.Trigger, 0), NewBytes: snap.GetNewBytes(), StateBytes: snap.GetStateBytes(),
		StartDelay: time.Duration(m.GetStartDelayNanos()), Alignment: time.Duration(m.GetAlignmentNanos()),
		Sync: time.Duration(m.GetSyncNanos()), Async: time.Duration(m.GetAsyncNanos()),
		Aligned: m.GetAlignmentBuffered(), Processed: m.GetProcessedBytes(), Persisted: m.GetPersistedBytes(), Unaligned: m.GetUnaligned(),
		Finished: snap.GetFinished(),
	}
	v.Acknowledged++
	v.LatestAck, v.Duration = at, x.Duration
	v.NewBytes += x.NewBytes
	v.StateBytes += x.StateBytes
	v.Aligned += x.Aligned
	v.Processed += x.Processed
	v.Persisted += x.Persisted
	c.Acknowledged++
	c.LatestAck = at
	c.NewBytes += x.NewBytes
	c.StateBytes += x.StateBytes
	c.Aligned += x.Aligned
	c.Processed += x.Processed
	c.Persisted += x.Persisted
	c.Unaligned = c.Unaligned || x.Unaligned
}

func (s *statistics) completed(p *pending, now time.Time) {
	c := p.stats
	c.Status, c.Path, c.Duration = core.CheckpointCompleted, p.folder, max(now.UnixMilli()-c.Trigger, 0)
	s.counts.completed++
	if p.kind.Savepoint() {
		s.latest.savepoint = c
	} else {
		s.latest.completed = c
	}
	s.sample(c)
	s.trim()
}

func (s *statistics) sample(c *core.CheckpointStats) {
	for i, n := range []int64{c.NewBytes, c.StateBytes, c.Duration, c.Aligned, c.Processed, c.Persisted} {
		s.summary[i].add(n)
	}
}

// final marks a completed checkpoint, and all earlier ones, as final.
func (s *statistics) final(checkpoint int64) {
	for _, c := range s.known() {
		if c.ID <= checkpoint && c.Status == core.CheckpointCompleted && !c.Discarded {
			c.Final = true
		}
	}
}

func (s *statistics) failed(p *pending, now time.Time, cause error) {
	c := p.stats
	c.Status, c.FailedAt, c.Failure = core.CheckpointFailed, now.UnixMilli(), cause.Error()
	c.Duration = max(c.FailedAt-c.Trigger, 0)
	s.counts.failed++
	s.latest.failed = c
	s.trim()
}

func (s *statistics) discarded(id int64) {
	for _, c := range s.known() {
		if c.ID == id {
			c.Discarded = true
		}
	}
}

// rolledBack takes checkpoints that are gone out of the latest ones, from which users and tables resume. to is the one
// that remains, or nil. final is the ID of the latest final checkpoint.
func (s *statistics) rolledBack(gone []*Completed, to *Completed, final int64, now time.Time) {
	isGone := func(id int64) bool { return slices.ContainsFunc(gone, func(c *Completed) bool { return c.ID == id }) }
	if s.restored != nil && isGone(s.restored.ID) {
		s.restored = nil
		if to != nil { // The job may end before its tasks restart.
			s.restored = restoredOf(to, now.UnixMilli())
		}
	}
	if s.latest.completed == nil || !isGone(s.latest.completed.ID) {
		return
	}
	s.latest.completed = nil
	if to != nil && !to.Foreign && !to.Kind.Savepoint() {
		s.latest.completed = statsOf(to)
		s.final(final)
	}
}

// statsOf returns what the pointer of a checkpoint says about it.
func statsOf(c *Completed) *core.CheckpointStats {
	return cmp.Or(c.Stats, &core.CheckpointStats{
		ID: c.ID, Kind: string(c.Kind), Status: core.CheckpointCompleted, Trigger: c.At, LatestAck: -1, Path: c.Folder,
	})
}

// known returns all remembered checkpoints, possibly with duplicates.
func (s *statistics) known() []*core.CheckpointStats {
	return slices.DeleteFunc(append(slices.Clone(s.history), s.latest.completed, s.latest.savepoint, s.latest.failed),
		func(c *core.CheckpointStats) bool { return c == nil })
}

func (s *statistics) restoredFrom(c *Completed, now time.Time) {
	s.counts.restored++
	s.restored = restoredOf(c, now.UnixMilli())
}

func restoredOf(c *Completed, at int64) *core.RestoredCheckpoint {
	return &core.RestoredCheckpoint{ID: c.ID, At: at, Savepoint: c.Kind.Savepoint(), Path: c.Folder}
}

// brief copies c without its subtasks. live updates the copy if the checkpoint is still in progress.
func brief(c *core.CheckpointStats, live func(*core.CheckpointStats)) *core.CheckpointStats {
	if c == nil {
		return nil
	}
	x := *c
	x.Vertices = slices.Clone(c.Vertices)
	for i := range x.Vertices {
		x.Vertices[i].Tasks = nil
	}
	live(&x)
	return &x
}

func (s *statistics) show(live func(*core.CheckpointStats)) *core.CheckpointStatistics {
	out := &core.CheckpointStatistics{
		Restored: s.counts.restored, Completed: s.counts.completed, Failed: s.counts.failed,
		Summary: core.CheckpointSummary{
			NewBytes: s.summary[0].show(), StateBytes: s.summary[1].show(), Duration: s.summary[2].show(),
			Aligned: s.summary[3].show(), Processed: s.summary[4].show(), Persisted: s.summary[5].show(),
		},
		Latest: core.CheckpointLatest{
			Completed: brief(s.latest.completed, live), Savepoint: brief(s.latest.savepoint, live), Failed: brief(s.latest.failed, live),
		},
	}
	if s.restored != nil {
		r := *s.restored
		out.Latest.Restored = &r
	}
	for _, c := range s.history {
		if c.Status == core.CheckpointInProgress {
			out.InProgress++
		}
		out.History = append(out.History, *brief(c, live))
	}
	out.Total = out.Completed + out.Failed + out.InProgress
	return out
}

// one returns a checkpoint with its subtasks, nil if it is not remembered.
func (s *statistics) one(id int64, live func(*core.CheckpointStats)) *core.CheckpointStats {
	for _, c := range s.known() {
		if c.ID != id {
			continue
		}
		x := *c
		x.Vertices = slices.Clone(c.Vertices)
		for i := range x.Vertices {
			x.Vertices[i].Tasks = slices.Clone(c.Vertices[i].Tasks)
		}
		live(&x)
		return &x
	}
	return nil
}

// sample holds the newest values of one metric.
type sample struct {
	values []int64 // a ring once it is full
	next   int
}

func (s *sample) add(n int64) {
	if len(s.values) < samples {
		s.values = append(s.values, n)
		return
	}
	s.values[s.next] = n
	s.next = (s.next + 1) % samples
}

func (s *sample) show() core.Distribution {
	n := len(s.values)
	if n == 0 {
		return core.Distribution{}
	}
	sorted := slices.SortedFunc(slices.Values(s.values), cmp.Compare[int64])
	var sum float64
	for _, v := range sorted {
		sum += float64(v)
	}
	// As in Flink, the quantile is interpolated at position q * (n + 1).
	quantile := func(q float64) float64 {
		at := q * float64(n+1)
		below := int(math.Floor(at))
		switch {
		case below < 1:
			return float64(sorted[0])
		case below >= n:
			return float64(sorted[n-1])
		}
		low, high := float64(sorted[below-1]), float64(sorted[below])
		return low + (at-float64(below))*(high-low)
	}
	return core.Distribution{
		Count: int64(n), Min: sorted[0], Max: sorted[n-1], Avg: int64(sum / float64(n)),
		P50: quantile(0.5), P90: quantile(0.9), P95: quantile(0.95), P99: quantile(0.99), P999: quantile(0.999),
	}
}
