package kafkatable

import (
	"encoding/json"

	"github.com/flink-go/flink-go/internal/connector/kafka"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/codec"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// ChangelogSink implements mirrortable.Log. As in Flink CDC, the source of a record is the name after the routes.
func (t *topic) ChangelogSink(name []string) (*connect.Sink, error) {
	names := map[string]any{"db": nil, "table": name[len(name)-1]}
	if len(name) > 1 {
		names["db"] = name[len(name)-2]
	}
	source, err := json.Marshal(names)
	if err != nil {
		return nil, err
	}
	format, fields := t.value.Format.(codec.Debezium).JSON, t.Fields(t.AllColumns(), nil)
	return t.sink(func(e *messageEncoder) kafka.BatchEncoder[vector.Batch] {
		e.value = &eventEncoder{row: format.NewEncoder(fields), end: `,"source":` + string(source) + "}"}
		return &changelogEncoder{messageEncoder: e}
	})
}

// changelogEncoder makes one message of the two rows of an update.
type changelogEncoder struct {
	*messageEncoder
	rows []int // for each message of the present batch
}

func (e *changelogEncoder) Len(b *vector.Batch) int {
	e.rows = e.rows[:0]
	for row := range b.Len {
		if b.Op(row) != vector.UpdateBefore {
			e.rows = append(e.rows, row)
		}
	}
	return len(e.rows)
}

func (e *changelogEncoder) Message(b *vector.Batch, i int) (*kafka.RawMessage, error) {
	return e.messageEncoder.Message(b, e.rows[i])
}

// eventEncoder writes a change event of Debezium.
type eventEncoder struct {
	row codec.Encoder
	end string
}

func (e *eventEncoder) Append(dst []byte, b *vector.Batch, row int) (_ []byte, err error) {
	dst = append(dst, `{"before":`...)
	beforeRow, afterRow := `null,"after":`, `,"op":"c"`
	switch b.Op(row) {
	case vector.Delete:
		beforeRow, afterRow = "", `,"after":null,"op":"d"`
	case vector.UpdateAfter:
		beforeRow, afterRow = `,"after":`, `,"op":"u"`
		if dst, err = e.row.Append(dst, b, row-1); err != nil {
			return dst, err
		}
	default:
	}
	dst, err = e.row.Append(append(dst, beforeRow...), b, row)
	return append(append(dst, afterRow...), e.end...), err
}
