// Package kafka reads and writes Apache Kafka topics, at least once or exactly once. It needs brokers of version 3.0 or
// later. docs/kafka.md is the manual.
//
// A source subtask has one client for all its partitions. Three goroutines serve it: one fetches, one watches offsets,
// and one commits them. They hand records to the task through the queue of a partition.
//
// An exactly-once sink subtask writes one Kafka transaction per checkpoint. Each has a producer epoch of its own, so a
// commit that is repeated after a restore can never commit a later transaction.
package kafka
