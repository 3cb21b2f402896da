// Package connect turns the options of a SQL table into a source or sink of column batches. It has the Connector
// interface, through which the engine asks about a table, and the formats and models, under Flink's names and options.
//
// It builds on these packages, as do the connectors:
//
//	option         declarations of options, with their rules for edits
//	javatls        the TLS options of Java's clients
//	codec          rows as CSV, JSON, Debezium's JSON and raw bytes
//	avro           rows as Avro
//	topicrecord    rows as the records of a topic of Job Pipeline
//	fake           the expressions of faker
//
// These build on it:
//
//	cdctable       what the connectors for change capture share
//	datagentable   the connectors datagen and faker
//	filetable      the connector filesystem
//	icebergtable   the connector iceberg, and the catalog of that type
//	jdbctable      the connector jdbc, without its dialects
//	kafkatable     the connectors kafka and upsert-kafka
//	mysqltable     the connector mysql-cdc, and jdbc for MySQL and MariaDB
//	nettytable     the connector netty
//	pgtable        the connector postgres-cdc, and jdbc for PostgreSQL
//	printtable     the connectors print and blackhole
//	parquetcolumn  columns of Parquet files, for two of them
//	builtin        links all those connectors
//	connecttest    helpers for their tests
package connect
