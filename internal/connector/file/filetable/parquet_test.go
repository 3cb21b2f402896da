package filetable

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/file"
	"github.com/flink-go/flink-go/internal/format/parquetfile"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/connecttest"
	"github.com/flink-go/flink-go/internal/sql/connect/parquetcolumn"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/testkit/parquettest"
	"github.com/flink-go/flink-go/internal/testkit/prereq"
)

type storedRow struct {
	ID    int64    `parquet:"id"`
	Small *int64   `parquet:"small"`
	Text  *string  `parquet:"text"`
	Day   int32    `parquet:"day,date"`
	Price int64    `parquet:"price,decimal(3:12)"`
	Wide  [12]byte `parquet:"wide,decimal(2:28)"`
	At    int64    `parquet:"at,timestamp(nanosecond)"`
	Ratio *float32 `parquet:"ratio"`
	Flag  *bool    `parquet:"flag"`
	Count uint32   `parquet:"count"`
	List  []int32  `parquet:"list,list"`
	Must  *int32   `parquet:"must"`
}

var storedColumns = []connect.Column{
	connecttest.Column("id", types.Of(types.BigInt)), connecttest.Column("small", types.Of(types.TinyInt)),
	connecttest.Column("text", types.String()),
	connecttest.Column("day", types.Of(types.Date)), connecttest.Column("price", types.DecimalOf(12, 2)),
	connecttest.Column("wide", types.DecimalOf(30, 3)),
	connecttest.Column("at", types.Type{Kind: types.Timestamp, Precision: 3}),
	connecttest.Column("ratio", types.Of(types.Double)),
	connecttest.Column("flag", types.Of(types.Boolean)), connecttest.Column("count", types.Of(types.BigInt)),
	connecttest.Column("list", types.ArrayOf(types.Of(types.Int))),
	connecttest.Column("must", types.Of(types.Int).WithNotNull(true)),
	connecttest.Column("absent", types.Of(types.Int)),
}

// unfit stands for a value that makes its row a bad one.
var unfit = vector.Value{Str: "unfit"}

// storedRows returns random rows, and the values that they have as storedColumns.
func storedRows(r *rand.Rand, count int) (rows []storedRow, values [][]vector.Value) {
	null, nulls, spread := vector.Value{Null: true}, r.IntN(5), int64(1)<<r.IntN(14)
	for i := range count {
		n := r.Int64N(2*spread) - spread
		row := storedRow{ID: int64(i), Day: int32(n), Price: n, At: n * 1e5, Count: uint32(n), List: []int32{int32(n)}}
		binary.BigEndian.PutUint32(row.Wide[:], uint32(n>>63))
		binary.BigEndian.PutUint64(row.Wide[4:], uint64(n))
		v := []vector.Value{
			{Int: row.ID}, null, null, {Int: n}, {Int: int64(math.Round(float64(n) / 10))},
			{Int: n * 10, High: n >> 63},
			{Int: int64(math.Floor(float64(n)/10)) * 1000}, null, null, {Int: int64(row.Count)},
			{Str: string(vector.Pack(nil, vector.Ints, vector.Value{Int: n}))}, unfit, null,
		}
		if r.IntN(4) >= nulls {
			row.Small, row.Text = new(n%130), new(strings.Repeat(fmt.Sprint(n), int(n&3)))
			row.Ratio, row.Flag = new(float32(n)/4), new(n&1 != 0)
			v[1], v[2], v[7], v[8] = vector.Value{Int: *row.Small}, vector.Value{Str: *row.Text},
				vector.Value{Float: float64(n) / 4}, vector.Value{Int: n & 1}
			if *row.Small != int64(int8(*row.Small)) {
				v[1] = unfit
			}
		}
		if r.IntN(100) > 0 {
			row.Must, v[11] = new(int32(i)), v[0]
		}
		rows, values = append(rows, row), append(values, v)
	}
	return rows, values
}

// scanRange reads a range of a file, and now and then continues from its position with a new reader. It returns the
// rows by their number; a bad one is nil.
func scanRange(
	r *rand.Rand, t *connect.Table, columns []int, data []byte, info file.Info,
) (map[int64][]vector.Value, error) {
	scan := parquetFiles{filesystem: &filesystem{Table: t}}.newScan(columns)
	found, b := map[int64][]vector.Value{}, new(vector.Batch)
	for position := int64(0); ; {
		reader, err := scan.open(bytes.NewReader(data), info, position)
		for more := err == nil; more; more = r.IntN(30) > 0 {
			var n int
			n, err = reader.Next(b)
			position += int64(n)
			if errors.As(err, new(*stream.BadRecord)) {
				found[position-1], err = nil, nil
				continue
			} else if err != nil {
				break
			}
			for i := range b.Len {
				var row []vector.Value
				for c := range b.Columns {
					row = append(row, b.Columns[c].Get(i))
				}
				if _, twice := found[row[0].Int]; twice || b.Len > t.BatchRows {
					return nil, fmt.Errorf("row %d came twice, or in a batch of %d", row[0].Int, b.Len)
				}
				found[row[0].Int] = row
			}
		}
		if err == io.EOF { //nolint:errorlint // as package file compares it
			return found, reader.Close()
		} else if err != nil {
			return nil, err
		}
		_ = reader.Close() // it cannot fail
	}
}

func inBounds(bounds []connect.Bound, row []vector.Value) bool {
	return !slices.ContainsFunc(bounds, func(b connect.Bound) bool {
		x, c := row[b.Column], vector.ClassOf(storedColumns[b.Column].Type)
		if x.Null {
			return !b.KeepsNulls
		}
		return x == unfit || b.Test != nil && x.Int%3 == 0 ||
			vector.Compare(c, x, b.Min) < 0 || !b.Max.Null && vector.Compare(c, x, b.Max) > 0
	})
}

func TestParquetScans(t *testing.T) {
	for seed := range prereq.Size[uint64](40, 250) {
		r := rand.New(rand.NewPCG(seed, 1))
		rows, values := storedRows(r, 1+r.IntN(1200))
		data := parquettest.File(t, r, 20+r.IntN(1000), rows)
		from, columns := &connect.Table{Columns: storedColumns, BatchRows: 1 + r.IntN(200)}, []int{0}
		for _, c := range r.Perm(len(storedColumns) - 1)[:r.IntN(len(storedColumns))] {
			columns = append(columns, c+1)
		}
		for range r.IntN(4) {
			b := connect.Bound{Column: columns[r.IntN(len(columns))], KeepsNulls: r.IntN(2) == 0}
			b.Min, b.Max = values[r.IntN(len(rows))][b.Column], values[r.IntN(len(rows))][b.Column]
			if r.IntN(2) == 0 || b.Min == unfit {
				b.Min = vector.Value{Null: true}
			}
			if vector.ClassOf(storedColumns[b.Column].Type) == vector.Ints && r.IntN(3) == 0 {
				b.Test = func(values []int64, keep []bool) {
					for i, x := range values {
						keep[i] = keep[i] && x%3 != 0
					}
				}
			}
			from.Bounds = append(from.Bounds, b)
		}
		size, got := int64(len(data)), map[int64][]vector.Value{}
		cut := r.Int64N(size)
		for _, part := range [][2]int64{{0, cut}, {cut, size}} {
			info := file.Info{Size: size, From: part[0], To: part[1], Remote: r.IntN(2) == 0}
			found, err := scanRange(r, from, columns, data, info)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			for id, row := range found {
				if _, twice := got[id]; twice {
					t.Fatalf("seed %d: row %d is in both ranges", seed, id)
				}
				got[id] = row
			}
		}
		for id, all := range values {
			var want []vector.Value
			for _, c := range columns {
				want = append(want, all[c])
			}
			if slices.Contains(want, unfit) {
				want = nil
			}
			if row, ok := got[int64(id)]; ok && !slices.Equal(row, want) || !ok && inBounds(from.Bounds, all) {
				t.Fatalf("seed %d, row %d, columns %v:\ngot  %v\nwant %v", seed, id, columns, row, want)
			}
		}
	}
}

func TestDamagedParquetIsAnErrorOrRows(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	from := &connect.Table{Columns: storedColumns, BatchRows: 64}
	for range 20 {
		rows, _ := storedRows(r, 50)
		data := parquettest.File(t, r, 30, rows)
		want, err := scanRange(r, from, from.AllColumns(), data, file.Info{Size: int64(len(data)), To: int64(len(data))})
		if err != nil {
			t.Fatal(err)
		}
		footer := len(data) - 8 - int(binary.LittleEndian.Uint32(data[len(data)-8:]))
		for range 50 {
			damaged, at := bytes.Clone(data), r.IntN(footer)
			damaged[at] ^= 1 << r.IntN(8)
			got, err := scanRange(r, from, from.AllColumns(), damaged,
				file.Info{Size: int64(len(data)), To: int64(len(data))})
			if err == nil && len(got) != len(want) {
				t.Fatalf("damage at byte %d leaves %d rows of %d", at, len(got), len(want))
			}
		}
	}
}

func TestBoundsPruneAndStatisticsDescribe(t *testing.T) {
	r, dir := rand.New(rand.NewPCG(3, 4)), t.TempDir()
	rows, _ := storedRows(r, 300)
	data := parquettest.File(t, r, 100, rows)
	write := func(partition string, data []byte) {
		path := filepath.Join(dir, partition, "a.parquet")
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	write("p=9", data)
	write("p=10", data)
	from := connecttest.Table([]connect.Column{storedColumns[0], connecttest.Column("p", types.Of(types.Int))},
		"connector=filesystem", "path="+dir, "format=parquet")
	from.PartitionKeys = []string{"p"}
	s, ok := connect.Statistics(t.Context(), from)
	if !ok || s.Rows != 600 || s.Bytes != int64(2*len(data)) || s.Columns[0].Max.Int != 299 || !s.Columns[1].Max.Null {
		t.Errorf("got %+v, %v", s, ok)
	}
	stored, err := parquetfile.Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	var columns []any
	for _, c := range stored.Root().Columns() {
		columns = append(columns, c.Name(), parquetcolumn.TypeOf(c))
	}
	const want = "[id BIGINT small BIGINT text STRING day DATE price DECIMAL(12, 3) wide DECIMAL(28, 2) " +
		"at TIMESTAMP_LTZ(6) ratio FLOAT flag BOOLEAN count BIGINT list ARRAY<INT> must INT]"
	if fmt.Sprint(columns) != want {
		t.Errorf("got %v", columns)
	}
	// What is pruned is not read, so it may be damaged.
	clear(data[4:200])
	write("p=10", data)
	write("p=9", []byte("damaged"))
	from.Bounds = []connect.Bound{{Column: 1, Min: vector.Value{Int: 10}, Max: vector.Value{Null: true}}}
	from.LateBounds = func() []connect.Bound {
		return []connect.Bound{{Min: vector.Value{Int: 199}, Max: vector.Value{Int: 200}}}
	}
	if got := connecttest.Read(t, from, 0, 1); !slices.Equal(got, []string{"+I 199 10", "+I 200 10"}) {
		t.Errorf("got %q", got)
	}
	from.Bounds, from.LateBounds = from.Bounds[:1], nil
	if got := connecttest.Read(t, from); len(got) != 300 {
		t.Errorf("counted %d rows", len(got))
	}
}
