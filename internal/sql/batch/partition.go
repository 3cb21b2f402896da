package batch

import (
	"github.com/flink-go/flink-go/internal/engine/spill"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

const (
	// A chunk ends at so many rows, or at its share of bufferBytes within these limits, measured before it is encoded.
	maxChunkRows                 = 4 * vector.MaxRows
	minChunkBytes, maxChunkBytes = 4 << 10, 128 << 10
	bufferBytes                  = 1 << 20

	// fanOut is the number of partitions into which an operator spills. One that is still too large is split again.
	fanOut = 32
)

// Chunk is the record of an exchange.
type Chunk struct {
	Bucket int32
	Data   string
}

// CountRows makes metrics count rows, not chunks.
func (c *Chunk) CountRows() int { return int(le.Uint32(rawmem.Bytes(c.Data))) }

// Partitioner is an Operator that divides rows among buckets by the hash of their keys, and encodes them as chunks.
type Partitioner struct {
	hasher
	types   []types.Type
	seed    uint64 // 0 in an exchange
	buffers []*table
	rows    [][]int32
	limit   int64
	encoded []byte
	// send gets a chunk, which is valid during the call, and the table that it encodes.
	send func(bucket int, chunk []byte, t *table)
}

// NewExchange returns the sending side of an exchange.
func NewExchange(of []types.Type, keys []int, buckets int, send func(*Chunk)) *Partitioner {
	var c Chunk
	return newPartitioner(of, keys, buckets, 0, func(bucket int, chunk []byte, _ *table) {
		c = Chunk{int32(bucket), string(chunk)}
		send(&c)
	})
}

func newPartitioner(
	of []types.Type, keys []int, buckets int, seed uint64, send func(int, []byte, *table),
) *Partitioner {
	return &Partitioner{
		columns: keys, types: of, seed: seed, send: send,
		buffers: make([]*table, buckets), rows: make([][]int32, buckets),
		limit: int64(min(max(bufferBytes/buckets, minChunkBytes), maxChunkBytes)),
	}
}

// Add implements Operator. A chunk exceeds its limit by at most one part of a batch.
func (p *Partitioner) Add(b *vector.Batch) { b.InParts(p.add) }

func (p *Partitioner) add(b *vector.Batch) {
	if len(p.buffers) == 1 {
		p.buffer(0).addAll(b)
		p.sendIfFull(0)
		return
	}
	hashes := p.hash(b)
	if p.seed != 0 {
		for i, hash := range hashes {
			hashes[i] = mix(hash, p.seed)
		}
	}
	for i, hash := range hashes {
		bucket := uint64(uint32(hash)) * uint64(len(p.rows)) >> 32
		p.rows[bucket] = append(p.rows[bucket], int32(i))
	}
	for bucket, rows := range p.rows {
		if len(rows) > 0 {
			p.buffer(bucket).add(b, rows)
			p.rows[bucket] = rows[:0]
			p.sendIfFull(bucket)
		}
	}
}

func (p *Partitioner) buffer(bucket int) *table {
	if p.buffers[bucket] == nil {
		p.buffers[bucket] = newTable(p.types)
	}
	return p.buffers[bucket]
}

func (p *Partitioner) sendIfFull(bucket int) {
	if t := p.buffers[bucket]; t.len >= maxChunkRows || t.size() >= p.limit {
		p.flush(bucket)
	}
}

func (p *Partitioner) flush(bucket int) {
	if t := p.buffers[bucket]; t != nil && t.len > 0 {
		p.encoded = t.encode(p.encoded[:0])
		p.send(bucket, p.encoded, t)
		if t.size() > max(4*p.limit, maxChunkBytes/2) { // Else each bucket would keep room for its widest rows.
			p.buffers[bucket] = nil
		}
		t.reset()
	}
}

// Finish implements Operator.
func (p *Partitioner) Finish() {
	for bucket := range p.buffers {
		p.flush(bucket)
	}
	clear(p.buffers)
}

// spilled is rows that are divided among the partitions of a spill file.
type spilled struct {
	*Partitioner
	task       *Task
	file       *spill.File
	partitions []partition
	decoder    *Decoder
}

// partition is some of the rows in a spill file.
type partition struct {
	of     *spilled
	blocks []spill.Block
	rows   int
	bytes  int64 // as a table
}

// newSpilled returns empty partitions. Rows that were in one partition of a level are spread at the next.
func newSpilled(task *Task, of []types.Type, keys []int, partitions, level int) *spilled {
	s := &spilled{task: task, partitions: make([]partition, partitions), decoder: NewDecoder(of, task.BatchRows)}
	for i := range s.partitions {
		s.partitions[i].of = s
	}
	s.Partitioner = newPartitioner(of, keys, partitions, uint64(level+1), s.write)
	return s
}

func (s *spilled) write(bucket int, chunk []byte, t *table) {
	var err error
	if s.file == nil {
		s.file, err = s.task.Memory.NewFile()
		s.task.Check(err)
	}
	block, err := s.file.Write(chunk)
	s.task.Check(err)
	p := &s.partitions[bucket]
	p.blocks, p.rows, p.bytes = append(p.blocks, block), p.rows+t.len, p.bytes+t.size()
}

func (s *spilled) close() { s.task.Check(s.file.Close()) }

// each calls f with the rows of a partition, in the order of their arrival. f must not read the same file.
func (p *partition) each(f func(*vector.Batch)) {
	var buf []byte
	for _, block := range p.blocks {
		chunk, err := p.of.file.Read(block, buf)
		p.of.task.Check(err)
		p.of.decoder.Decode(rawmem.String(chunk), f)
		if !hasStrings(p.of.types) {
			buf = chunk
		}
	}
}
