package task

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/flink-go/flink-go/graph/operator"
	_ "github.com/flink-go/flink-go/internal/testkit/property"
	"github.com/flink-go/flink-go/internal/transport/frame"
)

// gateModel feeds channel messages to an aligner, and records the order of reads and the position of each snapshot.
type gateModel struct {
	a       aligner
	read    [][]int64 // by channel: the numbers of its records, in order
	ended   []bool
	at      map[int64][]int // by checkpoint: how many records of each channel had been read
	endedAt map[int64][]bool
	failed  map[int64]bool
}

func newGateModel(channels int, exactlyOnce bool) *gateModel {
	return &gateModel{
		a: newAligner([]int{channels}, exactlyOnce), read: make([][]int64, channels), ended: make([]bool, channels),
		at: map[int64][]int{}, endedAt: map[int64][]bool{}, failed: map[int64]bool{},
	}
}

func (g *gateModel) feed(queue ...operator.Message) {
	for len(queue) > 0 {
		m := queue[0]
		queue = append(g.message(&m), queue[1:]...)
	}
}

func (g *gateModel) message(m *operator.Message) (replay []operator.Message) {
	v := g.a.message(m, 0, 0)
	if v.read {
		if m.Kind == frame.End {
			g.ended[m.Channel] = true
		} else {
			g.read[m.Channel] = append(g.read[m.Channel], m.Arg)
		}
	}
	return g.apply(v)
}

func (g *gateModel) apply(v alignResult) []operator.Message {
	for _, b := range v.failed {
		g.failed[b.ID] = true
	}
	for _, al := range v.complete {
		counts := make([]int, len(g.read))
		for c := range g.read {
			counts[c] = len(g.read[c])
		}
		g.at[al.barrier.ID] = counts
		g.endedAt[al.barrier.ID] = append([]bool(nil), g.ended...)
	}
	return v.replay
}

func data(channel int, n int64) operator.Message {
	return operator.Message{Kind: frame.Data, Channel: int32(channel), Arg: n}
}

func barrier(channel int, id int64) operator.Message {
	return operator.Message{Kind: frame.Barrier, Channel: int32(channel), Arg: id, Data: &operator.Barrier{ID: id}}
}

func end(channel int) operator.Message {
	return operator.Message{Kind: frame.End, Channel: int32(channel)}
}

// For any interleaving of channels, skipped barriers and aborts, every record is read once and in channel order. A
// snapshot contains all records before its barrier and, in exactly-once mode, none after it. The newest checkpoint that
// has a barrier on every channel and was not aborted completes. The input has not ended in a snapshot if a producer
// would go on after a restore.
func TestAlignment(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		exactlyOnce := rapid.Bool().Draw(t, "exactly once")
		channels := rapid.IntRange(1, 5).Draw(t, "channels")
		last := rapid.Int64Range(0, 6).Draw(t, "checkpoints")
		g := newGateModel(channels, exactlyOnce)
		queues := make([][]operator.Message, channels)
		before := make([]map[int64]int, channels) // by channel and checkpoint: records before its barrier
		records := make([]int, channels)
		complete := map[int64]bool{}
		for id := range last + 1 {
			complete[id] = id > 0
		}
		for c := range channels {
			before[c] = map[int64]int{}
			ends := rapid.Int64Range(1, last+1).Draw(t, "ends behind")
			for id := int64(1); id <= ends; id++ {
				for range rapid.IntRange(0, 3).Draw(t, "records") {
					queues[c] = append(queues[c], data(c, int64(records[c])))
					records[c]++
				}
				switch {
				case id == ends:
				case rapid.IntRange(0, 4).Draw(t, "left out") == 0:
					complete[id] = false
				default:
					queues[c] = append(queues[c], barrier(c, id))
					before[c][id] = records[c]
				}
			}
			queues[c] = append(queues[c], end(c))
		}
		aborted := map[int64]bool{}
		queuedAt := map[int64][][]operator.Message{} // by checkpoint: what had yet to arrive when it completed
		feed := func(messages ...operator.Message) {
			g.feed(messages...)
			for id := range g.at {
				if queuedAt[id] == nil {
					queuedAt[id] = slices.Clone(queues)
				}
			}
		}
		left := 0
		for _, q := range queues {
			left += len(q)
		}
		for left > 0 {
			if last > 0 && rapid.IntRange(0, 20).Draw(t, "abort?") == 0 {
				id := rapid.Int64Range(1, last).Draw(t, "abort")
				aborted[id] = g.at[id] == nil
				feed(g.a.abort(id)...)
			}
			c := rapid.IntRange(0, channels-1).Draw(t, "channel")
			if len(queues[c]) == 0 {
				continue
			}
			m := queues[c][0]
			queues[c] = queues[c][1:]
			feed(m)
			left--
		}
		for c := range channels {
			if len(g.read[c]) != records[c] || !g.ended[c] {
				t.Fatalf("channel %d: read %v of %d records, and its end: %t", c, g.read[c], records[c], g.ended[c])
			}
			for i, n := range g.read[c] {
				if n != int64(i) {
					t.Fatalf("channel %d: read %v", c, g.read[c])
				}
			}
		}
		newest := int64(0)
		for id, counts := range g.at {
			newest = max(newest, id)
			if aborted[id] {
				t.Fatalf("checkpoint %d completed after it was aborted", id)
			}
			for c, n := range counts {
				want, sent := before[c][id]
				if !sent {
					want = records[c]
					// Only the end of the last channel may be read after the snapshot.
					unended := slices.DeleteFunc(slices.Clone(g.endedAt[id]), func(ended bool) bool { return ended })
					if len(queuedAt[id][c]) > 0 || !g.endedAt[id][c] && len(unended) > 1 {
						t.Fatalf("checkpoint %d completed without channel %d", id, c)
					}
				} else if !slices.Contains(g.endedAt[id], false) {
					t.Fatalf("the input has ended in checkpoint %d, but channel %d had not at its barrier", id, c)
				}
				if n < want || exactlyOnce && n != want {
					t.Fatalf("checkpoint %d has %d records of channel %d, %d came before its barrier", id, n, c, want)
				}
			}
		}
		for id, ok := range complete {
			if ok && !aborted[id] && g.at[id] == nil && id > newest && id <= lastOf(before) {
				t.Fatalf("checkpoint %d did not complete, the newest is %d", id, newest)
			}
		}
		if len(g.a.held) > 0 || len(g.a.open) > 0 {
			t.Fatalf("after the end %d messages are held and %d alignments open", len(g.a.held), len(g.a.open))
		}
	})
}

// lastOf returns the newest checkpoint for which any channel sent a barrier.
func lastOf(before []map[int64]int) int64 {
	var last int64
	for _, b := range before {
		for id := range b {
			last = max(last, id)
		}
	}
	return last
}

// A barrier that arrives after the barrier of a newer checkpoint is declined and does not block its channel.
func TestOlderBarrierComesLate(t *testing.T) {
	g := newGateModel(2, true)
	g.feed(barrier(0, 5), barrier(1, 4), data(1, 0))
	if !g.failed[4] || len(g.read[1]) != 1 {
		t.Errorf("failed %v, read %v", g.failed, g.read)
	}
	g.feed(barrier(1, 5))
	if g.at[5] == nil {
		t.Error("the newer checkpoint is not complete")
	}
}

// The JobMaster triggers a task directly once its producers have finished. Input that the task has not read yet still
// belongs to that checkpoint.
func TestTriggerWaitsForRemainingInput(t *testing.T) {
	g := newGateModel(2, true)
	g.feed(end(0))
	g.feed(g.apply(g.a.trigger(&operator.Barrier{ID: 1}, 0, 0))...)
	g.feed(data(1, 0))
	if len(g.at) > 0 {
		t.Fatal("complete before the end")
	}
	g.feed(end(1))
	if c := g.at[1]; c == nil || c[1] != 1 {
		t.Errorf("complete %v", g.at)
	}
	g.feed(g.apply(g.a.trigger(&operator.Barrier{ID: 2}, 0, 0))...)
	if g.at[2] == nil {
		t.Error("not complete after the end")
	}
}
