package monitor

import (
	"testing"

	"github.com/flink-go/flink-go/runtime/explain"
)

func TestRowsThatAreNotCountedAreNotZero(t *testing.T) {
	f := &explain.Facts{Vertices: []explain.Vertex{{Operators: []explain.Operator{{}}}}}
	if rows := tableRows(f); rows != nil {
		t.Errorf("%d rows without a count", *rows)
	}
	for i, want := range []int64{0, 1, 3} {
		f.Vertices = append(f.Vertices, explain.Vertex{Operators: []explain.Operator{{TableRows: new(float64(i))}, {}}})
		if rows := tableRows(f); rows == nil || *rows != want {
			t.Errorf("got %v, want %d", rows, want)
		}
	}
}
