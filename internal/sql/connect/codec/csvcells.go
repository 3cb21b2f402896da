package codec

import (
	"strings"

	"github.com/flink-go/flink-go/internal/format/csvscan"
)

// NewCutter returns what cuts records into cells as a Decoder of the format does.
func (f CSV) NewCutter(keep func([]byte) string) csvscan.Cutter {
	return csvscan.Cutter{Delimiter: f.Delimiter, Quote: f.Quote, Escape: f.Escape, Keep: keep}
}

// IsComment reports whether a record is a comment.
func (f CSV) IsComment(record string) bool {
	return f.AllowComments && strings.HasPrefix(strings.TrimLeft(record, " "), "#")
}

// IsBlank reports whether a record is a comment or has only spaces.
func (f CSV) IsBlank(record string) bool {
	return strings.TrimLeft(record, " ") == "" && f.Delimiter != " " || f.IsComment(record)
}
