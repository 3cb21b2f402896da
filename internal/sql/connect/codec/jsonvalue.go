package codec

import (
	"fmt"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/display"
	"github.com/flink-go/flink-go/internal/sql/types"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// JSONValues converts single nested values to and from JSON, for databases that store them so. It knows types by their
// address. The zero value is ready, and belongs to one goroutine.
type JSONValues struct {
	byType map[*types.Type]*jsonValue
}

// jsonValue converts values as the member "v" of an object.
type jsonValue struct {
	decoder Decoder
	encoder Encoder
	batch   *vector.Batch
}

func (j *JSONValues) of(t *types.Type) *jsonValue {
	if j.byType[t] == nil {
		if j.byType == nil {
			j.byType = map[*types.Type]*jsonValue{}
		}
		fields := []Field{{Name: "v", Type: *t}}
		j.byType[t] = &jsonValue{
			JSON{}.NewDecoder(fields), JSON{ISO8601: true}.NewEncoder(fields), vector.NewBatch([]types.Type{*t}),
		}
	}
	j.byType[t].batch.Reset()
	return j.byType[t]
}

// Parse returns the value of a JSON text.
func (j *JSONValues) Parse(t *types.Type, text string) (vector.Value, error) {
	v := j.of(t)
	if err := v.decoder.Decode(`{"v":`+text+"}", v.batch); err != nil || v.batch.Len != 1 {
		return vector.Value{}, fmt.Errorf("%s is no JSON for %s: %w", display.Quote(text), t.WithNotNull(false), err)
	}
	return v.batch.Columns[0].Get(0), nil
}

// Format returns the JSON text of a value.
func (j *JSONValues) Format(t *types.Type, x vector.Value) (string, error) {
	v := j.of(t)
	v.batch.Columns[0].Append(x)
	v.batch.EndRow(vector.Insert)
	text, err := v.encoder.Append(nil, v.batch, 0)
	return strings.TrimSuffix(strings.TrimPrefix(string(text), `{"v":`), "}"), err
}
