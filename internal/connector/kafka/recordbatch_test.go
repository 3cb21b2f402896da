package kafka

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/sys/memory"
)

// generator makes records and logs.
type generator struct{ *rand.Rand }

func (g generator) bytes() []byte {
	if length := []int{-1, 0, 1, 5, 63, 64, 200, 9000}[g.IntN(8)]; length >= 0 {
		return bytes.Repeat([]byte{byte(g.Uint32())}, length)
	}
	return nil
}

func (g generator) record() *kgo.Record {
	millis := []int64{0, 1, 1_700_000_000_000, 1_700_000_000_000 + g.Int64N(100_000)}[g.IntN(4)]
	r := &kgo.Record{Key: g.bytes(), Value: g.bytes(), Timestamp: time.UnixMilli(millis)}
	for range g.IntN(5) - 2 {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(g.bytes()), Value: g.bytes()})
	}
	return r
}

// compressor returns nil for no compression.
func (g generator) compressor() kgo.Compressor {
	return testCompressors[g.IntN(len(testCompressors))]
}

var testCompressors = func() (all []kgo.Compressor) {
	for _, name := range []string{"none", "none", "none", "gzip", "snappy", "lz4", "zstd"} {
		c, _ := kgo.DefaultCompressor(compressions[name])
		all = append(all, c)
	}
	return all
}()

// referenceRecord encodes a record with franz-go.
func referenceRecord(dst []byte, r *kgo.Record, timeDelta int64, offsetDelta int32) []byte {
	encoded := kmsg.Record{TimestampDelta64: timeDelta, OffsetDelta: offsetDelta, Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		encoded.Headers = append(encoded.Headers, kmsg.Header{Key: h.Key, Value: h.Value})
	}
	encoded.Length = int32(len(encoded.AppendTo(nil)) - 1)
	return encoded.AppendTo(dst)
}

// referenceBatch encodes a batch with franz-go, and fills in its length and CRC.
func referenceBatch(b kmsg.RecordBatch) []byte {
	b.Magic, b.Length = 2, int32(49+len(b.Records))
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// oldMessage returns a message in one of the formats before Kafka 0.11.
func (g generator) oldMessage(offset int64) []byte {
	message := (&kmsg.MessageV0{Offset: offset, Key: g.bytes(), Value: g.bytes()}).AppendTo(nil)
	if g.IntN(2) == 0 {
		message = (&kmsg.MessageV1{Offset: offset, Magic: 1, Timestamp: 7, Value: g.bytes()}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(message[8:], uint32(len(message)-12))
	binary.BigEndian.PutUint32(message[12:], crc32.ChecksumIEEE(message[16:]))
	return message
}

// testLog is a partition with transactions of three producers, which was compacted.
type testLog struct {
	batches [][]byte
	lasts   []int64 // the last offset of each batch
	aborted []abortedRange
}

type abortedRange struct{ producer, first, marker int64 }

func (g generator) log() (l testLog) {
	open, offset, epoch := map[int64]int64{}, int64(0), int32(0)
	for range g.IntN(4) - 1 {
		l.batches, l.lasts, offset = append(l.batches, g.oldMessage(offset)), append(l.lasts, offset), offset+2
	}
	for i := 0; i < 12 || len(open) > 0; i++ {
		epoch += g.Int32N(2)
		b := kmsg.RecordBatch{
			FirstOffset: offset, PartitionLeaderEpoch: epoch, ProducerID: g.Int64N(4) - 1, FirstTimestamp: 500,
			MaxTimestamp: 900, Attributes: int16(g.IntN(2)) * logAppendTimeBit,
		}
		first, isOpen := open[b.ProducerID]
		if b.ProducerID >= 0 {
			b.Attributes |= transactionalBit
		}
		if isOpen && (i >= 12 || g.IntN(2) == 0) {
			commits := byte(g.IntN(2))
			if delete(open, b.ProducerID); commits == 0 {
				l.aborted = append(l.aborted, abortedRange{b.ProducerID, first, offset})
			}
			b.Attributes, b.NumRecords = b.Attributes|controlBit, 1
			b.Records = referenceRecord(nil, &kgo.Record{Key: []byte{0, 0, 0, commits}}, 0, 0)
		} else if i >= 12 {
			continue
		} else {
			if b.ProducerID >= 0 && !isOpen {
				open[b.ProducerID] = offset
			}
			g.fill(&b)
		}
		l.batches, l.lasts = append(l.batches, referenceBatch(b)), append(l.lasts, offset+int64(b.LastOffsetDelta))
		offset += int64(b.LastOffsetDelta) + 1 + g.Int64N(2)
	}
	return l
}

func (g generator) fill(b *kmsg.RecordBatch) {
	b.LastOffsetDelta = g.Int32N(6)
	for delta := range b.LastOffsetDelta + 1 {
		if r := g.record(); g.IntN(4) > 0 {
			b.Records = referenceRecord(b.Records, r, r.Timestamp.UnixMilli()-b.FirstTimestamp-g.Int64N(2), delta)
			b.NumRecords++
		}
	}
	if c := g.compressor(); c != nil && b.NumRecords > 0 {
		compressed, codec := c.Compress(new(bytes.Buffer), b.Records)
		b.Records, b.Attributes = compressed, b.Attributes|int16(codec)
	}
}

// fetch answers as a broker does: with the batch that has the offset, and maybe more, of which the last is cut off.
func (l testLog) fetch(g generator, offset int64, more int) *kmsg.FetchResponseTopicPartition {
	first, _ := slices.BinarySearch(l.lasts, offset)
	all := slices.Concat(l.batches[first:]...)
	raw := &kmsg.FetchResponseTopicPartition{RecordBatches: all[:min(len(all), len(l.batches[first])+more)]}
	for _, i := range g.Perm(len(l.aborted)) {
		if a := l.aborted[i]; a.marker >= offset {
			raw.AbortedTransactions = append(raw.AbortedTransactions,
				kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.producer, FirstOffset: a.first})
		}
	}
	return raw
}

func showRecord(offset, millis int64, key, value []byte, headers []Header, a RecordAttributes) string {
	text := fmt.Sprintf("%d %d %v %t %x %t %x", offset, max(millis, -1), a, key == nil, key, value == nil, value)
	for _, h := range headers {
		text += fmt.Sprintf(" %x %t %x", h.Key, h.Value == nil, h.Value)
	}
	return text
}

// referenceRead returns what franz-go finds in a response.
func referenceRead(raw *kmsg.FetchResponseTopicPartition, from int64, level isolation) ([]string, int64, error) {
	var all []string
	options := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: level.level()}
	fetched, next := kgo.ProcessFetchPartition(options, raw, kgo.DefaultDecompressor(), nil)
	for _, r := range fetched.Records {
		var headers []Header
		for _, h := range r.Headers {
			headers = append(headers, Header(h))
		}
		attributes := RecordAttributes{timestampTypes[r.Attrs.TimestampType()+1], r.LeaderEpoch}
		all = append(all, showRecord(r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, headers, attributes))
	}
	return all, next, fetched.Err
}

// readChunk returns the records that the task finds in a chunk, and checks its positions.
func readChunk(t *testing.T, from position, c chunk) (all []string) {
	p := &partition{stop: unbounded, consumer: new(consumer), position: from, current: c}
	p.consumer.buffer.account = memory.Open(t.Context(), "records")
	for {
		r, status := p.nextRecord()
		if status != stream.Record {
			if p.position != c.after {
				t.Fatalf("the position after a chunk is %v, want %v", p.position, c.after)
			}
			return all
		}
		if p.position.Offset != r.Offset+1 || p.position.Epoch != p.batch.LeaderEpoch || r.NoKey != (r.Key == nil) ||
			r.Time.IsZero() != (r.millis < 0) || r.millis >= 0 && r.Time.UnixMilli() != r.millis {
			t.Fatalf("record %+v at position %v", r, p.position)
		}
		all = append(all, showRecord(r.Offset, r.millis, r.Key, r.Value, r.Headers, p.batch.RecordAttributes))
	}
}

// unpackAll returns all the records of a response in one chunk.
func unpackAll(u *unpacker, from position, raw *kmsg.FetchResponseTopicPartition) (all chunk, err error) {
	u.maxBytes, all.after = 1<<20, from
	for w := u.begin(0, Partition{}, from, unbounded, raw, 0); w.more() && err == nil; {
		var c chunk
		c, err = w.next()
		all.batches, all.after = append(all.batches, c.batches...), c.after
	}
	return all, err
}

func TestFetchedRecordsAreThoseOfFranzGo(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		g := generator{rand.New(rand.NewPCG(seed, 1))}
		l, u := g.log(), &unpacker{isolation: isolation(g.IntN(2)), decompressor: kgo.DefaultDecompressor()}
		if seed%8 == 0 {
			u.hooks = []kgo.Hook{nil}
		}
		at := positionAt(g.Int64N(l.lasts[len(l.lasts)/2]), "id")
		want, end, err := referenceRead(l.fetch(g, at.Offset, 1<<30), at.Offset, u.isolation)
		must(t, err)
		var got []string
		for at.Offset < end {
			c, err := unpackAll(u, at, l.fetch(g, at.Offset, 1<<g.IntN(18)))
			if err != nil || c.after.Offset <= at.Offset || c.after.TopicID != "id" {
				t.Fatalf("seed %d: from %v to %v: %v", seed, at, c.after, err)
			}
			got, at = append(got, readChunk(t, at, c)...), c.after
		}
		if !slices.Equal(got, want) || at.Offset != end {
			t.Fatalf("seed %d: got %.60q up to %d, want %.60q up to %d", seed, got, at.Offset, want, end)
		}
	}
}

func TestADamagedBatchIsAnErrorAfterTheSoundOnes(t *testing.T) {
	t.Parallel()
	u := &unpacker{decompressor: kgo.DefaultDecompressor()}
	for seed := range uint64(50) {
		g := generator{rand.New(rand.NewPCG(seed, 2))}
		l, at := g.log(), positionAt(0, "")
		damaged := l.batches[5][batchCRCEnd-4:]
		damaged[g.IntN(len(damaged))] ^= 1 << g.IntN(8)
		c, err := unpackAll(u, at, l.fetch(g, at.Offset, 1<<30))
		at = c.after
		if wantError(t, err, "crc"); at.Offset != l.lasts[4]+1 {
			t.Fatalf("seed %d: stopped at offset %d, want %d", seed, at.Offset, l.lasts[4]+1)
		}
	}
}

// A producer can give a malformed record the right CRC.
func TestMalformedRecordsAreRefusedAsByFranzGo(t *testing.T) {
	t.Parallel()
	g := generator{rand.New(rand.NewPCG(3, 3))}
	for range 3000 {
		short := &kgo.Record{Key: []byte("k"), Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "h"}}}
		data := referenceRecord(nil, short, 300, 0)
		data[g.IntN(len(data))] = byte(g.Uint32())
		data = data[:len(data)-g.IntN(2)]
		raw := &kmsg.FetchResponseTopicPartition{
			RecordBatches: referenceBatch(kmsg.RecordBatch{FirstOffset: 1 << 20, NumRecords: 1, Records: data}),
		}
		want, _, _ := referenceRead(raw, 0, readUncommitted)
		if _, ok := (&fetchedBatch{records: data}).parse(0, new(record)); ok != (len(want) == 1) {
			t.Fatalf("%x: accepted %t, but franz-go finds %q", data, ok, want)
		}
	}
}

func TestUsualRecordsAreParsedAsAllOthers(t *testing.T) {
	t.Parallel()
	g := generator{rand.New(rand.NewPCG(5, 5))}
	var got, want record
	for range 50_000 {
		data := referenceRecord(nil, g.record(), int64(int16(g.Uint32()))>>g.IntN(16), g.Int32N(1<<g.IntN(16)))
		for range g.IntN(3) {
			data[(len(data)-1+g.IntN(12))%len(data)] = byte(g.Uint32() >> g.IntN(33))
		}
		data = append(data[:len(data)-g.IntN(2)], make([]byte, g.IntN(16))...)
		b := fetchedBatch{records: data, baseTime: g.Int64N(3), sameTime: g.IntN(4) == 0}
		end, ok := b.parse(0, &got)
		wantEnd, wantOK := b.parseAny(0, &want)
		if end != wantEnd || ok != wantOK || !reflect.DeepEqual(got, want) {
			t.Fatalf("%.40x: got %+v up to %d, %t; want %+v up to %d, %t", data, got, end, ok, want, wantEnd, wantOK)
		}
	}
}

func TestOutgoingBatchesAreThoseOfFranzGo(t *testing.T) {
	t.Parallel()
	var b outgoingBatch
	for seed := range uint64(200) {
		g := generator{rand.New(rand.NewPCG(seed, 4))}
		by, maxBytes := identity{[]string{"", "id"}[g.IntN(2)], g.Int64(), int16(g.IntN(9))}, 1<<g.IntN(18)
		want := kmsg.RecordBatch{
			PartitionLeaderEpoch: -1, ProducerID: by.Producer, ProducerEpoch: by.Epoch, FirstSequence: g.Int32(),
			Attributes: int16(len(by.ID)) * 8,
		}
		b.reset()
		for r := g.record(); b.add(r, r.Timestamp.UnixMilli(), maxBytes); r = g.record() {
			if want.NumRecords == 0 {
				want.FirstTimestamp = r.Timestamp.UnixMilli()
			}
			want.Records = referenceRecord(want.Records, r, r.Timestamp.UnixMilli()-want.FirstTimestamp, want.NumRecords)
			want.MaxTimestamp = max(want.MaxTimestamp, r.Timestamp.UnixMilli())
			want.LastOffsetDelta, want.NumRecords = want.NumRecords, want.NumRecords+1
		}
		plain := referenceBatch(want)
		if !bytes.Equal(b.encode(by, want.FirstSequence), plain) || len(plain) > maxBytes && b.count != 1 {
			t.Fatalf("seed %d: the batch of %d records differs or is too large", seed, b.count)
		}
		if c := g.compressor(); c != nil {
			b.compress(c, new(bytes.Buffer))
		}
		got, _, err := referenceRead(&kmsg.FetchResponseTopicPartition{RecordBatches: b.encode(by, 0)}, 0, readCommitted)
		records, _, _ := referenceRead(&kmsg.FetchResponseTopicPartition{RecordBatches: plain}, 0, readCommitted)
		if err != nil || len(got) == 0 || !slices.Equal(got, records) || len(b.data) > len(plain) {
			t.Fatalf("seed %d: compression %d has changed the records: %v", seed, b.compression, err)
		}
	}
}
