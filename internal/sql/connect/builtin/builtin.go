// Package builtin links the built-in SQL connectors, each of which registers itself when it is initialized.
package builtin

import (
	_ "github.com/flink-go/flink-go/internal/sql/connect/datagentable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/filetable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/icebergtable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/jdbctable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/kafkatable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/mysqltable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/nettytable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/pgtable"
	_ "github.com/flink-go/flink-go/internal/sql/connect/printtable"
)
