package streaming

import (
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/engine/refill"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// A subtask holds the rows for a new append-only table in memory, in chunks.
const (
	heldChunk = 256 << 10
	mostHeld  = 1 << 30
)

// HeldRows returns the gate of an append-only sink. It keeps the rows of the history for the sink, or drops them.
func HeldRows(rows *logical.Node, keepsHistory bool) Chained {
	return Chained{Name: "Refill", Output: BatchType, New: func(u *Unit) operators.Operator {
		h := &heldRows{Unit: u, keepsHistory: keepsHistory, out: vector.NewBatch(rows.Types())}
		h.held = u.newTracker("the rows that wait for the switch of a refill", "start the query as a new job")
		h.advance = h.begin
		return h
	}}
}

type heldRows struct {
	gate
	keepsHistory bool
	chunks       [][]byte // of rows, each packed after the byte of its kind
	held         meter    // by chunks
	releasing    bool
	out          *vector.Batch
}

// Open implements operator.Lifecycle.
func (h *heldRows) Open() error {
	if err := h.restorePhase(); err != nil || h.Op.Restored == nil {
		return err
	}
	return h.Op.Restored.Find(snapshot.Raw, refill.Section, func(p *snapshot.Part, section int) error {
		if p.Subtask%h.Op.Parallelism != h.Op.Subtask {
			return nil
		}
		return p.Read(section, core.KeyGroupRange{}, func(_ int, chunk []byte) error {
			h.chunks = append(h.chunks, slices.Clone(chunk))
			h.held.add(len(chunk))
			return nil
		})
	})
}

// Declare implements operator.Declarer.
func (h *heldRows) Declare(w snapshot.Writer) error {
	h.section(w)
	return nil
}

// Snapshot implements operator.Snapshotter.
func (h *heldRows) Snapshot(w snapshot.Writer, b *operator.Barrier) error {
	h.taken = b.ID
	section := h.section(w)
	for _, chunk := range h.chunks {
		w.Block(section, 0, chunk)
	}
	return nil
}

// Record implements operators.Receiver.
func (h *heldRows) Record(v any, _ int64) {
	b := v.(*vector.Batch)
	h.Enter()
	switch {
	case h.phase == refill.Done:
		h.Send(b)
	case !h.filling || h.keepsHistory:
		for i := range b.Len {
			h.hold(b, i)
		}
	}
}

func (h *heldRows) hold(b *vector.Batch, row int) {
	if len(h.chunks) == 0 || len(h.chunks[len(h.chunks)-1]) >= heldChunk {
		if len(h.chunks) >= mostHeld/heldChunk {
			h.Fail(fmt.Errorf("a subtask can hold %d MiB of rows for an append-only table until the switch: raise the "+
				"parallelism, or start the query as a new job", mostHeld>>20))
		}
		h.chunks = append(h.chunks, nil)
	}
	last := &h.chunks[len(h.chunks)-1]
	before := len(*last)
	*last = b.PackRow(append(*last, byte(b.Op(row))), row)
	h.held.add(len(*last) - before)
}

func (h *heldRows) begin() {
	if !h.releasing {
		h.phase, h.releasing = refill.Comparing, true
		h.release(len(h.chunks))
	}
}

// release sends rows until fewer chunks are left than before, whatever has arrived since. The task has its turn before
// the next ones, so that checkpoints divide them among transactions.
func (h *heldRows) release(before int) {
	const step = 4
	left := max(before-step, 0)
	h.Enter()
	for len(h.chunks) > left {
		chunk := h.chunks[0]
		h.chunks[0], h.chunks = nil, h.chunks[1:]
		h.held.set(h.held.bytes - len(chunk))
		for rest := string(chunk); rest != ""; {
			op := vector.Op(rest[0])
			rest = vector.UnpackInto(h.out.Columns, rest[1:])
			h.out.EndRow(op)
			if h.out.Len >= h.Config.BatchRows && op != vector.UpdateBefore || rest == "" {
				h.Send(h.out)
				h.out.Reset()
			}
		}
	}
	if left > 0 {
		h.Op.Task.Run(func() { h.release(left) })
		return
	}
	h.finish()
}

// End implements operators.Control.
func (h *heldRows) End() {
	if h.phase != refill.Done {
		h.Fail(errInputEnded)
	}
	h.PassEnd()
}
