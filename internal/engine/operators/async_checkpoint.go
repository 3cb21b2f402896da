package operators

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/graph/snapshot"
	"github.com/flink-go/flink-go/internal/engine/serde"
)

// Sections of an asyncOperator. What a call has returned is not kept: a restored attempt calls again.
const (
	asyncSection = "in flight" // Split: an asyncEntry for each record whose results have not left, in their order
	asyncPassed  = "passed"    // Raw: the last watermark that has left, 8 bytes
)

const asyncFormat = 1

// asyncMeta is Section.Meta of asyncSection.
type asyncMeta struct {
	Format int           `json:"format"`
	Schema *serde.Schema `json:"schema"`
}

// asyncEntry is a record in flight and the mark behind it: event time, watermark and idleness, then the record.
type asyncEntry struct {
	ts   int64
	mark asyncMark
	v    any
}

const asyncHead = 17 // bytes before the record

// Snapshot implements operator.Snapshotter.
func (n *asyncOperator) Snapshot(w snapshot.Writer, _ *operator.Barrier) error {
	section, own, err := n.sections(w)
	if err != nil {
		return n.base.Failed("snapshot", err)
	}
	blockOf, err := n.base.blockNumbers(n.base.Inputs[0].Route.Key)
	if err != nil {
		return n.base.Failed("snapshot", err)
	}
	var buf []byte
	n.inFlight(func(e *asyncEntry) {
		idle := byte(0)
		if e.mark.idle {
			idle = 1
		}
		buf = binary.LittleEndian.AppendUint64(buf[:0], uint64(e.ts))
		buf = binary.LittleEndian.AppendUint64(buf, uint64(e.mark.watermark))
		buf = n.codec.Append(append(buf, idle), e.v)
		w.Block(section, blockOf(e.v), buf)
	})
	passed := n.queue.passed
	if n.begin != operator.NoTimestamp {
		passed = n.begin
	}
	w.Block(own, 0, binary.LittleEndian.AppendUint64(nil, uint64(passed)))
	return nil
}

// sections begins both sections.
func (n *asyncOperator) sections(w snapshot.Writer) (flight, passed int, err error) {
	meta, err := json.Marshal(asyncMeta{asyncFormat, n.codec.Schema()})
	if err != nil {
		return 0, 0, err
	}
	op := n.base.Op.Operator
	return w.Section(snapshot.Section{Operator: op, Kind: snapshot.Split, Name: asyncSection, Meta: meta}),
		w.Section(snapshot.Section{Operator: op, Kind: snapshot.Raw, Name: asyncPassed}), nil
}

// inFlight calls each with the records whose results have not left, in their order.
func (n *asyncOperator) inFlight(each func(*asyncEntry)) {
	var slots []*asyncSlot
	for i := range n.slots {
		if n.slots[i].waiting {
			slots = append(slots, &n.slots[i])
		}
	}
	slices.SortFunc(slots, func(a, b *asyncSlot) int { return cmp.Compare(a.seq, b.seq) })
	for i, s := range slots {
		e := asyncEntry{ts: s.ts, v: s.in, mark: asyncMark{watermark: operator.NoTimestamp}}
		if (i == len(slots)-1 || slots[i+1].segment != s.segment) && s.segment != n.queue.tail {
			e.mark = n.queue.marksUpTo(s.segment, func() uint64 {
				if i == len(slots)-1 {
					return n.queue.tail
				}
				return slots[i+1].segment
			}())
		}
		each(&e)
	}
	for i := range n.again {
		each(&n.again[i])
	}
}

// marksUpTo is what the marks of segments [from, to) say together.
func (q *asyncQueue) marksUpTo(from, to uint64) asyncMark {
	all := asyncMark{watermark: operator.NoTimestamp}
	for ; from < to; from++ {
		if m := q.at(from).mark; m.watermark != operator.NoTimestamp || m.idle {
			all.watermark, all.idle = max(all.watermark, m.watermark), m.idle
		}
	}
	return all
}

// restore reads what a checkpoint has.
func (n *asyncOperator) restore() error {
	r, op := n.base.Op.Restored, n.base.Op
	if r == nil {
		return nil
	}
	own := r.Own(op.Subtask, op.Parallelism)
	var read *serde.Reader
	if err := r.Find(snapshot.Split, asyncSection, func(p *snapshot.Part, section int) error {
		var meta asyncMeta
		if err := json.Unmarshal(p.Sections[section].Meta, &meta); err != nil {
			return err
		}
		if meta.Format != asyncFormat {
			return fmt.Errorf("records in flight have format %d: this release reads format %d", meta.Format, asyncFormat)
		}
		var err error
		read, err = n.codec.Reader(meta.Schema)
		return err
	}); err != nil {
		return err
	}
	if err := n.readInherited(own, func(payload []byte) error {
		if len(payload) < asyncHead {
			return errBadEntry
		}
		e := asyncEntry{ts: int64(binary.LittleEndian.Uint64(payload)), mark: asyncMark{int64(binary.LittleEndian.Uint64(payload[8:])), payload[16] == 1}}
		e.v = n.input.New()
		rest := slices.Clone(payload[asyncHead:])
		if m, err := read.Decode(rest, e.v); err != nil || m != len(rest) {
			return errors.Join(errBadEntry, err)
		}
		if own == nil { // watermarks of one subtask say nothing about records of another
			e.mark = asyncMark{watermark: operator.NoTimestamp}
		}
		n.again = append(n.again, e)
		return nil
	}); err != nil {
		return err
	}
	least, some := operator.NoTimestamp, false
	err := r.Find(snapshot.Raw, asyncPassed, func(p *snapshot.Part, section int) error {
		return p.Read(section, core.KeyGroupRange{}, func(_ int, payload []byte) error {
			if len(payload) != 8 {
				return errBadEntry
			}
			passed := int64(binary.LittleEndian.Uint64(payload))
			if own != nil && p != own {
				return nil
			}
			if !some || passed < least {
				least, some = passed, true
			}
			return nil
		})
	})
	if least != operator.MaxWatermark { // else of stop --drain: there are records again
		n.begin = least
	}
	return err
}

// readInherited calls each with the stored records that are now this subtask's. own is nil after a rescale.
func (n *asyncOperator) readInherited(own *snapshot.Part, each func(payload []byte) error) error {
	heir := n.heirs()
	return n.base.Op.Restored.Find(snapshot.Split, asyncSection, func(p *snapshot.Part, section int) error {
		if own != nil && p != own {
			return nil
		}
		return p.Read(section, core.KeyGroupRange{}, func(block int, payload []byte) error {
			if own == nil && heir(block) != n.base.Op.Subtask {
				return nil
			}
			return each(payload)
		})
	})
}

var errBadEntry = errors.New("a record in flight is damaged")

// AfterRestore implements operator.Restorer.
func (n *asyncOperator) AfterRestore() error {
	if n.begin != operator.NoTimestamp || len(n.again) > 0 {
		n.base.Op.Task.Run(func() { n.resume(false) }) // should no input come
	}
	return nil
}

// resume takes in the records that were in flight, before anything else comes: all of them, or those for which there is
// room.
func (n *asyncOperator) resume(all bool) {
	if n.begin != operator.NoTimestamp {
		n.queue.watermark(n.begin)
		n.begin = operator.NoTimestamp
	}
	for len(n.again) > 0 && (all || !n.full()) {
		if n.full() {
			n.base.Op.Task.Yield() // and what runs then may go on here
			continue
		}
		e := n.again[0]
		n.again[0], n.again = asyncEntry{}, n.again[1:]
		n.take(e.v, e.ts)
		if e.mark.watermark != operator.NoTimestamp {
			n.queue.watermark(e.mark.watermark)
		}
		if e.mark.idle {
			n.queue.idle()
		}
	}
	if len(n.again) == 0 {
		n.again = nil
	}
}

// Declare implements operator.Declarer.
func (n *asyncOperator) Declare(w snapshot.Writer) error {
	_, _, err := n.sections(w)
	return err
}
