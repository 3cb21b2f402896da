package parquetfile

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/encoding"

	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

type countedFile struct {
	*bytes.Reader
	account *memory.Account
}

func (f countedFile) Memory() *memory.Account { return f.account }

func TestHugePagesStayOffTheHeap(t *testing.T) {
	const distinct, width = 100, 100 << 10
	random, docs := rand.New(rand.NewPCG(1, 2)), make([][]byte, distinct)
	similar := make([][]byte, distinct) // Their page is small until the shared prefixes are filled in.
	for i := range docs {
		docs[i] = make([]byte, width)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(docs[i][:width/2])
		similar[i] = append(make([]byte, width), byte(i))
	}
	order := append(random.Perm(distinct), random.Perm(distinct)[:20]...)
	for _, codec := range []compress.Codec{
		&parquet.Uncompressed, &parquet.Snappy, &parquet.Zstd, &parquet.Gzip, &parquet.Lz4Raw,
	} {
		for _, e := range []encoding.Encoding{
			&parquet.Plain, &parquet.RLEDictionary, &parquet.DeltaByteArray, &parquet.DeltaLengthByteArray,
		} {
			docs := docs
			if e == &parquet.DeltaByteArray {
				docs = similar
			}
			if e != &parquet.Plain && e != &parquet.RLEDictionary && codec != &parquet.Snappy {
				continue // Values are decoded after they are decompressed, so one codec is enough.
			}
			if !prereq.Long() && e == &parquet.RLEDictionary && codec != &parquet.Snappy {
				continue
			}
			out, values := new(bytes.Buffer), make([]parquet.Value, len(order))
			schema := parquet.NewSchema("row", parquet.Group{"v": parquet.Encoded(parquet.Leaf(parquet.ByteArrayType), e)})
			w := parquet.NewWriter(out, schema, parquet.Compression(codec), parquet.PageBufferSize(1<<30),
				parquet.DataPageStatistics(false), parquet.SkipPageBounds("v"), parquet.DataPageVersion(1+random.IntN(2)))
			for i, doc := range order {
				values[i] = parquet.ByteArrayValue(docs[doc])
			}
			_, err := w.ColumnWriters()[0].WriteRowValues(values)
			must(t, err)
			must(t, w.Close())
			ctx := memory.NewBudget(32<<20, memory.DefaultFraction).NewScope().Context(t.Context(), "source", 0)
			f, err := Open(countedFile{bytes.NewReader(out.Bytes()), memory.Open(ctx, "pages")}, int64(out.Len()))
			must(t, err)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			c := NewCursor(f.Root().Column("v"))
			must(t, c.Begin(f, &f.Metadata().RowGroups[0]))
			for i, doc := range order {
				if !bytes.Equal(c.Take().ByteArray(), docs[doc]) {
					t.Fatalf("%v, %v: value %d is wrong: %v", codec, e, i, c.Err)
				}
			}
			must(t, c.End())
			if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > distinct*width/2 {
				t.Errorf("%v, %v: reading has allocated %d bytes", codec, e, after.TotalAlloc-before.TotalAlloc)
			}
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
