// Package kafka proves the Kafka connector's exactly-once guarantee on real processes. Its test needs the build tag
// e2e. FLINKGO_KAFKA_FAULTS sets the number of faults, and FLINKGO_KAFKA_SEED their order.
package kafka
