package parquettest

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// Statistics are those of a column chunk.
type Statistics = format.Statistics

// NoNullCount is the NullCount of Statistics that lack one. They must have a MaxValue, and no DistinctCount.
const NoNullCount = -123456789

// WithStatistics returns a file whose column chunks have other statistics, and the offset of its footer.
func WithStatistics(t testing.TB, file []byte, change func(*Statistics)) (changed []byte, footerAt int) {
	t.Helper()
	stored, err := parquet.OpenFile(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range stored.Metadata().RowGroups {
		for i := range group.Columns {
			change(&group.Columns[i].MetaData.Statistics)
		}
	}
	footer, err := thrift.Marshal(new(thrift.CompactProtocol), stored.Metadata())
	if err != nil {
		t.Fatal(err)
	}
	// The library always writes the count. This removes it, and gives MaxValue a header with its ID in the long form.
	count := string(binary.AppendVarint(nil, NoNullCount))
	for _, header := range []string{"\x16", "\x36"} {
		footer = bytes.ReplaceAll(footer, []byte(header+count+"\x28"), []byte("\x08\x0a"))
	}
	if bytes.Contains(footer, []byte(count)) {
		t.Fatal("a count of nulls could not be removed")
	}
	footerAt = len(file) - 8 - int(binary.LittleEndian.Uint32(file[len(file)-8:]))
	trailer := append(binary.LittleEndian.AppendUint32(nil, uint32(len(footer))), "PAR1"...)
	return slices.Concat(file[:footerAt], footer, trailer), footerAt
}
