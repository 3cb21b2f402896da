package filetable

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/connector/shared/connectortest"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/connecttest"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/memory"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

// worker is a test whose tasks have a budget. It measures the heap, which no estimate of a holder can deceive.
type worker struct {
	testing.TB
	budget              *memory.Budget
	base, heap, counted int64
}

func newWorker(t testing.TB, bytes int64) *worker {
	return &worker{TB: t, budget: memory.NewBudget(bytes, 1), base: liveHeap()}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // for the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func (w *worker) Context() context.Context {
	return w.budget.NewScope().Context(w.TB.Context(), "test", 0)
}

func (w *worker) measure() {
	w.heap, w.counted = max(w.heap, liveHeap()-w.base), max(w.counted, w.budget.Used())
}

func (w *worker) check(doing string, limit int64) {
	if left := w.budget.Used(); w.heap > limit || w.counted == 0 || left != 0 {
		w.Errorf("%s takes %d bytes, of which %d are counted, and leaves %d", doing, w.heap, w.counted, left)
	}
}

// write takes the value of the last column from a function.
func (w *worker) write(table *connect.Table, rows, partitions int, value func(id int) string) {
	sink, err := connect.OpenSink(table, false)
	if err != nil {
		w.Fatal(err)
	}
	out, err := connectortest.OpenSink(w, sink.Open, connectortest.Place{}, nil)
	for id := 0; id < rows && err == nil; id++ {
		b := table.NewBatch(table.AllColumns())
		for i, x := range []vector.Value{{Int: int64(id)}, {Int: int64(id % partitions)}, {Str: value(id)}} {
			b.Columns[i].Append(x)
		}
		b.EndRow(vector.Insert)
		if err = out.Write(*b); id == rows-1 || id == rows-30 {
			w.measure()
		}
	}
	if err == nil {
		_, err = out.Snapshot(1, operator.Checkpoint)
		err = errors.Join(err, out.End(), out.Completed(1), out.Close())
	}
	if err != nil {
		w.Fatal(err)
	}
}

// batchVisitor passes the batches of a reader to a function, and no records on.
type batchVisitor struct {
	stream.Reader[vector.Batch]
	visit func(*vector.Batch)
}

func (r batchVisitor) Next(*int) (int64, stream.Status, error) {
	var b vector.Batch
	ts, status, err := r.Reader.Next(&b)
	if err == nil && status == stream.Record {
		r.visit(&b)
	}
	return ts, status, err
}

func (w *worker) read(table *connect.Table, visit func(*vector.Batch)) error {
	from, err := connect.OpenSource(table, table.AllColumns())
	if err != nil {
		return err
	}
	_, err = connectortest.Read(w, stream.Source[int]{
		Name: "test", Bounded: true, Enumerate: from.Enumerate,
		OpenSplit: func(ctx *stream.RuntimeContext, split stream.Split) (stream.Reader[int], error) {
			r, err := from.OpenSplit(ctx, split)
			return batchVisitor{r, visit}, err
		},
	}, 1, 0)
	return err
}

func wideTable(t *testing.T, format string, value types.Type) *connect.Table {
	integer, column := types.Of(types.Int), connecttest.Column
	table := connecttest.Table([]connect.Column{column("id", integer), column("p", integer), column("v", value)},
		"connector=filesystem", "format="+format, "path="+t.TempDir())
	table.BatchRows = 1024
	return table
}

// The wide rows follow many narrow ones, so that the average says little. A single file is read in several ranges.
func TestWideRowsStayWithinTheBudget(t *testing.T) {
	const narrow, rows, width, budget = 20_000, 20_100, 200 << 10, 8 << 20
	r, letters := rand.New(rand.NewPCG(1, 1)), make([]byte, width+rows)
	for i := range letters {
		letters[i] = 'a' + byte(r.IntN(26))
	}
	text := string(letters)
	for _, c := range []struct {
		format     string
		partitions int
		nested     bool
	}{{"csv", 1, false}, {"json", 50, false}, {"avro", 1, false}, {"avro", 50, false}, {"parquet", 1, false},
		{"parquet", 50, false}, {"parquet", 1, true}} {
		if !prereq.Long() && c.partitions == 1 && c.format != "csv" && !c.nested { // Each format keeps a case.
			continue
		}
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			table, value := wideTable(t, c.format, types.String()), func(id int) string {
				if id < narrow {
					return text[id : id+3]
				}
				return text[id : id+width]
			}
			if c.partitions > 1 {
				table.PartitionKeys = []string{"p"}
			}
			if plain := value; c.nested {
				table.Columns[2].Type = types.ArrayOf(types.String())
				value = func(id int) string {
					return string(vector.Pack(nil, vector.Strings, vector.Value{Str: plain(id)}))
				}
			}
			w := newWorker(t, budget)
			w.write(table, rows, c.partitions, value)
			w.check("writing", budget)

			w, seen, longest := newWorker(t, budget), map[int64]bool{}, 0
			err := w.read(table, func(b *vector.Batch) {
				bytes := 0
				for i, id := range b.Columns[0].Ints {
					got := b.Columns[2].Strs[i]
					if seen[id] || got != value(int(id)) || b.Columns[1].Ints[i] != id%int64(c.partitions) {
						t.Fatalf("row %d is wrong or repeated", id)
					}
					seen[id], bytes = true, bytes+len(got)
				}
				if bytes > longest+width/2 {
					longest = bytes
					w.measure()
				}
			})
			if w.check("reading", budget); err != nil || len(seen) != rows || longest > 2<<20 {
				t.Errorf("%d rows in batches of up to %d bytes, and the error %v", len(seen), longest, err)
			}
		})
	}
}

func TestARecordBeyondTheLimitIsRefusedWithItsPlace(t *testing.T) {
	for format, place := range map[string]string{
		"csv": "byte 6", "json": "byte 23", "avro": "row ", "parquet": "row ",
	} {
		table := wideTable(t, format, types.String())
		newWorker(t, 1<<30).write(table, 2, 1, func(id int) string { return strings.Repeat("x", 1+id*(17<<20)) })
		err := newWorker(t, 64<<20).read(table, func(*vector.Batch) {})
		for _, want := range []string{"part-0-", place, "taskmanager.memory.process.size"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error %v lacks %q", format, err, want)
			}
		}
	}
}
