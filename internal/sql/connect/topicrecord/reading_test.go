package topicrecord

import (
	"math/rand/v2"
	"testing"

	"github.com/flink-go/flink-go/internal/control/contract"
	columns "github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// randomRow makes a row from a sequence of choices.
func randomRow(choose func(n int) int, depth int) types.Type {
	var fields []types.Field
	for _, names := range [][]string{{"order_id", "OrderID", "id"}, {"price", "cost"}} {
		scalars := []types.Type{
			types.Of(types.Boolean), types.Of(types.Int), types.Of(types.BigInt), types.Of(types.Float), types.String(),
			types.Of(types.Double), types.Bytes(), types.DecimalOf(10, 2), types.Of(types.Date), types.Of(types.Time),
		}
		t := scalars[choose(len(scalars))]
		if depth > 0 {
			row := randomRow(choose, depth-1)
			t = []types.Type{t, t, row, types.ArrayOf(row), types.MapOf(t, row)}[choose(5)]
		}
		fields = append(fields, types.Field{Name: names[choose(len(names))], Type: t.WithNotNull(choose(2) == 0)})
	}
	return types.RowOf(fields...)
}

// The contract foresees exactly the failures of the reader, for tables that differ a little from their topic.
func TestReadingAgreesWithTheReader(t *testing.T) {
	const pairs = 2000
	edits, readable := rand.New(rand.NewPCG(1, 1)), 0
	for seed := range uint64(pairs) {
		published := Describe(randomRow(rand.New(rand.NewPCG(seed, 0)).IntN, 2).Fields, nil, "")
		same := rand.New(rand.NewPCG(seed, 0))
		fields := columns.FieldsOf(randomRow(func(n int) int { return (same.IntN(n) + edits.IntN(12)/11) % n }, 2))
		if seed%4 == 0 {
			fields[0].Column = columns.Unused
		}
		_, err := published.NewReader(fields, nil, false, nil)
		_, mismatches := contract.Compare(&published.Type, ReadingOf(fields, nil))
		if mismatches.Fatal() != (err != nil) {
			t.Fatalf("seed %d: the reader says %v, and the contract %q", seed, err, mismatches)
		}
		if err == nil {
			readable++
		}
	}
	if readable < pairs/10 || readable > pairs*9/10 {
		t.Errorf("%d of %d tables can be read", readable, pairs)
	}
}
