package exec

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/streamtest"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
	_ "github.com/flink-go/flink-go/internal/testkit/property"
)

// The insertion and the retraction of one row keep their order, but those of different rows of a key do not.
func TestUpsertSinkEndsWithTheRowThatRemains(t *testing.T) {
	integer := types.Of(types.BigInt)
	table := &connect.Table{
		Name: "t", Columns: []connect.Column{{Name: "key", Type: integer}, {Name: "value", Type: integer}},
		Options: map[string]string{"connector": "datagen"}, PrimaryKey: []string{"key"},
	}
	columns := []logical.Column{{Name: "key", Type: integer}, {Name: "value", Type: integer}}
	changes := logical.New(0, logical.Scan{Source: &logical.Source{Table: table}, Columns: []int{0, 1}}, columns)
	changes.Updating = true
	sink := &connect.Sink{Changes: connect.Upsert,
		Open: func(*stream.RuntimeContext) (stream.Writer[vector.Batch], error) {
			panic("the harness replaces the sink")
		}}
	rapid.Check(t, func(rt *rapid.T) {
		settings := Settings{BatchRows: rapid.IntRange(1, 4).Draw(rt, "batch")}
		h := streamtest.New(t, func(env *stream.Env) {
			Build(env, settings, []physical.Output{{Plan: changes, Table: table, Sink: sink}})
		})
		var channels [][]vector.Op // by row: key*10 + value
		var rows []int64
		want := map[int64]int64{}
		for key := range int64(3) {
			versions := rapid.Int64Range(1, 4).Draw(rt, "versions")
			for value := range versions {
				ops := []vector.Op{vector.UpdateAfter, vector.UpdateBefore}
				if value == versions-1 && rapid.Bool().Draw(rt, "remains") {
					ops, want[key] = ops[:1], value
				}
				channels, rows = append(channels, ops), append(rows, key*10+value)
			}
		}
		b := vector.NewBatch(changes.Types())
		for len(rows) > 0 {
			i := rapid.IntRange(0, len(rows)-1).Draw(rt, "channel")
			b.Columns[0].AppendInt(rows[i] / 10)
			b.Columns[1].AppendInt(rows[i] % 10)
			b.EndRow(channels[i][0])
			if len(channels[i]) == 1 {
				channels, rows = slices.Delete(channels, i, i+1), slices.Delete(rows, i, i+1)
			} else {
				channels[i] = channels[i][1:]
			}
		}
		h.Send("source t", *b)
		h.End()
		got := map[int64]int64{}
		for _, out := range streamtest.Output[vector.Batch](h, "sink t") {
			for i := range out.Len {
				switch key := out.Columns[0].Ints[i]; out.Op(i) {
				case vector.UpdateBefore:
					rt.Fatal("an upsert sink got -U")
				case vector.Delete:
					delete(got, key)
				default:
					got[key] = out.Columns[1].Ints[i]
				}
			}
		}
		if !maps.Equal(got, want) {
			rt.Fatalf("the table has %v, want %v", got, want)
		}
	})
}
