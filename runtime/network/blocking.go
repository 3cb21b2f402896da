package network

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/partition"
	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/transport/frame"
)

// BlockingOutlet is a blocking edge out of one task: an operator.Outlet that writes a result partition, and never
// waits. It belongs to the task's goroutine.
type BlockingOutlet struct {
	owner  Owner
	writer *partition.Writer
	open   int // subpartitions that have not ended
}

// NewBlockingOutlet creates the outlet for a blocking edge of the gate's task. It takes ownership of account.
func (g *Gate) NewBlockingOutlet(output, subpartitions int, account *spill.Account) *BlockingOutlet {
	writer := g.net.partitions.NewWriter(g.attempt, output, subpartitions, account)
	return &BlockingOutlet{g.owner, writer, subpartitions}
}

// ReleasePartitions deletes this worker's partitions of the vertices for which released is true.
func (n *Network) ReleasePartitions(released func(core.VertexID) bool) {
	n.partitions.Release(released)
}

// Connect implements operator.Outlet.
func (o *BlockingOutlet) Connect(i int) operator.Link {
	return operator.Link{Stream: subpartition{o, i}, Credits: 1}
}

// Wait implements operator.Outlet.
func (*BlockingOutlet) Wait() {}

// Wake implements operator.Outlet.
func (*BlockingOutlet) Wake() {}

// Flush implements operator.Outlet.
func (*BlockingOutlet) Flush() {}

// Fail implements operator.Outlet.
func (o *BlockingOutlet) Fail(err error) { o.owner.Unwind(err) }

// Bytes is the size of the partition before compression.
func (o *BlockingOutlet) Bytes() int64 { return o.writer.Bytes() }

// Close deletes the partition unless it is complete.
func (o *BlockingOutlet) Close() { o.writer.Discard() }

// subpartition is the operator.Stream to one consumer of a blocking edge.
type subpartition struct {
	outlet *BlockingOutlet
	index  int
}

func (subpartition) Acquire() bool   { return false }
func (subpartition) Overdrawn() bool { return false }
func (subpartition) Left() int       { return 1 }

// Send writes data frames to the partition. It drops watermarks, since the end of the channel implies the final one.
func (s subpartition) Send(buf []byte, h *frame.Header) {
	var err error
	switch o := s.outlet; h.Kind {
	case frame.Data:
		err = o.writer.Write(s.index, h, buf[frame.HeaderSize:])
	case frame.End:
		if o.open--; o.open == 0 {
			err = o.writer.Finish()
		}
	default:
	}
	if err != nil {
		s.outlet.Fail(core.E("store the output of a task", core.TooLarge, "", err))
	}
}

// feedBlocks is how many decoded blocks may wait for a task.
const feedBlocks = 4

// feed delivers the partitions of a task's blocking edges to its gate, one after the other. Its goroutine reads and
// decompresses while the task processes records.
type feed struct {
	gate  *Gate
	ctx   context.Context
	stop  context.CancelFunc
	done  chan struct{}
	free  chan *feedBlock     // unused blocks, which act as credits
	conns map[string]*fetcher // by worker

	received []byte // the last block from another worker
}

// feedBlock is a decoded block, and the operator.FrameHome of its frames.
type feedBlock struct {
	free    chan<- *feedBlock
	buf     []byte
	frames  []operator.Frame
	unread  int
	aliased bool // records point into buf
}

func (b *feedBlock) Release(_ *operator.Frame, reusable bool) {
	b.aliased = b.aliased || !reusable
	if b.unread--; b.unread > 0 {
		return
	}
	if b.aliased {
		b.buf, b.aliased = nil, false
	}
	b.free <- b
}

// startFeed reads the blocking edges in the given order, and then runs next on the task's goroutine.
func (g *Gate) startFeed(edges []*Edge, l *Locations, next func()) {
	f := &feed{gate: g, done: make(chan struct{}), free: make(chan *feedBlock, feedBlocks)}
	f.conns = map[string]*fetcher{}
	f.ctx, f.stop = context.WithCancel(g.net.ctx)
	for range feedBlocks {
		f.free <- &feedBlock{free: f.free}
	}
	g.feed = f
	go func() { // Gate.Close stops this goroutine and waits for it.
		defer close(f.done)
		defer f.disconnect()
		for _, e := range edges {
			if err := f.readEdge(e, l); err != nil {
				if f.ctx.Err() == nil {
					g.owner.Fail(err)
				}
				return
			}
		}
		g.Run(next)
	}()
}

func (f *feed) close() {
	f.stop()
	<-f.done
}

func (f *feed) readEdge(e *Edge, l *Locations) error {
	for producer := e.From; producer < e.To; producer++ {
		m := operator.Message{Kind: frame.Data, Input: e.Input, Channel: e.Base + int32(producer-e.From)}
		if e.Location.Parallelism == 0 || producer < e.Location.Parallelism {
			w := int(e.Location.Worker[producer])
			if w < 0 || w >= len(l.Workers) {
				return fmt.Errorf("the output of subtask %d of vertex %s has no location", producer, e.Producer)
			}
			slice := partition.Slice{
				Vertex: e.Producer, Output: e.Output, Subtask: producer,
				Attempt: int(e.Location.Attempt[producer]),
			}
			slice.From, slice.To = e.Subpartitions(producer)
			if err := f.readSlice(l.Workers[w], slice, m); err != nil {
				return core.E("read input", core.Lost, strconv.Itoa(int(e.Input)), err)
			}
		}
		m.Kind = frame.End
		f.gate.Put(m)
	}
	return nil
}

// readSlice delivers the frames of a slice to the gate, using m as the template for each message.
func (f *feed) readSlice(address string, slice partition.Slice, m operator.Message) (err error) {
	var malformed error
	deliver := func(block []byte) bool {
		malformed = f.deliver(block, m)
		return malformed == nil
	}
	if address == "" || address == f.gate.net.cfg.Address {
		err = f.gate.net.partitions.Read(slice, deliver)
	} else {
		err = f.fetch(address, slice, deliver)
	}
	if err = errors.Join(err, malformed); err == nil {
		return nil
	}
	gone := errors.Is(err, partition.ErrMissing) || errors.Is(err, errUnreachable)
	return &partition.LostError{ID: slice.ID, Damaged: !gone, Err: err}
}

func (f *feed) deliver(block []byte, m operator.Message) (err error) {
	var b *feedBlock
	select {
	case b = <-f.free:
	case <-f.ctx.Done():
		return f.ctx.Err()
	}
	if b.buf, err = partition.Decode(block, b.buf); err != nil {
		return err
	}
	clear(b.frames)
	frames := b.frames[:0]
	for rest := b.buf; len(rest) > 0 || len(frames) == 0; {
		next := operator.Frame{Home: b}
		if next.Header, next.Payload, rest, err = partition.CutFrame(rest); err != nil {
			return err
		}
		frames = append(frames, next)
	}
	b.frames, b.unread = frames, len(frames)
	for i := range frames {
		m.Data = &frames[i]
		f.gate.Put(m)
	}
	return nil
}
