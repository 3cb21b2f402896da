package topicrecord

import (
	"github.com/flink-go/flink-go/graph/codec"
	"github.com/flink-go/flink-go/internal/control/contract"
	columns "github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// ReadingOf describes what a Reader of these fields needs of a topic, for processes that link no SQL engine.
func ReadingOf(fields []columns.Field, key []string) *contract.Reading {
	r := &contract.Reading{Key: key}
	for _, f := range fields {
		if f.Column != columns.Unused {
			r.Columns = append(r.Columns, *describeColumn(f.Name, &f.Type))
		}
	}
	return r
}

func describeColumn(name string, t *types.Type) *contract.Column {
	if t == nil {
		return nil
	}
	c := &contract.Column{
		Name: name, Type: t.WithNotNull(false).String(),
		Key: describeColumn("", t.Key), Elem: describeColumn("", t.Elem),
	}
	for _, f := range t.Fields {
		c.Fields = append(c.Fields, *describeColumn(f.Name, &f.Type))
	}
	for bit, kind := range contract.ScalarKinds {
		if _, err := newReader(&codec.Schema{Kind: kind}, t); err == nil {
			c.Accepts |= 1 << bit
		}
	}
	return c
}
