package accumulators

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/flink-go/flink-go/internal/engine/serde"
)

// CollectPrefix begins the name of a Collected.
const CollectPrefix = "flinkgo.collect."

// MaxCollected bounds a Collected, in encoded bytes. The registry stores it twice with the job's result, as base64.
const MaxCollected = 2 << 20

// Collected carries the records of a stream to the client. Its JSON form is a List with one element per subtask.
type Collected struct {
	Type    string `json:"type"`
	Count   int    `json:"count"`
	Records []byte `json:"records"`
}

// Add appends *v.
func (c *Collected) Add(codec *serde.Type, v any) error {
	if c.Records, c.Count = codec.Append(c.Records, v), c.Count+1; len(c.Records) > MaxCollected {
		return fmt.Errorf("the first %d records exceed the limit of %d MiB for a collected result: write it to a file",
			c.Count, MaxCollected>>20)
	}
	return nil
}

// Kind is "List".
func (*Collected) Kind() string { return "List" }

// JSON is an array of one object.
func (c *Collected) JSON() string {
	text, _ := json.Marshal([]*Collected{c}) // its fields always marshal
	return string(text)
}

// RestoreJSON sets the value to the merge of values.
func (c *Collected) RestoreJSON(values []string) error {
	c.Count, c.Records = 0, nil
	was := c.Type
	err := Each(values, func(parts []Collected) {
		for _, part := range parts {
			c.Count, c.Records = c.Count+part.Count, append(c.Records, part.Records...)
			if part.Type != c.Type {
				was = part.Type
			}
		}
	})
	if err == nil && was != c.Type {
		return fmt.Errorf("the records are of type %s, not %s", was, c.Type)
	}
	return err
}

// ReadCollected decodes the JSON form of a Collected into records, which points to a slice.
func ReadCollected(value string, records any) error {
	slice := reflect.ValueOf(records).Elem()
	codec, err := serde.Of(slice.Type().Elem())
	if err != nil {
		return err
	}
	c := Collected{Type: serde.StoredName(codec.GoType())}
	if err := c.RestoreJSON([]string{value}); err != nil {
		return err
	}
	if c.Count < 0 || c.Count > len(c.Records) && codec.GoType().Size() > 0 {
		return fmt.Errorf("%d records in %d bytes", c.Count, len(c.Records))
	}
	slice.Set(reflect.MakeSlice(slice.Type(), c.Count, c.Count))
	_, err = codec.DecodeAll(c.Records, records)
	return err
}
