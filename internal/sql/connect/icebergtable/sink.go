package icebergtable

import (
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
)

var sinkOptions = option.Declare("iceberg sink", "These may also be properties of a table in a catalog.")

type sinkSettings struct{}

func readSinkOptions(*option.Values) sinkSettings { return sinkSettings{} }

func (*table) Sink(bool) (*connect.Sink, error) { return nil, connect.ErrReadOnly }

func (*table) Target() connect.Target { return connect.Target{} }
