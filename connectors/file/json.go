package file

import (
	"fmt"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/formats/json"
	"github.com/flink-go/flink-go/internal/clip"
	"github.com/flink-go/flink-go/internal/rawmem"
)

// JSON reads JSON lines: one value per line, decoded as by encoding/json. Empty lines are left out. Paths are as for
// Lines.
func JSON[T any](path string, opts ...Option) stream.Source[T] {
	c := newConfig(path, opts)
	c.checkUTF8 = true
	return newSource(c, "JSON", func(line string, v *T) error { return decodeJSONLine(line, v) })
}

func decodeJSONLine(line string, v any) error {
	if strings.TrimSpace(line) == "" {
		return errNoRecord
	}
	if err := json.Decode(rawmem.Bytes(line), v); err != nil {
		return errBadRecord{fmt.Errorf("line %q: %w", clip.Text(line, 60), err)}
	}
	return nil
}
