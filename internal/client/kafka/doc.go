// Package kafka implements connectors/kafka, which documents what users see, and what SQL needs besides.
//
// franz-go keeps the connections and finds the coordinators, but this package makes the fetch and produce requests, so
// that no record becomes an object.
//
// A source subtask has one client for all its partitions. One goroutine watches offsets, one commits them, one finds
// leaders, and one for each broker fetches. They hand record batches to the task through the queue of a partition, and
// the task parses them.
//
// A sink subtask appends records to the batches of a sender, which has a goroutine for each broker.
//
// An exactly-once sink subtask writes one Kafka transaction per checkpoint. Each has a producer epoch of its own, so a
// commit that is repeated after a restore can never commit a later transaction.
package kafka
