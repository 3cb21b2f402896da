package kafka

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/flink-go/flink-go/internal/sys/rawmem"
)

// The layout of a record batch, from https://kafka.apache.org/documentation/#recordbatch.
const (
	batchMagic      = 2
	batchLengthEnd  = 12 // the length counts the bytes after it
	batchMagicAt    = 16
	batchCRCEnd     = 21 // the CRC covers the bytes after it
	batchHeaderSize = 61

	compressionBits  = 0x07
	logAppendTimeBit = 0x08
	transactionalBit = 0x10
	controlBit       = 0x20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// cutBatch splits off the first batch, or message of an old format. It returns nil if that is not complete.
func cutBatch(data []byte) (batch, rest []byte) {
	const least = batchMagicAt + 2 // franz-go reports what is wrong with no fewer bytes
	if len(data) < least {
		return nil, nil
	}
	size := max(batchLengthEnd+int64(binary.BigEndian.Uint32(data[batchLengthEnd-4:])), least)
	if size > int64(len(data)) {
		return nil, nil
	}
	return data[:size], data[size:]
}

// fetchedBatch is the records of a batch, uncompressed but not parsed.
type fetchedBatch struct {
	RecordAttributes
	records    []byte
	count      int
	baseOffset int64
	baseTime   int64 // of all records if they have the LogAppendTime
	sameTime   bool
}

// record is a record of a fetchedBatch, whose bytes it shares.
type record struct {
	RawMessage
	millis int64 // of Time, or negative if that is zero
	size   int   // in the batch
}

// parse reads the record at index i of the bytes, and returns the index after it. It leaves the topic and the partition
// alone, and reuses the headers.
func (b *fetchedBatch) parse(i int, r *record) (end int, ok bool) {
	// Most records have no headers, and only numbers of one or two bytes. Those are cut from whole words.
	data := b.records[i:]
	if len(data) < 16 {
		return b.parseAny(i, r)
	}
	length, w, start := cutShortVarint(binary.LittleEndian.Uint64(data), 0)
	timeDelta, w, at := cutShortVarint(w>>8, start+1) // after the attributes, which are unused
	offsetDelta, _, at := cutShortVarint(w, at)
	keyLength, _, key := cutShortVarint(uint64(binary.LittleEndian.Uint16(data[at:])), at)
	end, keyEnd := start+int(length>>1), key+int(keyLength>>1)
	if end > len(data) || keyEnd+2 > end || keyLength&1 != 0 && keyLength != nullLength {
		return b.parseAny(i, r)
	}
	valueLength, _, value := cutShortVarint(uint64(binary.LittleEndian.Uint16(data[keyEnd:])), keyEnd)
	if length|timeDelta|offsetDelta|keyLength|valueLength >= shortVarints || (length|valueLength)&1 != 0 ||
		value+int(valueLength>>1) != end-1 || data[end-1] != 0 {
		return b.parseAny(i, r)
	}
	r.Key, r.Value, r.Headers, r.size = nil, data[value:end-1:end-1], r.Headers[:0], end-start
	r.Offset, r.NoKey, r.Tombstone = b.baseOffset+signed(offsetDelta), keyLength == nullLength, false
	if !r.NoKey {
		r.Key = data[key:keyEnd:keyEnd]
	}
	if b.baseTime+signed(timeDelta) != r.millis || r.millis == 0 || b.sameTime {
		b.setTime(r, signed(timeDelta))
	}
	prefetch(data, end)
	return i + end, true
}

// parseAny is parse for every record.
func (b *fetchedBatch) parseAny(i int, r *record) (end int, ok bool) {
	length, i := varint(b.records, i)
	if length < 0 || length > int64(len(b.records)-i) {
		return 0, false
	}
	data := b.records[:i+int(length)]
	r.size = int(length)
	timeDelta, i := varint(data, i+1) // after the attributes, which are unused
	offsetDelta, i := varint(data, i)
	r.Key, i = nullableBytes(data, i)
	r.Value, i = nullableBytes(data, i)
	headers, i := varint(data, i)
	for r.Headers = r.Headers[:0]; headers > 0 && i <= len(data); headers-- {
		var key, value []byte
		key, i = nullableBytes(data, i)
		value, i = nullableBytes(data, i)
		r.Headers = append(r.Headers, Header{rawmem.String(key), value})
	}
	r.Offset, r.NoKey, r.Tombstone = b.baseOffset+offsetDelta, r.Key == nil, r.Value == nil
	b.setTime(r, timeDelta)
	return len(data), i == len(data)
}

func (b *fetchedBatch) setTime(r *record, timeDelta int64) {
	if b.sameTime {
		timeDelta = 0
	}
	if millis := b.baseTime + timeDelta; millis < 0 {
		r.millis, r.Time = millis, time.Time{}
	} else if millis != r.millis || millis == 0 {
		r.millis, r.Time = millis, time.UnixMilli(millis)
	}
}

// prefetch is called for each record, with its size and the memory from its start on. It asks for the memory of later
// records, because batches do not stay in the processor's cache.
func prefetch(data []byte, size int) {
	const ahead, cacheLine = 1 << 10, 64
	for i, end := ahead, min(ahead+size, 2*ahead, len(data)); i < end; i += cacheLine {
		rawmem.Prefetch(rawmem.Pointer(&data[i]))
	}
}

// These are varints before signed decodes them: that of -1, and the first that takes more than two bytes.
const nullLength, shortVarints = 1, 1 << 14

func signed(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }

// cutShortVarint reads the varint at index i from a word of the bytes there. For a longer one, u is at least
// shortVarints.
func cutShortVarint(w uint64, i int) (u, rest uint64, next int) {
	if w&0x80 == 0 {
		return w & 0x7f, w >> 8, i + 1
	}
	return w&0x7f | w>>1&0x7f80, w >> 16, i + 2
}

// varint reads the number at index i. After a fault, and from then on, next is beyond the data.
func varint(data []byte, i int) (n int64, next int) {
	var u uint64
	for shift := uint(0); uint(i) < uint(len(data)) && shift < 64; shift += 7 {
		c := data[i]
		i++
		if u |= uint64(c&0x7f) << shift; c < 0x80 {
			return signed(u), i
		}
	}
	return 0, len(data) + 1
}

// nullableBytes is like varint for bytes after their length.
func nullableBytes(data []byte, i int) (_ []byte, next int) {
	length, i := varint(data, i)
	switch {
	case length < 0:
		return nil, i
	case length > int64(len(data)-i):
		return nil, len(data) + 1
	}
	next = i + int(length)
	return data[i:next:next], next
}

func varintSize(n int64) int { return (bits.Len64(uint64(n<<1^n>>63)|1) + 6) / 7 }

// bytesSize also holds for null, whose length -1 takes as much room as 0.
func bytesSize(length int) int { return varintSize(int64(length)) + length }

func appendNullableBytes(dst, b []byte) []byte {
	if b == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

// appendRecord appends the key, value and headers of r as a record of a batch.
func appendRecord(dst []byte, r *kgo.Record, timeDelta, offsetDelta int64) []byte {
	length := 1 + varintSize(timeDelta) + varintSize(offsetDelta) + bytesSize(len(r.Key)) + bytesSize(len(r.Value)) +
		varintSize(int64(len(r.Headers)))
	for _, h := range r.Headers {
		length += bytesSize(len(h.Key)) + bytesSize(len(h.Value))
	}
	dst = append(binary.AppendVarint(dst, int64(length)), 0)
	dst = binary.AppendVarint(binary.AppendVarint(dst, timeDelta), offsetDelta)
	dst = appendNullableBytes(appendNullableBytes(dst, r.Key), r.Value)
	dst = binary.AppendVarint(dst, int64(len(r.Headers)))
	for _, h := range r.Headers {
		dst = appendNullableBytes(append(binary.AppendVarint(dst, int64(len(h.Key))), h.Key...), h.Value)
	}
	return dst
}

// outgoingBatch is a record batch that a sink builds.
type outgoingBatch struct {
	data              []byte // room for the header, and the records
	count             int32
	baseTime, maxTime int64
	compression       kgo.CompressionCodecType
}

func (b *outgoingBatch) reset() {
	*b = outgoingBatch{data: append(b.data[:0], make([]byte, batchHeaderSize)...)}
}

// add appends a record, unless the batch has others and would grow beyond maxBytes.
func (b *outgoingBatch) add(r *kgo.Record, millis int64, maxBytes int) bool {
	if b.count == 0 {
		b.baseTime, b.maxTime = millis, millis
	}
	before := len(b.data)
	if b.count > 0 && before+len(r.Key)+len(r.Value) > maxBytes { // an attempt would leave the buffer larger
		return false
	}
	if before+len(r.Key)+len(r.Value)+recordOverhead > cap(b.data) && b.count > 0 && cap(b.data) < maxBytes {
		// Growing by a quarter, as append does, would copy a large batch five times.
		b.data = append(make([]byte, 0, min(2*cap(b.data), maxBytes)), b.data...)
	}
	if b.data = appendRecord(b.data, r, millis-b.baseTime, int64(b.count)); len(b.data) > maxBytes && b.count > 0 {
		b.data = b.data[:before]
		return false
	}
	prefetch(b.data[before:cap(b.data)], len(b.data)-before)
	b.count, b.maxTime = b.count+1, max(b.maxTime, millis)
	return true
}

// compress compresses the records if that makes them smaller. No more can be added.
func (b *outgoingBatch) compress(compressor kgo.Compressor, scratch *bytes.Buffer) {
	scratch.Reset()
	records := b.data[batchHeaderSize:]
	if smaller, codec := compressor.Compress(scratch, records); codec > kgo.CodecNone && len(smaller) < len(records) {
		b.data, b.compression = append(b.data[:batchHeaderSize], smaller...), codec
	}
}

// encode fills in the header, and returns the whole batch.
func (b *outgoingBatch) encode(by identity, sequence int32) []byte {
	header := kmsg.RecordBatch{
		Length: int32(len(b.data) - batchLengthEnd), PartitionLeaderEpoch: -1, Magic: batchMagic,
		Attributes: int16(b.compression), LastOffsetDelta: b.count - 1, FirstTimestamp: b.baseTime,
		MaxTimestamp: b.maxTime, ProducerID: by.Producer, ProducerEpoch: by.Epoch, FirstSequence: sequence,
		NumRecords: b.count,
	}
	if by.ID != "" {
		header.Attributes |= transactionalBit
	}
	header.AppendTo(b.data[:0])
	binary.BigEndian.PutUint32(b.data[batchCRCEnd-4:], crc32.Checksum(b.data[batchCRCEnd:], castagnoli))
	return b.data
}
