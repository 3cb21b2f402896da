package network

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/flink-go/flink-go/internal/engine/partition"
	"github.com/flink-go/flink-go/internal/sys/retry"
	"github.com/flink-go/flink-go/internal/transport/frame"
	"github.com/flink-go/flink-go/internal/transport/sockopt"
)

// A task fetches the partitions of another worker over a dedicated connection, so TCP provides the backpressure. Its
// handshake names partitionService in place of an address. It then sends one Open frame per slice:
//
//	16 vertex | u32 output | u32 subtask | u32 attempt | u32 from | u32 to | u32 skip
//
// The worker answers with a Data frame per block, and an End frame whose argument is the outcome.
const (
	partitionService = "partitions"
	sliceSize        = 16 + 6*4
)

// Outcomes of a request for a slice. The End frame of a damaged one has the reason as its payload.
const (
	sliceComplete uint64 = iota
	sliceMissing
	sliceDamaged
)

// A worker counts as unreachable after fetchTries attempts without progress.
const (
	fetchTries = 3
	fetchPause = 200 * time.Millisecond
)

var errUnreachable = errors.New("its worker cannot be reached")

func sliceFields(s *partition.Slice) []*int {
	return []*int{&s.Output, &s.Subtask, &s.Attempt, &s.From, &s.To, &s.Skip}
}

func encodeSlice(s partition.Slice) []byte {
	b := s.Vertex.Bytes()
	for _, field := range sliceFields(&s) {
		b = binary.LittleEndian.AppendUint32(b, uint32(*field))
	}
	return b
}

func decodeSlice(b []byte) (s partition.Slice, err error) {
	if len(b) != sliceSize {
		return s, fmt.Errorf("partition request of %d bytes", len(b))
	}
	b = b[copy(s.Vertex[:], b):]
	for i, field := range sliceFields(&s) {
		*field = int(binary.LittleEndian.Uint32(b[4*i:]))
	}
	return s, nil
}

// servePartitions answers requests until the consumer disconnects. It logs nothing, since the consumer reports
// failures.
func (n *Network) servePartitions(nc net.Conn) {
	defer func() { _ = nc.Close() }()
	defer context.AfterFunc(n.ctx, func() { _ = nc.Close() })()
	var head [frame.HeaderSize]byte
	var out []byte
	send := func(h frame.Header, payload []byte) bool {
		out = frame.Append(out[:0], h, payload)
		_, err := nc.Write(out)
		return err == nil
	}
	room := func(h *frame.Header) []byte { return make([]byte, h.Length) }
	for {
		h, payload, err := frame.Read(nc, &head, sliceSize, room)
		if err != nil || h.Kind != frame.Open {
			return
		}
		slice, err := decodeSlice(payload)
		if err != nil {
			return
		}
		sent, end, reason := true, frame.Header{Kind: frame.End}, ""
		switch err := n.partitions.Read(slice, func(block []byte) bool {
			sent = send(frame.Header{Kind: frame.Data}, block)
			return sent
		}); {
		case errors.Is(err, partition.ErrMissing):
			end.Arg = sliceMissing
		case err != nil:
			end.Arg, reason = sliceDamaged, err.Error()
		}
		if !sent || !send(end, []byte(reason)) {
			return
		}
	}
}

// fetcher is a feed's connection to one worker.
type fetcher struct {
	nc      net.Conn
	r       *bufio.Reader
	unwatch func() bool
}

// fetch reads a slice from another worker. After a broken connection it continues with the next block.
func (f *feed) fetch(address string, slice partition.Slice, deliver func([]byte) bool) error {
	for tries := 1; ; tries++ {
		before := slice.Skip
		outcome, broken := f.request(address, &slice, deliver)
		if broken == nil {
			return outcome
		}
		f.hangUp(address)
		if slice.Skip > before {
			tries = 0
		}
		if tries == fetchTries || retry.Sleep(f.ctx, fetchPause) != nil {
			return fmt.Errorf("%w at %s: %w", errUnreachable, address, asLinkError(address, broken))
		}
	}
}

// request asks for a slice once, and counts the blocks that it delivers in slice.Skip.
func (f *feed) request(address string, slice *partition.Slice, deliver func([]byte) bool) (outcome, broken error) {
	c, err := f.connect(address)
	if err != nil {
		return nil, err
	}
	if _, err := c.nc.Write(frame.Append(nil, frame.Header{Kind: frame.Open}, encodeSlice(*slice))); err != nil {
		return nil, err
	}
	var head [frame.HeaderSize]byte
	room := func(h *frame.Header) []byte {
		f.received = slices.Grow(f.received[:0], int(h.Length))[:h.Length]
		return f.received
	}
	for {
		if err := c.nc.SetReadDeadline(time.Now().Add(f.gate.net.cfg.StallTimeout)); err != nil {
			return nil, err
		}
		switch h, payload, err := frame.Read(c.r, &head, partition.MaxBlock, room); {
		case err != nil:
			return nil, err
		case h.Kind == frame.Data:
			if !deliver(payload) {
				return nil, nil
			}
			slice.Skip++
		case h.Kind != frame.End:
			return nil, fmt.Errorf("%w: %s in a partition", frame.ErrKind, h.Kind)
		case h.Arg == sliceComplete:
			return nil, nil
		case h.Arg == sliceMissing:
			return partition.ErrMissing, nil
		default:
			return fmt.Errorf("worker %s: %s", address, payload), nil
		}
	}
}

func (f *feed) connect(address string) (*fetcher, error) {
	if c := f.conns[address]; c != nil {
		return c, nil
	}
	nc, _, err := f.gate.net.handshake(f.ctx, address, partitionService)
	if err != nil {
		return nil, err
	}
	sockopt.ProbeIdle(nc, f.gate.net.cfg.LinkTimeout)
	c := &fetcher{nc, bufio.NewReaderSize(nc, readBuffer), context.AfterFunc(f.ctx, func() { _ = nc.Close() })}
	f.conns[address] = c
	return c, nil
}

func (f *feed) hangUp(address string) {
	if c := f.conns[address]; c != nil {
		c.unwatch()
		_ = c.nc.Close() // No unsent data matters at this point.
		delete(f.conns, address)
	}
}

func (f *feed) disconnect() {
	for address := range f.conns {
		f.hangUp(address)
	}
}
