package exec

import (
	"reflect"
	"testing"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/graph/operator"
	_ "github.com/flink-go/flink-go/internal/connector/datagen/datagentable" // The tables of the tests name it.
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/logical"
	"github.com/flink-go/flink-go/internal/sql/physical"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// A worker declares the states of all operators before it runs any, and a sink takes clients before the operator with
// its rows has opened. Those clients must be told to wait, and not be answered by the operator that only declared.
func TestDeclaringStatesLeavesTheReadsOfASinkAlone(t *testing.T) {
	integer := types.Of(types.BigInt)
	table := &connect.Table{
		Name: "t", Columns: []connect.Column{{Name: "key", Type: integer}},
		Options: map[string]string{"connector": "datagen"}, PrimaryKey: []string{"key"},
	}
	for _, updating := range []bool{false, true} {
		rows := logical.New(0, logical.Scan{Source: &logical.Source{Table: table}, Columns: []int{0}},
			[]logical.Column{{Name: "key", Type: integer}})
		rows.Updating = updating
		sink := &connect.Sink{Changes: connect.Upsert, Snapshots: connect.NewSnapshots(),
			Open: func(*stream.RuntimeContext) (stream.Writer[vector.Batch], error) { panic("nothing runs") }}
		env := stream.NewEnv("declared", nil)
		Build(env, Settings{BatchRows: 1}, []physical.Output{{Plan: rows, Table: table, Sink: sink}})
		g, err := env.StreamGraph()
		if err != nil {
			t.Fatal(err)
		}
		if !declaresKeyedState(g) {
			t.Fatalf("updating %t: no operator declares keyed state", updating)
		}
		if !reflect.DeepEqual(sink.Snapshots, connect.NewSnapshots()) {
			t.Errorf("updating %t: the sink has been given a table to read", updating)
		}
	}
}

func declaresKeyedState(g *graph.StreamGraph) (found bool) {
	for _, n := range g.Nodes {
		if n.New != nil {
			sections, _, _ := operator.Declare(n.New, n.Outputs)
			found = found || len(sections) > 1
		}
	}
	return found
}
