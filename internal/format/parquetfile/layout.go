package parquetfile

import (
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/compress/zstd"
)

// Layout is how a file is written. Zero fields take their default.
type Layout struct {
	Compression              string // a key of Codecs
	RowGroupBytes, PageBytes int    // before compression
}

// Codecs are the compressions that can be written, by their names in the format.
var Codecs = map[string]compress.Codec{
	"UNCOMPRESSED": &parquet.Uncompressed, "SNAPPY": &parquet.Snappy, "GZIP": &parquet.Gzip, "ZSTD": &parquet.Zstd,
	"LZ4_RAW": &parquet.Lz4Raw, "BROTLI": &parquet.Brotli,
}

// FastZstd compresses almost as well as the default level, in about half the time.
var FastZstd = &zstd.Codec{Level: zstd.SpeedFastest}
